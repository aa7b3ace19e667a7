/* Compares the objects that guests need; see needs.h. */
#include "core/recovery/needs.h"

#include "pure/base/text.h"
#include "pure/codec/codec.h"

Atoll__Recovery__V1__Need *site_needs_find(const struct site_needs *needs, const char *kind, const char *name)
{
    for (size_t i = 0; i < needs->count; i++)
        if (strcmp(needs->items[i]->name, name) == 0 && strcmp(needs->items[i]->kind, kind) == 0)
            return needs->items[i];
    return NULL;
}

static const char *drop_comment(const char *form, struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, form);
    const char *kept = "";
    for (const char *part; (part = strsep(&rest, "&")) != NULL;)
        if (!atl_text_begins(part, "comment="))
            kept = atl_arena_format(arena, "%s&%s", kept, part);
    return kept;
}

static bool is_pool(const Atoll__Recovery__V1__Need *need)
{
    return strcmp(need->kind, "pool") == 0;
}

static struct atl_list list_forms(const Atoll__Recovery__V1__Need *need, struct atl_arena *arena)
{
    struct atl_list forms = {0};
    for (size_t i = is_pool(need) ? 1 : 0; i < need->n_forms; i++)
        atl_list_append(&forms, drop_comment(need->forms[i], arena), arena);
    if (strcmp(need->kind, "security group") != 0)
        atl_list_sort(&forms);
    return forms;
}

bool site_need_equals(const Atoll__Recovery__V1__Need *one, const Atoll__Recovery__V1__Need *other,
                      struct atl_arena *arena)
{
    const struct atl_list left = list_forms(one, arena);
    const struct atl_list right = list_forms(other, arena);
    bool is_equal = left.count == right.count;
    for (size_t i = 0; is_equal && i < left.count; i++)
        is_equal = strcmp(left.items[i], right.items[i]) == 0;
    return is_equal;
}

struct atl_list site_need_permissions(const Atoll__Recovery__V1__Need *need, struct atl_arena *arena)
{
    struct atl_list forms = {0};
    for (size_t i = need != NULL && is_pool(need) ? 1 : 0; need != NULL && i < need->n_forms; i++)
        atl_list_add(&forms, need->forms[i], arena);
    return forms;
}

const char *site_pool_map(const char *map, const char *pool, bool is_back, struct atl_arena *arena)
{
    const struct atl_list pairs = atl_list_from_text(pool != NULL ? map : NULL, arena);
    const char *mapped = pool;
    size_t longest = 0;
    for (size_t i = 0; pool != NULL && i < pairs.count; i++) {
        char *here = atl_arena_strdup(arena, pairs.items[i]);
        const char *there = strsep(&here, ":");
        const char *from = is_back ? here : there;
        const char *below = here != NULL ? atl_text_after(pool, from) : NULL;
        if (below == NULL || (below[0] != '\0' && below[0] != '/') || strlen(from) <= longest)
            continue;
        longest = strlen(from);
        mapped = atl_arena_format(arena, "%s%s", is_back ? there : here, below);
    }
    return mapped;
}

bool site_pool_map_names(const char *map, const char *pool, struct atl_arena *arena)
{
    return site_pool_map(map, pool, false, arena) != pool; /* a pair yields a new text, even an equal one */
}

const char *site_addresses_map_pools(const char *map, const char *addresses, bool is_back,
                                     struct atl_arena *arena)
{
    const char *pool = atl_text_after(addresses ?: "", "+pool/"); /* a set stands alone in its field */
    const char *mapped = site_pool_map(map, pool, is_back, arena);
    return pool != NULL && strcmp(mapped, pool) != 0 ? atl_arena_format(arena, "+pool/%s", mapped) : NULL;
}

static char *map_pools_of_rule(const char *map, char *form, bool is_back, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_param *params = NULL;
    size_t count = 0;
    if (atl_form_params(form, strlen(form), arena, &params, &count, NULL) != ATL_OK)
        return form; /* sending it fails for the same reason */
    for (struct atl_param *param = params; param < params + count; param++)
        if (strcmp(param->name, "source") == 0 || strcmp(param->name, "dest") == 0)
            param->value = site_addresses_map_pools(map, param->value, is_back, arena) ?: param->value;
    atl_form_encode(params, count, &text);
    return atl_arena_strdup(arena, text.data ?: "");
}

const Atoll__Recovery__V1__Need *site_need_map_pools(const char *map, const Atoll__Recovery__V1__Need *group,
                                                     bool is_back, struct atl_arena *arena)
{
    Atoll__Recovery__V1__Need *copy = atl_arena_copy(arena, group, sizeof *group);
    copy->forms = atl_arena_array(arena, char *, group->n_forms + 1);
    for (size_t i = 0; i < group->n_forms; i++)
        copy->forms[i] = map_pools_of_rule(map, group->forms[i], is_back, arena);
    return copy;
}

enum site_need_verdict site_need_judge(struct site_need_states states, bool is_back, struct atl_arena *arena)
{
    if (states.present == NULL)
        return SITE_NEED_CREATE;
    if (site_need_equals(states.wanted, states.present, arena))
        return SITE_NEED_SAME;
    if (states.carried == NULL)
        return SITE_NEED_DIFFERS;
    return is_pool(states.wanted) || (!is_back && site_need_equals(states.carried, states.present, arena))
               ? SITE_NEED_UPDATE
               : SITE_NEED_DIFFERS;
}

struct site_grants site_grants_merge(struct site_need_states states, bool is_back, struct atl_arena *arena)
{
    const struct atl_list wanted = site_need_permissions(states.wanted, arena);
    const struct atl_list present = site_need_permissions(states.present, arena);
    const struct atl_list carried = site_need_permissions(states.carried, arena);
    struct site_grants grants = {0};
    for (size_t i = 0; i < wanted.count; i++) {
        const bool was_revoked_there = is_back && states.present != NULL &&
                                       (states.carried == NULL || atl_list_has(&carried, wanted.items[i]));
        if (!was_revoked_there && !atl_list_has(&present, wanted.items[i]))
            atl_list_add(&grants.granted, wanted.items[i], arena);
    }
    for (size_t i = 0; i < present.count; i++)
        if (!atl_list_has(&wanted, present.items[i]))
            atl_list_add(atl_list_has(&carried, present.items[i]) ? &grants.revoked : &grants.foreign,
                         present.items[i], arena);
    return grants;
}
