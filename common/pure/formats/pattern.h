/* Patterns of the contract: Perl syntax, matched against the whole value, compiled once. */
#ifndef ATL_PURE_PATTERN_H
#define ATL_PURE_PATTERN_H

#include "pure/base/arena.h"

/*
 * Matches `length` bytes of value, which need no NUL. The pattern must keep its address, which is the key in
 * a bounded cache of compiled patterns.
 *
 * Returns false if the value does not match, if matching exceeds the step limit, or if the pattern does not
 * compile (tests detect that with atl_pattern_check()). Not thread-safe.
 */
bool atl_pattern_matches(const char *pattern, const char *value, size_t length);

/* Matches like atl_pattern_matches(), and returns a copy of the first group, or NULL. */
char *atl_pattern_capture(const char *pattern, const char *value, struct atl_arena *arena);

/* True if the pattern compiles. Otherwise *ret_offset is the position of the error. */
bool atl_pattern_check(const char *pattern, size_t *ret_offset);

#endif
