/* Reads the mount table. Unlike stat(), that never waits for a server. */
#ifndef WORKER_CORE_MOUNTS_H
#define WORKER_CORE_MOUNTS_H

#include "pure/base/arena.h"

/* `table` has the form of /proc/self/mounts. Returns the type of the top file system at the path, or NULL. */
const char *worker_mounts_find(const char *table, const char *path, struct atl_arena *arena);

#endif
