/* Cuts the copy of a guest off from the network and the host, for a test restore. Pure. */
#ifndef COMPUTE_CORE_GUEST_ISOLATE_H
#define COMPUTE_CORE_GUEST_ISOLATE_H

#include "pure/codec.h"

/*
 * Removes from a guest's settings all network devices, everything of the host, the volumes of other guests,
 * and the lines that the codec does not know.
 */
void compute_guest_isolate(const struct atl_message *table, struct atl_section *section, uint32_t vmid,
                           struct atl_arena *arena);

#endif
