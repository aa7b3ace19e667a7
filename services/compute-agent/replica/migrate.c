/* Replication: a migration to a node with a replica sends only the difference, and leaves a replica behind.
 */
#include <string.h>

#include "atoll/replication/v1/replica.msg.h"
#include "core/vm/disks.h"
#include "migration/task_vm_source.h"
#include "pure/storage/storage_map.h"
#include "replica/replica.h"
#include "task/wait.h"

constexpr int PASSES_MAX = 4;
constexpr int SMALL_PASS_BYTES = 32 << 20;

static const atl_ns poll_period = 5 * ATL_MS;
static const atl_ns run_patience = 3 * ATL_SECOND;
static const atl_ns adopted_within = 60 * ATL_SECOND;
static const atl_ns released_within = 30 * ATL_SECOND;

/* Without streams, a replica holds only the current state of a disk. */
static void mark_volume(struct compute_move_source *source, const struct compute_replica_disk *disk,
                        const Atoll__Replication__V1__ReplicaDisk *known)
{
    struct compute_move_input *input = &source->input;
    for (size_t i = 0; known != NULL && i < input->volume_count; i++) {
        struct compute_move_volume *volume = &input->volumes[i];
        if (strcmp(volume->volid, disk->volid) != 0 || volume->shared ||
            (volume->stream == NULL && compute_move_has_snapshots(&source->worker.file)) ||
            strcmp(atl_storage_map(input->storages, volume->storage, &source->worker.arena),
                   volume->storage) != 0)
            continue;
        volume->generation = known->generation;
        volume->read_only = disk->writer == COMPUTE_REPLICA_NOBODY;
    }
}

static void mark_volumes(struct compute_move_source *source, const Atoll__Replication__V1__Replica *replica)
{
    size_t count = 0;
    const struct compute_replica_disk *disks =
        compute_replica_disks(source->worker.file.main->config, &source->worker.arena, &count);
    for (size_t i = 0; i < count; i++)
        mark_volume(source, &disks[i], atl_replica_find_disk(replica, disks[i].volid));
}

static bool uses_replica(const struct compute_move_source *source)
{
    for (size_t i = 0; i < source->input.volume_count; i++)
        if (source->input.volumes[i].generation != NULL)
            return true;
    return false;
}

enum atl_code compute_replica_plan_move(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    struct compute_replica_record record = {0};
    enum atl_code code = compute_replica_adopt(worker, false, err);
    if (code == ATL_OK)
        code = compute_replica_read_record(&worker->guest, &record, err);
    const Atoll__Replication__V1__Replica *replica = atl_replica_find(record.data, worker->spec->move->peer);
    if (code == ATL_OK)
        mark_volumes(source, replica);
    for (size_t i = 0; code == ATL_OK && i < source->input.volume_count; i++)
        if (!source->input.volumes[i].shared && !source->input.volumes[i].is_path)
            code = compute_replica_check_no_clones(&worker->guest, worker->guest.node,
                                                   source->input.volumes[i].volid, err);
    return code;
}

/* The copies then keep the names of their volumes, and need no second space. */
enum atl_code compute_replica_discard(struct compute_guest_task *guest, const char *target,
                                      struct atl_error *err)
{
    struct compute_replica_record record = {0};
    ATL_TRY(compute_replica_read_record(guest, &record, err));
    if (atl_replica_find(record.data, target) == NULL)
        return ATL_OK;
    atl_task_log(guest->task, "the migration cannot use the replica on node '%s', and deletes it", target);
    atl_replica_remove(record.data, target);
    ATL_TRY(compute_replica_write_record(guest, &record, err));
    return compute_replica_drop(guest, target, NULL, err);
}

static enum atl_code update_replica(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    const char **selected = atl_arena_array(&worker->arena, const char *, source->input.volume_count + 1);
    for (size_t i = 0, count = 0; i < source->input.volume_count; i++)
        if (source->input.volumes[i].generation != NULL)
            selected[count++] = source->input.volumes[i].volid;
    struct compute_replica_sync sync = {.guest = &worker->guest,
                                        .vm = worker,
                                        .target = worker->spec->move->peer,
                                        .network = worker->spec->move->network,
                                        .limit_kib_s = compute_move_source_limit(source) / 1024,
                                        .selected = selected,
                                        .tracks_changes = source->input.running};
    ATL_TRY(compute_replica_sync(&sync, err));
    /* The guest is paused for the changes after the last pass, so that pass should be short. */
    for (int pass = 1; source->was_running && sync.sent_bytes > SMALL_PASS_BYTES && pass < PASSES_MAX; pass++)
        ATL_TRY(compute_replica_sync(&sync, err));
    Atoll__Replication__V1__Replica *replica = atl_replica_find(sync.record.data, sync.target);
    mark_volumes(source, replica);
    source->replica_time = sync.time;
    if (!source->input.running)
        return ATL_OK;
    replica->complete = false; /* QEMU writes into it; after a failure, the next run repairs it */
    return compute_replica_write_record(&worker->guest, &sync.record, err);
}

enum atl_code compute_replica_suspend_runs(struct compute_guest_task *guest, struct atl_error *err)
{
    int lock = -1; /* held until the worker exits */
    ATL_TRY(compute_replica_evict(guest, COMPUTE_REPLICA_RUN_LOCK, run_patience, err));
    return compute_replica_lock(guest, COMPUTE_REPLICA_RUN_LOCK, 10 * run_patience, &lock, err);
}

enum atl_code compute_replica_prepare_move(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    ATL_TRY(compute_replica_suspend_runs(&worker->guest, err));
    return uses_replica(source) ? update_replica(source, err)
                                : compute_replica_discard(&worker->guest, worker->spec->move->peer, err);
}

/* --- a running guest --- */

void compute_replica_track_arrival(struct compute_vm_task *worker, const Atoll__Qemu__V1__Prepare *prepare)
{
    for (size_t i = 0; i < prepare->n_moving; i++) {
        const Atoll__Qemu__V1__Moving *planned = prepare->moving[i];
        const char *node = NULL;
        struct atl_error error = {0};
        if (planned->generation == NULL || !compute_move_has_mode(planned, COMPUTE_MOVE_MIRROR))
            continue;
        const char *bitmap =
            atl_arena_format(&worker->arena, COMPUTE_REPLICA_BITMAP "%s", planned->generation);
        bool is_qcow2 = planned->format != NULL && strcmp(planned->format, "qcow2") == 0;
        if (compute_qmp_find_node(worker, planned->name, &node, &error) != ATL_OK ||
            compute_qmp_run(worker, "block-dirty-bitmap-add",
                            COMPUTE_JSON({"node", .text = node}, {"name", .text = bitmap},
                                         {"persistent", .json = json_object_new_boolean(is_qcow2)}),
                            &error) != ATL_OK)
            atl_task_log(worker->task, "%s: the next replication sends the whole disk: %s", planned->name,
                         error.text);
    }
}

/* --- after the handover --- */

/* Waits until the target has adopted its replica, and so has listed this node's volumes as outdated. */
static enum atl_code wait_for_adoption(struct compute_guest_task *guest, const char *target,
                                       struct compute_replica_record *record, struct atl_error *err)
{
    for (struct atl_wait wait = atl_task_wait(guest->task, adopted_within, 20 * poll_period);;) {
        ATL_TRY(compute_replica_read_record(guest, record, err));
        if (strcmp(record->data->owner, target) == 0)
            return ATL_OK;
        if (!record->exists || !atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_DEADLINE, NULL, "the target node has not taken over its replica");
    }
}

static enum atl_code leave_replica(struct compute_guest_task *guest, const char *target,
                                   const Atoll__Replication__V1__Replica *moved, struct atl_error *err)
{
    const struct compute_replica_settling how = {.role = "demote"};
    struct compute_replica_record record = {0};
    auto replica = pb_replication_replica_new(guest->arena);
    pb_replication_replica_copy_node(replica, guest->arena, guest->node);
    pb_replication_replica_set_complete(replica, true);
    pb_replication_replica_set_time(replica, moved->has_time ? moved->time : atl_clock_wall_seconds());
    atl_replica_note_snapshots(replica, guest->file.bytes, guest->file.size, guest->arena);
    replica->outdated = replica->has_outdated = moved->outdated;
    ATL_TRY(wait_for_adoption(guest, target, &record, err));
    for (size_t i = 0; i < moved->n_disk; i++) {
        auto disk = pb_replication_replica_disk_new(guest->arena);
        disk->volid = moved->disk[i]->volid;
        disk->generation = moved->disk[i]->generation;
        pb_replication_replica_disk_set_size_bytes(disk, moved->disk[i]->size_bytes);
        pb_replication_replica_add_disk(replica, guest->arena, NULL, disk);
        ATL_TRY(compute_replica_settle(guest, disk, &how, err));
    }
    atl_replica_put(record.data, replica, guest->arena);
    return compute_replica_write_record(guest, &record, err);
}

void compute_replica_leave(struct compute_guest_task *guest, const char *target,
                           const Atoll__Replication__V1__Replica *moved)
{
    struct atl_error error = {0};
    if (leave_replica(guest, target, moved, &error) == ATL_OK)
        atl_task_log(guest->task, "the volumes on this node are now the guest's replica");
    else
        atl_task_warn(guest->task, "the next replication to this node sends the whole disks: %s", error.text);
}

void compute_replica_finish_move(struct compute_move_source *source)
{
    struct compute_vm_task *worker = &source->worker;
    auto moved = pb_replication_replica();
    for (size_t i = 0; i < source->input.volume_count; i++) {
        const struct compute_move_volume *volume = &source->input.volumes[i];
        if (volume->generation == NULL)
            continue;
        auto disk = pb_replication_replica_disk_new(&worker->arena);
        pb_replication_replica_disk_copy_volid(disk, &worker->arena, volume->volid);
        pb_replication_replica_disk_copy_generation(disk, &worker->arena, volume->generation);
        pb_replication_replica_disk_set_size_bytes(disk, volume->size_bytes);
        pb_replication_replica_add_disk(&moved, &worker->arena, NULL, disk);
        if (volume->stream != NULL &&
            source->input.running) { /* it returns to the snapshot of the last run */
            pb_replication_replica_set_time(&moved, source->replica_time);
            pb_replication_replica_set_outdated(&moved, true);
        }
    }
    if (moved.n_disk == 0)
        return;
    /* libvirt gives the images back to their owner. A tool that starts before that would lose its access. */
    enum compute_state state = COMPUTE_STOPPED;
    (void)compute_move_wait_for_exit(worker, released_within, &state, NULL);
    compute_replica_leave(&worker->guest, worker->spec->move->peer, &moved);
}
