/*
 * Sets, deletes and reverts settings of a VM. Each change takes effect immediately, needs a hotplug action on
 * the running guest, or stays in [PENDING] until the next start.
 */
#ifndef COMPUTE_CORE_VM_UPDATE_H
#define COMPUTE_CORE_VM_UPDATE_H

#include "core/vm/config.h"
#include "pure/formats/xml.h"

struct compute_change {
    uint32_t vmid;
    const Atoll__Qemu__V1__Config *set; /* may be NULL; new volumes must already exist */
    const char *remove;                 /* "net1,scsi2", or NULL */
    const char *revert;                 /* names whose pending change is dropped, or NULL */
    const char *lock;                   /* the lock to set, or NULL */
    const char *cold;                   /* settings that must not be hotplugged, or NULL */
    const struct atl_xml *domain;       /* the running domain before the change; NULL: unknown */
    bool running;
    bool regenerate; /* rewrite the cloud-init drive, even without a change */
    bool force;      /* volumes of removed disks are freed instead of kept as unused */
};

enum compute_hot_kind {
    COMPUTE_HOT_DISK_ADD,
    COMPUTE_HOT_DISK_REMOVE,
    COMPUTE_HOT_MEDIUM, /* another medium in a CD drive */
    COMPUTE_HOT_NET_ADD,
    COMPUTE_HOT_NET_REMOVE,
    COMPUTE_HOT_NET_CHANGE, /* the port or the link; only a new MTU replaces the device */
    COMPUTE_HOT_CPU_LIMITS,
    COMPUTE_HOT_USB_ADD,
    COMPUTE_HOT_USB_REMOVE,
    COMPUTE_HOT_VCPUS,
    COMPUTE_HOT_MEMORY,
    COMPUTE_HOT_CLOUDINIT, /* regenerate the drive; its name is "cloudinit" */
    COMPUTE_HOT_DISK_LIMITS,
    COMPUTE_HOT_TABLET,
    COMPUTE_HOT_KINDS,
};

constexpr int COMPUTE_HOT_MAX = 128;
/* Actions for the caller: hotplug before it writes the new file, and free volumes afterwards. */
struct compute_update_plan {
    struct {
        enum compute_hot_kind kind;
        const char *name; /* "scsi1"; for CPU_LIMITS "cpulimit" or "cpuunits" */
    } hot[COMPUTE_HOT_MAX];
    size_t hot_count;
    const char **freed; /* volumes to remove once the file no longer names them */
    size_t freed_count;
    size_t freed_capacity;
};

const char *compute_hot_to_text(enum compute_hot_kind kind);

/*
 * Changes the file in place.
 *
 * Errors: ATL_E_INVALID unknown setting (field delete or revert), or an invalid result with details in
 * `errors`; ATL_E_ABSENT the boot order names a missing device; ATL_E_STATE the change would remove a disk of
 * a protected guest.
 */
enum atl_code compute_update(struct compute_file *file, const struct compute_change *change,
                             struct compute_update_plan *plan, struct atl_errors *errors,
                             struct atl_error *err);

/* Applies the pending changes, as a start does. */
void compute_pending_apply(struct compute_file *file, uint32_t vmid, struct compute_update_plan *plan);
bool compute_pending_any(const struct compute_file *file);

/* The devices that a running guest was asked to release and that are still configured: "net1,virtio2". */
const char *compute_unplugging(const struct compute_file *file);
/* Returns the devices in `names` that the running domain no longer has. */
const char *compute_released(const char *names, const struct atl_xml *domain, struct atl_arena *arena);

/* Is a decrease of the processors or the memory pending, which the running guest may still follow? */
bool compute_is_shrinking(const struct compute_file *file);
/* Has the running domain given up processors or memory of such a decrease? */
bool compute_has_shrunk(const struct compute_file *file, const struct atl_xml *domain);

/* Records a detached volume in the next free unused[n] slot, unless it is already listed. */
void compute_unused_add(Atoll__Qemu__V1__Config *config, const char *volid, struct atl_arena *arena);

#endif
