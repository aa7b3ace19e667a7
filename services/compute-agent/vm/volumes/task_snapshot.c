/* The snapshot tasks of a VM, and their hooks for operation/snapshots.h. */
#include <string.h>

#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/guest/reverts.h"
#include "guest/keep_current.h"
#include "io/random.h"
#include "operation/preview.h"
#include "operation/return.h"
#include "pure/base/foreign.h"
#include "pure/storage/volid.h"
#include "vm/qmp.h"
#include "vm/volumes/chain.h"
#include "vm/volumes/journal.h"

static const char *snapshot_name(const struct compute_vm_task *worker)
{
    return worker->spec->operation->snapname;
}

static struct compute_disk *disks_of(struct compute_vm_task *worker, const struct atl_section *section)
{
    return compute_disks(compute_section_settings(section, &worker->arena)->config, &worker->arena);
}

static enum atl_code inspect(struct compute_vm_task *worker, const char *volid,
                             const Atoll__Storage__V1__VolumeInfo **ret_info, struct atl_error *err)
{
    return compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path, volid, ret_info, err);
}

/* Finds the block node of a volume if QEMU must handle its snapshots; otherwise *ret_node stays NULL. */
static enum atl_code find_open_image(struct compute_vm_task *worker, const char *volid, const char **ret_node,
                                     struct atl_error *err)
{
    if (worker->driver->qmp == NULL || !compute_vm_is_active(worker))
        return ATL_OK;

    for (const struct compute_disk *disk = disks_of(worker, worker->file.sections); disk->name != NULL;
         disk++) {
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        if (disk->role != COMPUTE_DISK_DATA || !atl_volid_same(disk->volid, volid))
            continue;
        ATL_TRY(inspect(worker, volid, &info, err));
        if (info->snapshots == NULL || strcmp(info->snapshots, "internal") != 0)
            return ATL_OK;
        return compute_qmp_find_node(worker, disk->name, ret_node, err);
    }
    return ATL_OK;
}

static enum atl_code run_in_qemu(struct compute_vm_task *worker, const char *command, const char *node,
                                 struct atl_error *err)
{
    return compute_qmp_run_watched(
        worker, command, COMPUTE_JSON({"device", .text = node}, {"name", .text = snapshot_name(worker)}),
        err);
}

/* --- delete --- */

static enum atl_code delete_on_disk(struct compute_vm_task *worker, const char *volid, struct atl_error *err)
{
    struct atl_error error = {0};
    const char *node = NULL;
    ATL_TRY(find_open_image(worker, volid, &node, err));
    ATL_TRY(compute_vm_merge_layer(worker, volid, snapshot_name(worker), err));
    if (node == NULL)
        return compute_guest_snapshot_volume(&worker->guest, COMPUTE_VOLUME_DELETE_SNAPSHOT, volid,
                                             snapshot_name(worker), err);

    enum atl_code code = run_in_qemu(worker, "blockdev-snapshot-delete-internal-sync", node, &error);
    if (code == ATL_OK || atl_foreign_says(error.text, ATL_QEMU_LACKS_SNAPSHOT))
        return ATL_OK;
    return atl_fail_as(err, code, NULL, error.text, error.coding);
}

/*
 * Settles the layers of an interrupted merge, so that none can become stale. Then it lets the guest continue.
 */
static enum atl_code settle_layers(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const struct atl_section *section = compute_op_find_snapshot(op);
    if (section == NULL || !compute_vm_has_layers(worker))
        return ATL_OK;
    for (const struct compute_disk *disk = disks_of(worker, section); disk->name != NULL; disk++)
        if (disk->role == COMPUTE_DISK_DATA && atl_volid_owner(disk->volid) == worker->spec->vmid)
            ATL_TRY(compute_vm_settle_layer(worker, disk->volid, snapshot_name(worker), err));
    return compute_vm_thaw(worker, err);
}

static enum atl_code plan_deletion(struct compute_op *op, struct atl_error *err)
{
    return compute_vm_note_dropped(
        op->worker, compute_section_volumes(compute_op_find_snapshot(op), op->guest->vmid, op->guest->arena),
        err);
}

static void remove_section(struct compute_op *op)
{
    const struct compute_snapshots snapshots = op->kind->snapshots(op);
    compute_snapshots_remove(&snapshots, op->snapname);
}

/* --- take --- */

static enum atl_code check_disk(struct compute_op *op, const struct compute_op_volume *volume,
                                struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const struct compute_disk *disk = volume->setting;
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    const char *reason =
        atl_volid_is_lun(disk->volid) ? "is a LUN, which has no snapshots" : "does not belong to this guest";
    if (atl_volid_owner(disk->volid) == worker->spec->vmid) {
        ATL_TRY(inspect(worker, disk->volid, &info, err));
        if (info->snapshots == NULL || strcmp(info->snapshots, "native") != 0)
            op->has_non_native = true;
        bool is_transient = disk->drive != NULL && disk->drive->snapshot;
        if (compute_disk_can_snapshot(disk, info->snapshots) && !is_transient)
            return ATL_OK;
        reason = is_transient ? "has snapshot=1" : "cannot have snapshots; move it to the format qcow2";
        if (!is_transient && info->grows_outside && info->snapshots == NULL)
            reason = "is on a storage without snapshots";
        if (compute_volume_is_base(disk->volid))
            reason = "is a read-only base volume";
    }
    return atl_fail(err, ATL_E_STATE, NULL, "snapshot feature is not available: %s (%s) %s", disk->name,
                    disk->volid, reason);
}

static enum atl_code check_snapshot(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    if (worker->file.main->config->template_)
        return atl_fail(err, ATL_E_STATE, NULL, "you can't take a snapshot if it's a template");
    ATL_TRY(compute_snapshots_check_name(&snapshots, op->snapname, err));
    if (worker->spec->operation->vmstate && compute_vm_is_active(worker))
        ATL_TRY(compute_vm_check_live_support(worker, err));
    return ATL_OK;
}

/* True if the memory was saved. QEMU has then released its disks, so the storage takes all snapshots. */
static bool has_saved_memory(struct compute_vm_task *worker)
{
    return compute_vm_read_note(worker, "saving")[0] != '\0';
}

static enum atl_code change_disk(struct compute_op *op, enum compute_volume_step step,
                                 const struct compute_op_volume *volume, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const struct compute_disk *disk = volume->setting;
    const char *node = NULL;
    if (step == COMPUTE_VOLUME_DELETE_SNAPSHOT)
        return delete_on_disk(worker, disk->volid, err);

    /* A native snapshot needs neither a draft nor QEMU, so a frozen guest waits for no other request. */
    if (!op->has_non_native)
        return step == COMPUTE_VOLUME_DRAFT
                   ? ATL_OK
                   : compute_guest_snapshot_volume(&worker->guest, step, disk->volid, op->snapname, err);

    if (step == COMPUTE_VOLUME_SNAPSHOT && !has_saved_memory(worker))
        ATL_TRY(find_open_image(worker, disk->volid, &node, err));
    if (node != NULL)
        ATL_TRY(run_in_qemu(worker, "blockdev-snapshot-internal-sync", node, err));
    else
        ATL_TRY(compute_guest_snapshot_volume(&worker->guest, step, disk->volid, op->snapname, err));
    if (disk->role != COMPUTE_DISK_DATA)
        return ATL_OK;
    return step == COMPUTE_VOLUME_DRAFT ? compute_vm_seal_layer(worker, disk, err)
                                        : compute_vm_switch_layer(worker, disk->volid, err);
}

static Atoll__Qemu__V1__File *snapshot_settings(struct compute_op *op)
{
    return compute_section_settings(compute_op_find_snapshot(op), op->guest->arena);
}

static enum atl_code hold_guest(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    if (worker->spec->operation->vmstate && compute_vm_is_active(worker))
        return compute_vm_save_memory(worker, op->snapname, snapshot_settings(op), err);
    if (strcmp(compute_vm_read_note(worker, "state"), "running") != 0 || worker->driver->qmp == NULL)
        return ATL_OK;
    ATL_TRY(compute_vm_freeze(worker, err));
    return worker->driver->suspend(worker->hypervisor, worker->spec->vmid, err);
}

static enum atl_code release_guest(struct compute_op *op, struct atl_error *err)
{
    return compute_vm_thaw(op->worker, err);
}

static enum atl_code flush_memory(struct compute_op *op, struct atl_error *err)
{
    if (!has_saved_memory(op->worker))
        return ATL_OK;
    return compute_vm_sync_memory(op->worker, snapshot_settings(op)->state->vmstate, err);
}

/* --- roll back --- */

static enum atl_code plan_rollback(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const char *memory = snapshot_settings(op)->state->vmstate;
    if (memory != NULL && compute_guest_lacks_volume(&worker->guest, memory))
        return atl_fail(err, ATL_E_STATE, NULL, "the memory of snapshot '%s' is missing: '%s' does not exist",
                        snapshot_name(worker), memory);

    const char **volumes = compute_section_volumes(worker->file.sections, worker->spec->vmid, &worker->arena);
    size_t count = 0; /* Drop only the cloud-init drive and the memory. The disks become unused instead. */
    for (const char **volid = volumes; *volid != NULL; volid++) {
        if (strstr(*volid, "-cloudinit") != NULL || *volid == worker->file.main->state->vmstate)
            volumes[count++] = *volid;
    }
    volumes[count] = NULL;
    return compute_vm_note_dropped(worker, volumes, err);
}

static enum atl_code stop_for_rollback(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    enum compute_state state = COMPUTE_STOPPED;
    bool runs = worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, NULL) == ATL_OK &&
                state != COMPUTE_STOPPED;
    if (runs)
        compute_vm_before_stop(worker);

    enum atl_code code = worker->driver->stop(worker->hypervisor, worker->spec->vmid, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;

    if (runs)
        compute_vm_after_stop(worker);
    else
        compute_vm_release_devices(worker);
    return ATL_OK;
}

static void roll_back_file(struct compute_op *op)
{
    struct compute_vm_task *worker = op->worker;
    const struct compute_net_switches kept =
        compute_vm_net_switches(worker->spec->keeps_firewall ? worker->file.main->config : NULL);
    compute_file_roll_back(&worker->file, worker->spec->vmid, snapshot_name(worker));
    compute_vm_keep_firewall(worker->file.main->config, kept);
    char *generation = worker->file.main->config->vmgenid;
    uint8_t random[16];
    if (generation != NULL && strlen(generation) == COMPUTE_UUID_SIZE - 1 &&
        atl_random_bytes(random, sizeof random))
        compute_uuid(random, generation);
}

static enum atl_code start_after_rollback(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    const struct atl_section *section = compute_snapshots_find(&snapshots, snapshot_name(worker));
    const Atoll__Qemu__V1__File *saved =
        section != NULL ? compute_section_settings(section, &worker->arena) : NULL;
    bool has_memory = saved != NULL && saved->state->vmstate != NULL;
    if (!has_memory && !worker->spec->start)
        return ATL_OK;

    if (has_memory && saved->vmstate_digest == NULL)
        atl_task_warn(worker->task,
                      "Atoll did not save the memory of this snapshot for this VM; the guest boots instead");
    else if (has_memory)
        worker->memory = saved;
    worker->passes_lock = NULL;
    ATL_TRY(compute_vm_lock_guest(worker, err));
    if (compute_vm_is_active(worker))
        return ATL_OK;
    ATL_TRY(compute_vm_start_guest(worker, err));
    return worker->memory != NULL ? compute_qmp_resume_and_announce(worker, err) : ATL_OK;
}

/* --- the tasks --- */

const struct compute_snapshot_hooks compute_vm_snapshot_hooks = {.check = check_snapshot,
                                                                 .check_volume = check_disk,
                                                                 .change_volume = change_disk,
                                                                 .freeze = hold_guest,
                                                                 .thaw = release_guest,
                                                                 .stop = stop_for_rollback,
                                                                 .remove = remove_section,
                                                                 .roll_back = roll_back_file,
                                                                 .flush = flush_memory,
                                                                 .settle_volumes = settle_layers,
                                                                 .plan_deletion = plan_deletion,
                                                                 .plan_rollback = plan_rollback};

enum atl_code compute_vm_task_snapshot(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    struct compute_operation operation = compute_snapshot_operation;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    /* Only the memory needs a volume. The search for new volumes lists all storages twice. */
    operation.creates_volumes = worker.spec->operation->vmstate;
    return compute_vm_operate(&worker, &operation, err);
}

enum atl_code compute_vm_task_delete_snapshot(struct atl_task *task, struct atl_error *err)
{
    return compute_vm_run_operation(task, &compute_delete_snapshot_operation, err);
}

/* Completes an interrupted rollback, unless its journal says that the present state was still being copied.
 */
static enum atl_code settle_rollback(struct compute_vm_task *worker, struct atl_error *err)
{
    const enum atl_code code = compute_vm_read_config(worker, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    const Atoll__Guest__V1__Journal *journal = compute_vm_journal_read(&worker->file);
    const bool was_copying =
        journal != NULL && compute_find_operation(journal->name) == &compute_keep_state_operation;
    if (was_copying)
        return compute_vm_operate(worker, &compute_keep_state_operation, err);
    return compute_vm_operate(
        worker, worker->spec->returns ? &compute_return_operation : &compute_rollback_operation, err);
}

static enum atl_code return_from_bin(struct compute_vm_task *worker, struct atl_error *err)
{
    struct compute_op op = compute_vm_op(worker, &compute_return_operation);
    const bool has_run = compute_vm_is_active(worker);
    ATL_TRY(compute_op_return(&op, err));
    compute_guest_release_lock(&worker->guest);
    if (!has_run)
        return ATL_OK;
    ATL_TRY(compute_vm_lock_guest(worker, err));
    return compute_vm_is_active(worker) ? ATL_OK : compute_vm_start_guest(worker, err);
}

enum atl_code compute_vm_task_rollback(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    if (worker.spec->upid != NULL)
        return settle_rollback(&worker, err);
    if (worker.spec->returns)
        return return_from_bin(&worker, err);
    struct compute_op op = compute_vm_op(&worker, &compute_rollback_operation);
    ATL_TRY(compute_keep_current(&worker.guest, worker.spec->keeps_current_as, op.snapname, err));
    ATL_TRY(compute_op_roll_back(&op, worker.spec->for_good, err));
    return start_after_rollback(&worker, err);
}

/* --- their previews --- */

static const ProtobufCMessage *previewed_vm_config(struct compute_op *op)
{
    const struct compute_vm_task *worker = op->worker;
    return &worker->file.main->config->base;
}

static const char *const *previewed_vm_volumes(struct compute_op *op)
{
    const struct compute_vm_task *worker = op->worker;
    return compute_file_volumes(&worker->file, worker->spec->vmid);
}

enum atl_code compute_vm_preview_delete_snapshot(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    struct compute_op op = compute_vm_op(&worker, &compute_delete_snapshot_operation);
    return compute_op_preview_deletion(
        &(const struct compute_op_preview){.op = &op, .volumes = previewed_vm_volumes}, err);
}

enum atl_code compute_vm_preview_rollback(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    struct compute_op op = compute_vm_op(&worker, &compute_rollback_operation);
    const struct compute_op_preview view = {.op = &op,
                                            .table = &atl_msg_qemu_v1_Config,
                                            .config = previewed_vm_config,
                                            .volumes = previewed_vm_volumes,
                                            .runs = compute_vm_is_active(&worker),
                                            .starts = worker.spec->start,
                                            .is_for_good = worker.spec->for_good,
                                            .keeps_current_as = worker.spec->keeps_current_as};
    return compute_op_preview_rollback(&view, err);
}
