/*
 * Replication: copies the changed blocks of a container's images, as of one instant, into local images.
 *
 * The first pass compares the images while the container runs, and holds no lock. The second pass has the
 * container's lock, freezes its file systems, and stages the blocks that have changed since the first.
 * A storage with streams only takes a snapshot, in the second pass. So does a device with snapshots, and the
 * only comparison then reads that snapshot.
 */
#include <fcntl.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>

#include "guest/crash.h"
#include "guest/task_volumes.h"
#include "io/fs.h"
#include "pure/base/array.h"
#include "replica/replica.h"

#define SNAPSHOT "atoll_replication_in_progress"

struct volume {
    struct compute_replica_disk *disk;
    struct compute_replica_comparison comparison;
    int fd;
    int clone_fd; /* a reflink or the snapshot of the frozen volume, or -1 */
    bool has_snapshot;
};

struct capture {
    struct compute_replica_sync *sync;
    struct volume *volumes;
    size_t count;
    int lock; /* the capture lock, while the file systems may be frozen */
};

static void drop_snapshot(struct compute_guest_task *guest, const char *volid)
{
    struct atl_error error = {0};
    if (compute_guest_snapshot_volume(guest, COMPUTE_VOLUME_DELETE_SNAPSHOT, volid, SNAPSHOT, &error) !=
        ATL_OK)
        atl_task_log(guest->task, "the next run removes the snapshot of '%s': %s", volid, error.text);
}

static void capture_done(struct capture *capture)
{
    for (size_t i = 0; i < capture->count; i++) {
        compute_replica_comparison_done(&capture->volumes[i].comparison);
        atl_close_ptr(&capture->volumes[i].fd);
        atl_close_ptr(&capture->volumes[i].clone_fd);
        if (capture->volumes[i].has_snapshot)
            drop_snapshot(capture->sync->guest, capture->volumes[i].disk->volid);
    }
    atl_close_ptr(&capture->lock);
}

static void close_early(int *fd)
{
    atl_close_ptr(fd);
    *fd = -1;
}

static void unlock_container(struct compute_replica_sync *sync)
{
    if (sync->selected == NULL) /* a migration keeps its lock */
        close_early(&sync->ct->lock_fd);
}

enum atl_code compute_replica_lock_ct(struct compute_ct_task *ct, struct atl_error *err)
{
    ATL_TRY(compute_ct_task_lock(ct, err));
    ATL_TRY(compute_ct_read_config(ct, err));
    return compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&ct->doc), err);
}

static char *read_stamp(struct compute_replica_sync *sync, const struct compute_replica_disk *disk)
{
    if (disk->is_device)
        return disk->stamp;
    return compute_ct_task_is_running(sync->ct, sync->ct->vmid)
               ? NULL
               : compute_replica_stamp(sync->guest, disk->path);
}

static bool is_replicated(const char *slot, void *user)
{
    const struct compute_replica_sync *sync = user;
    return ATL_FIND(sync->disks, sync->disk_count, name, slot) != NULL;
}

/* --- the first pass --- */

static enum atl_code draft_volume(struct compute_replica_sync *sync, struct volume *volume,
                                  struct atl_error *err)
{
    compute_replica_comparison_init(&volume->comparison, sync, volume->disk);
    const struct compute_replica_disk *disk = volume->disk;
    /* Without a stamp, the second pass reads all again. */
    const bool is_needless = disk->is_device && disk->stamp == NULL &&
                             (disk->has_snapshots || !compute_ct_task_is_running(sync->ct, sync->ct->vmid));
    /* A mounted file system bypasses the page cache of its device. */
    if (!disk->has_snapshots)
        ATL_TRY(compute_replica_open_volume(disk, disk->is_device, &volume->fd, err));
    ATL_TRY(compute_replica_stage(sync, volume->disk, err));
    ATL_TRY(compute_replica_comparison_begin(&volume->comparison, err));
    return !is_needless ? compute_replica_comparison_pass(&volume->comparison, volume->fd, err) : ATL_OK;
}

static enum atl_code draft_volumes(struct capture *capture, struct atl_error *err)
{
    struct compute_replica_sync *sync = capture->sync;
    for (size_t i = 0; i < sync->disk_count; i++) {
        if (sync->disks[i].has_streams)
            continue;
        capture->volumes[capture->count++] =
            (struct volume){.disk = &sync->disks[i], .fd = -1, .clone_fd = -1};
        sync->disks[i].stamp = read_stamp(sync, &sync->disks[i]);
        compute_replica_choose_method(sync, &sync->disks[i]);
    }
    /* The more the first pass sees, the shorter the freeze. */
    enum atl_code code = compute_ct_quiesce_images(sync->ct, is_replicated, sync, COMPUTE_CT_SYNC, err);
    unlock_container(sync);
    for (size_t i = 0; code == ATL_OK && i < capture->count; i++)
        if (capture->volumes[i].disk->method != COMPUTE_REPLICA_UNCHANGED)
            code = draft_volume(sync, &capture->volumes[i], err);
    return code;
}

/* --- the second pass --- */

static enum atl_code postpone(struct compute_replica_sync *sync, struct atl_error *err)
{
    sync->postponed = true;
    return atl_fail(err, ATL_E_CONFLICT, NULL, "the container has changed during the run");
}

/* Each operation on the volumes writes the container's file. */
static enum atl_code lock_again(struct compute_replica_sync *sync, struct atl_error *err)
{
    const struct atl_revision seen = sync->guest->file.revision;
    if (sync->selected != NULL)
        return ATL_OK;
    enum atl_code code = compute_replica_lock_ct(sync->ct, err);
    sync->postponed = code == ATL_E_CONFLICT || code == ATL_E_STATE || code == ATL_E_ABSENT;
    if (code != ATL_OK || atl_revision_equal(seen, sync->guest->file.revision))
        return code;
    return postpone(sync, err);
}

static bool clone_volume(struct compute_replica_sync *sync, struct volume *volume)
{
    const char *path = volume->disk->path;
    const char *folder = atl_arena_strndup(sync->guest->arena, path, (size_t)(strrchr(path, '/') - path));
    volume->clone_fd = open(folder, O_TMPFILE | O_EXCL | O_RDWR | O_CLOEXEC, 0600);
    if (volume->clone_fd >= 0 && ioctl(volume->clone_fd, FICLONE, volume->fd) != 0)
        close_early(&volume->clone_fd);
    return volume->clone_fd >= 0;
}

static enum atl_code take_snapshot(struct compute_replica_sync *sync, struct volume *volume,
                                   struct atl_error *err)
{
    volume->has_snapshot = true;
    return compute_guest_snapshot_volume(sync->guest, COMPUTE_VOLUME_SNAPSHOT, volume->disk->volid, SNAPSHOT,
                                         err);
}

static enum atl_code open_snapshot(struct compute_replica_sync *sync, struct volume *volume,
                                   struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    struct compute_replica_disk snapshot = *volume->disk;
    compute_crash_at_step(sync->guest->task, "replica-snapshot-taken");
    ATL_TRY(compute_guest_prepare_volume(sync->guest, snapshot.volid, SNAPSHOT, &info, err));
    snapshot.path = info->path;
    return compute_replica_open_volume(&snapshot, true, &volume->clone_fd, err);
}

/* Nothing writes the images now. */
static enum atl_code fix_volumes(struct capture *capture, struct atl_error *err)
{
    struct compute_replica_sync *sync = capture->sync;
    sync->time = atl_clock_wall_seconds();
    ATL_TRY(compute_replica_snapshot_disks(sync, err));
    for (size_t i = 0; i < capture->count; i++) {
        struct volume *volume = &capture->volumes[i];
        char *stamp = read_stamp(sync, volume->disk);
        if (stamp != NULL && volume->disk->stamp != NULL && strcmp(stamp, volume->disk->stamp) == 0)
            continue;
        volume->disk->stamp = stamp;
        if (volume->disk->method == COMPUTE_REPLICA_UNCHANGED)
            ATL_TRY(postpone(sync, err));
        else if (volume->disk->has_snapshots)
            ATL_TRY(take_snapshot(sync, volume, err));
        else if (!volume->disk->is_device && clone_volume(sync, volume))
            atl_task_log(sync->guest->task, "%s: the second pass reads a reflink", volume->disk->name);
        else
            ATL_TRY(compute_replica_comparison_pass(&volume->comparison, volume->fd, err));
    }
    return ATL_OK;
}

/* The file system of a folder cannot be frozen, so only its writers can. */
static bool needs_freeze(struct compute_replica_sync *sync)
{
    return compute_replica_needs_pause(sync) && !compute_ct_is_frozen(&sync->ct->host, sync->ct->vmid);
}

static enum atl_code release_writes(struct compute_replica_sync *sync, int lock, struct atl_error *err)
{
    struct compute_ct_task *ct = sync->ct;
    ATL_TRY(compute_ct_quiesce_images(ct, is_replicated, sync, COMPUTE_CT_RELEASE, err));
    if (compute_replica_read_phase(lock) == COMPUTE_REPLICA_FROZEN &&
        compute_ct_task_is_running(ct, ct->vmid))
        ATL_TRY(ct->driver->freeze(&ct->host, ct->vmid, false, err));
    return compute_replica_write_phase(lock, COMPUTE_REPLICA_IDLE, err);
}

static enum atl_code fix_frozen(struct capture *capture, struct atl_error *err)
{
    struct compute_replica_sync *sync = capture->sync;
    const atl_ns began = atl_clock_monotonic();
    const enum compute_replica_phase phase =
        needs_freeze(sync) ? COMPUTE_REPLICA_FROZEN : COMPUTE_REPLICA_PAUSED;
    ATL_TRY(compute_replica_lock(sync->guest, COMPUTE_REPLICA_CAPTURE_LOCK, 0, &capture->lock, err));
    ATL_TRY(compute_replica_write_phase(capture->lock, phase, err));
    enum atl_code code = ATL_OK;
    if (phase == COMPUTE_REPLICA_FROZEN)
        code = compute_ct_freeze_wait(sync->ct, err);
    if (code == ATL_OK)
        code = compute_ct_quiesce_images(sync->ct, is_replicated, sync, COMPUTE_CT_HOLD, err);
    compute_crash_at_step(sync->guest->task, "replica-frozen");
    if (code == ATL_OK)
        code = fix_volumes(capture, err);
    const enum atl_code thawed = release_writes(sync, capture->lock, code == ATL_OK ? err : NULL);
    close_early(&capture->lock);
    atl_task_log(sync->guest->task, "the container's writes were held for %" PRId64 " ms",
                 (atl_clock_monotonic() - began) / ATL_MS);
    return code == ATL_OK ? thawed : code;
}

enum atl_code compute_replica_capture_ct(struct compute_replica_sync *sync, struct atl_error *err)
{
    ATL_CLEANUP(capture_done)
    struct capture capture = {.sync = sync,
                              .volumes = atl_arena_array(sync->guest->arena, struct volume, sync->disk_count),
                              .lock = -1};
    enum atl_code code = draft_volumes(&capture, err);
    if (code == ATL_OK)
        code = lock_again(sync, err);
    if (code == ATL_OK)
        code = compute_ct_task_is_running(sync->ct, sync->ct->vmid) ? fix_frozen(&capture, err)
                                                                    : fix_volumes(&capture, err);
    unlock_container(sync);
    for (size_t i = 0; code == ATL_OK && i < capture.count; i++) {
        struct volume *volume = &capture.volumes[i];
        if (volume->has_snapshot)
            code = open_snapshot(sync, volume, err);
        if (code == ATL_OK && volume->clone_fd >= 0)
            code = compute_replica_comparison_pass(&volume->comparison, volume->clone_fd, err);
        if (code == ATL_OK && volume->disk->method != COMPUTE_REPLICA_UNCHANGED)
            code = compute_replica_comparison_finish(&volume->comparison, err);
    }
    return code;
}

/* It does not wait for the container's lock: the holder may be waiting for a frozen process. */
enum atl_code compute_replica_clean_ct_capture(struct compute_replica_sync *sync, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    ATL_TRY(compute_replica_lock(sync->guest, COMPUTE_REPLICA_CAPTURE_LOCK, 0, &lock, err));
    if (compute_replica_read_phase(lock) != COMPUTE_REPLICA_IDLE)
        ATL_TRY(release_writes(sync, lock, err));
    for (size_t i = 0; i < sync->disk_count; i++)
        drop_snapshot(sync->guest, sync->disks[i].volid);
    return ATL_OK;
}
