/*
 * An action is one call of a user, with all that it changes, also through tasks and further calls. Its tag
 * travels with these calls, and ends in the record of changes (decision 0064). A tag is the action's id. The
 * tag of an undo also names the action that it takes back: "ID/UNDONE", or "ID+UNDONE" if that action was
 * an undo itself.
 */
#ifndef ATL_PURE_ACTION_H
#define ATL_PURE_ACTION_H

#include "pure/base/base.h"

constexpr int ATL_ACTION_ID_SIZE = 17; /* with the NUL */
constexpr int ATL_ACTION_TAG_SIZE = 2 * ATL_ACTION_ID_SIZE;

struct atl_action {
    char id[ATL_ACTION_ID_SIZE];
    char undone[ATL_ACTION_ID_SIZE]; /* empty unless it is an undo */
    bool is_redo;
};

/* The id begins with the time, so a search for the action knows where to stop. */
void atl_action_make_id(int64_t now, uint32_t random, char ret_id[ATL_ACTION_ID_SIZE]);
int64_t atl_action_time(const char *id);

/* Returns false for NULL, and for an invalid tag. */
bool atl_action_from_tag(const char *tag, struct atl_action *ret_action);
void atl_action_to_tag(const struct atl_action *action, char ret_tag[ATL_ACTION_TAG_SIZE]);

#endif
