/* Lists for people: their added columns, --columns, filters, --sort and CSV. */
#ifndef CLI_CORE_CLI_VIEW_H
#define CLI_CORE_CLI_VIEW_H

#include "core/core.h"

/* True for --columns, --filter and --sort of a list, and for the name of one of its columns. */
bool cli_view_has_option(const struct cli_args *args, const char *name);
/* Errors: ATL_E_INVALID there is no such column; ATL_E_LIMIT. */
enum atl_code cli_view_add_option(struct cli_args *args, const char *name, const char *value,
                                  struct atl_arena *arena, struct atl_error *err);
/* Returns the names of all columns of a list, the default ones first. NULL ends them. */
const char **cli_view_all_columns(const struct cli_args *args, struct atl_arena *arena);

/* Returns a column that a list gets in addition to the fields of its rows, or NULL. */
const struct atl_field *cli_view_added_field(const struct atl_message *row, const char *name);

/* Returns the format of a list. It is never CLI_OUTPUT_AUTO. */
enum cli_output cli_view_output(const struct cli_args *args, bool is_terminal);
/* False if the answer is printed as the API gives it. */
bool cli_view_applies(const struct cli_args *args, bool is_terminal);
/* Returns the type of the cluster's resources that the added columns need, or NULL. */
const char *cli_view_resource_type(const struct cli_args *args);
/* Appends an answer in the format args->output. `resources` is their JSON, or NULL. */
void cli_view_text(const struct cli_args *args, const char *json, const char *resources,
                   struct cli_table_options options, struct atl_buf *out);

/* True if a list with commas, semicolons or spaces has this item. */
bool cli_list_has(const char *list, const char *item);

/* Returns "start VM" for "qmstart", or else the type itself. */
const char *cli_task_words(const char *type, struct atl_arena *arena);

#endif
