/* The difference between two interfaces files, for people. */
#ifndef SDN_CORE_HOST_DIFF_H
#define SDN_CORE_HOST_DIFF_H

#include "pure/base/arena.h"

/* Returns a unified diff from PATH to PATH.new, or NULL if the lines are equal. It hides wireless keys. */
const char *sdn_host_diff(const char *path, const char *before, const char *after, struct atl_arena *arena);

#endif
