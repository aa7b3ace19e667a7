/* Tells whether the AppArmor profile of the node's lxc lets Docker run in a container. Pure. */
#ifndef COMPUTE_CORE_CT_NESTING_H
#define COMPUTE_CORE_CT_NESTING_H

#include "pure/base/arena.h"

/* dpkg_status: the text of /var/lib/dpkg/status. Returns the warning in the arena, or NULL. */
char *compute_ct_nesting_warning(const char *dpkg_status, struct atl_arena *arena);

#endif
