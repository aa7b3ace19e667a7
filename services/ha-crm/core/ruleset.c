/* Compiles rules and groups; see ruleset.h. */
#include "core/ruleset.h"

#include <string.h>

#include "core/rules.h"

struct fill_op {
    struct crm_round *round;
    struct crm_node_rule *node_rule;
};

/* --- node affinity --- */

static void add_node(const char *word, void *user)
{
    struct fill_op *fill_op = user;
    int priority = 0;
    int node = crm_find_node(fill_op->round, crm_node_word(word, fill_op->round->arena, &priority));
    if (node != CRM_NOWHERE)
        fill_op->node_rule->priority[node] = priority;
}

static int add_node_rule(struct crm_round *round, const char *name, const char *nodes, bool strict)
{
    struct crm_ruleset *rules = &round->rules;
    struct crm_node_rule *rule = &rules->node_rule[rules->node_rule_count];
    *rule = (struct crm_node_rule){.name = name,
                                   .strict = strict,
                                   .priority = atl_arena_array(round->arena, int, round->node_count + 1)};
    for (size_t i = 0; i < round->node_count; i++)
        rule->priority[i] = -1;
    struct fill_op fill_op = {.round = round, .node_rule = rule};
    crm_each_word(nodes, round->arena, add_node, &fill_op);
    return (int)rules->node_rule_count++;
}

/* A group acts as the node rule of each resource that names it and has no other node rule. */
static void add_groups(struct crm_round *round)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    int *rule_of = atl_arena_array(round->arena, int, view->n_group + 1);
    for (size_t i = 0; i < view->n_group; i++) {
        const Atoll__Ha__V1__Group *group = view->group[i];
        rule_of[i] = add_node_rule(round, group->group ?: "?", group->nodes, group->restricted);
    }
    for (size_t i = 0; view->n_group > 0 && i < round->guest_count; i++) {
        struct crm_guest *guest = &round->guest[i];
        const Atoll__Ha__V1__Resource *resource = guest->view->resource;
        for (size_t g = 0; resource != NULL && resource->group != NULL && g < view->n_group; g++) {
            if (!crm_is(view->group[g]->group, resource->group))
                continue;
            guest->failback = guest->failback && !view->group[g]->nofailback;
            if (guest->node_rule == CRM_NOWHERE)
                guest->node_rule = rule_of[g];
            break;
        }
    }
}

/* --- resource affinity --- */

static struct crm_set build_set(struct crm_round *round, const char *name,
                                const struct crm_rule_members *resources)
{
    return (struct crm_set){.name = name,
                            .member = resources->item,
                            .count = resources->count,
                            .on_node = atl_arena_array(round->arena, int, round->node_count + 1),
                            .leaving = atl_arena_array(round->arena, int, round->node_count + 1)};
}

/* Moves the members of the second set into the first, and reserves space for `more` further members. */
static void merge_sets(struct crm_round *round, int first, int second, size_t more)
{
    struct crm_set *into = &round->rules.together[first];
    struct crm_set *from = &round->rules.together[second];
    int *member = atl_arena_array(round->arena, int, into->count + from->count + more + 1);
    if (into->count > 0)
        memcpy(member, into->member, into->count * sizeof *member);
    into->member = member;
    for (size_t i = 0; i < from->count; i++) {
        member[into->count++] = from->member[i];
        round->guest[from->member[i]].together = first;
    }
    from->count = 0;
}

static void add_together(struct crm_round *round, struct crm_set set)
{
    int index = (int)round->rules.together_count++;
    struct crm_set *kept = &round->rules.together[index];
    *kept = (struct crm_set){.name = set.name, .on_node = set.on_node, .leaving = set.leaving};
    kept->member = atl_arena_array(round->arena, int, set.count + 1);
    for (size_t i = 0; i < set.count; i++) {
        int old = round->guest[set.member[i]].together;
        if (old == CRM_NOWHERE) {
            round->guest[set.member[i]].together = index;
            kept->member[kept->count++] = set.member[i];
        } else if (old != index) {
            merge_sets(round, index, old, set.count - i);
            kept = &round->rules.together[index];
        }
    }
}

/* Builds each guest's list of negative affinity sets. */
static void list_apart(struct crm_round *round)
{
    struct crm_ruleset *rules = &round->rules;
    size_t total = 0;
    for (size_t i = 0; i < rules->apart_count; i++) {
        for (size_t m = 0; m < rules->apart[i].count; m++)
            round->guest[rules->apart[i].member[m]].apart_count++;
        total += rules->apart[i].count;
    }
    rules->apart_of = atl_arena_array(round->arena, int, total + 1);
    int next = 0;
    for (size_t i = 0; i < round->guest_count; i++) {
        round->guest[i].first_apart = next;
        next += round->guest[i].apart_count;
        round->guest[i].apart_count = 0;
    }
    for (size_t i = 0; i < rules->apart_count; i++) {
        for (size_t m = 0; m < rules->apart[i].count; m++) {
            struct crm_guest *guest = &round->guest[rules->apart[i].member[m]];
            rules->apart_of[guest->first_apart + guest->apart_count++] = (int)i;
        }
    }
}

/* --- all rules --- */

/* The indexes of the resources are those of round->guest. */
static const char **check_rules(struct crm_round *round, const struct crm_rule_members **ret_resources)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    if (view->n_rule == 0)
        return NULL;
    const char **nodes = atl_arena_array(round->arena, const char *, round->node_count + 1);
    const char **sids = atl_arena_array(round->arena, const char *, round->guest_count + 1);
    struct crm_rules_input input = {.rule = view->rule,
                                    .rule_count = view->n_rule,
                                    .node = nodes,
                                    .sid = sids,
                                    .sid_count = round->guest_count};
    for (size_t i = 0; i < round->node_count; i++)
        if (!round->node[i].view->removed)
            nodes[input.node_count++] = round->node[i].name;
    for (size_t i = 0; i < round->guest_count; i++)
        if (round->guest[i].view->resource != NULL)
            sids[i] = round->guest[i].sid;
    return crm_rules_resolve(&input, round->arena, ret_resources);
}

static void add_rule(struct crm_round *round, const Atoll__Ha__V1__Rule *rule,
                     const struct crm_rule_members *resources)
{
    struct crm_ruleset *rules = &round->rules;
    const char *name = rule->rule ?: "?";
    if (crm_is(rule->type, "node-affinity")) {
        int index = add_node_rule(round, name, rule->nodes, rule->strict);
        for (size_t i = 0; i < resources->count; i++)
            round->guest[resources->item[i]].node_rule = index;
    } else if (crm_is(rule->affinity, "positive")) {
        add_together(round, build_set(round, name, resources));
    } else {
        rules->apart[rules->apart_count++] = build_set(round, name, resources);
    }
}

/* For the rules, each guest counts on its current node or on the target of its move. */
static void plan_all_nodes(struct crm_round *round)
{
    for (size_t i = 0; i < round->guest_count; i++) {
        struct crm_guest *guest = &round->guest[i];
        bool rests = guest->state == CRM_STOPPED || guest->state == CRM_IGNORED || guest->record == NULL;
        bool found = guest->record != NULL && guest->at != CRM_NOWHERE &&
                     !crm_is(guest->record->node, round->node[guest->at].name);
        bool nowhere = guest->state == CRM_ERROR || (guest->state == CRM_RECOVERY && !found);
        if (guest->view->resource == NULL || nowhere || (rests && guest->want != CRM_WANT_STARTED))
            continue;
        int target = crm_target(round, guest);
        crm_plan_node(round, guest, target != CRM_NOWHERE ? target : guest->at);
    }
}

void crm_ruleset_index(struct crm_round *round)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    struct crm_ruleset *rules = &round->rules;
    const struct crm_rule_members *resources = NULL;
    const char **errors = check_rules(round, &resources);
    rules->node_rule = atl_arena_array(round->arena, struct crm_node_rule, view->n_rule + view->n_group + 1);
    rules->together = atl_arena_array(round->arena, struct crm_set, view->n_rule + 1);
    rules->apart = atl_arena_array(round->arena, struct crm_set, view->n_rule + 1);
    for (size_t i = 0; i < view->n_rule; i++) {
        if (errors[i] != NULL)
            (void)crm_decide(round, NULL, NULL,
                             atl_arena_format(round->arena, "ignore rule %s", view->rule[i]->rule ?: "?"),
                             "%s", errors[i]);
        else if (!view->rule[i]->disable)
            add_rule(round, view->rule[i], &resources[i]);
    }
    add_groups(round);
    rules->any = view->n_rule + view->n_group > 0;
    list_apart(round);
    plan_all_nodes(round);
}
