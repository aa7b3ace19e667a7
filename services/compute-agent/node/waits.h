/* Holds the requests that wait for a task of any agent of this node. inotify reports the task's changes. */
#ifndef COMPUTE_NODE_WAITS_H
#define COMPUTE_NODE_WAITS_H

#include "atoll/task/v1/task.pb-c.h"
#include "compute.h"

/* `answer` gets each request at the end of its wait, with `compute` as its user. */
struct compute_task_waits *compute_task_waits_new(struct compute_agent *compute, atl_handler_fn *answer);
void compute_task_waits_free(struct compute_task_waits *waits); /* accepts NULL */

/* The wait ends at once if the task has ended, or if too many requests wait. */
void compute_task_waits_add(struct compute_task_waits *waits, struct atl_request *request,
                            const Atoll__Task__V1__GetStatusRequest *in);

#endif
