/* Gathers the entries for an undo, and folds those of one action; see history.h. */
#include "core/changes/history.h"

#include <string.h>

#include "atoll/changes/v1/changes.msg.h"
#include "core/changes/undo.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"

constexpr int HISTORY_MIB_MAX = 8;

/* A new object may have taken a name, a guest may be in the bin again, and permissions and groups name
 * others. */
static bool may_concern_any(const Atoll__Changes__V1__Entry *entry)
{
    return strcmp(entry->action, "create") == 0 || atl_text_begins(entry->object, "permission/") ||
           (atl_text_begins(entry->object, "bin/") && strcmp(entry->action, "delete") == 0) ||
           atl_text_begins(entry->object, "group/");
}

enum atl_code config_history_add(struct config_history *history, const struct config_found_change *found,
                                 struct atl_error *err)
{
    struct atl_arena *arena = history->arena;
    const Atoll__Changes__V1__Entry *entry = found->stored->entry;
    struct config_history_entry kept = {.revision = found->id.revision};
    if (strcmp(entry->object, CONFIG_UNDONE_OBJECT) == 0) {
        if (entry->undoes != NULL && !entry->redoes)
            atl_list_add(&history->cancelled, atl_arena_strdup(arena, entry->undoes), arena);
        return ATL_OK;
    }

    config_action_of(entry, kept.action);
    const bool is_wanted = atl_list_has(&history->wanted, kept.action);
    if (!is_wanted && !may_concern_any(entry) && atl_map_get(&history->objects, entry->object) == NULL)
        return ATL_OK;
    history->bytes += protobuf_c_message_get_packed_size(&found->stored->base);
    if (history->bytes > (size_t)HISTORY_MIB_MAX << 20)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "the changes since then have more than %d MiB, which is too much for one undo",
                        HISTORY_MIB_MAX);
    kept.stored = atl_repack(&found->stored->base, &atl_msg_changes_v1_Stored, arena);
    if (is_wanted)
        atl_map_put(&history->objects, kept.stored->entry->object, history, arena);
    ATL_PUSH(arena, &history->entries, kept);
    return ATL_OK;
}

static bool belongs_to(const struct config_history_entry *entry, const char *action)
{
    return strcmp(entry->action, action) == 0 || atl_text_is(entry->stored->entry->undoes, action);
}

bool config_history_is_later(const struct config_history *history, const struct config_history_entry *entry,
                             const char *action)
{
    const char *undoes = entry->stored->entry->redoes ? NULL : entry->stored->entry->undoes;
    return !belongs_to(entry, action) && !atl_list_has(&history->cancelled, undoes ?: entry->action);
}

/* --- the net effect --- */

struct folding {
    struct config_effect effect; /* must be the first member */
    struct atl_map differences;
    bool existed, exists;
};

static void fold_entry(struct folding *folding, const Atoll__Changes__V1__Stored *stored, bool is_own,
                       struct atl_arena *arena)
{
    const Atoll__Changes__V1__Entry *entry = stored->entry;
    Atoll__Changes__V1__Stored *net = folding->effect.stored;
    folding->exists =
        strcmp(entry->action, "change") == 0 ? folding->exists : strcmp(entry->action, "create") == 0;
    folding->effect.was_created |= is_own && strcmp(entry->action, "create") == 0;
    folding->effect.was_deleted |= is_own && strcmp(entry->action, "delete") == 0;
    net->entry->truncated |= entry->truncated;
    net->entry->blanked |= entry->blanked;
    if (is_own && config_undo_check_task(net->entry->task, NULL) == ATL_OK)
        net->entry->task = entry->task;
    for (size_t i = 0; is_own && i < stored->n_lost_volume; i++)
        pb_changes_stored_add_lost_volume(net, arena, NULL, stored->lost_volume[i]);

    for (size_t i = 0; i < entry->n_difference; i++) {
        const Atoll__Changes__V1__Difference *next = entry->difference[i];
        Atoll__Changes__V1__Difference *sum = atl_map_get(&folding->differences, next->key);
        if (sum == NULL) {
            atl_map_put(&folding->differences, next->key, atl_arena_copy(arena, next, sizeof *next), arena);
            continue;
        }
        sum->after = next->after;
        sum->hidden |= next->hidden;
        sum->has_new_pos = next->has_new_pos;
        sum->new_pos = next->new_pos;
    }
}

static void end_folding(struct folding *folding, struct atl_arena *arena)
{
    Atoll__Changes__V1__Entry *entry = folding->effect.stored->entry;
    size_t capacity = 0;
    folding->effect.is_void = !folding->existed && !folding->exists;
    pb_changes_entry_set_action(entry, folding->existed == folding->exists ? "change"
                                       : folding->exists                   ? "create"
                                                                           : "delete");
    for (size_t i = 0; i < folding->differences.count; i++) {
        Atoll__Changes__V1__Difference *sum = folding->differences.items[i].value;
        const bool has_moved = sum->has_old_pos && sum->has_new_pos && sum->old_pos != sum->new_pos;
        if (!atl_text_is(sum->before, sum->after) || (sum->before != NULL && sum->hidden) || has_moved)
            pb_changes_entry_add_difference(entry, arena, &capacity, sum);
    }
}

static struct folding *begin_folding(const Atoll__Changes__V1__Stored *stored, size_t index,
                                     struct atl_arena *arena)
{
    struct folding *folding = atl_arena_new(arena, struct folding);
    auto net = pb_changes_stored_new(arena);
    net->entry = atl_arena_copy(arena, stored->entry, sizeof *stored->entry);
    net->entry->n_difference = 0;
    net->entry->difference = NULL;
    folding->effect = (struct config_effect){.stored = net, .first = index};
    folding->existed = folding->exists = strcmp(stored->entry->action, "create") != 0;
    return folding;
}

/* An attempt counts only on the objects of the action. For example, a guest may have returned under a new id.
 */
struct config_effects config_history_effects(const struct config_history *history, const char *action,
                                             struct atl_arena *arena)
{
    struct config_effects effects = {};
    struct atl_map parts = {};
    for (size_t i = 0; i < history->entries.count; i++) {
        const struct config_history_entry *item = &history->entries.items[i];
        const Atoll__Changes__V1__Entry *entry = item->stored->entry;
        struct atl_map *map = entry->part != NULL ? &parts : &effects.by_name;
        const char *name = entry->part != NULL ? atl_arena_format(arena, "%s\n%s", entry->object, entry->part)
                                               : entry->object;
        const bool is_own = strcmp(item->action, action) == 0;
        struct folding *folding = atl_map_get(map, name);
        if (folding == NULL && is_own) {
            folding = begin_folding(item->stored, i, arena);
            atl_map_put(map, name, folding, arena);
            ATL_PUSH(arena, &effects, &folding->effect);
        }
        if (folding == NULL)
            continue;

        if (belongs_to(item, action))
            fold_entry(folding, item->stored, is_own, arena);
        if (!is_own && strcmp(entry->action, "delete") == 0 && folding->effect.end == NULL &&
            (belongs_to(item, action) || config_history_is_later(history, item, action)))
            folding->effect.end = entry;
        folding->effect.is_assumed |= atl_list_has(&history->assumed, item->action);
    }
    for (size_t i = 0; i < effects.count; i++)
        end_folding((struct folding *)effects.items[i], arena);
    return effects;
}
