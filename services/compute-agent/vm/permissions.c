/* Permission checks for VM settings that the expressions in the proto cannot express. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.atl.h"
#include "vm/vm.h"

static enum atl_code require(const struct compute_vm_module *qemu, struct atl_request *request,
                             const char *path, const char *privilege, struct atl_error *err)
{
    const char *const any[] = {privilege, NULL};
    return atl_authorizer_require(qemu->compute->authorizer, atl_request_principal(request), path, any, err);
}

enum atl_code compute_vm_check_host_permission(const struct compute_vm_module *qemu,
                                               struct atl_request *request, bool is_requested,
                                               const char *field, struct atl_error *err)
{
    if (!is_requested)
        return ATL_OK;
    return compute_require_host(qemu->compute, request, field,
                                atl_arena_format(atl_request_arena(request), "option '%s'", field), err);
}

enum atl_code compute_vm_check_create_permission(const struct compute_vm_module *qemu,
                                                 struct atl_request *request,
                                                 const Atoll__Qemu__V1__CreateRequest *in,
                                                 struct atl_error *err)
{
    const Atoll__Qemu__V1__Config *config = in->config;
    struct atl_arena *arena = atl_request_arena(request);
    if (config == NULL || (config->n_hostpci + config->n_usb + config->n_virtiofs + config->n_parallel == 0 &&
                           config->amd_sev == NULL))
        return ATL_OK;
    if (in->pool != NULL && require(qemu, request, atl_arena_format(arena, "/pool/%s", in->pool),
                                    "VM.Config.HWType", NULL) == ATL_OK)
        return ATL_OK;
    return require(qemu, request, atl_arena_format(arena, "/vms/%" PRIu32, in->vmid), "VM.Config.HWType",
                   err);
}

enum atl_code compute_vm_check_config_permission(const struct compute_vm_module *qemu,
                                                 struct atl_request *request, uint32_t vmid,
                                                 const char *new_pool, const Atoll__Qemu__V1__Config *before,
                                                 const Atoll__Qemu__V1__Config *after, struct atl_error *err)
{
    const struct compute_difference difference = {.kind = &compute_vm_kind,
                                                  .vmid = vmid,
                                                  .new_pool = new_pool,
                                                  .before = before != NULL ? &before->base : NULL,
                                                  .after = &after->base};
    return compute_check_settings(qemu->compute, request, &difference, err);
}

/* --- changes --- */

struct change {
    struct compute_vm_module *qemu;
    struct atl_request *request;
    const char *path; /* "/vms/100" */
    const struct compute_file *file;
    struct atl_error *err;
};

static enum atl_code check_drive_kind(const struct change *change, bool cdrom)
{
    static const char *const disk[] = {"VM.Config.Disk", NULL};
    static const char *const disc[] = {"VM.Config.CDROM", NULL};
    return atl_authorizer_require(change->qemu->compute->authorizer, atl_request_principal(change->request),
                                  change->path, cdrom ? disc : disk, change->err);
}

/* Checks both the current and the pending drive of this name. */
static enum atl_code check_existing_drives(const struct change *change, const char *name)
{
    const Atoll__Qemu__V1__Drive *drives[] = {compute_drive_find(change->file->main->config, name),
                                              compute_drive_find(change->file->pending->config, name)};
    for (size_t i = 0; i < ATL_COUNT(drives); i++)
        if (drives[i] != NULL)
            ATL_TRY(check_drive_kind(change, compute_drive_is_cdrom(drives[i])));
    return ATL_OK;
}

static enum atl_code check_listed_settings(const struct change *change, const char *list)
{
    enum atl_code code = ATL_OK;
    for (const char *at = list ?: ""; code == ATL_OK && *at != '\0';) {
        size_t length = strcspn(at, ",; ");
        const char *name = atl_arena_strndup(atl_request_arena(change->request), at, length);
        code = check_existing_drives(change, name);
        at += length;
        at += strspn(at, ",; ");
    }
    return code;
}

enum atl_code compute_vm_check_change_permission(struct compute_vm_module *qemu, struct atl_request *request,
                                                 uint32_t vmid, const Atoll__Qemu__V1__Config *set,
                                                 const char *remove, const char *revert,
                                                 struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_file file;
    const struct atl_file *text = NULL;
    size_t count = 0;
    ATL_TRY(compute_vm_load_config(qemu, vmid, arena, &file, &text, err));
    const struct change change = {qemu, request, atl_arena_format(arena, "/vms/%" PRIu32, vmid), &file, err};
    const Atoll__Qemu__V1__Config *next = compute_config_next(&file, arena);
    const struct compute_settings_change settings = {.table = &atl_msg_qemu_v1_Config,
                                                     .current = &file.main->config->base,
                                                     .next = &next->base,
                                                     .set = set != NULL ? &set->base : NULL,
                                                     .remove = remove,
                                                     .revert = revert};
    enum atl_code code = compute_vm_check_config_permission(
        qemu, request, vmid, NULL, next, (const void *)compute_settings_after(&settings, arena), err);
    const struct compute_drive *drives = set != NULL ? compute_drives(set, arena, &count) : NULL;
    for (size_t i = 0; code == ATL_OK && i < count; i++) {
        code = check_drive_kind(&change, compute_drive_is_cdrom(drives[i].drive));
        if (code == ATL_OK)
            code = check_existing_drives(&change, drives[i].name);
    }
    if (code == ATL_OK)
        code = check_listed_settings(&change, remove);
    return code == ATL_OK ? check_listed_settings(&change, revert) : code;
}

enum atl_code compute_vm_check_lock_permission(const struct compute_vm_module *qemu,
                                               struct atl_request *request, const char *lock,
                                               struct atl_error *err)
{
    /* The agent would remove the guest as an unfinished creation, or look for its saved memory. */
    if (lock != NULL && compute_list_has("create,suspending,suspended", lock))
        return atl_fail(err, ATL_E_INVALID, "lock", "only tasks set '%s'; use another lock, such as backup",
                        lock);
    return compute_vm_check_host_permission(qemu, request, lock != NULL, "lock", err);
}
