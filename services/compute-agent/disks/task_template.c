/* The task that turns a VM into a template, and the check that protects base volumes. */
#include <string.h>

#include "atoll/storage/v1/volume.msg.h"
#include "disks/operation.h"
#include "guest/crash.h"
#include "pure/volid.h"

enum atl_code compute_vm_check_no_clones(struct compute_vm_task *worker, const char *volid,
                                         struct atl_error *err)
{
    Atoll__Storage__V1__FreeRequest request = pb_storage_free_request();
    const ProtobufCMessage *output = NULL;
    pb_storage_free_request_copy_volid(&request, &worker->arena, volid);
    pb_storage_free_request_set_guest(&request, worker->spec->vmid);
    pb_storage_free_request_set_dry_run(&request, true);
    enum atl_code code = atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Free, &request.base, 0,
                                       &worker->arena, &output, err);
    uint32_t user = code == ATL_OK ? ((const Atoll__Storage__V1__FreeReply *)output)->used_by : 0;
    if (user == 0)
        return code;
    return atl_fail(err, ATL_E_STATE, NULL,
                    "volume '%s' is still in use by guest %" PRIu32 ", as a linked clone or a disk", volid,
                    user);
}

static enum atl_code check_template(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    Atoll__Qemu__V1__Config *config = worker->file.main->config;
    if (compute_snapshots_count(&snapshots) > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "unable to create template, because VM contains snapshots");
    if (compute_vm_is_active(worker))
        return atl_fail(err, ATL_E_STATE, NULL, "you can't convert a running VM to a template");
    if (worker->spec->disk != NULL && compute_disk_find(config, worker->spec->disk, &worker->arena) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "disk", "disk '%s' does not exist", worker->spec->disk);
    config->has_template_ = config->template_ = true;
    return ATL_OK;
}

/* A disk that cannot become a base volume stays as it is. Clones then get a copy of it. */
static enum atl_code convert_disks(struct compute_vm_task *worker, struct atl_error *err)
{
    for (struct compute_disk *disk = compute_disks(worker->file.main->config, &worker->arena);
         disk->name != NULL; disk++) {
        const Atoll__Storage__V1__VolumeInfo *base = NULL;
        struct atl_error error = {0};
        if (!compute_disk_has_state(disk) || atl_volid_owner(disk->volid) != worker->spec->vmid ||
            (worker->spec->disk != NULL && strcmp(worker->spec->disk, disk->name) != 0))
            continue;
        enum atl_code code = compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Template,
                                                       disk->volid, &base, &error);
        compute_crash_at_step(worker->task, "vm-template-renamed");
        if (code == ATL_E_INVALID || code == ATL_E_STATE || code == ATL_E_EXISTS) {
            atl_task_warn(worker->task, "%s cannot have linked clones: %s", disk->name, error.text);
            continue;
        }
        if (code != ATL_OK)
            return atl_fail(err, code, NULL, "%s: %s", disk->name, error.text);
        compute_disk_set_volume(disk, base->volid, &worker->arena);
        atl_task_log(worker->task, "%s: the volume is now '%s'", disk->name, base->volid);
    }
    return compute_vm_write_config(worker, err);
}

const struct compute_vm_operation compute_vm_template_operation = {
    .name = "vm-template", .lock = "disk", .check = check_template, .settle = convert_disks};

enum atl_code compute_vm_task_template(struct atl_task *task, const uint8_t *spec, size_t size,
                                       struct atl_error *err)
{
    return compute_vm_run_operation(task, spec, size, &compute_vm_template_operation, err);
}
