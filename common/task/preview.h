/*
 * The preview of a task (decision 0056). For the request of a preview, atl_task_reply() starts no task. It
 * runs the function of the type "TYPE-preview" in a process like a worker, and answers with its items or its
 * error. That process has no folder, so it leaves no log and no note, and no list shows it.
 */
#ifndef ATL_TASK_PREVIEW_H
#define ATL_TASK_PREVIEW_H

#include "pure/codec/preview.h" /* IWYU pragma: export */
#include "task/task.h"

#define ATL_TASK_PREVIEW "-preview"

/* Returns the answer that the function fills, or NULL in a real task. */
struct atl_preview *atl_task_preview(struct atl_task *task);

bool atl_request_is_preview(const struct atl_request *request);

/* --- for common/task --- */

constexpr int ATL_TASK_ARGV_MAX = 16;
/* Writes the arguments of a process for a task of the agent's own program, and returns the agent's loop. */
struct atl_loop *atl_tasks_preview_argv(const struct atl_tasks *tasks, const char *type,
                                        const char *ret_argv[ATL_TASK_ARGV_MAX]);
void atl_task_reply_with_preview(struct atl_tasks *tasks, struct atl_request *request,
                                 const struct atl_task_start *start);

#endif
