/* Typed calls, and the wait for a task; see client.h. */
#include "client/client.h"

#include "atoll/task/v1/task.msg.h"
#include "io/wait.h"
#include "pure/base/text.h"

/* The node holds a request so long. The progress and a stop of the own task are noticed between two. */
constexpr int HOLD_S = 1;
/* The pause between two requests that the node does not hold. It grows with the age of the wait. */
constexpr atl_ns PAUSE_MIN = 20 * ATL_MS;
constexpr atl_ns PAUSE_MAX = ATL_SECOND;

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
    auto request = pb_task_get_status_request();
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

static bool is_unanswered(enum atl_code code)
{
    return code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE || code == ATL_E_CANCELLED;
}

/* Proxmox VE refuses `wait`, with a code that depends on the transport. That clears *may_hold. */
static enum atl_code await_status(const struct atl_client *client, const char *upid, bool *may_hold,
                                  const Atoll__Task__V1__GetStatusReply **ret_status, struct atl_error *err)
{
    if (*may_hold) {
        const enum atl_code code = read_status(client, upid, true, ret_status, err);
        if (code == ATL_OK || is_unanswered(code))
            return code;
        *may_hold = false;
    }
    return read_status(client, upid, false, ret_status, err);
}

static enum atl_code stop_task(const struct atl_client *client, const char *upid, struct atl_error *err)
{
    struct atl_upid parts;
    ATL_TRY(atl_upid_from_text(upid, &parts, err));
    auto request = pb_task_stop_request();
    pb_task_stop_request_set_node(&request, parts.node);
    pb_task_stop_request_set_upid(&request, upid);
    return ATL_CALL(client, task_v1_Tasks_Stop, &request, NULL, err);
}

static enum atl_code read_outcome(const Atoll__Task__V1__GetStatusReply *status, struct atl_error *err)
{
    const char *result = status->exitstatus ?: "";
    if (atl_outcome_is_success(atl_outcome_from_text(result)))
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "%s",
                    result[0] != '\0' ? result : "the task ended without a result");
}

static void show_progress(struct atl_task *task, const Atoll__Task__V1__GetStatusReply *status)
{
    if (task != NULL && status->progress_text != NULL && status->progress_text[0] != '\0')
        atl_task_progress(task, status->progress, "%s", status->progress_text);
}

struct wait_op {
    struct atl_client client; /* has an arena for one request */
    const char *upid;
    struct atl_client_wait options;
    atl_ns answered;
    bool may_hold;
    bool has_passed_stop;
    bool has_ended;
};

/* Fails if the wait must end because of a stop. */
static enum atl_code handle_stop(struct wait_op *op, struct atl_error *err)
{
    const struct atl_client_wait *options = &op->options;
    struct atl_error cause = {0};
    enum atl_code code = ATL_OK;
    if (options->own_task != NULL && atl_task_stopped(options->own_task))
        code = atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    else if (options->go_on != NULL)
        code = options->go_on(options->user, err);
    if (code == ATL_OK || !options->passes_stop)
        return code;

    op->has_passed_stop = op->has_passed_stop || stop_task(&op->client, op->upid, &cause) == ATL_OK;
    if (options->awaits_stop)
        return ATL_OK;
    if (!op->has_passed_stop && options->own_task != NULL)
        atl_task_warn(options->own_task, "cannot stop the task %s: %s", op->upid, cause.text);
    return code;
}

/* Fails if the wait must end because of this error of the status method. */
static enum atl_code judge_error(const struct wait_op *op, const struct atl_error *error,
                                 struct atl_error *err)
{
    const bool is_silence = op->options.tolerates_errors || is_unanswered(error->code);
    if (is_silence && atl_clock_monotonic() - op->answered < op->options.patience)
        return ATL_OK;
    if (op->options.tolerates_errors)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s", error->text);
    return atl_fail_from(err, error, "%s", error->text);
}

static enum atl_code poll_task(struct wait_op *op, struct atl_error *err)
{
    const Atoll__Task__V1__GetStatusReply *status = NULL;
    struct atl_error error = {0};
    error.code = await_status(&op->client, op->upid, &op->may_hold, &status, &error);
    if (error.code != ATL_OK)
        return judge_error(op, &error, err);

    op->answered = atl_clock_monotonic();
    if (op->options.on_status != NULL)
        op->options.on_status(op->options.user, &op->client);
    op->has_ended = atl_text_is(status->status, "stopped");
    if (op->has_ended)
        return read_outcome(status, err);
    show_progress(op->options.own_task, status);
    return ATL_OK;
}

enum atl_code atl_client_wait_task(const struct atl_client *client, const char *upid,
                                   struct atl_client_wait options, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const atl_ns began = atl_clock_monotonic();
    struct wait_op op = {
        .client = *client, .upid = upid, .options = options, .answered = began, .may_hold = true};
    op.client.arena = &arena;
    for (;; atl_arena_reset(&arena)) {
        ATL_TRY(handle_stop(&op, err));
        const atl_ns asked = atl_clock_monotonic();
        ATL_TRY(poll_task(&op, err));
        if (op.has_ended)
            return ATL_OK;
        const atl_ns pause = PAUSE_MIN + (asked - began) / 20;
        const atl_ns rest = asked + (pause < PAUSE_MAX ? pause : PAUSE_MAX) - atl_clock_monotonic();
        if (rest > 0)
            (void)atl_wait_sleep(rest, NULL);
    }
}
