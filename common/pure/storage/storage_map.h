/* The storage map of a migration: the parameters `targetstorage` and `target-storage`. */
#ifndef ATL_PURE_STORAGE_MAP_H
#define ATL_PURE_STORAGE_MAP_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

/*
 * Returns the target for `storage` in a map like "a:b,c:d,e": its pair if there is one, otherwise the entry
 * without a source. "1", NULL and "" keep the storage. The result is `storage` or lives in the arena.
 */
const char *atl_storage_map(const char *map, const char *storage, struct atl_arena *arena);

/*
 * Reports duplicates in a well-formed map: two entries without a source, or two pairs with the same source.
 */
void atl_storage_map_check(const char *map, const char *field, struct atl_errors *errors);

/* Returns the target storages in the order of the map, NULL-terminated. */
const char **atl_storage_map_targets(const char *map, struct atl_arena *arena);

#endif
