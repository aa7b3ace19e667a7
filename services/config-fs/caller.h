/* The process behind a request. The kernel names its thread, or 0 for one outside our pid namespace. */
#ifndef FS_CALLER_H
#define FS_CALLER_H

#include <sys/types.h>

#include "pure/base/arena.h"

/* Returns the name of the program, or "". */
const char *fs_caller_program(pid_t thread, struct atl_arena *arena);
bool fs_caller_has_ended(pid_t thread);
bool fs_caller_is_same(pid_t thread, pid_t other);

#endif
