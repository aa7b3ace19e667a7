/*
 * A live restore: the container starts as soon as its files exist, and atoll-lxc-files fills them
 * (ct/lxc-files/live.h). Before the start, the worker writes the new configuration with a journal, whose
 * repair stops the container and keeps the volumes that it has written to.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "atoll/backup/v1/files.msg.h"
#include "atoll/guest/v1/journal.msg.h"
#include "atoll/lxc/v1/files.msg.h"
#include "backup/ct_backup.h"
#include "core/ct/backup.h"
#include "core/ct/slots.h"
#include "core/ct/update.h"
#include "core/guest/cleanup.h"
#include "ct/helper/helper.h"
#include "guest/crash.h"
#include "io/fs.h"
#include "pure/base/number.h"

constexpr int TAR_MAGIC_OFFSET = 257;

/* --- the journal --- */

static bool is_new_container(const struct compute_ct_task *worker)
{
    return worker->spec->reserved != NULL;
}

static enum atl_code write_journal(struct compute_ct_task *worker, struct atl_error *err)
{
    Atoll__Guest__V1__Journal *journal =
        compute_op_new_journal(&worker->guest, &compute_ct_live_restore_operation);
    if (is_new_container(worker)) {
        pb_guest_journal_set_lock(journal, "create");
        journal->backup = worker->spec->create->ostemplate;
        return compute_ct_journal_write(worker, journal, err);
    }
    const struct atl_revision written = worker->guest.file.revision;
    ATL_TRY(compute_guest_read_file(&worker->guest, err));
    if (!atl_revision_equal(written, worker->guest.file.revision))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "CT %" PRIu32 " was changed during its restore",
                        worker->vmid);
    pb_guest_journal_set_previous(journal, (const uint8_t *)worker->guest.file.bytes,
                                  worker->guest.file.size);
    return compute_ct_journal_write(worker, journal, err);
}

/* backup may be NULL. */
static enum atl_code keep_new_container(struct compute_ct_task *worker, const char *backup,
                                        struct atl_error *err)
{
    Atoll__Lxc__V1__State *state = worker->doc.now->state;
    state->unfinished_restore = atl_arena_strdup(&worker->arena, backup ?: "a backup");
    state->has_unfinished_writes = state->unfinished_writes = true;
    worker->doc.now->config->has_protection =
        false; /* nobody could lift it, and it refuses the next restore */
    worker->doc.now->config->protection = false;
    atl_task_log(worker->task, "the container stays locked; repeat the restore with force, which keeps the "
                               "present volumes as unused ones");
    return compute_ct_write_lock(worker, "disk", err);
}

/* Gives the previous file the volumes on which the container has run, as unused ones. */
static enum atl_code keep_written_volumes(struct compute_ct_task *worker, struct compute_ct_doc *previous,
                                          struct atl_error *err)
{
    size_t count = 0;
    char *const *named = compute_ct_doc_volumes(previous, &count);
    for (const struct compute_ct_slot *slot =
             compute_ct_slots_mounted(worker->doc.now->config, &worker->arena);
         slot->name != NULL; slot++) {
        if (slot->repeated || compute_cleanup_keeps(named, count, *slot->volume))
            continue;
        if (!compute_ct_add_unused(previous->now->config, *slot->volume, &worker->arena))
            return atl_fail(err, ATL_E_LIMIT, NULL, "no unusedN is free for '%s'", *slot->volume);
        atl_task_log(worker->task,
                     "%s: '%s' stays as an unused volume, with all that the container has written",
                     slot->name, *slot->volume);
    }
    return ATL_OK;
}

static enum atl_code undo_restore(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    const ProtobufCBinaryData text = op->journal->previous;
    struct compute_ct_doc previous;
    ATL_TRY(worker->driver->stop(&worker->host, worker->vmid, err));
    worker->driver->clean(&worker->host, worker->vmid);
    if (!op->journal->has_previous)
        return keep_new_container(worker, op->journal->backup, err);
    ATL_TRY(compute_ct_doc_read(atl_arena_strndup(&worker->arena, (const char *)text.data, text.len),
                                text.len, &worker->arena, &previous, err));
    ATL_TRY(keep_written_volumes(worker, &previous, err));
    worker->doc = previous;
    ATL_TRY(compute_ct_write_config(worker, err));
    /* The previous file has a journal too, which removes its lock. */
    return compute_ct_journal_run(worker, err);
}

const struct compute_operation compute_ct_live_restore_operation = {
    .name = "liverestore", .lock = "disk", .settle = undo_restore, .unlocks_itself = true};

/* --- the restore --- */

static enum atl_code start_container(void *user, struct atl_error *err)
{
    struct compute_ct_task *worker = user;
    struct atl_error error = {0};
    ATL_TRY(write_journal(worker, err));
    compute_crash_at_step(worker->task, "ct-restore-starting");
    atl_task_log(worker->task, "the container starts now; if the restore fails, its changes are kept");
    worker->has_started_early = compute_ct_start_guest(worker, &error) == ATL_OK;
    if (!worker->has_started_early)
        atl_task_warn(worker->task, "%s", error.text); /* the worker tries again at the end */
    return ATL_OK;
}

static bool is_plain_tar(int fd)
{
    char magic[sizeof "ustar"] = "";
    return pread(fd, magic, sizeof magic - 1, TAR_MAGIC_OFFSET) > 0 && strcmp(magic, "ustar") == 0;
}

static bool has_file_handles(const char *folder)
{
    ATL_FREE_AT_EXIT struct file_handle *handle = atl_alloc0(sizeof *handle + MAX_HANDLE_SZ);
    int mount_id = 0;
    handle->handle_bytes = MAX_HANDLE_SZ;
    return name_to_handle_at(AT_FDCWD, folder, handle, &mount_id, AT_SYMLINK_FOLLOW) == 0;
}

/* Returns why the container must wait for all of its files, or NULL. */
static const char *find_obstacle(const Atoll__Lxc__V1__Config *config,
                                 const struct compute_ct_transfer *transfer)
{
    struct utsname host = {0};
    (void)uname(&host); /* cannot fail */
    if (transfer->job->place->repository == NULL && !is_plain_tar(transfer->archive_fd))
        return "a compressed archive can only be read from its beginning to its end";
    if (transfer->fanotify_fd < 0)
        return "the kernel does not offer the permission events of fanotify";
    for (size_t i = 0; i < transfer->spec->n_volume; i++) {
        const Atoll__Lxc__V1__Mount *mount = transfer->spec->volume[i]->mount;
        if (!mount->image && !has_file_handles(mount->source))
            return "the file system of a volume has no file handles";
    }
    return compute_ct_live_restore_obstacle(config, host.release);
}

/* The helper and the container mount each image at the same time. */
static enum atl_code attach_images(struct compute_ct_task *worker, const Atoll__Lxc__V1__FilesSpec *spec,
                                   struct atl_error *err)
{
    worker->loops = atl_arena_array(&worker->arena, struct compute_ct_loop, spec->n_volume);
    for (size_t i = 0; i < spec->n_volume; i++) {
        Atoll__Lxc__V1__Mount *mount = spec->volume[i]->mount;
        struct compute_ct_loop *loop = &worker->loops[worker->loop_count];
        struct stat info;
        if (!mount->image || (stat(mount->source, &info) == 0 && S_ISBLK(info.st_mode)))
            continue;
        loop->image = mount->source;
        loop->fd = compute_ct_loop_attach(loop->image, false, loop->device, sizeof loop->device, err);
        if (loop->fd < 0)
            return ATL_E_IO;
        mount->source = loop->device;
        worker->loop_count++;
    }
    return ATL_OK;
}

enum atl_code compute_ct_restore_live(struct compute_ct_task *worker, const Atoll__Lxc__V1__Config *checked,
                                      struct compute_ct_transfer *transfer, struct atl_error *err)
{
    /* A full queue would allow opens. Each entry is a blocked thread, so the container's limits bound it. */
    ATL_CLOSE_AT_EXIT int group = fanotify_init(FAN_CLASS_PRE_CONTENT | FAN_CLOEXEC | FAN_NONBLOCK |
                                                    FAN_UNLIMITED_QUEUE | FAN_UNLIMITED_MARKS,
                                                O_RDONLY | O_CLOEXEC);
    transfer->fanotify_fd = group;
    const char *obstacle = find_obstacle(checked, transfer);
    if (obstacle != NULL) {
        atl_task_log(worker->task, "the container starts after the restore, because %s", obstacle);
        return compute_ct_transfer_wait(worker, transfer, err);
    }
    pb_lxc_files_spec_set_live(transfer->spec, true);
    pb_lxc_files_spec_set_live_vmid(transfer->spec, worker->vmid);
    pb_backup_files_job_set_live(transfer->job, true);
    transfer->start = start_container;
    transfer->user = worker;
    enum atl_code code = attach_images(worker, transfer->spec, err);
    if (code == ATL_OK)
        code = compute_ct_transfer_wait(worker, transfer, err);
    while (worker->loop_count > 0)
        (void)close(worker->loops[--worker->loop_count].fd); /* the container's mount keeps the device */
    return code;
}
