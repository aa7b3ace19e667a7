/* Percent escapes, and passwords in URLs. */
#ifndef ATL_PURE_URL_H
#define ATL_PURE_URL_H

#include "pure/base/arena.h"

#include "pure/base/buf.h"

#define ATL_URL_MASK       "***"
#define ATL_URL_UNRESERVED "-._~"

/* Appends a text with %XX for each byte, except ASCII letters, digits and the bytes in `kept`. */
void atl_url_add_escaped(struct atl_buf *out, const char *text, const char *kept);
/* Escapes a text for a query or for one component of a path. */
char *atl_url_escape(const char *text, struct atl_arena *arena);

/* Returns the byte of the escape that begins the text, or -1. It reads at most `length` bytes, and not past a
 * NUL. */
int atl_url_read_escape(const char *text, size_t length);
/* Decodes in place, and returns the text. Broken escapes and %00 stay as they are. */
char *atl_url_unescape(char *text);
/* Decodes in place. Returns false for a broken escape or a control byte. */
bool atl_url_unescape_strictly(char *text);

/*
 * Returns a copy in which "USER:PASSWORD@" has become "USER:***@". A user without a password is often a
 * token, and becomes "***@". Returns NULL for NULL.
 */
char *atl_url_mask_password(const char *url, struct atl_arena *arena);

#endif
