/* Maps a verb and a path to a method. The router is built once from the contract and names no endpoint. */
#ifndef GATEWAY_CORE_ROUTER_H
#define GATEWAY_CORE_ROUTER_H

#include "pure/base/arena.h"
#include "pure/codec/contract.h"

constexpr int GATEWAY_SEGMENTS_MAX = 24;
constexpr int GATEWAY_PATH_PARAMS_MAX = 8;

struct gateway_router;

struct gateway_path_param {
    const char *name;  /* as in the contract */
    const char *value; /* decoded, in the arena of the match */
};

struct gateway_match {
    const struct atl_rpc *rpc; /* NULL: no such method */
    struct gateway_path_param params[GATEWAY_PATH_PARAMS_MAX];
    size_t param_count;
};

/* The router lives in the arena; `contract` (NULL-terminated, as atl_contract) must outlive it. Asserts that
 * no two methods have the same verb and path: the plugin refuses such protos. */
struct gateway_router *gateway_router_new(const struct atl_service *const *contract, struct atl_arena *arena);

/* Returns ATL_NO_VERB for an HTTP method that the API does not use. */
enum atl_verb gateway_verb_from_text(const char *method);

/*
 * Looks a path up ("/nodes/pve1/qemu/100"; without the prefix /api2/json). A fixed segment beats a parameter,
 * and a parameter named "volume" or "cidr" that ends a path takes all the rest, slashes too. Empty segments
 * are skipped. A segment with a broken escape matches nothing.
 */
void gateway_router_find(const struct gateway_router *router, enum atl_verb verb, const char *path,
                         struct atl_arena *arena, struct gateway_match *ret_match);

/* The format of an answer. */
enum gateway_form {
    GATEWAY_FORM_JSON,
    GATEWAY_FORM_EXTJS,
    GATEWAY_FORM_SPICE,
    GATEWAY_FORM_TEXT,
    GATEWAY_FORM_UNKNOWN,
    GATEWAY_FORM_NONE
};

/*
 * Strips "/api2/json", "/api2/extjs" or "/api2/spiceconfig", and returns the format and the remaining path.
 * GATEWAY_FORM_NONE: another prefix; GATEWAY_FORM_UNKNOWN: /api2/ with an unsupported format.
 * GATEWAY_FORM_TEXT: an alias of a method that returns one text, which is sent without JSON.
 */
enum gateway_form gateway_form_cut(const char *path, const char **ret_rest);

#endif
