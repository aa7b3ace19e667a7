/* Plans the undo of an action from its net effect; see plan.h. */
#include "core/changes/plan.h"

#include <string.h>

#include "atoll/fleet/v1/fleet.atl.h"
#include "core/changes/sheets.h"
#include "core/changes/visibility.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

/* --- steps --- */

/* Returns the differences in the direction of the undo. */
static const char *describe_reversal(const Atoll__Changes__V1__Entry *entry, struct atl_arena *arena)
{
    Atoll__Changes__V1__Entry reversed = *entry;
    reversed.difference = atl_arena_array(arena, Atoll__Changes__V1__Difference *, entry->n_difference + 1);
    for (size_t i = 0; i < entry->n_difference; i++) {
        const Atoll__Changes__V1__Difference *made = entry->difference[i];
        Atoll__Changes__V1__Difference *back = reversed.difference[i] =
            atl_arena_copy(arena, made, sizeof *made);
        back->before = made->after;
        back->after = made->before;
        back->old_pos = made->new_pos;
        back->new_pos = made->old_pos;
    }
    return config_change_summary(&reversed, arena);
}

struct config_step *config_reversal_add(struct config_reversal *plan, const struct config_effect *effect,
                                        const struct atl_rpc *rpc, const char *code, enum config_rank rank)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    struct config_step *step = atl_arena_new(plan->arena, struct config_step);
    *step = (struct config_step){
        .call = {.stored = effect->stored, .arena = plan->arena, .rpc = rpc},
        .item = {.code = code,
                 .name = entry->object,
                 .after = strcmp(code, "reverted") == 0 ? describe_reversal(entry, plan->arena) : NULL},
        .detail = entry->part,
        .rank = rank};
    ATL_PUSH(plan->arena, &plan->steps, step);
    return step;
}

Atoll__Changes__V1__Stored *config_reversal_narrow(const struct config_reversal *plan,
                                                   const struct config_effect *effect,
                                                   Atoll__Changes__V1__Difference **differences, size_t count)
{
    Atoll__Changes__V1__Stored *stored = atl_arena_copy(plan->arena, effect->stored, sizeof *stored);
    stored->entry = atl_arena_copy(plan->arena, stored->entry, sizeof *stored->entry);
    stored->entry->difference = differences;
    stored->entry->n_difference = count;
    return stored;
}

/* --- later changes --- */

bool config_reversal_is_of_other(const struct config_reversal *plan, const struct config_history_entry *entry)
{
    const Atoll__Changes__V1__Entry *later = entry->stored->entry;
    return config_history_is_later(plan->history, entry, plan->action->id) &&
           config_entry_is_of_person(later) && strcmp(later->user, plan->action->user) != 0 &&
           strcmp(later->user, plan->caller) != 0;
}

enum atl_code config_reversal_fail_for_later(const Atoll__Changes__V1__Entry *later, struct atl_error *err)
{
    return atl_fail(
        err, ATL_E_STATE, NULL,
        ATL_CODED("undo-changed-by-other", "cannot undo the action: %s has changed %s since, in %s"),
        later->user ?: "a service", later->object, later->id);
}

/* True if the later entry has given the object a permission, a membership or a token, which would go with it.
 */
static bool builds_on(const Atoll__Changes__V1__Entry *later, const char *object, struct atl_arena *arena)
{
    const char *name = strchr(object, '/') + 1;
    const char *path = atl_text_after(later->object, "permission/");
    const char *subject =
        atl_arena_format(arena, "%s%s ", atl_text_begins(object, "group/") ? "@" : "", name);
    if (atl_text_begins(object, "user/") &&
        atl_text_begins(later->object, atl_arena_format(arena, "token/%s!", name)))
        return true;
    for (size_t i = 0; i < later->n_difference; i++) {
        const char *key = later->difference[i]->key;
        if (later->difference[i]->after == NULL)
            continue;
        if (path == NULL ? strcmp(key, object) == 0
                         : strcmp(path, object) == 0 ||
                               (config_reversal_is_account(object) && atl_text_begins(key, subject)) ||
                               (atl_text_begins(object, "role/") &&
                                atl_text_is(strchr(key, ' '), atl_arena_format(arena, " %s", name))))
            return true;
    }
    return false;
}

enum atl_code config_reversal_check_later(const struct config_reversal *plan,
                                          const struct config_effect *effect, const struct config_undo *call,
                                          struct atl_error *err)
{
    const struct config_history *history = plan->history;
    const Atoll__Changes__V1__Entry *entry = call->stored->entry;
    for (size_t i = effect->first + 1; i < history->entries.count; i++) {
        const struct config_history_entry *later = &history->entries.items[i];
        if (!config_history_is_later(history, later, plan->action->id))
            continue;
        ATL_TRY(config_undo_check_later(call, later->stored, err));
        if (strcmp(entry->action, "create") == 0 && config_reversal_is_of_other(plan, later) &&
            builds_on(later->stored->entry, entry->object, plan->arena))
            return config_reversal_fail_for_later(later->stored->entry, err);
    }
    return ATL_OK;
}

/* --- objects and settings --- */

static enum config_rank rank_of(const Atoll__Changes__V1__Entry *entry)
{
    static const char *const owners[] = {"realm", "zone", "storage"};
    static const char *const dependents[] = {"job", "replication", "ha-rule"};
    const char *kind = config_change_kind_of(entry->object).name ?: "";
    const bool is_owner = ATL_TEXTS_HAVE(owners, ATL_COUNT(owners), kind);
    if (strcmp(entry->action, "create") == 0)
        return is_owner ? CONFIG_RANK_LAST : CONFIG_RANK_DELETIONS;
    if (strcmp(entry->action, "delete") != 0)
        return CONFIG_RANK_CHANGES;
    return is_owner                                                  ? CONFIG_RANK_OWNERS
           : ATL_TEXTS_HAVE(dependents, ATL_COUNT(dependents), kind) ? CONFIG_RANK_DEPENDENTS
                                                                     : CONFIG_RANK_CREATIONS;
}

enum atl_code config_reversal_add_entry(struct config_reversal *plan, const struct config_effect *effect,
                                        const Atoll__Changes__V1__Stored *stored, struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = stored->entry;
    const char *code = strcmp(entry->action, "change") == 0   ? "reverted"
                       : strcmp(entry->action, "create") == 0 ? "removed-again"
                                                              : "created-again";
    struct config_step *step = config_reversal_add(plan, effect, NULL, code, rank_of(entry));
    step->call.stored = stored;
    step->call.awaited = plan->awaited;
    step->ends_plan = true; /* its digest is that of the file as it is now */
    if (step->item.after != NULL)
        step->item.after = describe_reversal(entry, plan->arena);
    if (atl_text_is(entry->part, CONFIG_PART_RULES))
        step->detail = entry->difference[0]->key;
    const enum atl_code planned = effect->is_assumed ? config_undo_check_kind(stored, err)
                                                     : config_undo_plan(&step->call, plan->tree, err);
    /* A later change is the better reason, because its error names the user and the change. */
    return config_reversal_check_later(plan, effect, &step->call, err) ?: planned;
}

/* A rule that an earlier attempt has brought back may have another id. */
static bool has_returned(const Atoll__Changes__V1__Entry *entry, const Atoll__Changes__V1__Difference *rule)
{
    for (size_t i = 0; (rule->before == NULL || rule->after == NULL) && i < entry->n_difference; i++)
        if (atl_text_is(rule->before, entry->difference[i]->after) &&
            atl_text_is(rule->after, entry->difference[i]->before))
            return true;
    return false;
}

static enum atl_code plan_rules(struct config_reversal *plan, const struct config_effect *effect,
                                struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    for (size_t i = 0; i < entry->n_difference; i++)
        if (!has_returned(entry, entry->difference[i]))
            ATL_TRY(config_reversal_add_entry(
                plan, effect, config_reversal_narrow(plan, effect, &entry->difference[i], 1), err));
    return ATL_OK;
}

static enum atl_code plan_fleet(struct config_reversal *plan, const struct config_effect *effect,
                                struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    if (entry->n_difference == 0)
        return ATL_OK;
    const Atoll__Changes__V1__Difference *count = entry->difference[0];
    if (strcmp(entry->action, "change") != 0 || entry->n_difference > 1 || strcmp(count->key, "count") != 0 ||
        count->before == NULL)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-kind", "a change of this kind cannot be undone"));

    struct config_step *step =
        config_reversal_add(plan, effect, &atl_rpc_fleet_v1_Fleets_Scale, "reverted", CONFIG_RANK_CHANGES);
    config_undo_add(&step->call, "fleet", strchr(entry->object, '/') + 1);
    config_undo_add(&step->call, "count", count->before);
    config_undo_add(&step->call, "restore-since", atl_arena_format(plan->arena, "%" PRId64, entry->time));
    return config_reversal_check_later(plan, effect, &step->call, err);
}

/* A removed object returns without its passwords, because the record does not have them. */
static void drop_secrets(struct config_reversal *plan, const struct config_effect *effect)
{
    Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    size_t kept = 0;
    for (size_t i = 0; i < entry->n_difference; i++) {
        const char *key = entry->difference[i]->key;
        const bool is_factor = strcmp(key, "keys") == 0;
        const bool is_secret = config_lacks_old_value(entry->difference[i]) &&
                               (config_is_secret_key(key) || strcmp(key, "keyring") == 0);
        if (is_secret || is_factor)
            atl_list_add(&plan->gone,
                         atl_arena_format(plan->arena, "the %s of %s", is_factor ? "second factor" : key,
                                          entry->object),
                         plan->arena);
        if (!is_secret)
            entry->difference[kept++] = entry->difference[i];
    }
    entry->n_difference = kept;
}

static enum atl_code plan_object(struct config_reversal *plan, const struct config_effect *effect,
                                 struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    const bool is_change = strcmp(entry->action, "change") == 0;
    if (is_change && entry->n_difference == 0)
        return ATL_OK;
    if (is_change && config_entry_value(entry, "prune-backups") != NULL)
        config_reversal_pruned(plan, effect, atl_text_after(entry->object, "storage/"));
    return config_reversal_add_entry(plan, effect, effect->stored, err);
}

static enum atl_code plan_effect(struct config_reversal *plan, const struct config_effect *effect,
                                 struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    const char *snapshot = atl_text_after(entry->part ?: "", "snapshot/");
    if (atl_text_begins(entry->object, "bin/"))
        return config_reversal_bin_entry(plan, effect, err);
    if (effect->is_void || (effect->was_created && effect->end != NULL))
        return ATL_OK;
    if (atl_text_begins(entry->object, "file/")) {
        atl_list_add(&plan->gone, atl_arena_format(plan->arena, "the former content of %s", entry->object),
                     plan->arena);
        return ATL_OK;
    }
    if (snapshot != NULL)
        return entry->n_difference == 0
                   ? ATL_OK
                   : atl_fail(err, ATL_E_STATE, NULL,
                              ATL_CODED("undo-snapshot", "cannot undo the action: an undo neither deletes a "
                                                         "snapshot nor brings one back ('%s')"),
                              snapshot);

    if (effect->was_deleted && !atl_text_begins(entry->object, "token/"))
        drop_secrets(plan, effect);
    if (atl_text_is(entry->part, CONFIG_PART_RULES))
        return plan_rules(plan, effect, err);
    if (config_reversal_is_firewall_object(entry))
        return config_reversal_firewall_object(plan, effect, err);
    if (config_reversal_is_account(entry->object))
        return config_reversal_account(plan, effect, err);
    if (atl_text_begins(entry->object, "guest/") && entry->part == NULL)
        return config_reversal_guest_settings(plan, effect, err);
    return plan_object(plan, effect, err);
}

/* --- the whole action --- */

static enum atl_code check_record(const struct config_reversal *plan, const struct config_effect *effect,
                                  struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    if (!atl_text_begins(entry->object, "bin/") &&
        config_gaps_follow(plan->gaps, entry->object, plan->history->entries.items[effect->first].revision))
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-gap", "cannot undo the change: the record has a gap after it"));
    if (entry->blanked)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("undo-blanked", "cannot undo the action: the values of change %s were erased"),
            entry->id);
    return ATL_OK;
}

/* True if another guest has the id of one that the action has deleted. */
static bool has_lost_id(const struct config_reversal *plan)
{
    for (size_t i = 0; i < plan->effects.count; i++) {
        const struct config_effect *effect = plan->effects.items[i];
        const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
        if (atl_text_begins(entry->object, "guest/") && strcmp(entry->action, "delete") == 0 &&
            !effect->is_assumed && config_changes_guest_file(plan->tree, entry->object) != NULL)
            return true;
    }
    return false;
}

/* The deletion of a guest removes the rules of others that name it. The guest returns even if they cannot. */
static void plan_rules_of_bystander(struct config_reversal *plan, const struct config_effect *effect)
{
    const Atoll__Changes__V1__Entry *entry = effect->stored->entry;
    const size_t first = plan->steps.count;
    struct atl_error cause = {};
    if (!atl_text_is(entry->part, CONFIG_PART_RULES) ||
        (atl_text_begins(entry->object, "guest/") &&
         atl_map_get(&plan->effects.by_name, entry->object) != NULL) ||
        config_reversal_is_in_bin(plan, entry->object))
        return;
    effect->stored->entry->task = NULL;
    if (has_lost_id(plan) || plan_rules(plan, effect, &cause) != ATL_OK) {
        plan->steps.count = first;
        atl_list_add(&plan->gone, atl_arena_format(plan->arena, "a firewall rule of %s", entry->object),
                     plan->arena);
    }
    for (size_t i = first; i < plan->steps.count; i++) {
        plan->steps.items[i]->is_optional = true;
        plan->steps.items[i]->rank = CONFIG_RANK_LAST;
    }
}

/* The guests of a fleet follow from its settings. */
static enum atl_code plan_effects(struct config_reversal *plan, struct atl_error *err)
{
    const struct config_effects *effects = &plan->effects;
    bool has_guests = false;
    for (size_t i = 0; i < effects->count; i++)
        ATL_TRY(check_record(plan, effects->items[i], err));
    for (size_t i = 0; i < effects->count; i++) {
        const char *object = effects->items[i]->stored->entry->object;
        if (atl_text_begins(object, "kubernetes/"))
            return atl_fail(err, ATL_E_STATE, NULL,
                            ATL_CODED("undo-kind", "a change of this kind cannot be undone"));
        if (atl_text_begins(object, "fleet/"))
            return plan_fleet(plan, effects->items[i], err);
    }

    ATL_TRY(config_reversal_whole_guests(plan, &has_guests, err));
    for (size_t i = 0; i < effects->count; i++) {
        if (has_guests)
            plan_rules_of_bystander(plan, effects->items[i]);
        else
            ATL_TRY(plan_effect(plan, effects->items[i], err));
    }
    return ATL_OK;
}

enum atl_code config_reversal_make(struct config_reversal *plan, struct atl_error *err)
{
    plan->effects = config_history_effects(plan->history, plan->action->id, plan->arena);
    ATL_TRY(plan_effects(plan, err));

    const typeof(plan->steps) unsorted = plan->steps;
    plan->steps = (typeof(plan->steps)){};
    for (enum config_rank rank = 0; rank < CONFIG_RANKS; rank++)
        for (size_t i = 0; i < unsorted.count; i++)
            if (unsorted.items[i]->rank == rank)
                ATL_PUSH(plan->arena, &plan->steps, unsorted.items[i]);
    return ATL_OK;
}
