/*
 * Compiles the uplinks of VLAN and QinQ zones. The kernel hands a tagged frame to a VLAN link before the
 * bridge of its parent sees the frame. So a VLAN link can lie on the port of a bridge.
 */
#include <string.h>

#include "atoll/sdn/v1/root.msg.h"
#include "core/zones/compiler.h"

constexpr int TAG_BYTES = 4;

static const struct sdn_device *bridge_of(const struct sdn_compiler *compiler,
                                          const struct sdn_zone_state *state)
{
    return sdn_network_device(compiler->facts->kernel, state->zone->settings->bridge);
}

static bool is_guest_port(const struct sdn_device *device)
{
    const char *digits = device->name + strspn(device->name, "abcdefghijklmnopqrstuvwxyz");
    const size_t length = strspn(digits, "0123456789");
    return device->kind == SDN_KIND_SWITCH || (length >= 3 && digits[length] == 'i');
}

/* Returns the bridge's next port after `last` (NULL: the first) that leads out of the node. */
static const struct sdn_device *next_uplink(const struct sdn_compiler *compiler,
                                            const struct sdn_device *bridge, const struct sdn_device *last)
{
    const struct sdn_network *kernel = compiler->facts->kernel;
    for (size_t i = last != NULL ? (size_t)(last - kernel->devices) + 1 : 0; i < kernel->device_count; i++) {
        const struct sdn_device *port = &kernel->devices[i];
        if (port->master != NULL && strcmp(port->master, bridge->name) == 0 && !is_guest_port(port))
            return port;
    }
    return NULL;
}

/* PARENT.TAG, or a name from the zone or vnet if that is too long. */
static const char *vlan_name(struct sdn_compiler *compiler, const struct sdn_device *parent, uint32_t tag)
{
    const char *name = atl_arena_format(compiler->arena, "%s.%" PRIu32, parent->name, tag);
    return strlen(name) < SDN_NAME_MAX
               ? name
               : atl_arena_format(compiler->arena, "vl%d.%" PRIu32, parent->index, tag);
}

/* The node's own address may lie in the VLAN. Putting that link into a bridge would cut the node off. */
static bool is_used_by_host(struct sdn_compiler *compiler, const char *name, const char *master)
{
    const struct sdn_network *kernel = compiler->facts->kernel;
    const struct sdn_device *device = sdn_network_device(kernel, name);
    if (device == NULL || device->owner != SDN_FOREIGN)
        return false;
    bool is_used = device->master != NULL && (master == NULL || strcmp(device->master, master) != 0);
    for (size_t i = 0; i < kernel->address_count && !is_used; i++)
        is_used = strcmp(kernel->addresses[i].link, name) == 0;
    if (is_used)
        sdn_compiler_report(compiler, true, "the node itself uses the VLAN, through its interface %s", name);
    return is_used;
}

/* Lets a VLAN-aware bridge pass the VLAN up to its VLAN link. */
static bool open_vlan(struct sdn_compiler *compiler, const struct sdn_device *bridge, uint32_t tag)
{
    for (size_t i = 0; i < bridge->vlan_count; i++) {
        if (bridge->vlans[i].is_untagged && bridge->vlans[i].first <= tag && tag <= bridge->vlans[i].last) {
            sdn_compiler_report(compiler, true,
                                "VLAN %" PRIu32 " is the untagged VLAN of %s; use that bridge", tag,
                                bridge->name);
            return false;
        }
    }
    struct sdn_vlan_range *range = atl_arena_new(compiler->arena, struct sdn_vlan_range);
    *range = (struct sdn_vlan_range){.first = (uint16_t)tag, .last = (uint16_t)tag};
    (void)sdn_compiler_add(
        compiler,
        (struct sdn_device){.name = bridge->name, .kind = SDN_KIND_BRIDGE, .vlans = range, .vlan_count = 1});
    return true;
}

static void add_switch_uplink(struct sdn_compiler *compiler, const struct sdn_device *bridge,
                              const char *name, uint32_t tag, const char *outer_protocol)
{
    const struct sdn_device *link = sdn_network_device(compiler->facts->kernel, name);
    auto port = pb_sdn_switch_uplink_new(compiler->arena);
    pb_sdn_switch_uplink_set_name(port, name);
    pb_sdn_switch_uplink_copy_bridge(port, compiler->arena, bridge->name);
    port->tag = tag;
    pb_sdn_switch_uplink_set_outer_protocol(port, outer_protocol);
    pb_sdn_switch_uplink_set_generation(port,
                                        (uint64_t)bridge->index << 32 | (link != NULL ? link->index : 0));
    pb_sdn_switch_uplinks_add_port(compiler->wanted.switch_uplinks, compiler->arena,
                                   &compiler->uplink_capacity, port);
}

static struct sdn_device port_of(struct sdn_compiler *compiler, const struct sdn_zone_state *state,
                                 const Atoll__Sdn__V1__Vnet *vnet, const char *name)
{
    struct sdn_device port = {.name = name,
                              .owner = SDN_OWN,
                              .master = vnet->id,
                              .mtu = state->mtu,
                              .is_deaf_port = state->zone->settings->bridge_disable_mac_learning};
    if (vnet->settings->vlanaware)
        sdn_compiler_carry_vlans(compiler, &port);
    return port;
}

static void add_vlan(struct sdn_compiler *compiler, struct sdn_device link, const char *parent, uint32_t tag)
{
    link.kind = SDN_KIND_VLAN;
    link.parent = parent;
    link.id = tag;
    (void)sdn_compiler_add(compiler, link);
}

/* Guests with a tag on the plain bridge use the same bridge BRIDGEvTAG, so they meet the vnet's guests. */
static void add_tag_bridge(struct sdn_compiler *compiler, const struct sdn_device *bridge,
                           struct sdn_device port, uint32_t tag)
{
    const char *name = atl_arena_format(compiler->arena, "%sv%" PRIu32, bridge->name, tag);
    if (strlen(name) >= SDN_NAME_MAX) {
        sdn_compiler_report(compiler, true, "the name %s is too long for a bridge; make %s VLAN-aware", name,
                            bridge->name);
        return;
    }
    (void)sdn_compiler_add(compiler,
                           (struct sdn_device){.name = name, .kind = SDN_KIND_BRIDGE, .owner = SDN_SHARED});
    for (const struct sdn_device *uplink = NULL; (uplink = next_uplink(compiler, bridge, uplink)) != NULL;) {
        const struct sdn_device link = {
            .name = vlan_name(compiler, uplink, tag), .owner = SDN_SHARED, .master = name};
        if (!is_used_by_host(compiler, link.name, name))
            add_vlan(compiler, link, uplink->name, tag);
    }
    sdn_compiler_add_pair(
        compiler, port,
        (struct sdn_device){.name = sdn_compiler_name(compiler, "pr", port.master), .master = name});
}

static void add_inner_vlan(struct sdn_compiler *compiler, const struct sdn_zone_state *state,
                           const Atoll__Sdn__V1__Vnet *vnet)
{
    const uint32_t tag = vnet->settings->tag;
    if (tag != 0) {
        const char *name = atl_arena_format(compiler->arena, "z_%s.%" PRIu32, vnet->zone, tag);
        add_vlan(compiler, port_of(compiler, state, vnet, name), state->trunk, tag);
        return;
    }
    const char *name = sdn_compiler_name(compiler, "z", vnet->zone);
    sdn_compiler_add_pair(
        compiler, port_of(compiler, state, vnet, sdn_compiler_name(compiler, "ln", vnet->id)),
        (struct sdn_device){.name = sdn_compiler_name(compiler, "pr", vnet->id), .master = name});
}

void sdn_compile_vlan_uplink(struct sdn_compiler *compiler, const struct sdn_zone_state *state,
                             const Atoll__Sdn__V1__Vnet *vnet)
{
    const struct sdn_device *bridge = bridge_of(compiler, state);
    const uint32_t tag = vnet->settings->tag;
    struct sdn_device port = port_of(compiler, state, vnet, sdn_compiler_name(compiler, "ln", vnet->id));
    if (state->trunk != NULL) {
        add_inner_vlan(compiler, state, vnet);
    } else if (bridge->kind == SDN_KIND_SWITCH) {
        const char *name = sdn_compiler_name(compiler, "pr", vnet->id);
        sdn_compiler_add_pair(compiler, port, (struct sdn_device){.name = name, .is_switch_port = true});
        add_switch_uplink(compiler, bridge, name, tag, vnet->settings->vlanaware ? "802.1q" : NULL);
    } else if (!bridge->is_vlan_aware) {
        add_tag_bridge(compiler, bridge, port, tag);
    } else {
        port.name = vlan_name(compiler, bridge, tag);
        if (!is_used_by_host(compiler, port.name, NULL) && open_vlan(compiler, bridge, tag))
            add_vlan(compiler, port, bridge->name, tag);
    }
}

/*
 * The link sv_ZONE carries the outer VLAN. It is a port of the bridge z_ZONE, which serves the vnet without a
 * tag. With 802.1ad it lies on the bridge's uplink, so that the bridge keeps its 802.1Q VLANs.
 */
static bool add_outer_vlan(struct sdn_compiler *compiler, struct sdn_zone_state *state,
                           const struct sdn_device *bridge)
{
    const Atoll__Sdn__V1__ZoneSettings *settings = state->zone->settings;
    const char *protocol = settings->vlan_protocol ?: "802.1q";
    const struct sdn_device link = {.name = sdn_compiler_name(compiler, "sv", state->zone->id),
                                    .owner = SDN_OWN,
                                    .master = sdn_compiler_name(compiler, "z", state->zone->id),
                                    .mtu = state->mtu,
                                    .is_service_vlan =
                                        bridge->kind != SDN_KIND_SWITCH && strcmp(protocol, "802.1ad") == 0};
    const struct sdn_device *parent =
        bridge->kind == SDN_KIND_SWITCH || (bridge->is_vlan_aware && !link.is_service_vlan)
            ? bridge
            : next_uplink(compiler, bridge, NULL);
    if (parent == NULL) {
        sdn_compiler_report(compiler, true, "bridge %s has no port that leads out of the node", bridge->name);
        return false;
    }
    if (parent == bridge && bridge->is_vlan_aware && !open_vlan(compiler, bridge, settings->tag))
        return false;
    (void)sdn_compiler_add(
        compiler, (struct sdn_device){
                      .name = link.master, .kind = SDN_KIND_BRIDGE, .owner = SDN_OWN, .mtu = state->mtu});
    state->trunk = link.name;
    if (bridge->kind != SDN_KIND_SWITCH) {
        add_vlan(compiler, link, parent->name, settings->tag);
        return true;
    }
    const char *name = sdn_compiler_name(compiler, "ps", state->zone->id);
    sdn_compiler_add_pair(compiler, link, (struct sdn_device){.name = name, .is_switch_port = true});
    add_switch_uplink(compiler, bridge, name, settings->tag, protocol);
    return true;
}

void sdn_compile_vlan_zone(struct sdn_compiler *compiler, struct sdn_zone_state *state)
{
    const Atoll__Sdn__V1__ZoneSettings *settings = state->zone->settings;
    const struct sdn_device *bridge = bridge_of(compiler, state);
    const bool is_qinq = sdn_zone_is(state->zone, "qinq");
    if (bridge == NULL || (bridge->kind != SDN_KIND_BRIDGE && bridge->kind != SDN_KIND_SWITCH)) {
        sdn_compiler_report(compiler, true, "the node has no bridge %s", settings->bridge);
        state->is_cut_off = true;
        return;
    }
    const uint32_t room = bridge->mtu - (is_qinq ? TAG_BYTES : 0);
    if (settings->has_mtu && settings->mtu > room)
        sdn_compiler_report(compiler, false,
                            "bridge %s has MTU %" PRIu32 ", too little for the zone's MTU %" PRIu32,
                            bridge->name, bridge->mtu, settings->mtu);
    if (!settings->has_mtu || settings->mtu > bridge->mtu)
        state->mtu = room;
    state->is_cut_off = is_qinq && !add_outer_vlan(compiler, state, bridge);
}
