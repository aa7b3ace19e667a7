/* The kinds of guests, the paths of their configuration files, and the `lock` setting. Pure. */
#ifndef COMPUTE_CORE_GUEST_GUEST_H
#define COMPUTE_CORE_GUEST_GUEST_H

#include "pure/base/error.h"

/* The names that differ between virtual machines and containers. Compare kinds by address. */
struct compute_guest_kind {
    const char *label;   /* in messages: "VM", "CT" */
    const char *folder;  /* below nodes/NODE/ in the tree */
    const char *ha_type; /* in resource ids: "vm", "ct" */
    const char *create_task;
    const char *tunnel_task; /* it also fills a reservation */
    const char *destroy_task;
};

extern const struct compute_guest_kind compute_vm_kind, compute_ct_kind;

/* type: "qemu" or "lxc", as in the API. */
const struct compute_guest_kind *compute_guest_kind_from_text(const char *type);

constexpr int COMPUTE_GUEST_PATH_MAX = 200;
constexpr int COMPUTE_GUEST_LOCK_NAME_MAX = 32;

/* "nodes/n1/lxc/" */
void compute_guest_folder(const struct compute_guest_kind *kind, const char *node,
                          char ret_path[COMPUTE_GUEST_PATH_MAX]);
/* "nodes/n1/lxc/101.conf" */
void compute_guest_path(const struct compute_guest_kind *kind, const char *node, uint32_t vmid,
                        char ret_path[COMPUTE_GUEST_PATH_MAX]);
/* Returns 0 if the file name is not ID.conf with a valid id. */
uint32_t compute_guest_vmid_from_path(const char *path);
/* "guest-101": the name of the guest's tree lock (tree/treelock.h). */
void compute_guest_treelock_name(uint32_t vmid, char ret_name[COMPUTE_GUEST_LOCK_NAME_MAX]);

/* lock: the `lock` setting of a guest, or NULL. name: "create", "migrate", ... */
bool compute_guest_lock_is(const char *lock, const char *name);

/* Clients and ha-lrm match the texts of the following errors. */

/* Succeeds if lock is NULL. Errors: ATL_E_STATE "VM is locked (backup)". */
enum atl_code compute_guest_check_unlocked(const struct compute_guest_kind *kind, const char *lock,
                                           struct atl_error *err);
/* Returns whether a request must respect the lock. No request skips or removes the lock of an import. */
bool compute_guest_lock_binds(const char *lock, bool skiplock);
/* Returns ATL_E_ABSENT "Configuration file 'PATH' does not exist". */
enum atl_code compute_guest_fail_absent(const char *path, struct atl_error *err);
/* Returns ATL_E_EXISTS "CT 101 already exists on node 'n1'". field may be NULL. */
enum atl_code compute_guest_fail_exists(const struct compute_guest_kind *kind, const char *node,
                                        uint32_t vmid, const char *field, struct atl_error *err);

#endif
