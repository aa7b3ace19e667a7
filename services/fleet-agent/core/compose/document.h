/* Reads YAML into a tree, with anchors and merge keys resolved. Pure. */
#ifndef FLEET_CORE_COMPOSE_DOCUMENT_H
#define FLEET_CORE_COMPOSE_DOCUMENT_H

#include "pure/base/error.h"
#include "pure/base/map.h"

enum fleet_yaml_kind { FLEET_YAML_NULL, FLEET_YAML_TEXT, FLEET_YAML_LIST, FLEET_YAML_MAP };

struct fleet_yaml {
    enum fleet_yaml_kind kind;
    size_t line;      /* from 1; for the value of a key, the line of that key */
    const char *key;  /* under which a map has it; the items of a list have the key of that list */
    const char *text; /* of a text */
    struct {
        const struct fleet_yaml **items; /* of a list */
        size_t count;
        size_t capacity;
    } list;
    struct atl_map members; /* of a map: struct fleet_yaml */
};

/* The tree lives in the arena, and has no cycles. Errors: ATL_E_INVALID, with the line. */
enum atl_code fleet_yaml_read(const char *text, struct atl_arena *arena, const struct fleet_yaml **ret_top,
                              struct atl_error *err);
/* Returns the value of a key, or NULL if it is missing or null. map may be NULL. */
const struct fleet_yaml *fleet_yaml_get(const struct fleet_yaml *map, const char *key);
/* Fails with ATL_E_INVALID, and names the line and the key of the node. */
ATL_PRINTF(3, 4)
enum atl_code fleet_yaml_refuse(const struct fleet_yaml *node, struct atl_error *err, const char *format,
                                ...);

#endif
