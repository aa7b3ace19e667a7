/* Lets config-store make a call for a worker that has its own user. */
#include "atoll/store/v1/workers.msg.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "service/oneshot.h"

static enum atl_code read_passed_answer(const Atoll__Bus__V1__OneshotAnswer *answer,
                                        const struct atl_rpc *rpc, struct atl_arena *arena,
                                        const ProtobufCMessage **ret_output, struct atl_error *err)
{
    if (answer->code != ATL_OK && answer->code < ATL_CODES) {
        struct atl_error cause = {0};
        (void)atl_fail_as(&cause, (enum atl_code)answer->code, answer->field, answer->text, answer->coding);
        cause.reason = atl_reason_from_number(answer->reason);
        if (err != NULL)
            *err = cause;
        return cause.code;
    }
    const ProtobufCMessage *output = atl_unpack(rpc->output, answer->output.data, answer->output.len, arena);
    if (output == NULL || !answer->has_output)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "%s gave an invalid answer", rpc->name);
    if (ret_output != NULL)
        *ret_output = output;
    return ATL_OK;
}

enum atl_code atl_oneshot_pass(struct atl_oneshot *call, const struct atl_oneshot_passed *passed,
                               struct atl_arena *arena, const ProtobufCMessage **ret_output,
                               struct atl_error *err)
{
    const struct atl_rpc *rpc = passed->rpc;
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_oneshot_bus(call, &bus, err));

    auto request = pb_store_worker_call();
    request.input = atl_pack(passed->input, arena);
    pb_store_worker_call_set_method(&request, rpc->name);
    pb_store_worker_call_set_user(&request, passed->user);
    pb_store_worker_call_set_as_root(&request, passed->as_root);
    if (!atl_text_is(passed->node, call->node) && !atl_text_is(rpc->service->server, "config-store"))
        pb_store_worker_call_set_node(&request, passed->node);

    const struct atl_call_options options = {.deadline = passed->deadline ?: rpc->deadline_ms * ATL_MS,
                                             .assertion = call->request->assertion.data,
                                             .assertion_size = call->request->assertion.len,
                                             .action = passed->user != NULL ? call->request->action : NULL,
                                             .task = call->task != NULL ? atl_task_upid(call->task) : NULL};
    const struct atl_rpc *way = (rpc->flags & ATL_R_IDEMPOTENT) != 0
                                    ? &atl_rpc_store_v1_Workers_PassRepeatable
                                    : &atl_rpc_store_v1_Workers_PassOnce;
    const ProtobufCMessage *answer = NULL;
    ATL_TRY(atl_bus_call_wait(bus, way, &request.base, &options, arena, &answer, err));
    return read_passed_answer((const void *)answer, rpc, arena, ret_output, err);
}
