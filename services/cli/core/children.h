/* `pvesh ls`: finds the paths below a path of the API. A path has no slash at its end; the top is "". */
#ifndef CLI_CORE_CLI_CHILDREN_H
#define CLI_CORE_CLI_CHILDREN_H

#include "core/core.h"

/* Returns true if some children are objects, such as guests, which only the path's GET method can list. */
bool cli_children_need_rows(const struct cli_commands *commands, const char *path);

/*
 * Appends a JSON list of `name` and `capabilities`: D has children, r get, w set, c create, d delete. rows is
 * the answer of that GET method, or NULL. Errors: ATL_E_ABSENT the path has no children.
 */
enum atl_code cli_children_list(const struct cli_commands *commands, const char *path, const char *rows,
                                struct atl_buf *out, struct atl_error *err);

#endif
