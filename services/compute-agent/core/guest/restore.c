/* Rules that the restores of VMs and containers share. */
#include "core/guest/restore.h"

#include "pure/storage_map.h"

enum atl_code compute_restore_check_map(const char *map, struct atl_arena *arena, struct atl_error *err)
{
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    atl_storage_map_check(map, "storage-map", errors);
    return errors->count == 0 ? ATL_OK
                              : atl_fail(err, ATL_E_INVALID, "storage-map", "%s", errors->items[0].text);
}

char *compute_restore_storage(const char *map, const char *storage, const char *origin,
                              struct atl_arena *arena)
{
    /* The last entry without a source counts. */
    const char *whole = atl_arena_format(arena, "%s,%s", storage ?: "", map ?: "");
    return atl_arena_strdup(arena, atl_storage_map(whole, origin, arena));
}
