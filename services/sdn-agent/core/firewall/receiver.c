/* Looks an address up among those of the sender's node and of its neighbours. */
#include "core/firewall/receiver.h"

#include <string.h>

#include "core/firewall/facts.h"
#include "core/firewall/holdings.h"

static bool is_same_address(const char *text, const struct atl_cidr *address)
{
    const struct atl_cidr other = atl_cidr_of(text);
    return strcmp(other.text, address->text) == 0;
}

static bool is_address_of_node(const struct sdn_fw_end *sender, const struct atl_cidr *address,
                               struct atl_arena *arena)
{
    const struct sdn_config *zones = sender->input->zones;
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(zones, sender->port->bridge);
    if (vnet != NULL && !sdn_zone_holds_gateways(sdn_config_zone(zones, vnet->zone)))
        return false;

    const struct atl_list own = sdn_fw_facts_values(sender->input->facts, "address", NULL, arena);
    for (size_t i = 0; i < own.count; i++)
        if (is_same_address(own.items[i], address))
            return true;
    if (vnet == NULL)
        return false;

    const struct sdn_range subnets = sdn_config_subnets(zones, vnet->zone);
    for (size_t i = 0; i < subnets.count; i++) {
        const Atoll__Sdn__V1__Subnet *subnet = (const void *)subnets.items[i]->message;
        if (is_same_address(subnet->settings->gateway, address))
            return true;
    }
    return false;
}

static const char *name_interface(const struct sdn_guest_nics *nics, const struct sdn_fw_holding *holding,
                                  struct atl_arena *arena)
{
    uint8_t mac[SDN_MAC_BYTES];
    if (!sdn_mac_from_text(holding->mac, mac))
        return NULL;
    for (size_t i = 0; i < nics->count; i++) {
        const struct sdn_guest_nic *nic = &nics->items[i];
        if (!nic->is_pending && !nic->is_template && memcmp(nic->mac, mac, sizeof mac) == 0 &&
            strcmp(nic->bridge, holding->bridge) == 0)
            return atl_arena_format(arena, "%" PRIu32 "/net%" PRIu32, nic->vmid, nic->index);
    }
    return NULL;
}

const char *sdn_fw_find_receiver(const struct sdn_fw_end *sender, const char *text,
                                 const struct sdn_reservations *reservations,
                                 const struct sdn_guest_nics *nics, struct atl_arena *arena)
{
    const struct atl_cidr address = atl_cidr_of(text);
    if (address.text[0] == '\0')
        return NULL;
    if (is_address_of_node(sender, &address, arena))
        return sender->node_name;

    const struct sdn_fw_holdings holdings =
        sdn_fw_holdings_list(sender->input->zones, reservations, nics, sender->node_name, arena);
    for (size_t i = 0; i < holdings.count; i++) {
        const struct sdn_fw_holding *holding = &holdings.items[i];
        if (holding->is_own && holding->is_near && strcmp(holding->address, address.text) == 0 &&
            strcmp(holding->bridge, sender->port->bridge) == 0)
            return name_interface(nics, holding, arena);
    }
    return NULL;
}
