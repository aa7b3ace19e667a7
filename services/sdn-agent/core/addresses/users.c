/* Finds who has an address or a network; see users.h. */
#include "core/addresses/users.h"

#include <string.h>

#include "pure/base/buf.h"

constexpr int USERS_NAMED = 10;

static bool is_for_others(const struct sdn_reservation *own, const struct sdn_guest_nic *nic)
{
    uint8_t mac[SDN_MAC_BYTES];
    if (own == NULL || own->state == SDN_RELEASED)
        return false;
    if (own->vmid != 0)
        return own->vmid != nic->vmid;
    return sdn_mac_from_text(own->mac, mac) && memcmp(mac, nic->mac, sizeof mac) != 0;
}

static enum sdn_static_standing standing_on_vnet(const struct sdn_config *config,
                                                 const Atoll__Sdn__V1__Vnet *vnet,
                                                 const struct atl_cidr *address)
{
    const struct sdn_range subnets = sdn_config_subnets(config, vnet->zone);
    enum sdn_static_standing standing = SDN_STATIC_OWN;
    for (size_t i = 0; i < subnets.count; i++) {
        const Atoll__Sdn__V1__Subnet *subnet = (const void *)subnets.items[i]->message;
        struct atl_cidr network;
        if (strcmp(subnet->vnet, vnet->id) != 0 || !sdn_subnet_network(subnet->id, &network))
            continue;
        standing = SDN_STATIC_OUTSIDE;
        if (!atl_cidr_contains(&network, address))
            continue;
        const struct atl_cidr gateway = atl_cidr_of(subnet->settings->gateway);
        /* In other zones, a guest may be the router. */
        return gateway.text[0] != '\0' && atl_cidr_order(&gateway, address) == 0 &&
                       sdn_zone_holds_gateways(sdn_config_zone(config, vnet->zone))
                   ? SDN_STATIC_TAKEN
                   : SDN_STATIC_OWN;
    }
    return standing;
}

enum sdn_static_standing sdn_static_standing_of(const struct sdn_config *config,
                                                const struct sdn_reservations *all,
                                                const struct sdn_guest_nic *nic,
                                                const struct atl_cidr *address)
{
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(config, nic->bridge);
    if (vnet != NULL)
        return is_for_others(sdn_reservations_find(all, vnet->zone, address), nic)
                   ? SDN_STATIC_TAKEN
                   : standing_on_vnet(config, vnet, address);
    for (size_t i = 0; i < config->files[SDN_ZONES].count; i++)
        if (is_for_others(sdn_reservations_find(all, config->files[SDN_ZONES].items[i].name, address), nic))
            return SDN_STATIC_TAKEN;
    return SDN_STATIC_OWN;
}

const char *sdn_static_own_addresses(const struct sdn_config *config, const struct sdn_reservations *all,
                                     const struct sdn_guest_nics *nics, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf list = {0};
    for (size_t i = 0; i < nics->count * ATL_IP_FAMILIES; i++) {
        const struct sdn_guest_nic *nic = &nics->items[i / ATL_IP_FAMILIES];
        const struct atl_cidr address = atl_cidr_of(nic->ip[i % ATL_IP_FAMILIES]);
        if (address.text[0] != '\0' && !nic->is_pending &&
            sdn_static_standing_of(config, all, nic, &address) == SDN_STATIC_OWN)
            atl_buf_printf(&list, "%s ", address.text);
    }
    return list.length > 0 ? atl_arena_strdup(arena, list.data) : NULL;
}

const char *sdn_network_users(const struct sdn_reservations *all, const char *zone,
                              const struct atl_cidr *network, struct atl_arena *arena)
{
    const struct sdn_reservation_range range = sdn_reservations_within(all, zone, network);
    ATL_BUF_AT_EXIT struct atl_buf list = {0};
    size_t count = 0;
    for (size_t i = 0; i < range.count; i++) {
        const struct sdn_reservation *own = &range.items[i];
        if (own->vmid != 0 && own->state != SDN_RELEASED && count++ < USERS_NAMED)
            atl_buf_printf(&list, "%sguest %" PRIu32 " (%s)", count > 1 ? ", " : "", own->vmid,
                           own->address.text);
    }
    return count > 0 ? atl_arena_format(arena, "%s%s", list.data, count > USERS_NAMED ? " and more" : "")
                     : NULL;
}

const char *sdn_network_routed_twin(const struct sdn_config *config, const char *node,
                                    const struct atl_cidr *network)
{
    for (size_t i = 0; i < config->files[SDN_SUBNETS].count; i++) {
        const Atoll__Sdn__V1__Subnet *subnet = sdn_config_at(config, SDN_SUBNETS, i);
        const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(config, subnet->vnet);
        const Atoll__Sdn__V1__Zone *zone = vnet != NULL ? sdn_config_zone(config, vnet->zone) : NULL;
        struct atl_cidr other;
        if (zone != NULL && sdn_zone_has_node(zone, node) && sdn_zone_holds_gateways(zone) &&
            !sdn_zone_has_vrf(config, zone) && subnet->settings->gateway != NULL &&
            sdn_subnet_network(subnet->id, &other) && atl_cidr_overlaps(network, &other))
            return subnet->id;
    }
    return NULL;
}
