/* Wakes a node that is off. This node's compute-agent sends the packet. */
#include "atoll/node/v1/host.atl.h"
#include "bus/handlers.h"
#include "config.h"

static void on_sent(const struct atl_reply *reply, void *user)
{
    if (reply->code == ATL_OK)
        (void)atl_request_reply(user, reply->output);
    else
        atl_request_fail(user, &reply->error, reply->errors);
}

static void wake(struct atl_bus *bus, struct atl_request *request, const Atoll__Node__V1__HostRequest *in)
{
    const struct atl_call_options options = {.parent = request};
    (void)atl_bus_call(bus, &atl_rpc_node_v1_NodeSettings_SendWake, &in->base, &options, on_sent, request);
}

ATL_HANDLERS(node_v1_NodeWake, struct atl_bus, .Wake = wake);

void config_serve_wake(struct atl_bus *bus)
{
    ATL_SERVE(bus, node_v1_NodeWake, bus);
}
