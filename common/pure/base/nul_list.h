/*
 * Clients separate the NAME=VALUE entries of the parameter `env` by NUL, which neither a message nor a
 * command line can hold. Inside Atoll the separator is the two characters \0, and the codec converts it.
 */
#ifndef ATL_PURE_NUL_LIST_H
#define ATL_PURE_NUL_LIST_H

#include "pure/base/arena.h"
#include "pure/base/buf.h"

/* True if the parameter with this name is such a list. */
bool atl_is_nul_list(const char *name);

/* Replaces each NUL by the two characters. The result lives in the arena. */
char *atl_nul_list_to_text(const char *bytes, size_t length, struct atl_arena *arena);
/* Appends the list with NUL as its separator. */
void atl_nul_list_from_text(const char *text, struct atl_buf *out);

/* Returns the length of the first entry. \0 separates entries only where NAME= follows it. */
size_t atl_nul_list_entry_length(const char *text);

#endif
