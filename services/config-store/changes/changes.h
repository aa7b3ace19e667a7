/*
 * The record of changes. Each node records every commit of the tree in STATE/changes.db, and fetches what it
 * has missed from the others. docs/internals/decisions/0039-each-node-records-all-changes.md has the reasons.
 */
#ifndef CONFIG_CHANGES_CHANGES_H
#define CONFIG_CHANGES_CHANGES_H

#include "config.h"
#include "task/task.h"

#define CONFIG_CHANGES_FILE "changes.db"

/* Starts recording and serves the methods. Never returns NULL: the tree works without its record. */
struct config_changes *config_changes_new(struct config_service *config);
/* Writes what waits. */
void config_changes_free(struct config_changes **changes);

#define CONFIG_UNDO_TASK "undo"
atl_task_fn config_task_undo; /* task_undo.c */

#endif
