/* The typed client of node-agent; see client.h. */
#include "program/client.h"

#include "client/service.h"
#include "task/wait.h"

constexpr atl_ns SILENCE_MAX = 2 * ATL_MINUTE;

static enum atl_code call_without_task(const struct atl_client *client, const struct atl_rpc *rpc,
                                       const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                                       struct atl_error *err)
{
    struct atl_oneshot *call = client->link;
    const char *node = atl_message_text(rpc->input, input, "node", call->arena);
    const void *output = NULL;
    ATL_TRY(atl_oneshot_call_node(call, node ?: call->node, rpc, input, &output, err));
    *ret_output = output;
    return ATL_OK;
}

const struct atl_client *node_client(struct atl_oneshot *call)
{
    static const struct atl_transport without_task = {.call = call_without_task};
    struct atl_client *client = atl_arena_new(call->arena, struct atl_client);
    if (call->task != NULL)
        *client =
            (struct atl_client){.transport = &atl_client_service, .link = call->task, .arena = call->arena};
    else
        *client = (struct atl_client){.transport = &without_task, .link = call, .arena = call->arena};
    return client;
}

static enum atl_code check_time(void *user, struct atl_error *err)
{
    return atl_wait_is_over(user) ? atl_fail(err, ATL_E_CANCELLED, NULL, "its task still runs") : ATL_OK;
}

enum atl_code node_await_task(struct atl_oneshot *call, const char *upid, atl_ns timeout,
                              struct atl_error *err)
{
    struct atl_wait limit = atl_task_wait(call->task, timeout, 0);
    const struct atl_client_wait options = {
        .patience = SILENCE_MAX, .tolerates_errors = true, .go_on = check_time, .user = &limit};
    return upid == NULL || upid[0] == '\0' ? ATL_OK
                                           : atl_client_wait_task(node_client(call), upid, options, err);
}
