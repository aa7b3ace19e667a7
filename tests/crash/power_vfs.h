/*
 * An in-memory file system for SQLite that simulates power loss: any sector that was written but not synced
 * may be lost.
 */
#ifndef POWER_VFS_H
#define POWER_VFS_H

#include "pure/base/base.h"

/* Registers the VFS "power" with an empty disk. The seed decides which sectors survive. */
void power_vfs_start(uint64_t seed);
/*
 * Cuts the power after this many more writes, syncs, truncations and deletions; all later ones fail.
 * UINT64_MAX: never.
 */
void power_vfs_fail_after(uint64_t operations);
/* Returns the number of operations since the start. */
uint64_t power_vfs_operations(void);
/* Restores the power; files keep only the data that survived. All handles must be closed. */
void power_vfs_restart(void);
void power_vfs_end(void);

#endif
