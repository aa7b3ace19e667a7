/* The link, the neighbours and the routes of a WireGuard fabric, as the kernel has them. */
#include <string.h>

#include "atoll/sdn/v1/status.msg.h"
#include "core/zones/wireguard.h"
#include "pure/formats/base64.h"
#include "zones/state.h"

struct view {
    const struct sdn_network *kernel;
    const struct sdn_device *wanted;
    const struct sdn_device *found; /* NULL: the kernel lacks the link */
    struct atl_arena *arena;
};

static const ProtobufCMessage *list_links(const struct view *view)
{
    auto list = pb_sdn_fabric_link_list_new(view->arena);
    auto row = pb_sdn_fabric_link_new(view->arena);
    pb_sdn_fabric_link_list_add_entry(list, view->arena, NULL, row);
    pb_sdn_fabric_link_set_name(row, view->wanted->name);
    pb_sdn_fabric_link_set_type(row, "WireGuard");
    pb_sdn_fabric_link_set_state(row, "missing");
    if (view->found == NULL)
        return &list->base;

    const struct sdn_wireguard *link = view->found->wireguard;
    pb_sdn_fabric_link_set_state(row, view->found->is_up ? "up" : "down");
    pb_sdn_fabric_link_set_listen_port(row, link->port);
    if (link->public_key != NULL)
        row->public_key = atl_base64_encode((const char *)link->public_key, SDN_KEY_BYTES, view->arena);
    for (size_t i = 0; i < view->kernel->address_count && row->address == NULL; i++)
        if (strcmp(view->kernel->addresses[i].link, view->found->name) == 0)
            pb_sdn_fabric_link_copy_address(row, view->arena, view->kernel->addresses[i].address.text);
    return &list->base;
}

static const struct sdn_peer *find_in_kernel(const struct view *view, const struct sdn_peer *peer)
{
    return view->found != NULL ? sdn_wireguard_peer(view->found->wireguard, peer->key) : NULL;
}

static const ProtobufCMessage *list_neighbors(const struct view *view)
{
    auto list = pb_sdn_neighbor_list_new(view->arena);
    size_t capacity = 0;
    for (size_t i = 0; i < view->wanted->wireguard->peer_count; i++) {
        const struct sdn_peer *peer = &view->wanted->wireguard->peers[i];
        const struct sdn_peer *found = find_in_kernel(view, peer);
        auto row = pb_sdn_neighbor_new(view->arena);
        pb_sdn_neighbor_set_neighbor(row, peer->name);
        pb_sdn_neighbor_set_status(row,
                                   found != NULL && sdn_peer_is_connected(found) ? "up" : "no handshake");
        if (peer->key == NULL)
            pb_sdn_neighbor_set_status(row, "no key");
        pb_sdn_neighbor_set_uptime(row,
                                   found != NULL && found->handshake_age_s >= 0
                                       ? atl_arena_format(view->arena, "%" PRId64 "s", found->handshake_age_s)
                                       : "");
        pb_sdn_neighbor_list_add_entry(list, view->arena, &capacity, row);
    }
    return &list->base;
}

static const ProtobufCMessage *list_routes(const struct view *view)
{
    auto list = pb_sdn_fabric_route_list_new(view->arena);
    size_t capacity = 0;
    for (size_t i = 0; i < view->wanted->wireguard->peer_count; i++) {
        const struct sdn_peer *peer = &view->wanted->wireguard->peers[i];
        const struct sdn_peer *found = find_in_kernel(view, peer);
        for (size_t k = 0; found != NULL && k < found->allowed.count; k++) {
            auto row = pb_sdn_fabric_route_new(view->arena);
            pb_sdn_fabric_route_set_route(row, atl_cidr_to_text(&found->allowed.items[k], view->arena));
            pb_sdn_fabric_route_add_via(row, view->arena, NULL, peer->name);
            pb_sdn_fabric_route_list_add_entry(list, view->arena, &capacity, row);
        }
    }
    return &list->base;
}

enum atl_code sdn_answer_for_wireguard(struct sdn *sdn, struct atl_request *request,
                                       const Atoll__Sdn__V1__Fabric *fabric, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct sdn_config *config = sdn_zones_running(sdn);
    struct sdn_node_facts facts = sdn_read_facts(sdn, false, arena);
    struct sdn_network kernel = {0};
    if (!sdn_fabric_has_node(config, fabric, sdn->node))
        return atl_fail(err, ATL_E_ABSENT, "fabric", "node '%s' is not in an applied fabric '%s'", sdn->node,
                        fabric->id);
    ATL_TRY(sdn_read_kernel(arena, &kernel, err));
    facts.kernel = &kernel;

    const struct sdn_wanted wanted = sdn_compile(config, &facts, arena);
    const char *name = sdn_wireguard_link(config, fabric, sdn->node, arena);
    struct view view = {.kernel = &kernel,
                        .wanted = sdn_network_device(&wanted.network, name),
                        .found = sdn_network_device(&kernel, name),
                        .arena = arena};
    if (view.wanted == NULL || view.wanted->wireguard == NULL)
        return atl_fail(err, ATL_E_STATE, "fabric", "a link of a zone has the name %s", name);
    if (view.found != NULL && view.found->wireguard == NULL)
        view.found = NULL;

    const struct atl_rpc *rpc = atl_request_rpc(request);
    if (rpc == &atl_rpc_sdn_v1_Status_ListFabricInterfaces)
        return atl_request_reply(request, list_links(&view));
    return atl_request_reply(request, rpc == &atl_rpc_sdn_v1_Status_ListFabricRoutes ? list_routes(&view)
                                                                                     : list_neighbors(&view));
}
