/* The kinds of guests, the paths of their configuration files, and the `lock` setting. */
#include "core/guest/guest.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pure/guest/import_lock.h"

constexpr int VMID_MIN = 100;
constexpr int VMID_MAX = 999999999;

const struct compute_guest_kind compute_vm_kind = {
    .label = "VM",
    .folder = "qemu-server",
    .ha_type = "vm",
    .create_task = "qmcreate",
    .tunnel_task = "qmtunnel",
    .destroy_task = "qmdestroy",
};

const struct compute_guest_kind compute_ct_kind = {
    .label = "CT",
    .folder = "lxc",
    .ha_type = "ct",
    .create_task = "vzcreate",
    .tunnel_task = "vzmtunnel",
    .destroy_task = "vzdestroy",
};

const struct compute_guest_kind *compute_guest_kind_from_text(const char *type)
{
    return strcmp(type, "lxc") == 0 ? &compute_ct_kind : &compute_vm_kind;
}

void compute_guest_folder(const struct compute_guest_kind *kind, const char *node,
                          char ret_path[COMPUTE_GUEST_PATH_MAX])
{
    (void)snprintf(ret_path, COMPUTE_GUEST_PATH_MAX, "nodes/%s/%s/", node, kind->folder);
}

void compute_guest_path(const struct compute_guest_kind *kind, const char *node, uint32_t vmid,
                        char ret_path[COMPUTE_GUEST_PATH_MAX])
{
    (void)snprintf(ret_path, COMPUTE_GUEST_PATH_MAX, "nodes/%s/%s/%" PRIu32 ".conf", node, kind->folder,
                   vmid);
}

uint32_t compute_guest_vmid_from_path(const char *path)
{
    const char *slash = strrchr(path, '/');
    char *end = NULL;
    unsigned long vmid = slash != NULL ? strtoul(slash + 1, &end, 10) : 0;
    return vmid >= VMID_MIN && vmid <= VMID_MAX && strcmp(end, ".conf") == 0 ? (uint32_t)vmid : 0;
}

void compute_guest_treelock_name(uint32_t vmid, char ret_name[COMPUTE_GUEST_LOCK_NAME_MAX])
{
    (void)snprintf(ret_name, COMPUTE_GUEST_LOCK_NAME_MAX, "guest-%" PRIu32, vmid);
}

bool compute_guest_lock_is(const char *lock, const char *name)
{
    return lock != NULL && strcmp(lock, name) == 0;
}

static enum atl_reason lock_reason(const struct compute_guest_kind *kind, const char *lock)
{
    if (compute_guest_lock_is(lock, "migrate"))
        return ATL_REASON_GUEST_MIGRATES;
    if (compute_guest_lock_is(lock, ATL_IMPORT_LOCK))
        return ATL_REASON_GUEST_IS_IMPORTED;
    if (compute_guest_lock_is(lock, "standby"))
        return ATL_REASON_GUEST_IS_STANDBY;
    if (kind == &compute_vm_kind)
        return compute_guest_lock_is(lock, "suspended") ? ATL_REASON_VM_HIBERNATES : ATL_REASON_VM_IS_LOCKED;
    return compute_guest_lock_is(lock, "mounted") ? ATL_REASON_CT_IS_MOUNTED : ATL_REASON_CT_IS_LOCKED;
}

enum atl_code compute_guest_check_unlocked(const struct compute_guest_kind *kind, const char *lock,
                                           struct atl_error *err)
{
    if (lock == NULL)
        return ATL_OK;
    return atl_fail_for(err, lock_reason(kind, lock), NULL, ATL_CODED("guest-locked", "%s is locked (%s)%s"),
                        kind->label, lock,
                        compute_guest_lock_is(lock, ATL_IMPORT_LOCK) ? "; " ATL_IMPORT_ADVICE : "");
}

bool compute_guest_lock_binds(const char *lock, bool skiplock)
{
    return !skiplock || compute_guest_lock_is(lock, ATL_IMPORT_LOCK);
}

enum atl_code compute_guest_fail_absent(const char *path, struct atl_error *err)
{
    return atl_fail_for(err, ATL_REASON_NO_SUCH_GUEST, NULL,
                        ATL_CODED("no-such-guest", "Configuration file '%s' does not exist"), path);
}

enum atl_code compute_guest_fail_exists(const struct compute_guest_kind *kind, const char *node,
                                        uint32_t vmid, const char *field, struct atl_error *err)
{
    char prefix[48] = "";
    if (kind == &compute_vm_kind)
        (void)snprintf(prefix, sizeof prefix, "unable to create VM %" PRIu32 " - ", vmid);
    return atl_fail(err, ATL_E_EXISTS, field,
                    ATL_CODED("guest-exists", "%s%s %" PRIu32 " already exists on node '%s'"), prefix,
                    kind->label, vmid, node);
}
