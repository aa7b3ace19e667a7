/* The tasks of replication. */
#include <string.h>
#include <time.h>

#include "atoll/cluster/v1/config.msg.h"
#include "atoll/replication/v1/replica.msg.h"
#include "io/fs.h"
#include "replica/replica.h"

static const atl_ns lock_within = 5 * ATL_SECOND;
static const atl_ns clean_within = 60 * ATL_SECOND;

/* Initializes the worker in any case. *ret_run lives in the arena. */
static enum atl_code init_worker(struct compute_vm_task *worker, struct atl_task *task, const uint8_t *spec,
                                 size_t size, const Atoll__Replication__V1__Run **ret_run,
                                 struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_message *type = &atl_msg_replication_v1_ReplicaWork;
    const Atoll__Replication__V1__ReplicaWork *work = (const void *)atl_unpack(type, spec, size, &arena);
    *worker = (struct compute_vm_task){.task = task};
    if (work == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot read the task specification");
    enum atl_code code = compute_vm_task_init(worker, task, work->work.data, work->work.len, err);
    if (ret_run != NULL)
        *ret_run =
            ((const Atoll__Replication__V1__ReplicaWork *)atl_unpack(type, spec, size, &worker->arena))->run;
    return code;
}

/* The record goes first, so that no guest starts from a replica that is partly deleted. */
static enum atl_code remove_replica(struct compute_replica_sync *sync, bool deletes, struct atl_error *err)
{
    struct compute_vm_task *worker = sync->worker;
    enum atl_code code = compute_vm_read_config(worker, NULL);
    if (code == ATL_E_ABSENT)
        return deletes ? compute_replica_drop(worker, sync->target, NULL, err) : ATL_OK;
    code = compute_replica_adopt(worker, false, err);
    if (code == ATL_OK)
        code = compute_replica_read_record(worker, &sync->record, err);
    if (code != ATL_OK)
        return code;
    atl_replica_remove(sync->record.data, sync->target);
    code = compute_replica_write_record(worker, &sync->record, err);
    if (code == ATL_OK && deletes)
        code = compute_replica_drop(worker, sync->target, NULL, err);
    if (code != ATL_OK)
        return code;
    struct atl_error error = {0};
    code = compute_replica_lock_disks(sync, &error);
    if (code == ATL_OK)
        code = compute_replica_prune_bitmaps(sync, &error);
    if (code != ATL_OK && sync->postponed)
        return atl_fail(err, code, NULL, "%s", error.text);
    if (code != ATL_OK) /* a disk that cannot be replicated must not keep the job alive */
        atl_task_warn(worker->task, "cannot remove the dirty bitmaps: %s", error.text);
    return ATL_OK;
}

enum atl_code compute_replica_task_run(struct atl_task *task, const uint8_t *spec, size_t size,
                                       struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_CLOSE_AT_EXIT int lock = -1;
    const Atoll__Replication__V1__Run *run = NULL;
    struct atl_error error = {0};
    enum atl_code code = init_worker(&worker, task, spec, size, &run, err);
    if (code != ATL_OK)
        return code;
    atl_assert(run != NULL);
    struct compute_replica_sync sync = {
        .worker = &worker, .target = run->target, .limit_kib_s = run->limit_kib_s};
    atl_task_log(task, "%s VM %" PRIu32 " to node '%s'",
                 run->remove ? "ending the replication of" : "replicating", run->vmid, run->target);
    code = compute_replica_lock(&worker, COMPUTE_REPLICA_RUN_LOCK, lock_within, &lock, &error);
    sync.postponed = code == ATL_E_CONFLICT;
    if (code == ATL_OK && run->remove != NULL)
        code = remove_replica(&sync, strcmp(run->remove, "full") == 0, &error);
    else if (code == ATL_OK)
        code = compute_replica_sync(&sync, &error);
    if (code == ATL_OK)
        return code;
    if (atl_task_stopped(task))
        return atl_fail(err, code, NULL, COMPUTE_REPLICA_POSTPONED "another operation needs the guest");
    return atl_fail(err, code, NULL, "%s%s", sync.postponed ? COMPUTE_REPLICA_POSTPONED : "", error.text);
}

enum atl_code compute_replica_task_clean(struct atl_task *task, const uint8_t *spec, size_t size,
                                         struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_CLOSE_AT_EXIT int lock = -1;
    size_t count = 0;
    enum atl_code code = init_worker(&worker, task, spec, size, NULL, err);
    if (code == ATL_OK)
        code = compute_replica_lock(&worker, COMPUTE_REPLICA_RUN_LOCK, clean_within, &lock, err);
    if (code == ATL_OK)
        code = compute_vm_read_config(&worker, err);
    if (code == ATL_OK)
        code = compute_replica_clean_capture(&worker, err);
    if (code != ATL_OK)
        return code;
    struct compute_replica_disk *disks =
        compute_replica_disks(worker.file.main->config, &worker.arena, &count);
    for (size_t i = 0; i < count; i++)
        compute_replica_unstage(&worker, disks[i].volid);
    return ATL_OK;
}

enum atl_code compute_replica_task_adopt(struct atl_task *task, const uint8_t *spec, size_t size,
                                         struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    enum atl_code code = init_worker(&worker, task, spec, size, NULL, err);
    return code == ATL_OK ? compute_replica_adopt(&worker, false, err) : code;
}

/* --- recovery by command --- */

/* Checks the replica before the guest moves. config-store refuses while the old node may still run it. */
static enum atl_code take_guest(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct compute_replica_settling how = {0};
    struct compute_replica_record record = {0};
    Atoll__Cluster__V1__MoveGuestRequest request = pb_cluster_move_guest_request();
    const ProtobufCMessage *output = NULL;
    enum atl_code code = compute_replica_read_record(worker, &record, err);
    if (code != ATL_OK)
        return code;
    const Atoll__Replication__V1__Replica *replica = atl_replica_find(record.data, worker->spec->node);
    if (replica == NULL || !replica->complete)
        return atl_fail(err, ATL_E_STATE, NULL, "node '%s' has no complete replica of VM %" PRIu32,
                        worker->spec->node, worker->spec->vmid);
    char time_text[32] = "";
    const time_t time = (time_t)replica->time;
    struct tm parts;
    if (gmtime_r(&time, &parts) != NULL)
        (void)strftime(time_text, sizeof time_text, "%F %T UTC", &parts);
    atl_task_log(worker->task, "the replica is from %s", time_text);
    if (compute_vm_read_config(worker, NULL) == ATL_OK)
        return ATL_OK; /* an earlier attempt has moved the guest */
    for (size_t i = 0; code == ATL_OK && i < replica->n_disk; i++)
        code = compute_replica_settle(worker, replica->disk[i], &how, err);
    if (code != ATL_OK)
        return code;
    request.vmid = worker->spec->vmid;
    request.target = worker->spec->node;
    return atl_task_call(worker->task, &atl_rpc_cluster_v1_ClusterConfig_MoveGuest, &request.base, 0,
                         &worker->arena, &output, err);
}

enum atl_code compute_replica_task_recover(struct atl_task *task, const uint8_t *spec, size_t size,
                                           struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    enum compute_state state = COMPUTE_STOPPED;
    enum atl_code code = init_worker(&worker, task, spec, size, NULL, err);
    if (code == ATL_OK)
        code = take_guest(&worker, err);
    if (code == ATL_OK)
        code = compute_replica_adopt(&worker, false, err);
    if (code != ATL_OK || !worker.spec->start)
        return code;
    code = compute_vm_lock_guest(&worker, err);
    if (code == ATL_OK)
        code = worker.driver->state(worker.hypervisor, worker.spec->vmid, &state, err);
    return code == ATL_OK && state == COMPUTE_STOPPED ? compute_vm_start_guest(&worker, err) : code;
}
