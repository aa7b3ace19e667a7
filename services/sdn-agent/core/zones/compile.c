/* Compiles the bridges and gateways of the vnets; see compile.h. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "atoll/sdn/v1/root.msg.h"
#include "core/zones/compiler.h"
#include "core/zones/gateways.h"
#include "pure/base/array.h"

constexpr int ETHERNET_MTU = 1500;
constexpr int TAG_BYTES = 4;

void sdn_problems_add(struct sdn_problems *problems, const struct sdn_problem *problem,
                      struct atl_arena *arena)
{
    ATL_PUSH(arena, problems, *problem);
}

const char *sdn_problem_to_text(const struct sdn_problem *problem, struct atl_arena *arena)
{
    const struct sdn_purpose *purpose = &problem->purpose;
    if (purpose->vnet != NULL)
        return atl_arena_format(arena, "vnet %s: %s", purpose->vnet, problem->text);
    if (purpose->zone != NULL)
        return atl_arena_format(arena, "zone %s: %s", purpose->zone, problem->text);
    return purpose->fabric != NULL ? atl_arena_format(arena, "fabric %s: %s", purpose->fabric, problem->text)
                                   : problem->text;
}

void sdn_compiler_report(struct sdn_compiler *compiler, bool is_error, const char *format, ...)
{
    char text[ATL_TEXT_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    const struct sdn_problem problem = {
        .purpose = compiler->purpose, .text = atl_arena_strdup(compiler->arena, text), .is_error = is_error};
    sdn_problems_add(&compiler->wanted.problems, &problem, compiler->arena);
}

struct sdn_device *sdn_compiler_add(struct sdn_compiler *compiler, struct sdn_device device)
{
    device.purpose = compiler->purpose;
    device.is_up = true;
    return sdn_network_add_device(&compiler->wanted.network, &device, compiler->arena);
}

void sdn_compiler_add_pair(struct sdn_compiler *compiler, struct sdn_device first, struct sdn_device second)
{
    first.kind = second.kind = SDN_KIND_VETH;
    first.owner = second.owner = SDN_OWN;
    first.parent = second.name;
    second.parent = first.name;
    second.mtu = first.mtu;
    second.is_second_end = true;
    (void)sdn_compiler_add(compiler, first);
    (void)sdn_compiler_add(compiler, second);
}

static void add_own_address(struct sdn_compiler *compiler, struct sdn_device_address own)
{
    struct sdn_wanted *wanted = &compiler->wanted;
    own.purpose = compiler->purpose;
    own.is_own = true;
    sdn_network_add_address(&wanted->network, &own, compiler->arena);
    *(own.address.family == ATL_IPV4 ? &wanted->forwards_ipv4 : &wanted->forwards_ipv6) = true;
}

void sdn_compiler_add_address(struct sdn_compiler *compiler, const char *link, struct atl_cidr address)
{
    add_own_address(compiler, (struct sdn_device_address){.link = link, .address = address});
}

void sdn_compiler_carry_vlans(struct sdn_compiler *compiler, struct sdn_device *port)
{
    port->vlans = atl_arena_new(compiler->arena, struct sdn_vlan_range);
    *port->vlans = (struct sdn_vlan_range){.first = 2, .last = 4094};
    port->vlan_count = 1;
}

const char *sdn_compiler_name(struct sdn_compiler *compiler, const char *prefix, const char *id)
{
    return atl_arena_format(compiler->arena, "%s_%s", prefix, id);
}

static bool is_name_taken(const struct sdn_compiler *compiler, const char *name)
{
    const struct sdn_device *device = sdn_network_device(compiler->facts->kernel, name);
    return device != NULL && device->owner != SDN_OWN;
}

struct sdn_zone_state *sdn_compiler_zone_of(const struct sdn_compiler *compiler, const char *vnet)
{
    const Atoll__Sdn__V1__Vnet *found = sdn_config_vnet(compiler->config, vnet);
    if (found == NULL || is_name_taken(compiler, vnet))
        return NULL;
    const struct atl_section *zone = sdn_config_find(compiler->config, SDN_ZONES, found->zone);
    struct sdn_zone_state *state = &compiler->zones[zone - compiler->config->files[SDN_ZONES].items];
    return state->zone != NULL ? state : NULL;
}

static void compile_zone(struct sdn_compiler *compiler, const Atoll__Sdn__V1__Zone *zone,
                         struct sdn_zone_state *state)
{
    if (!sdn_zone_has_node(zone, compiler->facts->node))
        return;
    compiler->purpose = (struct sdn_purpose){.zone = zone->id};
    *state = (struct sdn_zone_state){.zone = zone,
                                     .mtu = zone->settings->has_mtu ? zone->settings->mtu : ETHERNET_MTU};
    if (sdn_zone_is(zone, "vlan") || sdn_zone_is(zone, "qinq"))
        sdn_compile_vlan_zone(compiler, state);
    else if (!sdn_zone_is(zone, "simple"))
        sdn_compile_vxlan_zone(compiler, state);
}

static void set_bridge_mac(const struct sdn_compiler *compiler, const Atoll__Sdn__V1__Zone *zone,
                           struct sdn_device *bridge)
{
    bridge->is_shared_gateway = !sdn_zone_is(zone, "simple") && sdn_zone_holds_gateways(zone);
    if (bridge->is_shared_gateway && zone->settings->mac != NULL &&
        sdn_mac_from_text(zone->settings->mac, bridge->mac))
        return;
    if (bridge->is_shared_gateway)
        sdn_mac_derive(NULL, zone->id, bridge->mac);
    else
        sdn_mac_derive(compiler->facts->node, bridge->name, bridge->mac);
}

static void compile_vnet(struct sdn_compiler *compiler, const Atoll__Sdn__V1__Vnet *vnet)
{
    const struct sdn_zone_state *state = sdn_compiler_zone_of(compiler, vnet->id);
    compiler->purpose = (struct sdn_purpose){.zone = vnet->zone, .vnet = vnet->id};
    if (state == NULL) {
        if (sdn_zone_has_node(sdn_config_zone(compiler->config, vnet->zone), compiler->facts->node))
            sdn_compiler_report(compiler, true, "the node already has another interface of this name");
        return;
    }
    const Atoll__Sdn__V1__Zone *zone = state->zone;
    const bool is_tunnel = sdn_zone_is(zone, "vxlan") || sdn_zone_is(zone, "evpn");
    const bool needs_room = is_tunnel && vnet->settings->vlanaware && !zone->settings->has_mtu;
    const char *alias = vnet->settings->alias;
    struct sdn_device bridge = {.name = vnet->id,
                                .kind = SDN_KIND_BRIDGE,
                                .owner = SDN_OWN,
                                .master = state->vrf,
                                .alias = alias != NULL && alias[0] != '\0'
                                             ? atl_arena_format(compiler->arena, "%.255s", alias)
                                             : NULL,
                                .mtu = state->mtu - (needs_room ? TAG_BYTES : 0),
                                .is_vlan_aware = vnet->settings->vlanaware};
    set_bridge_mac(compiler, zone, &bridge);
    (void)sdn_compiler_add(compiler, bridge);
    if (state->is_cut_off || sdn_zone_is(zone, "simple"))
        return;
    if (is_tunnel)
        sdn_compile_vxlan_uplink(compiler, state, vnet, bridge.mtu);
    else
        sdn_compile_vlan_uplink(compiler, state, vnet);
}

static void compile_gateway(struct sdn_compiler *compiler, const struct sdn_used_networks *used,
                            const Atoll__Sdn__V1__Subnet *subnet)
{
    const struct sdn_zone_state *state = sdn_compiler_zone_of(compiler, subnet->vnet);
    struct atl_cidr network;
    if (state == NULL || subnet->settings->gateway == NULL || !sdn_zone_holds_gateways(state->zone) ||
        !sdn_subnet_network(subnet->id, &network))
        return;
    struct atl_cidr gateway = atl_cidr_of(subnet->settings->gateway);
    gateway.prefix = network.prefix;
    compiler->purpose = (struct sdn_purpose){.zone = state->zone->id, .vnet = subnet->vnet};
    struct sdn_device_address own = {.link = subnet->vnet, .address = gateway};
    if (sdn_subnet_is_routed_host(&network, subnet->settings->gateway))
        own.peer = network;
    const struct sdn_gateway_conflict conflict =
        sdn_gateway_find_conflict(used, subnet, false, compiler->arena);
    /* Guests depend on a gateway that is in place, so a later change of the host does not remove it. */
    const bool is_in_place = sdn_network_has_address(compiler->facts->kernel, &own);
    if (conflict.text != NULL && (conflict.is_certain || !is_in_place))
        sdn_compiler_report(compiler, conflict.is_certain && !is_in_place, "%s", conflict.text);
    if (conflict.is_certain && !is_in_place)
        return;
    add_own_address(compiler, own);
}

/* Through a link-local address, guests would reach the node on a vnet that has no gateway. */
static void allow_link_local(struct sdn_network *network)
{
    for (size_t i = 0; i < network->address_count; i++) {
        const struct sdn_device *device = sdn_network_device(network, network->addresses[i].link);
        if (device != NULL && network->addresses[i].address.family == ATL_IPV6)
            network->devices[device - network->devices].has_link_local = true;
    }
}

struct sdn_wanted sdn_compile(const struct sdn_config *config, const struct sdn_node_facts *facts,
                              struct atl_arena *arena)
{
    struct sdn_compiler compiler = {
        .config = config,
        .facts = facts,
        .arena = arena,
        .wanted = {.switch_uplinks = pb_sdn_switch_uplinks_new(arena)},
        .zones = atl_arena_array(arena, struct sdn_zone_state, config->files[SDN_ZONES].count + 1)};
    sdn_compile_fabrics(&compiler);
    for (size_t i = 0; i < config->files[SDN_ZONES].count; i++)
        compile_zone(&compiler, sdn_config_at(config, SDN_ZONES, i), &compiler.zones[i]);
    for (size_t i = 0; i < config->files[SDN_VNETS].count; i++)
        compile_vnet(&compiler, sdn_config_at(config, SDN_VNETS, i));
    const struct sdn_used_networks used = sdn_used_networks_list(config, facts, arena);
    for (size_t i = 0; i < config->files[SDN_SUBNETS].count; i++)
        compile_gateway(&compiler, &used, sdn_config_at(config, SDN_SUBNETS, i));
    sdn_compile_remote_guests(&compiler);
    sdn_compile_tunnel_rules(&compiler);
    sdn_compile_routing(&compiler);
    sdn_network_index(&compiler.wanted.network, arena);
    allow_link_local(&compiler.wanted.network);
    return compiler.wanted;
}
