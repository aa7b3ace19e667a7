/* Reads the ties of guests (pure/guest/ties.h) from a cache that follows their files. */
#ifndef ATL_TREE_CACHE_TIES_H
#define ATL_TREE_CACHE_TIES_H

#include "pure/guest/ties.h"
#include "tree/cache_text.h"

static inline struct atl_ties atl_tree_cache_ties(const struct atl_tree_cache *cache, bool with_rules,
                                                  struct atl_arena *arena)
{
    struct atl_ties_files files = {.zones = atl_tree_cache_plain(atl_tree_cache_get(cache, ATL_TIES_ZONES)),
                                   .vnets = atl_tree_cache_plain(atl_tree_cache_get(cache, ATL_TIES_VNETS))};
    if (!with_rules)
        return atl_ties_read(&files, arena);
    files.rules = atl_tree_cache_plain(atl_tree_cache_get(cache, ATL_TIES_RULES));
    files.groups = atl_tree_cache_plain(atl_tree_cache_get(cache, ATL_TIES_GROUPS));
    files.resources = atl_tree_cache_plain(atl_tree_cache_get(cache, ATL_TIES_RESOURCES));
    return atl_ties_read(&files, arena);
}

#endif
