/* Base64 with padding. */
#ifndef ATL_PURE_BASE64_H
#define ATL_PURE_BASE64_H

#include "pure/base/arena.h"
#include "pure/base/buf.h"

char *atl_base64_encode(const char *bytes, size_t size, struct atl_arena *arena);
/* Appends the decoded bytes. Returns false if the text is NULL or not base64. */
bool atl_base64_decode(const char *text, struct atl_buf *out);

#endif
