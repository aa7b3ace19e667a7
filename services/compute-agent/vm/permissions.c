/* Permission checks for VM settings that the expressions in the proto cannot express. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/hardware/catalog.h"
#include "core/vm/domxml.h"
#include "pure/volid.h"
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
    struct atl_error error = {0};
    enum atl_code code = is_requested ? require(qemu, request, "/", "Sys.Modify", &error) : ATL_OK;
    return code == ATL_OK ? ATL_OK : atl_fail(err, code, field, "%s for option '%s'", error.text, field);
}

enum atl_code compute_vm_check_volume_permission(struct compute_vm_module *qemu, struct atl_request *request,
                                                 const struct compute_vm_use *use, struct atl_error *err)
{
    static const char *const whole[] = {"Datastore.Allocate", NULL};
    static const char *const allocate[] = {"Datastore.AllocateSpace", NULL};
    static const char *const read_only[] = {"Datastore.AllocateSpace", "Datastore.Audit", NULL};
    char storage[101];
    char path[128];
    if (use->volid == NULL || strcmp(use->volid, "none") == 0)
        return ATL_OK;
    if (!compute_volume_storage(use->volid, storage, sizeof storage))
        return compute_vm_check_host_permission(qemu, request, true, use->name,
                                                err); /* a file or drive of the host */
    (void)snprintf(path, sizeof path, "/storage/%s", storage);
    const char *const *privileges = use->reads ? read_only : allocate;
    const char *volume = use->volid + strlen(storage) + 1;
    uint32_t owner = atl_volid_owner(use->volid);
    /* The data of other guests is only for users who may do everything on the storage. */
    if (owner != 0 && owner != use->vmid)
        privileges = whole;
    if (strncmp(volume, "backup/", 7) == 0 || strncmp(volume, "snippets/", 9) == 0)
        privileges = whole;
    return atl_authorizer_require(qemu->compute->authorizer, atl_request_principal(request), path, privileges,
                                  err);
}

static enum atl_code check_drive(struct compute_vm_module *qemu, struct atl_request *request, uint32_t vmid,
                                 const struct compute_drive *item, struct atl_error *err)
{
    struct compute_new_volume fresh;
    bool reads = compute_drive_is_cdrom(item->drive) && !compute_drive_is_new(item->drive, &fresh);
    const struct compute_vm_use file = {
        .vmid = vmid, .name = item->name, .volid = item->drive->file, .reads = reads};
    const struct compute_vm_use source = {
        .vmid = vmid, .name = item->name, .volid = item->drive->import_from, .reads = true};
    enum atl_code code = compute_vm_check_volume_permission(qemu, request, &file, err);
    return code == ATL_OK ? compute_vm_check_volume_permission(qemu, request, &source, err) : code;
}

static enum atl_code check_snippets(struct compute_vm_module *qemu, struct atl_request *request,
                                    uint32_t vmid, const Atoll__Qemu__V1__Cicustom *custom,
                                    struct atl_error *err)
{
    const char *const volids[] = {custom->user, custom->network, custom->meta, custom->vendor};
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < ATL_COUNT(volids); i++)
        code = compute_vm_check_volume_permission(
            qemu, request,
            &(const struct compute_vm_use){
                .vmid = vmid, .name = "cicustom", .volid = volids[i], .reads = true},
            err);
    return code;
}

static const char *slot_name(const char *prefix, uint32_t index, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s%" PRIu32, prefix, index);
}

/* Returns the first setting that reaches the host without a mapping, or NULL. */
static const char *find_host_setting(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    for (size_t i = 0; i < config->n_serial; i++)
        if (config->serial[i]->value != NULL && strcmp(config->serial[i]->value, "socket") != 0)
            return slot_name("serial", config->serial[i]->index, arena);
    for (size_t i = 0; i < config->n_hostpci; i++) {
        const Atoll__Qemu__V1__Hostpci *pci = config->hostpci[i]->value;
        if (pci != NULL && (pci->host != NULL || pci->romfile != NULL))
            return slot_name("hostpci", config->hostpci[i]->index, arena);
    }
    for (size_t i = 0; i < config->n_usb; i++) {
        const Atoll__Qemu__V1__Usb *usb = config->usb[i]->value;
        if (usb != NULL && usb->host != NULL && !compute_usb_is_spice(usb))
            return slot_name("usb", config->usb[i]->index, arena);
    }
    if (config->n_parallel > 0)
        return slot_name("parallel", config->parallel[0]->index, arena);
    if (config->ivshmem != NULL)
        return "ivshmem";
    if (config->hookscript != NULL)
        return "hookscript";
    return config->args != NULL ? "args" : NULL;
}

static enum atl_code check_mapping(const struct compute_vm_module *qemu, struct atl_request *request,
                                   const char *kind, const char *id, struct atl_error *err)
{
    if (id == NULL)
        return ATL_OK;
    return require(qemu, request, atl_arena_format(atl_request_arena(request), "/mapping/%s/%s", kind, id),
                   "Mapping.Use", err);
}

static enum atl_code check_mappings(const struct compute_vm_module *qemu, struct atl_request *request,
                                    const Atoll__Qemu__V1__Config *config, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < config->n_hostpci; i++)
        if (config->hostpci[i]->value != NULL)
            code = check_mapping(qemu, request, "pci", config->hostpci[i]->value->mapping, err);
    for (size_t i = 0; code == ATL_OK && i < config->n_usb; i++)
        if (config->usb[i]->value != NULL)
            code = check_mapping(qemu, request, "usb", config->usb[i]->value->mapping, err);
    for (size_t i = 0; code == ATL_OK && i < config->n_virtiofs; i++)
        if (config->virtiofs[i]->value != NULL)
            code = check_mapping(qemu, request, "dir", config->virtiofs[i]->value->dirid, err);
    if (code == ATL_OK && compute_cpu_is_custom(config->cpu))
        code = check_mapping(qemu, request, "cpu",
                             compute_catalog_id(COMPUTE_CPU_MODELS, config->cpu->cputype), err);
    return code;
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
    return require(qemu, request, slot_name("/vms/", in->vmid, arena), "VM.Config.HWType", err);
}

enum atl_code compute_vm_check_config_permission(struct compute_vm_module *qemu, struct atl_request *request,
                                                 uint32_t vmid, const Atoll__Qemu__V1__Config *config,
                                                 struct atl_error *err)
{
    if (config == NULL)
        return ATL_OK;
    size_t count = 0;
    const struct compute_drive *drives = compute_drives_and_state(config, atl_request_arena(request), &count);
    const char *host_setting = find_host_setting(config, atl_request_arena(request));
    enum atl_code code =
        compute_vm_check_host_permission(qemu, request, host_setting != NULL, host_setting, err);
    if (code == ATL_OK)
        code = check_mappings(qemu, request, config, err);
    if (code == ATL_OK && config->cicustom != NULL)
        code = check_snippets(qemu, request, vmid, config->cicustom, err);
    for (size_t i = 0; code == ATL_OK && i < count; i++)
        code = check_drive(qemu, request, vmid, &drives[i], err);
    for (size_t i = 0; code == ATL_OK && i < config->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = config->net[i]->value;
        if (net != NULL && net->bridge != NULL)
            code = compute_check_bridge_permission(qemu->compute, request, net->bridge,
                                                   net->has_tag ? net->tag : 0, err);
    }
    return code;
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
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < ATL_COUNT(drives); i++)
        if (drives[i] != NULL)
            code = check_drive_kind(change, compute_drive_is_cdrom(drives[i]));
    return code;
}

static enum atl_code check_listed_settings(const struct change *change, const char *list)
{
    enum atl_code code = ATL_OK;
    for (const char *at = list != NULL ? list : ""; code == ATL_OK && *at != '\0';) {
        size_t length = strcspn(at, ",; ");
        const char *name = atl_arena_strndup(atl_request_arena(change->request), at, length);
        code = check_existing_drives(change, name);
        if (code == ATL_OK && (strcmp(name, "args") == 0 || strcmp(name, "hookscript") == 0))
            code = compute_vm_check_host_permission(change->qemu, change->request, true, name, change->err);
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
    enum atl_code code = compute_vm_load_config(qemu, vmid, arena, &file, &text, err);
    if (code != ATL_OK)
        return code;
    const struct change change = {qemu, request, atl_arena_format(arena, "/vms/%" PRIu32, vmid), &file, err};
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
