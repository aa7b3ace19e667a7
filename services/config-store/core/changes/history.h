/*
 * The part of the record that the undo of some actions needs, and the net effect of one action. Pure.
 *
 * The net effect includes what earlier attempts have already taken back. So a plan always has only the steps
 * that are left, and an undo that was interrupted can simply be repeated.
 */
#ifndef CONFIG_CORE_CHANGES_HISTORY_H
#define CONFIG_CORE_CHANGES_HISTORY_H

#include "core/changes/selection.h"

struct config_history_entry {
    const Atoll__Changes__V1__Stored *stored;
    struct atl_revision revision;
    char action[ATL_ACTION_ID_SIZE];
};

/* Starts zeroed, but for the arena and `wanted`. */
struct config_history {
    struct atl_arena *arena;
    struct atl_list wanted; /* the ids of the actions */
    struct {
        struct config_history_entry *items; /* oldest first */
        size_t count;
        size_t capacity;
    } entries;
    struct atl_map objects; /* those that the wanted actions have changed */
    struct atl_list
        cancelled; /* actions that were taken back; they and their undos do not count as later changes */
    struct atl_list assumed; /* a preview: those of them that the undo would take back first */
    size_t bytes;
};

/* Takes the next newer entry, and keeps a copy if it matters. Errors: ATL_E_LIMIT. */
enum atl_code config_history_add(struct config_history *history, const struct config_found_change *found,
                                 struct atl_error *err);

/* What an action has done to one part of an object. */
struct config_effect {
    Atoll__Changes__V1__Stored *stored;   /* its `action` is "create", "change" or "delete" */
    size_t first;                         /* the index of its first entry in the history */
    bool is_void;                         /* the object has come and gone again */
    bool was_created, was_deleted;        /* by the action itself */
    bool is_assumed;                      /* a preview: the tree still has a later change of it */
    const Atoll__Changes__V1__Entry *end; /* a later entry that has deleted the object, or NULL */
};

struct config_effects {
    struct config_effect **items;
    size_t count;
    size_t capacity;
    struct atl_map by_name; /* by the object, for those without a part */
};

/* The result lives in the arena. */
struct config_effects config_history_effects(const struct config_history *history, const char *action,
                                             struct atl_arena *arena);
/* True for an entry of another action that still stands. */
bool config_history_is_later(const struct config_history *history, const struct config_history_entry *entry,
                             const char *action);

#endif
