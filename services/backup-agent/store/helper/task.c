/* Runs the task of a job. */
#include <string.h>
#include <unistd.h>

#include "atoll/backup/v1/place.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "pure/codec/codec.h"
#include "store/helper/helper.h"
#include "store/s3/s3.h"
#include "store/state.h"
#include "store/sync/sync.h"
#include "store/work/bin.h"

constexpr int ANY_VMID = 100;

static enum atl_code change_owner(const struct backup_work *work,
                                  const Atoll__Datastore__V1__ChangeOwnerRequest *params,
                                  struct atl_arena *arena, struct atl_error *err)
{
    struct backup_ref group = {.ns = params->ns ?: ""};
    char *id = atl_arena_strdup(arena, params->group);
    const char *type = strsep(&id, "/");
    ATL_TRY(atl_pbs_snapshot_init(&group.snapshot, type, id, 1, err));
    ATL_FREE_AT_EXIT char *path = backup_group_path(&group, NULL);
    if (!backup_path_exists(work->store->fd, path))
        return atl_fail(err, ATL_E_ABSENT, "group", ATL_CODED("group-absent", "group '%s' does not exist"),
                        path);
    backup_work_log(work, "changing the owner of %s from '%s' to '%s'", path,
                    backup_group_read(work->store, &group, "owner", arena), params->owner);
    return backup_group_write(work->store, &group, "owner", params->owner, err);
}

/* The place of any new backup on the storage tells the server and the account. */
static enum atl_code run_sync(const struct backup_work *work, const Atoll__Datastore__V1__Job *job,
                              struct atl_arena *arena, struct atl_error *err)
{
    const Atoll__Datastore__V1__Sync *sync = job->sync;
    auto plan = pb_backup_plan_request();
    const ProtobufCMessage *output = NULL;
    plan.storage = sync->remote;
    plan.vmid = ANY_VMID;
    plan.time = atl_clock_wall_seconds();
    pb_backup_plan_request_set_kind(&plan, "qemu");
    ATL_TRY(
        atl_task_call(work->task, &atl_rpc_backup_v1_BackupPlaces_Plan, &plan.base, 0, arena, &output, err));
    const Atoll__Backup__V1__Repository *remote =
        ((const Atoll__Backup__V1__BackupPlace *)output)->repository;
    if (remote == NULL)
        return atl_fail(err, ATL_E_INVALID, "remote", "storage '%s' is not of type pbs", sync->remote);
    if (job->remote_store != NULL && strcmp(job->remote_store, remote->datastore) != 0)
        return atl_fail(err, ATL_E_INVALID, "remote-store",
                        "remote-store must be '%s', the datastore of storage '%s'", remote->datastore,
                        sync->remote);
    const struct atl_pbs_repository repository = {.server = remote->server,
                                                  .port = (uint16_t)remote->port,
                                                  .datastore = remote->datastore,
                                                  .ns = remote->namespace_,
                                                  .username = remote->username,
                                                  .password = remote->password,
                                                  .fingerprint = remote->fingerprint};
    return backup_sync(work, sync, &repository, err);
}

static enum atl_code delete_for_job(const struct backup_work *work, const Atoll__Datastore__V1__Job *job,
                                    struct atl_error *err)
{
    return backup_delete_snapshots(work, job->deletion, err);
}

enum atl_code backup_run_task(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    BACKUP_STORE_AT_EXIT struct backup_store store = {0};
    const struct backup_work work = {.store = &store, .task = task};
    const char *type = atl_task_parts(task)->type;
    Atoll__Datastore__V1__Job *job = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__datastore__v1__job, &job, err));
    if (strcmp(type, BACKUP_TASK_CREATE) == 0)
        return backup_task_create(task, job, &arena, err);
    if (strcmp(type, BACKUP_TASK_CONNECT) == 0)
        return backup_task_connect(task, job, &arena, err);
    if ((backup_is_in_bucket(job->store) && job->change_owner == NULL) ||
        (job->sync != NULL && job->sync->s3))
        return backup_bucket_run(task, job, err);
    store.garbage_marker =
        atl_arena_format(&arena, BACKUP_GARBAGE_FILE, atl_task_state_dir(task), job->store->store);
    ATL_TRY(backup_store_init(&store, job->store->path, err));
    if (job->sync != NULL)
        return run_sync(&work, job, &arena, err);
    if (job->deletion != NULL)
        return backup_bin_run(&work, job, delete_for_job, err);
    if (job->bin_entry != NULL)
        return backup_bin_restore(&work, job->bin_entry, err);
    if (job->move != NULL)
        return backup_move_for_job(&work, job->move, err);
    if (job->change_owner != NULL)
        return change_owner(&work, job->change_owner, &arena, err);
    if (job->verify != NULL)
        return backup_verify_for_job(&work, job->verify, err);
    if (job->prune != NULL)
        return backup_bin_run(&work, job, backup_prune_for_job, err);
    (void)unlink(store.garbage_marker);
    ATL_TRY(backup_bin_tidy(&work, err));
    return backup_collect(&work, err);
}
