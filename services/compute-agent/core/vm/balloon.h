/* Decides how much memory each VM gets, and how hard the kernel looks for identical pages. Pure. */
#ifndef COMPUTE_CORE_VM_BALLOON_H
#define COMPUTE_CORE_VM_BALLOON_H

#include "pure/base/base.h"

/* All sizes are bytes. */
struct compute_node_memory {
    uint64_t total;
    uint64_t available;
    uint32_t target_percent; /* of `total` that the node may use */
};

struct compute_balloon {
    uint32_t vmid;
    uint32_t shares; /* 0: the VM gets `least` */
    uint64_t least;
    uint64_t most;
    uint64_t now;
    uint64_t spare;  /* the guest can do without this part of `now` */
    uint64_t wanted; /* the result; equal to `now` if nothing changes */
};

/*
 * Sets `wanted` of each VM to its next step. The VMs share the memory above their minimums by their shares.
 * While the node is above its target, only one that runs out of memory grows; while it is below, none
 * shrinks.
 */
void compute_balloons_plan(const struct compute_node_memory *node, struct compute_balloon *vms, size_t count);

/* Returns the next value of KSM's pages_to_scan. 0 means that KSM does not run, also in `pages`. */
uint32_t compute_ksm_pages(const struct compute_node_memory *node, uint32_t pages);

#endif
