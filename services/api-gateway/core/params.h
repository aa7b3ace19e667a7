/*
 * Merges the parameters of a request. The path takes precedence over the query, and the query over the body.
 */
#ifndef GATEWAY_CORE_PARAMS_H
#define GATEWAY_CORE_PARAMS_H

#include "core/router.h"
#include "pure/codec/codec.h"

struct gateway_params {
    struct atl_param *items;
    size_t count;
};

/*
 * The result lists the path parameters, then the query parameters, then body parameters that are not in the
 * query. It omits `_dc`, which clients send to bypass caches. A parameter that repeats a path parameter is
 * dropped if the values are equal, and is an error otherwise. Errors: ATL_E_INVALID, with details in
 * `errors`.
 */
enum atl_code gateway_params_merge(const struct gateway_match *match, const struct gateway_params *query,
                                   const struct gateway_params *body, struct atl_arena *arena,
                                   struct gateway_params *ret_params, struct atl_errors *errors);

/* The first value of that name, or NULL. */
const char *gateway_params_find(const struct gateway_params *params, const char *name);

#endif
