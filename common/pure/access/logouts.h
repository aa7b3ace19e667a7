/*
 * The list of sessions that ended with a logout. An entry stays until all tickets of its session have
 * expired. It has 16 bytes: the session id and that time, both little-endian.
 */
#ifndef ATL_PURE_LOGOUTS_H
#define ATL_PURE_LOGOUTS_H

#include "pure/base/buf.h"

#define ATL_LOGOUTS_FILE ".state/logouts"

constexpr int ATL_LOGOUTS_MAX = 4096;

bool atl_logouts_has(const char *list, size_t size, uint64_t session);

/* Writes the list with the session and without expired entries. Returns false if the list is full. */
[[nodiscard]] bool atl_logouts_add(const char *list, size_t size, uint64_t session, int64_t now,
                                   struct atl_buf *out);

#endif
