/*
 * What the messages of other programs mean. These programs have no codes for the causes that Atoll treats
 * differently. foreign.c has one table for each program, and no other code compares their messages.
 */
#ifndef ATL_PURE_FOREIGN_H
#define ATL_PURE_FOREIGN_H

#include "pure/base/error.h"

enum atl_foreign_cause {
    ATL_APT_IS_LOCKED,
    ATL_ETCD_HAS_LEARNER, /* another member is joining */
    ATL_ETCD_HAS_NO_LEADER,
    ATL_ETCD_IS_FULL,
    ATL_ETCD_IS_UNHEALTHY,
    ATL_ETCD_LACKS_MEMBER,
    ATL_IFUPDOWN_HAS_FAILED, /* this line of its output reports an error */
    ATL_LIBARCHIVE_NAME_IS_UNCONVERTED,
    ATL_LIBC_DISK_IS_FULL, /* from any program that prints strerror() */
    ATL_LIBVIRT_JOB_IS_NOT_READY,
    ATL_LIBVIRT_UUID_IS_TAKEN,
    ATL_LVM_IS_FULL,
    ATL_LVM_IS_IN_USE,
    ATL_LVM_NAME_IS_TAKEN,
    ATL_MOUNT_LACKS_KERNEL_DRIVER,
    ATL_PVE_LOG_IS_EMPTY, /* the only line of a task that has not written one yet */
    ATL_QEMU_IMG_LACKS_BITMAP,
    ATL_QEMU_IMG_LACKS_SNAPSHOT,
    ATL_QEMU_LACKS_KEY,
    ATL_QEMU_LACKS_SNAPSHOT,
    ATL_QEMU_NBD_SERVER_RUNS,
    ATL_QEMU_WARNS,             /* this line of its output is not an error */
    ATL_ZFS_DATA_EXCEEDS_QUOTA, /* a warning of zfs receive */
    ATL_ZFS_DATA_IS_INTACT,
    ATL_ZFS_HAS_CLONES,
    ATL_ZFS_IS_BUSY,
    ATL_ZFS_IS_FULL,
    ATL_ZFS_LACKS_DATASET,
    ATL_ZFS_LACKS_DEVICE,
    ATL_ZFS_LACKS_POOL,
    ATL_ZFS_NAME_IS_TAKEN,
    ATL_FOREIGN_CAUSES,
};

/* Does the program's message name this cause? Text of Atoll may surround the message. */
bool atl_foreign_says(const char *text, enum atl_foreign_cause cause);

/* Return the code for a failure of the program. An unknown message gives ATL_E_IO. */
enum atl_code atl_foreign_lvm_code(const char *text);
enum atl_code atl_foreign_zfs_code(const char *text);

#endif
