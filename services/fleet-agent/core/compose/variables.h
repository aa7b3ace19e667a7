/* Replaces ${NAME} in texts, and reads files of variables, as the Compose specification says. Pure. */
#ifndef FLEET_CORE_COMPOSE_VARIABLES_H
#define FLEET_CORE_COMPOSE_VARIABLES_H

#include "pure/access/acl.h"
#include "pure/base/map.h"

/* Starts zeroed, but for the arena. */
struct fleet_variables {
    struct atl_arena *arena;
    struct atl_map given;  /* by the caller; these override the next */
    struct atl_map dotenv; /* from the file .env */
    struct atl_map unset;  /* result: the names that were used without a value or a default */
    size_t bytes;          /* of all results */
};

/* Returns NULL if the variable is not set. */
const char *fleet_variables_get(const struct fleet_variables *variables, const char *name);
/* Errors: ATL_E_INVALID, with a text that names no place. */
enum atl_code fleet_variables_expand(struct fleet_variables *variables, const char *text,
                                     const char **ret_text, struct atl_error *err);
/* Adds the variables of a file to `into`. Its values may use its earlier lines. Errors: ATL_E_INVALID, with
 * the name and the line. */
enum atl_code fleet_variables_read_file(struct fleet_variables *variables, const char *name, const char *text,
                                        struct atl_map *into, struct atl_error *err);

#endif
