/* Tests that this node reaches the API of another cluster, before a guest moves between them. */
#include "atoll/node/v1/periodic.msg.h"
#include "atoll/recovery/v1/recovery.msg.h"
#include "program/http.h"

/* The request has no token. Any answer under the right certificate is enough. */
static enum atl_code reach_peer(struct atl_oneshot *call, const Atoll__Recovery__V1__ReachRequest *in,
                                struct atl_error *)
{
    const struct node_request request = {
        .method = "GET",
        .url = atl_arena_format(call->arena, "https://%s/api2/json/access/domains", in->address)};
    Atoll__Node__V1__Transfer *transfer = node_new_transfer(&request, call->arena);
    pb_node_transfer_set_fingerprint(transfer, in->fingerprint);

    struct node_response response;
    struct atl_error why = {0};
    auto reply = pb_recovery_reach_reply_new(call->arena);
    reply->reached = node_run_transfer(transfer, call->arena, &response, &why) == ATL_OK;
    pb_recovery_reach_reply_copy_error(reply, call->arena, reply->reached ? NULL : why.text);
    call->output = &reply->base;
    return ATL_OK;
}

ATL_ONESHOT(recovery_v1_Stage_Reach) = {.answer = reach_peer};
