/*
 * A task that did what was asked ends with "OK", also after warnings, because many clients take every other
 * status for a failure. These calls are for a task that leaves a part of its work undone, but does not fail:
 * it ends with "WARNINGS: n".
 */
#ifndef ATL_TASK_UNDONE_H
#define ATL_TASK_UNDONE_H

#include "task/task.h"

/* Like atl_task_warn(); the text names the work that is left. */
ATL_PRINTF(2, 3) void atl_task_warn_undone(struct atl_task *task, const char *format, ...);

/* The same for a warning that is already in the log, such as one that a subtask has passed on. */
void atl_task_mark_undone(struct atl_task *task);

#endif
