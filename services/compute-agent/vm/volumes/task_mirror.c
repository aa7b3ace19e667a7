/* Mirrors the disks of a running VM into new volumes. */
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/vm/disk_source.h"
#include "pure/foreign.h"
#include "task/wait.h"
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
    Atoll__Storage__V1__PathRequest request = pb_storage_path_request();
    pb_storage_path_request_set_volid(&request, volid);
    pb_storage_path_request_set_for_qemu(&request, true);
    if (owner != worker->spec->vmid)
        pb_storage_path_request_set_holder_pid(&request, (uint32_t)getpid());
    return compute_vm_prepare_volume(worker, &request, true, volume, err);
}

enum atl_code compute_vm_start_mirror(struct compute_vm_task *worker, const struct compute_disk *disk,
                                      const Atoll__Storage__V1__CopyVolumeRequest *request,
                                      const char **ret_volid, struct atl_error *err)
{
    Atoll__Storage__V1__AllocRequest alloc = pb_storage_alloc_request();
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    ATL_TRY(compute_vm_volume_info(worker, disk->volid, &info, err));
    alloc.storage = request->storage;
    alloc.vmid = request->vmid;
    alloc.purpose = request->purpose;
    alloc.format = request->format ?: info->format;
    alloc.size_bytes = compute_disk_direct_size(alloc.format, info->size_bytes);
    pb_storage_alloc_request_set_format_is_wish(&alloc, request->format == NULL);
    pb_storage_alloc_request_set_may_be_dirty(&alloc, true); /* QEMU writes the zeros too */

    /* Without discard, QEMU writes the zeroes of the whole disk into a raw image. */
    bool fills = strcmp(alloc.format, "raw") == 0 && disk->drive != NULL &&
                 (disk->drive->discard == NULL || strcmp(disk->drive->discard, "on") != 0);
    if (fills)
        atl_task_log(worker->task,
                     "%s: the copy takes the disk's full size; discard=on or qcow2 keep it sparse",
                     disk->name);
    ATL_TRY(
        compute_vm_alloc_volume(worker, &alloc, fills ? info->size_bytes : info->used_bytes, ret_volid, err));

    struct compute_volume volume = {0};
    ATL_TRY(prepare_target(worker, *ret_volid, request->vmid, &volume, err));
    volume.slice_bytes =
        volume.size_bytes > info->size_bytes ? info->size_bytes : 0; /* the storage has rounded it up */

    const struct compute_mirror mirror = {.target = target_of(worker, disk->name),
                                          .volume = &volume,
                                          .limit_bytes_s = request->bwlimit_kib_s * 1024};
    atl_task_log(worker->task, "%s: mirroring '%s' to '%s'", disk->name, disk->volid, *ret_volid);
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
