/* Compiles the tunnels of VXLAN and EVPN zones. */
#include <string.h>

#include "core/zones/compiler.h"
#include "pure/base/array.h"

constexpr int ETHERNET_MTU = 1500;
constexpr int FIRST_TABLE = 100000;
constexpr int EXIT_LINKS_MAX = 64;

static bool is_host_address(const struct sdn_compiler *compiler, const struct sdn_device_address *address)
{
    return !address->is_own && sdn_network_device(compiler->facts->kernel, address->link) != NULL;
}

const char *sdn_compiler_link_with(const struct sdn_compiler *compiler, const struct atl_cidr *address)
{
    const struct sdn_network *kernel = compiler->facts->kernel;
    for (size_t i = 0; i < kernel->address_count; i++)
        if (atl_cidr_order(&kernel->addresses[i].address, address) == 0)
            return kernel->addresses[i].link;
    return NULL;
}

static void add_end(struct sdn_tunnel *tunnel, struct atl_cidr address, bool is_own)
{
    if (address.text[0] != '\0' && is_own)
        tunnel->local = address;
    else if (address.text[0] != '\0')
        tunnel->peers[tunnel->peer_count++] = address;
}

static struct atl_cidr member_address(const Atoll__Sdn__V1__Fabric *member)
{
    return atl_cidr_of(member->member->ip ?: member->member->ip6);
}

static struct sdn_tunnel fabric_tunnel(struct sdn_compiler *compiler, const char *fabric)
{
    const struct sdn_range members = sdn_config_members(compiler->config, fabric);
    const Atoll__Sdn__V1__Fabric *own = sdn_config_member(compiler->config, fabric, compiler->facts->node);
    struct sdn_tunnel tunnel = {.peers =
                                    atl_arena_array(compiler->arena, struct atl_cidr, members.count + 1)};
    if (own == NULL) {
        tunnel.fault = atl_arena_format(compiler->arena, "the node is not in fabric %s", fabric);
        return tunnel;
    }
    for (size_t i = 0; i < members.count; i++) {
        const Atoll__Sdn__V1__Fabric *member = (const void *)members.items[i]->message;
        add_end(&tunnel, member_address(member), member == own);
    }
    tunnel.underlay = own->member->n_interfaces > 0 ? own->member->interfaces[0]->name : NULL;
    return tunnel;
}

static const char *loopback_of(const struct sdn_compiler *compiler)
{
    for (size_t i = 0; i < compiler->config->files[SDN_CONTROLLERS].count; i++) {
        const Atoll__Sdn__V1__Controller *controller = sdn_config_at(compiler->config, SDN_CONTROLLERS, i);
        if (controller->settings->loopback != NULL &&
            strcmp(controller->settings->node, compiler->facts->node) == 0)
            return controller->settings->loopback;
    }
    return NULL;
}

/* Takes an address of the link, or without a link, one in the network of a peer. */
static void choose_local(const struct sdn_compiler *compiler, const char *link, struct sdn_tunnel *tunnel)
{
    const struct sdn_network *kernel = compiler->facts->kernel;
    for (size_t i = 0; i < kernel->address_count; i++) {
        const struct sdn_device_address *own = &kernel->addresses[i];
        bool fits = link != NULL && strcmp(own->link, link) == 0 &&
                    (tunnel->peer_count == 0 || own->address.family == tunnel->peers[0].family);
        for (size_t k = 0; k < tunnel->peer_count && link == NULL && is_host_address(compiler, own); k++)
            fits = fits || atl_cidr_contains(&own->address, &tunnel->peers[k]);
        if (fits) {
            tunnel->local = own->address;
            return;
        }
    }
}

struct sdn_tunnel sdn_compile_tunnel(struct sdn_compiler *compiler, const char *peers, const char *fabric,
                                     bool prefers_loopback)
{
    if (sdn_fabric_is_wireguard(sdn_config_fabric(compiler->config, fabric)))
        return sdn_compile_wireguard_tunnel(compiler, sdn_config_fabric(compiler->config, fabric));
    if (fabric != NULL)
        return fabric_tunnel(compiler, fabric);
    const struct sdn_node_facts *facts = compiler->facts;
    const char *const *items = sdn_list_split(peers, compiler->arena);
    const size_t most = peers != NULL ? strlen(peers) : facts->node_count;
    struct sdn_tunnel tunnel = {
        .peers = atl_arena_array(compiler->arena, struct atl_cidr, most / (peers != NULL ? 2 : 1) + 1)};
    for (; *items != NULL; items++) {
        const struct atl_cidr address = atl_cidr_of(*items);
        add_end(&tunnel, address, sdn_compiler_link_with(compiler, &address) != NULL);
    }
    for (size_t i = 0; i < facts->node_count && peers == NULL; i++)
        add_end(&tunnel, atl_cidr_of(facts->nodes[i].address),
                strcmp(facts->nodes[i].name, facts->node) == 0);
    const char *loopback = prefers_loopback ? loopback_of(compiler) : NULL;
    if (loopback != NULL || tunnel.local.text[0] == '\0')
        choose_local(compiler, loopback, &tunnel);
    if (tunnel.local.text[0] != '\0')
        tunnel.underlay = loopback == NULL ? sdn_compiler_link_with(compiler, &tunnel.local) : NULL;
    else if (tunnel.peer_count > 0)
        tunnel.fault = "none of the peers is an address of the node, or lies in one of its networks";
    return tunnel;
}

static uint32_t overhead_of(const struct sdn_tunnel *tunnel)
{
    return tunnel->wrapping + (tunnel->local.family == ATL_IPV6 ? 70 : 50);
}

static struct sdn_device tunnel_link(const struct sdn_zone_state *state, uint32_t vni)
{
    const Atoll__Sdn__V1__ZoneSettings *settings = state->zone->settings;
    const bool is_evpn = sdn_zone_is(state->zone, "evpn");
    return (struct sdn_device){
        .kind = SDN_KIND_VXLAN,
        .owner = SDN_OWN,
        .id = vni,
        .local = state->tunnel.local,
        .port = (uint16_t)(settings->has_vxlan_port ? settings->vxlan_port : SDN_VXLAN_PORT),
        .mtu = state->mtu,
        .learns_remotes = !is_evpn,
        .is_deaf_port = is_evpn,
        .suppresses_arp = is_evpn && !settings->disable_arp_nd_suppression};
}

/* A pair of links between the node and the VRF. FRR has the routes to the subnets through it. */
static void add_exit_link(struct sdn_compiler *compiler, const struct sdn_zone_state *state)
{
    if (compiler->exit_links == EXIT_LINKS_MAX) {
        sdn_compiler_report(compiler, true, "at most %d zones can have exitnodes-local-routing",
                            EXIT_LINKS_MAX);
        return;
    }
    const char *names[] = {sdn_compiler_name(compiler, "xvrf", state->zone->id),
                           sdn_compiler_name(compiler, "xvrfp", state->zone->id)};
    sdn_compiler_add_pair(compiler, (struct sdn_device){.name = names[0], .mtu = state->mtu},
                          (struct sdn_device){.name = names[1], .master = state->vrf});
    for (unsigned int i = 0; i < ATL_COUNT(names); i++)
        sdn_compiler_add_address(compiler, names[i],
                                 atl_cidr_of(atl_arena_format(compiler->arena, "10.255.255.%u/30",
                                                              4 * compiler->exit_links + 1 + i)));
    compiler->exit_links++;
}

static void add_vrf(struct sdn_compiler *compiler, struct sdn_zone_state *state)
{
    const Atoll__Sdn__V1__Zone *zone = state->zone;
    const bool is_exit = sdn_zone_exits_at(zone, compiler->facts->node);
    state->vrf = sdn_compiler_name(compiler, "vrf", zone->id);
    (void)sdn_compiler_add(compiler, (struct sdn_device){.name = state->vrf,
                                                         .kind = SDN_KIND_VRF,
                                                         .owner = SDN_OWN,
                                                         .id = FIRST_TABLE + zone->settings->vrf_vxlan,
                                                         .is_closed_vrf = !is_exit});
    if (is_exit && zone->settings->exitnodes_local_routing)
        add_exit_link(compiler, state);
    if (state->is_cut_off)
        return;
    struct sdn_device link = tunnel_link(state, zone->settings->vrf_vxlan);
    link.name = sdn_compiler_name(compiler, "vrfvx", zone->id);
    link.master = sdn_compiler_name(compiler, "vrfbr", zone->id);
    (void)sdn_compiler_add(compiler, (struct sdn_device){.name = link.master,
                                                         .kind = SDN_KIND_BRIDGE,
                                                         .owner = SDN_OWN,
                                                         .master = state->vrf,
                                                         .mtu = state->mtu});
    (void)sdn_compiler_add(compiler, link);
}

static struct sdn_tunnel evpn_tunnel(struct sdn_compiler *compiler, const Atoll__Sdn__V1__Zone *zone)
{
    const Atoll__Sdn__V1__Controller *controller =
        sdn_config_controller(compiler->config, zone->settings->controller);
    const Atoll__Sdn__V1__ControllerSettings *settings = controller->settings;
    if (settings->nodes != NULL && !sdn_list_has(settings->nodes, compiler->facts->node))
        return (struct sdn_tunnel){
            .fault =
                atl_arena_format(compiler->arena, "controller %s does not include the node", controller->id)};
    return sdn_compile_tunnel(compiler, settings->peers, settings->fabric, true);
}

void sdn_compile_vxlan_zone(struct sdn_compiler *compiler, struct sdn_zone_state *state)
{
    const Atoll__Sdn__V1__ZoneSettings *settings = state->zone->settings;
    state->tunnel = sdn_zone_is(state->zone, "evpn")
                        ? evpn_tunnel(compiler, state->zone)
                        : sdn_compile_tunnel(compiler, settings->peers, settings->fabric, false);
    state->is_cut_off = state->tunnel.fault != NULL;
    if (state->is_cut_off)
        sdn_compiler_report(compiler, true, "%s", state->tunnel.fault);
    const uint32_t overhead = overhead_of(&state->tunnel);
    const struct sdn_device *underlay = sdn_network_device(compiler->facts->kernel, state->tunnel.underlay);
    if (!settings->has_mtu)
        state->mtu = ETHERNET_MTU - overhead;
    if (underlay != NULL && underlay->mtu < state->mtu + overhead)
        sdn_compiler_report(compiler, false,
                            "MTU %" PRIu32 " needs MTU %" PRIu32 " between the nodes, but %s has %" PRIu32,
                            state->mtu, state->mtu + overhead, underlay->name, underlay->mtu);
    if (underlay == NULL && state->tunnel.wrapping > 0 && state->mtu + overhead > ETHERNET_MTU)
        sdn_compiler_report(compiler, false, "the link of the fabric carries at most MTU %" PRIu32,
                            ETHERNET_MTU - overhead);
    if (sdn_zone_has_vrf(compiler->config, state->zone))
        add_vrf(compiler, state);
}

void sdn_compile_vxlan_uplink(struct sdn_compiler *compiler, const struct sdn_zone_state *state,
                              const Atoll__Sdn__V1__Vnet *vnet, uint32_t mtu)
{
    struct sdn_device link = tunnel_link(state, vnet->settings->tag);
    link.name = sdn_compiler_name(compiler, "vxlan", vnet->id);
    link.master = vnet->id;
    link.mtu = mtu;
    if (vnet->settings->vlanaware)
        sdn_compiler_carry_vlans(compiler, &link);
    (void)sdn_compiler_add(compiler, link);
    for (size_t i = 0; i < state->tunnel.peer_count && link.learns_remotes; i++)
        sdn_network_add_entry(&compiler->wanted.network,
                              &(const struct sdn_entry){.link = link.name, .remote = state->tunnel.peers[i]},
                              compiler->arena);
}

static const struct sdn_cluster_node *find_node(const struct sdn_node_facts *facts, const char *name)
{
    return ATL_FIND(facts->nodes, facts->node_count, name, name);
}

struct atl_cidr sdn_node_end(const struct sdn_cluster_node *node, const char *zone)
{
    const size_t length = strlen(zone);
    for (const char *line = node->ends; *line != '\0'; line += strcspn(line, "\n"), line += *line == '\n') {
        char text[sizeof((struct atl_cidr *)NULL)->text] = "";
        if (strncmp(line, zone, length) != 0 || line[length] != ' ')
            continue;
        (void)atl_copy(text, sizeof text, line + length + 1);
        text[strcspn(text, "\n")] = '\0';
        return atl_cidr_of(text);
    }
    return atl_cidr_of(node->address);
}

static bool has_static_peers(const struct sdn_zone_state *state)
{
    return state != NULL && state->zone != NULL && !state->is_cut_off && sdn_zone_is(state->zone, "vxlan");
}

static void add_remote_guest(struct sdn_compiler *compiler, const struct sdn_guest_nic *nic)
{
    const struct sdn_zone_state *state = sdn_compiler_zone_of(compiler, nic->bridge);
    if (!has_static_peers(state) || !nic->has_mac || nic->is_pending || sdn_mac_is_zero(nic->mac) ||
        (nic->mac[0] & 1) != 0)
        return;
    const struct sdn_cluster_node *node = find_node(compiler->facts, nic->node);
    if (node == NULL)
        return;
    struct sdn_entry entry = {.link = sdn_compiler_name(compiler, "vxlan", nic->bridge),
                              .remote = sdn_node_end(node, state->zone->id),
                              .is_floating = nic->is_migrating};
    memcpy(entry.mac, nic->mac, sizeof entry.mac);
    bool is_peer = false;
    for (size_t i = 0; i < state->tunnel.peer_count && !is_peer; i++)
        is_peer = atl_cidr_order(&state->tunnel.peers[i], &entry.remote) == 0;
    if (is_peer)
        sdn_network_add_entry(&compiler->wanted.network, &entry, compiler->arena);
}

void sdn_compile_remote_guests(struct sdn_compiler *compiler)
{
    ATL_BUF_AT_EXIT struct atl_buf ends = {0};
    const struct sdn_cluster_node *own = find_node(compiler->facts, compiler->facts->node);
    for (size_t i = 0; i < compiler->facts->nics.count; i++)
        add_remote_guest(compiler, &compiler->facts->nics.items[i]);
    for (size_t i = 0; i < compiler->config->files[SDN_ZONES].count && own != NULL; i++) {
        const struct sdn_zone_state *state = &compiler->zones[i];
        const char *local = state->tunnel.local.text;
        if (state->zone != NULL && !state->is_cut_off && local[0] != '\0' &&
            strcmp(local, atl_cidr_of(own->address).text) != 0)
            atl_buf_printf(&ends, "%s %s\n", state->zone->id, local);
    }
    compiler->wanted.ends = atl_arena_strdup(compiler->arena, ends.data ?: "");
}
