/* Runs the steps of a transition with ifupdown or ifupdown2; see host.h. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "apply/host/files.h"
#include "apply/host/host.h"
#include "core/host/ifupdown2.h"
#include "io/fs.h"
#include "io/process.h"
#include "pure/base/foreign.h"
#include "pure/formats/lines.h"

constexpr atl_ns RESET_TIMEOUT = 30 * ATL_SECOND;
constexpr atl_ns COMMAND_TIMEOUT =
    240 * ATL_SECOND; /* dhclient gives up after one minute, for each interface */
constexpr int OUTPUT_MAX = 64 << 10;
constexpr int SETTINGS_MAX = 1 << 20;

static bool is_installed(const char *program)
{
    static const char *const folders[] = {"/usr/sbin", "/sbin", "/usr/bin"};
    for (size_t i = 0; i < ATL_COUNT(folders); i++) {
        ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folders[i], program);
        if (access(path, X_OK) == 0)
            return true;
    }
    return false;
}

enum sdn_engine sdn_engine_find(void)
{
    if (is_installed("ifreload"))
        return SDN_ENGINE_IFUPDOWN2;
    return is_installed("ifup") ? SDN_ENGINE_IFUPDOWN : SDN_ENGINE_NONE;
}

/* Both managers keep a file for each link in /run. */
static const char *find_manager(const struct sdn_link *link)
{
    ATL_FREE_AT_EXIT char *networkd = atl_format("/run/systemd/netif/links/%d", link->index);
    ATL_FREE_AT_EXIT char *network_manager = atl_format("/run/NetworkManager/devices/%d", link->index);
    const struct atl_fs_read_options options = {.truncate = true};
    char text[4096];
    (void)atl_fs_read_text(networkd, text, sizeof text, &options, NULL);
    if (strstr(text, "\nNETWORK_FILE=/") != NULL && strstr(text, "ADMIN_STATE=unmanaged") == NULL)
        return "systemd-networkd";
    (void)atl_fs_read_text(network_manager, text, sizeof text, &options, NULL);
    return strstr(text, "\nmanaged=true") != NULL && strstr(text, "\nconnection-uuid=") != NULL
               ? "NetworkManager"
               : NULL;
}

enum atl_code sdn_engine_require_link(const struct sdn_link *link, const char **ret_manager,
                                      struct atl_error *err)
{
    const char *manager = find_manager(link);
    if (manager == NULL)
        return ATL_OK;
    *ret_manager = manager;
    return atl_fail(
        err, ATL_E_STATE, NULL,
        "%s manages %s, and Atoll changes only interfaces of ifupdown2 or ifupdown; configure it with "
        "%s, or move it to /etc/network/interfaces",
        manager, link->name, manager);
}

/* --- commands --- */

/* Sends the lines to the caller. Returns the first that reports an error, or else the last. */
static const char *report_output(struct sdn_call *call, int fd)
{
    char *rest = atl_arena_alloc(call->arena, OUTPUT_MAX + 1);
    const char *cause = "";
    bool is_error = false;
    if (pread(fd, rest, OUTPUT_MAX, 0) < 0)
        return strerror(errno);
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (*atl_text_trim(line) == '\0')
            continue;
        sdn_call_log(call, "  %s", line);
        if (!is_error)
            cause = line;
        is_error |= atl_foreign_says(line, ATL_IFUPDOWN_HAS_FAILED);
    }
    return cause;
}

/* The output goes to a file, because a daemon that the command starts would keep a pipe open. */
static enum atl_code run_command(struct sdn_call *call, const char *const *argv, bool is_quiet,
                                 struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int output = memfd_create("output", MFD_CLOEXEC);
    if (output < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a file in memory: %s", strerror(errno));
    const struct atl_process_options options = {
        .argv = argv, .stdout_fd = output, .stderr_fd = output, .timeout = COMMAND_TIMEOUT};
    struct atl_error failure = {0};
    const enum atl_code code = atl_process_run(&options, NULL, NULL, &failure);
    const char *cause = code == ATL_OK && is_quiet ? "" : report_output(call, output);
    if (code == ATL_OK)
        return ATL_OK;
    if (code == ATL_E_STATE && cause[0] != '\0')
        return atl_fail(err, code, NULL, "%s failed: %s", argv[0], cause);
    return atl_fail_as(err, ATL_E_STATE, NULL, failure.text, failure.coding);
}

/* The engine reads a copy beside the live file, so that relative `source` lines work. */
static enum atl_code run_engine(struct sdn_call *call, const char *command, const char *text,
                                const struct sdn_name_list *names, struct atl_error *err)
{
    const char *path = atl_arena_format(call->arena, "%s.step", call->interfaces);
    const struct sdn_name_list words = sdn_name_list_read(command, call->arena);
    const char **argv = atl_arena_array(call->arena, const char *, words.count + names->count + 4);
    size_t count = words.count;
    memcpy(argv, words.items, count * sizeof *argv);
    argv[count++] = "-i";
    argv[count++] = path;
    argv[count++] = "--";
    memcpy(argv + count, names->items, names->count * sizeof *argv);
    enum atl_code code = atl_fs_replace(path, text, strlen(text), NULL, err);
    if (code == ATL_OK)
        code = run_command(call, argv,
                           strstr(command, "ifup --no-act") != NULL || strcmp(argv[0], "ifquery") == 0, err);
    (void)unlink(path);
    return code;
}

/* --- checks --- */

/* Returns the package that the interface needs and the node lacks, or NULL. */
static const char *find_missing_package(const struct sdn_iface *iface, enum sdn_engine engine)
{
    if (sdn_iface_get(iface, "ovs-type") != NULL && !is_installed("ovs-vsctl"))
        return "openvswitch-switch";
    for (size_t i = 0; i < iface->stanza_count; i++) {
        if (strcmp(iface->stanzas[i].method, "dhcp") == 0 && !is_installed("dhclient") &&
            (engine == SDN_ENGINE_IFUPDOWN2 || (!is_installed("dhcpcd") && !is_installed("udhcpc"))))
            return "isc-dhcp-client";
    }
    if (engine != SDN_ENGINE_IFUPDOWN)
        return NULL;
    if (sdn_host_is(iface, "bond") && access("/etc/network/if-pre-up.d/ifenslave", X_OK) != 0)
        return "ifenslave";
    return sdn_host_is(iface, "bridge") && !is_installed("brctl") ? "bridge-utils" : NULL;
}

/* A rollback leaves the option on, because it does no harm. */
static enum atl_code configure_ifupdown2(struct sdn_call *call, const struct sdn_file *file,
                                         struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf old = {0};
    ATL_TRY(atl_fs_read(SDN_IFUPDOWN2_PATH, SETTINGS_MAX, NULL, &old, err));
    const char *text = sdn_ifupdown2_settings(old.data ?: "", file, call->arena);
    if (text == NULL)
        return ATL_OK;
    sdn_call_log(call, "setting " SDN_IFUPDOWN2_OPTION "=1 in " SDN_IFUPDOWN2_PATH);
    return sdn_host_file_write(call, SDN_IFUPDOWN2_PATH, text, err);
}

enum atl_code sdn_engine_check(struct sdn_call *call, const struct sdn_transition *transition,
                               struct atl_error *err)
{
    for (size_t i = 0; i < transition->touched.count; i++) {
        const char *name = transition->touched.items[i];
        const struct sdn_link *link = sdn_links_find(&transition->state->links, name);
        const struct sdn_iface *iface = sdn_host_find(&transition->after->file, name);
        const char *package = iface != NULL ? find_missing_package(iface, transition->engine) : NULL;
        const char *manager = NULL;
        if (link != NULL)
            ATL_TRY(sdn_engine_require_link(link, &manager, err));
        if (package != NULL)
            return atl_fail(err, ATL_E_STATE, NULL, "%s needs the package %s; install it", name, package);
    }
    if (transition->engine == SDN_ENGINE_IFUPDOWN2)
        ATL_TRY(configure_ifupdown2(call, &transition->after->file, err));
    if (transition->engine == SDN_ENGINE_NONE || transition->up.count == 0)
        return ATL_OK;
    return run_engine(call, transition->engine == SDN_ENGINE_IFUPDOWN ? "ifup --no-act --force" : "ifquery",
                      transition->up_text, &transition->up, err);
}

/* --- the steps --- */

/* Failures do not count: an interface may be down already, or half up. */
static void take_down(struct sdn_call *call, const struct sdn_transition *transition)
{
    if (transition->down.count == 0)
        return;
    sdn_call_log(call, "ifdown %s", sdn_name_list_join(&transition->down, " ", call->arena));
    (void)run_engine(call,
                     transition->engine == SDN_ENGINE_IFUPDOWN ? "ifdown --force --ignore-errors"
                                                               : "ifdown --force --use-current-config",
                     transition->down_text, &transition->down, NULL);
}

static void run_resets(struct sdn_call *call, const struct sdn_transition *transition)
{
    for (size_t i = 0; i < transition->resets.count; i++) {
        const struct sdn_name_list words = sdn_name_list_read(transition->resets.items[i], call->arena);
        const char **argv = atl_arena_array(call->arena, const char *, words.count + 1);
        memcpy(argv, words.items, words.count * sizeof *argv);
        (void)atl_process_run(
            &(struct atl_process_options){.argv = argv, .capture = 1024, .timeout = RESET_TIMEOUT}, NULL,
            NULL, NULL);
    }
}

static enum atl_code bring_up(struct sdn_call *call, const struct sdn_transition *transition,
                              bool is_rollback, struct atl_error *err)
{
    struct sdn_state *state = NULL;
    if (transition->up.count == 0)
        return ATL_OK;
    sdn_call_log(call, "ifup %s", sdn_name_list_join(&transition->up, " ", call->arena));
    const bool ignores_errors = is_rollback && transition->engine == SDN_ENGINE_IFUPDOWN;
    enum atl_code code = run_engine(call, ignores_errors ? "ifup --ignore-errors" : "ifup",
                                    transition->up_text, &transition->up, err);
    if (code == ATL_OK || is_rollback)
        code = sdn_probe_state(call->arena, &state, err);
    return code != ATL_OK ? code : sdn_transition_verify(transition, state, call->arena, err);
}

enum atl_code sdn_engine_run(struct sdn_call *call, const struct sdn_transition *transition, bool is_rollback,
                             struct atl_error *err)
{
    if (transition->engine == SDN_ENGINE_NONE)
        return sdn_host_file_write(call, call->interfaces, transition->after->text, err);
    (void)sdn_mark_write(call, SDN_CHANGING_FILE, atl_arena_format(call->arena, "%d\n", getpid()), NULL);
    take_down(call, transition);
    run_resets(call, transition);
    /* The hooks of ifup read the live file. */
    enum atl_code code = sdn_host_file_write(call, call->interfaces, transition->after->text, err);
    if (code == ATL_OK)
        code = bring_up(call, transition, is_rollback, err);
    else if (is_rollback)
        (void)bring_up(call, transition, true, NULL);
    (void)sdn_mark_write(call, SDN_CHANGING_FILE, NULL, NULL);
    return code;
}
