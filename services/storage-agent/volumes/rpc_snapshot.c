/* Snapshots of volumes, as background jobs; see volume.proto. */
#include "atoll/storage/v1/volume.msg.h"
#include "transfer/copy_job.h"

enum action { DRAFT, TAKE, FIND, ROLL_BACK, DELETE };
static const char *const titles[] = {"snapshot", "snapshot", "search for a snapshot", "rollback",
                                     "deletion of a snapshot"};

struct snapshot_op { /* in the arena of the copy */
    enum action action;
    struct storage_volume volume;
    const char *name;
    uint64_t quota_bytes;
};

static void run_action(struct storage_copy *copy)
{
    const struct snapshot_op *op = copy->op;
    struct storage_folder_copy folder_copy = {.cancel = &copy->cancel, .progress = &copy->progress};
    const struct storage_snapshot snapshot = {.storage = copy->storage,
                                              .volume = &op->volume,
                                              .name = op->name,
                                              .quota_bytes = op->quota_bytes,
                                              .folder_copy = &folder_copy};
    struct atl_error error = {0};
    enum atl_code code = copy->driver->activate(copy->storage, &error);
    if (code == ATL_OK && op->action == ROLL_BACK)
        code = copy->driver->roll_back(&snapshot, &error);
    else if (code == ATL_OK && op->action == FIND)
        code = copy->driver->find_snapshot(&snapshot, &error);
    else if (code == ATL_OK && op->action == DELETE)
        code = copy->driver->delete_snapshot(&snapshot, &error);
    else if (code == ATL_OK)
        code = copy->driver->snapshot(&snapshot, op->action == DRAFT, &error);
    if (code != ATL_OK)
        copy->err = error;
}

static void start_action(struct storage_agent *agent, struct atl_request *request,
                         const ProtobufCMessage *input, enum action action)
{
    const Atoll__Storage__V1__SnapshotRequest *params = (const void *)input;
    struct storage_job *job = storage_job_of_disk(agent, request, input, params->volid);
    struct storage_copy *copy = NULL;
    if (job == NULL)
        return;
    /* Only the driver of a device knows that, once its storage is active. */
    if (action != DELETE && !storage_manages(job->storage, &job->volume) &&
        job->driver->locate(job->storage, &job->volume, &job->arena).snapshots == NULL)
        (void)atl_fail(&job->err, ATL_E_INVALID, "volid",
                       ATL_CODED("no-snapshots", "'%s' cannot have snapshots"), params->volid);
    else
        copy = storage_copy_new(agent, job->volume.storage, &job->err);
    if (copy == NULL) {
        storage_job_fail(job);
        return;
    }
    if (action == ROLL_BACK || action == DELETE)
        storage_copies_stop_streams(agent->copies, &job->volume, action == DELETE ? params->name : NULL);
    struct snapshot_op *op = atl_arena_new(&copy->arena, struct snapshot_op);
    *op = (struct snapshot_op){action, job->volume, atl_arena_strdup(&copy->arena, params->name),
                               params->quota_bytes};
    copy->op = op;
    copy->title = titles[action];
    copy->import_vmid = job->volume.vmid;
    copy->slot.volume = job->volume; /* for the log */
    auto reply = pb_storage_volume_job_new(&job->arena);
    pb_storage_volume_job_copy_job(reply, &job->arena, copy->id);
    job->output = &reply->base;
    /* A guest stands still during TAKE, so that step must not queue behind long copies. */
    job->code = storage_copy_start(copy, action == TAKE ? agent->snapshot_pool : agent->clone_pool,
                                   run_action, &job->err);
    if (job->code != ATL_OK)
        storage_copy_abandon(copy);
    storage_job_end(job);
}

void storage_rpc_snapshot(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Storage__V1__SnapshotRequest *in)
{
    start_action(agent, request, &in->base, in->draft ? DRAFT : TAKE);
}

void storage_rpc_find_snapshot(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Storage__V1__SnapshotRequest *in)
{
    start_action(agent, request, &in->base, FIND);
}

void storage_rpc_rollback(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Storage__V1__SnapshotRequest *in)
{
    start_action(agent, request, &in->base, ROLL_BACK);
}

void storage_rpc_delete_snapshot(struct storage_agent *agent, struct atl_request *request,
                                 const Atoll__Storage__V1__SnapshotRequest *in)
{
    start_action(agent, request, &in->base, DELETE);
}
