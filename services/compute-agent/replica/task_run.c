/* The tasks of replication. */
#include <string.h>
#include <time.h>

#include "atoll/cluster/v1/config.msg.h"
#include "atoll/replication/v1/replica.msg.h"
#include "io/fs.h"
#include "replica/replica.h"
#include "task/wait.h"

constexpr int VACATED_WITHIN_S = 30;

static const atl_ns lock_within = 5 * ATL_SECOND;
static const atl_ns clean_within = 60 * ATL_SECOND;

struct worker {
    struct atl_arena arena;
    const Atoll__Replication__V1__ReplicaWork *spec;
    struct compute_vm_task vm;
    struct compute_ct_task ct;
    struct compute_replica_sync sync; /* points to one of the two */
};

static void worker_done(struct worker *worker)
{
    compute_vm_task_done(&worker->vm);
    compute_ct_task_done(&worker->ct);
    atl_arena_done(&worker->arena);
}
#define WORKER_AT_EXIT ATL_CLEANUP(worker_done)

/* Initializes the worker in any case. */
static enum atl_code init_worker(struct worker *worker, struct atl_task *task, struct atl_error *err)
{
    *worker = (struct worker){.ct.lock_fd = -1, .sync = {.guest = &worker->vm.guest, .vm = &worker->vm}};
    ATL_TRY(ATL_TASK_SPEC(task, atoll__replication__v1__replica_work, &worker->spec, err));
    const ProtobufCBinaryData work = worker->spec->work;
    if (!worker->spec->container)
        return compute_vm_task_init(&worker->vm, atl_task_with_spec(task, work), err);
    worker->sync = (struct compute_replica_sync){.guest = &worker->ct.guest, .ct = &worker->ct};
    return compute_ct_task_init_unlocked(&worker->ct, atl_task_with_spec(task, work), err);
}

static enum atl_code adopt_replica(struct compute_replica_sync *sync, struct atl_error *err)
{
    return sync->vm != NULL ? compute_replica_adopt(sync->vm, false, err)
                            : compute_replica_adopt_ct(sync->ct, err);
}

/* The record goes first, so that no guest starts from a replica that is partly deleted. */
static enum atl_code remove_replica(struct compute_replica_sync *sync, bool deletes, struct atl_error *err)
{
    struct compute_guest_task *guest = sync->guest;
    enum atl_code code = compute_guest_read_file(guest, NULL);
    if (code == ATL_E_ABSENT)
        return deletes ? compute_replica_drop(guest, sync->target, NULL, err) : ATL_OK;
    code = adopt_replica(sync, err);
    if (code == ATL_OK)
        code = compute_replica_read_record(guest, &sync->record, err);
    if (code != ATL_OK)
        return code;
    atl_replica_remove(sync->record.data, sync->target);
    ATL_TRY(compute_replica_write_record(guest, &sync->record, err));
    if (deletes)
        ATL_TRY(compute_replica_drop(guest, sync->target, NULL, err));
    struct atl_error error = {0};
    code = compute_replica_lock_disks(sync, &error);
    compute_replica_prune_snapshots(sync);
    if (code == ATL_OK && sync->vm != NULL)
        code = compute_replica_prune_bitmaps(sync, &error);
    if (code != ATL_OK && sync->postponed)
        return atl_fail_as(err, code, NULL, error.text, error.coding);
    if (code != ATL_OK) /* a disk that cannot be replicated must not keep the job alive */
        atl_task_warn(guest->task, "cannot remove the dirty bitmaps or snapshots: %s", error.text);
    return ATL_OK;
}

/* A run sends whole disks unless the former owner has turned its volumes into a replica. */
static void wait_for_former_owner(const struct compute_replica_sync *sync)
{
    struct atl_wait wait = atl_task_wait(sync->guest->task, VACATED_WITHIN_S * ATL_SECOND, 250 * ATL_MS);
    struct compute_replica_record record = {0};
    while (compute_replica_read_record(sync->guest, &record, NULL) == ATL_OK) {
        const Atoll__Replication__V1__Replica *replica = atl_replica_find(record.data, sync->target);
        const Atoll__Replication__V1__Replica *own = atl_replica_find(record.data, sync->guest->node);
        const bool is_arriving = own != NULL && own->is_final; /* this node has not adopted it yet */
        const bool is_leaving =
            replica != NULL && replica->vacated >= atl_clock_wall_seconds() - VACATED_WITHIN_S;
        if ((!is_arriving && !is_leaving) || !atl_wait_pause(&wait))
            return;
    }
}

enum atl_code compute_replica_task_run(struct atl_task *task, struct atl_error *err)
{
    WORKER_AT_EXIT struct worker worker;
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct atl_error error = {0};
    ATL_TRY(init_worker(&worker, task, err));
    atl_assert(worker.spec != NULL && worker.spec->run != NULL);
    const Atoll__Replication__V1__Run *run = worker.spec->run;
    struct compute_replica_sync sync = worker.sync;
    sync.target = run->target;
    sync.network = worker.spec->network;
    sync.limit_kib_s = run->limit_kib_s;
    atl_task_log(task, "%s guest %" PRIu32 " to node '%s'",
                 run->remove ? "ending the replication of" : "replicating", run->vmid, run->target);
    enum atl_code code =
        compute_replica_lock(worker.sync.guest, COMPUTE_REPLICA_RUN_LOCK, lock_within, &lock, &error);
    sync.postponed = code == ATL_E_CONFLICT;
    if (code == ATL_OK)
        wait_for_former_owner(&sync);
    if (code == ATL_OK && run->remove != NULL)
        code = remove_replica(&sync, strcmp(run->remove, "full") == 0, &error);
    else if (code == ATL_OK)
        code = compute_replica_sync(&sync, &error);
    if (code == ATL_OK)
        return code;
    if (atl_task_stopped(task))
        return atl_fail_for(err, ATL_REASON_POSTPONED, NULL, "postponed: another operation needs the guest");
    if (sync.postponed)
        return atl_fail_for(err, ATL_REASON_POSTPONED, NULL, "postponed: %s", error.text);
    return atl_fail_as(err, code, NULL, error.text, error.coding);
}

static enum atl_code clean_capture(struct compute_replica_sync *sync, struct atl_error *err)
{
    struct atl_arena *arena = sync->guest->arena;
    if (sync->vm != NULL)
        ATL_TRY(compute_vm_read_config(sync->vm, err));
    else
        ATL_TRY(compute_ct_read_config(sync->ct, err));
    if (sync->vm != NULL) {
        sync->disks = compute_replica_disks(sync->vm->file.main->config, arena, &sync->disk_count);
        return compute_replica_clean_capture(sync->vm, err);
    }
    sync->disks = compute_replica_ct_disks(sync->ct->doc.now->config, arena, &sync->disk_count);
    return compute_replica_clean_ct_capture(sync, err);
}

enum atl_code compute_replica_task_clean(struct atl_task *task, struct atl_error *err)
{
    WORKER_AT_EXIT struct worker worker;
    ATL_CLOSE_AT_EXIT int lock = -1;
    ATL_TRY(init_worker(&worker, task, err));
    ATL_TRY(compute_replica_lock(worker.sync.guest, COMPUTE_REPLICA_RUN_LOCK, clean_within, &lock, err));
    ATL_TRY(clean_capture(&worker.sync, err));
    for (size_t i = 0; i < worker.sync.disk_count; i++)
        compute_replica_unstage(worker.sync.guest, worker.sync.disks[i].volid);
    return ATL_OK;
}

enum atl_code compute_replica_task_adopt(struct atl_task *task, struct atl_error *err)
{
    WORKER_AT_EXIT struct worker worker;
    ATL_TRY(init_worker(&worker, task, err));
    return adopt_replica(&worker.sync, err);
}

/* --- recovery by command --- */

/* Checks the replica before the guest moves. config-store refuses while the old node may still run it. */
static enum atl_code take_guest(struct compute_guest_task *guest, bool node_is_off, struct atl_error *err)
{
    const struct compute_replica_settling how = {0};
    struct compute_replica_record record = {0};
    auto request = pb_cluster_move_guest_request();
    const ProtobufCMessage *output = NULL;
    ATL_TRY(compute_replica_read_record(guest, &record, err));
    const Atoll__Replication__V1__Replica *replica = atl_replica_find(record.data, guest->node);
    if (replica == NULL || !replica->complete)
        return atl_fail(err, ATL_E_STATE, NULL, "node '%s' has no complete replica of guest %" PRIu32,
                        guest->node, guest->vmid);
    char time_text[32] = "";
    const time_t time = (time_t)replica->time;
    struct tm parts;
    if (gmtime_r(&time, &parts) != NULL)
        (void)strftime(time_text, sizeof time_text, "%F %T UTC", &parts);
    atl_task_log(guest->task, "the replica is from %s", time_text);
    if (compute_guest_read_file(guest, NULL) == ATL_OK)
        return ATL_OK; /* an earlier attempt has moved the guest */
    for (size_t i = 0; i < replica->n_disk; i++)
        if (replica->disk[i]->generation != NULL)
            ATL_TRY(compute_replica_settle(guest, replica->disk[i], &how, err));
    request.vmid = guest->vmid;
    request.has_node_is_off = request.node_is_off = node_is_off;
    request.target = atl_arena_strdup(guest->arena, guest->node);
    return atl_task_call(guest->task, &atl_rpc_cluster_v1_ClusterConfig_MoveGuest, &request.base, 0,
                         guest->arena, &output, err);
}

static enum atl_code start_vm(struct compute_vm_task *vm, struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    ATL_TRY(compute_vm_lock_guest(vm, err));
    if (vm->file.main->config->template_)
        return ATL_OK;
    ATL_TRY(vm->driver->state(vm->hypervisor, vm->spec->vmid, &state, err));
    return state == COMPUTE_STOPPED ? compute_vm_start_guest(vm, err) : ATL_OK;
}

static enum atl_code start_ct(struct compute_ct_task *ct, struct atl_error *err)
{
    ATL_TRY(compute_replica_lock_ct(ct, err));
    if (ct->doc.now->config->template_ || compute_ct_task_is_running(ct, ct->vmid))
        return ATL_OK;
    return compute_ct_start_guest(ct, err);
}

enum atl_code compute_replica_task_recover(struct atl_task *task, struct atl_error *err)
{
    WORKER_AT_EXIT struct worker worker;
    ATL_TRY(init_worker(&worker, task, err));
    ATL_TRY(take_guest(worker.sync.guest, worker.spec->node_is_off, err));
    ATL_TRY(adopt_replica(&worker.sync, err));
    if (!worker.spec->start)
        return ATL_OK;
    return worker.sync.vm != NULL ? start_vm(&worker.vm, err) : start_ct(&worker.ct, err);
}
