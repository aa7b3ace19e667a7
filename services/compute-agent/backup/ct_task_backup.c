/*
 * The task that backs up a container. It reads a stopped container directly, and a running one from a storage
 * snapshot or in two passes (ct/lxc-files/save.c). The operation of its journal cleans up in every case.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/ioprio.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "atoll/backup/v1/files.msg.h"
#include "atoll/guest/v1/journal.msg.h"
#include "atoll/lxc/v1/files.msg.h"
#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/storage/v1/volume.atl.h"
#include "backup/ct_backup.h"
#include "backup/digest.h"
#include "backup/scratch.h"
#include "core/ct/backup.h"
#include "core/ct/slots.h"
#include "guest/crash.h"
#include "guest/task_volumes.h"
#include "io/fs.h"
#include "pure/codec/guest_identity.h"
#include "task/undone.h"
#include "tree/txn.h"

constexpr int SETTLE_S = 1;
constexpr int IONICE_IDLE = 8;

#define UNLIMITED_BYTES (UINT64_C(1) << 40) /* stands for the size of a folder without a quota */

enum method { READ_STOPPED, READ_AFTER_STOP, READ_SNAPSHOT, READ_TWICE };

struct backup_op {
    struct compute_ct_task *worker;
    const Atoll__Backup__V1__GuestBackup *backup;
    struct compute_ct_transfer transfer;
    struct compute_archive archive;
    enum method method;
    const char *snapshot;
    struct compute_scratch scratch;
    uint64_t size_bytes;    /* of all volumes */
    int64_t settled_before; /* for a snapshot; see FilesSpec */
    bool has_root_file;     /* the root volume lies in a folder of a local storage */
    bool was_frozen;        /* by the user */
    bool has_paused;        /* the hook script has seen the pause */
    atl_ns frozen_at;
};

/* --- the plan --- */

static bool is_backed_up(const char *slot, void *user)
{
    const struct compute_ct_task *worker = user;
    return compute_ct_backup_includes(compute_ct_find_mp(worker->doc.now->config, slot));
}

static enum atl_code describe_guest(struct backup_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    auto contents = pb_backup_files_contents_new(&worker->arena);
    const enum atl_code code = compute_guest_read_firewall(&worker->guest, &contents->firewall, err);
    contents->config =
        atl_guest_identity_write(compute_ct_backup_config(&worker->doc),
                                 compute_guest_identity(&worker->guest), worker->vmid, &worker->arena);
    op->transfer.job->contents = contents;
    op->transfer.spec->config = contents->config;
    op->transfer.spec->firewall = contents->firewall;
    return code;
}

static void apply_options(struct backup_op *op)
{
    static const char *const standard[] = {"/tmp/?*", "/var/tmp/?*", "/var/run/?*pid"};
    const Atoll__Backup__V1__GuestBackup *backup = op->backup;
    struct atl_arena *arena = &op->worker->arena;
    Atoll__Lxc__V1__FilesSpec *spec = op->transfer.spec;
    Atoll__Backup__V1__FilesJob *job = op->transfer.job;
    spec->pxar = job->place->repository != NULL;
    spec->exclude = atl_arena_array(arena, char *, backup->n_exclude_path + ATL_COUNT(standard));
    for (size_t i = 0; i < ATL_COUNT(standard) && (!backup->has_stdexcludes || backup->stdexcludes); i++)
        spec->exclude[spec->n_exclude++] = atl_arena_strdup(arena, standard[i]);
    for (size_t i = 0; i < backup->n_exclude_path; i++)
        spec->exclude[spec->n_exclude++] = backup->exclude_path[i];
    pb_lxc_files_spec_set_limit_kib_s(spec, backup->bwlimit);
    pb_lxc_files_spec_set_entries_max(spec, spec->pxar ? backup->entries_max : 0);
    pb_backup_files_job_set_action(job, "backup");
    pb_backup_files_job_set_threads(job, backup->threads);
    pb_backup_files_job_set_read_all(job, backup->read_all);
    pb_backup_files_job_copy_change_detection(job, arena, backup->change_detection ?: "metadata");
    if (backup->has_ionice) /* the programs inherit it; only some schedulers use it */
        (void)syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0,
                      backup->ionice >= IONICE_IDLE ? IOPRIO_CLASS_IDLE << IOPRIO_CLASS_SHIFT
                                                    : IOPRIO_CLASS_BE << IOPRIO_CLASS_SHIFT | backup->ionice);
}

/*
 * Without reflinks, the snapshot of a folder creates, syncs and deletes a copy of each file. One scratch file
 * on the same file system takes as much space and far less time.
 */
static bool is_scratch_faster(const struct backup_op *op)
{
    const Atoll__Lxc__V1__FilesSpec *spec = op->transfer.spec;
    struct statfs system;
    struct stat root;
    struct stat volume;
    if (op->backup->tmpdir != NULL || stat(spec->volume[0]->mount->source, &root) != 0)
        return false;
    for (size_t i = 0; i < spec->n_volume; i++)
        if (stat(spec->volume[i]->mount->source, &volume) != 0 || !S_ISDIR(volume.st_mode) ||
            volume.st_dev != root.st_dev)
            return false;
    return statfs(spec->volume[0]->mount->source, &system) == 0 && system.f_type == EXT4_SUPER_MAGIC;
}

/*
 * A snapshot that copies the volume would read everything, and lose the ctimes of a folder's files. A native
 * one keeps the inode numbers and the ctimes, so an incremental backup still finds the unchanged files.
 */
static bool has_useful_snapshots(const struct backup_op *op, const Atoll__Storage__V1__VolumeInfo *info)
{
    const bool is_incremental =
        op->transfer.spec->pxar && strcmp(op->transfer.job->change_detection, "metadata") == 0;
    return info->snapshots != NULL && (!is_incremental || strcmp(info->snapshots, "native") == 0);
}

static void count_volume(struct backup_op *op, const Atoll__Storage__V1__VolumeInfo *info, bool is_root)
{
    if (is_root)
        op->has_root_file = !info->grows_outside && !info->shared;
    op->size_bytes += info->size_bytes != 0 ? info->size_bytes : UNLIMITED_BYTES;
    op->transfer.total_bytes += info->used_bytes;
}

static enum atl_code choose_method(struct backup_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    const Atoll__Lxc__V1__FilesSpec *spec = op->transfer.spec;
    bool takes_snapshot = strcmp(op->backup->mode, "snapshot") == 0;
    for (size_t i = 0; i < spec->n_volume; i++) {
        Atoll__Lxc__V1__Mount *mount = spec->volume[i]->mount;
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        const char *volume = compute_ct_slot_volume(&worker->doc, mount->slot);
        if (volume == NULL || volume[0] == '/')
            return atl_fail(err, ATL_E_STATE, NULL,
                            "rootfs is a path of the host, which backups do not include");
        ATL_TRY(
            compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path, volume, &info, err));
        takes_snapshot = takes_snapshot && has_useful_snapshots(op, info) && !info->holds_subvolumes;
        count_volume(op, info, i == 0);
        if (info->is_base)
            pb_lxc_mount_set_ro(mount, true);
        atl_task_log(worker->task, "including %s ('/%s')", mount->slot, spec->volume[i]->path);
    }
    for (size_t i = 0; i < spec->n_covered; i++)
        atl_task_log(worker->task, "excluding the mount point '/%s'", spec->covered[i]);
    if (!compute_ct_task_is_running(worker, worker->vmid))
        op->method = READ_STOPPED;
    else if (strcmp(op->backup->mode, "stop") == 0)
        op->method = READ_AFTER_STOP;
    else
        op->method = takes_snapshot && !is_scratch_faster(op) ? READ_SNAPSHOT : READ_TWICE;
    return ATL_OK;
}

static enum atl_code plan_backup(struct backup_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    const Atoll__Backup__V1__BackupPlace *place = NULL;
    enum atl_code code =
        compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&worker->doc), err);
    if (code == ATL_OK)
        code = compute_backup_plan(worker->task, op->backup, "lxc", &worker->arena, &place, err);
    worker->only_reads = true;
    if (code == ATL_OK)
        code = compute_ct_files_spec(worker, is_backed_up, worker, &op->transfer.spec, err);
    worker->only_reads = false;
    if (code != ATL_OK)
        return code;
    op->transfer.job = pb_backup_files_job_new(&worker->arena);
    op->transfer.job->place = atl_arena_copy(&worker->arena, place, sizeof *place);
    apply_options(op);
    code = describe_guest(op, err);
    if (code == ATL_OK)
        code = choose_method(op, err);
    if (code == ATL_OK && place->repository == NULL)
        code = compute_archive_open(worker->task, place->path, &op->archive, err);
    op->transfer.archive_fd = op->archive.fd;
    return code;
}

/* --- pauses --- */

static enum atl_code run_hook(const struct backup_op *op, const char *phase, struct atl_error *err)
{
    return op->has_paused ? ATL_OK : compute_backup_run_hook(op->worker->task, op->backup, phase, err);
}

/* A container may shut itself down at any time; its files then stand still too. */
static enum atl_code set_frozen(struct compute_ct_task *worker, bool frozen, struct atl_error *err)
{
    const enum atl_code code = frozen ? compute_ct_freeze_wait(worker, err)
                                      : worker->driver->freeze(&worker->host, worker->vmid, false, err);
    return code == ATL_OK || compute_ct_task_is_running(worker, worker->vmid) ? code : ATL_OK;
}

static enum atl_code pause_container(void *user, bool freeze, struct atl_error *err)
{
    struct backup_op *op = user;
    enum atl_code code = run_hook(op, freeze ? "pre-stop" : "pre-restart", err);
    if (freeze)
        op->frozen_at = atl_clock_monotonic();
    if (code == ATL_OK && (freeze || !op->was_frozen))
        code = set_frozen(op->worker, freeze, err);
    if (code != ATL_OK)
        return code;
    compute_crash_at_step(op->worker->task, freeze ? "ct-backup-frozen" : "ct-backup-thawed");
    if (freeze)
        return ATL_OK;
    atl_task_log(op->worker->task, "the container was frozen for %" PRId64 " ms",
                 (atl_clock_monotonic() - op->frozen_at) / ATL_MS);
    code = run_hook(op, "post-restart", err);
    op->has_paused = true;
    return code;
}

/* --- the methods --- */

static enum atl_code snapshot_volumes(struct compute_ct_task *worker, enum compute_volume_step step,
                                      const char *name, struct atl_error *err)
{
    const struct compute_ct_slot *slot = compute_ct_slots_mounted(worker->doc.now->config, &worker->arena);
    for (; slot->name != NULL; slot++)
        if (is_backed_up(slot->name, worker))
            ATL_TRY(compute_guest_snapshot_volume(&worker->guest, step, *slot->volume, name, err));
    return ATL_OK;
}

static enum atl_code read_from_snapshot(struct backup_op *op, struct atl_error *err)
{
    const Atoll__Lxc__V1__FilesSpec *spec = op->transfer.spec;
    for (size_t i = 0; i < spec->n_volume; i++) {
        Atoll__Lxc__V1__Mount *mount = spec->volume[i]->mount;
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        const char *volume = compute_ct_slot_volume(&op->worker->doc, mount->slot);
        ATL_TRY(compute_guest_prepare_volume(&op->worker->guest, volume, op->snapshot, &info, err));
        mount->source = info->path;
        if (info->grows_outside)
            pb_lxc_mount_set_ro(mount, true);
    }
    return ATL_OK;
}

/* A write through a memory mapping changes the ctime only if the page was clean. */
static enum atl_code sync_folders(const struct backup_op *op, struct atl_error *err)
{
    const Atoll__Lxc__V1__FilesSpec *spec = op->transfer.spec;
    for (size_t i = 0; spec->pxar && i < spec->n_volume; i++) {
        const Atoll__Lxc__V1__Mount *mount = spec->volume[i]->mount;
        ATL_CLOSE_AT_EXIT int fd = open(mount->source, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd >= 0 && syncfs(fd) != 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot write the cached data of %s: %s", mount->slot,
                            strerror(errno));
    }
    return ATL_OK;
}

static enum atl_code take_snapshot(struct backup_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    atl_task_log(worker->task, "taking the storage snapshot '%s'", op->snapshot);
    op->settled_before = atl_clock_wall_seconds() - SETTLE_S;
    enum atl_code code = compute_ct_quiesce_images(worker, is_backed_up, worker, COMPUTE_CT_SYNC, err);
    if (code == ATL_OK)
        code = sync_folders(op, err);
    if (code == ATL_OK)
        code = snapshot_volumes(worker, COMPUTE_VOLUME_DRAFT, op->snapshot, err);
    if (code == ATL_OK)
        code = pause_container(op, true, err);
    if (code == ATL_OK)
        code = compute_ct_quiesce_images(worker, is_backed_up, worker, COMPUTE_CT_HOLD, err);
    if (code == ATL_OK)
        code = snapshot_volumes(worker, COMPUTE_VOLUME_SNAPSHOT, op->snapshot, err);
    compute_crash_at_step(worker->task, "ct-backup-snapshot-taken");
    if (code == ATL_OK)
        code = compute_ct_quiesce_images(worker, is_backed_up, worker, COMPUTE_CT_RELEASE, err);
    if (code == ATL_OK)
        code = pause_container(op, false, err);
    return code == ATL_OK ? read_from_snapshot(op, err) : code;
}

/* The second pass may copy each file again. A scratch volume is too small to fill its thin storage. */
static enum atl_code open_scratch_on_storage(struct backup_op *op, struct atl_error *err)
{
    struct compute_guest_task *guest = &op->worker->guest;
    const Atoll__Storage__V1__CheckReply *status = NULL;
    const char *root = compute_ct_slot_volume(&op->worker->doc, "rootfs");
    uint64_t bytes = 2 * op->size_bytes;
    ATL_TRY(compute_scratch_find_storage(guest, root, &op->scratch.storage, err));
    if (op->scratch.storage != NULL)
        ATL_TRY(compute_guest_check_storage(guest, op->scratch.storage, NULL, &status, err));
    if (status == NULL) {
        compute_scratch_log_root_disk(guest, "rootfs", "the volume is not on a thin storage; set `tmpdir`");
        return compute_scratch_open(&op->scratch, bytes, err);
    }
    const uint64_t room = compute_scratch_room(status->avail_bytes, status->total_bytes) / 16 * 15;
    return compute_scratch_open(&op->scratch, bytes < room ? bytes : room, err);
}

/* By default the scratch space lies on the root volume's storage, like a snapshot. */
static enum atl_code open_scratch(struct backup_op *op, struct atl_error *err)
{
    const char *root = op->transfer.spec->volume[0]->mount->source;
    op->scratch.path = op->backup->tmpdir;
    if (op->scratch.path == NULL && op->has_root_file)
        op->scratch.path = atl_arena_strndup(&op->worker->arena, root, (size_t)(strrchr(root, '/') - root));
    return op->scratch.path != NULL ? compute_scratch_open(&op->scratch, 0, err)
                                    : open_scratch_on_storage(op, err);
}

static enum atl_code prepare_passes(struct backup_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    struct compute_ct_run run;
    if (!worker->driver->running(&worker->host, worker->vmid, &run))
        return atl_fail(err, ATL_E_STATE, NULL, "the container has stopped; start the backup again");
    atl_task_log(worker->task, "copying the changed files while the container runs");
    pb_lxc_files_spec_set_monitor(op->transfer.spec, run.monitor);
    op->transfer.spec->monitor_folder = compute_ct_folder(&worker->host, worker->vmid, &worker->arena);
    op->transfer.pause = pause_container;
    op->transfer.user = op;
    atl_close_ptr(&op->transfer.scratch_fd);
    op->transfer.scratch_fd = -1;
    if (op->scratch.folder_fd < 0)
        ATL_TRY(open_scratch(op, err));
    ATL_TRY(compute_scratch_create_file(&op->scratch, 0, &op->transfer.scratch_fd, err));
    /* A write sets the ctime when it begins. This short freeze waits for the writes that have begun. */
    ATL_TRY(set_frozen(worker, true, err));
    return !op->was_frozen ? set_frozen(worker, false, err) : ATL_OK;
}

static enum atl_code read_files(struct backup_op *op, struct atl_error *err)
{
    pb_lxc_files_spec_set_settled_before(op->transfer.spec, op->method == READ_SNAPSHOT
                                                                ? op->settled_before
                                                                : atl_clock_wall_seconds() - SETTLE_S);
    if (op->method == READ_TWICE)
        ATL_TRY(prepare_passes(op, err));
    return compute_ct_transfer_wait(op->worker, &op->transfer, err);
}

static enum atl_code write_backup(struct backup_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    const Atoll__Backup__V1__BackupPlace *place = op->transfer.job->place;
    struct atl_error error = {0};
    if (place->repository != NULL)
        atl_task_log(worker->task, "writing '%s'", place->volid);
    else
        compute_backup_log_archive(worker->task, place);
    const atl_ns started_at = atl_clock_monotonic();
    enum atl_code code = read_files(op, &error);
    if (code != ATL_OK && op->transfer.may_retry) {
        atl_task_warn(worker->task, "%s; reading all files", error.text);
        pb_backup_files_job_set_read_all(op->transfer.job, true);
        code = read_files(op, &error);
    }
    if (code != ATL_OK)
        return atl_fail_as(err, code, error.field, error.text, error.coding);
    compute_crash_at_step(worker->task, "ct-backup-written");
    if (place->repository == NULL) {
        ATL_TRY(compute_archive_commit(&op->archive, place->path, err));
        compute_archive_note_identity(worker->task, place->path, compute_guest_identity(&worker->guest));
    }
    compute_backup_log_figures(worker->task, place, place->repository == NULL ? op->archive.fd : -1,
                               op->transfer.read_bytes, started_at);
    return ATL_OK;
}

static enum atl_code run_method(struct backup_op *op, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    if (op->method == READ_SNAPSHOT)
        code = take_snapshot(op, err);
    if (op->method == READ_AFTER_STOP)
        code = run_hook(op, "pre-stop", err);
    if (op->method == READ_AFTER_STOP && code == ATL_OK) {
        atl_task_log(op->worker->task, "shutting down the container");
        atl_task_progress(op->worker->task, 0, COMPUTE_BACKUP_SHUTDOWN_TEXT);
        code = compute_ct_halt_guest(op->worker, false, err);
        atl_task_progress(op->worker->task, 0, "reading the files");
    }
    return code == ATL_OK ? write_backup(op, err) : code;
}

/* --- the end --- */

static enum atl_code end_backup(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    struct atl_error error = {0};
    const bool has_snapshot = op->snapname != NULL;
    const bool is_running = compute_ct_task_is_running(worker, worker->vmid);
    worker->to_the_end = true;
    if (is_running && has_snapshot &&
        compute_ct_quiesce_images(worker, is_backed_up, worker, COMPUTE_CT_RELEASE, &error) != ATL_OK)
        atl_task_warn(worker->task, "%s", error.text);
    if (is_running && op->journal->afterwards == ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__THAW &&
        set_frozen(worker, false, &error) != ATL_OK)
        atl_task_warn(worker->task, "%s", error.text);
    if (!is_running && op->journal->afterwards == ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__START &&
        compute_ct_start_guest(worker, &error) != ATL_OK)
        atl_task_warn_undone(worker->task, "cannot start the container again: %s", error.text);
    if (has_snapshot)
        ATL_TRY(compute_guest_stop_volume_jobs(&worker->guest, err));
    if (has_snapshot)
        ATL_TRY(snapshot_volumes(worker, COMPUTE_VOLUME_DELETE_SNAPSHOT, op->snapname, err));
    return compute_ct_write_lock(worker, NULL, err);
}

const struct compute_operation compute_ct_backup_operation = {
    .name = "backup", .lock = "backup", .settle = end_backup, .unlocks_itself = true};

static enum atl_code lock_container(struct backup_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    Atoll__Guest__V1__Journal *journal = compute_op_new_journal(&worker->guest, &compute_ct_backup_operation);
    op->was_frozen = op->method != READ_STOPPED && compute_ct_is_frozen(&worker->host, worker->vmid);
    if (op->method == READ_SNAPSHOT)
        op->snapshot = journal->snapname =
            atl_arena_format(&worker->arena, "vzdump_%" PRId64, atl_clock_wall_seconds());
    if (op->method == READ_AFTER_STOP)
        pb_guest_journal_set_afterwards(journal, ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__START);
    else if (op->method != READ_STOPPED && !op->was_frozen)
        pb_guest_journal_set_afterwards(journal, ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__THAW);
    return compute_ct_journal_write(worker, journal, err);
}

/* The backup is complete before the container restarts, so a failure of the hook script is only a warning. */
static void run_restart_hook(const struct backup_op *op, const char *phase)
{
    struct atl_error error = {0};
    if (op->method == READ_AFTER_STOP && run_hook(op, phase, &error) != ATL_OK)
        atl_task_warn(op->worker->task, "%s", error.text);
}

enum atl_code compute_ct_task_backup(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_open(&worker, task, err));
    struct backup_op op = {.worker = &worker,
                           .backup = worker.spec->backup,
                           .transfer.scratch_fd = -1,
                           .archive.fd = -1,
                           .scratch = {.guest = &worker.guest, .folder_fd = -1}};
    enum atl_code code = plan_backup(&op, err);
    if (code == ATL_OK)
        code = lock_container(&op, err);
    if (code == ATL_OK) {
        compute_crash_at_step(task, "ct-backup-locked");
        code = run_method(&op, err);
        run_restart_hook(&op, "pre-restart");
        compute_ct_journal_undo(&worker);
        run_restart_hook(&op, "post-restart");
        if (code == ATL_OK)
            compute_archive_note_digest(task, op.transfer.job->place);
    }
    compute_archive_close(&op.archive);
    atl_close_ptr(&op.transfer.scratch_fd);
    atl_close_ptr(&op.scratch.folder_fd);
    compute_scratch_free_volume(&worker.guest, op.scratch.volid);
    return code;
}
