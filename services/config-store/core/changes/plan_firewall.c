/* Plans the undo of the firewall's aliases, IP sets and security groups; see plan.h. */
#include <string.h>

#include "core/changes/plan.h"
#include "core/changes/visibility.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

/* One difference, and the call that takes it back. */
struct edit {
    struct config_reversal *plan;
    const struct config_effect *effect;
    Atoll__Changes__V1__Difference *change;
    struct config_guest_path guest; /* vmid is 0 for an object of the cluster */
    const char *list;               /* the route of the list that has the item, below that of the firewall */
    const char *id;                 /* the parameter that names the item */
    const char *name;
};

static const char *set_of(const Atoll__Changes__V1__Entry *entry)
{
    return entry->part != NULL ? atl_text_after(entry->part, "firewall/ipset/")
                               : atl_text_after(entry->object, "ipset/");
}

bool config_reversal_is_firewall_object(const Atoll__Changes__V1__Entry *entry)
{
    return set_of(entry) != NULL || atl_text_is(entry->part, "firewall/aliases") ||
           (entry->part == NULL &&
            (atl_text_begins(entry->object, "alias/") || atl_text_begins(entry->object, "security-group/")));
}

static struct config_step *add_edit(const struct edit *edit, enum atl_verb verb, enum config_rank rank)
{
    struct config_reversal *plan = edit->plan;
    const char *base = edit->guest.vmid == 0             ? "/cluster"
                       : edit->guest.type == CONFIG_QEMU ? "/nodes/{node}/qemu/{vmid}"
                                                         : "/nodes/{node}/lxc/{vmid}";
    const char *route = atl_arena_format(plan->arena, "%s/firewall/%s", base, edit->list);
    if (verb != ATL_POST)
        route = atl_arena_format(plan->arena, "%s/{%s}", route, edit->id);

    struct config_effect narrowed = *edit->effect;
    narrowed.stored = config_reversal_narrow(
        plan, edit->effect, atl_arena_copy(plan->arena, &edit->change, sizeof edit->change), 1);
    struct config_step *step =
        config_reversal_add(plan, &narrowed, config_undo_method_at(verb, route), "reverted", rank);
    step->detail =
        atl_arena_format(plan->arena, "%s %s", narrowed.stored->entry->part ?: "", edit->change->key);
    config_undo_add(&step->call, edit->id, edit->name);
    if (edit->guest.vmid != 0) {
        step->call.node = atl_arena_strdup(plan->arena, edit->guest.node);
        config_undo_add(&step->call, "node", step->call.node);
        config_undo_add(&step->call, "vmid", strchr(narrowed.stored->entry->object, '/') + 1);
    }
    return step;
}

/* Plans an alias, or an address of a set. The record has its value as "VALUE # COMMENT". */
static struct config_step *plan_item(const struct edit *edit, bool is_alias)
{
    const Atoll__Changes__V1__Difference *change = edit->change;
    if (change->before == NULL)
        return add_edit(edit, ATL_DELETE, CONFIG_RANK_DELETIONS);

    struct config_step *step =
        add_edit(edit, change->after == NULL ? ATL_POST : ATL_PUT, CONFIG_RANK_CREATIONS);
    const char *comment = strstr(change->before, " # ");
    const char *value = atl_arena_strndup(edit->plan->arena, change->before, strcspn(change->before, " "));
    if (is_alias)
        config_undo_add(&step->call, "cidr", value);
    else
        config_undo_add(&step->call, "nomatch", strcmp(value, "excluded") == 0 ? "1" : "0");
    config_undo_add(&step->call, "comment", comment != NULL ? comment + strlen(" # ") : "");
    return step;
}

/* Plans a set or a group itself. Returns NULL if another difference has the step. */
static struct config_step *plan_header(const struct edit *edit)
{
    const Atoll__Changes__V1__Entry *entry = edit->effect->stored->entry;
    const Atoll__Changes__V1__Difference *name =
        ATL_FIND_POINTER(entry->difference, entry->n_difference, key, "name");
    const Atoll__Changes__V1__Difference *comment =
        ATL_FIND_POINTER(entry->difference, entry->n_difference, key, "comment");
    if (name != NULL && name != edit->change)
        return NULL;
    if (name != NULL && name->before == NULL)
        return add_edit(edit, ATL_DELETE, CONFIG_RANK_LAST);

    struct edit named = *edit;
    named.name = name != NULL ? name->before : edit->name;
    struct config_step *step = add_edit(&named, ATL_POST, CONFIG_RANK_OWNERS);
    if (name == NULL || name->after != NULL)
        config_undo_add(&step->call, "rename", named.name);
    if (comment != NULL)
        config_undo_add(&step->call, "comment", comment->before ?: "");
    return step;
}

static struct config_step *plan_edit(struct edit edit)
{
    const Atoll__Changes__V1__Entry *entry = edit.effect->stored->entry;
    const char *key = edit.change->key;
    const char *set = set_of(entry);
    const char *group = atl_text_after(entry->object, "security-group/");
    if (set == NULL && group == NULL) {
        edit.list = "aliases";
        edit.id = "name";
        edit.name = atl_text_after(entry->object, "alias/") ?: key;
        return plan_item(&edit, true);
    }
    if (strcmp(key, "name") == 0 || strcmp(key, "comment") == 0) {
        edit.list = set != NULL ? "ipset" : "groups";
        edit.id = set != NULL ? "name" : "group";
        edit.name = set ?: group;
        return plan_header(&edit);
    }

    edit.list = "ipset/{name}";
    edit.id = "cidr";
    edit.name = key;
    struct config_step *step = plan_item(&edit, false);
    config_undo_add(&step->call, "name", set);
    return step;
}

enum atl_code config_reversal_firewall_object(struct config_reversal *plan,
                                              const struct config_effect *effect, struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    struct edit edit = {.plan = plan, .effect = effect};
    if (entry->truncated)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("undo-too-large", "cannot undo the change: it has too many parts for one call"));
    ATL_TRY(config_undo_check_secrets(entry, err));
    if (entry->part != NULL) {
        const struct config_file *file = config_changes_guest_file(plan->tree, entry->object);
        if (file == NULL && !effect->is_assumed)
            return atl_fail(err, ATL_E_STATE, NULL,
                            ATL_CODED("undo-guest-deleted", "cannot undo the change: the guest was deleted"));
        edit.guest = file != NULL ? config_guest_path(file->path) : edit.guest;
    }

    for (size_t i = 0; i < entry->n_difference; i++) {
        edit.change = entry->difference[i];
        struct config_step *step = plan_edit(edit);
        if (step == NULL)
            continue;
        if (entry->part != NULL && edit.guest.vmid == 0) /* a preview, in which the guest returns first */
            step->call.rpc = NULL;
        ATL_TRY(config_reversal_check_later(plan, effect, &step->call, err));
    }
    return ATL_OK;
}
