/* The task that grows a disk of a VM. If it is killed, a second task completes it. */
#include <stdlib.h>
#include <string.h>

#include "core/vm/disk_source.h"
#include "core/vm/disks.h"
#include "guest/crash.h"
#include "operation/resize.h"
#include "pure/base/text.h"
#include "vm/bitmaps.h"
#include "vm/task.h"

struct resize_op {
    struct compute_resize resize;
    struct compute_vm_task *worker;
    Atoll__Qemu__V1__Drive *drive; /* NULL: the VM has no such disk */
};

static enum atl_code refuse_shrink(const Atoll__Qemu__V1__Work *spec, uint64_t now, struct atl_error *err)
{
    char current[24];
    compute_size_format(now, current, sizeof current);
    return atl_fail(err, ATL_E_INVALID, "size",
                    "shrinking disks is not supported: %s has size %s, and %s is less "
                    "(a number without K, M, G or T is bytes; a leading + adds to the size)",
                    spec->disk, current, spec->size);
}

static enum atl_code choose_size(struct compute_resize *resize, struct atl_error *err)
{
    const struct compute_vm_task *worker = ((struct resize_op *)resize)->worker;
    const uint64_t now = resize->info->size_bytes;
    const char *text = worker->spec->size;
    uint64_t size = 0;
    ATL_TRY(compute_size_parse(text[0] == '+' ? text + 1 : text, "size", &size, err));
    if (text[0] == '+')
        size += now;
    size = compute_disk_direct_size("raw", size);
    if (size < now)
        return refuse_shrink(worker->spec, now, err);
    resize->size_bytes = size;
    return ATL_OK;
}

static enum atl_code grow_volume(struct compute_vm_task *worker, char *volid,
                                 const Atoll__Storage__V1__VolumeInfo *info, uint64_t *size_bytes,
                                 struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    enum compute_bus bus = COMPUTE_IDE;
    uint32_t index = 0;
    char target[8];
    enum atl_code code = worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err);
    const bool is_open = state != COMPUTE_STOPPED && compute_drive_name(worker->spec->disk, &bus, &index);
    if (code == ATL_OK && (info->grows_outside || !is_open))
        code = compute_guest_resize_volume(&worker->guest, volid, is_open, size_bytes, err);
    if (code != ATL_OK || !is_open)
        return code;
    compute_disk_target(worker->file.main->config, bus, index, target);
    compute_vm_remove_invalid_bitmaps(worker);
    struct atl_error cause = {0};
    code = worker->driver->resize(worker->hypervisor, worker->spec->vmid, target, *size_bytes, &cause);
    if (code == ATL_OK || !info->grows_outside || strcmp(info->format, "raw") != 0)
        return code == ATL_OK ? code : atl_fail_as(err, code, NULL, cause.text, cause.coding);
    atl_task_warn(worker->task, "the volume has grown, but the guest sees that only after its next start: %s",
                  cause.text);
    return ATL_OK;
}

/* After an interruption, the storage may have grown a volume that the guest still sees with its old size. */
static enum atl_code set_size(struct compute_resize *resize, struct atl_error *err)
{
    struct compute_vm_task *worker = ((struct resize_op *)resize)->worker;
    Atoll__Qemu__V1__Drive *drive = ((struct resize_op *)resize)->drive;
    const Atoll__Storage__V1__VolumeInfo *info = resize->info;
    const uint64_t now_bytes = info->size_bytes;
    uint64_t size_bytes = resize->size_bytes;
    if (size_bytes > now_bytes || info->grows_outside)
        ATL_TRY(grow_volume(worker, drive->file, info, &size_bytes, err));
    compute_crash_at_step(worker->task, "vm-resize-grown");
    char text[24];
    compute_size_format(size_bytes > now_bytes ? size_bytes : now_bytes, text, sizeof text);
    drive->size = atl_arena_strdup(&worker->arena, text);
    size_t count = 0;
    const struct compute_drive *pending =
        compute_drives(worker->file.pending->config, &worker->arena, &count);
    for (size_t i = 0; i < count; i++)
        if (atl_text_is(pending[i].drive->file, drive->file))
            pending[i].drive->size = drive->size;
    atl_task_log(worker->task, "%s: size is now %s", worker->spec->disk, text);
    return compute_vm_write_config(worker, err);
}

static enum atl_code find_disk(struct compute_resize *resize, struct atl_error *err)
{
    struct compute_vm_task *worker = ((struct resize_op *)resize)->worker;
    const Atoll__Qemu__V1__Drive *drive = ((struct resize_op *)resize)->drive;
    if (drive == NULL)
        return atl_fail(err, ATL_E_ABSENT, "disk", ATL_CODED("no-such-disk", "disk '%s' does not exist"),
                        worker->spec->disk);
    if (compute_drive_is_cdrom(drive) || !compute_drive_has_volume(drive))
        return atl_fail(err, ATL_E_INVALID, "disk", "can't resize '%s': it is a CD drive or has no volume",
                        worker->spec->disk);
    if (compute_drive_is_content(drive))
        return atl_fail(err, ATL_E_INVALID, "disk", "can't resize '%s': the volume is not a guest disk",
                        worker->spec->disk);
    if (compute_volume_is_base(drive->file))
        return atl_fail(err, ATL_E_INVALID, "disk",
                        "can't resize '%s': it is the base volume of a template; resize the disk of a clone",
                        worker->spec->disk);
    return compute_vm_volume_info(worker, drive->file, &resize->info, err);
}

/* The note is "BYTES VOLUME". */
static enum atl_code write_note(struct compute_resize *resize, struct atl_error *err)
{
    const struct resize_op *op = (struct resize_op *)resize;
    const char *note =
        atl_arena_format(&op->worker->arena, "%" PRIu64 " %s", resize->size_bytes, op->drive->file);
    ATL_TRY(atl_task_write_note(op->worker->task, "size", note, err));
    compute_crash_at_step(op->worker->task, "vm-resize-noted");
    return ATL_OK;
}

/* Without the note, the interrupted task has changed nothing. */
static enum atl_code complete_resize(struct resize_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    char *volid = NULL;
    const char *note = atl_task_read_note(worker->task, worker->spec->upid, "size", &worker->arena);
    const uint64_t size_bytes = strtoull(note, &volid, 10);
    if (volid[0] == ' ' && op->drive != NULL && op->drive->file != NULL &&
        strcmp(op->drive->file, volid + 1) == 0)
        return compute_resize_complete(&op->resize, size_bytes, err);
    compute_guest_end_resize(&worker->guest);
    return ATL_OK;
}

enum atl_code compute_vm_task_resize(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    ATL_TRY(compute_vm_lock_for_change(&worker, err));
    static const struct compute_resize_hooks hooks = {
        .find = find_disk, .choose_size = choose_size, .record = write_note, .grow = set_size};
    struct resize_op op = {.resize = {.hooks = &hooks, .guest = &worker.guest},
                           .worker = &worker,
                           .drive = compute_drive_find(worker.file.main->config, worker.spec->disk)};
    return worker.spec->upid != NULL ? complete_resize(&op, err) : compute_resize_run(&op.resize, err);
}
