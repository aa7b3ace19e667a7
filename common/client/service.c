/* Calls methods over the bus of a task; see service.h. */
#include "client/service.h"

#include "pure/base/text.h"

static enum atl_code call_as_service(const struct atl_client *client, const struct atl_rpc *rpc,
                                     const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                                     struct atl_error *err)
{
    struct atl_task *task = client->link;
    const char *node = atl_message_text(rpc->input, input, "node", client->arena);
    const struct atl_task_call call = {.rpc = rpc,
                                       .input = input,
                                       .node = atl_text_is(node, atl_task_node(task)) ? NULL : node,
                                       .to_the_end =
                                           rpc->service == &atl_svc_task_v1_Tasks && atl_task_stopped(task)};
    return atl_task_call_at(task, &call, client->arena, ret_output, err);
}

const struct atl_transport atl_client_service = {.call = call_as_service};
