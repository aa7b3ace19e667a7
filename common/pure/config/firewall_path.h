/* The place of a guest's firewall rules in the tree. */
#ifndef ATL_PURE_FIREWALL_PATH_H
#define ATL_PURE_FIREWALL_PATH_H

#include "pure/base/arena.h"

static inline const char *atl_firewall_path(uint32_t vmid, struct atl_arena *arena)
{
    return atl_arena_format(arena, "firewall/%" PRIu32 ".fw", vmid);
}

#endif
