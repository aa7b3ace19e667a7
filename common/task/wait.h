/* Waits in a worker that end when the task is stopped. A clean-up uses io/wait.h, because it must finish. */
#ifndef ATL_TASK_WAIT_H
#define ATL_TASK_WAIT_H

#include "io/wait.h"
#include "task/task.h"

/* The flag behind atl_task_stopped(). */
const atomic_bool *atl_task_cancel(const struct atl_task *task);
/* Like atl_wait_begin(). */
struct atl_wait atl_task_wait(const struct atl_task *task, atl_ns timeout, atl_ns period);
/* One pause, for a loop that follows a job without a time limit. Does nothing in a stopped task. */
void atl_task_pause(const struct atl_task *task, atl_ns period);

#endif
