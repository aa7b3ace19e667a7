/*
 * Compiles the rules that keep strangers out of the tunnels. The socket of VXLAN takes packets from anyone,
 * at each address of the node. A guest can also give its packets the address of a peer, so the bridges drop
 * them.
 */
#include <string.h>

#include "core/ports/port.h"
#include "core/zones/compiler.h"
#include "pure/base/map.h"
#include "pure/config/exemptions.h"

const char sdn_tunnel_rules_removal[] = "add table inet atoll_tunnels\ndelete table inet atoll_tunnels\n"
                                        "add table bridge atoll_tunnels\ndelete table bridge atoll_tunnels\n";

/* The zones that have the same port and the same ends share their rules. */
struct tunnel_group {
    const char *family; /* "ip" or "ip6" */
    const char *local;  /* empty: the node has no end */
    const char *peers;
    const char *ends; /* the peers and the node itself */
    struct atl_list ids;
    uint32_t port;
    bool learns_peers;  /* BGP can tell ends outside the cluster */
    bool is_exempt;     /* it takes packets from any sender */
    bool admits_guests; /* it is exempt, and a guest may be one of its peers */
};

static const char *join_with_commas(const struct atl_list *list, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (size_t i = 0; i < list->count; i++)
        atl_buf_printf(&text, "%s%s", i > 0 ? ", " : "", list->items[i]);
    return atl_arena_strdup(arena, text.data ?: "");
}

static void add_tunnel_end(struct atl_list *list, const struct sdn_tunnel *tunnel, struct atl_cidr address,
                           struct atl_arena *arena)
{
    if (address.text[0] != '\0' && tunnel->local.text[0] != '\0' && address.family == tunnel->local.family)
        atl_list_add(list, atl_arena_strdup(arena, address.text), arena);
}

/* By default, a controller has sessions only with the nodes, so BGP can tell no other end. */
static bool has_outside_sessions(const struct sdn_compiler *compiler,
                                 const Atoll__Sdn__V1__ZoneSettings *zone)
{
    const Atoll__Sdn__V1__ControllerSettings *controller =
        sdn_config_controller(compiler->config, zone->controller)->settings;
    return controller->peers != NULL || controller->fabric != NULL || zone->n_secondary_controllers > 0;
}

static struct tunnel_group describe_tunnels(const struct sdn_compiler *compiler,
                                            const struct sdn_zone_state *state)
{
    const Atoll__Sdn__V1__ZoneSettings *settings = state->zone->settings;
    const struct sdn_tunnel *tunnel = &state->tunnel;
    struct atl_arena *arena = compiler->arena;
    struct atl_list addresses = {0};
    const bool is_evpn = sdn_zone_is(state->zone, "evpn");
    struct tunnel_group group = {.family = tunnel->local.family == ATL_IPV6 ? "ip6" : "ip",
                                 .local = tunnel->local.text,
                                 .port = settings->has_vxlan_port ? settings->vxlan_port : SDN_VXLAN_PORT,
                                 .learns_peers = is_evpn && has_outside_sessions(compiler, settings)};
    group.is_exempt = atl_exemptions_have(&compiler->facts->exemptions, ATL_EXEMPT_SENDERS, state->zone->id);
    group.admits_guests = group.is_exempt && settings->peers != NULL;
    for (size_t i = 0; i < tunnel->peer_count; i++)
        add_tunnel_end(&addresses, tunnel, tunnel->peers[i], arena);
    for (size_t i = 0; i < compiler->facts->node_count && is_evpn; i++)
        if (strcmp(compiler->facts->nodes[i].name, compiler->facts->node) != 0)
            add_tunnel_end(&addresses, tunnel, sdn_node_end(&compiler->facts->nodes[i], state->zone->id),
                           arena);
    group.peers = join_with_commas(&addresses, arena);
    add_tunnel_end(&addresses, tunnel, tunnel->local, arena);
    group.ends = join_with_commas(&addresses, arena);
    return group;
}

/* Returns NULL for a zone without tunnels on this node. */
static struct tunnel_group *find_tunnel_group(const struct sdn_compiler *compiler,
                                              const struct sdn_zone_state *state, struct atl_map *groups)
{
    if (state->zone == NULL || !(sdn_zone_is(state->zone, "vxlan") || sdn_zone_is(state->zone, "evpn")))
        return NULL;
    const struct tunnel_group own = describe_tunnels(compiler, state);
    const char *key =
        atl_arena_format(compiler->arena, "%" PRIu32 " %d%d%d %s %s", own.port, own.learns_peers,
                         own.is_exempt, own.admits_guests, own.local, own.peers);
    struct tunnel_group *group = atl_map_get(groups, key);
    if (group == NULL)
        atl_map_put(groups, key, group = atl_arena_copy(compiler->arena, &own, sizeof own), compiler->arena);
    return group;
}

static struct atl_map group_tunnels(const struct sdn_compiler *compiler)
{
    const struct sdn_config *config = compiler->config;
    struct atl_arena *arena = compiler->arena;
    struct atl_map groups = {0};
    struct tunnel_group **of_zone =
        atl_arena_array(arena, struct tunnel_group *, config->files[SDN_ZONES].count + 1);
    for (size_t i = 0; i < config->files[SDN_ZONES].count; i++) {
        const struct sdn_zone_state *state = &compiler->zones[i];
        of_zone[i] = find_tunnel_group(compiler, state, &groups);
        if (of_zone[i] != NULL && state->vrf != NULL)
            atl_list_append(&of_zone[i]->ids,
                            atl_arena_format(arena, "%" PRIu32, state->zone->settings->vrf_vxlan), arena);
    }
    for (size_t i = 0; i < config->files[SDN_VNETS].count; i++) {
        const Atoll__Sdn__V1__Vnet *vnet = sdn_config_at(config, SDN_VNETS, i);
        const struct sdn_zone_state *state = sdn_compiler_zone_of(compiler, vnet->id);
        struct tunnel_group *group = state != NULL ? of_zone[state - compiler->zones] : NULL;
        if (group != NULL)
            atl_list_append(&group->ids, atl_arena_format(arena, "%" PRIu32, vnet->settings->tag), arena);
    }
    return groups;
}

/* The id lies 12 bytes after the start of UDP. A bridge sees single fragments, so it tests only the port. */
static void write_tunnel_group(const struct tunnel_group *group, uint32_t qemu_uid, struct atl_buf *text,
                               struct atl_arena *arena)
{
    const char *ip = group->family;
    const char *packets = atl_arena_format(arena, "udp dport %" PRIu32 " @th,96,24 { %s }", group->port,
                                           join_with_commas(&group->ids, arena));
    if (group->admits_guests) { /* the rules of other zones drop all packets to the port */
        atl_buf_printf(text, "insert rule bridge atoll_tunnels guests %s accept\n", packets);
        return;
    }
    if (qemu_uid != 0) /* QEMU's user-mode network sends the packets of a guest from the node's address */
        atl_buf_printf(text, "add rule inet atoll_tunnels output %s meta skuid %" PRIu32 " drop\n", packets,
                       qemu_uid);
    if (group->is_exempt) {
        atl_buf_printf(text, "add rule inet atoll_tunnels input %s accept\n", packets);
    } else if (group->learns_peers && group->local[0] != '\0') {
        atl_buf_printf(text, "add rule inet atoll_tunnels input %s %s daddr %s accept\n", packets, ip,
                       group->local);
    } else if (group->peers[0] != '\0') {
        atl_buf_printf(text, "add rule inet atoll_tunnels input %s %s daddr %s %s saddr { %s } accept\n",
                       packets, ip, group->local, ip, group->peers);
        atl_buf_printf(text,
                       "add rule inet atoll_tunnels forward %s %s daddr { %s } %s saddr != { %s } drop\n",
                       packets, ip, group->peers, ip, group->ends);
    }
    atl_buf_printf(text, "add rule inet atoll_tunnels input %s drop\n", packets);
    if (group->ends[0] != '\0')
        atl_buf_printf(text,
                       "add rule bridge atoll_tunnels guests udp dport %" PRIu32 " %s daddr { %s } drop\n",
                       group->port, ip, group->ends);
}

/* A link of another program, such as tap0 of a VPN, may carry the tunnels. */
static void spare_other_ports(const struct sdn_network *kernel, struct atl_buf *text)
{
    for (const struct sdn_device *device = kernel->devices; device < kernel->devices + kernel->device_count;
         device++)
        if ((atl_text_begins(device->name, "tap") || atl_text_begins(device->name, "veth")) &&
            device->master != NULL && !sdn_is_port_name(device->name) &&
            strpbrk(device->name, "\"\\*") == NULL)
            atl_buf_printf(text, "add element bridge atoll_tunnels others { \"%s\" }\n", device->name);
}

void sdn_compile_tunnel_rules(struct sdn_compiler *compiler)
{
    /* A receiver skips each tag with the VLAN 0, but no rule can look behind a second tag. */
    static const char frame[] =
        "table inet atoll_tunnels {\n"
        "  chain input { type filter hook input priority filter - 10; meta l4proto != udp accept; }\n"
        "  chain forward { type filter hook forward priority filter - 10; meta l4proto != udp accept; }\n"
        "  chain output { type filter hook output priority filter - 10; meta l4proto != udp accept; }\n"
        "}\n"
        "table bridge atoll_tunnels {\n"
        "  set others { type ifname; }\n"
        "  chain guests { iifname @others accept; meta protocol { 0x8100, 0x88a8 } @nh,0,16 & 0xfff == 0 "
        "drop; }\n"
        "  chain arrive {\n"
        "    type filter hook prerouting priority -380;\n"
        "    iifname \"tap*\" goto guests\n"
        "    iifname \"veth*\" goto guests\n"
        "  }\n"
        "}\n";
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct atl_map groups = group_tunnels(compiler);
    for (size_t i = 0; i < groups.count; i++) {
        const struct tunnel_group *group = groups.items[i].value;
        if (group->ids.count > 0)
            write_tunnel_group(group, compiler->facts->qemu_uid, &text, compiler->arena);
    }
    if (text.length == 0)
        return;
    spare_other_ports(compiler->facts->kernel, &text);
    compiler->wanted.tunnel_rules = atl_arena_format(compiler->arena, "%s%s", frame, text.data);
}
