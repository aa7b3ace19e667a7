/* Makes the calls of POST /nodes/NODE/execute, one after the other, with the assertion of its user. */
#include <string.h>

#include "atoll/node/v1/batch.msg.h"
#include "core/batch.h"
#include "gateway.h"
#include "io/current_task.h"

constexpr int ANSWERS_MAX_BYTES = 8 << 20;

struct gateway_batch {
    struct gateway_commands commands;
    Atoll__Node__V1__ExecuteReply reply;
    size_t answer_bytes;
};

static void call_next(struct gateway_call *call);

static void on_result(struct gateway_call *call, const struct atl_reply *reply)
{
    struct atl_arena *arena = &call->request->arena;
    struct gateway_batch *batch = call->batch;
    const struct gateway_command *command = &batch->commands.items[batch->reply.n_entry];
    auto result = pb_node_execute_result_new(arena);
    const int exception = gateway_status_exception(command->match.rpc->name, &reply->error, reply->errors);
    pb_node_execute_result_set_status(result,
                                      exception ?: gateway_status_of(reply->code, GATEWAY_FROM_SERVICE));
    if (reply->code == ATL_OK) {
        ATL_BUF_AT_EXIT struct atl_buf json = {0};
        atl_json_encode(command->match.rpc->output, reply->output, &json, NULL);
        batch->answer_bytes += json.length;
        if (batch->answer_bytes <= ANSWERS_MAX_BYTES)
            result->data = atl_arena_strdup(arena, json.data);
        else
            result->error =
                atl_arena_strdup(arena, "the call has succeeded, but the answers of the batch exceed 8 MiB");
    } else
        result->error = atl_arena_strdup(arena, reply->error.text);
    pb_node_execute_reply_add_entry(&batch->reply, arena, NULL, result);
    static const char *const verbs[] = {
        [ATL_GET] = "GET", [ATL_POST] = "POST", [ATL_PUT] = "PUT", [ATL_DELETE] = "DELETE"};
    struct gateway_call part = *call;
    part.verb = command->verb;
    part.match = command->match;
    part.api_path = command->path;
    part.params = command->params;
    part.input = command->input;
    call->request->head.method = verbs[command->verb]; /* the audit log gets an entry for each call */
    gateway_audit(&part, (int)result->status, result->error);
    call->request->head.method = verbs[call->verb];
    call_next(call);
}

static void call_next(struct gateway_call *call)
{
    const struct gateway_batch *batch = call->batch;
    if (batch->reply.n_entry == batch->commands.count) {
        atl_http_answer(call, call->match.rpc, &(const struct atl_reply){.output = &batch->reply.base});
        return;
    }
    const struct gateway_command *command = &batch->commands.items[batch->reply.n_entry];
    atl_action_begin(call->action); /* each command can be undone alone */
    gateway_call(call, command->match.rpc, command->input, on_result);
}

bool gateway_batch_begin(struct gateway_call *call)
{
    if (call->match.rpc != &atl_rpc_node_v1_NodeBatch_Execute)
        return false;
    const Atoll__Node__V1__ExecuteRequest *in = (const void *)call->input;
    struct atl_error error = {0};
    call->batch = atl_arena_new(&call->request->arena, struct gateway_batch);
    call->batch->reply = pb_node_execute_reply();
    if (gateway_batch_parse(call->gateway->router, in->node, in->commands, &call->request->arena,
                            &call->batch->commands, &error) == ATL_OK)
        call_next(call);
    else
        gateway_fail(call, &(struct gateway_failure){.status = 400,
                                                     .sentence = "Parameter verification failed.",
                                                     .field = error.field,
                                                     .text = error.text});
    return true;
}
