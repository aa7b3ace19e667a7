/* The methods of atoll.lxc.v1.LxcVolumes, and the repair of interrupted operations (journal.h). */
#include <stdlib.h>
#include <string.h>

#include "atoll/lxc/v1/volumes.atl.h"
#include "atoll/lxc/v1/volumes.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "core/ct/slots.h"
#include "core/guest/journal.h"
#include "ct/creations.h"
#include "ct/ct.h"
#include "guest/bandwidth.h"
#include "guest/target_storage.h"
#include "io/log.h"
#include "node/barrier.h"
#include "pure/base/array.h"
#include "task/request.h"

static const struct operation {
    const char *type;
    const char *lock; /* NULL: the container may start afterwards with the settings from before */
} operations[] = {
    {"vzsnapshot", NULL},   {"vzdelsnapshot", NULL}, {"vzrollback", "rollback"},
    {"vztemplate", "disk"}, {"move_volume", "disk"}, {"vzbackup", NULL},
    {"vzrestore", "disk"},  {"resize", NULL},        {"vzupdate", NULL},
};

static const struct operation *find_operation(const char *type)
{
    return ATL_FIND(operations, ATL_COUNT(operations), type, type);
}

enum atl_code compute_ct_check_volumes_idle(const struct compute_ct_module *module, uint32_t vmid,
                                            struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t count = 0;
    const struct atl_task_info *tasks = compute_guest_active_tasks(module->compute, vmid, &arena, &count);
    for (size_t i = 0; i < count; i++) {
        const struct operation *operation = find_operation(tasks[i].parts.type);
        if (operation != NULL && operation->lock != NULL)
            return compute_guest_check_unlocked(&compute_ct_kind, operation->lock, err);
    }
    return ATL_OK;
}

/* --- templates --- */

struct compute_ct_wait {
    struct compute_ct_wait *next;
    struct atl_request *request;
    bool only_warns; /* the request has succeeded even if the task fails */
    char upid[ATL_UPID_MAX];
};

/* The methods have no task id in their answer, so the request waits for the task. */
static enum atl_code start_and_wait(struct compute_ct_module *module, const struct compute_ct_wait *wait,
                                    const char *type, uint32_t vmid, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(wait->request);
    ATL_FREE_AT_EXIT struct compute_ct_wait *kept = atl_new0(struct compute_ct_wait);
    *kept = *wait;
    kept->next = module->waits;
    ATL_TRY(compute_task_begin(module->compute, wait->request, type,
                               atl_arena_format(arena, "%" PRIu32, vmid),
                               &compute_ct_task_spec_new(module, vmid, arena)->base, kept->upid, err));
    module->waits = ATL_STEAL(kept);
    return ATL_OK;
}

void compute_ct_hotplug_and_reply(struct compute_ct_module *module, struct atl_request *request,
                                  uint32_t vmid)
{
    struct atl_error error = {0};
    const struct compute_ct_wait wait = {.request = request, .only_warns = true};
    if (start_and_wait(module, &wait, "vzhotplug", vmid, &error) == ATL_OK)
        return;
    const Atoll__Task__V1__Nothing reply = pb_task_nothing();
    atl_request_warn(request, "the change stays pending: %s", error.text);
    (void)atl_request_reply(request, &reply.base);
}

static enum atl_code rpc_template(struct compute_ct_module *module, struct atl_request *request,
                                  const Atoll__Lxc__V1__ContainerRef *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_ct_doc doc;
    bool running = compute_ct_refresh_guest(module, in->vmid) != NULL;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, arena, &doc, err));
    ATL_TRY(compute_ct_check_template(&doc, in->vmid, running, err));
    return start_and_wait(module, &(struct compute_ct_wait){.request = request}, "vztemplate", in->vmid, err);
}

/* The worker has written the file, and the caller's next read must find that in the cache. */
static void send_nothing(struct atl_request *request, const ProtobufCMessage *, void *)
{
    const Atoll__Task__V1__Nothing reply = pb_task_nothing();
    (void)atl_request_reply(request, &reply.base);
}

static void answer_waiting_request(struct compute_ct_module *module, const struct atl_task_info *info)
{
    struct compute_ct_wait **link = &module->waits;
    while (*link != NULL && strcmp((*link)->upid, info->upid) != 0)
        link = &(*link)->next;
    ATL_FREE_AT_EXIT struct compute_ct_wait *wait = *link;
    if (wait == NULL)
        return;
    *link = wait->next;
    struct atl_error error = {0};
    compute_task_pass_warnings(module->compute, info->upid, wait->request);
    if (wait->only_warns && !compute_task_succeeded(info))
        atl_request_warn(wait->request, "%s", info->exit);
    if (wait->only_warns || compute_task_succeeded(info)) {
        compute_after_barrier(module->compute, wait->request, NULL, send_nothing, NULL);
        return;
    }
    (void)atl_fail(&error, ATL_E_STATE, NULL, "%s", info->exit);
    atl_request_fail(wait->request, &error, NULL);
}

void compute_ct_volumes_close(struct compute_ct_module *module)
{
    while (module->waits != NULL) {
        struct compute_ct_wait *wait = module->waits;
        module->waits = wait->next;
        free(wait); /* the bus frees the request */
    }
}

/* --- moves --- */

static enum atl_code check_move(struct compute_ct_module *module, struct atl_request *request,
                                const Atoll__Lxc__V1__MoveVolumeRequest *in, struct atl_error *err)
{
    static const char *const allocate_space[] = {"Datastore.AllocateSpace", NULL};
    static const char *const config_disk[] = {"VM.Config.Disk", NULL};
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_authorizer *authorizer = module->compute->authorizer;
    const struct atl_principal *principal = atl_request_principal(request);
    struct compute_ct_doc doc;
    struct compute_ct_doc target;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, arena, &doc, err));
    if (in->storage != NULL)
        ATL_TRY(atl_authorizer_require(
            authorizer, principal, atl_arena_format(arena, "/storage/%s", in->storage), allocate_space, err));
    if (in->has_target_vmid)
        ATL_TRY(atl_authorizer_require(authorizer, principal,
                                       atl_arena_format(arena, "/vms/%" PRIu32, in->target_vmid), config_disk,
                                       err));
    if (in->has_target_vmid)
        ATL_TRY(compute_ct_load_doc(module, in->target_vmid, arena, &target, err));
    return compute_ct_check_move(&doc, in->has_target_vmid ? &target : NULL, in,
                                 compute_ct_refresh_guest(module, in->vmid) != NULL, err);
}

struct move_op { /* in the request's arena */
    struct compute_ct_module *module;
    struct atl_request *request;
    Atoll__Lxc__V1__MoveVolumeRequest in;
};

static void start_move(void *user)
{
    struct move_op *op = user;
    Atoll__Lxc__V1__MoveVolumeRequest *in = &op->in;
    struct atl_arena *arena = atl_request_arena(op->request);
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(op->module, in->vmid, arena);
    const char *id = in->has_target_vmid ? compute_task_handover_id(in->vmid, in->volume, in->target_vmid,
                                                                    in->target_volume, arena)
                                         : atl_arena_format(arena, "%" PRIu32, in->vmid);
    spec->move_volume = in;
    pb_lxc_move_volume_request_set_bwlimit(in, compute_choose_bandwidth(op->module->compute, op->request,
                                                                        ATL_TRANSFER_MOVE,
                                                                        in->has_bwlimit ? in->bwlimit : -1));
    compute_task_reply(op->module->compute, op->request, "move_volume", id, &spec->base);
}

static enum atl_code rpc_move_volume(struct compute_ct_module *module, struct atl_request *request,
                                     const Atoll__Lxc__V1__MoveVolumeRequest *in, struct atl_error *err)
{
    struct move_op *op = atl_arena_new(atl_request_arena(request), struct move_op);
    *op = (struct move_op){.module = module, .request = request, .in = *in};
    ATL_TRY(check_move(module, request, in, err));
    compute_check_target_storage(&(const struct compute_target_storage){module->compute, request, in->storage,
                                                                        "rootdir", start_move, op});
    return ATL_OK;
}

/* --- repair --- */

static enum atl_code rpc_repair(struct compute_ct_module *module, struct atl_request *request,
                                const Atoll__Lxc__V1__ContainerRef *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, arena, &doc, err));
    compute_ct_start_task(module, request, "vzrepair", compute_ct_task_spec_new(module, in->vmid, arena));
    return ATL_OK;
}

/* Returns the guest's last task if a kill has ended it in the middle of an operation, or else NULL. */
static const struct atl_task_info *find_killed_operation(const struct compute_survey *survey)
{
    for (const struct atl_task_info *task = survey->tasks; task < survey->tasks + survey->task_count; task++)
        if (task->outcome == ATL_OUTCOME_INTERRUPTED && find_operation(task->parts.type) != NULL &&
            !compute_survey_has_moved_on(survey, task) && compute_ct_reserved_id(survey->compute, task) == 0)
            return task;
    return NULL;
}

/* A killed worker gets a repair also without a journal, because the cache may not have its last write yet. */
static enum compute_finding find_unfinished_operation(void *self, const struct compute_survey *survey,
                                                      struct compute_repair *ret_repair)
{
    struct compute_ct_doc doc;
    if (survey->kind != &compute_ct_kind || compute_guest_lock_is(survey->lock, "create"))
        return COMPUTE_FOUND_NOTHING;
    const struct atl_task_info *killed = find_killed_operation(survey);
    const Atoll__Guest__V1__Journal *journal =
        survey->lock != NULL && compute_ct_load_doc(self, survey->vmid, survey->arena, &doc, NULL) == ATL_OK
            ? compute_journal_read(doc.now->journal, survey->lock, survey->arena)
            : NULL;
    if (killed == NULL && journal == NULL)
        return COMPUTE_FOUND_NOTHING;
    if (killed == NULL &&
        (survey->has_active_task ||
         (strcmp(journal->node, survey->compute->options.node) == 0 && survey->rested < ATL_SECOND)))
        return COMPUTE_FOUND_LIVING;
    *ret_repair =
        (struct compute_repair){.operation = journal != NULL ? journal->name : killed->parts.type,
                                .origin = killed != NULL ? killed->upid : compute_survey_revision(survey),
                                .type = "vzrepair",
                                .spec = &compute_ct_task_spec_new(self, survey->vmid, survey->arena)->base};
    return COMPUTE_FOUND_UNFINISHED;
}

void compute_ct_volumes_changed(struct compute_ct_module *module, const struct atl_task_info *info)
{
    answer_waiting_request(module, info);
}

ATL_HANDLERS(lxc_v1_LxcVolumes, struct compute_ct_module, .ListSnapshots_try = compute_ct_rpc_list_snapshots,
             .CreateSnapshot_try = compute_ct_rpc_create_snapshot,
             .GetSnapshotConfig_try = compute_ct_rpc_get_snapshot_config,
             .UpdateSnapshot_try = compute_ct_rpc_update_snapshot,
             .DeleteSnapshot = compute_ct_rpc_delete_snapshot, .Rollback_try = compute_ct_rpc_roll_back,
             .GetFeature_try = compute_ct_rpc_feature, .Clone_try = compute_ct_rpc_clone,
             .Template_try = rpc_template, .MoveVolume_try = rpc_move_volume, .Repair_try = rpc_repair,
             .DeleteSnapshotPreview = compute_ct_rpc_delete_snapshot,
             .RollbackPreview_try = compute_ct_rpc_roll_back);

void compute_ct_volumes_serve(struct compute_ct_module *module)
{
    compute_repairs_add_finder(module->compute, COMPUTE_FINDER_CT_OPERATION, find_unfinished_operation,
                               module);
    ATL_SERVE(module->compute->bus, lxc_v1_LxcVolumes, module);
}
