/*
 * Writes JSON from a template:
 *
 *     atl_json_format(arena, "{'name':'%s','size':%zu,'disks':%s}", name, size, disks_json)
 *
 * An apostrophe in the template stands for a double quote. A text between quotes is escaped, so it cannot end
 * the string. A text outside of quotes must be JSON itself; NULL is null there, and empty between quotes. The
 * template may be any part of a document that does not begin or end within a string. It knows %s, %.*s, and
 * %d and %u with the lengths l, ll and z.
 */
#ifndef ATL_PURE_JSON_WRITE_H
#define ATL_PURE_JSON_WRITE_H

#include "pure/base/arena.h"
#include "pure/base/buf.h"

ATL_PRINTF(2, 3) void atl_json_add(struct atl_buf *out, const char *template, ...);
ATL_PRINTF(2, 3) char *atl_json_format(struct atl_arena *arena, const char *template, ...);

/* Returns "true" or "false". */
const char *atl_json_bool(bool value);

#endif
