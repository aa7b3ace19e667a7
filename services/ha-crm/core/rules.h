/* Parses placement rules and checks that they can be satisfied. */
#ifndef CRM_CORE_RULES_H
#define CRM_CORE_RULES_H

#include "atoll/ha/v1/ha.pb-c.h"
#include "pure/base/arena.h"

struct crm_rules_input {
    Atoll__Ha__V1__Rule *const *rule;
    size_t rule_count;
    const char *const *node; /* all nodes of the cluster */
    size_t node_count;
    const char *const *sid; /* all resources; NULL entries are skipped */
    size_t sid_count;
};

/*
 * Returns an array of rule_count error texts, with NULL for each valid rule. The manager ignores a rule that
 * has an error.
 *
 * If two rules conflict, the weaker one gets the error. Node affinity is the strongest, then positive and
 * then negative resource affinity; within one kind the earlier rule wins. Disabled rules are not checked for
 * conflicts. Unknown resources and nodes are skipped if the rule still makes sense without them.
 */
const char **crm_rules_check(const struct crm_rules_input *input, struct atl_arena *arena);

struct crm_rule_members {
    int *item; /* indexes of the known names, in the order of the list and without repeats */
    size_t count;
    size_t words;
};
/* Like crm_rules_check(), and also returns the resources of each rule as indexes of input->sid. */
const char **crm_rules_resolve(const struct crm_rules_input *input, struct atl_arena *arena,
                               const struct crm_rule_members **ret_resources);

/* Calls back for each word of a list ("vm:100, ct:101"); the word is in the arena. */
void crm_each_word(const char *list, struct atl_arena *arena, void (*found)(const char *word, void *user),
                   void *user);

/* "pve1:5" -> "pve1" and 5; without a number 0. The name is in the arena. */
char *crm_node_word(const char *word, struct atl_arena *arena, int *ret_priority);

#endif
