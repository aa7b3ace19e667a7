/* Starts a task for a request on the bus, and answers with atoll.task.v1.TaskRef. */
#ifndef ATL_TASK_REQUEST_H
#define ATL_TASK_REQUEST_H

#include "task/task.h"

/* Returns the caller as the owner of a task: "ann@pve", "ann@pve!ci" for a token, root@pam for a service. */
const char *atl_task_owner(struct atl_request *request);

/* Like atl_task_start(). The request supplies the request id, the action, and the user if start.user is NULL.
 */
enum atl_code atl_task_start_for(struct atl_tasks *tasks, struct atl_request *request,
                                 struct atl_task_start start, char ret_upid[ATL_UPID_MAX],
                                 struct atl_error *err);
void atl_task_answer(struct atl_request *request, const char *upid);
/* Calls atl_task_start_for(), and answers with the UPID or the error. */
void atl_task_reply(struct atl_tasks *tasks, struct atl_request *request, struct atl_task_start start);

#endif
