/* Turns the output of a guest's console into plain text. Pure; the output is untrusted. */
#ifndef COMPUTE_CORE_GUEST_LOG_TEXT_H
#define COMPUTE_CORE_GUEST_LOG_TEXT_H

#include "pure/base/arena.h"

/* Returns UTF-8 without escape sequences, and without control characters other than tab and line feed. */
char *compute_log_plain(const char *bytes, size_t size, struct atl_arena *arena);
/* Returns the offset at which the last `lines` lines begin. */
size_t compute_log_find_tail(const char *bytes, size_t size, size_t lines);

#endif
