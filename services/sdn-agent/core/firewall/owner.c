/* Chooses the label of an interface; see owner.h. */
#include "core/firewall/owner.h"

#include "core/zones/address.h"
#include "pure/base/fnv.h"

constexpr int LANE_BITS = 32;

bool sdn_fw_owner_of(const struct sdn_port *port, struct sdn_fw_owner *ret_owner)
{
    uint8_t mac[SDN_MAC_BYTES];
    if (!port->has_firewall || !sdn_mac_from_text(port->mac, mac))
        return false;
    uint64_t hash = atl_fnv64(ATL_FNV64_INIT, mac, sizeof mac);
    hash ^= hash >> 32;
    for (size_t i = 0; i < SDN_FW_OWNER_BITS; i++, hash /= LANE_BITS)
        ret_owner->bits[i] = (uint8_t)(i * LANE_BITS + hash % LANE_BITS);
    return true;
}
