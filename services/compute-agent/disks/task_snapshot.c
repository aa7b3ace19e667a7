/* Tasks that take, delete and roll back the snapshots of a VM. */
#include <string.h>
#include <time.h>

#include "atoll/storage/v1/volume.msg.h"
#include "disks/chain.h"
#include "guest/crash.h"
#include "io/random.h"
#include "pure/volid.h"
#include "vm/qmp.h"

static const char *snapshot_name(const struct compute_vm_task *worker)
{
    return worker->spec->operation->snapname;
}

static struct atl_section *find_snapshot(struct compute_vm_task *worker)
{
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    return compute_snapshots_find(&snapshots, snapshot_name(worker));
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
        enum atl_code code = inspect(worker, volid, &info, err);
        if (code != ATL_OK || info->snapshots == NULL || strcmp(info->snapshots, "internal") != 0)
            return code;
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
    enum atl_code code = find_open_image(worker, volid, &node, err);
    if (code == ATL_OK)
        code = compute_vm_merge_layer(worker, volid, snapshot_name(worker), err);
    if (code != ATL_OK)
        return code;
    if (node == NULL)
        return compute_guest_snapshot_volume(&worker->guest, COMPUTE_VOLUME_DELETE_SNAPSHOT, volid,
                                             snapshot_name(worker), err);
    code = run_in_qemu(worker, "blockdev-snapshot-delete-internal-sync", node, &error);
    if (code == ATL_OK || strstr(error.text, "does not exist") != NULL)
        return ATL_OK;
    return atl_fail(err, code, NULL, "%s", error.text);
}

/* Lets the guest continue, after an interrupted merge can no longer leave a stale layer. */
static enum atl_code settle_layers(struct compute_vm_task *worker, const struct atl_section *section,
                                   struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    if (section == NULL || !compute_vm_has_layers(worker))
        return ATL_OK;
    for (const struct compute_disk *disk = disks_of(worker, section); code == ATL_OK && disk->name != NULL;
         disk++)
        if (disk->role == COMPUTE_DISK_DATA && atl_volid_owner(disk->volid) == worker->spec->vmid)
            code = compute_vm_settle_layer(worker, disk->volid, snapshot_name(worker), err);
    return code == ATL_OK ? compute_vm_thaw(worker, err) : code;
}

static enum atl_code delete_snapshot(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    const struct atl_section *section = find_snapshot(worker);
    if (section == NULL)
        return ATL_OK;
    for (const struct compute_disk *disk = disks_of(worker, section); disk->name != NULL; disk++) {
        struct atl_error error = {0};
        if (!compute_disk_has_state(disk) || atl_volid_owner(disk->volid) != worker->spec->vmid ||
            delete_on_disk(worker, disk->volid, &error) == ATL_OK)
            continue;
        if (!worker->spec->force || worker->is_stalled)
            return atl_fail(err, error.code, NULL, "%s: %s", disk->name, error.text);
        atl_task_warn(worker->task, "%s: %s", disk->name, error.text);
    }
    compute_snapshots_remove(&snapshots, snapshot_name(worker));
    return compute_vm_write_config(worker, err);
}

static enum atl_code settle_deletion(struct compute_vm_task *worker, struct atl_error *err)
{
    const enum atl_code code = settle_layers(worker, find_snapshot(worker), err);
    return code == ATL_OK ? delete_snapshot(worker, err) : code;
}

static enum atl_code check_deletion(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    struct atl_section *section = compute_snapshots_require(&snapshots, snapshot_name(worker), false, err);
    if (section == NULL)
        return ATL_E_ABSENT;
    compute_snapshots_set(&snapshots, section, "snapstate", "delete");
    return compute_vm_note_dropped(worker,
                                   compute_section_volumes(section, worker->spec->vmid, &worker->arena), err);
}

const struct compute_vm_operation compute_vm_delete_snapshot_operation = {
    .name = "vm-delsnapshot", .lock = "snapshot-delete", .check = check_deletion, .settle = settle_deletion};

enum atl_code compute_vm_task_delete_snapshot(struct atl_task *task, const uint8_t *spec, size_t size,
                                              struct atl_error *err)
{
    return compute_vm_run_operation(task, spec, size, &compute_vm_delete_snapshot_operation, err);
}

/* --- take --- */

static enum atl_code check_disk(struct compute_vm_task *worker, const struct compute_disk *disk,
                                struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    const char *reason = "does not belong to this guest";
    if (atl_volid_owner(disk->volid) == worker->spec->vmid) {
        enum atl_code code = inspect(worker, disk->volid, &info, err);
        if (code != ATL_OK)
            return code;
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

static enum atl_code check_snapshot(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    if (worker->file.main->config->template_)
        return atl_fail(err, ATL_E_STATE, NULL, "you can't take a snapshot if it's a template");
    enum atl_code code = compute_snapshots_check_name(&snapshots, snapshot_name(worker), err);
    if (code == ATL_OK && worker->spec->operation->vmstate && compute_vm_is_active(worker))
        code = compute_vm_check_live_support(worker, err);
    for (const struct compute_disk *disk = disks_of(worker, worker->file.sections);
         code == ATL_OK && disk->name != NULL; disk++)
        code = compute_disk_has_state(disk) ? check_disk(worker, disk, err) : ATL_OK;
    if (code == ATL_OK)
        (void)compute_snapshots_add(&snapshots, snapshot_name(worker), worker->spec->operation->description,
                                    time(NULL));
    return code;
}

/* released: QEMU has given up its disks, so the storage takes all snapshots. */
static enum atl_code snapshot_disks(struct compute_vm_task *worker, enum compute_volume_step step,
                                    bool released, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    for (const struct compute_disk *disk = disks_of(worker, worker->file.sections);
         code == ATL_OK && disk->name != NULL; disk++) {
        const char *node = NULL;
        if (!compute_disk_has_state(disk))
            continue;
        if (step == COMPUTE_VOLUME_SNAPSHOT && !released)
            code = find_open_image(worker, disk->volid, &node, err);
        if (code == ATL_OK && node != NULL)
            code = run_in_qemu(worker, "blockdev-snapshot-internal-sync", node, err);
        else if (code == ATL_OK)
            code =
                compute_guest_snapshot_volume(&worker->guest, step, disk->volid, snapshot_name(worker), err);
        if (code == ATL_OK && disk->role == COMPUTE_DISK_DATA)
            code = step == COMPUTE_VOLUME_DRAFT ? compute_vm_seal_layer(worker, disk, err)
                                                : compute_vm_switch_layer(worker, disk->volid, err);
        if (code == ATL_OK && step == COMPUTE_VOLUME_SNAPSHOT) {
            atl_task_log(worker->task, "%s: took the snapshot of '%s'", disk->name, disk->volid);
            compute_crash_at_step(worker->task, "vm-snapshot-disk");
        }
    }
    return code;
}

static enum atl_code hold_guest(struct compute_vm_task *worker, struct atl_error *err)
{
    if (strcmp(compute_vm_read_note(worker, "state"), "running") != 0 || worker->driver->qmp == NULL)
        return ATL_OK;
    enum atl_code code = compute_vm_freeze(worker, err);
    return code == ATL_OK ? worker->driver->suspend(worker->hypervisor, worker->spec->vmid, err) : code;
}

static enum atl_code take_snapshot(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    Atoll__Qemu__V1__File *settings = compute_section_settings(find_snapshot(worker), &worker->arena);
    bool with_memory = worker->spec->operation->vmstate && compute_vm_is_active(worker);
    enum atl_code code = snapshot_disks(worker, COMPUTE_VOLUME_DRAFT, false, err);
    if (code == ATL_OK)
        code = with_memory ? compute_vm_save_memory(worker, snapshot_name(worker), settings, err)
                           : hold_guest(worker, err);
    compute_crash_at_step(worker->task, "vm-snapshot-held");
    if (code == ATL_OK)
        code = snapshot_disks(worker, COMPUTE_VOLUME_SNAPSHOT, with_memory, err);
    if (code == ATL_OK)
        code = compute_vm_thaw(worker, err);
    if (code == ATL_OK && with_memory)
        code = compute_vm_sync_memory(worker, settings->state->vmstate, err);
    if (code != ATL_OK)
        return code;
    compute_snapshots_commit(&snapshots, snapshot_name(worker));
    return compute_vm_write_config(worker, err);
}

static enum atl_code settle_snapshot(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct atl_section *section = find_snapshot(worker);
    if (section != NULL && compute_section_settings(section, &worker->arena)->snapstate == NULL)
        return ATL_OK;
    enum atl_code code = settle_layers(worker, section, err);
    if (code == ATL_OK)
        code = compute_vm_thaw(worker, err);
    return code == ATL_OK ? delete_snapshot(worker, err) : code;
}

const struct compute_vm_operation compute_vm_snapshot_operation = {.name = "vm-snapshot",
                                                                   .lock = "snapshot",
                                                                   .check = check_snapshot,
                                                                   .work = take_snapshot,
                                                                   .settle = settle_snapshot,
                                                                   .creates_volumes = true};

enum atl_code compute_vm_task_snapshot(struct atl_task *task, const uint8_t *spec, size_t size,
                                       struct atl_error *err)
{
    return compute_vm_run_operation(task, spec, size, &compute_vm_snapshot_operation, err);
}

/* --- roll back --- */

static enum atl_code check_data(struct compute_vm_task *worker, const struct compute_disk *disk,
                                struct atl_error *err)
{
    enum atl_code code = check_disk(worker, disk, err);
    return code == ATL_OK ? compute_guest_snapshot_volume(&worker->guest, COMPUTE_VOLUME_FIND_SNAPSHOT,
                                                          disk->volid, snapshot_name(worker), err)
                          : code;
}

static enum atl_code check_rollback(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    const struct atl_section *section =
        compute_snapshots_require(&snapshots, snapshot_name(worker), true, err);
    if (section == NULL)
        return ATL_E_STATE;
    enum atl_code code = ATL_OK;
    for (const struct compute_disk *disk = disks_of(worker, section); code == ATL_OK && disk->name != NULL;
         disk++)
        code = compute_disk_has_state(disk) ? check_data(worker, disk, err) : ATL_OK;
    const char *memory = compute_section_settings(section, &worker->arena)->state->vmstate;
    if (code == ATL_OK && memory != NULL && compute_guest_lacks_volume(&worker->guest, memory))
        return atl_fail(err, ATL_E_STATE, NULL, "the memory of snapshot '%s' is missing: '%s' does not exist",
                        snapshot_name(worker), memory);
    const char **volumes = compute_section_volumes(worker->file.sections, worker->spec->vmid, &worker->arena);
    size_t count = 0; /* the disks become unused, which leaves the cloud-init drive and the memory */
    for (const char **volid = volumes; *volid != NULL; volid++) {
        if (strstr(*volid, "-cloudinit") != NULL || *volid == worker->file.main->state->vmstate)
            volumes[count++] = *volid;
    }
    volumes[count] = NULL;
    return code == ATL_OK ? compute_vm_note_dropped(worker, volumes, err) : code;
}

static enum atl_code stop_for_rollback(struct compute_vm_task *worker, struct atl_error *err)
{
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

static enum atl_code roll_back(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct atl_section *section = find_snapshot(worker);
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    if (compute_guest_lacks_snapshot(&worker->guest, &snapshots, snapshot_name(worker)))
        return ATL_OK;
    enum atl_code code = stop_for_rollback(worker, err);
    for (const struct compute_disk *disk = disks_of(worker, section); code == ATL_OK && disk->name != NULL;
         disk++) {
        if (!compute_disk_has_state(disk))
            continue;
        atl_task_log(worker->task, "%s: rolling back '%s'", disk->name, disk->volid);
        code = compute_guest_snapshot_volume(&worker->guest, COMPUTE_VOLUME_ROLLBACK, disk->volid,
                                             snapshot_name(worker), err);
        compute_crash_at_step(worker->task, "vm-rollback-disk");
    }
    if (code != ATL_OK)
        return code;
    compute_file_roll_back(&worker->file, worker->spec->vmid, snapshot_name(worker));
    char *generation = worker->file.main->config->vmgenid;
    uint8_t random[16];
    if (generation != NULL && strlen(generation) == COMPUTE_UUID_SIZE - 1 &&
        atl_random_bytes(random, sizeof random))
        compute_uuid(random, generation);
    return compute_vm_write_config(worker, err);
}

static enum atl_code start_after_rollback(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct atl_section *section = find_snapshot(worker);
    const Atoll__Qemu__V1__File *saved =
        section != NULL ? compute_section_settings(section, &worker->arena) : NULL;
    bool has_memory = saved != NULL && saved->state->vmstate != NULL;
    if (!has_memory && !worker->spec->start)
        return ATL_OK;
    if (has_memory && saved->vmstate_digest == NULL)
        atl_task_warn(worker->task,
                      "Atoll did not save the memory of this snapshot; the guest boots instead");
    else if (has_memory)
        worker->memory = saved;
    worker->passes_lock = NULL;
    enum atl_code code = compute_vm_lock_guest(worker, err);
    if (code != ATL_OK || compute_vm_is_active(worker))
        return code;
    code = compute_vm_start_guest(worker, err);
    return code == ATL_OK && worker->memory != NULL ? compute_qmp_resume_and_announce(worker, err) : code;
}

const struct compute_vm_operation compute_vm_rollback_operation = {
    .name = "vm-rollback", .lock = "rollback", .check = check_rollback, .settle = roll_back};

enum atl_code compute_vm_task_rollback(struct atl_task *task, const uint8_t *spec, size_t size,
                                       struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    enum atl_code code = compute_vm_task_init(&worker, task, spec, size, err);
    if (code == ATL_OK)
        code = compute_vm_operate(&worker, &compute_vm_rollback_operation, err);
    return code == ATL_OK && worker.spec->upid == NULL ? start_after_rollback(&worker, err) : code;
}
