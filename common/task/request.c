/* Starts a task for a request on the bus; see request.h. */
#include "task/request.h"

#include <string.h>

#include "atoll/task/v1/common.msg.h"
#include "task/preview.h"

const char *atl_task_owner(struct atl_request *request)
{
    const struct atl_principal *principal = atl_request_principal(request);
    if (principal->user == NULL)
        return "root@pam";
    if (principal->token == NULL || strchr(principal->token, '!') != NULL)
        return principal->token ?: principal->user;
    return atl_arena_format(atl_request_arena(request), "%s!%s", principal->user, principal->token);
}

/* A task calls in the name of its agent, so only the id of the calling task names the user. */
static const char *choose_task_user(const struct atl_tasks *tasks, struct atl_request *request)
{
    const struct atl_principal *principal = atl_request_principal(request);
    struct atl_upid parent;
    if (principal->user == NULL && principal->task != NULL &&
        atl_upid_from_text(principal->task, &parent, NULL) == ATL_OK &&
        atl_tasks_is_delegating(tasks, parent.type))
        return atl_arena_strdup(atl_request_arena(request), parent.user);
    return atl_task_owner(request);
}

enum atl_code atl_task_start_for(struct atl_tasks *tasks, struct atl_request *request,
                                 struct atl_task_start start, char ret_upid[ATL_UPID_MAX],
                                 struct atl_error *err)
{
    if (atl_request_is_preview(request))
        return atl_fail(err, ATL_E_UNIMPLEMENTED, "preview",
                        "a request with these parameters has no preview");
    start.request_id = atl_request_id(request);
    start.action = atl_request_principal(request)->action;
    if (start.user == NULL)
        start.user = choose_task_user(tasks, request);
    return atl_task_start(tasks, &start, ret_upid, err);
}

void atl_task_answer(struct atl_request *request, const char *upid)
{
    auto reply = pb_task_task_ref();
    pb_task_task_ref_set_upid(&reply, upid);
    (void)atl_request_reply(request, &reply.base);
}

void atl_task_reply(struct atl_tasks *tasks, struct atl_request *request, struct atl_task_start start)
{
    char upid[ATL_UPID_MAX];
    struct atl_error error = {0};
    if (atl_request_is_preview(request))
        atl_task_reply_with_preview(tasks, request, &start);
    else if (atl_task_start_for(tasks, request, start, upid, &error) == ATL_OK)
        atl_task_answer(request, upid);
    else
        atl_request_fail(request, &error, NULL);
}
