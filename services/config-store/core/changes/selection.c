/* Finds the actions of an undo; see selection.h. */
#include "core/changes/selection.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/changes/v1/changes.msg.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"

/* The clocks of the nodes may differ, so the search ends only after many entries that are clearly too old. */
constexpr int CLOCK_SKEW_S = 600;
constexpr int OLDER_ENTRIES_MAX = 1000;
constexpr int UNCONFIRMED_AGE_MAX_S = 3600;

void config_action_of(const Atoll__Changes__V1__Entry *entry, char ret_id[ATL_ACTION_ID_SIZE])
{
    struct atl_upid task;
    if (entry->call != NULL && atl_copy(ret_id, ATL_ACTION_ID_SIZE, entry->call))
        return;
    if (entry->task != NULL && atl_upid_from_text(entry->task, &task, NULL) == ATL_OK)
        atl_action_make_id(task.start, atl_fnv32(ATL_FNV32_INIT, entry->task, strlen(entry->task)), ret_id);
    else
        atl_action_make_id(entry->time,
                           atl_fnv32(ATL_FNV32_INIT, entry->id,
                                     (size_t)((strrchr(entry->id, '-') ?: entry->id) - entry->id)),
                           ret_id);
}

bool config_entry_is_of_person(const Atoll__Changes__V1__Entry *entry)
{
    /* The run of a job that a token has started has no action, but what it prunes must return too. */
    const bool is_prune_of_token = entry->user != NULL && strchr(entry->user, '!') != NULL &&
                                   atl_text_begins(entry->object, "bin/") &&
                                   atl_text_is(config_entry_value(entry, "type"), "backup");
    return entry->user != NULL && (entry->call != NULL || is_prune_of_token ||
                                   atl_text_is(entry->via, "config-fs") || atl_text_is(entry->via, "cli"));
}

bool config_entry_applies_pending(const Atoll__Changes__V1__Entry *entry)
{
    static const char *const verbs[] = {"start", "stop", "shutdown", "reboot"};
    struct atl_upid task;
    return entry->task != NULL && atl_text_begins(entry->object, "guest/") && strcmp(entry->action, "change") == 0 &&
           atl_upid_from_text(entry->task, &task, NULL) == ATL_OK &&
           ATL_TEXTS_HAVE(verbs, ATL_COUNT(verbs), atl_text_after(task.type, "qm") ?: atl_text_after(task.type, "vz") ?: "");
}

int64_t config_selection_read_since(const char *text, int64_t now)
{
    static const char units[] = "smhd";
    static const int64_t seconds[] = {1, 60, 3600, 86400};
    char *end = NULL;
    const int64_t number = strtoll(text, &end, 10);
    const int64_t since = *end != '\0' ? now - number * seconds[strchr(units, *end) - units] : number;
    return since > 0 ? since : 1;
}

/* A person's own actions include those of the own tokens. */
static bool is_own(const struct config_selection *selection, const Atoll__Changes__V1__Entry *entry)
{
    return !selection->is_past_account && entry->user != NULL &&
           atl_upid_owned_by(entry->user, selection->caller);
}

static void note_account(struct config_selection *selection, const Atoll__Changes__V1__Entry *entry)
{
    const char *account = atl_text_after(entry->object, "token/") ?: atl_text_after(entry->object, "user/");
    if (atl_text_is(account, selection->caller) && strcmp(entry->action, "create") == 0 &&
        entry->undoes == NULL)
        selection->is_past_account = true;
}

static bool is_wanted(const struct config_selection *selection, const Atoll__Changes__V1__Entry *entry,
                      const char *action)
{
    if (selection->id != NULL)
        return strcmp(selection->id, action) == 0;
    return atl_text_is(entry->user, selection->user) && config_entry_is_of_person(entry) &&
           !config_entry_applies_pending(entry) && (entry->undoes == NULL || entry->redoes) &&
           atl_map_get(&selection->undone, action) == NULL &&
           (selection->sees_all || is_own(selection, entry)) &&
           (selection->since != 0 ? entry->time >= selection->since : selection->actions.count == 0);
}

static bool is_main(const char *object)
{
    return atl_text_begins(object, "guest/") || atl_text_begins(object, "user/");
}

/* The creation or the removal of an object says more about an action than the rows that follow from it. */
static void describe_action(Atoll__Changes__V1__Action *action, const Atoll__Changes__V1__Entry *entry,
                            struct atl_arena *arena)
{
    const bool is_bin = atl_text_begins(entry->object, "bin/");
    const bool is_edge = strcmp(entry->action, "change") != 0;
    const bool has_edge = action->summary != NULL && !atl_text_begins(action->summary, "change ") &&
                          strchr(action->summary, ':') == NULL;
    const char *type = is_bin ? config_entry_value(entry, "type") : NULL;
    const unsigned long vmid = is_bin ? strtoul(strchr(entry->object, '/') + 1, NULL, 10) : 0;
    if (is_edge && !is_bin &&
        (!has_edge || is_main(entry->object) || !is_main(strchr(action->summary, ' ') + 1)))
        action->summary = atl_arena_format(arena, "%s %s", entry->action, entry->object);
    else if (has_edge)
        return;
    else if (!is_bin)
        action->summary =
            atl_arena_format(arena, "change %s: %s", entry->object, config_change_summary(entry, arena));
    else if (config_entry_value(entry, "snapshot") != NULL)
        action->summary = atl_arena_format(arena, "roll guest/%lu back", vmid);
    else if (strcmp(entry->action, "create") == 0 && (atl_text_is(type, "qemu") || atl_text_is(type, "lxc")))
        action->summary = atl_arena_format(arena, "replace guest/%lu", vmid);
    else if (action->summary == NULL)
        action->summary = atl_arena_format(arena, "%s %s",
                                           strcmp(entry->action, "create") == 0 ? "move into the bin:"
                                                                                : "take out of the bin:",
                                           config_entry_value(entry, "name") ?: entry->object);
}

static Atoll__Changes__V1__Action *select_action(struct config_selection *selection,
                                                 const Atoll__Changes__V1__Entry *entry, const char *id)
{
    struct atl_arena *arena = selection->arena;
    auto action = pb_changes_action_new(arena);
    pb_changes_action_copy_id(action, arena, id);
    pb_changes_action_copy_user(action, arena, entry->user ?: "");
    pb_changes_action_set_is_undo(action, entry->undoes != NULL && !entry->redoes);
    action->time = entry->time;
    atl_map_put(&selection->by_id, action->id, action, arena);
    ATL_PUSH(arena, &selection->actions, action);
    if (selection->earliest == 0 || atl_action_time(id) < selection->earliest)
        selection->earliest = atl_action_time(id);
    return action;
}

static bool needs_older(struct config_selection *selection, const Atoll__Changes__V1__Entry *entry)
{
    const int64_t since = selection->since;
    const int64_t bound =
        selection->earliest != 0 && (since == 0 || selection->earliest < since) ? selection->earliest : since;
    selection->older_count = entry->time < bound - CLOCK_SKEW_S ? selection->older_count + 1 : 0;
    return selection->older_count < OLDER_ENTRIES_MAX && selection->actions.count <= CONFIG_ACTIONS_MAX;
}

bool config_selection_add(struct config_selection *selection, const Atoll__Changes__V1__Entry *entry,
                          bool is_visible)
{
    struct atl_arena *arena = selection->arena;
    char id[ATL_ACTION_ID_SIZE];
    config_action_of(entry, id);
    if (strcmp(entry->object, CONFIG_UNDONE_OBJECT) == 0) {
        if (entry->undoes != NULL)
            atl_map_put(&selection->undone, atl_arena_strdup(arena, entry->undoes),
                        atl_arena_strdup(arena, id), arena);
        return true;
    }
    if (selection->id != NULL &&
        (strcmp(selection->id, entry->id) == 0 || atl_text_is(selection->id, entry->task))) {
        selection->id = atl_arena_strdup(arena, id);
        selection->is_past_account = false;
        selection->must_restart = true;
        return false;
    }

    Atoll__Changes__V1__Action *action = atl_map_get(&selection->by_id, id);
    if (action == NULL && is_wanted(selection, entry, id))
        action = select_action(selection, entry, id);
    if (action != NULL) {
        pb_changes_action_copy_first(action, arena, entry->id);
        describe_action(action, entry, arena);
        selection->is_hidden |= !selection->sees_all && !is_visible && !is_own(selection, entry);
    }
    note_account(selection, entry);
    return needs_older(selection, entry);
}

enum atl_code config_selection_check(const struct config_selection *selection, struct atl_error *err)
{
    if (selection->id != NULL && (selection->actions.count == 0 || selection->is_hidden))
        return atl_fail(
            err, ATL_E_ABSENT, "id",
            ATL_CODED("undo-no-action", "the record has no change by this action, or you may not read it"));
    if (selection->actions.count == 0)
        return atl_fail(err, ATL_E_ABSENT, NULL,
                        ATL_CODED("undo-nothing", "there is no action of %s to take back"), selection->user);
    if (selection->actions.count > CONFIG_ACTIONS_MAX)
        return atl_fail(err, ATL_E_LIMIT, "since",
                        "one undo takes back at most %d actions; begin with a shorter time",
                        CONFIG_ACTIONS_MAX);

    const char *undo = atl_map_get(&selection->undone, selection->actions.items[0]->id);
    return undo == NULL
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL,
                          ATL_CODED("undo-already", "the action was already taken back, by the action %s"),
                          undo);
}

enum atl_code config_selection_check_confirmed(const struct config_selection *selection, int64_t now,
                                               struct atl_error *err)
{
    const Atoll__Changes__V1__Action *last = selection->actions.items[0];
    if (selection->actions.count > 1)
        return atl_fail(
            err, ATL_E_STATE, "yes",
            ATL_CODED("undo-several",
                      "this would take back %zu actions; --preview lists them, and --yes confirms"),
            selection->actions.count);
    if (selection->id == NULL && selection->since == 0 && now - last->time > UNCONFIRMED_AGE_MAX_S)
        return atl_fail(
            err, ATL_E_STATE, "yes",
            ATL_CODED("undo-old", "the last action is older than an hour (%s); --yes confirms its undo"),
            last->summary);
    return ATL_OK;
}
