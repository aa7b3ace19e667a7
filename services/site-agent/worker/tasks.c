/* Follows and stops the tasks of this cluster or of a site. */
#include "pure/text.h"
#include "task/wait.h"
#include "worker/api.h"

static enum atl_code call_task(const struct site_api *api, const char *method, const char *upid,
                               json_object **ret_data, struct atl_error *err)
{
    struct atl_upid parts;
    ATL_TRY(atl_upid_from_text(upid, &parts, err));
    return site_api_call(api, method, SITE_PARAMS({"node", parts.node}, {"upid", upid}), ret_data, err);
}

enum atl_code site_task_poll(const struct site_api *api, const char *upid, struct site_progress *ret_progress,
                             struct atl_error *err)
{
    json_object *status = NULL;
    ATL_TRY(call_task(api, "GET /nodes/{node}/tasks/{upid}/status", upid, &status, err));
    const bool has_ended = strcmp(atl_json_text(status, "status"), "stopped") == 0;
    const char *result = atl_json_text(status, "exitstatus");
    if (has_ended && !atl_outcome_is_success(atl_outcome_from_text(result)))
        return atl_fail(err, ATL_E_UNKNOWN, NULL, "%s (task %s on node %s)", result,
                        atl_json_text(status, "type"), atl_json_text(status, "node"));
    *ret_progress = (struct site_progress){has_ended, atl_json_real(status, "progress"),
                                           atl_json_text(status, "progress-text")};
    return ATL_OK;
}

void site_task_stop(const struct site_api *api, const char *upid)
{
    struct atl_error error = {0};
    if (call_task(api, "DELETE /nodes/{node}/tasks/{upid}", upid, NULL, &error) != ATL_OK)
        atl_task_warn(api->call->task, "cannot stop the task %s: %s", upid, error.text);
}

enum atl_code site_task_wait(const struct site_api *api, json_object *data, struct atl_error *err)
{
    struct atl_task *task = api->call->task;
    const char *upid = json_object_get_string(data) ?: "";
    for (; !atl_task_stopped(task); atl_task_pause(task, SITE_POLL_PERIOD)) {
        SITE_SCRATCH_AT_EXIT struct site_scratch scratch = {0};
        struct site_api patient = *api;
        struct site_progress progress = {.text = ""};
        patient.scratch = &scratch;
        patient.patience = 2 * ATL_MINUTE;
        ATL_TRY(site_task_poll(&patient, upid, &progress, err));
        if (progress.has_ended)
            return ATL_OK;
        if (progress.text[0] != '\0')
            atl_task_progress(task, progress.done, "%s", progress.text);
    }
    site_task_stop(api, upid);
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
}
