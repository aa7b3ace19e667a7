/* Resolves the groups inside the groups of a directory. */
#include "core/identity/nesting.h"

#include <stdlib.h>

#include "atoll/access/v1/realms.msg.h"
#include "pure/base/array.h"

/* Both are sorted by their first member. */
struct config_nested_group {
    const char *dn;
    const Atoll__Access__V1__ListedGroup *direct;
    size_t round; /* the last one that has reached it */
};

struct config_nested_pair {
    const char *outer;
    const char *inner;
};

void config_nesting_add_group(struct config_nesting *nesting, const char *dn,
                              const Atoll__Access__V1__ListedGroup *group)
{
    if (dn[0] != '\0')
        ATL_PUSH(nesting->arena, &nesting->groups, (struct config_nested_group){.dn = dn, .direct = group});
}

void config_nesting_add_pair(struct config_nesting *nesting, const char *outer, const char *inner)
{
    ATL_PUSH(nesting->arena, &nesting->pairs, (struct config_nested_pair){outer, inner});
}

void config_nesting_finish(struct config_nesting *nesting, size_t user_count)
{
    if (nesting->groups.count > 0)
        qsort(nesting->groups.items, nesting->groups.count, sizeof *nesting->groups.items, atl_compare_texts);
    if (nesting->pairs.count > 0)
        qsort(nesting->pairs.items, nesting->pairs.count, sizeof *nesting->pairs.items, atl_compare_texts);
    nesting->user_rounds = atl_arena_array(nesting->arena, size_t, user_count + 1);
    nesting->stack = atl_arena_array(nesting->arena, size_t, nesting->groups.count + 1);
}

/* Puts a group on the stack, unless this round has reached it before. */
static void reach_group(struct config_nesting *nesting, const char *dn, size_t *depth)
{
    struct config_nested_group *groups = nesting->groups.items;
    const size_t index = ATL_SEEK(at, nesting->groups.count, strcmp(groups[at].dn, dn) < 0);
    if (index == nesting->groups.count || strcmp(groups[index].dn, dn) != 0 ||
        groups[index].round == nesting->round)
        return;
    groups[index].round = nesting->round;
    nesting->stack[(*depth)++] = index;
}

void config_nesting_resolve(struct config_nesting *nesting, const char *dn,
                            Atoll__Access__V1__ListedGroup *group)
{
    const struct config_nested_pair *pairs = nesting->pairs.items;
    size_t capacity = 0;
    size_t depth = 0;
    nesting->round++;
    reach_group(nesting, dn, &depth);
    while (depth > 0) {
        const struct config_nested_group *found = &nesting->groups.items[nesting->stack[--depth]];
        for (size_t i = 0; i < found->direct->n_member; i++) {
            const uint32_t user = found->direct->member[i];
            if (nesting->user_rounds[user] != nesting->round)
                pb_access_listed_group_add_member(group, nesting->arena, &capacity, user);
            nesting->user_rounds[user] = nesting->round;
        }

        size_t i = ATL_SEEK(at, nesting->pairs.count, strcmp(pairs[at].outer, found->dn) < 0);
        for (; i < nesting->pairs.count && strcmp(pairs[i].outer, found->dn) == 0; i++)
            reach_group(nesting, pairs[i].inner, &depth);
    }
}
