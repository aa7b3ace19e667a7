/* Writes the data of an answer as indented JSON or as YAML. Both sort the keys. */
#ifndef CLI_CORE_CLI_DATA_H
#define CLI_CORE_CLI_DATA_H

#include <json-c/json.h>

#include "pure/base/arena.h"
#include "pure/base/buf.h"

struct cli_member {
    const char *key; /* NULL in a list */
    json_object *value;
};

/* Returns the members of an object, sorted by key. A NULL key ends them; other data has none. */
const struct cli_member *cli_data_members(json_object *data, struct atl_arena *arena);
/* Sorts a list of objects by one key, and keeps the order of equal ones. Leaves other data alone. */
void cli_data_sort(json_object *rows, const char *key);

/* One line, without its end. */
void cli_data_compact(json_object *data, struct atl_buf *out);

/* The layout that scripts search with grep: three spaces for each level, and `"key" : value`. */
void cli_data_json(json_object *data, struct atl_buf *out);
void cli_data_yaml(json_object *data, struct atl_buf *out);
/* The same without the first line, "---". */
void cli_data_yaml_body(json_object *data, struct atl_buf *out);

#endif
