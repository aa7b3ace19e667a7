/* Tasks that move a disk to another storage or format, or give it to another VM. */
#include <stdlib.h>
#include <string.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/vm/disk_source.h"
#include "guest/crash.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"
#include "vm/volumes/journal.h"

static struct compute_disk *find_disk(struct compute_vm_task *worker)
{
    return compute_disk_find(worker->file.main->config, worker->spec->disk, &worker->arena);
}

static bool is_in_use(struct compute_vm_task *worker, const struct compute_disk *disk)
{
    return disk->role != COMPUTE_DISK_UNUSED && compute_vm_is_active(worker);
}

static enum atl_code fail_absent(const struct compute_vm_task *worker, struct atl_error *err)
{
    return atl_fail(err, ATL_E_ABSENT, "disk", ATL_CODED("no-such-disk", "disk '%s' does not exist"),
                    worker->spec->disk);
}

/* --- to another storage --- */

static enum atl_code check_move(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const Atoll__Qemu__V1__Operation *move = worker->spec->operation;
    const struct compute_disk *disk = find_disk(worker);
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    if (disk == NULL)
        return fail_absent(worker, err);

    const bool deletes = move->delete_source && !atl_volid_is_lun(disk->volid);
    ATL_TRY(compute_disk_check_move(&worker->file, worker->spec->vmid, disk, deletes, err));
    ATL_TRY(compute_vm_volume_info(worker, disk->volid, &info, err));
    if (deletes)
        ATL_TRY(compute_guest_check_no_clones(&worker->guest, disk->volid, err));

    const char *prefix = atl_arena_format(&worker->arena, "%s:", worker->spec->storage);
    if (atl_text_begins(disk->volid, prefix) && info->parent == NULL &&
        (move->format == NULL || strcmp(move->format, info->format) == 0))
        return compute_disk_refuse_same_place(err);
    if (is_in_use(worker, disk) && disk->role == COMPUTE_DISK_FIRMWARE)
        return atl_fail(err, ATL_E_STATE, "disk", "%s cannot move while the guest runs", disk->name);

    if (is_in_use(worker, disk))
        ATL_TRY(compute_vm_check_live_support(worker, err));
    if (deletes)
        ATL_TRY(compute_vm_note_dropped(worker, (const char *const[]){disk->volid, NULL}, err));
    return ATL_OK;
}

static enum atl_code commit_move(struct compute_op *op, const char *volid, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    struct compute_disk *disk = find_disk(worker);
    if (disk == NULL)
        return fail_absent(worker, err);

    const char *old = disk->volid;
    compute_disk_set_volume(disk, volid, &worker->arena);
    if (atl_volid_is_lun(old))
        atl_task_log(worker->task, "%s: the LUN '%s' keeps its data; remove it on the server", disk->name,
                     old);
    else if (!worker->spec->operation->delete_source)
        compute_unused_add(worker->file.main->config, old, &worker->arena);
    atl_task_log(worker->task, "%s: the volume is now '%s'", disk->name, volid);
    return compute_vm_write_config(worker, err);
}

static enum atl_code mirror_disk(struct compute_vm_task *worker, const struct compute_disk *disk,
                                 const Atoll__Storage__V1__CopyVolumeRequest *request, const char **ret_volid,
                                 struct atl_error *err)
{
    enum atl_code code = compute_vm_start_mirror(worker, disk, request, ret_volid, err);
    compute_crash_at_step(worker->task, "vm-move-mirroring");
    if (code == ATL_OK)
        code = compute_vm_wait_for_mirror(worker, disk->name, err);
    if (code == ATL_OK)
        code = compute_vm_journal_note(worker, "pivot", *ret_volid, err);
    return code == ATL_OK ? compute_vm_end_mirror(worker, disk->name, true, err) : code;
}

static enum atl_code copy_disk(struct compute_op *op, Atoll__Storage__V1__CopyVolumeRequest *request,
                               const char **ret_volid, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const struct compute_disk *disk = find_disk(worker);
    const Atoll__Storage__V1__VolumeInfo *base = NULL;
    request->volid = *disk->file;
    if (disk->role == COMPUTE_DISK_FIRMWARE) /* libvirt and swtpm read only raw files */
        pb_storage_copy_volume_request_set_format(request, "raw");
    pb_storage_copy_volume_request_set_purpose(request, "images");
    if (is_in_use(worker, disk))
        ATL_TRY(mirror_disk(worker, disk, request, ret_volid, err));
    else
        ATL_TRY(compute_guest_copy_volume(&worker->guest, request, ret_volid, err));
    if (!worker->file.main->config->template_ || disk->role == COMPUTE_DISK_UNUSED)
        return ATL_OK;

    ATL_TRY(compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Template, *ret_volid, &base,
                                      err));
    *ret_volid = base->volid;
    return ATL_OK;
}

/* Completes or undoes a move. It asks QEMU, which alone knows whether it has switched to the new volume. */
static enum atl_code settle_move(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const char *volid = compute_vm_read_note(worker, "pivot");
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    struct atl_xml *domain = NULL;
    ATL_TRY(compute_vm_cancel_mirrors(worker, err));
    if (volid[0] == '\0' || atl_volid_named(worker->guest.file.bytes, worker->guest.file.size, volid))
        return ATL_OK;

    enum atl_code code =
        compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path, volid, &info, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;

    code = compute_vm_read_domain(worker, &domain, err);
    if (code == ATL_OK)
        return compute_domain_names_volume(domain, volid, info->path) ? commit_move(op, volid, err) : ATL_OK;
    if (code != ATL_E_ABSENT)
        return code;

    atl_task_warn(worker->task, "the guest stopped during the switch; '%s' may have newer data and is kept",
                  volid);
    compute_unused_add(worker->file.main->config, volid, &worker->arena);
    return compute_vm_write_config(worker, err);
}

static void set_volume(struct compute_op *op, const struct compute_op_volume *volume, const char *volid)
{
    compute_disk_set_volume(volume->setting, volid, op->guest->arena);
}

static void set_template(struct compute_op *op)
{
    const struct compute_vm_task *worker = op->worker;
    worker->file.main->config->has_template_ = worker->file.main->config->template_ = true;
}

const struct compute_volume_hooks compute_vm_volume_hooks = {.check_template = compute_vm_check_template,
                                                             .keeps_plain_volumes = true,
                                                             .set_volume = set_volume,
                                                             .set_template = set_template,
                                                             .check_move = check_move,
                                                             .copy = copy_disk,
                                                             .commit_move = commit_move,
                                                             .settle_move = settle_move};

/* --- to another guest --- */

/* Locks the other guest and adds the disk to its file, in memory. */
static enum atl_code add_to_target(struct compute_vm_task *worker, struct compute_guest_task *target,
                                   const char *volid, struct atl_buf *out, struct atl_error *err)
{
    const Atoll__Qemu__V1__Operation *move = worker->spec->operation;
    const char *name = move->target_disk ?: worker->spec->disk;
    enum compute_state state = COMPUTE_STOPPED;
    struct compute_file file;
    char digest[ATL_DIGEST_SIZE];
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    ATL_TRY(compute_vm_volume_info(worker, find_disk(worker)->volid, &info, err));
    ATL_TRY(compute_guest_read_file(target, err));
    ATL_TRY(compute_file_read(target->file.bytes, target->file.size, &worker->arena, &file, err));
    atl_digest(target->file.bytes, target->file.size, digest);
    ATL_TRY(atl_digest_check(digest, move->target_digest, err));
    ATL_TRY(compute_guest_check_unlocked(&compute_vm_kind, file.main->state->lock, err));
    ATL_TRY(worker->driver->state(worker->hypervisor, target->vmid, &state, err));
    Atoll__Storage__V1__VolumeInfo renamed = *info;
    renamed.volid = atl_arena_strdup(&worker->arena, volid);
    ATL_TRY(compute_file_take_disk(&file, name, worker->file.main->config, worker->spec->disk, &renamed,
                                   state != COMPUTE_STOPPED, err));
    if (compute_setting_given(file.pending->config, name))
        atl_task_log(worker->task, "VM %" PRIu32 " is running; it gets %s at its next start", target->vmid,
                     name);
    compute_file_write(&file, out);
    return ATL_OK;
}

static enum atl_code check_handover(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const struct compute_disk *disk = find_disk(worker);
    if (disk == NULL)
        return fail_absent(worker, err);
    if (is_in_use(worker, disk))
        return atl_fail(err, ATL_E_STATE, "disk", "the running guest uses %s; detach it first", disk->name);
    if (worker->file.main->config->protection)
        return atl_fail_for(err, ATL_REASON_GUEST_IS_PROTECTED, "disk",
                            "can't remove %s - protection mode enabled", disk->name);
    ATL_TRY(compute_disk_check_move(&worker->file, worker->spec->vmid, disk, true, err));
    return compute_guest_check_no_clones(&worker->guest, disk->volid, err);
}

static enum atl_code commit_handover(struct compute_vm_task *worker, const struct compute_guest_task *target,
                                     const struct atl_buf *target_text, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_config_drop_disk(worker->file.main->config, worker->spec->disk, &worker->arena);
    compute_file_write(&worker->file, &text);
    return compute_guest_write_both(&worker->guest, &text, target, target_text, err);
}

static enum atl_code hand_over(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    struct compute_guest_task target = worker->guest;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const char *old = find_disk(worker)->volid;
    const char *volid = NULL;
    target.vmid = worker->spec->operation->newid;

    enum atl_code code = compute_guest_acquire_lock(&target, false, err);
    if (code == ATL_OK)
        code = compute_guest_rename_volume(&worker->guest, old, target.vmid, &volid, err);
    if (code == ATL_OK)
        code = add_to_target(worker, &target, volid, &text, err);
    if (code == ATL_OK)
        code = compute_vm_journal_note(worker, "renamed", volid, err);
    if (code == ATL_OK)
        code = compute_guest_rename_volume(&worker->guest, old, target.vmid, &volid, err);
    compute_crash_at_step(worker->task, "vm-handover-renamed");
    if (code == ATL_OK)
        code = commit_handover(worker, &target, &text, err);
    compute_guest_release_lock(&target);
    return code;
}

static enum atl_code settle_handover(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const struct compute_disk *disk = find_disk(worker);
    const char *renamed = compute_vm_read_note(worker, "renamed");
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    if (disk == NULL || renamed[0] == '\0')
        return ATL_OK;

    enum atl_code code = compute_vm_write_config(worker, err); /* a delayed commit now fails */
    if (code == ATL_OK)
        code = compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path, disk->volid, &info,
                                         err);

    const char *old = disk->volid;
    return code == ATL_E_ABSENT
               ? compute_guest_rename_volume(&worker->guest, renamed, worker->spec->vmid, &old, err)
               : code;
}

const struct compute_operation compute_vm_handover_operation = {.name = "handover",
                                                                .lock = "disk",
                                                                .check = check_handover,
                                                                .work = hand_over,
                                                                .settle = settle_handover};

enum atl_code compute_vm_task_move_disk(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    return compute_vm_operate(
        &worker,
        worker.spec->operation->newid != 0 ? &compute_vm_handover_operation : &compute_move_operation, err);
}
