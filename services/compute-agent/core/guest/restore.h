/* Rules that the restores of VMs and containers share. Pure. */
#ifndef COMPUTE_CORE_GUEST_RESTORE_H
#define COMPUTE_CORE_GUEST_RESTORE_H

#include "core/guest/guest.h"
#include "pure/arena.h"

/* Checks the parameter `storage-map`, which may be NULL. Errors: ATL_E_INVALID it is ambiguous. */
ATL_MUST_CHECK enum atl_code compute_restore_check_map(const char *map, struct atl_arena *arena,
                                                       struct atl_error *err);
/* Returns the storage for a volume that was on `origin`: the map's, or `storage`, or `origin`. Both may be
 * NULL. */
char *compute_restore_storage(const char *map, const char *storage, const char *origin,
                              struct atl_arena *arena);

#endif
