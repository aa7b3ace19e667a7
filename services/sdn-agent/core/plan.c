/* Plans the steps from the current network state to the desired state; see plan.h. */
#include "core/plan.h"

#include <stdio.h>
#include <string.h>

#include "core/addresses/dnsmasq.h"
#include "pure/base/array.h"

const char *sdn_step_describe(const struct sdn_step *step, struct atl_arena *arena)
{
    static const char *const texts[SDN_STEP_KINDS] = {
        [SDN_CREATE_BRIDGE] = "creating bridge ",
        [SDN_FILTER_VLANS] = "turning on the VLAN filter of ",
        [SDN_LINK_UP] = "bringing up ",
        [SDN_FORWARD] = "turning on IPv4 forwarding (net.ipv4.ip_forward), which atoll-nat needs",
        [SDN_LOAD_NAT] = "loading nftables table 'ip atoll_nat' to masquerade the bridges with atoll-nat",
        [SDN_REMOVE_NAT] = "removing nftables table 'ip atoll_nat', because no bridge has atoll-nat",
        [SDN_STOP_DHCP] = "stopping the DHCP server of ",
        [SDN_START_DHCP] = "starting the DHCP server of ",
        [SDN_REMOVE_BRIDGE] = "removing a bridge that the interfaces file no longer has: ",
    };
    atl_assert(step->kind < SDN_STEP_KINDS);
    if (step->kind == SDN_ADD_ADDRESS)
        return atl_arena_format(arena, "adding address %s/%u to %s", step->address->text,
                                step->address->prefix, step->name);
    return atl_arena_format(arena, "%s%s", texts[step->kind], step->name ?: "");
}

static void add_step(struct sdn_plan *plan, struct sdn_step step)
{
    if (plan->count < SDN_STEPS_MAX)
        plan->steps[plan->count++] = step;
    else
        plan->is_truncated = true;
}

static const struct sdn_bridge_config *find_bridge_config(const struct sdn_bridge_configs *bridge_configs,
                                                          const char *name)
{
    return ATL_FIND(bridge_configs->items, bridge_configs->count, name, name);
}

static bool is_own_bridge(const struct sdn_state *state, const char *name)
{
    for (const char *const *at = state->own_bridges; at != NULL && *at != NULL; at++) {
        if (strcmp(*at, name) == 0)
            return true;
    }
    return false;
}

static bool has_address(const struct sdn_state *state, int link, const struct atl_cidr *desired)
{
    for (size_t i = 0; i < state->address_count; i++) {
        const struct atl_cidr *address = &state->addresses[i];
        if (state->address_links[i] == link && address->prefix == desired->prefix &&
            atl_cidr_order(address, desired) == 0)
            return true;
    }
    return false;
}

static void plan_bridge(const struct sdn_bridge_config *bridge_config, const struct sdn_state *state,
                        struct sdn_plan *plan)
{
    const struct sdn_link *link = sdn_links_find(&state->links, bridge_config->name);
    if (link == NULL && bridge_config->may_create)
        add_step(plan, (struct sdn_step){.kind = SDN_CREATE_BRIDGE,
                                         .name = bridge_config->name,
                                         .mtu = bridge_config->mtu});
    /* Atoll configures only the bridges that it created. */
    if ((link == NULL && !bridge_config->may_create) ||
        (link != NULL && !is_own_bridge(state, bridge_config->name)))
        return;
    if (bridge_config->is_vlan_aware && (link == NULL || !link->is_vlan_aware))
        add_step(plan, (struct sdn_step){.kind = SDN_FILTER_VLANS, .name = bridge_config->name});
    for (size_t i = 0; i < bridge_config->address_count; i++) {
        if (link == NULL || !has_address(state, link->index, &bridge_config->addresses[i]))
            add_step(plan, (struct sdn_step){.kind = SDN_ADD_ADDRESS,
                                             .name = bridge_config->name,
                                             .address = &bridge_config->addresses[i]});
    }
    if (link == NULL || !link->up)
        add_step(plan, (struct sdn_step){.kind = SDN_LINK_UP, .name = bridge_config->name});
}

static const struct sdn_dhcp_state *find_dhcp(const struct sdn_state *state, const char *bridge)
{
    return ATL_FIND(state->dhcp, state->dhcp_count, bridge, bridge);
}

/* dnsmasq is bound to one link, so it must restart when the bridge is recreated. */
static void plan_dhcp(const struct sdn_bridge_config *bridge_config, const struct sdn_state *state,
                      const struct sdn_dhcp_paths *paths, struct atl_arena *arena, struct sdn_plan *plan)
{
    const struct sdn_dhcp_state *running = find_dhcp(state, bridge_config->name);
    const struct sdn_link *link = sdn_links_find(&state->links, bridge_config->name);
    const char *text =
        bridge_config->dhcp && link != NULL ? sdn_dhcp_text(bridge_config, link->index, paths, arena) : NULL;
    bool is_current = running != NULL && text != NULL && strcmp(running->conf, text) == 0;
    if (running != NULL && !is_current)
        add_step(plan, (struct sdn_step){.kind = SDN_STOP_DHCP, .name = running->bridge});
    if (text != NULL && !is_current)
        add_step(plan, (struct sdn_step){.kind = SDN_START_DHCP, .name = bridge_config->name, .text = text});
}

static void plan_nat(const struct sdn_bridge_configs *bridge_configs, const struct sdn_state *state,
                     struct atl_arena *arena, struct sdn_plan *plan)
{
    const char *text = sdn_nat_text(bridge_configs, arena);
    if (text == NULL) {
        if (state->nat_present)
            add_step(plan, (struct sdn_step){.kind = SDN_REMOVE_NAT});
        return;
    }
    if (!state->forwarding)
        add_step(plan, (struct sdn_step){.kind = SDN_FORWARD});
    if (state->nat == NULL || strcmp(state->nat, text) != 0)
        add_step(plan, (struct sdn_step){.kind = SDN_LOAD_NAT, .text = text});
}

/* Removes bridges and DHCP servers that are no longer configured. A bridge with ports stays. */
static void plan_removals(const struct sdn_bridge_configs *bridge_configs, const struct sdn_state *state,
                          struct sdn_plan *plan)
{
    for (size_t i = 0; i < state->dhcp_count; i++) {
        if (find_bridge_config(bridge_configs, state->dhcp[i].bridge) == NULL &&
            !sdn_dnsmasq_is_of_vnet(state->dhcp[i].conf))
            add_step(plan, (struct sdn_step){.kind = SDN_STOP_DHCP, .name = state->dhcp[i].bridge});
    }
    for (const char *const *at = state->own_bridges; at != NULL && *at != NULL; at++) {
        if (find_bridge_config(bridge_configs, *at) != NULL)
            continue;
        const struct sdn_link *link = sdn_links_find(&state->links, *at);
        bool has_ports = false;
        for (size_t i = 0; link != NULL && i < state->links.count; i++)
            has_ports = has_ports || state->links.links[i].master == link->index;
        if (link != NULL && !has_ports)
            add_step(plan, (struct sdn_step){.kind = SDN_REMOVE_BRIDGE, .name = *at});
    }
}

void sdn_plan_build(const struct sdn_bridge_configs *bridge_configs, const struct sdn_state *state,
                    const struct sdn_dhcp_paths *paths, struct atl_arena *arena, struct sdn_plan *ret_plan)
{
    ret_plan->count = 0;
    ret_plan->is_truncated = false;
    plan_removals(bridge_configs, state, ret_plan);
    for (size_t i = 0; i < bridge_configs->count; i++)
        plan_bridge(&bridge_configs->items[i], state, ret_plan);
    plan_nat(bridge_configs, state, arena, ret_plan);
    for (size_t i = 0; i < bridge_configs->count; i++)
        plan_dhcp(&bridge_configs->items[i], state, paths, arena, ret_plan);
}
