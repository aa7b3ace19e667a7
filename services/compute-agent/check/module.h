/* The service StartChecks, which checks the start of guests that an import has yet to create. */
#ifndef COMPUTE_CHECK_MODULE_H
#define COMPUTE_CHECK_MODULE_H

#include "compute.h"

extern const struct compute_module compute_check_module;

/* The file in which the task leaves its packed CheckReply for the agent. */
const char *compute_check_reply_path(const char *run_dir, const struct atl_upid *task,
                                     struct atl_arena *arena);
atl_task_fn compute_check_task;

#endif
