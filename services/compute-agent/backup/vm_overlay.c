/*
 * A live restore into volumes that cannot have a backing image. The guest runs on a qcow2 overlay in scratch
 * space, above the backup. QEMU switches to the volume when that has all data.
 *
 * A mirror of a whole disk would allocate its zeros. So a second mover restores the volume, and QEMU mirrors
 * only the overlay.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "atoll/backup/v1/image.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "backup/vm_backup.h"
#include "guest/crash.h"
#include "io/fs.h"
#include "replica/image.h"

#define ROOT_FOLDER "/var/tmp"

constexpr int TABLES_BYTES = 16 << 20;
constexpr int ZERO_STEP_BYTES = 1 << 30;

/* --- the overlay --- */

/* libvirt needs a name, in a folder that QEMU's user can enter. */
static enum atl_code create_file(struct compute_vm_task *worker, const char *folder, const char **ret_path,
                                 struct atl_error *err)
{
    char *path = atl_arena_format(&worker->arena, "%s/.atoll-scratch-XXXXXX", folder);
    ATL_CLOSE_AT_EXIT int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a scratch file in '%s': %s", folder,
                        strerror(errno));
    compute_vm_note_scratch(worker, path);
    *ret_path = path;
    return ATL_OK;
}

static enum atl_code write_image(const char *path, uint64_t size_bytes, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0 || !compute_replica_image_write_empty(fd, size_bytes) || fsync(fd) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s': %s", path, strerror(errno));
    /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
    return ATL_OK;
}

/* Returns false if the overlay must lie on the root disk. */
static bool place_on_storage(struct compute_vm_task *worker, const char *name, uint64_t size_bytes,
                             struct compute_scratch *scratch)
{
    struct atl_error error = {.text = "the disk is not on a thin storage"};
    const bool is_placed =
        scratch->storage != NULL && compute_scratch_alloc(scratch, size_bytes, &error) == ATL_OK;
    compute_vm_note_scratch(worker, scratch->volid);
    if (!is_placed)
        compute_scratch_log_root_disk(&worker->guest, name, error.text);
    return is_placed;
}

enum atl_code compute_vm_create_overlay(struct compute_vm_task *worker, struct compute_vm_overlay *overlay,
                                        struct atl_error *err)
{
    struct compute_scratch scratch = {.guest = &worker->guest,
                                      .storage = overlay->scratch_storage,
                                      .prefers_device = true,
                                      .folder_fd = -1};
    struct compute_volume *volume = &overlay->image;
    const uint64_t size_bytes = overlay->info->size_bytes;
    struct stat about;
    overlay->is_on_root_disk =
        !place_on_storage(worker, volume->name, size_bytes + size_bytes / 256 + TABLES_BYTES, &scratch);
    volume->path = overlay->is_on_root_disk ? ROOT_FOLDER : scratch.path;
    overlay->is_file = overlay->is_on_root_disk || !scratch.is_device;
    if (overlay->is_file)
        ATL_TRY(create_file(worker, volume->path, &volume->path, err));
    ATL_CLOSE_AT_EXIT int direct = open(volume->path, O_RDONLY | O_DIRECT | O_CLOEXEC);
    volume->format = "qcow2";
    volume->no_direct = direct < 0;
    volume->block = stat(volume->path, &about) == 0 && S_ISBLK(about.st_mode);
    /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
    return write_image(volume->path, size_bytes, err);
}

/* --- the volumes --- */

static bool fills_root_disk(const struct compute_vm_live *live)
{
    struct statvfs space;
    for (size_t i = 0; i < live->overlay_count; i++)
        if (live->overlays[i].is_on_root_disk && statvfs(ROOT_FOLDER, &space) == 0)
            return compute_scratch_room((uint64_t)space.f_bavail * space.f_frsize,
                                        (uint64_t)space.f_blocks * space.f_frsize) == 0;
    return false;
}

static enum atl_code step_guest(const struct compute_vm_live *live, struct atl_error *err)
{
    compute_crash_at_step(live->worker->task, "vm-restore-pulling");
    if (!compute_vm_is_active(live->worker))
        return atl_fail(err, ATL_E_STATE, NULL, "the VM has stopped before the end of the restore");
    if (fills_root_disk(live))
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "the guest's writes fill the root disk; restore without live-restore");
    return live->step(live->user, err);
}

/* A file that stands for a device may lack fallocate(). */
static bool zero_range(int fd, uint64_t start, uint64_t end)
{
    static const uint8_t zeros[1 << 16];
    if (fallocate(fd, FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE, (off_t)start, (off_t)(end - start)) == 0)
        return true;
    for (uint64_t at = start; at < end; at += sizeof zeros)
        if (!atl_fs_write_at(fd, at, zeros, end - at < sizeof zeros ? (size_t)(end - at) : sizeof zeros))
            return false;
    return true;
}

/* The mover skips zeros. The allocation has not written them, because that would delay the start. */
static enum atl_code zero_volume(const struct compute_vm_live *live, const struct compute_vm_overlay *overlay,
                                 struct atl_error *err)
{
    const uint64_t size_bytes = overlay->info->size_bytes;
    ATL_CLOSE_AT_EXIT int fd = open(overlay->info->path, O_WRONLY | O_CLOEXEC);
    bool is_good = fd >= 0;
    for (uint64_t at = 0; is_good && at < size_bytes; at += ZERO_STEP_BYTES) {
        atl_task_progress(live->worker->task, (double)at / (double)size_bytes, "%s: zeroing",
                          overlay->image.name);
        ATL_TRY(step_guest(live, err));
        is_good = zero_range(fd, at, size_bytes - at < ZERO_STEP_BYTES ? size_bytes : at + ZERO_STEP_BYTES);
    }
    if (!is_good || fsync(fd) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot zero '%s': %s", overlay->info->volid, strerror(errno));
    /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
    return ATL_OK;
}

static enum atl_code restore_volumes(const struct compute_vm_live *live,
                                     const Atoll__Backup__V1__BackupPlace *place, struct atl_error *err)
{
    COMPUTE_VM_MOVER_AT_EXIT struct compute_vm_mover mover;
    compute_vm_mover_init(&mover, live->worker, "restore", place);
    pb_backup_image_job_set_limit_kib_s(mover.job, live->limit_bytes_s / 1024);
    for (size_t i = 0; i < live->overlay_count; i++) {
        const struct compute_vm_overlay *overlay = &live->overlays[i];
        if (overlay->scratch_storage == NULL)
            ATL_TRY(zero_volume(live, overlay, err));
        atl_task_log(live->worker->task, "%s: copying from %s", overlay->image.name, live->source);
        ATL_TRY(compute_vm_mover_open_image(
            &mover, compute_vm_mover_add_disk(&mover, overlay->image.name, overlay->backup_bytes),
            overlay->info->path, overlay->info->format, err));
    }
    if (live->overlay_count > 0)
        ATL_TRY(compute_vm_mover_start(&mover, err));
    while (mover.main.process != NULL) {
        ATL_TRY(step_guest(live, err));
        ATL_TRY(compute_vm_mover_step(&mover, err));
    }
    return compute_vm_mover_close_images(&mover, err);
}

static enum atl_code switch_disk(const struct compute_vm_live *live, const struct compute_vm_overlay *overlay,
                                 struct atl_error *err)
{
    struct compute_vm_task *worker = live->worker;
    const struct compute_volume_driver *driver = worker->driver->volumes;
    const char *name = overlay->image.name;
    auto request = pb_storage_path_request();
    struct compute_volume volume = {0};
    enum compute_bus bus = COMPUTE_IDE;
    uint32_t index = 0;
    char target[8];
    (void)compute_drive_name(name, &bus, &index);
    compute_disk_target(worker->file.main->config, bus, index, target);
    const struct compute_mirror mirror = {.target = target, .volume = &volume, .is_shallow = true};
    atl_task_log(worker->task, "%s: copying the guest's writes", name);
    request.volid = overlay->info->volid;
    pb_storage_path_request_set_for_qemu(&request, true);
    enum atl_code code = compute_vm_prepare_volume(worker, &request, true, &volume, err);
    if (code == ATL_OK)
        code = driver->mirror(worker->hypervisor, worker->spec->vmid, &mirror, err);
    for (double done = 0; code == ATL_OK && done < 1;) {
        atl_task_progress(worker->task, done, "%s: copying the guest's writes", name);
        code = step_guest(live, err);
        if (code == ATL_OK)
            code = driver->mirror_progress(worker->hypervisor, worker->spec->vmid, target, &done, err);
    }
    if (code == ATL_OK)
        code = compute_vm_end_mirror(worker, name, true, err);
    compute_crash_at_step(worker->task, "vm-restore-switched");
    return code;
}

enum atl_code compute_vm_leave_overlays(const struct compute_vm_live *live,
                                        const Atoll__Backup__V1__BackupPlace *place, struct atl_error *err)
{
    for (size_t i = 0; i < live->overlay_count; i++)
        if (live->overlays[i].is_file) /* QEMU has it open; now no power cut can leave it */
            (void)unlink(live->overlays[i].image.path);
    ATL_TRY(restore_volumes(live, place, err));
    for (size_t i = 0; i < live->overlay_count; i++)
        ATL_TRY(switch_disk(live, &live->overlays[i], err));
    return ATL_OK;
}
