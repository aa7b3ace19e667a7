/* Typed calls, and the wait for a task; see client.h. */
#include "client/client.h"

#include "atoll/task/v1/task.msg.h"
#include "pure/text.h"
#include "task/wait.h"

/* The node holds a request so long. The progress and a stop of the own task are noticed between two. */
enum { HOLD_S = 1 };
/* For a node that lacks the parameter `wait`, or answers at once because it holds too many requests. */
#define POLL_PERIOD (250 * ATL_MS)

enum atl_code atl_client_call(const struct atl_client *client, const struct atl_rpc *rpc,
                              const ProtobufCMessage *input, void *ret_reply, struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    atl_assert(input->descriptor == rpc->input->descriptor);
    ATL_TRY(client->transport->call(client, rpc, input, &output, err));
    if (ret_reply != NULL)
        memcpy(ret_reply, &output, sizeof(void *));
    return ATL_OK;
}

enum atl_code atl_client_start_task(const struct atl_client *client, const struct atl_rpc *rpc,
                                    const ProtobufCMessage *input, const char **ret_upid,
                                    struct atl_error *err)
{
    const Atoll__Task__V1__TaskRef *task = NULL;
    atl_assert(rpc->output == &atl_msg_task_v1_TaskRef);
    ATL_TRY(atl_client_call(client, rpc, input, &task, err));
    if (ret_upid != NULL)
        *ret_upid = task->upid;
    return ATL_OK;
}

static enum atl_code read_status(const struct atl_client *client, const char *upid, bool is_held,
                                 const Atoll__Task__V1__GetStatusReply **ret_status, struct atl_error *err)
{
    struct atl_upid parts;
    ATL_TRY(atl_upid_from_text(upid, &parts, err));
    Atoll__Task__V1__GetStatusRequest request = pb_task_get_status_request();
    pb_task_get_status_request_set_node(&request, parts.node);
    pb_task_get_status_request_set_upid(&request, upid);
    if (is_held)
        pb_task_get_status_request_set_wait(&request, HOLD_S);
    return ATL_CALL(client, task_v1_Tasks_GetStatus, &request, ret_status, err);
}

enum atl_code atl_client_read_task(const struct atl_client *client, const char *upid,
                                   const Atoll__Task__V1__GetStatusReply **ret_status, struct atl_error *err)
{
    return read_status(client, upid, false, ret_status, err);
}

/* An older node refuses `wait` as not implemented, and Proxmox VE as invalid. That clears *may_hold. */
static enum atl_code await_status(const struct atl_client *client, const char *upid, bool *may_hold,
                                  const Atoll__Task__V1__GetStatusReply **ret_status, struct atl_error *err)
{
    if (*may_hold) {
        const enum atl_code code = read_status(client, upid, true, ret_status, err);
        if (code != ATL_E_UNIMPLEMENTED && code != ATL_E_INVALID)
            return code;
        *may_hold = false;
    }
    return read_status(client, upid, false, ret_status, err);
}

static enum atl_code stop_task(const struct atl_client *client, const char *upid, struct atl_error *err)
{
    struct atl_upid parts;
    ATL_TRY(atl_upid_from_text(upid, &parts, err));
    Atoll__Task__V1__StopRequest request = pb_task_stop_request();
    pb_task_stop_request_set_node(&request, parts.node);
    pb_task_stop_request_set_upid(&request, upid);
    return ATL_CALL(client, task_v1_Tasks_Stop, &request, NULL, err);
}

static enum atl_code read_outcome(const Atoll__Task__V1__GetStatusReply *status, struct atl_error *err)
{
    const char *result = status->exitstatus ?: "";
    if (atl_outcome_is_success(atl_outcome_from_text(result)))
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "%s", result);
}

static void show_progress(struct atl_task *task, const Atoll__Task__V1__GetStatusReply *status)
{
    if (task != NULL && status->progress_text != NULL && status->progress_text[0] != '\0')
        atl_task_progress(task, status->progress, "%s", status->progress_text);
}

enum atl_code atl_client_wait_task(const struct atl_client *client, const char *upid,
                                   struct atl_client_wait options, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_client poller = *client;
    poller.arena = &arena;
    const atomic_bool *cancel = options.own_task != NULL ? atl_task_cancel(options.own_task) : NULL;
    atl_ns answered = atl_clock_monotonic();
    bool may_hold = true;
    while (cancel == NULL || !atomic_load(cancel)) {
        const atl_ns asked = atl_clock_monotonic();
        const Atoll__Task__V1__GetStatusReply *status = NULL;
        const enum atl_code code = await_status(&poller, upid, &may_hold, &status, err);
        const atl_ns now = atl_clock_monotonic();
        if (code == ATL_OK && atl_text_is(status->status, "stopped"))
            return read_outcome(status, err);
        if (code == ATL_OK) {
            answered = now;
            show_progress(options.own_task, status);
        } else if ((code != ATL_E_UNAVAILABLE && code != ATL_E_DEADLINE) ||
                   now - answered >= options.patience) {
            return code;
        }
        atl_arena_reset(&arena);
        if (now - asked < POLL_PERIOD)
            (void)atl_wait_sleep(POLL_PERIOD - (now - asked), cancel);
    }

    struct atl_error cause = {0};
    if (options.passes_stop && stop_task(&poller, upid, &cause) != ATL_OK)
        atl_task_warn(options.own_task, "cannot stop the task %s: %s", upid, cause.text);
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
}
