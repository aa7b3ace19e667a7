/* Converts the volumes of a template, and moves a volume; see volumes.h. */
#include "operation/volumes.h"

#include <string.h>

#include "atoll/storage/v1/volume.msg.h"

/* --- templates --- */

static enum atl_code check_template(struct compute_op *op, struct atl_error *err)
{
    return op->kind->volume_hooks->check_template(op, err);
}

/* A volume that cannot be read may have been renamed by an interrupted task, so the conversion must run. */
static bool is_plain_image_file(struct compute_op *op, const struct compute_op_volume *volume)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    return compute_guest_call_volume(op->guest, &atl_rpc_storage_v1_Volumes_Path, volume->volid, &info,
                                     NULL) == ATL_OK &&
           strcmp(info->format, "raw") == 0 && !info->grows_outside;
}

static enum atl_code convert_volume(struct compute_op *op, const struct compute_op_volume *volume,
                                    struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *base = NULL;
    struct atl_error error = {0};
    if (op->kind->volume_hooks->keeps_image_files && is_plain_image_file(op, volume))
        return ATL_OK;
    const enum atl_code code = compute_guest_call_volume(op->guest, &atl_rpc_storage_v1_Volumes_Template,
                                                         volume->volid, &base, &error);
    compute_op_crash_at(op, "renamed");
    if (op->kind->volume_hooks->keeps_plain_volumes &&
        (code == ATL_E_INVALID || code == ATL_E_STATE || code == ATL_E_EXISTS)) {
        atl_task_warn(op->guest->task, "%s cannot have linked clones: %s", volume->name, error.text);
        return ATL_OK;
    }
    if (code != ATL_OK)
        return atl_fail_at(err, code, NULL, volume->name, error.text, error.coding);
    op->kind->volume_hooks->set_volume(op, volume, base->volid);
    atl_task_log(op->guest->task, "%s: the volume is now '%s'", volume->name, base->volid);
    return ATL_OK;
}

static enum atl_code convert_volumes(struct compute_op *op, struct atl_error *err)
{
    for (const struct compute_op_volume *volume = op->kind->volumes(op, NULL); volume->name != NULL; volume++)
        if (compute_op_owns(op, volume) && (op->disk == NULL || strcmp(op->disk, volume->name) == 0))
            ATL_TRY(convert_volume(op, volume, err));
    op->kind->volume_hooks->set_template(op);
    return op->kind->write(op, err);
}

const struct compute_operation compute_template_operation = {
    .name = "template", .lock = "disk", .check = check_template, .settle = convert_volumes};

/* --- moves --- */

static enum atl_code check_move(struct compute_op *op, struct atl_error *err)
{
    return op->kind->volume_hooks->check_move(op, err);
}

static enum atl_code move_volume(struct compute_op *op, struct atl_error *err)
{
    auto request = pb_storage_copy_volume_request();
    const char *volid = NULL;
    request.vmid = op->guest->vmid;
    request.storage = op->storage;
    request.format = op->format;
    pb_storage_copy_volume_request_set_bwlimit_kib_s(&request, op->limit_kib_s);
    const enum atl_code code = op->kind->volume_hooks->copy(op, &request, &volid, err);
    compute_op_crash_at(op, "copied");
    return code == ATL_OK ? op->kind->volume_hooks->commit_move(op, volid, err) : code;
}

static enum atl_code settle_move(struct compute_op *op, struct atl_error *err)
{
    return op->kind->volume_hooks->settle_move(op, err);
}

const struct compute_operation compute_move_operation = {.name = "move",
                                                         .lock = "disk",
                                                         .check = check_move,
                                                         .work = move_volume,
                                                         .settle = settle_move,
                                                         .creates_volumes = true};
