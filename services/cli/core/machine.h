/* Turns the answer of import-metadata into the parameters of a new VM. The texts live in the arena. */
#ifndef CLI_CORE_CLI_MACHINE_H
#define CLI_CORE_CLI_MACHINE_H

#include <json-c/json.h>

#include "core/core.h"

/*
 * Adds the settings of an imported machine to the parameters, except those that the user has given or listed
 * in --delete. Errors: ATL_E_LIMIT; ATL_E_INVALID.
 */
enum atl_code cli_machine_add_params(struct cli_args *args, json_object *metadata, struct atl_arena *arena,
                                     struct atl_error *err);
/* Leaves out the warnings about what --delete lists. The list ends with NULL. */
const char **cli_machine_warnings(struct cli_args *args, json_object *metadata, struct atl_arena *arena);

#endif
