/* How disks are arranged: the groups of a ZFS pool, and the mount of a folder. */
#ifndef WORKER_CORE_DISKS_LAYOUT_H
#define WORKER_CORE_DISKS_LAYOUT_H

#include "atoll/disk/v1/disk.msg.h"
#include "atoll/disk/v1/job.msg.h"
#include "pure/base/error.h"

#define WORKER_FOLDERS "/mnt/pve"

/*
 * Returns the command `first` (NULL-terminated), followed by the job's devices as zpool takes them.
 * Errors: ATL_E_INVALID their number does not fit the level.
 */
enum atl_code worker_pool_command(const char *const *first, const Atoll__Disk__V1__Job *job,
                                  struct atl_arena *arena, const char ***ret_argv, struct atl_error *err);

/* Returns the name of the systemd unit that mounts a folder. */
char *worker_mount_unit_name(const char *name, struct atl_arena *arena);
char *worker_mount_unit_write(const char *name, const char *uuid, const char *filesystem,
                              struct atl_arena *arena);
/* Returns NULL unless the unit mounts a device at a folder directly below WORKER_FOLDERS. */
Atoll__Disk__V1__Folder *worker_mount_unit_read(const void *bytes, size_t size, struct atl_arena *arena);

#endif
