/* Follows and stops the tasks of this cluster or of a site. */
#include "atoll/task/v1/task.msg.h"
#include "pure/base/text.h"
#include "task/wait.h"
#include "worker/api.h"

#define TASK_FAILURE "%s (task %s on node %s)"

enum atl_code site_task_poll(const struct site_api *api, const char *upid, struct site_progress *ret_progress,
                             struct atl_error *err)
{
    const Atoll__Task__V1__GetStatusReply *status = NULL;
    ATL_TRY(atl_client_read_task(site_client(api), upid, &status, err));
    const bool has_ended = atl_text_is(status->status, "stopped");
    const char *result = status->exitstatus ?: "";
    if (has_ended && !atl_outcome_is_success(atl_outcome_from_text(result)))
        return atl_fail(err, ATL_E_UNKNOWN, NULL, TASK_FAILURE, result, status->type ?: "",
                        status->node ?: "");
    *ret_progress = (struct site_progress){has_ended, status->progress, status->progress_text ?: ""};
    return ATL_OK;
}

static enum atl_code request_stop(const struct site_api *api, const char *upid, struct atl_error *err)
{
    struct atl_upid parts;
    ATL_TRY(atl_upid_from_text(upid, &parts, err));
    auto request = pb_task_stop_request();
    pb_task_stop_request_set_node(&request, parts.node);
    pb_task_stop_request_set_upid(&request, upid);
    return ATL_CALL(site_client(api), task_v1_Tasks_Stop, &request, NULL, err);
}

void site_task_stop(const struct site_api *api, const char *upid)
{
    struct atl_error error = {0};
    if (request_stop(api, upid, &error) != ATL_OK)
        atl_task_warn(api->call->task, "cannot stop the task %s: %s", upid, error.text);
}

enum atl_code site_api_wait_task(const struct site_api *api, const char *upid, struct atl_error *err)
{
    const struct atl_client_wait options = {
        .own_task = api->call->task, .patience = 2 * ATL_MINUTE, .passes_stop = true};
    struct site_api prompt = *api;
    struct atl_upid parts;
    prompt.patience = 0;
    ATL_TRY(atl_upid_from_text(upid ?: "", &parts, err));
    const enum atl_code code = atl_client_wait_task(site_client(&prompt), upid, options, err);
    return code == ATL_E_STATE ? atl_fail_from(err, err, TASK_FAILURE, err->text, parts.type, parts.node)
                               : code;
}
