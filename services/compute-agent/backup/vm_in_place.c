/* Restores a VM into the volumes that it has. */
#include <string.h>

#include "atoll/backup/v1/image.msg.h"
#include "backup/vm_backup.h"
#include "core/vm/restore.h"
#include "vm/hooks.h"

static enum atl_code prepare_present(struct compute_vm_task *worker,
                                     const Atoll__Qemu__V1__RestoredDisk *restored,
                                     const Atoll__Storage__V1__VolumeInfo **ret_info, struct atl_error *err)
{
    const struct compute_disk *disk =
        compute_disk_find(worker->file.main->config, restored->drive, &worker->arena);
    if (disk == NULL || disk->role == COMPUTE_DISK_FIRMWARE)
        return ATL_OK;
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    ATL_TRY(compute_guest_renew_lock(&worker->guest, err));
    ATL_TRY(compute_guest_prepare_volume(&worker->guest, disk->volid, NULL, &info, err));
    const char *obstacle = compute_in_place_volume_obstacle(restored, info);
    if (obstacle != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s: %s", restored->drive, obstacle);
    *ret_info = info;
    return ATL_OK;
}

static enum atl_code find_present(struct compute_vm_task *worker,
                                  const Atoll__Storage__V1__VolumeInfo **volumes, struct atl_error *err)
{
    const Atoll__Qemu__V1__Work *spec = worker->spec;
    const Atoll__Backup__V1__BackupPlace *place = NULL;
    if (spec->reserved != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the VM is new");
    ATL_TRY(compute_backup_locate(worker->task, spec->restore->archive, &worker->arena, &place, err));
    if (place->repository == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "an archive file has no digests");
    ATL_TRY(compute_vm_hooks.adopt_replica(worker, false, err));
    const char *obstacle = compute_in_place_obstacle(&worker->file, spec->vmid, spec->config, spec->restore);
    if (obstacle != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", obstacle);
    for (size_t i = 0; i < spec->restore->n_disk; i++)
        ATL_TRY(prepare_present(worker, spec->restore->disk[i], &volumes[i], err));
    return ATL_OK;
}

const Atoll__Storage__V1__VolumeInfo **compute_vm_plan_in_place(struct compute_vm_task *worker,
                                                                struct compute_vm_old_state *ret_old)
{
    const Atoll__Qemu__V1__Restore *restore = worker->spec->restore;
    const Atoll__Storage__V1__VolumeInfo **volumes =
        atl_arena_array(&worker->arena, const Atoll__Storage__V1__VolumeInfo *, restore->n_disk + 1);
    struct atl_error error = {0};
    if (find_present(worker, volumes, &error) != ATL_OK) {
        atl_task_log(worker->task, COMPUTE_BACKUP_NOT_IN_PLACE "%s", error.text);
        return NULL;
    }
    *ret_old =
        (struct compute_vm_old_state){.unfinished_restore = worker->file.main->state->unfinished_restore,
                                      .unfinished_drives = worker->file.main->unfinished_drives,
                                      .tags = worker->file.main->config->tags};
    worker->file.main->state->unfinished_restore = restore->archive;
    worker->file.main->unfinished_drives = NULL;
    worker->file.main->config->tags = restore->interim_tags;
    return volumes;
}

/* Returns NULL if the mover must read the disks. */
static Atoll__Backup__V1__BackupPlace *find_base(struct compute_vm_task *worker, bool was_unfinished)
{
    const char *volid = worker->spec->restore->in_place_base;
    const Atoll__Backup__V1__BackupPlace *place = NULL;
    struct atl_error error = {.text = "an earlier restore was interrupted"};
    if (volid == NULL)
        return NULL;
    if (!was_unfinished &&
        compute_backup_locate(worker->task, volid, &worker->arena, &place, &error) == ATL_OK)
        return atl_arena_copy(&worker->arena, place, sizeof *place);
    atl_task_log(worker->task, "ignoring in-place-base: %s", error.text);
    return NULL;
}

static enum atl_code open_present(struct compute_vm_mover *mover, const char *drive,
                                  const Atoll__Storage__V1__VolumeInfo *info, struct atl_error *err)
{
    struct compute_vm_task *worker = mover->worker;
    struct compute_disk *disk = compute_disk_find(worker->spec->config, drive, &worker->arena);
    const struct compute_vm_source image = {.path = info->path, .format = info->format};
    char size[24];
    atl_assert(disk != NULL && disk->drive != NULL);
    atl_task_log(worker->task, "%s: restoring in place to '%s'", drive, info->volid);
    compute_disk_set_volume(disk, info->volid, &worker->arena);
    compute_size_format(info->size_bytes, size, sizeof size);
    disk->drive->size = atl_arena_strdup(&worker->arena, size);
    if (strcmp(info->format, "qcow2") == 0)
        ATL_TRY(compute_vm_drop_bitmaps(worker, &image, err));
    return compute_vm_mover_open_image(mover, compute_vm_mover_add_disk(mover, drive, info->size_bytes),
                                       info->path, info->format, err);
}

static void return_to_old_state(struct compute_vm_task *worker, const struct compute_vm_old_state *old)
{
    struct atl_error error = {0};
    worker->file.main->state->unfinished_restore = old->unfinished_restore;
    worker->file.main->unfinished_drives = old->unfinished_drives;
    worker->file.main->config->tags = old->tags;
    atl_task_log(worker->task, "the disks are unchanged");
    if (compute_vm_write_config(worker, &error) != ATL_OK)
        atl_task_warn(worker->task, "cannot remove the setting unfinished-restore: %s", error.text);
}

enum atl_code compute_vm_restore_in_place(struct compute_vm_task *worker,
                                          const Atoll__Backup__V1__BackupPlace *place,
                                          const Atoll__Storage__V1__VolumeInfo *const *volumes,
                                          const struct compute_vm_old_state *old, struct atl_error *err)
{
    const Atoll__Qemu__V1__Restore *restore = worker->spec->restore;
    COMPUTE_VM_MOVER_AT_EXIT struct compute_vm_mover mover;
    compute_vm_mover_init(&mover, worker, "restore", place);
    pb_backup_image_job_set_limit_kib_s(mover.job, worker->spec->operation->limit_kib_s);
    pb_backup_image_job_set_in_place(mover.job, true);
    mover.job->present = find_base(worker, old->unfinished_restore != NULL);
    if (restore->live)
        atl_task_log(worker->task, "the VM starts after the restore in place");
    for (size_t i = 0; i < restore->n_disk; i++)
        if (volumes[i] != NULL)
            ATL_TRY(open_present(&mover, restore->disk[i]->drive, volumes[i], err));
    const enum atl_code code = compute_vm_mover_fill(&mover, err);
    if (code != ATL_OK && mover.is_untouched)
        return_to_old_state(worker, old);
    return code;
}
