/* Finds the ways between the networks of guests and nodes; see paths.h. */
#include "core/firewall/paths.h"

#include <string.h>

#include "core/firewall/facts.h"
#include "core/zones/compile.h"
#include "pure/base/text.h"

/* Returns NULL unless the end is a guest on a vnet. */
static const Atoll__Sdn__V1__Zone *zone_of_end(const struct sdn_fw_end *end)
{
    const Atoll__Sdn__V1__Vnet *vnet =
        end->port != NULL ? sdn_config_vnet(end->input->zones, end->port->bridge) : NULL;
    return vnet != NULL ? sdn_config_zone(end->input->zones, vnet->zone) : NULL;
}

/* Lists the node's addresses, with their prefixes, on the vnet or private bridge of a guest. */
static struct atl_list list_gateways(const struct sdn_fw_end *guest, struct atl_arena *arena)
{
    const Atoll__Sdn__V1__Zone *zone = zone_of_end(guest);
    struct atl_list gateways = {0};
    if (zone == NULL)
        return sdn_fw_facts_values(guest->input->facts, "private", guest->port->bridge, arena);
    const struct sdn_range subnets = sdn_config_subnets(guest->input->zones, zone->id);
    for (size_t i = 0; i < subnets.count && sdn_zone_holds_gateways(zone); i++) {
        const Atoll__Sdn__V1__Subnet *subnet = (const void *)subnets.items[i]->message;
        struct atl_cidr network;
        if (subnet->settings->gateway != NULL && strcmp(subnet->vnet, guest->port->bridge) == 0 &&
            sdn_subnet_network(subnet->id, &network))
            atl_list_append(&gateways,
                            atl_arena_format(arena, "%s/%u", subnet->settings->gateway, network.prefix),
                            arena);
    }
    return gateways;
}

static bool has_network_of(struct atl_list networks, const char *text)
{
    const struct atl_cidr address = atl_cidr_of(text);
    for (size_t i = 0; i < networks.count; i++) {
        const struct atl_cidr network = atl_cidr_of(networks.items[i]);
        if (network.text[0] != '\0' && atl_cidr_contains(&network, &address))
            return true;
    }
    return false;
}

static bool share_node(const struct sdn_fw_end *one, const struct sdn_fw_end *other)
{
    return one->node_name != NULL && atl_text_is(other->node_name, one->node_name);
}

static bool share_bridge_name(const struct sdn_fw_end *one, const struct sdn_fw_end *other)
{
    return one->port != NULL && other->port != NULL && strcmp(one->port->bridge, other->port->bridge) == 0;
}

const char *sdn_fw_path_sources(const struct sdn_fw_end ends[2], struct atl_arena *arena)
{
    const char *list = ends[0].addresses;
    if (ends[0].port != NULL || ends[1].port == NULL || !share_node(&ends[0], &ends[1]))
        return list;
    const struct atl_list own =
        zone_of_end(&ends[1]) != NULL
            ? list_gateways(&ends[1], arena)
            : sdn_fw_facts_values(ends[0].input->facts, "address", ends[1].port->bridge, arena);
    for (size_t i = own.count; i > 0; i--)
        list = atl_arena_format(arena, "%s %s", own.items[i - 1], list ?: "");
    return list;
}

bool sdn_fw_path_is_routed(const struct sdn_fw_end *end, const struct sdn_fw_end *other, const char *address,
                           struct atl_arena *arena)
{
    if (end->port == NULL || (share_node(end, other) && other->port == NULL))
        return false;
    const struct atl_list gateways = list_gateways(end, arena);
    bool has_family = false;
    for (size_t i = 0; i < gateways.count; i++)
        has_family |= atl_cidr_of(gateways.items[i]).family == atl_cidr_of(address).family;
    /* A packet that leaves on the bridge on which it came counts as one within that network. */
    return has_family && !has_network_of(gateways, address) &&
           !(share_bridge_name(end, other) && (share_node(end, other) || zone_of_end(end) != NULL));
}

/* True if the guest's network is one of which each node has a copy of its own. */
static bool is_bound_to_node(const struct sdn_fw_end *guest, struct atl_arena *arena)
{
    const Atoll__Sdn__V1__Zone *zone = zone_of_end(guest);
    return zone != NULL ? sdn_zone_is(zone, "simple") : list_gateways(guest, arena).count > 0;
}

static bool stays_on_node(const struct sdn_fw_end *from, const struct sdn_fw_end *to, const char *dest,
                          struct atl_arena *arena)
{
    if (from->node_name == NULL || to->port == NULL || share_node(from, to) || !is_bound_to_node(to, arena))
        return false;
    if (from->port != NULL && list_gateways(from, arena).count == 0)
        return share_bridge_name(from, to) && zone_of_end(to) != NULL;
    return has_network_of(sdn_fw_facts_values(from->input->facts, "private", NULL, arena), dest) ||
           has_network_of(sdn_zone_rules_networks(from->input->zones, from->node_name, arena).routed, dest);
}

struct sdn_fw_gap sdn_fw_path_find_gap(const struct sdn_fw_end ends[2], const char *dest,
                                       struct atl_arena *arena)
{
    const struct sdn_fw_end *from = &ends[0];
    const struct sdn_fw_end *to = &ends[1];
    for (const struct sdn_fw_end *end = from; end <= to; end++)
        if (end->port != NULL && end->port->link_down)
            return (struct sdn_fw_gap){atl_arena_format(arena, "%s, net%" PRIu32, end->label, end->port->nic),
                                       "the interface has link_down=1"};
    if (stays_on_node(from, to, dest, arena))
        return (struct sdn_fw_gap){
            atl_arena_format(arena, "node %s", from->node_name),
            atl_arena_format(arena, "the address belongs to a network of this node alone, but %s is on %s",
                             to->label, to->node_name)};
    const Atoll__Sdn__V1__Vnet *vnet = share_bridge_name(from, to) && share_node(from, to)
                                           ? sdn_config_vnet(from->input->zones, from->port->bridge)
                                           : NULL;
    if (vnet != NULL && vnet->settings->isolate_ports)
        return (struct sdn_fw_gap){atl_arena_format(arena, "vnet %s", vnet->id),
                                   "isolate-ports separates the guests of one node"};
    return (struct sdn_fw_gap){0};
}

/* A VLAN may also be reached through a bridge of the nodes. */
static bool is_island(const struct sdn_fw_end *end, struct atl_arena *arena)
{
    const Atoll__Sdn__V1__Zone *zone = zone_of_end(end);
    return zone != NULL && !sdn_zone_is(zone, "vlan") && !sdn_zone_is(zone, "qinq") &&
           list_gateways(end, arena).count == 0;
}

bool sdn_fw_path_needs_router(const struct sdn_fw_end ends[2], struct atl_arena *arena)
{
    if (ends[0].node_name == NULL || ends[1].node_name == NULL)
        return false;
    if (!share_bridge_name(&ends[0], &ends[1]))
        return is_island(&ends[0], arena) || is_island(&ends[1], arena);
    const struct sdn_port *one = ends[0].port;
    const struct sdn_port *other = ends[1].port;
    return one->tag != 0 && other->tag != 0 && one->tag != other->tag && one->trunks == NULL &&
           other->trunks == NULL;
}
