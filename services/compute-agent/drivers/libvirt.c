/* Virtual machines as transient libvirt domains. */
#include <dirent.h>
#include <dlfcn.h>
#include <glob.h>
#include <json-c/json.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/vm/domxml.h"
#include "core/vm/trial.h"
#include "drivers/driver.h"
#include "drivers/libvirt_api.h"
#include "drivers/libvirt_start.h"
#include "drivers/libvirt_survey.h"
#include "drivers/libvirt_volumes.h"
#include "drivers/procfs.h"
#include "drivers/serial_agent.h"
#include "io/xml_read.h"
#include "pure/base/array.h"
#include "pure/base/foreign.h"

constexpr int KILL_MS = 1000;

struct libvirt {
    virConnectPtr connection;
    char *uri;
    char *start_failure;           /* libvirt's whole message; only task workers start domains */
    struct compute_survey *survey; /* used only by the sampling thread */
    bool watch;
    int lifecycle_id;
    int stop_id;
    int timer_id;
    atomic_bool changed;
    struct compute_pids pids; /* QEMU processes; used only by the sampling thread */
};

/* Each call reports its error. The default handler would also print it to stderr. */
static void ignore_error(void *, virErrorPtr)
{
}

static void init_library(void)
{
    (void)virInitialize(); /* virConnectOpen() reports a failure */
    virSetErrorFunc(NULL, ignore_error);
}

void compute_libvirt_preload(void)
{
    /* cppcheck-suppress leakReturnValNotUsed ; the library stays loaded until the process ends */
    if (dlopen(LIBVIRT_QEMU, RTLD_LAZY) != NULL) /* it needs LIBVIRT */
        init_library();
}

static void init_event_loop(void)
{
    init_library();
    (void)virEventRegisterDefaultImpl();
}

static enum atl_code libvirt_fail(struct atl_error *err, const char *what)
{
    virErrorPtr last = virGetLastError();
    enum atl_code code = ATL_E_IO;
    switch (last != NULL ? last->code : VIR_ERR_OK) {
    case VIR_ERR_NO_DOMAIN:
        code = ATL_E_ABSENT;
        break;
    case VIR_ERR_OPERATION_INVALID:
        code = ATL_E_STATE;
        break;
    case VIR_ERR_AGENT_UNRESPONSIVE:
    case VIR_ERR_AGENT_UNSYNCED:
    case VIR_ERR_NO_CONNECT:
    case VIR_ERR_RPC:
    case VIR_ERR_SYSTEM_ERROR:
        code = ATL_E_UNAVAILABLE;
        break;
    case VIR_ERR_OPERATION_TIMEOUT:
        code = ATL_E_DEADLINE;
        break;
    default:
        break;
    }
    const char *message = last != NULL && last->message != NULL ? last->message : "libvirt gave no reason";
    if (what == NULL)
        return atl_fail(err, code, NULL, "%s", message);
    return atl_fail(err, code, NULL, "%s: %s", what, message);
}

/* --- connection -------------------------------------------------------------------------------------------
 */

static int on_lifecycle(virConnectPtr, virDomainPtr, int, int, void *user)
{
    struct libvirt *libvirt = user;
    atomic_store(&libvirt->changed, true);
    return 0;
}

static void on_timer(int timer, void *)
{
    virEventUpdateTimeout(timer, -1);
}

static void libvirt_close(void *self)
{
    struct libvirt *libvirt = self;
    if (libvirt == NULL)
        return;
    if (libvirt->connection != NULL && libvirt->lifecycle_id >= 0)
        (void)virConnectDomainEventDeregisterAny(libvirt->connection, libvirt->lifecycle_id);
    if (libvirt->connection != NULL)
        (void)virConnectClose(libvirt->connection); /* an error here has no remedy */
    if (libvirt->timer_id >= 0)
        (void)virEventRemoveTimeout(libvirt->timer_id);
    if (libvirt->stop_id >= 0)
        (void)virEventRemoveHandle(libvirt->stop_id);
    compute_survey_close(&libvirt->survey);
    compute_pids_done(&libvirt->pids);
    free(libvirt->uri);
    free(libvirt->start_failure);
    free(libvirt);
}

static enum atl_code libvirt_open(const struct compute_driver_options *options, void **ret_self,
                                  struct atl_error *err)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    static pthread_once_t once_events = PTHREAD_ONCE_INIT;
    if (options->watch)
        (void)pthread_once(&once_events, init_event_loop);
    else
        (void)pthread_once(&once, init_library);
    struct libvirt *libvirt = atl_new0(struct libvirt);
    libvirt->uri = atl_strdup(options->uri);
    libvirt->watch = options->watch;
    libvirt->lifecycle_id = -1;
    libvirt->timer_id = -1;
    libvirt->stop_id = -1;
    libvirt->connection = virConnectOpen(options->uri);
    if (libvirt->connection == NULL) {
        (void)libvirt_fail(err, "cannot reach libvirt");
        libvirt_close(libvirt);
        if (err != NULL)
            err->code = ATL_E_UNAVAILABLE;
        return ATL_E_UNAVAILABLE;
    }
    if (libvirt->watch) {
        libvirt->timer_id = virEventAddTimeout(-1, on_timer, NULL, NULL);
        libvirt->lifecycle_id = virConnectDomainEventRegisterAny(
            libvirt->connection, NULL, VIR_DOMAIN_EVENT_ID_LIFECYCLE,
            VIR_DOMAIN_EVENT_CALLBACK((void (*)(void))on_lifecycle), libvirt, NULL);
        (void)virConnectSetKeepAlive(libvirt->connection, 2, 3); /* not on every transport */
        compute_survey_raise_workers();
    }
    *ret_self = libvirt;
    return ATL_OK;
}

/* libvirtd closes a connection that misses its keepalive messages. Only libvirt_wait() answers them for idle
 * connections, so this happens whenever a sample blocks for half a minute. */
static bool libvirt_is_disconnected(void *self)
{
    struct libvirt *libvirt = self;
    return virConnectIsAlive(libvirt->connection) != 1;
}

static enum atl_code find_domain(struct libvirt *libvirt, uint32_t vmid, virDomainPtr *ret_domain,
                                 struct atl_error *err)
{
    char name[COMPUTE_DOMAIN_NAME_MAX];
    compute_domain_name(vmid, name);
    virDomainPtr domain = virDomainLookupByName(libvirt->connection, name);
    if (domain != NULL) {
        *ret_domain = domain;
        return ATL_OK;
    }
    virErrorPtr last = virGetLastError();
    if (last != NULL && last->code == VIR_ERR_NO_DOMAIN)
        return atl_fail(err, ATL_E_ABSENT, NULL, ATL_CODED("vm-stopped", "VM %" PRIu32 " not running"), vmid);
    return libvirt_fail(err, "cannot look up the guest in libvirt");
}

enum atl_code compute_libvirt_find(void *self, uint32_t vmid, virDomainPtr *ret_domain, struct atl_error *err)
{
    return find_domain(self, vmid, ret_domain, err);
}

virConnectPtr compute_libvirt_connection(void *self)
{
    return ((struct libvirt *)self)->connection;
}

enum atl_code compute_libvirt_fail(struct atl_error *err, const char *what)
{
    return libvirt_fail(err, what);
}

static void free_domain(virDomainPtr *domain)
{
    if (*domain != NULL)
        (void)virDomainFree(*domain);
}
#define DOMAIN_FREE_AT_EXIT ATL_CLEANUP(free_domain)

static enum compute_state from_libvirt(int state)
{
    switch (state) {
    case VIR_DOMAIN_RUNNING:
    case VIR_DOMAIN_BLOCKED:
    case VIR_DOMAIN_SHUTDOWN:
        return COMPUTE_RUNNING;
    case VIR_DOMAIN_PAUSED:
    case VIR_DOMAIN_PMSUSPENDED:
        return COMPUTE_PAUSED;
    default:
        return COMPUTE_STOPPED;
    }
}

static enum atl_code libvirt_state(void *self, uint32_t vmid, enum compute_state *ret_state,
                                   struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    struct atl_error error = {0};
    int state = VIR_DOMAIN_NOSTATE;
    int reason = 0;
    enum atl_code code = find_domain(self, vmid, &domain, &error);
    if (code == ATL_E_ABSENT) {
        *ret_state = COMPUTE_STOPPED;
        return ATL_OK;
    }
    if (code != ATL_OK)
        return atl_fail_as(err, code, NULL, error.text, error.coding);
    if (virDomainGetState(domain, &state, &reason, 0) < 0) {
        code = libvirt_fail(&error, "cannot read the state of the guest");
        if (code != ATL_E_ABSENT) /* ATL_E_ABSENT: the guest stopped between the two calls */
            return atl_fail_as(err, code, NULL, error.text, error.coding);
        state = VIR_DOMAIN_SHUTOFF;
    }
    *ret_state = from_libvirt(state);
    return ATL_OK;
}

static struct compute_pause failed_disk(virDomainPtr domain)
{
    struct compute_pause pause = {.cause = COMPUTE_PAUSE_IO_ERROR};
    virDomainDiskError first = {0};
    if (virDomainGetDiskErrors(domain, &first, 1, 0) != 1)
        return pause;
    if (first.error == VIR_DOMAIN_DISK_ERROR_NO_SPACE)
        pause.cause = COMPUTE_PAUSE_NO_SPACE;
    (void)atl_copy(pause.target, sizeof pause.target, first.disk);
    free(first.disk);
    return pause;
}

/* may_query_qemu: false when QEMU is busy and the caller must not wait for it. */
static struct compute_pause pause_of(virDomainPtr domain, bool may_query_qemu)
{
    int state = VIR_DOMAIN_NOSTATE;
    int reason = 0;
    (void)virDomainGetState(domain, &state, &reason, 0); /* on failure the cause is unknown */
    if (state == VIR_DOMAIN_PMSUSPENDED)
        return (struct compute_pause){.cause = COMPUTE_PAUSE_SLEEP};
    switch (state == VIR_DOMAIN_PAUSED ? reason : VIR_DOMAIN_PAUSED_UNKNOWN) {
    case VIR_DOMAIN_PAUSED_IOERROR:
        return may_query_qemu ? failed_disk(domain) : (struct compute_pause){.cause = COMPUTE_PAUSE_IO_ERROR};
    case VIR_DOMAIN_PAUSED_USER:
        return (struct compute_pause){.cause = COMPUTE_PAUSE_USER};
    case VIR_DOMAIN_PAUSED_WATCHDOG:
        return (struct compute_pause){.cause = COMPUTE_PAUSE_WATCHDOG};
    default:
        return (struct compute_pause){.cause = COMPUTE_PAUSE_OTHER};
    }
}

static struct compute_pause libvirt_why_paused(void *self, uint32_t vmid)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    if (find_domain(self, vmid, &domain, NULL) != ATL_OK)
        return (struct compute_pause){.cause = COMPUTE_PAUSE_OTHER};
    return pause_of(domain, true);
}

/* --- life cycle --- */

/* libvirt finds the program through these descriptions. */
static bool has_virtiofsd(void)
{
    glob_t found = {0};
    int result = glob("{/etc,/usr/share}/qemu/vhost-user/*virtiofsd*.json", GLOB_BRACE, NULL, &found);
    globfree(&found);
    return result == 0;
}

enum atl_code compute_libvirt_fail_start(void *self, const char *xml, struct atl_error *err, const char *what)
{
    struct libvirt *libvirt = self;
    const char *message = virGetLastErrorMessage();
    const char *twin = strstr(message, "domain 'atoll-");
    if (twin != NULL && atl_foreign_says(twin, ATL_LIBVIRT_UUID_IS_TAKEN))
        return atl_fail(
            err, ATL_E_STATE, "smbios1",
            "%s: VM %lu runs on this node with the same uuid in smbios1; give one of the two VMs another",
            what, strtoul(twin + strlen("domain 'atoll-"), NULL, 10));
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const enum atl_code code = libvirt_fail(NULL, what);
    free(libvirt->start_failure);
    libvirt->start_failure = atl_strdup(message); /* the next call resets libvirt's error */
    ATL_FREE_AT_EXIT char *capabilities =
        virConnectGetDomainCapabilities(libvirt->connection, NULL, NULL, NULL, "qemu", 0);
    const char *missing = compute_domain_missing_package(atl_xml_of(xml, &arena),
                                                         atl_xml_of(capabilities, &arena), has_virtiofsd());
    return atl_fail(err, code, NULL, "%s: %s", what,
                    missing ?: compute_start_failure_cause(libvirt->start_failure, &arena));
}

const char *compute_libvirt_start_failure(const void *self)
{
    return ((const struct libvirt *)self)->start_failure;
}

enum atl_code compute_libvirt_start_trial(void *self, const char *xml, struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = virDomainCreateXML(
        compute_libvirt_connection(self), xml, VIR_DOMAIN_START_PAUSED | VIR_DOMAIN_START_AUTODESTROY);
    return domain != NULL ? ATL_OK : compute_libvirt_fail_start(self, xml, err, "QEMU does not start");
}

uint32_t compute_libvirt_find_uuid(void *self, const char *uuid)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain =
        virDomainLookupByUUIDString(compute_libvirt_connection(self), uuid);
    return domain != NULL ? compute_domain_vmid(virDomainGetName(domain)) : 0;
}

static enum atl_code libvirt_start(void *self, uint32_t vmid, const char *xml, bool paused,
                                   struct atl_error *err)
{
    struct libvirt *libvirt = self;
    (void)vmid; /* its name is in the XML */
    DOMAIN_FREE_AT_EXIT virDomainPtr domain =
        virDomainCreateXML(libvirt->connection, xml, paused ? VIR_DOMAIN_START_PAUSED : 0);
    return domain != NULL ? ATL_OK : compute_libvirt_fail_start(self, xml, err, "start failed");
}

enum power_action { DESTROY, POWER_BUTTON, RESET, SUSPEND, RESUME };

static int resume_or_wake(virDomainPtr domain)
{
    return pause_of(domain, false).cause == COMPUTE_PAUSE_SLEEP ? virDomainPMWakeup(domain, 0)
                                                                : virDomainResume(domain);
}

static int control_domain(virDomainPtr domain, enum power_action action)
{
    switch (action) {
    case DESTROY:
        return virDomainDestroyFlags(domain, VIR_DOMAIN_DESTROY_DEFAULT);
    case POWER_BUTTON:
        return virDomainShutdownFlags(domain, VIR_DOMAIN_SHUTDOWN_ACPI_POWER_BTN);
    case RESET:
        return virDomainReset(domain, 0);
    case SUSPEND:
        return virDomainSuspend(domain);
    default:
        return resume_or_wake(domain);
    }
}

static enum atl_code control_guest(struct libvirt *libvirt, uint32_t vmid, enum power_action action,
                                   const char *what, struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    ATL_TRY(find_domain(libvirt, vmid, &domain, err));
    return control_domain(domain, action) < 0 ? libvirt_fail(err, what) : ATL_OK;
}

static enum atl_code libvirt_stop(void *self, uint32_t vmid, struct atl_error *err)
{
    return control_guest(self, vmid, DESTROY, "stop failed", err);
}

static bool has_network_disk(struct libvirt *libvirt, uint32_t vmid)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    ATL_FREE_AT_EXIT char *xml =
        find_domain(libvirt, vmid, &domain, NULL) == ATL_OK ? virDomainGetXMLDesc(domain, 0) : NULL;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    return atl_xml_find_by(atl_xml_of(xml, &arena), "disk", "type", "network") != NULL;
}

/*
 * Kills QEMU directly, because libvirt polls only every 200 ms for the exit. A caller that needs libvirt's
 * clean-up calls compute_move_wait_for_exit(). But a killed QEMU keeps the lock of an RBD image for 30 s,
 * and the migrated guest could not write during that time.
 */
static enum atl_code libvirt_abandon(void *self, uint32_t vmid, struct atl_error *err)
{
    if (!has_network_disk(self, vmid) && compute_kill_guest(vmid, KILL_MS))
        return ATL_OK;
    return libvirt_stop(self, vmid, err);
}

/* After a failed call of the guest agent: the socket of an agent that libvirt does not know, or NULL. */
static const char *find_serial_agent(virDomainPtr domain, struct atl_arena *arena)
{
    virErrorPtr last = virGetLastError();
    if (last == NULL || last->code != VIR_ERR_ARGUMENT_UNSUPPORTED)
        return NULL;
    ATL_FREE_AT_EXIT char *xml = virDomainGetXMLDesc(domain, 0);
    return compute_domain_agent_socket(atl_xml_of(xml, arena));
}

static enum atl_code libvirt_shutdown(void *self, uint32_t vmid, bool agent, struct atl_error *err)
{
    if (!agent)
        return control_guest(self, vmid, POWER_BUTTON, "shutdown failed", err);
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_FREE_AT_EXIT char *answer = NULL;
    struct atl_error error = {0};
    ATL_TRY(find_domain(self, vmid, &domain, err));
    if (virDomainShutdownFlags(domain, VIR_DOMAIN_SHUTDOWN_GUEST_AGENT) == 0)
        return ATL_OK;
    enum atl_code code = libvirt_fail(&error, "shutdown failed");
    const char *path = find_serial_agent(domain, &arena);
    if (path != NULL) /* the agent answers this command only if it fails */
        code = compute_serial_agent_wait(path, "{\"execute\":\"guest-shutdown\"}", 2, &answer, &error);
    if (path != NULL && (code == ATL_OK || code == ATL_E_DEADLINE))
        return ATL_OK;
    return atl_fail_as(err, code, NULL, error.text, error.coding);
}

static enum atl_code libvirt_reset(void *self, uint32_t vmid, struct atl_error *err)
{
    return control_guest(self, vmid, RESET, "reset failed", err);
}

static enum atl_code libvirt_suspend(void *self, uint32_t vmid, struct atl_error *err)
{
    return control_guest(self, vmid, SUSPEND, "suspend failed", err);
}

static enum atl_code libvirt_resume(void *self, uint32_t vmid, struct atl_error *err)
{
    return control_guest(self, vmid, RESUME, "resume failed", err);
}

/* --- commands for a running guest --- */

static enum atl_code libvirt_agent(void *self, uint32_t vmid, const char *command, int timeout_s,
                                   char **ret_answer, struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    ATL_TRY(find_domain(self, vmid, &domain, err));
    char *answer = virDomainQemuAgentCommand(domain, command, timeout_s, 0);
    if (answer != NULL) {
        *ret_answer = answer;
        return ATL_OK;
    }
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error error = {0};
    enum atl_code code = libvirt_fail(&error, "guest agent");
    const char *path = find_serial_agent(domain, &arena);
    return path != NULL ? compute_serial_agent_wait(path, command, timeout_s, ret_answer, err)
                        : atl_fail_as(err, code, NULL, error.text, error.coding);
}

static enum atl_code monitor_command(void *self, uint32_t vmid, const char *command, unsigned int flags,
                                     char **ret_answer, struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    char *answer = NULL;
    ATL_TRY(find_domain(self, vmid, &domain, err));
    if (virDomainQemuMonitorCommand(domain, command, &answer, flags) < 0)
        return libvirt_fail(err, "monitor");
    *ret_answer = answer;
    return ATL_OK;
}

static enum atl_code libvirt_monitor(void *self, uint32_t vmid, const char *command, char **ret_answer,
                                     struct atl_error *err)
{
    return monitor_command(self, vmid, command, VIR_DOMAIN_QEMU_MONITOR_COMMAND_HMP, ret_answer, err);
}

static enum atl_code libvirt_qmp(void *self, uint32_t vmid, const char *command, char **ret_answer,
                                 struct atl_error *err)
{
    return monitor_command(self, vmid, command, VIR_DOMAIN_QEMU_MONITOR_COMMAND_DEFAULT, ret_answer, err);
}

static enum atl_code libvirt_domain(void *self, uint32_t vmid, char **ret_xml, struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    ATL_TRY(find_domain(self, vmid, &domain, err));
    char *xml = virDomainGetXMLDesc(domain, VIR_DOMAIN_XML_SECURE | VIR_DOMAIN_XML_MIGRATABLE);
    if (xml == NULL)
        return libvirt_fail(err, "cannot read the guest's domain");
    *ret_xml = xml;
    return ATL_OK;
}

static enum atl_code libvirt_resize(void *self, uint32_t vmid, const char *target, uint64_t size_bytes,
                                    struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    ATL_TRY(find_domain(self, vmid, &domain, err));
    if (virDomainBlockResize(domain, target, size_bytes, VIR_DOMAIN_BLOCK_RESIZE_BYTES) < 0)
        return libvirt_fail(err, "resize failed");
    return ATL_OK;
}

/*
 * A guest that has mounted a medium locks the tray, so a change needs force. A firmware that resets the drive
 * closes its tray again, and QEMU then refuses to change the medium.
 */
static int update_device(virDomainPtr domain, const char *xml)
{
    constexpr int TRIES_MAX = 3;
    for (int tries = 1;; tries++) {
        const int result = virDomainUpdateDeviceFlags(
            domain, xml, VIR_DOMAIN_DEVICE_MODIFY_LIVE | VIR_DOMAIN_DEVICE_MODIFY_FORCE);
        const virError *last = result < 0 ? virGetLastError() : NULL;
        if (last == NULL || last->code != VIR_ERR_INTERNAL_ERROR || tries == TRIES_MAX)
            return result;
    }
}

static enum atl_code libvirt_device(void *self, uint32_t vmid, enum compute_device_action action,
                                    const char *xml, struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    int result = -1;
    ATL_TRY(find_domain(self, vmid, &domain, err));
    if (action == COMPUTE_ATTACH)
        result = virDomainAttachDeviceFlags(domain, xml, VIR_DOMAIN_AFFECT_LIVE);
    else if (action == COMPUTE_DETACH)
        result = virDomainDetachDeviceFlags(domain, xml, VIR_DOMAIN_AFFECT_LIVE);
    else if (action == COMPUTE_DETACH_ALIAS)
        result = virDomainDetachDeviceAlias(domain, xml, VIR_DOMAIN_AFFECT_LIVE);
    else
        result = update_device(domain, xml);
    return result < 0 ? libvirt_fail(err, NULL) : ATL_OK;
}

static enum atl_code libvirt_add_iothread(void *self, uint32_t vmid, uint32_t id, struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    ATL_TRY(find_domain(self, vmid, &domain, err));
    return virDomainAddIOThread(domain, id, VIR_DOMAIN_AFFECT_LIVE) < 0 ? libvirt_fail(err, "I/O thread")
                                                                        : ATL_OK;
}

static enum atl_code libvirt_disk_limits(void *self, uint32_t vmid, const char *target,
                                         const struct compute_disk_limit *limits, struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    virTypedParameterPtr params = NULL;
    int count = 0;
    int capacity = 0;
    int result = 0;
    ATL_TRY(find_domain(self, vmid, &domain, err));
    for (size_t i = 0; result == 0 && i < COMPUTE_DISK_LIMITS; i++) /* libvirt keeps what the list omits */
        result = virTypedParamsAddULLong(&params, &count, &capacity, limits[i].name, limits[i].value);
    if (result == 0)
        result = virDomainSetBlockIoTune(domain, target, params, count, VIR_DOMAIN_AFFECT_LIVE);
    virTypedParamsFree(params, count);
    return result < 0 ? libvirt_fail(err, "disk limits") : ATL_OK;
}

static enum atl_code libvirt_cpu_limits(void *self, uint32_t vmid, uint64_t limit_percent, uint64_t units,
                                        struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    virTypedParameterPtr params = NULL;
    int count = 0;
    int capacity = 0;
    ATL_TRY(find_domain(self, vmid, &domain, err));
    long long quota = limit_percent > 0 ? (long long)limit_percent * 1000 : -1;
    int result = virTypedParamsAddLLong(&params, &count, &capacity, VIR_DOMAIN_SCHEDULER_GLOBAL_QUOTA, quota);
    if (result == 0 && units > 0)
        result = virTypedParamsAddULLong(&params, &count, &capacity, VIR_DOMAIN_SCHEDULER_CPU_SHARES, units);
    if (result == 0)
        result = virDomainSetSchedulerParametersFlags(domain, params, count, VIR_DOMAIN_AFFECT_LIVE);
    virTypedParamsFree(params, count);
    return result < 0 ? libvirt_fail(err, "CPU limits") : ATL_OK;
}

static enum atl_code libvirt_set_vcpus(void *self, uint32_t vmid, uint32_t count, struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    ATL_TRY(find_domain(self, vmid, &domain, err));
    return virDomainSetVcpusFlags(domain, count, VIR_DOMAIN_AFFECT_LIVE) < 0 ? libvirt_fail(err, NULL)
                                                                             : ATL_OK;
}

static enum atl_code libvirt_set_balloon(void *self, uint32_t vmid, uint64_t size_bytes,
                                         struct atl_error *err)
{
    DOMAIN_FREE_AT_EXIT virDomainPtr domain = NULL;
    ATL_TRY(find_domain(self, vmid, &domain, err));
    return virDomainSetMemoryFlags(domain, size_bytes >> 10, VIR_DOMAIN_AFFECT_LIVE) < 0
               ? libvirt_fail(err, NULL)
               : ATL_OK;
}

/* --- statistics --- */

static uint64_t parameter_number(const virTypedParameter *parameter)
{
    switch (parameter->type) {
    case VIR_TYPED_PARAM_INT:
        return parameter->value.i > 0 ? (uint64_t)parameter->value.i : 0;
    case VIR_TYPED_PARAM_UINT:
        return parameter->value.ui;
    case VIR_TYPED_PARAM_LLONG:
        return parameter->value.l > 0 ? (uint64_t)parameter->value.l : 0;
    case VIR_TYPED_PARAM_ULLONG:
        return parameter->value.ul;
    default:
        return 0;
    }
}

static int sample_order(const void *a, const void *b)
{
    const struct compute_sample *left = a;
    const struct compute_sample *right = b;
    return ATL_COMPARE(left->vmid, right->vmid);
}

/* libvirt leaves this figure out while another job, such as the start, holds QEMU's monitor. */
static bool monitor_answered(const struct compute_sample *sample)
{
    return sample->memhost > 0;
}

static void sample_domain(const virDomainStatsRecord *record, const char *blockstats, struct atl_arena *arena,
                          struct compute_sample *sample)
{
    size_t count = (size_t)record->nparams;
    struct compute_statistic *list = atl_alloc0((count + 1) * sizeof *list);
    for (size_t i = 0; i < count; i++) {
        const virTypedParameter *parameter = &record->params[i];
        list[i].field = parameter->field;
        list[i].number = parameter_number(parameter);
        list[i].text = parameter->type == VIR_TYPED_PARAM_STRING ? parameter->value.s : NULL;
        if (strcmp(parameter->field, "state.state") == 0)
            sample->state = from_libvirt((int)list[i].number);
    }
    compute_sample_read(list, count, blockstats, arena, sample);
    free(list);
    if (sample->vmid != 0 && sample->state == COMPUTE_PAUSED)
        sample->pause = pause_of(record->dom, monitor_answered(sample));
}

/* Queries each process once. After an upgrade, it is older than the installed QEMU. */
static void sample_version(struct libvirt *libvirt, struct compute_sample *sample)
{
    struct compute_process *process = &sample->process;
    char *answer = NULL;
    if (process->pid == 0 || process->version[0] != '\0' || !monitor_answered(sample) ||
        libvirt_qmp(libvirt, sample->vmid, "{\"execute\":\"query-version\"}", &answer, NULL) != ATL_OK)
        return;
    struct json_object *json = json_tokener_parse(answer);
    struct json_object *parts = NULL;
    if (json_pointer_get(json, "/return/qemu", &parts) == 0)
        (void)snprintf(process->version, sizeof process->version, "%d.%d.%d",
                       (uint8_t)json_object_get_int(json_object_object_get(parts, "major")),
                       (uint8_t)json_object_get_int(json_object_object_get(parts, "minor")),
                       (uint8_t)json_object_get_int(json_object_object_get(parts, "micro")));
    json_object_put(json);
    free(answer);
    compute_pids_keep_version(&libvirt->pids, sample);
}

static enum atl_code libvirt_sample(void *self, struct atl_arena *arena, struct compute_sample **ret_samples,
                                    size_t *ret_count, struct atl_error *err)
{
    struct libvirt *libvirt = self;
    virDomainStatsRecordPtr *records = NULL;
    unsigned int stats = VIR_DOMAIN_STATS_STATE; /* libvirt knows it without asking QEMU */
    int got = virConnectGetAllDomainStats(libvirt->connection, stats, &records,
                                          VIR_CONNECT_GET_ALL_DOMAINS_STATS_ACTIVE |
                                              VIR_CONNECT_GET_ALL_DOMAINS_STATS_NOWAIT);
    if (got < 0) {
        (void)libvirt_fail(err, "cannot read the state of the guests");
        return ATL_E_UNAVAILABLE;
    }
    struct compute_sample *samples = atl_arena_array(arena, struct compute_sample, (size_t)got + 1);
    size_t count = 0;
    for (int i = 0; i < got; i++) {
        struct compute_sample sample = {.vmid = compute_domain_vmid(virDomainGetName(records[i]->dom))};
        if (sample.vmid == 0)
            continue;
        struct compute_survey_answer full =
            compute_survey_read(&libvirt->survey, libvirt->uri, records[i]->dom);
        sample_domain(full.records != NULL ? full.records[0] : records[i], full.blockstats, arena, &sample);
        if (full.records == NULL) /* time has passed, and the guest may have stopped */
            (void)libvirt_state(libvirt, sample.vmid, &sample.state, NULL);
        compute_survey_answer_done(&full);
        if (sample.state != COMPUTE_STOPPED)
            samples[count++] = sample;
    }
    virDomainStatsRecordListFree(records);
    qsort(samples, count, sizeof *samples, sample_order);
    compute_pids_fill(&libvirt->pids, samples, count);
    for (size_t i = 0; i < count; i++)
        sample_version(libvirt, &samples[i]);
    *ret_samples = samples;
    *ret_count = count;
    return ATL_OK;
}

static void on_stop_signal(int, int, int, void *user)
{
    struct libvirt *libvirt = user;
    atomic_store(&libvirt->changed, true);
}

static void libvirt_wait(void *self, int timeout_ms, int stop_fd)
{
    struct libvirt *libvirt = self;
    int64_t end = compute_now_ms() + timeout_ms;
    if (libvirt->stop_id < 0)
        libvirt->stop_id =
            virEventAddHandle(stop_fd, VIR_EVENT_HANDLE_READABLE, on_stop_signal, libvirt, NULL);
    atomic_store(&libvirt->changed, false);
    while (!atomic_load(&libvirt->changed)) {
        int64_t left = end - compute_now_ms();
        if (left <= 0 || virConnectIsAlive(libvirt->connection) != 1)
            return;
        virEventUpdateTimeout(libvirt->timer_id, (int)left);
        if (virEventRunDefaultImpl() < 0)
            return;
    }
}

/* libvirtd does it, because the agent may not load the module. */
static enum atl_code libvirt_detach_pci(void *self, const char *address, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *name = atl_format("pci_%s", address);
    for (char *at = name; (at = strpbrk(at, ":.")) != NULL;)
        *at = '_';
    virNodeDevicePtr device = virNodeDeviceLookupByName(compute_libvirt_connection(self), name);
    const enum atl_code code = device != NULL && virNodeDeviceDetachFlags(device, "vfio", 0) == 0
                                   ? ATL_OK
                                   : compute_libvirt_fail(err, "cannot bind it to vfio-pci");
    if (device != NULL)
        (void)virNodeDeviceFree(device);
    return code;
}

const struct compute_driver compute_libvirt_driver = {
    .name = "libvirt",
    .volumes = &compute_libvirt_volumes,
    .open = libvirt_open,
    .close = libvirt_close,
    .is_disconnected = libvirt_is_disconnected,
    .state = libvirt_state,
    .why_paused = libvirt_why_paused,
    .start = libvirt_start,
    .stop = libvirt_stop,
    .abandon = libvirt_abandon,
    .shutdown = libvirt_shutdown,
    .reset = libvirt_reset,
    .suspend = libvirt_suspend,
    .resume = libvirt_resume,
    .agent = libvirt_agent,
    .monitor = libvirt_monitor,
    .domain = libvirt_domain,
    .qmp = libvirt_qmp,
    .resize = libvirt_resize,
    .device = libvirt_device,
    .detach_pci = libvirt_detach_pci,
    .add_iothread = libvirt_add_iothread,
    .disk_limits = libvirt_disk_limits,
    .set_vcpus = libvirt_set_vcpus,
    .set_balloon = libvirt_set_balloon,
    .cpu_limits = libvirt_cpu_limits,
    .sample = libvirt_sample,
    .wait = libvirt_wait,
};
