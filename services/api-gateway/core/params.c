/* Parameters of path, query and body. */
#include "core/params.h"

#include <string.h>

#include "pure/base/array.h"

const char *gateway_params_find(const struct gateway_params *params, const char *name)
{
    for (size_t i = 0; i < params->count; i++) {
        if (strcmp(params->items[i].name, name) == 0)
            return params->items[i].value;
    }
    return NULL;
}

static const struct gateway_path_param *path_param(const struct gateway_match *match, const char *name)
{
    return ATL_FIND(match->params, match->param_count, name, name);
}

/* Adds the parameters that `stronger` does not contain. */
static enum atl_code add_params(const struct gateway_match *match, const struct gateway_params *from,
                                const struct gateway_params *stronger, struct gateway_params *to,
                                struct atl_errors *errors)
{
    enum atl_code code = ATL_OK;
    for (size_t i = 0; i < from->count; i++) {
        const struct atl_param *param = &from->items[i];
        if (strcmp(param->name, "_dc") == 0)
            continue;
        const struct gateway_path_param *fixed = path_param(match, param->name);
        if (fixed != NULL) {
            if (param->value != NULL && strcmp(param->value, fixed->value) != 0) {
                atl_errors_add(errors, param->name, "duplicate parameter (the path has '%s')", fixed->value);
                code = ATL_E_INVALID;
            }
            continue;
        }
        /* preview=0 in the query must not hide preview=1 in the body. Both stay, and are refused. */
        if (stronger == NULL || gateway_params_find(stronger, param->name) == NULL ||
            strcmp(param->name, "preview") == 0)
            to->items[to->count++] = *param;
    }
    return code;
}

enum atl_code gateway_params_merge(const struct gateway_match *match, const struct gateway_params *query,
                                   const struct gateway_params *body, struct atl_arena *arena,
                                   struct gateway_params *ret_params, struct atl_errors *errors)
{
    struct gateway_params all = {0};
    all.items = atl_arena_array(arena, struct atl_param, match->param_count + query->count + body->count + 1);
    for (size_t i = 0; i < match->param_count; i++)
        all.items[all.count++] =
            (struct atl_param){.name = match->params[i].name, .value = match->params[i].value};
    enum atl_code of_query = add_params(match, query, NULL, &all, errors);
    enum atl_code of_body = add_params(match, body, query, &all, errors);
    if (of_query != ATL_OK || of_body != ATL_OK)
        return ATL_E_INVALID;
    *ret_params = all;
    return ATL_OK;
}
