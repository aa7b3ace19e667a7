/* Describes the HA configuration files, and checks rules. */
#include "core/config.h"

#include <string.h>

#include "atoll/ha/v1/ha.atl.h"
#include "ha/paths.h"
#include "pure/base/text.h"

char *crm_fence_password_path(const char *node, struct atl_arena *arena)
{
    return atl_arena_format(arena, ATL_HA_PRIVATE "%s.pw", node);
}

const struct atl_collection crm_files[CRM_FILES] = {
    [CRM_RESOURCES] = {.path = ATL_HA_RESOURCES_CFG,
                       .table = &atl_msg_ha_v1_Resource,
                       .noun = "resource",
                       .id_field = "sid",
                       .has_typed_ids = true,
                       .absent = "no such resource",
                       .exists = "already defined"},
    [CRM_RULES] = {.path = ATL_HA_RULES_CFG,
                   .table = &atl_msg_ha_v1_Rule,
                   .noun = "rule",
                   .id_field = "rule",
                   .required = "resources",
                   .absent = "no such ha rule",
                   .exists = "already defined"},
    [CRM_GROUPS] = {.path = ATL_HA_GROUPS_CFG,
                    .table = &atl_msg_ha_v1_Group,
                    .noun = "group",
                    .id_field = "group",
                    .required = "nodes",
                    .absent = "no such group",
                    .exists = "already defined"},
    [CRM_FENCE] = {.path = ATL_HA_FENCE_CFG,
                   .table = &atl_msg_ha_v1_Fencing,
                   .noun = "fence device",
                   .id_field = "node",
                   .required = "agent",
                   .absent = "no such fence device",
                   .exists = "already defined",
                   .secret = {.parameter = "password", .path = crm_fence_password_path}},
};

/* --- lookup --- */

static Atoll__Ha__V1__Resource *copy_with_full_sid(const struct atl_objects *config,
                                                   const struct atl_section *section)
{
    Atoll__Ha__V1__Resource *copy = atl_arena_copy(config->arena, section->message, sizeof *copy);
    copy->sid = atl_arena_strdup(config->arena, section->name);
    return copy;
}

Atoll__Ha__V1__Resource *crm_resource(const struct atl_objects *config, const char *sid)
{
    const struct atl_section *section = atl_objects_find(config, sid);
    return section != NULL ? copy_with_full_sid(config, section) : NULL;
}

Atoll__Ha__V1__Resource **crm_resources(const struct atl_objects *config, size_t *ret_count)
{
    Atoll__Ha__V1__Resource **list =
        atl_arena_array(config->arena, Atoll__Ha__V1__Resource *, config->count + 1);
    for (size_t i = 0; i < config->count; i++)
        list[i] = copy_with_full_sid(config, &config->items[i]);
    *ret_count = config->count;
    return list;
}

static void *copy_sections(const struct atl_objects *config, size_t size, size_t *ret_count)
{
    void **list = atl_arena_array(config->arena, void *, config->count + 1);
    for (size_t i = 0; i < config->count; i++)
        list[i] = atl_arena_copy(config->arena, config->items[i].message, size);
    *ret_count = config->count;
    return list;
}

Atoll__Ha__V1__Rule **crm_rules(const struct atl_objects *config, size_t *ret_count)
{
    return copy_sections(config, sizeof(Atoll__Ha__V1__Rule), ret_count);
}

Atoll__Ha__V1__Group **crm_groups(const struct atl_objects *config, size_t *ret_count)
{
    return copy_sections(config, sizeof(Atoll__Ha__V1__Group), ret_count);
}

bool crm_list_has(const char *list, const char *word)
{
    size_t size = strlen(word);
    for (const char *at = list ?: ""; *at != '\0';) {
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        if (length == size && length > 0 && memcmp(at, word, size) == 0)
            return true;
        at += length;
    }
    return false;
}

/* --- rules --- */

/* Returns the list without the word; the result may be "". */
static char *list_without(const char *list, const char *word, struct atl_arena *arena)
{
    char *out = atl_arena_alloc(arena, strlen(list) + 1);
    size_t size = 0;
    for (const char *at = list; *at != '\0';) {
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        if (length > 0 && (length != strlen(word) || memcmp(at, word, length) != 0)) {
            if (size > 0)
                out[size++] = ',';
            memcpy(out + size, at, length);
            size += length;
        }
        at += length;
    }
    out[size] = '\0';
    return out;
}

bool crm_rules_forget(struct atl_objects *rules, const char *sid)
{
    bool changed = false;
    for (size_t i = 0; i < rules->count;) {
        Atoll__Ha__V1__Rule *rule = (Atoll__Ha__V1__Rule *)rules->items[i].message;
        if (!crm_list_has(rule->resources, sid)) {
            i++;
            continue;
        }
        changed = true;
        rule->resources = list_without(rule->resources, sid, rules->arena);
        if (rule->resources[0] == '\0')
            atl_objects_remove(rules, &rules->items[i]);
        else
            i++;
    }
    return changed;
}

enum atl_code crm_rule_complete(const Atoll__Ha__V1__Rule *rule, struct atl_errors *errors,
                                struct atl_error *err)
{
    bool nodes = strcmp(rule->type, "node-affinity") == 0;
    if (rule->resources == NULL || rule->resources[0] == '\0')
        atl_errors_add(errors, "resources",
                       ATL_CODED("rule-needs-resource", "a rule needs at least one resource"));
    if (nodes && (rule->nodes == NULL || rule->nodes[0] == '\0'))
        atl_errors_add(errors, "nodes",
                       ATL_CODED("rule-needs-nodes", "missing: a node-affinity rule needs a list of nodes"));
    if (nodes && rule->affinity != NULL)
        atl_errors_add(errors, "affinity", "not allowed in a node-affinity rule");
    if (!nodes && rule->affinity == NULL)
        atl_errors_add(
            errors, "affinity",
            ATL_CODED("rule-needs-affinity", "missing: positive (same node) or negative (separate nodes)"));
    if (!nodes && rule->nodes != NULL)
        atl_errors_add(errors, "nodes", "not allowed in a resource-affinity rule");
    if (!nodes && rule->has_strict)
        atl_errors_add(errors, "strict", "a rule of type resource-affinity is always strict");
    if (errors->count > 0)
        return atl_fail_as(err, ATL_E_INVALID, NULL, errors->items[0].text, errors->items[0].coding);
    return ATL_OK;
}
