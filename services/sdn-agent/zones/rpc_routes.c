/* The routes and neighbours that FRR knows. atoll-network-apply asks the daemons. */
#include <string.h>

#include "apply/client.h"
#include "atoll/network/v1/root.msg.h"
#include "atoll/sdn/v1/root.msg.h"
#include "atoll/sdn/v1/status.msg.h"
#include "core/zones/frr.h"
#include "zones/state.h"

constexpr atl_ns QUERY_TIMEOUT = 20 * ATL_SECOND;

/* Lives in the request's arena. */
struct query_op {
    struct sdn *sdn;
    struct atl_request *request;
    struct sdn_apply_op *call;
    const char *fabric;
    const char *local; /* address of the vnet's tunnel */
};

static enum atl_code find_member(struct sdn *sdn, const char *fabric,
                                 const Atoll__Sdn__V1__Fabric **ret_member, struct atl_error *err)
{
    *ret_member = sdn_config_member(sdn_zones_running(sdn), fabric, sdn->node);
    return *ret_member != NULL ? ATL_OK
                               : atl_fail(err, ATL_E_ABSENT, "fabric",
                                          "node '%s' is not in an applied fabric '%s'", sdn->node, fabric);
}

enum atl_code sdn_rpc_list_fabric_links(struct sdn_zones *zones, struct atl_request *request,
                                        const Atoll__Sdn__V1__FabricRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const Atoll__Sdn__V1__Fabric *own = NULL;
    struct sdn_network kernel = {0};
    const Atoll__Sdn__V1__Fabric *fabric = sdn_config_fabric(sdn_zones_running(zones->sdn), in->fabric);
    if (sdn_fabric_is_wireguard(fabric))
        return sdn_answer_for_wireguard(zones->sdn, request, fabric, err);
    ATL_TRY(find_member(zones->sdn, in->fabric, &own, err));
    ATL_TRY(sdn_read_kernel(arena, &kernel, err));
    auto reply = pb_sdn_fabric_link_list();
    for (size_t i = 0; i < own->member->n_interfaces; i++) {
        const Atoll__Sdn__V1__FabricInterface *interface = own->member->interfaces[i];
        const struct sdn_device *device = sdn_network_device(&kernel, interface->name);
        const bool is_broadcast = interface->ip != NULL && strcmp(sdn_fabric_protocol(own), "ospf") == 0;
        auto row = pb_sdn_fabric_link_new(arena);
        row->name = interface->name;
        pb_sdn_fabric_link_set_state(row, device != NULL && device->has_carrier ? "up" : "down");
        if (device == NULL)
            pb_sdn_fabric_link_set_state(row, "missing");
        pb_sdn_fabric_link_set_type(row, is_broadcast ? "Broadcast" : "Point-To-Point");
        pb_sdn_fabric_link_list_add_entry(&reply, arena, NULL, row);
    }
    return atl_request_reply(request, &reply.base);
}

static void reply_with(const struct query_op *op, const Atoll__Sdn__V1__RoutingAnswer *answer,
                       const Atoll__Sdn__V1__Fabric *own)
{
    const struct atl_rpc *rpc = atl_request_rpc(op->request);
    struct atl_arena *arena = atl_request_arena(op->request);
    void *reply = atl_arena_alloc(arena, rpc->output->descriptor->sizeof_message);
    protobuf_c_message_init(rpc->output->descriptor, reply);
    for (size_t i = 0; answer != NULL && i < answer->n_json; i++) {
        if (rpc == &atl_rpc_sdn_v1_Status_ListZoneRoutes)
            sdn_frr_read_zone_routes(answer->json[i], arena, reply);
        else if (own == NULL)
            sdn_frr_read_hosts(answer->json[i], op->local, arena, reply);
        else if (rpc == &atl_rpc_sdn_v1_Status_ListFabricNeighbors)
            sdn_frr_read_neighbors(answer->json[i], own->member, arena, reply);
        else
            sdn_frr_read_fabric_routes(answer->json[i], own->member, arena, reply);
    }
    (void)atl_request_reply(op->request, reply);
}

static void on_answer(const struct atl_error *error, const ProtobufCMessage *result, void *user)
{
    struct query_op *op = user;
    const Atoll__Sdn__V1__Fabric *own = NULL;
    struct atl_error err = *error;
    op->call = NULL;
    if (err.code == ATL_OK && (op->fabric == NULL || find_member(op->sdn, op->fabric, &own, &err) == ATL_OK))
        reply_with(op, (const void *)result, own);
    else
        atl_request_fail(op->request, &err, NULL);
}

static void on_cancel(struct atl_request *request, void *user)
{
    struct query_op *op = user;
    struct atl_error err = {0};
    sdn_apply_cancel(ATL_STEAL(op->call));
    (void)atl_fail(&err, ATL_E_CANCELLED, NULL, "the request was cancelled");
    atl_request_fail(request, &err, NULL);
}

static enum atl_code find_evpn_zone(struct sdn *sdn, const char *name, const Atoll__Sdn__V1__Zone **ret_zone,
                                    struct atl_error *err)
{
    ATL_TRY(sdn_find_zone_here(sdn, name, ret_zone, err));
    return sdn_zone_is(*ret_zone, "evpn")
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "zone '%s' does not have the type evpn", name);
}

static enum atl_code ask_for_hosts(struct query_op *op, const char *name, Atoll__Sdn__V1__RoutingQuery *query,
                                   struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(sdn_zones_running(op->sdn), name);
    const Atoll__Sdn__V1__Zone *zone = NULL;
    const struct sdn_pass *last = op->sdn->zones->last;
    ATL_TRY(sdn_require_on_vnet(op->sdn, op->request, name, sdn_may_read, err));
    if (vnet == NULL)
        return atl_fail(err, ATL_E_ABSENT, "vnet", "vnet '%s' is not applied yet", name);
    const struct sdn_device *link =
        last != NULL && last->wanted.routing != NULL
            ? sdn_network_device(&last->wanted.network, atl_arena_format(arena, "vxlan_%s", name))
            : NULL;
    op->local = atl_arena_strdup(arena, link != NULL ? link->local.text : "");
    pb_sdn_routing_query_set_subject(query, "vnet-hosts");
    pb_sdn_routing_query_set_vni(query, vnet->settings->tag);
    return find_evpn_zone(op->sdn, vnet->zone, &zone, err);
}

/* Leaves the subject NULL if the answer is empty anyway. */
static enum atl_code make_query(struct query_op *op, const ProtobufCMessage *input,
                                Atoll__Sdn__V1__RoutingQuery *query, struct atl_error *err)
{
    const struct atl_rpc *rpc = atl_request_rpc(op->request);
    const Atoll__Sdn__V1__Fabric *own = NULL;
    const Atoll__Sdn__V1__Zone *zone = NULL;
    if (rpc == &atl_rpc_sdn_v1_Status_ListVnetHosts)
        return ask_for_hosts(op, ((const Atoll__Sdn__V1__VnetRequest *)input)->vnet, query, err);
    if (rpc == &atl_rpc_sdn_v1_Status_ListZoneRoutes) {
        query->zone = ((const Atoll__Sdn__V1__ZoneRequest *)input)->zone;
        ATL_TRY(find_evpn_zone(op->sdn, query->zone, &zone, err));
        if (sdn_zone_has_vrf(sdn_zones_running(op->sdn), zone))
            pb_sdn_routing_query_set_subject(query, "zone-routes");
        return ATL_OK;
    }
    op->fabric = ((const Atoll__Sdn__V1__FabricRequest *)input)->fabric;
    ATL_TRY(find_member(op->sdn, op->fabric, &own, err));
    query->subject =
        atl_arena_format(atl_request_arena(op->request), "%s-%s", sdn_fabric_protocol(own),
                         rpc == &atl_rpc_sdn_v1_Status_ListFabricRoutes ? "routes" : "neighbors");
    return ATL_OK;
}

void sdn_rpc_ask_frr(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct sdn_zones *zones = user;
    struct query_op *op = atl_arena_new(atl_request_arena(request), struct query_op);
    auto query = pb_sdn_routing_query();
    auto root = pb_network_root_request();
    struct atl_error err = {0};
    *op = (struct query_op){.sdn = zones->sdn, .request = request};
    if (make_query(op, input, &query, &err) != ATL_OK || query.subject == NULL) {
        on_answer(&err, NULL, op);
        return;
    }
    root.routing_query = &query;
    const struct sdn_apply_options options = {.run_dir = zones->sdn->program->run_dir,
                                              .request = &root,
                                              .timeout = QUERY_TIMEOUT,
                                              .result_type = &atl_msg_sdn_v1_RoutingAnswer,
                                              .user = op};
    op->call = sdn_apply_start(zones->sdn->loop, &options, on_answer);
    atl_request_on_cancel(request, on_cancel, op);
}

enum atl_code sdn_rpc_ask_fabric(struct sdn_zones *zones, struct atl_request *request,
                                 const Atoll__Sdn__V1__FabricRequest *in, struct atl_error *err)
{
    const Atoll__Sdn__V1__Fabric *fabric = sdn_config_fabric(sdn_zones_running(zones->sdn), in->fabric);
    if (sdn_fabric_is_wireguard(fabric))
        return sdn_answer_for_wireguard(zones->sdn, request, fabric, err);
    sdn_rpc_ask_frr(request, &in->base, zones);
    return ATL_OK;
}
