/* Cuts the copy of a guest off from the network and the host, for a test restore. Pure. */
#ifndef ATL_PURE_ISOLATE_H
#define ATL_PURE_ISOLATE_H

#include "pure/codec/codec.h"

/*
 * Removes from a guest's settings all network devices, everything of the host, the volumes of other guests,
 * and the lines that the codec does not know.
 */
void atl_guest_isolate(const struct atl_message *table, struct atl_section *section, uint32_t vmid,
                       struct atl_arena *arena);

#endif
