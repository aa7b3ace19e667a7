/* Calls the public methods of the cluster over the bus; see bus.h. */
#include "client/bus.h"

#include "pure/access/assertion.h"
#include "pure/base/text.h"
#include "pure/codec/preview.h"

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

static enum atl_code call_as_user(const struct atl_client *client, const struct atl_rpc *rpc,
                                  const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                                  struct atl_error *err)
{
    struct atl_errors errors = {0};
    if (atl_validate(rpc->input, input, &errors) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "%s: %s", errors.items[0].field, errors.items[0].text);

    struct atl_oneshot_passed passed = {
        .rpc = rpc, .input = input, .user = client->user, .as_root = client->user == NULL};
    if (atl_text_begins(rpc->path ?: "", "/nodes/") ||
        ((atl_rpc_is_preview(rpc) || rpc->path == NULL) && atl_message_field(rpc->input, "node") != NULL))
        passed.node = atl_message_text(rpc->input, input, "node", client->arena);
    return atl_oneshot_pass(client->link, &passed, client->arena, ret_output, err);
}

const struct atl_transport atl_client_bus = {.call = call_as_user};
