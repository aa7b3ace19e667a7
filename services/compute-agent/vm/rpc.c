/* VM methods: the handler table, shared helpers and the power commands. */
#include <crypt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/guest.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/qemu/v1/work.msg.h"
#include "bus/handlers.h"
#include "bus/index.h"
#include "core/vm/cloudinit.h"
#include "core/vm/domxml.h"
#include "guest/file_warnings.h"
#include "guest/ha.h"
#include "guest/preview.h"
#include "io/log.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "vm/hooks.h"

/* --- shared --- */

Atoll__Qemu__V1__Work *compute_vm_task_spec_new(const struct compute_vm_module *qemu,
                                                struct atl_request *request, uint32_t vmid,
                                                struct atl_arena *arena)
{
    const struct compute_options *options = &qemu->compute->options;
    auto spec = pb_qemu_work_new(arena);
    spec->node = atl_arena_strdup(arena, options->node);
    spec->vmid = vmid;
    spec->driver = atl_arena_strdup(arena, options->driver);
    spec->libvirt_uri = atl_arena_strdup(arena, options->libvirt_uri);
    spec->accel = atl_arena_strdup(arena, qemu->accel ?: "auto"); /* "auto": the worker waits for the probe */
    spec->qemu_user = atl_arena_strdup(arena, options->qemu_user);
    if (request != NULL && atl_request_principal(request)->user != NULL)
        spec->user = atl_arena_strdup(arena, atl_request_principal(request)->user);
    return spec;
}

static enum atl_code hash_password(Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                                   struct atl_error *err)
{
    char salt[CRYPT_GENSALT_OUTPUT_SIZE];
    struct crypt_data *data = atl_arena_new(arena, struct crypt_data);
    if (crypt_gensalt_rn("$6$", 0, NULL, 0, salt, sizeof salt) == NULL)
        return atl_fail(err, ATL_E_INTERNAL, "cipassword", "cannot generate a salt for the password");
    const char *hash = crypt_r(config->cipassword, salt, data);
    if (hash == NULL || hash[0] == '*')
        return atl_fail(err, ATL_E_INVALID, "cipassword", "this password cannot be used");
    explicit_bzero(config->cipassword, strlen(config->cipassword));
    config->cipassword = atl_arena_strdup(arena, hash);
    return ATL_OK;
}

/*
 * Keeps the stored hash if the password is the same, and returns true then. A new salt would change the
 * instance id, and cloud-init would set the guest up again. Only hashes with the cost of hash_password() are
 * compared.
 */
static bool keep_stored_hash(const struct compute_vm_module *qemu, uint32_t vmid,
                             Atoll__Qemu__V1__Config *set, struct atl_arena *arena)
{
    struct compute_file file;
    if (compute_vm_load_config(qemu, vmid, arena, &file, NULL, NULL) != ATL_OK)
        return false;
    char *stored = file.main->config->cipassword;
    if (stored == NULL || (!atl_text_begins(stored, "$5$") && !atl_text_begins(stored, "$6$")) ||
        strstr(stored, "rounds=") != NULL)
        return false;
    const char *hash = crypt_r(set->cipassword, stored, atl_arena_new(arena, struct crypt_data));
    if (hash == NULL || strcmp(hash, stored) != 0)
        return false;
    explicit_bzero(set->cipassword, strlen(set->cipassword));
    set->cipassword = stored;
    return true;
}

static bool will_run_windows(const struct compute_vm_module *qemu, uint32_t vmid,
                             const Atoll__Qemu__V1__Config *set, struct atl_arena *arena)
{
    struct compute_file file;
    if (set->ostype != NULL || compute_vm_load_config(qemu, vmid, arena, &file, NULL, NULL) != ATL_OK)
        return compute_is_windows(set);
    return compute_is_windows(compute_config_next(&file, arena));
}

enum atl_code compute_vm_check_settings(const struct compute_vm_module *qemu, struct atl_request *request,
                                        uint32_t vmid, Atoll__Qemu__V1__Config *set, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    if (set == NULL)
        return ATL_OK;
    if (set->has_autostart && set->autostart)
        atl_request_warn(request,
                         "autostart has no effect: set onboot=1 to start the guest with the node, or run "
                         "'atoll ha resource create vm:%" PRIu32 "' to restart it after a crash",
                         vmid);
    if (set->cipassword != NULL && strcmp(set->cipassword, ATL_SECRET_MASK) == 0)
        set->cipassword = NULL; /* a client sends back what it has read */
    if (set->cipassword == NULL || set->cipassword[0] == '\0' || compute_is_password_hash(set->cipassword))
        return ATL_OK;
    if (will_run_windows(qemu, vmid, set, arena) || keep_stored_hash(qemu, vmid, set, arena))
        return ATL_OK;
    return hash_password(set, arena, err);
}

/* --- commands --- */

struct command {
    const char *type; /* task type */
    uint32_t vmid;
    bool skiplock;
    bool is_hung; /* passes the lock without the privilege for skiplock */
    bool has_timeout;
    int64_t timeout_s;
    bool force_stop;
    bool needs_running;
    bool overrule_shutdown;
    const char *machine;
    const char *force_cpu;
    const char *nets_host_mtu;
    bool keep_active;
};

static enum atl_code build_command_spec(struct compute_vm_module *qemu, struct atl_request *request,
                                        const struct command *command, Atoll__Qemu__V1__Work **ret_spec,
                                        struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_file file;
    ATL_TRY(compute_vm_check_host_permission(qemu, request, command->skiplock, "skiplock", err));
    ATL_TRY(compute_vm_load_config(qemu, command->vmid, arena, &file, NULL, err));
    bool wakes = compute_guest_lock_is(file.main->state->lock, "suspended") &&
                 compute_list_has("qmstart,qmresume", command->type);
    if (!wakes && compute_guest_lock_binds(file.main->state->lock, command->skiplock || command->is_hung))
        ATL_TRY(compute_guest_check_unlocked(&compute_vm_kind, file.main->state->lock, err));
    /*
     * An active task may be about to start the guest. The task checks again under the lock, and is the only
     * check while the hypervisor is down.
     */
    if (command->needs_running && !wakes && qemu->up && qemu->known &&
        compute_vm_state(qemu, command->vmid) == COMPUTE_STOPPED &&
        !compute_guest_has_active_task(qemu->compute, command->vmid))
        return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("vm-stopped", "VM %" PRIu32 " not running"),
                        command->vmid);
    const Atoll__Qemu__V1__Config *config = file.main->config;
    if (strcmp(command->type, "qmstart") == 0 && compute_vm_emulates(qemu) &&
        (!config->has_kvm || config->kvm))
        atl_request_warn(request,
                         ATL_CODED("no-kvm", "node %s does not use KVM: VM %" PRIu32
                                             " is emulated and runs many times slower"),
                         qemu->compute->options.node, command->vmid);
    *ret_spec = compute_vm_task_spec_new(qemu, request, command->vmid, arena);
    return ATL_OK;
}

void compute_vm_overrule_shutdown(const struct compute_vm_module *qemu, struct atl_request *request,
                                  uint32_t vmid)
{
    size_t count = 0;
    const struct atl_task_info *tasks =
        compute_guest_active_tasks(qemu->compute, vmid, atl_request_arena(request), &count);
    for (size_t i = 0; i < count; i++) {
        struct atl_error error = {0};
        const char *type = tasks[i].parts.type;
        if ((strcmp(type, "qmshutdown") == 0 || strcmp(type, "qmreboot") == 0) &&
            atl_task_stop(qemu->compute->reader, tasks[i].upid, &error) != ATL_OK)
            atl_request_warn(request, "cannot end the running shutdown: %s", error.text);
    }
}

static void run_command(struct compute_vm_module *qemu, struct atl_request *request,
                        const struct command *command)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Qemu__V1__Work *spec = NULL;
    struct atl_error error = {0};
    if (build_command_spec(qemu, request, command, &spec, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    atl_assert(spec != NULL);
    if (atl_request_is_preview(request)) { /* only the two ways to stop have one */
        compute_preview_reply_stop(qemu->compute, request, &compute_vm_kind, command->vmid);
        return;
    }
    if (command->overrule_shutdown)
        compute_vm_overrule_shutdown(qemu, request, command->vmid);
    spec->has_skiplock = spec->skiplock = command->skiplock || command->is_hung;
    spec->has_timeout_s = command->has_timeout;
    spec->timeout_s = command->timeout_s;
    spec->has_force_stop = command->force_stop;
    spec->force_stop = command->force_stop;
    if (command->machine != NULL)
        spec->machine = atl_arena_strdup(arena, command->machine);
    if (command->force_cpu != NULL)
        spec->force_cpu = atl_arena_strdup(arena, command->force_cpu);
    pb_qemu_work_copy_nets_host_mtu(spec, arena, command->nets_host_mtu);
    pb_qemu_work_set_keep_active(spec, command->keep_active);
    compute_task_reply(qemu->compute, request, command->type,
                       atl_arena_format(arena, "%" PRIu32, command->vmid), &spec->base);
}

/* Returns true if the command was forwarded to the HA manager. */
static bool forward_to_ha(const struct compute_vm_module *qemu, struct atl_request *request, uint32_t vmid,
                          const char *verb)
{
    return compute_ha_forward(
        qemu->compute, request,
        &(const struct compute_ha_request){.kind = &compute_vm_kind, .vmid = vmid, .verb = verb});
}

/* A start restores only memory that the guest's file names, because the file holds its digest. */
static enum atl_code check_state_uri(const struct compute_vm_module *qemu,
                                     const Atoll__Qemu__V1__StartRequest *in, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    if (in->stateuri == NULL)
        return ATL_OK;
    ATL_TRY(compute_vm_load_config(qemu, in->vmid, &arena, &file, NULL, err));
    const Atoll__Qemu__V1__State *state = file.main->state;
    if (compute_guest_lock_is(state->lock, "suspended") && state->vmstate != NULL &&
        strcmp(state->vmstate, in->stateuri) == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "stateuri",
                    "give the vmstate volume of the hibernated guest, or unix or tcp with migratedfrom");
}

static enum atl_code handle_start(struct compute_vm_module *qemu, struct atl_request *request,
                                  const Atoll__Qemu__V1__StartRequest *in, struct atl_error *err)
{
    if (in->migratedfrom != NULL) {
        compute_vm_pull(request, &in->base, qemu);
        return ATL_OK;
    }
    ATL_TRY(check_state_uri(qemu, in, err));
    compute_warn_about_file(qemu->compute, request, in->vmid, NULL);
    if (in->nets_host_mtu != NULL && compute_ha_managed(qemu->compute, &compute_vm_kind, in->vmid))
        atl_request_warn(request, "nets-host-mtu has no effect on a guest under high availability");
    if ((in->machine != NULL || in->force_cpu != NULL) &&
        compute_ha_managed(qemu->compute, &compute_vm_kind, in->vmid))
        atl_request_warn(request, "machine and force-cpu have no effect on a guest under high availability");
    if (forward_to_ha(qemu, request, in->vmid, "start"))
        return ATL_OK;
    ATL_TRY(compute_vm_check_host_permission(qemu, request, in->force_cpu != NULL, "force-cpu", err));
    run_command(qemu, request,
                &(const struct command){.type = "qmstart",
                                        .vmid = in->vmid,
                                        .skiplock = in->has_skiplock && in->skiplock,
                                        .has_timeout = in->has_timeout,
                                        .timeout_s = in->timeout,
                                        .machine = in->machine != NULL ? in->machine->type : NULL,
                                        .force_cpu = in->force_cpu,
                                        .nets_host_mtu = in->nets_host_mtu});
    return ATL_OK;
}

static enum atl_code handle_check_start(struct compute_vm_module *qemu, struct atl_request *request,
                                        const Atoll__Qemu__V1__CheckStartRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_file file;
    ATL_TRY(compute_vm_load_config(qemu, in->vmid, arena, &file, NULL, err));
    compute_warn_about_file(qemu->compute, request, in->vmid, NULL);
    compute_task_reply(qemu->compute, request, "qmcheck", atl_arena_format(arena, "%" PRIu32, in->vmid),
                       &compute_vm_task_spec_new(qemu, request, in->vmid, arena)->base);
    return ATL_OK;
}

static enum atl_code handle_efi_keys(struct compute_vm_module *qemu, struct atl_request *request,
                                     const Atoll__Qemu__V1__EnrollEfiKeysRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    if (compute_guest_require_file(qemu->compute, &compute_vm_kind, in->vmid, err) == NULL)
        return ATL_E_ABSENT;
    compute_task_reply(qemu->compute, request, "qmefikeys", atl_arena_format(arena, "%" PRIu32, in->vmid),
                       &compute_vm_task_spec_new(qemu, request, in->vmid, arena)->base);
    return ATL_OK;
}

/* The node does not own the guest, so there is no file, no lock and no hook script. */
static void stop_leftover(struct compute_vm_module *qemu, struct atl_request *request,
                          const Atoll__Qemu__V1__StopRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_error error = {0};
    if (strcmp(in->migratedfrom, qemu->compute->options.node) == 0)
        (void)atl_fail(&error, ATL_E_INVALID, "migratedfrom", "must be another node");
    else if (compute_guest_has_active_task(qemu->compute, in->vmid))
        (void)atl_fail(&error, ATL_E_STATE, NULL,
                       "VM %" PRIu32 " has a running task here; stop that task instead", in->vmid);
    if (error.code != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(qemu, request, in->vmid, arena);
    spec->migrated_from = in->migratedfrom;
    compute_task_reply(qemu->compute, request, "qmstop", atl_arena_format(arena, "%" PRIu32, in->vmid),
                       &spec->base);
}

/* A task that waits for such a QEMU keeps the lock, and only a stop frees it. */
static bool is_hung(const struct compute_vm_module *qemu, uint32_t vmid)
{
    const struct compute_vm_guest *vm = compute_vm_guest_find(qemu, vmid);
    const struct compute_guest_info *info = compute_guest_info_find(qemu->infos, vmid);
    return vm != NULL && vm->sample.unresponsive && info != NULL && info->lock != NULL &&
           compute_list_has("snapshot,snapshot-delete,disk,clone,backup,suspending", info->lock);
}

static void handle_stop(struct compute_vm_module *qemu, struct atl_request *request,
                        const Atoll__Qemu__V1__StopRequest *in)
{
    if (in->migratedfrom != NULL) {
        stop_leftover(qemu, request, in);
        return;
    }
    if (forward_to_ha(qemu, request, in->vmid, "stop"))
        return;
    run_command(
        qemu, request,
        &(const struct command){.type = "qmstop",
                                .is_hung = is_hung(qemu, in->vmid),
                                .keep_active = in->keepactive,
                                .overrule_shutdown = in->has_overrule_shutdown && in->overrule_shutdown,
                                .vmid = in->vmid,
                                .skiplock = in->has_skiplock && in->skiplock,
                                .has_timeout = in->has_timeout,
                                .timeout_s = in->timeout});
}

static void handle_shutdown(struct compute_vm_module *qemu, struct atl_request *request,
                            const Atoll__Qemu__V1__ShutdownRequest *in)
{
    if (compute_ha_forward(qemu->compute, request,
                           &(const struct compute_ha_request){.kind = &compute_vm_kind,
                                                              .vmid = in->vmid,
                                                              .verb = "shutdown",
                                                              .has_timeout = in->has_timeout,
                                                              .timeout_s = in->timeout,
                                                              .spare = in->has_forcestop && !in->forcestop}))
        return;
    run_command(qemu, request,
                &(const struct command){.type = "qmshutdown",
                                        .keep_active = in->keepactive,
                                        .vmid = in->vmid,
                                        .skiplock = in->has_skiplock && in->skiplock,
                                        .has_timeout = in->has_timeout,
                                        .timeout_s = in->timeout,
                                        .force_stop = in->has_forcestop && in->forcestop});
}

static void begin_reboot(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Qemu__V1__RebootRequest *in = (const Atoll__Qemu__V1__RebootRequest *)input;
    run_command(user, request,
                &(const struct command){.type = "qmreboot",
                                        .needs_running = true,
                                        .vmid = in->vmid,
                                        .has_timeout = in->has_timeout,
                                        .timeout_s = in->timeout});
}

static void begin_reset(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Qemu__V1__ResetRequest *in = (const Atoll__Qemu__V1__ResetRequest *)input;
    run_command(user, request,
                &(const struct command){.type = "qmreset",
                                        .needs_running = true,
                                        .vmid = in->vmid,
                                        .skiplock = in->has_skiplock && in->skiplock});
}

/* `code: true` covers suspending to disk, which needs more privileges. */
static void begin_suspend(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Qemu__V1__SuspendRequest *in = (const Atoll__Qemu__V1__SuspendRequest *)input;
    if (in->todisk) {
        compute_vm_hooks.hibernate(request, input, user);
        return;
    }
    run_command(user, request,
                &(const struct command){.type = "qmpause",
                                        .needs_running = true,
                                        .vmid = in->vmid,
                                        .skiplock = in->has_skiplock && in->skiplock});
}

static void begin_resume(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Qemu__V1__ResumeRequest *in = (const Atoll__Qemu__V1__ResumeRequest *)input;
    struct atl_error error = {0};
    bool nocheck = in->has_nocheck && in->nocheck;
    if (compute_vm_check_host_permission(user, request, nocheck, "nocheck", &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    run_command(user, request,
                &(const struct command){.type = "qmresume",
                                        .needs_running = true,
                                        .vmid = in->vmid,
                                        .skiplock = nocheck || (in->has_skiplock && in->skiplock)});
}

/* These four refuse a stopped guest, so they need its current state. */
static void handle_reboot(struct compute_vm_module *qemu, struct atl_request *request,
                          const Atoll__Qemu__V1__RebootRequest *in)
{
    compute_vm_refresh_state(qemu, request, &in->base, in->vmid, begin_reboot);
}

static void handle_reset(struct compute_vm_module *qemu, struct atl_request *request,
                         const Atoll__Qemu__V1__ResetRequest *in)
{
    compute_vm_refresh_state(qemu, request, &in->base, in->vmid, begin_reset);
}

static void handle_suspend(struct compute_vm_module *qemu, struct atl_request *request,
                           const Atoll__Qemu__V1__SuspendRequest *in)
{
    compute_vm_refresh_state(qemu, request, &in->base, in->vmid, begin_suspend);
}

static void handle_resume(struct compute_vm_module *qemu, struct atl_request *request,
                          const Atoll__Qemu__V1__ResumeRequest *in)
{
    compute_vm_refresh_state(qemu, request, &in->base, in->vmid, begin_resume);
}

static void migrate(struct compute_vm_module *qemu, struct atl_request *request,
                    const Atoll__Qemu__V1__MigrateRequest *in)
{
    compute_vm_hooks.migrate(request, &in->base, qemu);
}

static void migrate_precondition(struct compute_vm_module *qemu, struct atl_request *request,
                                 const Atoll__Qemu__V1__MigratePreconditionRequest *in)
{
    compute_vm_hooks.migrate_precondition(request, &in->base, qemu);
}

ATL_HANDLERS(qemu_v1_Qemu, struct compute_vm_module, .List = compute_vm_list, .Create = compute_vm_create,
             .Delete = compute_vm_delete, .GetConfig_try = compute_vm_get_config,
             .UpdateConfig = compute_vm_update, .UpdateConfigTask = compute_vm_update_task,
             .GetPending_try = compute_vm_get_pending, .GetStatus = compute_vm_get_status,
             .Start_try = handle_start, .Stop = handle_stop, .Shutdown = handle_shutdown,
             .Reboot = handle_reboot, .Reset = handle_reset, .Suspend = handle_suspend,
             .Resume = handle_resume, .Resize_try = compute_vm_resize, .Migrate = migrate,
             .MigratePrecondition = migrate_precondition, .Agent_any = compute_vm_agent,
             .AgentPing_any = compute_vm_agent, .AgentNetworkGetInterfaces_any = compute_vm_agent,
             .AgentExec = compute_vm_agent_exec, .AgentExecStatus = compute_vm_agent_exec_status,
             .AgentGetOsinfo_any = compute_vm_agent, .AgentShutdown_any = compute_vm_agent,
             .Monitor_try = compute_vm_monitor, .CheckStart_try = handle_check_start,
             .EnrollEfiKeys_try = handle_efi_keys, .CreatePreview = compute_vm_create,
             .DeletePreview = compute_vm_delete, .StopPreview = handle_stop,
             .ShutdownPreview = handle_shutdown, .UpdateConfigPreview = compute_vm_update,
             .UpdateConfigTaskPreview = compute_vm_update_task, .AgentShutdownPreview_any = compute_vm_agent);

void compute_vm_rpc_serve(struct compute_vm_module *qemu)
{
    ATL_SERVE(qemu->compute->bus, qemu_v1_Qemu, qemu);
    compute_vm_agent_serve(qemu);
    compute_vm_cloudinit_serve(qemu);
    atl_bus_serve_indexes(qemu->compute->bus, &atl_svc_qemu_v1_GuestIndex);
}
