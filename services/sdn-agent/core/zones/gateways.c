/* Compares subnets with the networks that the node uses; see gateways.h. */
#include "core/zones/gateways.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/formats/lines.h"

/* VPN clients replace the default route by a few wide ones. */
constexpr int DEFAULT_PREFIX_MAX = 7;

static void add_used(struct sdn_used_networks *used, struct sdn_used_network item, struct atl_arena *arena)
{
    if (item.network.text[0] == '\0')
        return;
    ATL_PUSH(arena, used, item);
}

static bool is_of_host(const struct sdn_network *kernel, const struct sdn_device_address *address)
{
    const struct sdn_device *device = sdn_network_device(kernel, address->link);
    const struct sdn_device *master = device != NULL ? sdn_network_device(kernel, device->master) : NULL;
    return device != NULL &&
           (device->owner != SDN_OWN || device->kind == SDN_KIND_DUMMY || device->wireguard != NULL) &&
           (master == NULL || master->kind != SDN_KIND_VRF);
}

static void add_kernel(struct sdn_used_networks *used, const struct sdn_network *kernel,
                       struct atl_arena *arena)
{
    for (size_t i = 0; i < kernel->address_count; i++) {
        const struct sdn_device_address *own = &kernel->addresses[i];
        if (!is_of_host(kernel, own))
            continue;
        const char *loss = atl_arena_format(arena, "the network of %s (%s)", own->link,
                                            atl_cidr_to_text(&own->address, arena));
        add_used(used,
                 (struct sdn_used_network){.network = own->address, .loss = loss, .is_own_address = true},
                 arena);
    }
    for (size_t i = 0; i < kernel->route_count; i++) {
        const struct sdn_route *route = &kernel->routes[i];
        const char *loss = atl_arena_format(arena, "its router %s", route->router.text);
        add_used(used, (struct sdn_used_network){.network = route->router, .loss = loss}, arena);
        if (route->network.prefix <= DEFAULT_PREFIX_MAX)
            continue;
        loss = atl_arena_format(arena, "its route to %s", atl_cidr_to_text(&route->network, arena));
        add_used(used, (struct sdn_used_network){.network = route->network, .loss = loss, .is_route = true},
                 arena);
    }
}

static void add_name_servers(struct sdn_used_networks *used, const char *resolver, struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, resolver ?: "");
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *key = atl_text_item(&line, "");
        if (key == NULL || strcmp(key, "nameserver") != 0)
            continue;
        const struct atl_cidr address = atl_cidr_of(atl_text_item(&line, ""));
        const char *loss = atl_arena_format(arena, "its name server %s", address.text);
        add_used(used, (struct sdn_used_network){.network = address, .loss = loss, .may_be_meant = true},
                 arena);
    }
}

const Atoll__Sdn__V1__Zone *sdn_gateway_zone(const struct sdn_config *config,
                                             const Atoll__Sdn__V1__Subnet *subnet, const char *node)
{
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(config, subnet->vnet);
    const Atoll__Sdn__V1__Zone *zone = vnet != NULL ? sdn_config_zone(config, vnet->zone) : NULL;
    const bool is_routed = zone != NULL && subnet->settings->gateway != NULL &&
                           sdn_zone_has_node(zone, node) && sdn_zone_holds_gateways(zone) &&
                           !sdn_zone_is(zone, "evpn");
    return is_routed ? zone : NULL;
}

struct sdn_used_networks sdn_used_networks_list(const struct sdn_config *config,
                                                const struct sdn_node_facts *facts, struct atl_arena *arena)
{
    struct sdn_used_networks used = {0};
    for (size_t i = 0; i < facts->node_count; i++) {
        const struct sdn_cluster_node *node = &facts->nodes[i];
        const char *loss = atl_arena_format(arena, "node %s at %s", node->name, node->address);
        add_used(&used, (struct sdn_used_network){.network = atl_cidr_of(node->address), .loss = loss},
                 arena);
    }
    add_kernel(&used, facts->kernel, arena);
    add_name_servers(&used, facts->resolver, arena);
    for (size_t i = 0; i < config->files[SDN_SUBNETS].count; i++) {
        struct sdn_used_network item = {.subnet = sdn_config_at(config, SDN_SUBNETS, i)};
        item.zone = sdn_gateway_zone(config, item.subnet, facts->node);
        if (item.zone != NULL && sdn_subnet_network(item.subnet->id, &item.network))
            add_used(&used, item, arena);
    }
    return used;
}

static const struct sdn_used_network *find_subnet(const struct sdn_used_networks *used,
                                                  const Atoll__Sdn__V1__Subnet *subnet)
{
    for (size_t i = 0; i < used->count; i++)
        if (used->items[i].subnet == subnet)
            return &used->items[i];
    return NULL;
}

/* Returns a gateway that lies outside its subnet, unless the node has that address anyway. */
static struct atl_cidr find_outside_gateway(const struct sdn_used_networks *used,
                                            const struct sdn_used_network *own)
{
    const struct atl_cidr gateway = atl_cidr_of(own->subnet->settings->gateway);
    if (!sdn_subnet_is_routed_host(&own->network, gateway.text))
        return (struct atl_cidr){0};
    for (const struct sdn_used_network *other = used->items; other < used->items + used->count; other++) {
        const bool is_gateway = other->subnet != NULL && atl_cidr_contains(&other->network, &gateway) &&
                                strcmp(atl_cidr_of(other->subnet->settings->gateway).text, gateway.text) == 0;
        if (is_gateway || (other->is_own_address && strcmp(other->network.text, gateway.text) == 0))
            return (struct atl_cidr){0};
    }
    return gateway;
}

bool sdn_used_network_is_lost(const struct sdn_used_network *used, const struct atl_cidr *taken)
{
    return !used->may_be_meant && (!used->is_route || used->network.prefix >= taken->prefix);
}

struct sdn_gateway_conflict sdn_gateway_find_conflict(const struct sdn_used_networks *used,
                                                      const Atoll__Sdn__V1__Subnet *subnet,
                                                      bool yields_to_all, struct atl_arena *arena)
{
    struct sdn_gateway_conflict conflict = {0};
    const struct sdn_used_network *own = find_subnet(used, subnet);
    if (own == NULL)
        return conflict;
    const struct atl_cidr outside = find_outside_gateway(used, own);
    const struct sdn_used_network *end = yields_to_all ? used->items + used->count : own;
    for (const struct sdn_used_network *other = used->items; other < end && !conflict.is_certain; other++) {
        /* The check of the configuration covers the subnets of one zone. */
        const bool overlaps = other->zone != own->zone && atl_cidr_overlaps(&own->network, &other->network);
        if (!overlaps && (outside.text[0] == '\0' || !atl_cidr_overlaps(&outside, &other->network)))
            continue;
        conflict.is_certain = sdn_used_network_is_lost(other, &own->network);
        conflict.text = atl_arena_format(arena, "the gateway %s/%u would cut this node off from %s%s",
                                         subnet->settings->gateway, own->network.prefix,
                                         other->subnet != NULL ? "subnet " : "",
                                         other->subnet != NULL ? other->subnet->id : other->loss);
    }
    return conflict;
}
