/* Compiles the link of a WireGuard fabric, with its peers and routes. */
#include <string.h>

#include "atoll/sdn/v1/config.msg.h"
#include "core/zones/compiler.h"
#include "core/zones/gateways.h"
#include "core/zones/wireguard.h"
#include "pure/base/array.h"

constexpr int ETHERNET_MTU = 1500;
constexpr int DEFAULT_KEEPALIVE_S = 25;

struct mesh {
    struct sdn_compiler *compiler;
    const Atoll__Sdn__V1__Fabric *fabric;
    struct sdn_wireguard_members members;
    struct sdn_used_networks used;
    struct sdn_wireguard *link;
    const char *link_name;
};

/* The address that tunnels use. */
static const struct atl_cidr *address_of(const struct sdn_wireguard_member *member)
{
    return &member->addresses[member->addresses[ATL_IPV4].text[0] != '\0' ? ATL_IPV4 : ATL_IPV6];
}

/* Returns what the node would lose if it routed the network through the link, or NULL. */
static const char *find_loss(const struct mesh *mesh, const struct atl_cidr *network)
{
    struct atl_arena *arena = mesh->compiler->arena;
    for (size_t i = 0; i < mesh->used.count; i++) {
        const struct sdn_used_network *used = &mesh->used.items[i];
        const bool is_of_link =
            used->is_own_address &&
            atl_text_is(sdn_compiler_link_with(mesh->compiler, &used->network), mesh->link_name);
        if (!is_of_link && atl_cidr_overlaps(network, &used->network) &&
            sdn_used_network_is_lost(used, network))
            return used->subnet != NULL ? atl_arena_format(arena, "subnet %s", used->subnet->id) : used->loss;
    }
    for (size_t i = 0; i < mesh->members.count; i++) {
        const struct sdn_wireguard_member *member = &mesh->members.items[i];
        if (member->endpoint.address.text[0] != '\0' && atl_cidr_contains(network, &member->endpoint.address))
            return atl_arena_format(arena, "the endpoint of node %s", member->name);
    }
    return NULL;
}

static void add_route(struct mesh *mesh, const struct atl_cidr *network)
{
    const char *loss = find_loss(mesh, network);
    if (loss == NULL)
        ATL_PUSH(mesh->compiler->arena, &mesh->link->routes, *network);
    else
        sdn_compiler_report(mesh->compiler, false,
                            "%s gets no route, because it would cut this node off from %s",
                            atl_cidr_to_text(network, mesh->compiler->arena), loss);
}

static void add_peer(struct mesh *mesh, const struct sdn_wireguard_member *member,
                     const Atoll__Sdn__V1__FabricPeer *given)
{
    struct atl_arena *arena = mesh->compiler->arena;
    const Atoll__Sdn__V1__FabricSettings *settings = mesh->fabric->settings;
    struct sdn_endpoint endpoint = member->endpoint;
    if (given->endpoint != NULL)
        (void)sdn_endpoint_read(given->endpoint, &endpoint); /* it has been checked */
    struct sdn_peer peer = {.name = member->name,
                            .key = member->key,
                            .endpoint = endpoint.address,
                            .port = endpoint.port,
                            .keepalive_s =
                                (uint16_t)(settings->has_persistent_keepalive ? settings->persistent_keepalive
                                                                              : DEFAULT_KEEPALIVE_S),
                            .roams = sdn_wireguard_is_external(member->settings) && member->key != NULL};
    for (size_t i = 0; i < ATL_IP_FAMILIES; i++)
        if (member->addresses[i].text[0] != '\0')
            ATL_PUSH(arena, &peer.allowed, member->addresses[i]);
    for (size_t i = 0; i < member->settings->n_allowed_ips; i++) {
        const struct atl_cidr network = sdn_wireguard_network(member->settings->allowed_ips[i]);
        ATL_PUSH(arena, &peer.allowed, network);
        if (!given->skip_route_generation)
            add_route(mesh, &network);
    }
    ATL_APPEND(arena, mesh->link->peers, mesh->link->peer_count, &mesh->link->peer_capacity, peer);
}

/* Returns why an item of `peers` does not describe the member, or NULL. */
static const char *find_mismatch(const struct mesh *mesh, const struct sdn_wireguard_member *member,
                                 const Atoll__Sdn__V1__FabricPeer *given)
{
    const struct sdn_compiler *compiler = mesh->compiler;
    if (member == NULL || member == mesh->members.own)
        return "it is not another node of the fabric";
    if (ATL_FIND(mesh->link->peers, mesh->link->peer_count, name, member->name) != NULL)
        return "the list has it twice";
    if (given->type != NULL && strcmp(given->type, member->settings->role ?: "internal") != 0)
        return "its role differs from the type";
    if (given->iface != NULL && strcmp(given->iface, mesh->link_name) != 0)
        return "iface is not the link of this node";
    if (given->node_iface != NULL &&
        strcmp(given->node_iface,
               sdn_wireguard_link(compiler->config, mesh->fabric, member->name, compiler->arena)) != 0)
        return "node_iface is not its link";
    return NULL;
}

static void add_peers(struct mesh *mesh)
{
    struct atl_arena *arena = mesh->compiler->arena;
    const Atoll__Sdn__V1__MemberSettings *own = mesh->members.own->settings;
    for (size_t i = 0; i < mesh->members.count && own->n_peers == 0; i++)
        if (&mesh->members.items[i] != mesh->members.own)
            add_peer(mesh, &mesh->members.items[i], pb_sdn_fabric_peer_new(arena));

    for (size_t i = 0; i < own->n_peers; i++) {
        const Atoll__Sdn__V1__FabricPeer *given = NULL;
        if (sdn_wireguard_read_peer(own->peers[i], arena, &given, NULL) != ATL_OK)
            continue; /* it has been checked */
        const struct sdn_wireguard_member *member =
            ATL_FIND(mesh->members.items, mesh->members.count, name, given->node);
        const char *mismatch = find_mismatch(mesh, member, given);
        if (mismatch == NULL)
            add_peer(mesh, member, given);
        else
            sdn_compiler_report(mesh->compiler, false, "peer %s is left out, because %s", given->node,
                                mismatch);
    }
}

/* The address has the prefix of the fabric, which gives the kernel its route to the other nodes. */
static void add_address(struct mesh *mesh, enum atl_ip_family family, const char *prefix)
{
    struct sdn_compiler *compiler = mesh->compiler;
    if (prefix == NULL)
        return;
    const struct atl_cidr network = sdn_wireguard_network(prefix);
    struct sdn_device_address own = {.link = mesh->link_name,
                                     .address = mesh->members.own->addresses[family],
                                     .purpose = compiler->purpose,
                                     .is_own = true};
    own.address.prefix = network.prefix;
    /* Guests depend on an address that is in place, so a later change of the host does not remove it. */
    const char *loss =
        sdn_network_has_address(compiler->facts->kernel, &own) ? NULL : find_loss(mesh, &network);
    if (own.address.text[0] == '\0')
        sdn_compiler_report(compiler, true, "%s has no free address", prefix);
    else if (loss != NULL)
        sdn_compiler_report(compiler, true, "%s would cut this node off from %s", prefix, loss);
    else
        sdn_network_add_address(&compiler->wanted.network, &own, compiler->arena);
}

static const struct sdn_device *find_underlay(const struct sdn_compiler *compiler,
                                              const struct sdn_wireguard_member *own)
{
    return sdn_network_device(compiler->facts->kernel,
                              sdn_compiler_link_with(compiler, &own->endpoint.address));
}

static void report_strangers(const struct mesh *mesh)
{
    const struct sdn_range sections = sdn_config_members(mesh->compiler->config, mesh->fabric->id);
    for (size_t i = 0; i < sections.count; i++) {
        const char *node = strchr(sections.items[i]->name, '_') + 1;
        if (ATL_FIND(mesh->members.items, mesh->members.count, name, node) == NULL)
            sdn_compiler_report(mesh->compiler, false,
                                "node %s is left out, because it is not in the cluster", node);
    }
}

/* The checks of the files do not compare a fabric with all_nodes to the nodes of another. */
static void report_port_clash(struct sdn_compiler *compiler, uint16_t port)
{
    const struct sdn_network *wanted = &compiler->wanted.network;
    if (port == SDN_VXLAN_PORT)
        sdn_compiler_report(compiler, false, "VXLAN zones need UDP port %u; choose another listen_port",
                            port);
    for (size_t i = 0; i < wanted->device_count; i++)
        if (wanted->devices[i].wireguard != NULL && wanted->devices[i].wireguard->port == port)
            sdn_compiler_report(compiler, true, "%s already uses UDP port %u; choose another listen_port",
                                wanted->devices[i].name, port);
}

void sdn_compile_wireguard(struct sdn_compiler *compiler, const Atoll__Sdn__V1__Fabric *fabric)
{
    struct atl_arena *arena = compiler->arena;
    struct mesh mesh = {.compiler = compiler,
                        .fabric = fabric,
                        .members = sdn_wireguard_members(compiler->config, compiler->facts, fabric, arena)};
    const struct sdn_wireguard_member *own = mesh.members.own;
    compiler->purpose = (struct sdn_purpose){.fabric = fabric->id};
    report_strangers(&mesh);
    if (own == NULL)
        return;
    const Atoll__Sdn__V1__FabricKey *pair = sdn_keys_in_use(compiler->facts, fabric->id);
    const struct sdn_device *underlay = find_underlay(compiler, own);
    mesh.used = sdn_used_networks_list(compiler->config, compiler->facts, arena);
    mesh.link_name = sdn_wireguard_link(compiler->config, fabric, own->name, arena);
    mesh.link = atl_arena_new(arena, struct sdn_wireguard);
    *mesh.link = (struct sdn_wireguard){.public_key = pair != NULL ? pair->public_key.data : NULL,
                                        .private_key = pair != NULL ? pair->private_key.data : NULL,
                                        .port = sdn_wireguard_port(fabric, own->settings)};

    report_port_clash(compiler, mesh.link->port);
    (void)sdn_compiler_add(compiler,
                           (struct sdn_device){.name = mesh.link_name,
                                               .kind = SDN_KIND_WIREGUARD,
                                               .owner = SDN_OWN,
                                               .wireguard = mesh.link,
                                               .mtu = (underlay != NULL ? underlay->mtu : ETHERNET_MTU) -
                                                      SDN_WIREGUARD_OVERHEAD});
    add_address(&mesh, ATL_IPV4, fabric->settings->ip_prefix);
    add_address(&mesh, ATL_IPV6, fabric->settings->ip6_prefix);
    add_peers(&mesh);
    for (size_t i = 0; i < own->settings->n_allowed_ips; i++)
        *(atl_cidr_of(own->settings->allowed_ips[i]).family == ATL_IPV4 ? &compiler->wanted.forwards_ipv4
                                                                        : &compiler->wanted.forwards_ipv6) =
            true;
}

struct sdn_tunnel sdn_compile_wireguard_tunnel(struct sdn_compiler *compiler,
                                               const Atoll__Sdn__V1__Fabric *fabric)
{
    const struct sdn_wireguard_members members =
        sdn_wireguard_members(compiler->config, compiler->facts, fabric, compiler->arena);
    struct sdn_tunnel tunnel = {.peers = atl_arena_array(compiler->arena, struct atl_cidr, members.count + 1),
                                .wrapping = SDN_WIREGUARD_OVERHEAD};
    if (members.own == NULL || address_of(members.own)->text[0] == '\0') {
        tunnel.fault = atl_arena_format(compiler->arena, "the node has no address in fabric %s", fabric->id);
        return tunnel;
    }

    for (const struct sdn_wireguard_member *member = members.items; member < members.items + members.count;
         member++)
        if (member != members.own && !sdn_wireguard_is_external(member->settings) &&
            address_of(member)->text[0] != '\0')
            tunnel.peers[tunnel.peer_count++] = *address_of(member);
    tunnel.local = *address_of(members.own);
    tunnel.underlay = sdn_compiler_link_with(compiler, &members.own->endpoint.address);
    return tunnel;
}
