/* Methods for placement rules and node groups. */
#include <string.h>

#include "atoll/ha/v1/ha.msg.h"
#include "core/rules.h"
#include "crm.h"
#include "pure/array.h"
#include "tree/txn.h"

/* Returns the rules of a file, each with its validation result in `errors`. */
static enum atl_code read_checked_rules(const struct crm *crm, const struct crm_config *config,
                                        struct atl_arena *arena, Atoll__Ha__V1__Rule ***ret_rules,
                                        size_t *ret_count, struct atl_error *err)
{
    struct crm_config resources;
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
    struct crm_config config;
    Atoll__Ha__V1__Rule **rules = NULL;
    const char *sid = NULL;
    size_t count = 0;
    if (params->resource != NULL)
        ATL_TRY(crm_sid(crm, params->resource, arena, &sid, err));
    ATL_TRY(crm_read(crm, CRM_RULES, arena, &config, err));
    ATL_TRY(read_checked_rules(crm, &config, arena, &rules, &count, err));
    number_rules(rules, count);
    Atoll__Ha__V1__ListRulesReply reply = pb_ha_list_rules_reply();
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
    struct crm_config config;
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

/* Writes the file if the new or changed rule is complete and compatible with the other rules. */
static enum atl_code write_rule(struct crm *crm, struct atl_arena *arena, const struct crm_config *config,
                                const char *name, struct atl_txn *txn, struct atl_errors *errors,
                                struct atl_error *err)
{
    Atoll__Ha__V1__Rule **rules = NULL;
    size_t count = 0;
    enum atl_code code = read_checked_rules(crm, config, arena, &rules, &count, err);
    const Atoll__Ha__V1__Rule *rule = code == ATL_OK ? find_rule(rules, count, name) : NULL;
    atl_assert(code != ATL_OK || rule != NULL); /* the caller has just stored it */
    if (code == ATL_OK)
        code = crm_rule_complete(rule, errors, err);
    if (code != ATL_OK)
        return code;
    atl_assert(rule != NULL);
    if (!rule->disable && rule->errors != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "rule '%s': %s", name, rule->errors);
    crm_write_config(crm, txn, config);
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

static enum atl_code add_rule(struct atl_request *request, const ProtobufCMessage *input, struct atl_txn *txn,
                              void *user, struct atl_errors *errors, struct atl_error *err)
{
    Atoll__Ha__V1__AddRuleRequest params = *(const Atoll__Ha__V1__AddRuleRequest *)(const void *)input;
    struct atl_arena *arena = atl_request_arena(request);
    struct crm_config config;
    ATL_TRY(expand_sids(user, &params.resources, arena, err));
    ATL_TRY(crm_read(user, CRM_RULES, arena, &config, err));
    ATL_TRY(
        crm_config_add(&config, params.type, params.rule, &atl_msg_ha_v1_AddRuleRequest, &params.base, err));
    return write_rule(user, arena, &config, params.rule, txn, errors, err);
}

void crm_rpc_rule_add(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__AddRuleRequest *in)
{
    crm_edit(crm, request, &in->base, add_rule);
}

static enum atl_code set_rule(struct atl_request *request, const ProtobufCMessage *input, struct atl_txn *txn,
                              void *user, struct atl_errors *errors, struct atl_error *err)
{
    Atoll__Ha__V1__SetRuleRequest params = *(const Atoll__Ha__V1__SetRuleRequest *)(const void *)input;
    struct atl_arena *arena = atl_request_arena(request);
    struct crm_config config;
    ATL_TRY(expand_sids(user, &params.resources, arena, err));
    ATL_TRY(crm_read(user, CRM_RULES, arena, &config, err));
    const Atoll__Ha__V1__Rule *rule = (const void *)crm_config_find(&config, params.rule);
    if (rule != NULL && strcmp(rule->type, params.type) != 0)
        return atl_fail(err, ATL_E_INVALID, "type",
                        "rule '%s' is of type '%s', and the type cannot be changed", params.rule, rule->type);
    ATL_TRY(crm_config_set(&config, params.rule, &atl_msg_ha_v1_SetRuleRequest, &params.base, errors, err));
    return write_rule(user, arena, &config, params.rule, txn, errors, err);
}

void crm_rpc_rule_set(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__SetRuleRequest *in)
{
    crm_edit(crm, request, &in->base, set_rule);
}

static enum atl_code remove_rule(struct atl_request *request, const ProtobufCMessage *input,
                                 struct atl_txn *txn, void *user, struct atl_errors *errors,
                                 struct atl_error *err)
{
    const Atoll__Ha__V1__RuleRequest *params = (const void *)input;
    struct crm_config config;
    (void)errors;
    ATL_TRY(crm_read(user, CRM_RULES, atl_request_arena(request), &config, err));
    ATL_TRY(crm_config_remove(&config, params->rule, err));
    crm_write_config(user, txn, &config);
    return ATL_OK;
}

void crm_rpc_rule_remove(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__RuleRequest *in)
{
    crm_edit(crm, request, &in->base, remove_rule);
}

/* --- groups --- */

enum atl_code crm_rpc_groups(struct crm *crm, struct atl_request *request,
                             const Atoll__Ha__V1__ListGroupsRequest *in, struct atl_error *err)
{
    (void)in;
    crm_warn(request, crm);
    struct atl_arena *arena = atl_request_arena(request);
    struct crm_config config;
    ATL_TRY(crm_read(crm, CRM_GROUPS, arena, &config, err));
    Atoll__Ha__V1__ListGroupsReply reply = pb_ha_list_groups_reply();
    reply.entry = crm_groups(&config, &reply.n_entry);
    for (size_t i = 0; i < reply.n_entry; i++)
        reply.entry[i]->digest = config.digest;
    return atl_request_reply(request, &reply.base);
}

enum atl_code crm_rpc_group(struct crm *crm, struct atl_request *request,
                            const Atoll__Ha__V1__GroupRequest *params, struct atl_error *err)
{
    crm_warn(request, crm);
    struct crm_config config;
    enum atl_code code = crm_read(crm, CRM_GROUPS, atl_request_arena(request), &config, err);
    Atoll__Ha__V1__Group *group = code == ATL_OK ? (void *)crm_config_find(&config, params->group) : NULL;
    if (code == ATL_OK && group == NULL)
        (void)atl_fail(err, ATL_E_ABSENT, "group", "no such group '%s'", params->group);
    if (group == NULL)
        return err->code;
    group->digest = config.digest;
    return atl_request_reply(request, &group->base);
}

static enum atl_code add_group(struct atl_request *request, const ProtobufCMessage *input,
                               struct atl_txn *txn, void *user, struct atl_errors *errors,
                               struct atl_error *err)
{
    const Atoll__Ha__V1__AddGroupRequest *params = (const void *)input;
    struct crm_config config;
    (void)errors;
    ATL_TRY(crm_read(user, CRM_GROUPS, atl_request_arena(request), &config, err));
    ATL_TRY(crm_config_add(&config, "group", params->group, &atl_msg_ha_v1_AddGroupRequest, input, err));
    crm_write_config(user, txn, &config);
    return ATL_OK;
}

void crm_rpc_group_add(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__AddGroupRequest *in)
{
    crm_edit(crm, request, &in->base, add_group);
}

static enum atl_code set_group(struct atl_request *request, const ProtobufCMessage *input,
                               struct atl_txn *txn, void *user, struct atl_errors *errors,
                               struct atl_error *err)
{
    const Atoll__Ha__V1__SetGroupRequest *params = (const void *)input;
    struct crm_config config;
    ATL_TRY(crm_read(user, CRM_GROUPS, atl_request_arena(request), &config, err));
    ATL_TRY(crm_config_set(&config, params->group, &atl_msg_ha_v1_SetGroupRequest, input, errors, err));
    crm_write_config(user, txn, &config);
    return ATL_OK;
}

void crm_rpc_group_set(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__SetGroupRequest *in)
{
    crm_edit(crm, request, &in->base, set_group);
}

static enum atl_code remove_group(struct atl_request *request, const ProtobufCMessage *input,
                                  struct atl_txn *txn, void *user, struct atl_errors *errors,
                                  struct atl_error *err)
{
    const Atoll__Ha__V1__GroupRequest *params = (const void *)input;
    struct atl_arena *arena = atl_request_arena(request);
    struct crm_config config;
    struct crm_config resources;
    size_t count = 0;
    (void)errors;
    ATL_TRY(crm_read(user, CRM_GROUPS, arena, &config, err));
    ATL_TRY(crm_read(user, CRM_RESOURCES, arena, &resources, err));
    ATL_TRY(crm_config_remove(&config, params->group, err));
    Atoll__Ha__V1__Resource **all = crm_resources(&resources, &count);
    for (size_t i = 0; i < count; i++)
        if (all[i]->group != NULL && strcmp(all[i]->group, params->group) == 0)
            return atl_fail(err, ATL_E_STATE, "group", "group '%s' is used by resource %s", params->group,
                            all[i]->sid);
    crm_write_config(user, txn, &config);
    return ATL_OK;
}

void crm_rpc_group_remove(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__GroupRequest *in)
{
    crm_edit(crm, request, &in->base, remove_group);
}
