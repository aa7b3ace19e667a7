/*
 * The task that this process runs, and the action that the task is a part of. Its transactions name both, so
 * that the record of changes has their user, and an undo finds all of them.
 */
#ifndef ATL_IO_CURRENT_TASK_H
#define ATL_IO_CURRENT_TASK_H

#include "pure/base/action.h" /* IWYU pragma: export */

/* A worker calls this once, before it starts any thread. The UPID is copied. */
void atl_current_task_set(const char *upid);
/* Returns the UPID in a worker, and NULL in any other process. */
const char *atl_current_task(void);

/* Sets the tag that all further calls of this process carry. The tag is copied; NULL removes it. */
void atl_current_action_set(const char *tag);
/* Returns that tag, or NULL. */
const char *atl_current_action(void);
/* Makes the id of an action that begins now. */
void atl_action_begin(char ret_id[ATL_ACTION_ID_SIZE]);

#endif
