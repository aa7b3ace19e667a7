/* The tables of pvesh and pveum, which have borders and fixed columns. */
#ifndef CLI_CORE_CLI_BOX_H
#define CLI_CORE_CLI_BOX_H

#include <json-c/json.h>

#include "core/core.h"

/*
 * Appends a list of objects as rows, or an object as keys and values. It may sort the list. Returns false,
 * and appends nothing, for other data. columns   see cli_columns_find()
 */
bool cli_box_print(json_object *data, const char *columns, const struct cli_table_options *options,
                   struct atl_buf *out);

/* Appends the answer of /access/permissions as `pveum user permissions` shows it. */
void cli_box_permissions(json_object *paths, const struct cli_table_options *options, struct atl_buf *out);

#endif
