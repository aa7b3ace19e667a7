/* The task that creates a VM. A failed creation removes its volumes. */
#include <string.h>
#include <time.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/vm/disks.h"
#include "guest/ha.h"
#include "guest/task_launch.h"
#include "guest/task_volumes.h"
#include "io/random.h"
#include "pure/base/buf.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/guest/hardware.h"
#include "vm/hooks.h"
#include "vm/task.h"

static enum atl_code fill_defaults(struct compute_vm_task *worker, struct atl_error *err)
{
    uint8_t random[COMPUTE_DEFAULTS_RANDOM];
    if (!atl_random_bytes(random, sizeof random))
        return atl_fail(err, ATL_E_IO, NULL, "the kernel gave no random bytes");
    const char *version = compute_vm_qemu_version(worker);
    const struct compute_defaults defaults = {.random = random,
                                              .now = (int64_t)time(NULL),
                                              .mac_prefix = "BC:24:11",
                                              .qemu_version = version ?: "0.0"};
    compute_fill_defaults(&worker->file, &defaults);
    if (worker->file.main->config->pci_layout == NULL && !compute_is_arm(worker->file.main->config))
        pb_qemu_config_copy_pci_layout(worker->file.main->config, &worker->arena, "fixed");
    if (!worker->file.main->config->has_hardware_version && !compute_is_arm(worker->file.main->config))
        pb_qemu_config_set_hardware_version(worker->file.main->config, ATL_HARDWARE_VERSION);
    return ATL_OK;
}

/* Turns the new disks of a template into base volumes. A format that cannot be one stays as it is. */
static enum atl_code make_base_volumes(struct compute_vm_task *worker,
                                       struct compute_vm_created_volumes *created, struct atl_error *err)
{
    for (struct compute_disk *disk = compute_disks(worker->file.main->config, &worker->arena);
         disk->name != NULL; disk++) {
        const Atoll__Storage__V1__VolumeInfo *base = NULL;
        struct atl_error error = {0};
        size_t at = 0;
        while (at < created->count && strcmp(created->volumes[at], disk->volid) != 0)
            at++;
        if (at == created->count || !compute_disk_has_state(disk))
            continue;
        enum atl_code code = compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Template,
                                                       disk->volid, &base, &error);
        if (code == ATL_E_INVALID || code == ATL_E_STATE || code == ATL_E_EXISTS) {
            atl_task_log(worker->task, "%s cannot have linked clones: %s", disk->name, error.text);
            continue;
        }
        if (code != ATL_OK)
            return atl_fail_at(err, code, NULL, disk->name, error.text, error.coding);
        created->volumes[at] = base->volid;
        compute_disk_set_volume(disk, base->volid, &worker->arena);
    }
    return ATL_OK;
}

/* A cloud image is small, and fills its disk at the first boot. */
static enum atl_code grow_launched_disk(struct compute_vm_task *worker, struct atl_error *err)
{
    const Atoll__Image__V1__Launch *launch = worker->spec->launch;
    size_t count = 0;
    const struct compute_drive *drives =
        compute_drives_and_state(worker->file.main->config, &worker->arena, &count);
    for (size_t i = 0; launch != NULL && launch->drive != NULL && i < count; i++) {
        Atoll__Qemu__V1__Drive *drive = drives[i].drive;
        auto request = pb_storage_resize_request();
        const ProtobufCMessage *output = NULL;
        uint64_t size_bytes = 0;
        if (strcmp(drives[i].name, launch->drive) != 0 || !atl_size_from_text(drive->size, &size_bytes) ||
            size_bytes >= launch->disk_bytes)
            continue;
        request.volid = drive->file;
        request.size_bytes = launch->disk_bytes;
        ATL_TRY(atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Resize, &request.base, 0,
                              &worker->arena, &output, err));
        drive->size = atl_arena_alloc(&worker->arena, ATL_NUMBER_MAX);
        (void)atl_size_to_text(((const Atoll__Storage__V1__ResizeReply *)output)->size_bytes, drive->size);
    }
    return ATL_OK;
}

/* Until its volumes are complete, the guest keeps the lock of a reservation. So a clean-up removes it. */
static enum atl_code import_live(struct compute_vm_task *worker, const struct compute_vm_live_import *import,
                                 const struct compute_vm_created_volumes *created, struct atl_error *err)
{
    const enum atl_code code = compute_vm_hooks.run_live_import(worker, import, err);
    if (code == ATL_OK || compute_vm_read_config(worker, NULL) != ATL_OK ||
        !compute_guest_lock_is(worker->file.main->state->lock, "create") ||
        compute_vm_kill_qemu(worker, NULL) != ATL_OK)
        return code;
    compute_vm_release_devices(worker);
    compute_vm_remove_run_dir(worker);
    compute_guest_undo_create(&worker->guest, created->volumes, created->count);
    return code;
}

/* Creates the volumes, fills in defaults and replaces the reservation with the real configuration. */
static enum atl_code build_guest(struct compute_vm_task *worker, struct compute_vm_created_volumes *created,
                                 struct compute_vm_live_import *import, struct atl_error *err)
{
    struct compute_file file;
    compute_file_new(&worker->arena, &file);
    if (worker->spec->config != NULL)
        file.main->config = worker->spec->config;
    file.main->state->lock = worker->spec->lock;
    worker->file = file;
    compute_vm_log_ignored(worker, file.main->config);
    compute_vm_pin_machine(worker, file.main->config, NULL);
    ATL_TRY(compute_guest_download_image(worker->task, worker->spec->launch, err));
    if (worker->spec->imports_live)
        ATL_TRY(compute_vm_hooks.plan_live_import(worker, created, import, err));
    ATL_TRY(compute_vm_create_volumes(worker, file.main->config, created, err));
    ATL_TRY(grow_launched_disk(worker, err));
    if (file.main->config->template_)
        ATL_TRY(make_base_volumes(worker, created, err));
    ATL_TRY(fill_defaults(worker, err));
    if (import->job != NULL)
        file.main->state->lock = atl_arena_strdup(&worker->arena, "create");
    enum atl_code code = compute_vm_write_config(worker, err);
    created->in_use = compute_guest_may_be_written(code);
    return code;
}

/* True if a disk comes from the machine of another hypervisor. */
static bool imports_machine(struct compute_vm_task *worker)
{
    size_t count = 0;
    const struct compute_drive *drives =
        worker->spec->config != NULL ? compute_drives(worker->spec->config, &worker->arena, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        const char *source = drives[i].drive->import_from ?: "";
        if (atl_text_ends(source, ".vmdk") || strstr(source, ".ova/") != NULL ||
            strstr(source, ".ovf/") != NULL)
            return true;
    }
    return false;
}

enum atl_code compute_vm_task_create(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    struct compute_vm_created_volumes created = {0};
    struct compute_vm_live_import import = {0};
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    ATL_TRY(compute_vm_read_config(&worker, err));
    ATL_TRY(compute_guest_check_reserved(&worker.guest, worker.file.main->state->lock, err));
    if (worker.spec->incoming != NULL && worker.spec->incoming->online)
        return compute_vm_hooks.receive_live(task, err);
    if (worker.spec->incoming != NULL)
        return compute_vm_hooks.receive(&worker.guest, worker.spec->incoming, err);
    const bool is_machine = imports_machine(&worker);
    enum atl_code code = build_guest(&worker, &created, &import, err);
    if (code != ATL_OK) {
        if (!created.in_use)
            compute_guest_undo_create(&worker.guest, created.volumes, created.count);
        return code;
    }
    if (import.job != NULL)
        ATL_TRY(import_live(&worker, &import, &created, err));
    bool start = worker.spec->has_start && worker.spec->start;
    if (is_machine && !start)
        compute_vm_warn_of_start(&worker);
    if (worker.spec->ha_managed) /* the HA manager starts it */
        return compute_ha_add(task, &compute_vm_kind, worker.spec->vmid, start, err);
    if (!start || import.job != NULL)
        return ATL_OK;
    ATL_TRY(compute_vm_lock_guest(&worker, err));
    return compute_vm_start_guest(&worker, err);
}
