/* Methods for placement rules and node groups. */
#include <string.h>

#include "atoll/ha/v1/ha.msg.h"
#include "core/rules.h"
#include "crm.h"
#include "pure/base/array.h"
#include "tree/txn.h"

/* Returns the rules of a file, each with its validation result in `errors`. */
static enum atl_code read_checked_rules(const struct crm *crm, const struct atl_objects *config,
                                        struct atl_arena *arena, Atoll__Ha__V1__Rule ***ret_rules,
                                        size_t *ret_count, struct atl_error *err)
{
    struct atl_objects resources;
    size_t resource_count = 0;
    ATL_TRY(crm_read(crm, CRM_RESOURCES, arena, &resources, err));
    *ret_rules = crm_rules(config, ret_count);
    const char **nodes = atl_arena_array(arena, const char *, crm->members.count + 1);
    for (size_t i = 0; i < crm->members.count; i++)
        nodes[i] = crm->members.nodes[i];
    const char **sids = atl_arena_array(arena, const char *, resources.count + 1);
    Atoll__Ha__V1__Resource **all = crm_resources(&resources, &resource_count);
    for (size_t i = 0; i < resource_count; i++)
        sids[i] = all[i]->sid;
    const struct crm_rules_input known = {.rule = *ret_rules,
                                          .rule_count = *ret_count,
                                          .node = nodes,
                                          .node_count = crm->members.count,
                                          .sid = sids,
                                          .sid_count = resource_count};
    const char **wrong = crm_rules_check(&known, arena);
    for (size_t i = 0; i < *ret_count; i++) {
        (*ret_rules)[i]->digest = atl_arena_strdup(arena, config->digest);
        (*ret_rules)[i]->errors = atl_arena_copy_text(arena, wrong[i]);
    }
    return ATL_OK;
}

static void number_rules(Atoll__Ha__V1__Rule **rules, size_t count)
{
    for (size_t i = 0; i < count; i++)
        pb_ha_rule_set_order(rules[i], (uint32_t)i + 1);
}

static Atoll__Ha__V1__Rule *find_rule(Atoll__Ha__V1__Rule **rules, size_t count, const char *name)
{
    return ATL_FIND_POINTER(rules, count, rule, name);
}

enum atl_code crm_rpc_rules(struct crm *crm, struct atl_request *request,
                            const Atoll__Ha__V1__ListRulesRequest *params, struct atl_error *err)
{
    crm_warn(request, crm);
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_objects config;
    Atoll__Ha__V1__Rule **rules = NULL;
    const char *sid = NULL;
    size_t count = 0;
    if (params->resource != NULL)
        ATL_TRY(crm_sid(crm, params->resource, arena, &sid, err));
    ATL_TRY(crm_read(crm, CRM_RULES, arena, &config, err));
    ATL_TRY(read_checked_rules(crm, &config, arena, &rules, &count, err));
    number_rules(rules, count);
    auto reply = pb_ha_list_rules_reply();
    reply.entry = atl_arena_array(arena, Atoll__Ha__V1__Rule *, count + 1);
    for (size_t i = 0; i < count; i++)
        if ((params->type == NULL || strcmp(params->type, rules[i]->type) == 0) &&
            (sid == NULL || crm_list_has(rules[i]->resources, sid)))
            reply.entry[reply.n_entry++] = rules[i];
    return atl_request_reply(request, &reply.base);
}

enum atl_code crm_rpc_rule(struct crm *crm, struct atl_request *request,
                           const Atoll__Ha__V1__RuleRequest *params, struct atl_error *err)
{
    crm_warn(request, crm);
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_objects config;
    Atoll__Ha__V1__Rule **rules = NULL;
    size_t count = 0;
    enum atl_code code = crm_read(crm, CRM_RULES, arena, &config, err);
    if (code == ATL_OK)
        code = read_checked_rules(crm, &config, arena, &rules, &count, err);
    number_rules(rules, count);
    Atoll__Ha__V1__Rule *rule = code == ATL_OK ? find_rule(rules, count, params->rule) : NULL;
    if (code == ATL_OK && rule == NULL)
        code = atl_fail(err, ATL_E_ABSENT, "rule", "no such ha rule '%s'", params->rule);
    if (code != ATL_OK)
        return code;
    return atl_request_reply(request, &rule->base);
}

/* Checks that a new or changed rule is complete, and compatible with the other rules. */
static enum atl_code check_rule(const struct atl_objects *config, struct atl_change *change, struct atl_txn *,
                                struct atl_error *err)
{
    Atoll__Ha__V1__Rule **rules = NULL;
    size_t count = 0;
    if (change->verb == ATL_DELETE)
        return ATL_OK;
    ATL_TRY(read_checked_rules(change->user, config, config->arena, &rules, &count, err));

    const Atoll__Ha__V1__Rule *rule = find_rule(rules, count, change->id);
    atl_assert(rule != NULL);
    ATL_TRY(crm_rule_complete(rule, change->errors, err));
    if (!rule->disable && rule->errors != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "rule '%s': %s", change->id, rule->errors);
    return ATL_OK;
}

/* Expands each id of the list to a full sid: "100" becomes "vm:100". */
static enum atl_code expand_sids(const struct crm *crm, char **list, struct atl_arena *arena,
                                 struct atl_error *err)
{
    struct atl_buf text = {0};
    enum atl_code code = ATL_OK;
    for (const char *at = *list ?: ""; *at != '\0' && code == ATL_OK;) {
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        const char *sid = NULL;
        if (length == 0)
            break;
        code = crm_sid(crm, atl_arena_strndup(arena, at, length), arena, &sid, err);
        if (code != ATL_OK)
            (void)atl_copy(err->field, sizeof err->field, "resources");
        else
            atl_buf_printf(&text, "%s%s", text.length > 0 ? "," : "", sid);
        at += length;
    }
    if (code == ATL_OK && text.length > 0)
        *list = atl_arena_strndup(arena, text.data, text.length);
    atl_buf_done(&text);
    return code;
}

/* Replaces the input with one that has full sids, and refuses a change of the type. */
static enum atl_code prepare_rule(const struct atl_objects *config, struct atl_change *change,
                                  struct atl_txn *, struct atl_error *err)
{
    if (change->verb == ATL_DELETE)
        return ATL_OK;
    if (change->verb == ATL_POST) {
        Atoll__Ha__V1__AddRuleRequest *add = atl_arena_copy(config->arena, change->input, sizeof *add);
        change->input = &add->base;
        return expand_sids(change->user, &add->resources, config->arena, err);
    }

    Atoll__Ha__V1__SetRuleRequest *set = atl_arena_copy(config->arena, change->input, sizeof *set);
    change->input = &set->base;
    ATL_TRY(expand_sids(change->user, &set->resources, config->arena, err));
    const Atoll__Ha__V1__Rule *rule = atl_objects_get(config, set->rule);
    if (rule != NULL && strcmp(rule->type, set->type) != 0)
        return atl_fail(err, ATL_E_INVALID, "type",
                        "rule '%s' is of type '%s', and the type cannot be changed", set->rule, rule->type);
    return ATL_OK;
}

void crm_rpc_change_rule(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct atl_collection_server server = {
        .collection = &crm_files[CRM_RULES], .before = prepare_rule, .after = check_rule};
    crm_answer(user, server, request, input);
}

/* --- groups --- */

void crm_rpc_groups(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    crm_answer(user, (struct atl_collection_server){.collection = &crm_files[CRM_GROUPS]}, request, input);
}
