/* Finds the actions that an undo takes back, in the entries of the record from the newest on. Pure. */
#ifndef CONFIG_CORE_CHANGES_SELECTION_H
#define CONFIG_CORE_CHANGES_SELECTION_H

#include "core/changes/visibility.h"
#include "pure/base/action.h"
#include "pure/base/map.h"

constexpr int CONFIG_ACTIONS_MAX = 1000; /* of one undo */

/* Returns the id of the entry's action. A change that carries none shares one with its task or its commit. */
void config_action_of(const Atoll__Changes__V1__Entry *entry, char ret_id[ATL_ACTION_ID_SIZE]);
/* Returns false for what services do by themselves, also if they do it in a user's name. */
bool config_entry_is_of_person(const Atoll__Changes__V1__Entry *entry);
/* True if a start or a stop has made the entry. It only completes a change that has an entry of its own. */
bool config_entry_applies_pending(const Atoll__Changes__V1__Entry *entry);

struct config_selection {
    /* The caller sets these. The texts are borrowed. */
    const char *id;     /* of a change, an action or a task; NULL: the actions of `user` */
    const char *user;   /* or a token */
    int64_t since;      /* 0: only the last action */
    const char *caller; /* or a token */
    bool sees_all;      /* the caller has Sys.Syslog on / */
    struct atl_arena *arena;

    struct {
        Atoll__Changes__V1__Action **items; /* newest first */
        size_t count;
        size_t capacity;
    } actions;
    bool must_restart; /* `id` has become that of the action: pass all entries again */

    struct atl_map by_id;
    struct atl_map undone; /* the id of its undo, by the id of an action */
    int64_t earliest;      /* no selected action has an older entry */
    size_t older_count;    /* of the entries in a row that were older */
    bool is_past_account;  /* the older entries with the caller's name are those of a removed account */
    bool is_hidden;        /* the caller may not read an entry of a selected action */
};

/* Reads "1h" or seconds since 1970. The text has passed the contract's pattern. */
int64_t config_selection_read_since(const char *text, int64_t now);
/* Takes the next older entry. is_visible: the caller may list it. Returns false if no further one is needed.
 */
bool config_selection_add(struct config_selection *selection, const Atoll__Changes__V1__Entry *entry,
                          bool is_visible);
/* Errors: ATL_E_ABSENT nothing was found; ATL_E_STATE it was undone already; ATL_E_LIMIT. */
enum atl_code config_selection_check(const struct config_selection *selection, struct atl_error *err);
/* Errors: ATL_E_STATE the selection needs the parameter `yes`. */
enum atl_code config_selection_check_confirmed(const struct config_selection *selection, int64_t now,
                                               struct atl_error *err);

#endif
