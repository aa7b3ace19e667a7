/* Calls the public methods of the cluster over the bus; see bus.h. */
#include "client/bus.h"

#include "atoll/store/v1/identity.msg.h"
#include "pure/assertion.h"
#include "pure/pack.h"
#include "pure/text.h"

const char *atl_client_caller(struct atl_oneshot *call)
{
    struct atl_assertion caller = {0};
    if (call->task != NULL)
        return atl_task_parts(call->task)->user;
    if (!call->request->has_assertion)
        return "root@pam"; /* periodic work */
    const enum atl_code code = atl_assertion_read(call->request->assertion.data, call->request->assertion.len,
                                                  call->arena, &caller, NULL);
    atl_assert(code == ATL_OK); /* config-store has verified it */
    return caller.token != NULL ? atl_arena_format(call->arena, "%s!%s", caller.user, caller.token)
                                : caller.user;
}

struct bus_answer {
    const struct atl_rpc *rpc;
    struct atl_arena *arena;
    const ProtobufCMessage *output;
    struct atl_error error;
    bool has_arrived;
};

static void on_bus_answer(const struct atl_reply *reply, void *user)
{
    struct bus_answer *answer = user;
    answer->has_arrived = true;
    if (reply->code == ATL_OK)
        answer->output = atl_unpack(answer->rpc->output, reply->packed, reply->packed_size, answer->arena);
    else if (reply->errors != NULL && reply->errors->count > 0)
        (void)atl_fail(&answer->error, reply->code, NULL, "%s: %s", reply->errors->items[0].field,
                       reply->errors->items[0].text);
    else
        (void)atl_fail_from(&answer->error, &reply->error, "%s", reply->error.text);
}

enum atl_code atl_client_send(const struct atl_client *client, const struct atl_rpc *rpc,
                              const ProtobufCMessage *input, struct atl_call_options options,
                              const ProtobufCMessage **ret_output, struct atl_error *err)
{
    struct atl_oneshot *call = client->link;
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_oneshot_bus(call, &bus, err));
    if (atl_text_is(options.node, call->node) || strcmp(rpc->service->server, "config-store") == 0)
        options.node = NULL;
    if (options.node != NULL && call->task == NULL)
        ATL_TRY(atl_oneshot_join_cluster(call, err));
    options.task = call->task != NULL ? atl_task_upid(call->task) : NULL;

    struct bus_answer answer = {.rpc = rpc, .arena = client->arena};
    (void)atl_bus_call(bus, rpc, input, &options, on_bus_answer, &answer);
    (void)atl_loop_wait(atl_bus_loop(bus), &answer.has_arrived, ATL_NO_TIMEOUT);
    if (answer.output == NULL) {
        (void)atl_fail_from(err, &answer.error, "%s", answer.error.text);
        return answer.error.code ?: ATL_E_INTERNAL;
    }
    if (ret_output != NULL)
        *ret_output = answer.output;
    return ATL_OK;
}

/* Each call gets a new assertion, because the service then waits for all earlier changes of the tree. */
static enum atl_code call_as_user(const struct atl_client *client, const struct atl_rpc *rpc,
                                  const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                                  struct atl_error *err)
{
    struct atl_errors errors = {0};
    if (atl_validate(rpc->input, input, &errors) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "%s: %s", errors.items[0].field, errors.items[0].text);

    Atoll__Store__V1__LocalAssertionRequest login = pb_store_local_assertion_request();
    const ProtobufCMessage *reply = NULL;
    pb_store_local_assertion_request_set_authid(&login, client->user);
    ATL_TRY(atl_client_send(client, &atl_rpc_store_v1_Identity_LocalAssertion, &login.base,
                            (struct atl_call_options){0}, &reply, err));

    const ProtobufCBinaryData assertion =
        atl_pack(&((const Atoll__Store__V1__AuthenticateReply *)reply)->assertion->base, client->arena);
    struct atl_call_options options = {.assertion = assertion.data, .assertion_size = assertion.len};
    if (atl_text_begins(rpc->path ?: "", "/nodes/"))
        options.node = atl_message_text(rpc->input, input, "node", client->arena);
    return atl_client_send(client, rpc, input, options, ret_output, err);
}

const struct atl_transport atl_client_bus = {.call = call_as_user};
