/* Replication: one run, which brings the replica on one node up to date. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/replication/v1/replica.msg.h"
#include "atoll/storage/v1/volume.atl.h"
#include "core/vm/disks.h"
#include "guest/crash.h"
#include "guest/task_volumes.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/storage/volid.h"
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
            disk->generation != NULL ? compute_replica_settle(sync->guest, disk, &how, &error) : ATL_OK;
        if (code == ATL_OK)
            continue;
        if (code != ATL_E_ABSENT)
            return atl_fail_as(err, code, NULL, error.text, error.coding);
        atl_task_log(sync->guest->task, "node '%s' has lost the replica of '%s'", sync->target, disk->volid);
        disk->generation = NULL;
        replica->complete = false;
        has_lost = true;
    }
    return has_lost ? compute_replica_write_record(sync->guest, &sync->record, err) : ATL_OK;
}

/* --- the disks --- */

static bool is_selected(const struct compute_replica_sync *sync, const char *volid)
{
    for (const char *const *at = sync->selected; at != NULL && *at != NULL; at++)
        if (strcmp(*at, volid) == 0)
            return true;
    return sync->selected == NULL;
}

/* The replica of a linked clone includes the blocks of its base. */
static uint64_t used_bytes_of(struct compute_guest_task *guest, const Atoll__Storage__V1__VolumeInfo *info)
{
    const Atoll__Storage__V1__VolumeInfo *base = NULL;
    uint64_t used = info->used_bytes;
    if (info->parent != NULL) {
        const char *volid = atl_arena_format(guest->arena, "%.*s:%s", (int)strcspn(info->volid, ":"),
                                             info->volid, info->parent);
        if (compute_guest_call_volume(guest, &atl_rpc_storage_v1_Volumes_Path, volid, &base, NULL) == ATL_OK)
            used += base->used_bytes;
    }
    return used < info->size_bytes ? used : info->size_bytes;
}

/* A storage with devices or streams does not tell when a volume was written, but a base volume never is. */
static char *stamp_of(const struct compute_guest_task *guest, const Atoll__Storage__V1__VolumeInfo *info)
{
    if (info->stream == NULL && !info->grows_outside)
        return compute_replica_stamp(guest, info->path);
    return info->is_base ? atl_arena_format(guest->arena, "%s:%" PRId64, guest->node, info->ctime) : NULL;
}

static enum atl_code prepare_device(struct compute_guest_task *guest, struct compute_replica_disk *disk,
                                    struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    ATL_TRY(compute_guest_prepare_volume(guest, disk->volid, NULL, &info, err));
    disk->path = info->path;
    disk->has_snapshots = info->snapshots != NULL && strcmp(info->snapshots, "native") == 0;
    return ATL_OK;
}

static bool is_chain(const struct compute_replica_disk *disk, const Atoll__Storage__V1__VolumeInfo *info)
{
    return disk->is_device ? strcmp(info->format, "raw") != 0
                           : info->snapshots != NULL && strcmp(info->snapshots, "chain") == 0;
}

static enum atl_code list_disks(struct compute_replica_sync *sync, struct atl_error *err)
{
    struct compute_guest_task *guest = sync->guest;
    const Atoll__Replication__V1__Replica *replica = atl_replica_find(sync->record.data, sync->target);
    size_t count = 0;
    sync->disks = sync->vm != NULL
                      ? compute_replica_disks(sync->vm->file.main->config, guest->arena, &count)
                      : compute_replica_ct_disks(sync->ct->doc.now->config, guest->arena, &count);
    sync->disk_count = 0;
    sync->disk_list = atl_replica_disk_list(guest->file.bytes, guest->file.size, guest->vmid, guest->arena);
    for (size_t i = 0; i < count; i++) {
        struct compute_replica_disk disk = sync->disks[i];
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        ATL_TRY(compute_guest_call_volume(guest, &atl_rpc_storage_v1_Volumes_Path, disk.volid, &info, err));
        if (info->shared || !is_selected(sync, disk.volid))
            continue;
        if (info->holds_subvolumes)
            return atl_fail(err, ATL_E_STATE, NULL,
                            "%s: a replica would lack the files in the container's own btrfs subvolumes; "
                            "move these files into plain folders",
                            disk.name);
        disk.has_streams = info->stream != NULL;
        const struct atl_coded_text obstacle = compute_replica_obstacle(&disk, guest->vmid, guest->arena);
        if (obstacle.text != NULL)
            return atl_fail_as(err, ATL_E_INVALID, NULL, obstacle.text, obstacle.coding);
        disk.is_device = info->grows_outside && !disk.has_streams;
        if (is_chain(&disk, info))
            return atl_fail(
                err, ATL_E_INVALID, NULL,
                "%s: '%s' is a qcow2 chain, which cannot be replicated; move it to the format raw, "
                "or set replicate=0",
                disk.name, disk.volid);
        disk.stamp = disk.has_streams || disk.is_device ? stamp_of(guest, info) : NULL;
        disk.path = info->path;
        disk.format = info->format;
        disk.size_bytes = info->size_bytes;
        disk.used_bytes = used_bytes_of(guest, info);
        disk.known = atl_replica_find_disk(replica, disk.volid);
        if (disk.is_device)
            ATL_TRY(prepare_device(guest, &disk, err));
        sync->disks[sync->disk_count++] = disk;
    }
    return ATL_OK;
}

enum atl_code compute_replica_lock_disks(struct compute_replica_sync *sync, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    if (sync->selected == NULL)
        code =
            sync->vm != NULL ? compute_vm_lock_guest(sync->vm, err) : compute_replica_lock_ct(sync->ct, err);
    sync->postponed = code == ATL_E_CONFLICT || code == ATL_E_STATE || code == ATL_E_ABSENT;
    return code == ATL_OK ? list_disks(sync, err) : code;
}

char *compute_replica_stamp(const struct compute_guest_task *guest, const char *path)
{
    struct stat file;
    if (stat(path, &file) != 0)
        return NULL;
    return atl_arena_format(guest->arena, "%s:%ju:%jd:%jd.%09ld", guest->node, (uintmax_t)file.st_ino,
                            (intmax_t)file.st_size, (intmax_t)file.st_mtim.tv_sec, file.st_mtim.tv_nsec);
}

void compute_replica_choose_method(const struct compute_replica_sync *sync, struct compute_replica_disk *disk)
{
    static const char *const texts[] = {[COMPUTE_REPLICA_UNCHANGED] = "unchanged",
                                        [COMPUTE_REPLICA_DIFFERENCE] = "incremental transfer",
                                        [COMPUTE_REPLICA_COMPARE] =
                                            "incremental transfer, by comparing digests",
                                        [COMPUTE_REPLICA_WHOLE] = "full transfer, because "};
    const char *reason = NULL;
    disk->method = compute_replica_choose(disk, &reason);
    atl_task_log(sync->guest->task, "%s: %s%s", disk->name, texts[disk->method],
                 disk->method == COMPUTE_REPLICA_WHOLE ? reason : "");
}

enum atl_code compute_replica_check_readable(struct compute_vm_task *worker, const char *node,
                                             const char *volid, struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    struct compute_replica_record record = {0};
    ATL_TRY(compute_vm_volume_info(worker, volid, &info, err));
    if (info->shared)
        return ATL_OK;
    ATL_TRY(compute_replica_read_record(&worker->guest, &record, err));
    const Atoll__Replication__V1__ReplicaDisk *known =
        atl_replica_find_disk(atl_replica_find(record.data, node), volid);
    if (!compute_volume_is_base(volid) || !compute_replica_is_current(known, stamp_of(&worker->guest, info)))
        return atl_fail(err, ATL_E_STATE, NULL, "that node has no current replica of '%s'", volid);
    return compute_replica_settle(&worker->guest, known,
                                  &(const struct compute_replica_settling){.node = node}, err);
}

/* --- the commit --- */

static Atoll__Replication__V1__Replica *describe_replica(struct compute_replica_sync *sync)
{
    struct atl_arena *arena = sync->guest->arena;
    auto replica = pb_replication_replica_new(arena);
    pb_replication_replica_copy_node(replica, arena, sync->target);
    pb_replication_replica_set_complete(replica, true);
    pb_replication_replica_set_time(replica, sync->time);
    atl_replica_note_snapshots(replica, sync->guest->file.bytes, sync->guest->file.size, arena);
    if (sync->selected != NULL) { /* if the migration fails, the job runs again at once */
        pb_replication_replica_set_is_final(replica, true);
        pb_replication_replica_set_outdated(replica, true);
    }
    for (size_t i = 0; i < sync->disk_count; i++) {
        const struct compute_replica_disk *disk = &sync->disks[i];
        auto entry = pb_replication_replica_disk_new(arena);
        entry->volid = disk->volid;
        entry->generation = disk->method == COMPUTE_REPLICA_UNCHANGED
                                ? disk->known->generation
                                : atl_arena_strdup(arena, sync->generation);
        entry->since = compute_replica_since(disk);
        entry->stamp = disk->stamp;
        pb_replication_replica_disk_set_size_bytes(entry, disk->size_bytes);
        pb_replication_replica_add_disk(replica, arena, NULL, entry);
    }
    return replica;
}

/* An open file keeps its inode number, even if the user deletes the volume during the run. */
static void hold_volumes(struct compute_replica_sync *sync)
{
    for (size_t i = 0; i < sync->disk_count; i++) {
        int fd = sync->disks[i].has_streams || sync->disks[i].is_device
                     ? 0
                     : open(sync->disks[i].path, O_PATH | O_CLOEXEC);
        sync->disks[i].held_fd = fd > 0 ? fd : 0;
    }
}

/* The guests' disks share the pool, and a full pool would pause them. */
enum atl_code compute_replica_check_copy(struct compute_replica_sync *sync, struct atl_error *err)
{
    if (atl_task_stopped(sync->guest->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    if (atl_clock_monotonic() - sync->room_checked_at < ATL_SECOND)
        return ATL_OK;
    for (const struct compute_replica_disk *disk = sync->disks; disk < sync->disks + sync->disk_count;
         disk++) {
        if (disk->scratch == NULL)
            continue;
        ATL_FREE_AT_EXIT char *storage = atl_strndup(disk->scratch, strcspn(disk->scratch, ":"));
        if (compute_scratch_lacks_room(sync->guest, storage, true))
            return atl_fail(err, ATL_E_LIMIT, NULL,
                            "%s: storage '%s' has no room left for the changed blocks", disk->name, storage);
    }
    sync->room_checked_at = atl_clock_monotonic();
    return ATL_OK;
}

static void release_volumes(struct compute_replica_sync *sync)
{
    for (size_t i = 0; i < sync->disk_count; i++) {
        if (sync->disks[i].held_fd > 0)
            (void)close(sync->disks[i].held_fd);
        if (sync->disks[i].scratch != NULL)
            compute_replica_unstage(sync->guest, sync->disks[i].volid);
    }
}

static bool has_generation(struct compute_replica_sync *sync, const struct compute_replica_disk *disk)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    if (compute_replica_describe(sync->guest, disk->volid, &info, NULL) != ATL_OK)
        return false;
    return ATL_TEXTS_HAVE(info->generations, info->n_generations, sync->generation);
}

static bool is_same_volume(struct compute_replica_sync *sync, const struct compute_replica_disk *disk)
{
    if (disk->has_streams)
        return disk->method == COMPUTE_REPLICA_UNCHANGED || has_generation(sync, disk);
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    if (disk->is_device) /* its removal ends the hold on its scratch volume */
        return disk->scratch == NULL ||
               compute_guest_prepare_volume(sync->guest, disk->scratch, NULL, &info, NULL) == ATL_OK;
    struct stat held;
    struct stat named;
    return disk->held_fd == 0 || (fstat(disk->held_fd, &held) == 0 && stat(disk->path, &named) == 0 &&
                                  held.st_dev == named.st_dev && held.st_ino == named.st_ino);
}

/* The guest was unlocked while the data travelled. *ret_file is the file that the check has seen. */
static enum atl_code check_same_disks(struct compute_replica_sync *sync, struct atl_file *ret_file,
                                      struct atl_error *err)
{
    struct compute_guest_task reader = *sync->guest;
    ATL_TRY(compute_guest_read_file(&reader, err));
    if (atl_guest_identity_compare(compute_guest_identity(&reader), compute_guest_identity(sync->guest)) ==
        ATL_GUEST_OTHER)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "the guest was replaced during the run");
    for (size_t i = 0; i < sync->disk_count; i++) {
        const struct compute_replica_disk *disk = &sync->disks[i];
        if (!atl_volid_named(reader.file.bytes, reader.file.size, disk->volid) || !is_same_volume(sync, disk))
            return atl_fail(err, ATL_E_CONFLICT, NULL, "%s was removed or replaced during the run",
                            disk->name);
    }
    *ret_file = reader.file;
    return ATL_OK;
}

static enum atl_code write_replica(struct compute_replica_sync *sync,
                                   Atoll__Replication__V1__Replica *replica, struct atl_error *err)
{
    struct compute_guest_task *guest = sync->guest;
    struct atl_file file = {0};
    ATL_TRY(check_same_disks(sync, &file, err));
    if (sync->selected == NULL &&
        strcmp(sync->disk_list, atl_replica_disk_list(file.bytes, file.size, guest->vmid, guest->arena)) != 0)
        pb_replication_replica_set_outdated(replica, true);
    atl_replica_put(sync->record.data, replica, guest->arena);
    sync->record.guest_revision = &file.revision;
    enum atl_code code = compute_replica_write_record(guest, &sync->record, err);
    sync->record.guest_revision = NULL;
    return code;
}

/* The write of the record decides. The next user of the replica completes the steps after it. */
static enum atl_code commit_replica(struct compute_replica_sync *sync, struct atl_error *err)
{
    struct compute_guest_task *guest = sync->guest;
    const struct compute_replica_settling how = {.node = sync->target};
    Atoll__Replication__V1__Replica *replica = describe_replica(sync);
    enum atl_code code = write_replica(sync, replica, err);
    sync->postponed = code == ATL_E_CONFLICT || code == ATL_E_ABSENT;
    if (code == ATL_OK)
        compute_crash_at_step(guest->task, "replica-committed");
    for (size_t i = 0; code == ATL_OK && i < sync->disk_count; i++)
        if (sync->disks[i].method != COMPUTE_REPLICA_UNCHANGED)
            code = compute_replica_settle(guest, replica->disk[i], &how, err);
    return code == ATL_OK ? compute_replica_drop(guest, sync->target, replica, err) : code;
}

/* A template that has left a node may have left linked clones there. A run must not replace their base. */
static enum atl_code check_replaceable(struct compute_replica_sync *sync, struct atl_error *err)
{
    for (size_t i = 0; i < sync->disk_count; i++)
        if (sync->disks[i].known != NULL && sync->disks[i].known->generation == NULL)
            ATL_TRY(compute_replica_check_no_clones(sync->guest, sync->target, sync->disks[i].volid, err));
    return ATL_OK;
}

static enum atl_code transfer_disks(struct compute_replica_sync *sync, struct atl_error *err)
{
    enum atl_code code =
        sync->vm != NULL ? compute_replica_capture(sync, err) : compute_replica_capture_ct(sync, err);
    compute_guest_release_lock(sync->guest);
    for (size_t i = 0; code == ATL_OK && i < sync->disk_count; i++) {
        if (sync->disks[i].method == COMPUTE_REPLICA_UNCHANGED)
            continue;
        code = compute_replica_send(sync, &sync->disks[i], err);
        if (code == ATL_OK)
            compute_crash_at_step(sync->guest->task, "replica-sent");
    }
    for (size_t i = 0; i < sync->disk_count; i++)
        if (sync->disks[i].method != COMPUTE_REPLICA_UNCHANGED && !sync->disks[i].has_streams &&
            !sync->disks[i].is_device)
            compute_replica_unstage(sync->guest, sync->disks[i].volid);
    return code;
}

enum atl_code compute_replica_sync(struct compute_replica_sync *sync, struct atl_error *err)
{
    struct compute_guest_task *guest = sync->guest;
    uint64_t random = 0;
    atl_random_bytes_or_abort(&random, sizeof random);
    (void)snprintf(sync->generation, sizeof sync->generation, "%016" PRIx64, random);
    sync->sent_bytes = 0;
    ATL_TRY(compute_replica_read_record(guest, &sync->record, err));
    if (strcmp(sync->record.data->owner, guest->node) != 0) {
        sync->postponed = true;
        return atl_fail(err, ATL_E_STATE, NULL, "the guest is still arriving on this node");
    }
    ATL_TRY(verify_replica(sync, err));
    /* do not copy the disks in vain */
    ATL_TRY(compute_replica_ping(guest, sync->target, err));
    ATL_TRY(compute_replica_lock_disks(sync, err));
    if (sync->disk_count == 0)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        ATL_CODED("nothing-to-replicate", "guest %" PRIu32 " has no local disk to replicate"),
                        guest->vmid);
    ATL_TRY(check_replaceable(sync, err));
    hold_volumes(sync);
    enum atl_code code = transfer_disks(sync, err);
    if (code == ATL_OK)
        code = commit_replica(sync, err);
    release_volumes(sync);
    compute_replica_prune_snapshots(sync);
    return code;
}
