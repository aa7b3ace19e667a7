/*
 * Paths in /etc/pve, and their paths in the tree. Pure. A path has no slash at its start. The path of a
 * folder's entry ends with one.
 */
#ifndef ATL_PURE_MOUNT_PATHS_H
#define ATL_PURE_MOUNT_PATHS_H

#include "pure/base/arena.h"
#include "pure/base/text.h"

#define ATL_MOUNT_LOCKS        "priv/lock/"
#define ATL_MOUNT_STORED_LOCKS ".state/lock/"

/* services/config-fs/README.md lists the paths that differ. */
const char *atl_mount_path_to_stored(const char *path, struct atl_arena *arena);
const char *atl_mount_path_from_stored(const char *stored, struct atl_arena *arena);
/* Returns 0 if a user may create this file or folder, otherwise ENAMETOOLONG, EINVAL or EPERM. */
int atl_mount_path_check(const char *path);

/* Returns "ID.conf" within the path of a guest's file, otherwise NULL. */
const char *atl_mount_path_guest_name(const char *path);
bool atl_mount_path_is_secret(const char *path);

#endif
