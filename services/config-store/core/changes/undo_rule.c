/* Plans the call that removes, restores, changes or moves one firewall rule, or that sets its options. */
#include <string.h>

#include "atoll/firewall/v1/firewall.atl.h"
#include "atoll/firewall/v1/rules.atl.h"
#include "core/changes/sheets.h"
#include "core/changes/undo.h"
#include "pure/base/text.h"

#define RULE_METHODS(owner)                                                                                  \
    &atl_rpc_firewall_v1_Rules_Create##owner, &atl_rpc_firewall_v1_Rules_Update##owner,                      \
        &atl_rpc_firewall_v1_Rules_Delete##owner

struct rule_methods {
    const struct atl_rpc *create;
    const struct atl_rpc *update;
    const struct atl_rpc *remove;
};

struct rule_list {
    struct rule_methods methods;
    const char *path; /* NULL: the owner is gone */
    const char *group;
    const struct atl_rpc *set_options;
};

/* Also adds the parameters that name the list. */
static struct rule_list find_rule_list(struct config_undo *undo, const struct config_tree *tree)
{
    const char *object = undo->stored->entry->object;
    const char *name = strchr(object, '/') + 1;
    if (atl_text_begins(object, "firewall/"))
        return (struct rule_list){
            {RULE_METHODS(Cluster)}, ATL_FW_CLUSTER_PATH, NULL, &atl_rpc_firewall_v1_Options_SetCluster};
    if (atl_text_begins(object, "security-group/")) {
        config_undo_add(undo, "group", name);
        return (struct rule_list){{RULE_METHODS(Group)}, ATL_FW_CLUSTER_PATH, name, NULL};
    }
    if (atl_text_begins(object, "vnet/")) {
        config_undo_add(undo, "vnet", name);
        return (struct rule_list){{RULE_METHODS(Vnet)},
                                  atl_fw_path(ATL_FW_VNET, name, undo->arena),
                                  NULL,
                                  &atl_rpc_firewall_v1_Options_SetVnet};
    }
    if (atl_text_begins(object, "node/")) {
        config_undo_add(undo, "node", undo->node = name);
        return (struct rule_list){{RULE_METHODS(Node)},
                                  atl_fw_path(ATL_FW_NODE, name, undo->arena),
                                  NULL,
                                  &atl_rpc_firewall_v1_Options_SetNode};
    }

    const struct config_file *file = config_changes_guest_file(tree, object);
    if (file == NULL)
        return (struct rule_list){0};
    const struct config_guest_path guest = config_guest_path(file->path);
    const char *path = atl_fw_path(ATL_FW_GUEST, name, undo->arena);
    config_undo_add(undo, "node", undo->node = atl_arena_strdup(undo->arena, guest.node));
    config_undo_add(undo, "vmid", name);
    return guest.type == CONFIG_QEMU
               ? (struct rule_list){{RULE_METHODS(Vm)}, path, NULL, &atl_rpc_firewall_v1_Options_SetVm}
               : (struct rule_list){{RULE_METHODS(Ct)}, path, NULL, &atl_rpc_firewall_v1_Options_SetCt};
}

/* Adds the parts of the former rule. `now` is the rule that gets them, or NULL for a new one. */
static enum atl_code add_former_parts(struct config_undo *undo, const char *path,
                                      const struct atl_fw_entry *now, struct atl_error *err)
{
    const char *text =
        atl_arena_format(undo->arena, "[RULES]\n%s\n", undo->stored->entry->difference[0]->before);
    const struct atl_fw_section *section =
        atl_fw_section_find(atl_fw_file_read(path, text, strlen(text), undo->arena), ATL_FW_RULES, NULL);
    struct atl_list removed = {0};
    if (section == NULL || section->count != 1 || section->entries[0].fault.text != NULL)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-rule-faulty", "cannot undo the change: the former rule was faulty"));

    const struct atl_fw_entry *former = &section->entries[0];
    for (enum atl_fw_key key = 0; key < ATL_FW_KEYS; key++) {
        if (former->rule[key] != NULL && (now == NULL || !atl_text_is(former->rule[key], now->rule[key])))
            config_undo_add(undo, atl_fw_keys[key], former->rule[key]);
        else if (former->rule[key] == NULL && now != NULL && now->rule[key] != NULL)
            atl_list_add(&removed, atl_fw_keys[key], undo->arena);
    }
    if (former->comment != NULL)
        config_undo_add(undo, "comment", former->comment);
    else if (now != NULL && now->comment != NULL)
        atl_list_add(&removed, "comment", undo->arena);
    config_undo_add(undo, "enable", former->is_off ? "0" : "1");
    if (removed.count > 0)
        config_undo_add(undo, "delete", atl_list_to_text(&removed, undo->arena));
    return ATL_OK;
}

/* Returns the position of the rule before which the rule belongs. Other rules may have come or gone. */
static size_t find_former_place(const Atoll__Changes__V1__Difference *change,
                                const struct atl_fw_section *rules)
{
    const struct atl_fw_entry *above =
        change->follows != NULL ? atl_fw_entry_find(rules, change->follows) : NULL;
    if (above != NULL)
        return (size_t)(above - rules->entries) + 1;
    return change->old_pos < rules->count ? change->old_pos : rules->count;
}

static enum atl_code restore_rule(struct config_undo *undo, const struct rule_list *list,
                                  const struct atl_fw_section *rules, struct atl_error *err)
{
    const Atoll__Changes__V1__Difference *change = undo->stored->entry->difference[0];
    for (size_t i = 0; i < rules->count; i++)
        if (strcmp(config_rule_line(&rules->entries[i], undo->arena), change->before) == 0)
            return atl_fail(
                err, ATL_E_STATE, NULL,
                ATL_CODED("undo-rule-exists", "cannot undo the change: the same rule exists at position %zu"),
                i);
    undo->rpc = list->methods.create;
    config_undo_add(undo, "pos", atl_arena_format(undo->arena, "at:%zu", find_former_place(change, rules)));
    return add_former_parts(undo, list->path, NULL, err);
}

static enum atl_code revert_rule(struct config_undo *undo, const struct rule_list *list,
                                 const struct atl_fw_section *rules, struct atl_error *err)
{
    const Atoll__Changes__V1__Difference *change = undo->stored->entry->difference[0];
    const struct atl_fw_entry *now = atl_fw_entry_find(rules, change->key);
    if (now == NULL || (!change->hidden && strcmp(config_rule_line(now, undo->arena), change->after) != 0))
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("undo-rule-changed", "cannot undo the change: the rule '%s' was changed again"),
            change->key);

    config_undo_add(undo, "pos", change->key);
    undo->rpc = change->before == NULL ? list->methods.remove : list->methods.update;
    if (change->before == NULL)
        return ATL_OK;
    if (strcmp(change->before, change->after) == 0) {
        config_undo_add(undo, "moveto",
                        atl_arena_format(undo->arena, "%zu", find_former_place(change, rules)));
        return ATL_OK;
    }
    if (change->old_pos != change->new_pos) /* an editor has also moved it */
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("undo-too-large", "cannot undo the change: it has too many parts for one call"));
    return add_former_parts(undo, list->path, now, err);
}

/* Also adds the digest. Returns NULL, with the error, if the owner of the file is gone. */
static const struct atl_fw_file *read_owner_file(struct config_undo *undo, const struct config_tree *tree,
                                                 const struct rule_list *list, struct atl_error *err)
{
    if (list->path == NULL) {
        (void)atl_fail(err, ATL_E_STATE, NULL,
                       ATL_CODED("undo-guest-deleted", "cannot undo the change: the guest was deleted"));
        return NULL;
    }

    const struct config_file *stored = config_tree_get(tree, list->path);
    const struct atl_fw_file *file =
        atl_fw_file_read(list->path, stored != NULL ? (const char *)stored->bytes : "",
                         stored != NULL ? stored->size : 0, undo->arena);
    config_undo_add(undo, "digest", file->digest);
    return file;
}

enum atl_code config_undo_plan_rule(struct config_undo *undo, const struct config_tree *tree,
                                    struct atl_error *err)
{
    static const struct atl_fw_section no_rules;
    const Atoll__Changes__V1__Difference *change = undo->stored->entry->difference[0];
    const struct rule_list list = find_rule_list(undo, tree);
    const struct atl_fw_file *file = read_owner_file(undo, tree, &list, err);
    if (file == NULL)
        return ATL_E_STATE;

    const struct atl_fw_section *rules =
        atl_fw_section_find(file, list.group != NULL ? ATL_FW_GROUP : ATL_FW_RULES, list.group) ?: &no_rules;
    return change->after == NULL ? restore_rule(undo, &list, rules, err)
                                 : revert_rule(undo, &list, rules, err);
}

enum atl_code config_undo_plan_options(struct config_undo *undo, const struct config_tree *tree,
                                       struct atl_error *err)
{
    const struct rule_list list = find_rule_list(undo, tree);
    if (read_owner_file(undo, tree, &list, err) == NULL)
        return ATL_E_STATE;
    undo->rpc = list.set_options;
    return config_undo_add_former_settings(undo, err);
}
