/* Methods that start a task on an existing container. */
#include <stdio.h>
#include <string.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/ct/effect.h"
#include "core/ct/nesting.h"
#include "core/ct/update.h"
#include "core/ct/volume.h"
#include "ct/ct.h"
#include "guest/file_warnings.h"
#include "guest/ha.h"
#include "guest/owner.h"
#include "guest/preview.h"

void compute_ct_start_task(struct compute_ct_module *module, struct atl_request *request, const char *type,
                           const Atoll__Lxc__V1__TaskSpec *spec)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%" PRIu32, spec->vmid);
    compute_task_reply(module->compute, request, type, id, &spec->base);
}

void compute_ct_warn(struct atl_request *request, const Atoll__Lxc__V1__Config *config)
{
    for (char **text = compute_ct_without_effect(config, atl_request_arena(request)); *text != NULL; text++)
        atl_request_warn(request, "%s", *text);
}

char **compute_ct_list_new_warnings(const struct compute_ct_module *module,
                                    const Atoll__Lxc__V1__Config *config, struct atl_arena *arena)
{
    char **others = compute_ct_without_effect(config, arena);
    if (!module->host.apparmor || config == NULL || config->features == NULL || !config->features->nesting)
        return others;

    size_t count = 0;
    while (others[count] != NULL)
        count++;
    char **all = atl_arena_array(arena, char *, count + 2);
    memcpy(all, others, count * sizeof *all);
    all[count] = compute_ct_nesting_warning(compute_read_optional_file("/var/lib/dpkg/status", arena), arena);
    return all;
}

void compute_ct_warn_of_new(const struct compute_ct_module *module, struct atl_request *request,
                            const Atoll__Lxc__V1__Config *config)
{
    for (char **text = compute_ct_list_new_warnings(module, config, atl_request_arena(request));
         *text != NULL; text++)
        atl_request_warn(request, "%s", *text);
}

/* Fails the request unless the container exists and is unlocked. */
static bool require_unlocked(struct compute_ct_module *module, struct atl_request *request, uint32_t vmid,
                             bool skiplock, struct compute_ct_doc *ret_doc)
{
    struct atl_error error = {0};
    enum atl_code code = compute_ct_load_doc(module, vmid, atl_request_arena(request), ret_doc, &error);
    if (code == ATL_OK && skiplock)
        code = compute_require_host(module->compute, request, "skiplock", "ignoring a lock", &error);
    if (code == ATL_OK && compute_guest_lock_binds(compute_ct_doc_lock(ret_doc), skiplock))
        code = compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(ret_doc), &error);
    if (code == ATL_OK)
        return true;
    atl_request_fail(request, &error, NULL);
    return false;
}

Atoll__Lxc__V1__TaskSpec *compute_ct_task_spec_new(const struct compute_ct_module *module, uint32_t vmid,
                                                   struct atl_arena *arena)
{
    auto spec = pb_lxc_task_spec_new(arena);
    spec->vmid = vmid;
    spec->node = atl_arena_strdup(arena, module->compute->options.node);
    spec->driver = atl_arena_strdup(arena, module->driver->name);
    return spec;
}

/* Fails the request unless the container exists, is unlocked and is running. */
static bool require_running(struct compute_ct_module *module, struct atl_request *request, uint32_t vmid)
{
    struct atl_error error = {0};
    struct compute_ct_doc doc;
    if (!require_unlocked(module, request, vmid, false, &doc))
        return false;
    if (compute_ct_refresh_guest(module, vmid) != NULL)
        return true;
    (void)atl_fail(&error, ATL_E_STATE, NULL, ATL_CODED("ct-stopped", "CT %" PRIu32 " not running"), vmid);
    atl_request_fail(request, &error, NULL);
    return false;
}

/* Refuses a user's start of a running container or stop of a stopped one. Services ask for a state and get
 * a task that succeeds. So does a request that was sent again, or that waits behind another task. */
static bool reject_if_redundant(struct compute_ct_module *module, struct atl_request *request, uint32_t vmid,
                                bool start)
{
    bool runs = compute_ct_refresh_guest(module, vmid) != NULL;
    if (runs != start || atl_request_principal(request)->user == NULL ||
        atl_task_known(module->compute->tasks, atl_request_id(request)))
        return false;
    if (compute_guest_has_active_task(module->compute, vmid) ||
        (!start && compute_ct_awaits_restart(module, vmid)))
        return false;
    struct atl_error error = {0};
    (void)atl_fail(&error, ATL_E_STATE, NULL, "CT %" PRIu32 " %s running", vmid, runs ? "already" : "not");
    atl_request_fail(request, &error, NULL);
    return true;
}

/* Returns true if the command was forwarded to the HA manager. */
static bool forward_to_ha(const struct compute_ct_module *module, struct atl_request *request, uint32_t vmid,
                          const char *verb)
{
    return compute_ha_forward(
        module->compute, request,
        &(const struct compute_ha_request){.kind = &compute_ct_kind, .vmid = vmid, .verb = verb});
}

/* An update stops and starts the container by itself. Returns true if a task waits for that. */
static bool awaits_update(struct compute_ct_module *module, struct atl_request *request, uint32_t vmid)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct compute_guest_info *info = compute_guest_info_find(module->infos, vmid);
    struct atl_task_info update;
    if (info == NULL || strcmp(atl_request_principal(request)->service, "ha-lrm") != 0 ||
        !compute_task_newest(module->compute, "vzupdate", vmid, &update) || update.state == ATL_TASK_STOPPED)
        return false;
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, vmid, arena);
    pb_lxc_task_spec_set_awaits_update(spec, true);
    compute_ct_start_task(module, request, "vzstart", spec);
    return true;
}

void compute_ct_rpc_start(struct compute_ct_module *module, struct atl_request *request,
                          const Atoll__Lxc__V1__StartRequest *in)
{
    struct compute_ct_doc doc;
    bool skiplock = in->has_skiplock && in->skiplock;
    compute_warn_about_file(module->compute, request, in->vmid, NULL);
    if (forward_to_ha(module, request, in->vmid, "start") || awaits_update(module, request, in->vmid) ||
        !require_unlocked(module, request, in->vmid, skiplock, &doc) ||
        reject_if_redundant(module, request, in->vmid, true))
        return;
    compute_ct_warn(request, compute_ct_doc_desired(&doc));
    compute_ct_prepare_start(module, request, &doc, in->vmid, in->debug);
}

enum atl_code compute_ct_rpc_check_start(struct compute_ct_module *module, struct atl_request *request,
                                         const Atoll__Lxc__V1__CheckStartRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, arena, &doc, err));
    compute_warn_about_file(module->compute, request, in->vmid, NULL);
    compute_ct_start_task(module, request, "vzcheck", compute_ct_task_spec_new(module, in->vmid, arena));
    return ATL_OK;
}

/* A task that waits for the container to shut down holds the local lock, which the stop needs. */
static void meet_shutdown(const struct compute_ct_module *module, struct atl_request *request, uint32_t vmid,
                          bool overrules)
{
    size_t count = 0;
    const struct atl_task_info *tasks =
        compute_guest_active_tasks(module->compute, vmid, atl_request_arena(request), &count);
    for (size_t i = 0; i < count; i++) {
        struct atl_error error = {0};
        if (strcmp(tasks[i].parts.type, "vzshutdown") != 0 && strcmp(tasks[i].parts.type, "vzreboot") != 0)
            continue;
        if (!overrules) {
            atl_request_warn(
                request,
                "CT %" PRIu32
                " is shutting down, and the stop waits for that; overrule-shutdown=1 ends the shutdown",
                vmid);
            return;
        }
        if (atl_task_stop(module->compute->reader, tasks[i].upid, &error) != ATL_OK)
            atl_request_warn(request, "cannot end the running shutdown: %s", error.text);
    }
}

void compute_ct_rpc_stop(struct compute_ct_module *module, struct atl_request *request,
                         const Atoll__Lxc__V1__StopRequest *in)
{
    struct compute_ct_doc doc;
    if (forward_to_ha(module, request, in->vmid, "stop") ||
        !require_unlocked(module, request, in->vmid, in->has_skiplock && in->skiplock, &doc) ||
        reject_if_redundant(module, request, in->vmid, false))
        return;
    if (atl_request_is_preview(request)) {
        compute_preview_reply_stop(module->compute, request, &compute_ct_kind, in->vmid);
        return;
    }
    meet_shutdown(module, request, in->vmid, in->overrule_shutdown);
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, in->vmid, atl_request_arena(request));
    spec->hookscript = doc.now->config->hookscript;
    pb_lxc_task_spec_set_applies_pending(spec, compute_ct_doc_has_pending(&doc));
    compute_ct_start_task(module, request, "vzstop", spec);
}

void compute_ct_rpc_shutdown(struct compute_ct_module *module, struct atl_request *request,
                             const Atoll__Lxc__V1__ShutdownRequest *in)
{
    const struct compute_ha_request params = {.kind = &compute_ct_kind,
                                              .vmid = in->vmid,
                                              .verb = "shutdown",
                                              .has_timeout = in->has_timeout,
                                              .timeout_s = in->timeout,
                                              .spare = in->has_forcestop && !in->forcestop};
    if (compute_ha_forward(module->compute, request, &params) ||
        (!compute_ct_awaits_restart(module, in->vmid) && !require_running(module, request, in->vmid)))
        return;
    if (atl_request_is_preview(request)) {
        compute_preview_reply_stop(module->compute, request, &compute_ct_kind, in->vmid);
        return;
    }
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, in->vmid, atl_request_arena(request));
    spec->has_timeout_s = in->has_timeout;
    spec->timeout_s = in->timeout;
    pb_lxc_task_spec_set_force(spec, in->has_forcestop && in->forcestop);
    compute_ct_start_task(module, request, "vzshutdown", spec);
}

void compute_ct_rpc_reboot(struct compute_ct_module *module, struct atl_request *request,
                           const Atoll__Lxc__V1__RebootRequest *in)
{
    if (!require_running(module, request, in->vmid))
        return;
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, in->vmid, atl_request_arena(request));
    spec->has_timeout_s = in->has_timeout;
    spec->timeout_s = in->timeout;
    compute_ct_start_task(module, request, "vzreboot", spec);
}

void compute_ct_rpc_suspend(struct compute_ct_module *module, struct atl_request *request,
                            const Atoll__Lxc__V1__SuspendRequest *in)
{
    if (!require_running(module, request, in->vmid))
        return;
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, in->vmid, atl_request_arena(request));
    compute_ct_start_task(module, request, "vzsuspend", spec);
}

void compute_ct_rpc_resume(struct compute_ct_module *module, struct atl_request *request,
                           const Atoll__Lxc__V1__ResumeRequest *in)
{
    if (!require_running(module, request, in->vmid))
        return;
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, in->vmid, atl_request_arena(request));
    compute_ct_start_task(module, request, "vzresume", spec);
}

enum atl_code compute_ct_rpc_delete(struct compute_ct_module *module, struct atl_request *request,
                                    const Atoll__Lxc__V1__DeleteRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, arena, &doc, err));
    const char *lock = compute_ct_doc_lock(&doc);
    bool force = in->has_force && in->force;
    bool forget = false;
    if (!in->ignore_owner)
        ATL_TRY(compute_guest_check_owner(module->compute, &compute_ct_kind, in->vmid, err));
    ATL_TRY(compute_ha_check_removal(module->compute, &compute_ct_kind, in->vmid, in->has_purge && in->purge,
                                     &forget, err));
    if (doc.now->config->has_protection && doc.now->config->protection)
        ATL_TRY(atl_fail_for(
            err, ATL_REASON_GUEST_IS_PROTECTED, NULL,
            ATL_CODED("ct-protected", "can't remove CT %" PRIu32 " - protection mode enabled"), in->vmid));
    const bool is_given_up = doc.now->state->unfinished_restore != NULL &&
                             !compute_guest_has_active_task(module->compute, in->vmid);
    if (!compute_guest_lock_is(lock, "destroyed") && !is_given_up)
        ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, lock, err));
    if (!force && compute_ct_refresh_guest(module, in->vmid) != NULL)
        ATL_TRY(atl_fail_for(
            err, ATL_REASON_CT_RUNS, NULL,
            ATL_CODED("ct-destroy-running", "unable to destroy CT %" PRIu32 " - container is running"),
            in->vmid));
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, in->vmid, atl_request_arena(request));
    Atoll__Lxc__V1__DeleteRequest copy = *in;
    copy.has_purge = copy.purge = forget;
    copy.has_for_good = copy.for_good = compute_guest_skips_bin(request, in->for_good);
    spec->remove = &copy;
    pb_lxc_task_spec_set_purge_jobs(spec, in->purge);
    pb_lxc_task_spec_set_force(spec, force);
    if (force && !atl_request_is_preview(request))
        meet_shutdown(module, request, in->vmid, true);
    compute_ct_start_task(module, request, "vzdestroy", spec);
    return ATL_OK;
}

struct resize_op { /* in the request's arena */
    struct compute_ct_module *module;
    struct atl_request *request;
    Atoll__Lxc__V1__ResizeRequest in;
};

static void start_resize(struct resize_op *op)
{
    Atoll__Lxc__V1__TaskSpec *spec =
        compute_ct_task_spec_new(op->module, op->in.vmid, atl_request_arena(op->request));
    spec->resize = &op->in;
    compute_ct_start_task(op->module, op->request, "resize", spec);
}

static void on_size_known(const struct atl_reply *reply, void *user)
{
    struct resize_op *op = user;
    const Atoll__Storage__V1__VolumeInfo *info = (const void *)reply->output;
    struct atl_error error = {0};
    uint64_t bytes = 0;
    if (reply->code == ATL_OK &&
        compute_ct_resize_bytes(op->in.size, info->size_bytes, &bytes, &error) != ATL_OK)
        atl_request_fail(op->request, &error, NULL);
    else
        start_resize(op);
}

/* Refuses a smaller size in the answer, as Proxmox VE does. Without a quick answer of the storage, the task
 * does. */
static void check_size(struct resize_op *op, const char *volume)
{
    auto path = pb_storage_path_request();
    if (op->in.size[0] == '+' || compute_ct_volume_kind(volume) != COMPUTE_CT_VOLUME_EXISTING) {
        start_resize(op);
        return;
    }
    pb_storage_path_request_set_volid(&path, volume);
    (void)atl_bus_call(op->module->compute->bus, &atl_rpc_storage_v1_Volumes_Path, &path.base,
                       &(const struct atl_call_options){.deadline = 2 * ATL_SECOND}, on_size_known, op);
}

enum atl_code compute_ct_rpc_resize(struct compute_ct_module *module, struct atl_request *request,
                                    const Atoll__Lxc__V1__ResizeRequest *in, struct atl_error *err)
{
    struct compute_ct_doc doc;
    if (!require_unlocked(module, request, in->vmid, false, &doc))
        return ATL_OK;
    ATL_TRY(atl_digest_check(doc.digest, in->digest, err));
    const char *disk = atl_message_text(&atl_msg_lxc_v1_Config, &doc.now->config->base, in->disk,
                                        atl_request_arena(request));
    if (disk == NULL)
        return atl_fail(err, ATL_E_ABSENT, "disk", "the container has no %s", in->disk);
    const char *volume = atl_arena_strndup(atl_request_arena(request), disk, strcspn(disk, ","));
    ATL_TRY(compute_check_needs(
        module->compute, request,
        compute_volume_needs(&compute_ct_kind, in->vmid, "disk", volume, atl_request_arena(request)), err));
    struct resize_op *op = atl_arena_new(atl_request_arena(request), struct resize_op);
    *op = (struct resize_op){.module = module, .request = request, .in = *in};
    check_size(op, volume);
    return ATL_OK;
}
