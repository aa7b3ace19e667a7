/* The task that backs up one VM. It is an operation (vm/volumes/operation.h) with the lock `backup`. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "atoll/backup/v1/image.msg.h"
#include "backup/digest.h"
#include "backup/vm_backup.h"
#include "guest/crash.h"
#include "io/fs.h"
#include "pure/codec/guest_identity.h"
#include "task/undone.h"
#include "tree/txn.h"

constexpr int FIRMWARE_MAX = 64 << 20;
constexpr int DEFAULT_STOPWAIT_MINUTES = 10;

struct backup {
    struct compute_vm_task *worker;
    const Atoll__Backup__V1__GuestBackup *spec;
    const Atoll__Backup__V1__BackupPlace *place;
    struct compute_archive archive;
    struct compute_vm_mover mover;
    struct compute_vm_source sources[COMPUTE_VM_BACKUP_DISKS_MAX];
    size_t source_count;
    bool is_live;       /* QEMU has the disks open */
    bool has_shut_down; /* mode stop */
};

static void backup_done(struct backup *backup)
{
    compute_vm_mover_done(&backup->mover);
    compute_archive_close(&backup->archive);
    for (size_t i = 0; i < backup->source_count; i++)
        compute_vm_close_scratch(&backup->sources[i]);
}

static bool has_mode(const struct backup *backup, const char *mode)
{
    return strcmp(backup->spec->mode, mode) == 0;
}

static bool was_running(struct compute_vm_task *worker)
{
    return strcmp(compute_vm_read_note(worker, "state"), "running") == 0;
}

static enum atl_code run_hook(const struct backup *backup, const char *phase, struct atl_error *err)
{
    return compute_backup_run_hook(backup->worker->task, backup->spec, phase, err);
}

/* --- the contents --- */

static enum atl_code add_source(struct backup *backup, const struct compute_disk *disk, struct atl_error *err)
{
    struct compute_vm_task *worker = backup->worker;
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    if (backup->source_count == COMPUTE_VM_BACKUP_DISKS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the VM has too many disks");
    struct compute_vm_source *source = &backup->sources[backup->source_count++];
    *source = (struct compute_vm_source){.disk = disk,
                                         .path = disk->volid,
                                         .format = *disk->format ?: "raw",
                                         .image = compute_vm_mover_add_disk(&backup->mover, disk->name, 0),
                                         .scratch_fd = -1};
    enum atl_code code =
        disk->volid[0] != '/' ? compute_vm_volume_info(worker, disk->volid, &info, err) : ATL_OK;
    if (code == ATL_OK && info != NULL) {
        source->path = info->path;
        source->format = info->format;
        source->is_local = !info->shared && (info->kind == NULL || strcmp(info->kind, "file") == 0);
    }
    if (backup->place->repository != NULL && disk->drive != NULL && !disk->drive->ro &&
        !disk->drive->snapshot && info != NULL && !compute_volume_is_base(disk->volid))
        source->stem = compute_bitmap_stem(backup->spec->storage, backup->place, disk->name, &worker->arena);
    atl_task_log(worker->task, "include disk '%s' '%s'", disk->name, disk->volid);
    return code;
}

/* For a disk that the backup reads by its path. QEMU exports the others. */
static enum atl_code prepare_source(struct compute_vm_task *worker, const struct compute_vm_source *source,
                                    struct atl_error *err)
{
    const char *volid = source->disk->volid;
    return volid[0] != '/' ? compute_guest_prepare_source(&worker->guest, volid, err) : ATL_OK;
}

static enum atl_code collect_contents(struct backup *backup, struct atl_error *err)
{
    struct compute_vm_task *worker = backup->worker;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    enum atl_code code = compute_backup_write_config(&worker->file, &text, err);
    for (const struct compute_disk *disk = compute_disks(worker->file.main->config, &worker->arena);
         code == ATL_OK && disk->name != NULL; disk++) {
        if (compute_backup_includes(disk))
            code = add_source(backup, disk, err);
        else if (compute_disk_has_state(disk))
            atl_task_log(worker->task, "exclude disk '%s' '%s' (backup=0)", disk->name, disk->volid);
    }
    if (code != ATL_OK)
        return code;
    const char *settings = atl_guest_identity_write(text.data ?: "", compute_guest_identity(&worker->guest),
                                                    worker->spec->vmid, &worker->arena);
    ATL_BUF_AT_EXIT struct atl_buf maps = {0};
    for (size_t i = 0; i < backup->source_count; i++)
        compute_backup_write_map(backup->sources[i].disk, backup->sources[i].format, &maps);
    backup->mover.job->contents->config = atl_arena_format(&worker->arena, "%s%s", settings, maps.data ?: "");
    return compute_guest_read_firewall(&backup->worker->guest, &backup->mover.job->contents->firewall, err);
}

/* --- the moment of the backup --- */

static enum atl_code prepare_exports(struct backup *backup, struct atl_error *err)
{
    struct compute_vm_task *worker = backup->worker;
    ATL_TRY(compute_vm_export_begin(worker, err));
    for (size_t i = 0; i < backup->source_count; i++)
        if (backup->sources[i].disk->drive != NULL)
            ATL_TRY(compute_vm_export_find(worker, &backup->sources[i], err));
    return compute_vm_open_scratch(worker, backup->sources, backup->source_count, !was_running(worker), err);
}

static enum atl_code copy_firmware(struct backup *backup, const struct compute_vm_source *source,
                                   struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf content = {0};
    ATL_TRY(prepare_source(backup->worker, source, err));
    ATL_TRY(atl_fs_read(source->path, FIRMWARE_MAX, NULL, &content, err));
    ATL_CLOSE_AT_EXIT int fd = memfd_create(source->disk->name, MFD_CLOEXEC);
    source->image->size_bytes = compute_backup_firmware_size(source->disk->name, content.length);
    if (fd < 0 || !atl_write_all(fd, content.data, content.length) ||
        ftruncate(fd, (off_t)source->image->size_bytes) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot copy %s: %s", source->disk->name, strerror(errno));
    pb_backup_image_disk_set_fd(source->image, compute_vm_mover_pass(&backup->mover, ATL_STEAL_FD(fd)));
    return ATL_OK;
}

static enum atl_code hold_guest(const struct backup *backup, struct atl_error *err)
{
    struct compute_vm_task *worker = backup->worker;
    const Atoll__Qemu__V1__AgentOptions *agent = worker->file.main->config->agent;
    if (!was_running(worker) || backup->has_shut_down)
        return ATL_OK;
    bool freezes =
        has_mode(backup, "snapshot") && agent != NULL && (!agent->has_freeze_fs || agent->freeze_fs);
    enum atl_code code = freezes ? compute_vm_freeze(worker, err) : ATL_OK;
    compute_crash_at_step(worker->task, "vm-backup-frozen");
    return code == ATL_OK ? worker->driver->suspend(worker->hypervisor, worker->spec->vmid, err) : code;
}

static enum atl_code release_guest(const struct backup *backup, struct atl_error *err)
{
    ATL_TRY(compute_vm_thaw(backup->worker, err));
    ATL_TRY(compute_vm_write_note(backup->worker, "frozen", "", err));
    return compute_vm_write_note(backup->worker, "restart", "", err);
}

static enum atl_code capture_running(struct backup *backup, struct atl_error *err)
{
    bool is_snapshot = has_mode(backup, "snapshot"); /* then no script runs while the guest is paused */
    ATL_TRY(prepare_exports(backup, err));
    ATL_TRY(hold_guest(backup, err));
    for (size_t i = 0; i < backup->source_count; i++) {
        struct compute_vm_source *source = &backup->sources[i];
        if (source->node != NULL)
            ATL_TRY(compute_vm_export_add(backup->worker, source, err));
        else
            ATL_TRY(copy_firmware(backup, source, err));
    }
    if (!is_snapshot)
        ATL_TRY(run_hook(backup, "pre-restart", err));
    ATL_TRY(release_guest(backup, err));
    if (is_snapshot)
        ATL_TRY(run_hook(backup, "pre-restart", err));
    ATL_TRY(run_hook(backup, "post-restart", err));
    for (size_t i = 0; i < backup->source_count; i++)
        if (backup->sources[i].node != NULL)
            ATL_TRY(compute_vm_export_connect(&backup->mover, &backup->sources[i], err));
    return ATL_OK;
}

static enum atl_code open_stopped(struct backup *backup, struct compute_vm_source *source,
                                  struct atl_error *err)
{
    const bool is_raw = strcmp(source->format, "raw") == 0;
    if (is_raw && strcmp(source->disk->name, "tpmstate0") == 0)
        return copy_firmware(backup, source, err);
    ATL_TRY(prepare_source(backup->worker, source, err));
    if (!is_raw)
        ATL_TRY(compute_vm_inspect_image(backup->worker, source, err));
    return compute_vm_mover_open_image(&backup->mover, source->image, source->path, source->format, err);
}

static enum atl_code capture_stopped(struct backup *backup, struct atl_error *err)
{
    ATL_TRY(run_hook(backup, "pre-restart", err));
    if (backup->has_shut_down) /* a simulated guest */
        ATL_TRY(backup->worker->driver->resume(backup->worker->hypervisor, backup->worker->spec->vmid, err));
    ATL_TRY(run_hook(backup, "post-restart", err));
    for (size_t i = 0; i < backup->source_count; i++)
        ATL_TRY(open_stopped(backup, &backup->sources[i], err));
    return ATL_OK;
}

/* Mode stop: the guest starts again at once, paused, and boots as soon as the exports exist. */
static enum atl_code restart_paused(struct backup *backup, struct atl_error *err)
{
    struct compute_vm_task *worker = backup->worker;
    int64_t minutes =
        backup->spec->has_stopwait_minutes ? backup->spec->stopwait_minutes : DEFAULT_STOPWAIT_MINUTES;
    ATL_TRY(compute_vm_write_note(worker, "restart", "1", err));
    atl_task_progress(worker->task, 0, COMPUTE_BACKUP_SHUTDOWN_TEXT);
    enum atl_code code = compute_vm_shut_down(worker, minutes * 60, err);
    atl_task_progress(worker->task, 0, "opening the disks");
    if (code != ATL_OK)
        return code;
    compute_crash_at_step(worker->task, "vm-backup-stopped");
    backup->has_shut_down = worker->starts_paused = true;
    code = compute_vm_start_guest(worker, err);
    worker->starts_paused = false;
    return code;
}

/* --- the operation --- */

static enum atl_code open_target(struct backup *backup, struct atl_error *err)
{
    struct compute_vm_task *worker = backup->worker;
    const Atoll__Backup__V1__GuestBackup *spec = backup->spec;
    ATL_TRY(compute_backup_plan(worker->task, spec, "qemu", &worker->arena, &backup->place, err));
    compute_vm_mover_init(&backup->mover, worker, "backup", backup->place);
    pb_backup_image_job_set_read_all(backup->mover.job, backup->spec->read_all);
    Atoll__Backup__V1__ImageJob *job = backup->mover.job;
    pb_backup_image_job_set_limit_kib_s(job, spec->bwlimit);
    pb_backup_image_job_set_threads(job, spec->threads);
    /* More workers than cores only cost memory. */
    long cores = sysconf(_SC_NPROCESSORS_ONLN);
    pb_backup_image_job_set_workers(job, spec->max_workers < 2 * cores ? spec->max_workers : 0);
    job->has_ionice = spec->has_ionice;
    job->ionice = spec->ionice;
    if (backup->place->repository != NULL)
        return ATL_OK;
    compute_backup_log_archive(worker->task, backup->place);
    enum atl_code code = compute_archive_open(worker->task, backup->place->path, &backup->archive, err);
    int fd = code == ATL_OK ? fcntl(backup->archive.fd, F_DUPFD_CLOEXEC, 0) : -1;
    if (fd >= 0)
        (void)compute_vm_mover_pass(&backup->mover, fd); /* the first descriptor */
    else if (code == ATL_OK)
        code = atl_fail(err, ATL_E_IO, NULL, "cannot pass the archive: %s", strerror(errno));
    return code;
}

static enum atl_code transfer(struct backup *backup, struct atl_error *err)
{
    struct compute_vm_mover *mover = &backup->mover;
    const atl_ns started_at = atl_clock_monotonic();
    ATL_TRY(compute_vm_mover_start(mover, err));
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && mover->main.process != NULL) {
        code = compute_vm_mover_step(mover, err);
        for (size_t i = 0; code == ATL_OK && mover->main.process != NULL && i < backup->source_count; i++)
            code = compute_vm_check_scratch(&backup->sources[i], err);
        compute_crash_at_step(backup->worker->task, "vm-backup-moving");
    }
    if (code == ATL_OK)
        code = compute_vm_mover_close_images(mover, err);
    if (code == ATL_OK && backup->place->repository == NULL)
        code = compute_archive_commit(&backup->archive, backup->place->path, err);
    if (code == ATL_OK && backup->place->repository == NULL)
        compute_archive_note_identity(backup->worker->task, backup->place->path,
                                      compute_guest_identity(&backup->worker->guest));
    ATL_TRY(code);
    compute_backup_log_figures(backup->worker->task, backup->place, backup->archive.fd, mover->read_bytes,
                               started_at);
    compute_archive_note_digest(backup->worker->task, backup->place);
    return ATL_OK;
}

static enum atl_code back_up(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    ATL_CLEANUP(backup_done)
    struct backup backup = {.worker = worker, .spec = worker->spec->backup, .archive = {.fd = -1}};
    ATL_TRY(open_target(&backup, err));
    ATL_TRY(run_hook(&backup, "pre-stop", err));
    if (has_mode(&backup, "stop") && was_running(worker))
        ATL_TRY(restart_paused(&backup, err));
    ATL_TRY(collect_contents(&backup, err));
    backup.is_live = worker->driver->volumes != NULL && compute_vm_is_active(worker);
    if (backup.is_live)
        ATL_TRY(capture_running(&backup, err));
    else
        ATL_TRY(capture_stopped(&backup, err));
    ATL_TRY(transfer(&backup, err));
    for (const struct compute_vm_source *at = backup.sources; at < backup.sources + backup.source_count; at++)
        if (!backup.is_live && at->stem != NULL && strcmp(at->format, "qcow2") == 0)
            compute_vm_renew_bitmap(worker, at);
    if (backup.place->repository != NULL)
        atl_task_log(worker->task, "created '%s'", backup.place->volid);
    (void)compute_vm_write_note(worker, "complete", "1", NULL); /* without it, the next backup reads all */
    return ATL_OK;
}

static enum atl_code settle_guest(struct compute_vm_task *worker, struct atl_error *err)
{
    struct atl_error error = {0};
    enum atl_code code = ATL_OK;
    if (!compute_vm_is_active(worker)) {
        if (compute_vm_read_note(worker, "restart")[0] != '\0' &&
            compute_vm_start_guest(worker, &error) != ATL_OK)
            atl_task_warn_undone(worker->task, "cannot start the guest again: %s", error.text);
        return ATL_OK;
    }
    if (worker->driver->volumes != NULL)
        code = compute_vm_export_end(worker, compute_vm_read_note(worker, "complete")[0] != '\0', err);
    enum atl_code thawed = compute_vm_thaw(worker, code == ATL_OK ? err : NULL);
    if (!compute_vm_is_active(worker)) /* it has just stopped */
        return ATL_OK;
    if (code == ATL_OK && worker->driver->volumes != NULL)
        compute_vm_export_close_files(worker);
    return code == ATL_OK ? thawed : code;
}

static enum atl_code settle_backup(struct compute_op *op, struct atl_error *err)
{
    ATL_TRY(settle_guest(op->worker, err));
    compute_vm_free_scratch(op->worker);
    return ATL_OK;
}

static enum atl_code check_backup(struct compute_op *op, struct atl_error *)
{
    struct compute_vm_task *worker = op->worker;
    const char *state = compute_vm_read_note(worker, "state");
    atl_task_log(worker->task, "the VM is %s; mode: %s", state[0] != '\0' ? state : "stopped",
                 worker->spec->backup->mode);
    return ATL_OK;
}

enum atl_code compute_vm_task_backup(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    const struct compute_operation operation = {
        .name = "backup", .lock = "backup", .check = check_backup, .work = back_up, .settle = settle_backup};
    return compute_vm_operate(&worker, &operation, err);
}
