/* Runs ovs-vsctl. */
#ifndef SDN_APPLY_VSCTL_H
#define SDN_APPLY_VSCTL_H

#include "tool/tool.h"

/* Returns the command with these words, which end with NULL. It waits so long for the switch. */
struct atl_tool sdn_vsctl(const char *const *words, unsigned int wait_s, struct atl_arena *arena);

#endif
