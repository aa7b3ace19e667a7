/*
 * The task that restores a VM. It is an operation (vm/volumes/operation.h) with the lock `restore`. It fills
 * new volumes, and then one write replaces the guest's file. A live restore writes the file before the guest
 * starts; the note "previous" then has the text that returns if the note "complete" is missing.
 *
 * With in-place or keep-writes, nothing returns: the file names incomplete volumes, and has the setting
 * `unfinished-restore` (core/guest/restore.h). The next restore needs only that file, and no notes.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "atoll/backup/v1/image.msg.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/storage/v1/volume.msg.h"
#include "backup/digest.h"
#include "backup/vm_backup.h"
#include "core/guest/restore.h"
#include "core/guest/reverts.h"
#include "core/vm/restore.h"
#include "guest/crash.h"
#include "guest/ha.h"
#include "guest/preview.h"
#include "guest/task_bin.h"
#include "io/fs.h"
#include "io/random.h"
#include "migration/move.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/firewall_path.h"
#include "pure/storage/volid.h"
#include "task/undone.h"
#include "tree/txn.h"
#include "vm/qmp.h"

struct restore_task {
    struct compute_vm_task worker;                   /* must be the first member */
    const Atoll__Storage__V1__VolumeInfo **in_place; /* NULL: all disks get new volumes */
    struct compute_vm_old_state old;
    struct atl_bin replaced; /* the entry of the guest that had the id */
    struct compute_vm_live_drives live;
};

static bool is_new_guest(const struct compute_vm_task *worker)
{
    return worker->spec->reserved != NULL;
}

static bool holds_reservation(const struct compute_vm_task *worker)
{
    return is_new_guest(worker) &&
           atl_revision_equal(worker->guest.file.revision, atl_revision_from_message(worker->spec->reserved));
}

static enum atl_code check_replaced(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    uint32_t vmid = worker->spec->vmid;
    if (is_new_guest(worker) && !holds_reservation(worker))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "VM %" PRIu32 " was changed while it was being created",
                        vmid);
    if (worker->file.main->config->protection && !worker->spec->restore->resumes)
        return atl_fail_for(err, ATL_REASON_GUEST_IS_PROTECTED, NULL,
                            "unable to restore VM %" PRIu32 " - protection mode enabled", vmid);
    if (compute_vm_is_active(worker))
        return atl_fail(err, ATL_E_STATE, NULL, "unable to restore VM %" PRIu32 " - the VM is running", vmid);
    const char **volumes = compute_file_volumes(&worker->file, vmid);
    enum atl_code code = ATL_OK;
    for (const char **volid = volumes; code == ATL_OK && *volid != NULL; volid++)
        code = compute_volume_is_base(*volid) ? compute_guest_check_no_clones(&worker->guest, *volid, err)
                                              : ATL_OK;
    const char *snapshots = compute_restore_list_snapshots(&worker->file);
    if (code == ATL_OK && snapshots[0] != '\0')
        code = compute_vm_write_note(worker, "snapshots", snapshots, err);
    return code == ATL_OK ? compute_vm_note_dropped(worker, volumes, err) : code;
}

static enum atl_code check_restore(struct compute_op *op, struct atl_error *err)
{
    struct restore_task *task = op->worker;
    struct compute_vm_task *worker = &task->worker;
    const Atoll__Qemu__V1__Restore *restore = worker->spec->restore;
    ATL_TRY(check_replaced(op, err));
    if (restore->resumes && !compute_restore_can_resume(&worker->file, restore->archive))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "VM %" PRIu32 " was changed since the request",
                        worker->spec->vmid);
    if (restore->resumes)
        return compute_unfinished_drives_read(&worker->file, restore, &task->live.names, err);
    if (compute_restore_passes_lock(worker->file.main->state->lock, NULL, true))
        ATL_TRY(compute_vm_write_note(worker, "old-lock", worker->file.main->state->lock, err));
    const bool was_unfinished = worker->file.main->state->unfinished_restore != NULL;
    if (restore->in_place)
        task->in_place = compute_vm_plan_in_place(worker, &task->old);
    if (task->in_place != NULL || was_unfinished)
        return ATL_OK;
    struct compute_bin_drop drop = {.volumes = compute_file_volumes(&worker->file, worker->spec->vmid),
                                    .before = worker->guest.file.bytes,
                                    .is_replaced = true,
                                    .name = worker->file.main->config->name};
    while (drop.volumes[drop.volume_count] != NULL)
        drop.volume_count++;
    return compute_bin_announce(&worker->guest, &drop, &task->replaced, err);
}

/* --- volumes --- */

/* format NULL: the storage's default. */
static enum atl_code create_volume(struct compute_vm_task *worker,
                                   const Atoll__Qemu__V1__RestoredDisk *restored, char *format,
                                   bool may_be_dirty, const Atoll__Storage__V1__VolumeInfo **ret_info,
                                   struct atl_error *err)
{
    struct compute_disk *disk = compute_disk_find(worker->spec->config, restored->drive, &worker->arena);
    auto request = pb_storage_alloc_request();
    const char *volid = NULL;
    char size[24];
    atl_assert(disk != NULL);
    request.format = format;
    request.storage = restored->storage;
    request.vmid = worker->spec->vmid;
    request.size_bytes = restored->size_bytes;
    pb_storage_alloc_request_set_purpose(&request, "images");
    pb_storage_alloc_request_set_may_be_dirty(&request, may_be_dirty);
    ATL_TRY(compute_vm_alloc_volume(worker, &request, 0, &volid, err));
    ATL_TRY(compute_guest_prepare_volume(&worker->guest, volid, NULL, ret_info, err));
    atl_task_log(worker->task, "%s: restoring to '%s'", disk->name, volid);
    compute_disk_set_volume(disk, volid, &worker->arena);
    compute_size_format((*ret_info)->size_bytes, size, sizeof size);
    if (disk->drive != NULL)
        disk->drive->size = atl_arena_strdup(&worker->arena, size);
    return ATL_OK;
}

static enum atl_code add_overlay(struct compute_vm_task *worker,
                                 const Atoll__Qemu__V1__RestoredDisk *restored,
                                 struct compute_vm_overlay *overlay, struct atl_error *err)
{
    (void)atl_copy(overlay->image.name, sizeof overlay->image.name,
                   restored->drive); /* a drive's name fits */
    overlay->backup_bytes = restored->size_bytes;
    ATL_TRY(compute_scratch_find_storage(&worker->guest, restored->storage, &overlay->scratch_storage, err));
    ATL_TRY(create_volume(worker, restored, NULL, overlay->scratch_storage == NULL, &overlay->info, err));
    return compute_vm_create_overlay(worker, overlay, err);
}

/* live: NULL, or the drives that get their data after the start. */
static enum atl_code add_volume(struct compute_vm_mover *mover, const Atoll__Qemu__V1__RestoredDisk *restored,
                                struct compute_vm_live_drives *live, struct atl_error *err)
{
    struct compute_vm_task *worker = mover->worker;
    const struct compute_disk *disk =
        compute_disk_find(worker->spec->config, restored->drive, &worker->arena);
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    atl_assert(disk != NULL);
    Atoll__Backup__V1__ImageDisk *image = compute_vm_mover_add_disk(mover, disk->name, restored->size_bytes);
    char *format = live != NULL ? compute_vm_offered_format(worker, restored->storage, "qcow2") : NULL;
    const enum compute_live_method method =
        live != NULL ? compute_live_method_of(disk, format != NULL) : COMPUTE_LIVE_BEFORE_START;
    const bool is_pulled = method == COMPUTE_LIVE_PULL;
    if (method == COMPUTE_LIVE_OVERLAY)
        return add_overlay(worker, restored, &live->overlays[live->overlay_count++], err);
    if (!is_pulled)
        format = compute_vm_offered_format(worker, restored->storage, restored->format);
    ATL_TRY(create_volume(worker, restored, format, false, &info, err));
    if (!is_pulled)
        return compute_vm_mover_open_image(mover, image, info->path, info->format, err);
    live->names = compute_list_add(live->names, disk->name, &worker->arena);
    return compute_vm_remove_preallocation(worker, info, err);
}

/* A disk that cannot become a base volume stays as it is. */
static void make_base_volumes(struct compute_vm_task *worker)
{
    const Atoll__Qemu__V1__Restore *restore = worker->spec->restore;
    for (size_t i = 0; worker->spec->config->template_ && i < restore->n_disk; i++) {
        struct compute_disk *disk =
            compute_disk_find(worker->spec->config, restore->disk[i]->drive, &worker->arena);
        const Atoll__Storage__V1__VolumeInfo *base = NULL;
        struct atl_error error = {0};
        if (compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Template, disk->volid,
                                      &base, &error) == ATL_OK)
            compute_disk_set_volume(disk, base->volid, &worker->arena);
        else
            atl_task_warn(worker->task, "%s cannot have linked clones: %s", disk->name, error.text);
    }
}

/* --- the files --- */

/* unfinished: NULL, or the drives that a later restore can complete. */
static enum atl_code replace_config(struct compute_vm_task *worker, const char *unfinished,
                                    struct atl_error *err)
{
    Atoll__Qemu__V1__Config *config = worker->spec->config;
    const Atoll__Qemu__V1__Config backed_up = *config;
    const char *version = compute_vm_qemu_version(worker);
    uint8_t random[COMPUTE_DEFAULTS_RANDOM];
    struct compute_file file;
    if (!atl_random_bytes(random, sizeof random))
        return atl_fail(err, ATL_E_IO, NULL, "the kernel gave no random bytes");
    compute_file_new(&worker->arena, &file);
    file.main->config = config;
    file.main->state->lock = worker->file.main->state->lock;
    if (unfinished != NULL) {
        file.main->state->unfinished_restore = worker->spec->restore->archive;
        file.main->unfinished_drives = compute_unfinished_drives_to_text(config, unfinished, &worker->arena);
    }
    const struct compute_defaults defaults = {
        .random = random, .now = (int64_t)time(NULL), .qemu_version = version ?: "0.0"};
    compute_fill_defaults(&file, &defaults);
    file.main->state->meta = worker->spec->restore->meta; /* its age decides on the hardware */
    config->boot = backed_up.boot;
    if (backed_up.vmgenid == NULL) /* the guest gets no new device */
        config->vmgenid = NULL;
    compute_restore_keep_volumes(worker->file.main->config, worker->spec->restore, worker->spec->vmid, &file);
    worker->file = file;
    compute_vm_log_ignored(worker, config);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_file_write(&file, &text);
    return compute_guest_write_with_identity(&worker->guest, text.data, worker->spec->restore->identity, err);
}

/* text: NULL removes the file. */
static void put_firewall(struct compute_vm_task *worker, const char *text)
{
    const char *path = atl_firewall_path(worker->spec->vmid, &worker->arena);
    struct atl_revision revision = {0};
    struct atl_error error = {0};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    txn.patient = true;
    if (text != NULL)
        atl_txn_put(&txn, path, text, strlen(text));
    else
        atl_txn_delete(&txn, path);
    if (atl_txn_send_wait(worker->bus, &txn, 0, &revision, &error) != ATL_OK)
        atl_task_warn_undone(worker->task, "cannot restore the firewall rules: %s", error.text);
}

static void write_firewall(struct compute_vm_task *worker)
{
    if (worker->spec->restore->firewall == NULL)
        return;
    atl_task_log(worker->task, "restoring the firewall rules and options of the backup");
    put_firewall(worker, worker->spec->restore->firewall);
}

/* These notes decide which volumes are freed, so they must survive a power loss. */
static enum atl_code write_durable_note(struct compute_vm_task *worker, const char *name, const char *text,
                                        struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open(atl_task_state_dir(worker->task), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ATL_TRY(compute_vm_write_note(worker, name, text, err));
    if (fd < 0 || syncfs(fd) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot save the state of the task: %s", strerror(errno));
    return ATL_OK;
}

/* --- old snapshots --- */

/* After a live restore, QEMU has the attached disks open. */
static enum atl_code delete_snapshot(struct compute_vm_task *worker, const struct compute_disk *disk,
                                     const char *name, struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    const char *node = NULL;
    ATL_TRY(compute_vm_volume_info(worker, disk->volid, &info, err));
    if (disk->role != COMPUTE_DISK_DATA || info->snapshots == NULL ||
        strcmp(info->snapshots, "internal") != 0 || worker->driver->qmp == NULL ||
        !compute_vm_is_active(worker))
        return compute_guest_snapshot_volume(&worker->guest, COMPUTE_VOLUME_DELETE_SNAPSHOT, disk->volid,
                                             name, err);
    ATL_TRY(compute_qmp_find_node(worker, disk->name, &node, err));
    return compute_qmp_run(worker, "blockdev-snapshot-delete-internal-sync",
                           COMPUTE_JSON({"device", .text = node}, {"name", .text = name}), err);
}

static const struct compute_disk *find_volume(struct compute_vm_task *worker, const char *volid)
{
    const struct compute_disk *disk = compute_disks(worker->file.main->config, &worker->arena);
    while (disk->name != NULL && !atl_volid_same(disk->volid, volid))
        disk++;
    return disk->name != NULL ? disk : NULL;
}

/* The restored file has no snapshots, so nothing else could remove them from the volumes that it keeps. */
static void delete_old_snapshots(struct compute_vm_task *worker)
{
    const struct compute_snapshots file = compute_file_snapshots(&worker->file);
    for (const char **line =
             compute_guest_split_lines(compute_vm_read_note(worker, "snapshots"), &worker->arena);
         *line != NULL; line++) {
        char *volid = atl_arena_strdup(&worker->arena, *line);
        const char *name = strsep(&volid, " ");
        const struct compute_disk *disk = volid != NULL ? find_volume(worker, volid) : NULL;
        struct atl_error error = {0};
        if (disk == NULL || compute_snapshots_find(&file, name) != NULL)
            continue;
        if (delete_snapshot(worker, disk, name, &error) == ATL_OK)
            atl_task_log(worker->task, "%s no longer has the old snapshot '%s'", disk->name, name);
        else
            atl_task_warn(worker->task, "%s: cannot remove the old snapshot '%s': %s", disk->name, name,
                          error.text);
    }
}

/* --- keep-writes --- */

static bool can_keep_writes(struct compute_vm_task *worker)
{
    const Atoll__Qemu__V1__Restore *restore = worker->spec->restore;
    for (size_t i = 0; i < restore->n_disk; i++) {
        const Atoll__Qemu__V1__RestoredDisk *restored = restore->disk[i];
        const char *obstacle = compute_keep_writes_obstacle(
            compute_disk_find(worker->spec->config, restored->drive, &worker->arena),
            compute_vm_offered_format(worker, restored->storage, "qcow2") != NULL);
        if (obstacle != NULL) {
            atl_task_log(worker->task,
                         "the VM starts after the whole restore, unless you give keep-writes=0; %s: %s",
                         restored->drive, obstacle);
            return false;
        }
    }
    return true;
}

/* From here on, no failure removes the guest or its volumes, unless the guest cannot even start. */
static enum atl_code keep_guest(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct restore_task *task = (const void *)worker;
    if (!worker->spec->restore->resumes)
        ATL_TRY(replace_config(worker, task->live.names, err));
    compute_crash_at_step(worker->task, "vm-restore-kept");
    write_firewall(worker);
    return ATL_OK;
}

/* Returns the present file with its identity, for the note with which settle_restore() undoes a restore. */
static const char *describe_previous(struct compute_vm_task *worker)
{
    ATL_BUF_AT_EXIT struct atl_buf previous = {0};
    compute_file_write(&worker->file, &previous);
    return atl_arena_strdup(&worker->arena,
                            atl_guest_identity_write(previous.data, compute_guest_identity(&worker->guest),
                                                     worker->spec->vmid, &worker->arena));
}

static enum atl_code restore_keeping(struct compute_vm_mover *mover, struct compute_vm_live_drives *drives,
                                     struct atl_error *err)
{
    struct compute_vm_task *worker = mover->worker;
    if (drives->overlay_count > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "a storage no longer offers qcow2; try again");
    const char *previous = !worker->spec->restore->resumes ? describe_previous(worker) : NULL;
    char *rules = NULL;
    ATL_TRY(compute_guest_read_firewall(&worker->guest, &rules, err));
    drives->before_start = keep_guest;
    const enum atl_code code = compute_vm_restore_live(mover, drives, err);
    /* A guest that never ran has nothing to keep, so the former guest returns. */
    if (code != ATL_OK && previous != NULL && !worker->may_have_run &&
        write_durable_note(worker, "previous", previous, NULL) == ATL_OK &&
        worker->spec->restore->firewall != NULL)
        put_firewall(worker, rules);
    ATL_TRY(code);
    compute_crash_at_step(worker->task, "vm-restore-pulled");
    ATL_TRY(compute_vm_read_config(worker, err));
    worker->file.main->state->unfinished_restore = worker->file.main->unfinished_drives = NULL;
    return compute_vm_write_config(worker, err);
}

/* QEMU copies only the clusters that an image lacks, so the backup never replaces a write or a discard of the
 * guest. */
static enum atl_code resume_restore(struct compute_vm_mover *mover, struct compute_vm_live_drives *drives,
                                    struct atl_error *err)
{
    const Atoll__Qemu__V1__Restore *restore = mover->worker->spec->restore;
    ATL_TRY(compute_vm_check_live_support(mover->worker, err));
    atl_task_log(mover->worker->task,
                 "continuing the interrupted restore, with the present settings of the VM");
    for (size_t i = 0; i < restore->n_disk; i++)
        if (compute_list_has(drives->names, restore->disk[i]->drive))
            (void)compute_vm_mover_add_disk(mover, restore->disk[i]->drive, restore->disk[i]->size_bytes);
    return restore_keeping(mover, drives, err);
}

static enum atl_code stop_unfinished(struct compute_vm_task *worker, struct atl_error *err)
{
    atl_task_log(worker->task, "the VM stays locked; repeat the restore to complete its disks");
    if (worker->file.main->unfinished_drives == NULL)
        return ATL_OK;
    /* Unlike the kill, this lets QEMU flush the disks. */
    (void)worker->driver->stop(worker->hypervisor, worker->spec->vmid, NULL);
    ATL_TRY(compute_vm_kill_qemu(worker, err));
    compute_vm_release_devices(worker);
    (void)unlink(compute_vm_socket_path(worker, "nbd-out.sock"));
    return ATL_OK;
}

/* --- the operation --- */

static bool can_run_live(struct compute_vm_task *worker, const Atoll__Backup__V1__BackupPlace *place)
{
    if (!worker->spec->restore->live || worker->spec->config->template_ || worker->driver->volumes == NULL)
        return false;
    if (place->repository != NULL || strcmp(place->format, "vma") == 0)
        return !worker->spec->restore->keeps_writes || can_keep_writes(worker);
    atl_task_log(worker->task, "a compressed archive can only be read from its beginning to its end, so the "
                               "VM starts after the whole archive has been read");
    return false;
}

static enum atl_code restore_running(struct compute_vm_mover *mover,
                                     const struct compute_vm_live_drives *drives, struct atl_error *err)
{
    struct compute_vm_task *worker = mover->worker;
    ATL_TRY(write_durable_note(worker, "previous", describe_previous(worker), err));
    ATL_TRY(replace_config(worker, NULL, err));
    ATL_TRY(compute_vm_restore_live(mover, drives, err));
    return write_durable_note(worker, "complete", "1", err);
}

static enum atl_code restore_stopped(struct compute_vm_mover *mover, struct atl_error *err)
{
    if (mover->job->contents->n_disk > 0 || mover->job->place->repository == NULL)
        ATL_TRY(compute_vm_mover_fill(mover, err));
    make_base_volumes(mover->worker);
    compute_crash_at_step(mover->worker->task, "vm-restore-filled");
    return replace_config(mover->worker, NULL, err);
}

static enum atl_code add_volumes(struct restore_task *task, struct compute_vm_mover *mover,
                                 struct atl_error *err)
{
    struct compute_vm_task *worker = &task->worker;
    const Atoll__Qemu__V1__Restore *restore = worker->spec->restore;
    struct compute_vm_created_volumes created = {0}; /* the operation frees them after a failure */
    const bool is_live = task->in_place == NULL && can_run_live(worker, mover->job->place);
    task->live.overlays = atl_arena_array(&worker->arena, struct compute_vm_overlay, restore->n_disk + 1);
    for (size_t i = 0; i < restore->n_disk; i++)
        if (task->in_place == NULL || task->in_place[i] == NULL)
            ATL_TRY(add_volume(mover, restore->disk[i], is_live ? &task->live : NULL, err));
    return compute_vm_create_volumes(worker, worker->spec->config, &created, err);
}

static enum atl_code restore_guest(struct compute_op *op, struct atl_error *err)
{
    struct restore_task *task = op->worker;
    struct compute_vm_task *worker = &task->worker;
    const Atoll__Qemu__V1__Restore *restore = worker->spec->restore;
    const Atoll__Backup__V1__BackupPlace *place = NULL;
    COMPUTE_VM_MOVER_AT_EXIT struct compute_vm_mover mover = {0};
    ATL_TRY(compute_backup_locate(worker->task, restore->archive, &worker->arena, &place, err));
    atl_task_log(worker->task, "restoring '%s'", place->volid);
    ATL_TRY(compute_archive_check_digest(worker->task, place, err));
    compute_vm_mover_init(&mover, worker, "restore", place);
    pb_backup_image_job_set_limit_kib_s(mover.job, worker->spec->operation->limit_kib_s);
    if (restore->resumes)
        return resume_restore(&mover, &task->live, err);
    for (size_t i = 0; i < restore->n_remark; i++)
        atl_task_log(worker->task, "%s", restore->remark[i]);
    if (task->in_place != NULL)
        ATL_TRY(compute_vm_restore_in_place(worker, place, task->in_place, &task->old, err));
    ATL_TRY(add_volumes(task, &mover, err));
    const bool runs = task->live.names[0] != '\0' || task->live.overlay_count > 0;
    if (runs && restore->keeps_writes)
        return restore_keeping(&mover, &task->live, err);
    ATL_TRY(runs ? restore_running(&mover, &task->live, err) : restore_stopped(&mover, err));
    write_firewall(worker);
    return ATL_OK;
}

static enum atl_code return_to_previous(struct compute_vm_task *worker, const char *previous,
                                        struct atl_error *err)
{
    const char *identity =
        atl_guest_identity_read(previous, strlen(previous), worker->spec->vmid, &worker->arena);
    ATL_TRY(compute_file_read(previous, strlen(previous), &worker->arena, &worker->file, err));
    return identity != NULL ? compute_guest_write_with_identity(&worker->guest, previous, identity, err)
                            : ATL_OK;
}

static enum atl_code settle_restore(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const char *previous = compute_vm_read_note(worker, "previous");
    enum atl_code code = ATL_OK;
    if (previous[0] != '\0' && compute_vm_read_note(worker, "complete")[0] == '\0') {
        code = compute_vm_kill_qemu(worker, err);
        compute_vm_release_devices(worker);
        (void)unlink(compute_vm_socket_path(worker, "nbd-out.sock"));
        if (code == ATL_OK)
            code = return_to_previous(worker, previous, err);
    }
    if (code != ATL_OK)
        return code;
    if (worker->file.main->state->unfinished_restore != NULL)
        ATL_TRY(stop_unfinished(worker, err));
    compute_vm_free_scratch(worker);
    delete_old_snapshots(worker);
    /* Only a restored file has `smbios1`. The agent removes a file with this lock if the task cannot. */
    if (is_new_guest(worker) && worker->file.main->config->smbios1 == NULL) {
        worker->file.main->state->lock = atl_arena_strdup(&worker->arena, "create");
        (void)compute_vm_write_note(worker, "given-up", "1", NULL);
    }
    return code;
}

/* Removes the file of a new guest if the restore has not begun, or if settle_restore() has given up. */
static void release_id(struct compute_vm_task *worker)
{
    struct atl_revision written = worker->guest.file.revision;
    bool is_given_up =
        atl_task_read_note(worker->task, atl_task_upid(worker->task), "given-up", &worker->arena)[0] != '\0';
    if (is_new_guest(worker) && compute_vm_read_config(worker, NULL) == ATL_OK &&
        (holds_reservation(worker) ||
         (is_given_up && compute_guest_lock_is(worker->file.main->state->lock, "create") &&
          atl_revision_equal(written, worker->guest.file.revision))))
        compute_guest_undo_create(&worker->guest, NULL, 0);
}

static enum atl_code start_restored(struct compute_vm_task *worker, struct atl_error *err)
{
    bool starts = worker->spec->start && !worker->file.main->config->template_;
    if (worker->spec->ha_managed) /* the HA manager starts it */
        return compute_ha_add(worker->task, &compute_vm_kind, worker->spec->vmid, starts, err);
    if (!starts || compute_vm_is_active(worker))
        return ATL_OK;
    worker->passes_lock = NULL;
    ATL_TRY(compute_vm_lock_guest(worker, err));
    return compute_vm_start_guest(worker, err);
}

static void restore_task_done(struct restore_task *task)
{
    compute_vm_task_done(&task->worker);
}

enum atl_code compute_vm_task_restore(struct atl_task *task, struct atl_error *err)
{
    static const struct compute_operation operation = {.name = "restore",
                                                       .lock = "restore",
                                                       .check = check_restore,
                                                       .work = restore_guest,
                                                       .settle = settle_restore,
                                                       .creates_volumes = true};
    ATL_CLEANUP(restore_task_done) struct restore_task state = {.live.names = ""};
    struct compute_vm_task *worker = &state.worker;
    ATL_TRY(compute_vm_task_init(worker, task, err));
    enum atl_code code = compute_vm_operate(worker, &operation, err);
    if (code == ATL_OK) /* otherwise the old file may still return, and the agent collects after that */
        compute_bin_collect(&worker->guest, &state.replaced);
    if (code == ATL_OK && worker->spec->upid == NULL)
        return start_restored(worker, err);
    release_id(worker);
    return code;
}

/* --- the preview --- */

/* True for a cloud-init drive if the restored file asks its storage for a new one. */
static bool is_regenerated(const struct atl_buf *file, const char *volid, struct atl_arena *arena)
{
    const char *request = atl_arena_format(arena, "%.*s:cloudinit", (int)strcspn(volid, ":"), volid);
    return strstr(volid, "-cloudinit") != NULL && atl_volid_named(file->data, file->length, request);
}

/* Leaves out the volumes that a restore in place overwrites, and those that the restored file names. */
static struct compute_bin_deletion foresee_dropped(struct compute_vm_task *worker,
                                                   const struct compute_file *restored, bool is_in_place)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const Atoll__Qemu__V1__Restore *restore = worker->spec->restore;
    compute_file_write(restored, &text);
    for (size_t i = 0; is_in_place && i < restore->n_disk; i++) {
        const struct compute_disk *disk =
            compute_disk_find(worker->file.main->config, restore->disk[i]->drive, &worker->arena);
        if (disk != NULL && disk->role == COMPUTE_DISK_DATA)
            atl_buf_printf(&text, "%s: %s\n", disk->name, disk->volid);
    }
    const char **volumes = compute_file_volumes(&worker->file, worker->spec->vmid);
    size_t count = 0;
    for (const char **volid = volumes; *volid != NULL; volid++)
        if (!atl_volid_named(text.data, text.length, *volid) &&
            !is_regenerated(&text, *volid, &worker->arena))
            volumes[count++] = *volid;
    return (struct compute_bin_deletion){.volumes = volumes, .volume_count = count};
}

enum atl_code compute_vm_preview_restore(struct atl_task *task, struct atl_error *err)
{
    static const struct compute_operation checks = {.name = "restore", .check = check_replaced};
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    struct compute_op op = compute_vm_op(&worker, &checks);
    const Atoll__Qemu__V1__Work *spec = worker.spec;
    ATL_TRY(compute_op_check(&op, err));
    if (spec->restore->resumes)
        return ATL_OK;

    const Atoll__Qemu__V1__Config *present = worker.file.main->config;
    const bool is_in_place =
        spec->restore->in_place &&
        compute_in_place_obstacle(&worker.file, spec->vmid, spec->config, spec->restore) == NULL;
    struct compute_file restored;
    compute_file_new(&worker.arena, &restored);
    restored.main->config = spec->config;
    compute_restore_keep_volumes(present, spec->restore, spec->vmid, &restored);
    const struct compute_reverts reverts = {
        .vmid = spec->vmid,
        .table = &atl_msg_qemu_v1_Config,
        .before = compute_reverts_texts(&atl_msg_qemu_v1_Config, &present->base, &worker.arena),
        .after = compute_reverts_texts(&atl_msg_qemu_v1_Config, &spec->config->base, &worker.arena),
        .replaces_volumes = true};
    const char *unfinished = worker.file.main->state->unfinished_restore != NULL ? "incomplete" : NULL;
    const struct compute_preview_loss loss = {.deletion = foresee_dropped(&worker, &restored, is_in_place),
                                              .snapshots = compute_file_snapshots(&worker.file),
                                              .is_replaced = true,
                                              .cause = is_in_place ? "in-place" : unfinished};
    return compute_preview_add_restore(&worker.guest, &loss, &reverts, spec->restore->firewall, spec->start,
                                       err);
}
