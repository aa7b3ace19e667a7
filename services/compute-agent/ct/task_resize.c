/* The task that grows a volume of a container; see journal.h. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/guest/v1/journal.msg.h"
#include "core/ct/volume.h"
#include "ct/journal.h"
#include "guest/crash.h"
#include "operation/resize.h"
#include "pure/base/text.h"

struct resize_op {
    struct compute_resize resize;
    struct compute_ct_task *worker;
    const char *slot;
    char **volume, **size; /* in the settings */
    bool is_large_enough;  /* so only the setting changes */
};

static bool find_slot(Atoll__Lxc__V1__Config *config, struct resize_op *op)
{
    if (strcmp(op->slot, "rootfs") == 0 && config->rootfs != NULL) {
        op->volume = &config->rootfs->volume;
        op->size = &config->rootfs->size;
        return true;
    }
    for (size_t i = 0; i < config->n_mp; i++) {
        if (!atl_text_begins(op->slot, "mp") || strtoul(op->slot + 2, NULL, 10) != config->mp[i]->index)
            continue;
        op->volume = &config->mp[i]->value->volume;
        op->size = &config->mp[i]->value->size;
        return true;
    }
    return false;
}

static enum atl_code find_disk(struct compute_resize *resize, struct atl_error *err)
{
    struct resize_op *op = (struct resize_op *)resize;
    if (op->worker->doc.now->config->template_)
        return atl_fail(err, ATL_E_STATE, NULL, "the volumes of a template cannot be resized");
    if (!find_slot(op->worker->doc.now->config, op))
        return atl_fail(err, ATL_E_INVALID, "disk", "the container has no %s", op->slot);
    if (compute_ct_volume_kind(*op->volume) != COMPUTE_CT_VOLUME_EXISTING)
        return atl_fail(err, ATL_E_INVALID, "disk", "%s is a folder of the host, not a volume", op->slot);
    return compute_guest_prepare_volume(resize->guest, *op->volume, NULL, &resize->info, err);
}

/* An unfinished resize leaves an image that is larger than configured. */
static uint64_t size_before(const struct resize_op *op)
{
    uint64_t bytes = *op->size != NULL ? compute_ct_size_bytes(*op->size) : 0;
    return bytes == 0 || bytes > op->resize.info->size_bytes ? op->resize.info->size_bytes : bytes;
}

/* The storage-agent resizes devices and unused images. The image of a running container is extended in place.
 */
static enum atl_code grow_image(const struct resize_op *op, bool running, struct atl_error *err)
{
    uint64_t bytes = op->resize.size_bytes;
    if (running && !op->resize.info->grows_outside)
        return truncate(op->resize.info->path, (off_t)bytes) == 0
                   ? ATL_OK
                   : atl_fail(err, ATL_E_IO, NULL, "cannot grow '%s': %s", *op->volume, strerror(errno));
    return compute_guest_resize_volume(op->resize.guest, *op->volume, false, &bytes, err);
}

static enum atl_code grow_or_undo(const struct resize_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    const struct compute_ct_driver *driver = worker->driver;
    const char *path = op->resize.info->path;
    const bool running = compute_ct_task_is_running(worker, worker->vmid);
    struct atl_error undo = {0};
    if (strcmp(op->resize.info->format, "subvol") == 0) /* only its quota grows */
        return grow_image(op, running, err);
    if (driver->grow_check != NULL)
        ATL_TRY(driver->grow_check(path, op->resize.size_bytes - size_before(op), running, err));
    enum atl_code code = grow_image(op, running, err);
    compute_crash_at_step(worker->task, "ct-resize-image-grown");
    if (code == ATL_OK)
        code = driver->grow(&worker->host, worker->vmid, op->slot, path, running, err);
    if (code == ATL_OK || driver->grow_undo == NULL)
        return code;
    if (running || op->resize.info->grows_outside)
        atl_task_warn(
            worker->task,
            "the image may have grown; repeat the command to finish the resize, if need be after a shutdown");
    else if (driver->grow_undo(path, op->resize.info->size_bytes, &undo) != ATL_OK)
        atl_task_warn(worker->task, "the resize was not undone: %s; repeat the command to finish it",
                      undo.text);
    return code;
}

/* Unlocks the container also after a failure: the volume stays usable with its old size. */
static enum atl_code grow_and_unlock(struct compute_resize *resize, struct atl_error *err)
{
    const struct resize_op *op = (struct resize_op *)resize;
    struct compute_ct_task *worker = op->worker;
    const enum atl_code code = op->is_large_enough ? ATL_OK : grow_or_undo(op, err);
    compute_crash_at_step(worker->task, "ct-resize-grown");
    if (code == ATL_OK)
        *op->size = compute_ct_size_text(resize->size_bytes, &worker->arena);
    const enum atl_code written = compute_ct_write_lock(worker, NULL, code == ATL_OK ? err : NULL);
    return code == ATL_OK ? written : code;
}

static enum atl_code choose_size(struct compute_resize *resize, struct atl_error *err)
{
    struct resize_op *op = (struct resize_op *)resize;
    const char *size = op->worker->spec->resize->size;
    const uint64_t now_bytes = resize->info->size_bytes;
    if (now_bytes == 0 && strcmp(resize->info->format, "raw") != 0)
        return atl_fail(err, ATL_E_STATE, "disk", "%s is not an image and has no size limit", op->slot);
    /* The retry of a failed resize must not add to the image again. */
    ATL_TRY(compute_ct_resize_bytes(size, size[0] == '+' ? size_before(op) : now_bytes, &resize->size_bytes,
                                    err));
    if (resize->size_bytes < now_bytes) {
        resize->size_bytes = now_bytes;
        atl_task_warn(op->worker->task, "the volume already has %s; using that size",
                      compute_ct_size_text(now_bytes, &op->worker->arena));
    }
    op->is_large_enough = resize->size_bytes == size_before(op);
    return ATL_OK;
}

static enum atl_code write_journal(struct compute_resize *resize, struct atl_error *err)
{
    const struct resize_op *op = (struct resize_op *)resize;
    if (op->is_large_enough)
        return ATL_OK;
    Atoll__Guest__V1__Journal *journal = compute_op_new_journal(resize->guest, &compute_ct_resize_operation);
    pb_guest_journal_set_disk(journal, op->slot);
    pb_guest_journal_set_size_bytes(journal, resize->size_bytes);
    ATL_TRY(compute_ct_journal_write(op->worker, journal, err));
    compute_crash_at_step(op->worker->task, "ct-resize-locked");
    return ATL_OK;
}

static struct resize_op resize_op_of(struct compute_ct_task *worker, const char *slot)
{
    static const struct compute_resize_hooks hooks = {
        .find = find_disk, .choose_size = choose_size, .record = write_journal, .grow = grow_and_unlock};
    return (struct resize_op){
        .resize = {.hooks = &hooks, .guest = &worker->guest}, .worker = worker, .slot = slot};
}

static enum atl_code complete_resize(struct compute_op *op, struct atl_error *err)
{
    struct resize_op resize = resize_op_of(op->worker, op->disk);
    return compute_resize_complete(&resize.resize, op->journal->size_bytes, err);
}

const struct compute_operation compute_ct_resize_operation = {
    .name = "resize", .lock = "disk", .settle = complete_resize, .unlocks_itself = true};

enum atl_code compute_ct_task_resize(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_open(&worker, task, err));
    ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&worker.doc), err));
    struct resize_op op = resize_op_of(&worker, worker.spec->resize->disk);
    return compute_resize_run(&op.resize, err);
}
