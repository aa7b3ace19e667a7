/* Finds invalid and conflicting rules; see rules.h. */
#include "core/rules.h"

#include <stdlib.h>
#include <string.h>

#include "core/names.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int PRIORITY_MAX = 1000;

struct check_op {
    const struct crm_rules_input *input;
    struct atl_arena *arena;
    struct crm_names nodes;
    struct crm_names sids;
    struct crm_rule_members *of; /* by rule: its resources */
    const char **error;
    int *owner;     /* by resource: its node-affinity rule, or -1 */
    int *parent;    /* by resource: union-find parent in its positive affinity set */
    bool **allowed; /* by root of a set: allowed nodes; NULL: all */
    /* All lists share this array: an entry is marked if it holds the number of the current list. */
    int *mark; /* by node or resource */
    int lists;
    int *seen; /* by root of a set: the first member found */
};

void crm_each_word(const char *list, struct atl_arena *arena, void (*found)(const char *word, void *user),
                   void *user)
{
    static const char between[] = ",; \t\n";
    for (const char *at = list; at != NULL && *at != '\0';) {
        at += strspn(at, between);
        size_t length = strcspn(at, between);
        if (length > 0)
            found(atl_arena_strndup(arena, at, length), user);
        at += length;
    }
}

char *crm_node_word(const char *word, struct atl_arena *arena, int *ret_priority)
{
    const char *colon = strchr(word, ':');
    long priority = colon == NULL ? 0 : strtol(colon + 1, NULL, 10);
    *ret_priority = priority < 0 ? 0 : priority > PRIORITY_MAX ? PRIORITY_MAX : (int)priority;
    return atl_arena_strndup(arena, word, colon == NULL ? strlen(word) : (size_t)(colon - word));
}

/* --- names --- */

static struct crm_names build_index(struct atl_arena *arena, const char *const *names, size_t count)
{
    struct crm_names index = crm_names_make(count, arena);
    for (size_t i = 0; i < count; i++)
        if (names[i] != NULL)
            crm_names_add(&index, names[i], (int)i);
    return index;
}

struct list_op {
    struct check_op *check_op;
    struct crm_rule_members members;
    size_t allowed_count;
    bool nodes;
};

static void add_word(const char *word, void *user)
{
    struct list_op *list_op = user;
    const struct check_op *check_op = list_op->check_op;
    int priority = 0;
    int found = list_op->nodes
                    ? crm_names_find(&check_op->nodes, crm_node_word(word, check_op->arena, &priority))
                    : crm_names_find(&check_op->sids, word);
    list_op->members.words++;
    if (found < 0 || check_op->mark[found] == check_op->lists)
        return;
    check_op->mark[found] = check_op->lists;
    ATL_APPEND(check_op->arena, list_op->members.item, list_op->members.count, &list_op->allowed_count,
               found);
}

static struct crm_rule_members members_of(struct check_op *check_op, const char *list, bool nodes)
{
    struct list_op list_op = {.check_op = check_op, .nodes = nodes};
    check_op->lists++;
    crm_each_word(list, check_op->arena, add_word, &list_op);
    return list_op.members;
}

/* --- single rules --- */

static const char *check_node_affinity(struct check_op *check_op, const Atoll__Ha__V1__Rule *rule,
                                       const struct crm_rule_members *resources)
{
    struct crm_rule_members nodes = members_of(check_op, rule->nodes, true);
    if (resources->count == 0)
        return "none of its resources is under high availability";
    if (nodes.words == 0)
        return "the rule lists no nodes";
    return nodes.count == 0 && rule->strict ? "none of its nodes is in the cluster" : NULL;
}

static const char *check_resource_affinity(const struct check_op *check_op, const Atoll__Ha__V1__Rule *rule,
                                           const struct crm_rule_members *resources)
{
    bool apart = atl_text_is(rule->affinity, "negative");
    if (!apart && !atl_text_is(rule->affinity, "positive"))
        return "its affinity is neither positive nor negative";
    if (resources->count < 2)
        return "fewer than two of its resources are under high availability";
    if (apart && resources->count > check_op->input->node_count)
        return atl_arena_format(check_op->arena, "cannot keep %zu resources apart on %zu nodes",
                                resources->count, check_op->input->node_count);
    return NULL;
}

static const char *check_alone(struct check_op *check_op, size_t index)
{
    const Atoll__Ha__V1__Rule *rule = check_op->input->rule[index];
    check_op->of[index] = members_of(check_op, rule->resources, false);
    if (check_op->of[index].words == 0)
        return "the rule lists no resources";
    if (atl_text_is(rule->type, "node-affinity"))
        return check_node_affinity(check_op, rule, &check_op->of[index]);
    if (atl_text_is(rule->type, "resource-affinity"))
        return check_resource_affinity(check_op, rule, &check_op->of[index]);
    return "unknown rule type";
}

/* --- conflicts between rules --- */

static const char *sid_of(const struct check_op *check_op, int resource)
{
    return check_op->input->sid[resource];
}

static const char *name_of(const struct check_op *check_op, int rule)
{
    const char *name = check_op->input->rule[rule]->rule;
    return name ?: "?";
}

static int set_of(const struct check_op *check_op, int resource)
{
    while (check_op->parent[resource] != resource)
        resource = check_op->parent[resource];
    return resource;
}

static bool *nodes_allowed(struct check_op *check_op, const Atoll__Ha__V1__Rule *rule)
{
    bool *allowed = atl_arena_array(check_op->arena, bool, check_op->input->node_count + 1);
    struct crm_rule_members nodes = members_of(check_op, rule->nodes, true);
    for (size_t i = 0; i < nodes.count; i++)
        allowed[nodes.item[i]] = true;
    return allowed;
}

static const char *join_node_affinity(struct check_op *check_op, size_t index)
{
    const Atoll__Ha__V1__Rule *rule = check_op->input->rule[index];
    const struct crm_rule_members *of = &check_op->of[index];
    for (size_t i = 0; i < of->count; i++)
        if (check_op->owner[of->item[i]] >= 0)
            return atl_arena_format(check_op->arena, "%s is already in rule '%s'",
                                    sid_of(check_op, of->item[i]),
                                    name_of(check_op, check_op->owner[of->item[i]]));
    bool *allowed = rule->strict ? nodes_allowed(check_op, rule) : NULL;
    for (size_t i = 0; i < of->count; i++) {
        check_op->owner[of->item[i]] = (int)index;
        check_op->allowed[of->item[i]] = allowed;
    }
    return NULL;
}

/* Returns false if the intersection is empty. */
static bool intersect_nodes(const struct check_op *check_op, bool *nodes, const bool *allowed)
{
    bool any_allowed = false;
    for (size_t i = 0; i < check_op->input->node_count; i++) {
        nodes[i] = nodes[i] && (allowed == NULL || allowed[i]);
        any_allowed = any_allowed || nodes[i];
    }
    return any_allowed;
}

static const char *join_positive(struct check_op *check_op, size_t index)
{
    const struct crm_rule_members *of = &check_op->of[index];
    bool *nodes = atl_arena_array(check_op->arena, bool, check_op->input->node_count + 1);
    bool narrowed = false;
    for (size_t i = 0; i < check_op->input->node_count; i++)
        nodes[i] = true;
    for (size_t i = 0; i < of->count; i++) {
        const bool *allowed = check_op->allowed[set_of(check_op, of->item[i])];
        narrowed = narrowed || allowed != NULL;
        if (allowed != NULL && !intersect_nodes(check_op, nodes, allowed))
            return atl_arena_format(check_op->arena,
                                    "strict rules leave no node that %s can share with the other resources",
                                    sid_of(check_op, of->item[i]));
    }
    int first = set_of(check_op, of->item[0]);
    for (size_t i = 1; i < of->count; i++)
        check_op->parent[set_of(check_op, of->item[i])] = first;
    check_op->allowed[set_of(check_op, first)] = narrowed ? nodes : NULL;
    return NULL;
}

static const char *join_negative(struct check_op *check_op, size_t index)
{
    const struct crm_rule_members *of = &check_op->of[index];
    bool *nodes = atl_arena_array(check_op->arena, bool, check_op->input->node_count + 1);
    size_t strict = 0;
    size_t allowed_count = 0;
    check_op->lists++;
    for (size_t i = 0; i < of->count; i++) {
        int set = set_of(check_op, of->item[i]);
        if (check_op->mark[set] == check_op->lists)
            return atl_arena_format(check_op->arena, "another rule keeps %s and %s together",
                                    sid_of(check_op, check_op->seen[set]), sid_of(check_op, of->item[i]));
        check_op->mark[set] = check_op->lists;
        check_op->seen[set] = of->item[i];
        const bool *allowed = check_op->allowed[set];
        strict += allowed != NULL;
        for (size_t n = 0; allowed != NULL && n < check_op->input->node_count; n++) {
            allowed_count += allowed[n] && !nodes[n];
            nodes[n] = nodes[n] || allowed[n];
        }
    }
    if (strict > allowed_count)
        return atl_arena_format(check_op->arena, "strict rules limit %zu of its resources to %zu nodes",
                                strict, allowed_count);
    return NULL;
}

struct kind {
    const char *type;
    const char *affinity; /* NULL: any */
    const char *(*join)(struct check_op *check_op, size_t index);
};
static const struct kind kinds[] = {
    {"node-affinity", NULL, join_node_affinity},
    {"resource-affinity", "positive", join_positive},
    {"resource-affinity", "negative", join_negative},
};

static void check_together(struct check_op *check_op, const struct kind *kind)
{
    for (size_t i = 0; i < check_op->input->rule_count; i++) {
        const Atoll__Ha__V1__Rule *rule = check_op->input->rule[i];
        if (check_op->error[i] == NULL && !rule->disable && atl_text_is(rule->type, kind->type) &&
            (kind->affinity == NULL || atl_text_is(rule->affinity, kind->affinity)))
            check_op->error[i] = kind->join(check_op, i);
    }
}

const char **crm_rules_resolve(const struct crm_rules_input *input, struct atl_arena *arena,
                               const struct crm_rule_members **ret_resources)
{
    struct check_op check_op = {
        .input = input,
        .arena = arena,
        .nodes = build_index(arena, input->node, input->node_count),
        .sids = build_index(arena, input->sid, input->sid_count),
        .of = atl_arena_array(arena, struct crm_rule_members, input->rule_count + 1),
        .error = atl_arena_array(arena, const char *, input->rule_count + 1),
        .owner = atl_arena_array(arena, int, input->sid_count + 1),
        .parent = atl_arena_array(arena, int, input->sid_count + 1),
        .allowed = atl_arena_array(arena, bool *, input->sid_count + 1),
        .mark = atl_arena_array(arena, int, input->sid_count + input->node_count + 1),
        .seen = atl_arena_array(arena, int, input->sid_count + 1),
    };
    for (size_t i = 0; i < input->sid_count; i++) {
        check_op.owner[i] = -1;
        check_op.parent[i] = (int)i;
    }
    for (size_t i = 0; i < input->rule_count; i++)
        check_op.error[i] = check_alone(&check_op, i);
    for (size_t i = 0; i < ATL_COUNT(kinds); i++)
        check_together(&check_op, &kinds[i]);
    *ret_resources = check_op.of;
    return check_op.error;
}

const char **crm_rules_check(const struct crm_rules_input *input, struct atl_arena *arena)
{
    const struct crm_rule_members *resources = NULL;
    return crm_rules_resolve(input, arena, &resources);
}
