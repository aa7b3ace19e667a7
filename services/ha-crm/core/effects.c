/* How the move of one resource affects other resources. */
#include "core/effects.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/ha.msg.h"
#include "core/config.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

struct group { /* a set of names */
    struct atl_arena *arena;
    char **names;
    size_t count;
    size_t capacity;
};

static bool has_name(const struct group *group, const char *name)
{
    return ATL_TEXTS_HAVE(group->names, group->count, name);
}

static void add_name(struct group *group, const char *name, size_t length)
{
    char *copy = atl_arena_strndup(group->arena, name, length);
    if (length == 0 || has_name(group, copy))
        return;
    ATL_APPEND(group->arena, group->names, group->count, &group->capacity, copy);
}

static void add_all(struct group *group, const char *list)
{
    for (const char *at = list; *at != '\0';) {
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        add_name(group, at, length);
        at += length;
    }
}

static bool has_affinity(const Atoll__Ha__V1__Rule *rule, const char *affinity)
{
    return !rule->disable && strcmp(rule->type, "resource-affinity") == 0 && rule->affinity != NULL &&
           rule->resources != NULL && strcmp(rule->affinity, affinity) == 0;
}

static bool shares_resource(const Atoll__Ha__V1__Rule *rule, const struct group *group)
{
    for (size_t i = 0; i < group->count; i++)
        if (crm_list_has(rule->resources, group->names[i]))
            return true;
    return false;
}

/* Adds all resources that positive rules tie to the moving ones, directly or indirectly. */
static void collect_comigrated(Atoll__Ha__V1__Rule *const *rules, size_t count, struct group *moving)
{
    for (size_t before = 0; before != moving->count;) {
        before = moving->count;
        for (size_t i = 0; i < count; i++)
            if (has_affinity(rules[i], "positive") && shares_resource(rules[i], moving))
                add_all(moving, rules[i]->resources);
    }
}

void crm_effects(Atoll__Ha__V1__Rule *const *rules, size_t count, crm_where_fn *where, void *user,
                 struct atl_arena *arena, Atoll__Ha__V1__MoveReply *reply)
{
    struct group moving = {.arena = arena};
    struct group apart = {.arena = arena};
    struct group blocking = {.arena = arena};
    add_name(&moving, reply->sid, strlen(reply->sid));
    collect_comigrated(rules, count, &moving);
    for (size_t i = 0; i < count; i++)
        if (has_affinity(rules[i], "negative") && shares_resource(rules[i], &moving))
            add_all(&apart, rules[i]->resources);
    for (size_t i = 0; i < apart.count; i++) {
        const char *node = has_name(&moving, apart.names[i]) ? NULL : where(apart.names[i], user);
        if (node != NULL && strcmp(node, reply->requested_node) == 0)
            add_name(&blocking, apart.names[i], strlen(apart.names[i]));
    }
    atl_assert(moving.names != NULL);
    reply->comigrated_resources = moving.names + 1; /* skip the requested resource */
    reply->n_comigrated_resources = moving.count - 1;
    if (moving.count > 1)
        qsort(reply->comigrated_resources, reply->n_comigrated_resources, sizeof(char *), atl_compare_texts);
    if (blocking.count > 0)
        qsort(blocking.names, blocking.count, sizeof(char *), atl_compare_texts);
    reply->blocking_resources = atl_arena_array(arena, Atoll__Ha__V1__Blocking *, blocking.count + 1);
    for (size_t i = 0; i < blocking.count; i++) {
        auto one = pb_ha_blocking_new(arena);
        one->sid = blocking.names[i];
        one->cause = atl_arena_strdup(arena, "resource-affinity");
        reply->blocking_resources[reply->n_blocking_resources++] = one;
    }
}
