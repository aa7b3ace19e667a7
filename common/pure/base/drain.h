/* Chooses target nodes for the guests of a drained node, by free memory. Pure. */
#ifndef ATL_PURE_DRAIN_H
#define ATL_PURE_DRAIN_H

#include "pure/base/base.h"

struct atl_drain_guest {
    uint32_t vmid;
    uint64_t memory_bytes; /* 0 for a stopped guest */
    const char *target;    /* output; NULL: no node has enough memory */
};

struct atl_drain_node {
    const char *name;
    uint64_t free_bytes; /* reduced by the memory of each assigned guest */
};

/*
 * Assigns each guest, largest first, to the node with the most free memory, provided that a sixteenth of that
 * memory remains. The node name breaks ties. Stopped guests are assigned in the same way and need no memory.
 * Sorts `guests` by size, then by id.
 */
void atl_drain_place(struct atl_drain_guest *guests, size_t count, struct atl_drain_node *nodes,
                     size_t node_count);

#endif
