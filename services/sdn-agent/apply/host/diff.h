/* The difference between two interfaces files, for people. */
#ifndef SDN_APPLY_HOST_DIFF_H
#define SDN_APPLY_HOST_DIFF_H

#include "pure/base/arena.h"

/* Returns a unified diff from PATH to PATH.new, or NULL if the lines are equal. It hides wireless keys. If
 * diff fails, the text says why. */
const char *sdn_host_diff(const char *path, const char *before, const char *after, struct atl_arena *arena);

#endif
