/* Splits and joins the command line in `entrypoint`. Pure. */
#ifndef ATL_PURE_COMMAND_H
#define ATL_PURE_COMMAND_H

#include "pure/base/arena.h"
#include "pure/base/buf.h"

/*
 * Splits a command at blanks. Single and double quotes group words. Inside double quotes, \n is a line feed,
 * \" a quote and \\ a backslash. Returns a NULL-terminated list in the arena, or NULL if a quote is not
 * closed.
 */
char **atl_command_split(const char *command, struct atl_arena *arena, size_t *ret_count);

/* Appends one word, quoted where necessary. */
void atl_command_add(struct atl_buf *command, const char *word);

#endif
