/*
 * A second spool, for routine tasks that would flood the task lists. Readers do not see it. It keeps the
 * newest task of each type and id, and has no history. Its workers cannot read the notes of other tasks.
 */
#ifndef ATL_TASK_UNLISTED_H
#define ATL_TASK_UNLISTED_H

#include <limits.h>

#include "task/task.h"

/* Like atl_tasks_open(), with the spool in `dir`. Its parent folder must exist. */
enum atl_code atl_tasks_open_unlisted(const struct atl_tasks_options *options, const char *dir,
                                      struct atl_tasks **ret_tasks, struct atl_error *err);

/* Finds the newest task with this type and id, and its folder (spool.h). Returns false if there is none. */
bool atl_task_newest(const struct atl_tasks *tasks, const char *type, const char *id,
                     struct atl_task_info *ret_info, char ret_dir[PATH_MAX]);

#endif
