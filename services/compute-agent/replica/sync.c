/* Replication: one run, which brings the replica on one node up to date. */
#include <stdio.h>
#include <string.h>

#include "atoll/replication/v1/replica.msg.h"
#include "guest/crash.h"
#include "io/random.h"
#include "move/task_vm_source.h"
#include "replica/replica.h"

/* Completes an interrupted run on the target, and forgets the disks that the target has lost. */
static enum atl_code verify_replica(struct compute_replica_sync *sync, struct atl_error *err)
{
    const struct compute_replica_settling how = {.node = sync->target};
    Atoll__Replication__V1__Replica *replica = atl_replica_find(sync->record.data, sync->target);
    bool has_lost = false;
    for (size_t i = 0; replica != NULL && i < replica->n_disk; i++) {
        Atoll__Replication__V1__ReplicaDisk *disk = replica->disk[i];
        struct atl_error error = {0};
        enum atl_code code =
            disk->generation != NULL ? compute_replica_settle(sync->worker, disk, &how, &error) : ATL_OK;
        if (code == ATL_OK)
            continue;
        if (code != ATL_E_ABSENT)
            return atl_fail(err, code, NULL, "%s", error.text);
        atl_task_log(sync->worker->task, "node '%s' has lost the replica of '%s'", sync->target, disk->volid);
        disk->generation = NULL;
        replica->complete = false;
        has_lost = true;
    }
    return has_lost ? compute_replica_write_record(sync->worker, &sync->record, err) : ATL_OK;
}

/* --- the disks --- */

static bool is_selected(const struct compute_replica_sync *sync, const char *volid)
{
    if (sync->migration == NULL)
        return true;
    const struct compute_move_input *input = &sync->migration->input;
    for (size_t i = 0; i < input->volume_count; i++)
        if (strcmp(input->volumes[i].volid, volid) == 0)
            return input->volumes[i].generation != NULL;
    return false;
}

static enum atl_code list_disks(struct compute_replica_sync *sync, struct atl_error *err)
{
    struct compute_vm_task *worker = sync->worker;
    const Atoll__Replication__V1__Replica *replica = atl_replica_find(sync->record.data, sync->target);
    size_t count = 0;
    sync->disks = compute_replica_disks(worker->file.main->config, &worker->arena, &count);
    sync->disk_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct compute_replica_disk disk = sync->disks[i];
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        enum atl_code code = compute_vm_volume_info(worker, disk.volid, &info, err);
        if (code != ATL_OK)
            return code;
        if (info->shared || !is_selected(sync, disk.volid))
            continue;
        if (info->vmid != worker->spec->vmid || info->parent != NULL ||
            (strcmp(info->format, "qcow2") != 0 && strcmp(info->format, "raw") != 0))
            return atl_fail(err, ATL_E_INVALID, NULL,
                            "%s: '%s' is not a qcow2 or raw image of this VM alone; move the disk, or set "
                            "replicate=0",
                            disk.name, disk.volid);
        disk.path = info->path;
        disk.format = info->format;
        disk.size_bytes = info->size_bytes;
        disk.used_bytes = info->used_bytes < info->size_bytes ? info->used_bytes : info->size_bytes;
        disk.known = atl_replica_find_disk(replica, disk.volid);
        sync->disks[sync->disk_count++] = disk;
    }
    return ATL_OK;
}

enum atl_code compute_replica_lock_disks(struct compute_replica_sync *sync, struct atl_error *err)
{
    enum atl_code code = sync->migration == NULL ? compute_vm_lock_guest(sync->worker, err) : ATL_OK;
    sync->postponed = code == ATL_E_CONFLICT || code == ATL_E_STATE || code == ATL_E_ABSENT;
    return code == ATL_OK ? list_disks(sync, err) : code;
}

/* --- the commit --- */

static Atoll__Replication__V1__Replica *describe_replica(struct compute_replica_sync *sync)
{
    struct atl_arena *arena = &sync->worker->arena;
    Atoll__Replication__V1__Replica *replica = pb_replication_replica_new(arena);
    pb_replication_replica_copy_node(replica, arena, sync->target);
    pb_replication_replica_set_complete(replica, true);
    pb_replication_replica_set_time(replica, sync->time);
    for (size_t i = 0; i < sync->disk_count; i++) {
        const struct compute_replica_disk *disk = &sync->disks[i];
        Atoll__Replication__V1__ReplicaDisk *entry = pb_replication_replica_disk_new(arena);
        entry->volid = disk->volid;
        entry->generation = disk->method == COMPUTE_REPLICA_UNCHANGED
                                ? disk->known->generation
                                : atl_arena_strdup(arena, sync->generation);
        entry->since = disk->method == COMPUTE_REPLICA_DIFFERENCE ? disk->known->generation : NULL;
        entry->stamp = disk->stamp;
        pb_replication_replica_disk_set_size_bytes(entry, disk->size_bytes);
        pb_replication_replica_add_disk(replica, arena, NULL, entry);
    }
    return replica;
}

/* The write of the record decides. The next user of the replica completes the steps after it. */
static enum atl_code commit_replica(struct compute_replica_sync *sync, struct atl_error *err)
{
    struct compute_vm_task *worker = sync->worker;
    const struct compute_replica_settling how = {.node = sync->target};
    Atoll__Replication__V1__Replica *replica = describe_replica(sync);
    atl_replica_put(sync->record.data, replica, &worker->arena);
    enum atl_code code = compute_replica_write_record(worker, &sync->record, err);
    sync->postponed = code == ATL_E_CONFLICT;
    if (code == ATL_OK)
        compute_crash_at_step(worker->task, "replica-committed");
    for (size_t i = 0; code == ATL_OK && i < sync->disk_count; i++)
        if (sync->disks[i].method != COMPUTE_REPLICA_UNCHANGED)
            code = compute_replica_settle(worker, replica->disk[i], &how, err);
    return code == ATL_OK ? compute_replica_drop(worker, sync->target, replica, err) : code;
}

static enum atl_code transfer_disks(struct compute_replica_sync *sync, struct atl_error *err)
{
    enum atl_code code = compute_replica_capture(sync, err);
    compute_guest_release_lock(&sync->worker->guest);
    for (size_t i = 0; code == ATL_OK && i < sync->disk_count; i++) {
        if (sync->disks[i].method == COMPUTE_REPLICA_UNCHANGED)
            continue;
        code = compute_replica_send(sync, &sync->disks[i], err);
        if (code == ATL_OK)
            compute_crash_at_step(sync->worker->task, "replica-sent");
    }
    for (size_t i = 0; i < sync->disk_count; i++)
        if (sync->disks[i].method != COMPUTE_REPLICA_UNCHANGED)
            compute_replica_unstage(sync->worker, sync->disks[i].volid);
    return code;
}

enum atl_code compute_replica_sync(struct compute_replica_sync *sync, struct atl_error *err)
{
    struct compute_vm_task *worker = sync->worker;
    uint64_t random = 0;
    atl_random_bytes_or_abort(&random, sizeof random);
    (void)snprintf(sync->generation, sizeof sync->generation, "%016" PRIx64, random);
    sync->sent_bytes = 0;
    enum atl_code code = compute_replica_read_record(worker, &sync->record, err);
    if (code == ATL_OK && strcmp(sync->record.data->owner, worker->spec->node) != 0) {
        sync->postponed = true;
        code = atl_fail(err, ATL_E_STATE, NULL, "the guest is still arriving on this node");
    }
    if (code == ATL_OK)
        code = verify_replica(sync, err);
    if (code == ATL_OK) /* do not copy the disks in vain */
        code = compute_replica_ping(worker, sync->target, err);
    if (code == ATL_OK)
        code = compute_replica_lock_disks(sync, err);
    if (code == ATL_OK && sync->disk_count == 0)
        code = atl_fail(err, ATL_E_INVALID, NULL, "VM %" PRIu32 " has no local disk to replicate",
                        worker->spec->vmid);
    if (code == ATL_OK)
        code = transfer_disks(sync, err);
    return code == ATL_OK ? commit_replica(sync, err) : code;
}
