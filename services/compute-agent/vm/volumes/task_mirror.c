/* Mirrors the disks of a running VM into new volumes. */
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/vm/disk_source.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"
#include "task/wait.h"
#include "vm/mirror_room.h"
#include "vm/qmp.h"
#include "vm/volumes/operation.h"

static const atl_ns poll_period = 50 * ATL_MS;

static const char *target_of(struct compute_vm_task *worker, const char *drive)
{
    enum compute_bus bus = COMPUTE_IDE;
    uint32_t index = 0;
    char *target = atl_arena_alloc(&worker->arena, 8);
    if (compute_drive_name(drive, &bus, &index))
        compute_disk_target(worker->file.main->config, bus, index, target);
    return target;
}

/*
 * Prepares the mirror's target for QEMU. The guest goes on using a volume of its own. A clone's volume is
 * held by this worker instead, because QEMU closes it before the task ends.
 */
static enum atl_code prepare_target(struct compute_vm_task *worker, const char *volid, uint32_t owner,
                                    struct compute_volume *volume, struct atl_error *err)
{
    auto request = pb_storage_path_request();
    pb_storage_path_request_set_volid(&request, volid);
    pb_storage_path_request_set_for_qemu(&request, true);
    if (owner != worker->spec->vmid)
        pb_storage_path_request_set_holder_pid(&request, (uint32_t)getpid());
    return compute_vm_prepare_volume(worker, &request, true, volume, err);
}

static bool ignores_discard(const struct compute_disk *disk)
{
    return disk->drive != NULL && !atl_text_is(disk->drive->discard, "on");
}

/*
 * Starts a mirror whose new volume needs other settings than it inherits from the disk. The mirror has the
 * lowest speed until then. A raw image without discards would get each hole allocated, and a qcow2 image must
 * not keep the detect-zeroes of a raw one.
 */
static enum atl_code start_tuned_mirror(struct compute_vm_task *worker, const char *drive,
                                        const struct compute_mirror *mirror, const char *zeroes,
                                        struct atl_error *err)
{
    const struct compute_volume_driver *driver = worker->driver->volumes;
    const bool is_for_holes = atl_text_is(mirror->volume->format, "raw");
    struct compute_mirror slow = *mirror;
    struct atl_error cause = {0};
    slow.limit_bytes_s = 1;
    ATL_TRY(driver->mirror(worker->hypervisor, worker->spec->vmid, &slow, err));
    if (driver->tune_mirror(worker->hypervisor, worker->spec->vmid, mirror->target, true, zeroes, &cause) ==
        ATL_OK)
        worker->has_sparse_mirror = is_for_holes;
    else if (is_for_holes)
        atl_task_warn(worker->task, "%s: the copy takes the disk's full size: %s", drive, cause.text);
    else
        return atl_fail_at(err, cause.code, NULL, drive, cause.text, cause.coding);
    return driver->limit_mirror(worker->hypervisor, worker->spec->vmid, mirror->target, mirror->limit_bytes_s,
                                err);
}

/* Returns the detect-zeroes that the new volume needs in place of the disk's, or NULL. */
static enum atl_code choose_zeroes(struct compute_vm_task *worker, const struct compute_disk *disk,
                                   const struct compute_volume *volume, const char **ret_zeroes,
                                   struct atl_error *err)
{
    struct compute_qemu_traits traits;
    *ret_zeroes = compute_vm_mirror_remedy(disk->drive, volume) == COMPUTE_MIRROR_DISCARDS ? "unmap" : NULL;
    if (!atl_text_is(volume->format, "qcow2") || disk->drive == NULL || ignores_discard(disk) ||
        (disk->drive->has_detect_zeroes && !disk->drive->detect_zeroes))
        return ATL_OK;
    ATL_TRY(compute_qmp_read_traits(worker, &traits, err));
    *ret_zeroes = traits.qcow2_unmaps_safely ? NULL : "on";
    return ATL_OK;
}

enum atl_code compute_vm_start_mirror(struct compute_vm_task *worker, const struct compute_disk *disk,
                                      const Atoll__Storage__V1__CopyVolumeRequest *request,
                                      const char **ret_volid, struct atl_error *err)
{
    auto alloc = pb_storage_alloc_request();
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    ATL_TRY(compute_vm_volume_info(worker, disk->volid, &info, err));
    alloc.storage = request->storage;
    alloc.vmid = request->vmid;
    alloc.purpose = request->purpose;
    alloc.format = request->format ?: info->format;
    alloc.size_bytes = compute_disk_direct_size(alloc.format, info->size_bytes);
    pb_storage_alloc_request_set_format_is_wish(&alloc, request->format == NULL);
    pb_storage_alloc_request_set_may_be_dirty(&alloc, true); /* QEMU writes the zeros too */

    ATL_TRY(compute_vm_claim_mirror_room(worker, request->storage, info->size_bytes, err));
    /* A file system that cannot punch holes gets the zeros of the whole disk. */
    const bool may_fill = atl_text_is(alloc.format, "raw") && ignores_discard(disk);
    ATL_TRY(compute_vm_alloc_volume(worker, &alloc, may_fill ? info->size_bytes : info->used_bytes, ret_volid,
                                    err));

    struct compute_volume volume = {0};
    ATL_TRY(prepare_target(worker, *ret_volid, request->vmid, &volume, err));
    volume.slice_bytes =
        volume.size_bytes > info->size_bytes ? info->size_bytes : 0; /* the storage has rounded it up */

    const struct compute_mirror mirror = {.target = target_of(worker, disk->name),
                                          .volume = &volume,
                                          .limit_bytes_s = request->bwlimit_kib_s * 1024};
    atl_task_log(worker->task, "%s: mirroring '%s' to '%s'", disk->name, disk->volid, *ret_volid);
    const char *zeroes = NULL;
    ATL_TRY(choose_zeroes(worker, disk, &volume, &zeroes, err));
    if (zeroes != NULL)
        return start_tuned_mirror(worker, disk->name, &mirror, zeroes, err);
    return worker->driver->volumes->mirror(worker->hypervisor, worker->spec->vmid, &mirror, err);
}

enum atl_code compute_vm_wait_for_mirror(struct compute_vm_task *worker, const char *drive,
                                         struct atl_error *err)
{
    const char *target = target_of(worker, drive);
    for (;;) {
        double done = 0;
        ATL_TRY(compute_guest_renew_lock(&worker->guest, err));
        ATL_TRY(worker->driver->volumes->mirror_progress(worker->hypervisor, worker->spec->vmid, target,
                                                         &done, err));
        if (done >= 1)
            return ATL_OK;
        ATL_TRY(compute_vm_watch_mirror_room(worker, err));
        atl_task_progress(worker->task, done, "%s: mirroring", drive);
        atl_task_pause(worker->task, poll_period);
    }
}

/*
 * Retries while the job is not ready: libvirt may notice a little later than its caller that the mirror is.
 */
enum atl_code compute_vm_end_mirror(struct compute_vm_task *worker, const char *drive, bool pivot,
                                    struct atl_error *err)
{
    struct atl_wait wait = atl_wait_tries(100, poll_period);
    struct atl_error error = {0};
    const char *target = target_of(worker, drive);
    if (pivot && worker->has_sparse_mirror)
        ATL_TRY(worker->driver->volumes->tune_mirror(worker->hypervisor, worker->spec->vmid, target, false,
                                                     "on", err));
    do {
        if (worker->driver->volumes->end_mirror(worker->hypervisor, worker->spec->vmid, target, pivot,
                                                &error) == ATL_OK)
            return ATL_OK;
    } while (atl_foreign_says(error.text, ATL_LIBVIRT_JOB_IS_NOT_READY) && atl_wait_pause(&wait));
    return atl_fail_at(err, error.code, NULL, drive, error.text, error.coding);
}

enum atl_code compute_vm_cancel_mirrors(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct compute_volume_driver *driver = worker->driver->volumes;
    for (const struct compute_disk *disk = compute_disks(worker->file.main->config, &worker->arena);
         driver != NULL && disk->name != NULL; disk++) {
        double done = 0;
        const char *target = target_of(worker, disk->name);
        if (disk->role != COMPUTE_DISK_DATA)
            continue;
        (void)driver->end_mirror(worker->hypervisor, worker->spec->vmid, target, false,
                                 NULL); /* most have none */
        if (driver->mirror_progress(worker->hypervisor, worker->spec->vmid, target, &done, NULL) == ATL_OK)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s: the mirror does not end", disk->name);
    }
    return ATL_OK;
}
