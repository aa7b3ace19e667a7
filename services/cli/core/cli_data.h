/* Writes the data of an answer as indented JSON or as YAML. Both sort the keys. */
#ifndef CLI_CORE_CLI_DATA_H
#define CLI_CORE_CLI_DATA_H

#include <json-c/json.h>

#include "pure/buf.h"

/* The layout that scripts search with grep: three spaces for each level, and `"key" : value`. */
void cli_data_json(json_object *data, struct atl_buf *out);
void cli_data_yaml(json_object *data, struct atl_buf *out);

#endif
