/* Tells a change of the host's network or firewall which connection it must not cut. It also reports when the
 * caller connects again.
 */
#include <string.h>

#include "atoll/network/v1/network.msg.h"
#include "gateway.h"
#include "io/fs.h"
#include "pure/config/network_change.h"

void gateway_connection_add_params(struct gateway_call *call)
{
    if (atl_message_field(call->match.rpc->input, "server-address") == NULL)
        return;
    struct atl_arena *arena = &call->request->arena;
    struct atl_http_endpoints *endpoints = atl_arena_new(arena, struct atl_http_endpoints);
    struct atl_param *items = atl_arena_array(arena, struct atl_param, call->params.count + 2);
    size_t count = 0;
    atl_http_request_endpoints(call->request, endpoints);
    for (size_t i = 0; i < call->params.count; i++) {
        const char *name = call->params.items[i].name;
        if (strcmp(name, "client-address") != 0 && strcmp(name, "server-address") != 0)
            items[count++] = call->params.items[i];
    }
    items[count++] = (struct atl_param){.name = "client-address", .value = endpoints->client};
    items[count++] = (struct atl_param){.name = "server-address", .value = endpoints->server};
    call->params = (struct gateway_params){.items = items, .count = count};
}

static void on_reported(const struct atl_reply *reply, void *user)
{
    struct gateway *gateway = user;
    (void)reply; /* after a failure, the next connection is reported */
    gateway->connection_report = NULL;
}

void gateway_connection_report(void *self, const char *client)
{
    struct gateway *gateway = self;
    char awaited[ATL_NETWORK_TOKEN_MAX];
    if (gateway->options.run_dir == NULL || gateway->connection_report != NULL)
        return;
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" ATL_NETWORK_AWAITED_PATH, gateway->options.run_dir);
    if (atl_fs_read_text(path, awaited, sizeof awaited, NULL, NULL) != ATL_OK || strcmp(awaited, client) != 0)
        return;
    auto connection = pb_network_connection();
    connection.client_address = awaited;
    gateway->connection_report = atl_bus_call(gateway->options.bus, &atl_rpc_network_v1_Network_Connected,
                                              &connection.base, NULL, on_reported, gateway);
}
