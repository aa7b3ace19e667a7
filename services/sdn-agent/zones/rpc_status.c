/* The state of the zones, vnets and bridges on this node. */

#include <string.h>

#include "atoll/sdn/v1/status.msg.h"
#include "atoll/store/v1/status.msg.h"
#include "bus/handlers.h"
#include "bus/index.h"
#include "core/ports/port.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "zones/state.h"

/* `vnet` NULL asks for the zone, which has the errors of all its vnets. */
static const char *find_error(const struct sdn_problems *problems, const char *zone, const char *vnet,
                              struct atl_arena *arena)
{
    for (size_t i = 0; i < problems->count; i++) {
        const struct sdn_problem *problem = &problems->items[i];
        const struct sdn_purpose *purpose = &problem->purpose;
        const bool is_general =
            purpose->zone == NULL && purpose->fabric == NULL && !problem->is_outside_zones;
        if (problem->is_error &&
            (is_general || (atl_text_is(purpose->zone, zone) &&
                            (vnet == NULL || purpose->vnet == NULL || atl_text_is(purpose->vnet, vnet)))))
            return vnet == NULL && purpose->vnet != NULL ? sdn_problem_to_text(problem, arena)
                                                         : problem->text;
    }
    return NULL;
}

static const char *status_of(struct sdn_zones *zones, const char *error)
{
    if (!sdn_zones_have_version(zones, sdn_files_running(zones)->version) && error == NULL)
        return "pending";
    return error != NULL ? "error" : "available";
}

static void rpc_list_zones(struct sdn_zones *zones, struct atl_request *request,
                           const Atoll__Sdn__V1__NodeRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_objects *sections = &sdn_zones_running(zones->sdn)->files[SDN_ZONES];
    const struct sdn_problems problems = sdn_current_problems(zones, arena);
    auto reply = pb_sdn_zone_status_list();
    size_t capacity = 0;
    for (size_t i = 0; i < sections->count; i++) {
        const Atoll__Sdn__V1__Zone *zone =
            (const void *)sdn_zones_running(zones->sdn)->by_name[SDN_ZONES][i]->message;
        if (!sdn_zone_has_node(zone, zones->sdn->node) ||
            !sdn_request_may(zones->sdn, request, atl_arena_format(arena, "/sdn/zones/%s", zone->id),
                             sdn_may_read))
            continue;
        auto row = pb_sdn_zone_status_new(arena);
        row->zone = zone->id;
        pb_sdn_zone_status_set_statusmsg(row, find_error(&problems, zone->id, NULL, arena));
        pb_sdn_zone_status_set_status(row, status_of(zones, row->statusmsg));
        pb_sdn_zone_status_list_add_entry(&reply, arena, &capacity, row);
    }
    if (sdn_zones_running(zones->sdn)->fault != NULL &&
        sdn_request_may(zones->sdn, request, "/sdn", sdn_may_read))
        atl_request_warn(request, "%s", sdn_zones_running(zones->sdn)->fault);
    (void)atl_request_reply(request, &reply.base);
}

static const char *find_fabric_error(const struct sdn_problems *problems, const char *fabric)
{
    for (size_t i = 0; i < problems->count; i++)
        if (problems->items[i].is_error &&
            (problems->items[i].is_outside_zones || atl_text_is(problems->items[i].purpose.fabric, fabric)))
            return problems->items[i].text;
    return NULL;
}

static Atoll__Store__V1__NetworkStatus *add_state(struct sdn_zone_states *states, char *name,
                                                  const char *status, struct atl_arena *arena)
{
    Atoll__Store__V1__NetworkStatus *state = states->items[states->count++] =
        pb_store_network_status_new(arena);
    state->name = name;
    pb_store_network_status_set_status(state, strcmp(status, "available") == 0 ? "ok" : status);
    states->hash = atl_fnv64_text(atl_fnv64_text(states->hash, name), status);
    return state;
}

struct sdn_zone_states sdn_zones_states(struct sdn *sdn, struct atl_arena *arena)
{
    const struct sdn_config *config = sdn_zones_running(sdn);
    const struct sdn_problems problems = sdn_current_problems(sdn->zones, arena);
    const size_t most = config->files[SDN_ZONES].count + config->files[SDN_FABRICS].count;
    struct sdn_zone_states states = {
        .items = atl_arena_array(arena, Atoll__Store__V1__NetworkStatus *, most + 1), .hash = ATL_FNV64_INIT};
    for (size_t i = 0; i < config->files[SDN_ZONES].count; i++) {
        const Atoll__Sdn__V1__Zone *zone = sdn_config_at(config, SDN_ZONES, i);
        if (sdn_zone_has_node(zone, sdn->node))
            add_state(&states, zone->id, status_of(sdn->zones, find_error(&problems, zone->id, NULL, arena)),
                      arena)
                ->type = zone->type;
    }
    for (size_t i = 0; i < config->files[SDN_FABRICS].count; i++) {
        const Atoll__Sdn__V1__Fabric *fabric = sdn_config_at(config, SDN_FABRICS, i);
        if (!sdn_fabric_has_node(config, fabric, sdn->node))
            continue;
        Atoll__Store__V1__NetworkStatus *state = add_state(
            &states, fabric->id, status_of(sdn->zones, find_fabric_error(&problems, fabric->id)), arena);
        pb_store_network_status_set_type(state, sdn_fabric_protocol(fabric));
        pb_store_network_status_set_is_fabric(state, true);
    }
    return states;
}

enum atl_code sdn_find_zone_here(struct sdn *sdn, const char *name, const Atoll__Sdn__V1__Zone **ret_zone,
                                 struct atl_error *err)
{
    const Atoll__Sdn__V1__Zone *zone = sdn_config_zone(sdn_zones_running(sdn), name);
    if (zone == NULL || !sdn_zone_has_node(zone, sdn->node))
        return atl_fail(err, ATL_E_ABSENT, "zone", "node '%s' has no applied zone '%s'", sdn->node, name);
    *ret_zone = zone;
    return ATL_OK;
}

/* The bridges of the host form the zone localnetwork. */
static bool is_bridge_of(const struct sdn_config *config, const struct sdn_device *device, const char *zone)
{
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(config, device->name);
    if (device->kind != SDN_KIND_BRIDGE)
        return false;
    return device->owner == SDN_FOREIGN ? strcmp(zone, "localnetwork") == 0
                                        : vnet != NULL && strcmp(vnet->zone, zone) == 0;
}

static enum atl_code read_bridges(struct sdn *sdn, const char *zone, struct atl_arena *arena,
                                  struct sdn_network *ret_kernel, struct atl_error *err)
{
    const Atoll__Sdn__V1__Zone *found = NULL;
    if (strcmp(zone, "localnetwork") != 0)
        ATL_TRY(sdn_find_zone_here(sdn, zone, &found, err));
    return sdn_read_kernel(arena, ret_kernel, err);
}

static enum atl_code rpc_list_content(struct sdn_zones *zones, struct atl_request *request,
                                      const Atoll__Sdn__V1__ZoneRequest *in, struct atl_error *err)
{
    const char *zone = in->zone;
    struct atl_arena *arena = atl_request_arena(request);
    const struct sdn_config *config = sdn_zones_running(zones->sdn);
    const struct sdn_problems problems = sdn_current_problems(zones, arena);
    auto reply = pb_sdn_vnet_status_list();
    struct sdn_network kernel = {0};
    size_t capacity = 0;
    ATL_TRY(read_bridges(zones->sdn, zone, arena, &kernel, err));
    for (size_t i = 0; i < kernel.device_count; i++) {
        if (kernel.by_name[i]->owner != SDN_FOREIGN || !is_bridge_of(config, kernel.by_name[i], zone))
            continue;
        auto row = pb_sdn_vnet_status_new(arena);
        pb_sdn_vnet_status_set_vnet(row, kernel.by_name[i]->name);
        pb_sdn_vnet_status_set_status(row, "available");
        pb_sdn_vnet_status_list_add_entry(&reply, arena, &capacity, row);
    }
    for (size_t i = 0; i < config->files[SDN_VNETS].count; i++) {
        const Atoll__Sdn__V1__Vnet *vnet = (const void *)config->by_name[SDN_VNETS][i]->message;
        if (strcmp(vnet->zone, zone) != 0)
            continue;
        auto row = pb_sdn_vnet_status_new(arena);
        row->vnet = vnet->id;
        pb_sdn_vnet_status_set_statusmsg(row, find_error(&problems, zone, vnet->id, arena));
        pb_sdn_vnet_status_set_status(row, status_of(zones, row->statusmsg));
        pb_sdn_vnet_status_list_add_entry(&reply, arena, &capacity, row);
    }
    return atl_request_reply(request, &reply.base);
}

static Atoll__Sdn__V1__BridgePort *describe_port(const struct sdn_device *device, bool has_vlans,
                                                 struct atl_arena *arena)
{
    auto port = pb_sdn_bridge_port_new(arena);
    uint32_t vmid = 0;
    uint32_t nic = 0;
    size_t capacity = 0;
    pb_sdn_bridge_port_set_name(port, device->name);
    if (sdn_port_name_read(device->name, "tap", &vmid, &nic) ||
        sdn_port_name_read(device->name, "veth", &vmid, &nic)) {
        pb_sdn_bridge_port_set_vmid(port, vmid);
        port->index = atl_arena_format(arena, "net%" PRIu32, nic);
    }
    for (size_t i = 0; i < device->vlan_count && has_vlans; i++) {
        const struct sdn_vlan_range *range = &device->vlans[i];
        if (range->is_untagged)
            pb_sdn_bridge_port_set_primary_vlan(port, range->first);
        else
            pb_sdn_bridge_port_add_vlans(port, arena, &capacity,
                                         range->first == range->last
                                             ? atl_arena_format(arena, "%u", range->first)
                                             : atl_arena_format(arena, "%u-%u", range->first, range->last));
    }
    return port;
}

static enum atl_code rpc_list_bridges(struct sdn_zones *zones, struct atl_request *request,
                                      const Atoll__Sdn__V1__ZoneRequest *in, struct atl_error *err)
{
    const char *zone = in->zone;
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_sdn_bridge_list();
    struct sdn_network kernel = {0};
    size_t capacity = 0;
    ATL_TRY(read_bridges(zones->sdn, zone, arena, &kernel, err));
    Atoll__Sdn__V1__Bridge **rows = atl_arena_array(arena, Atoll__Sdn__V1__Bridge *, kernel.device_count + 1);
    size_t *capacities = atl_arena_array(arena, size_t, kernel.device_count + 1);
    for (size_t i = 0; i < kernel.device_count; i++) {
        const struct sdn_device *device = kernel.by_name[i];
        if (!is_bridge_of(sdn_zones_running(zones->sdn), device, zone))
            continue;
        Atoll__Sdn__V1__Bridge *row = rows[device - kernel.devices] = pb_sdn_bridge_new(arena);
        pb_sdn_bridge_set_name(row, device->name);
        pb_sdn_bridge_set_vlan_filtering(row, device->is_vlan_aware ? "1" : "0");
        pb_sdn_bridge_list_add_entry(&reply, arena, &capacity, row);
    }
    for (size_t i = 0; i < kernel.device_count; i++) {
        const struct sdn_device *master = sdn_network_device(&kernel, kernel.by_name[i]->master);
        const size_t at = master != NULL ? (size_t)(master - kernel.devices) : kernel.device_count;
        if (master == NULL || rows[at] == NULL)
            continue;
        Atoll__Sdn__V1__BridgePort *port = describe_port(kernel.by_name[i], master->is_vlan_aware, arena);
        if (!port->has_vmid || sdn_request_may_see_guest(zones->sdn, request, port->vmid))
            pb_sdn_bridge_add_ports(rows[at], arena, &capacities[at], port);
    }
    return atl_request_reply(request, &reply.base);
}

static enum atl_code rpc_vnet_index(struct sdn_zones *zones, struct atl_request *request,
                                    const Atoll__Sdn__V1__VnetRequest *in, struct atl_error *err)
{
    ATL_TRY(sdn_require_on_vnet(zones->sdn, request, in->vnet, sdn_may_read, err));
    (void)atl_request_reply(request, atl_index_answer(atl_request_rpc(request), atl_request_arena(request)));
    return ATL_OK;
}

ATL_HANDLERS(sdn_v1_Status, struct sdn_zones, .VnetIndex_try = rpc_vnet_index, .ListZones = rpc_list_zones,
             .ListContent_try = rpc_list_content, .ListBridges_try = rpc_list_bridges,
             .ListZoneRoutes_any = sdn_rpc_ask_frr, .ListVnetHosts_any = sdn_rpc_ask_frr,
             .ListFabricNeighbors_try = sdn_rpc_ask_fabric, .ListFabricRoutes_try = sdn_rpc_ask_fabric,
             .ListFabricInterfaces_try = sdn_rpc_list_fabric_links, .Sync = sdn_rpc_sync,
             .Probe_try = sdn_rpc_probe);

void sdn_serve_status(struct sdn_zones *zones)
{
    ATL_SERVE(zones->sdn->bus, sdn_v1_Status, zones);
}
