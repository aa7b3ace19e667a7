/* Converts the option `idmap` of a mount to the id maps of the kernel. Pure. */
#ifndef COMPUTE_CORE_CT_MOUNT_MAP_H
#define COMPUTE_CORE_CT_MOUNT_MAP_H

#include "atoll/lxc/v1/helper.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

/*
 * Returns "DISK HOST COUNT" lines for the user ids (type 'u') or the group ids ('g'), in the arena. Container
 * ids that the option does not name keep their usual id on the disk.
 *
 * option   "passthrough", or ranges TYPE:CONTAINER:DISK:COUNT separated by semicolons
 * map      the container's own map
 *
 * Returns NULL and sets ATL_E_INVALID for `field` if ranges overlap or exceed the container's ids.
 */
const char *compute_ct_mount_map(const char *option, char type, const Atoll__Lxc__V1__IdMap *map,
                                 const char *field, struct atl_arena *arena, struct atl_error *err);

/* Returns the id of the container's root user on the disk. option and map may be NULL. */
uint32_t compute_ct_mount_root_id(const char *option, const Atoll__Lxc__V1__IdMap *map);

#endif
