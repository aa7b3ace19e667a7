/* Follows addresses from one holder to the next; see handover.h. */
#include "core/addresses/handover.h"

#include <string.h>

constexpr int ICMP6 = 58;
constexpr int ADVERTISEMENT_BYTES = 32;
constexpr int IPV6_BYTES = 16;

static bool read_holder(const struct sdn_reservation *own, uint8_t ret_mac[SDN_MAC_BYTES])
{
    return own != NULL && sdn_reservation_is_usable(own) && sdn_mac_from_text(own->mac, ret_mac);
}

void sdn_former_holders_add(struct sdn_former_holders *holders, const struct sdn_reservations *before,
                            const struct sdn_reservations *after)
{
    for (size_t i = 0; i < before->count; i++) {
        const struct sdn_reservation *own = &before->items[i];
        struct sdn_former_holder former = {.address = own->address};
        uint8_t mac[SDN_MAC_BYTES];
        if (!read_holder(own, former.mac) || !atl_copy(former.zone, sizeof former.zone, own->zone))
            continue;
        if (read_holder(sdn_reservations_find(after, own->zone, &own->address), mac) &&
            memcmp(mac, former.mac, sizeof mac) == 0)
            continue;
        holders->items[holders->next] = former;
        holders->next = (holders->next + 1) % SDN_FORMER_HOLDERS;
    }
}

const struct sdn_reservation *sdn_former_holders_take(struct sdn_former_holders *holders,
                                                      const struct sdn_reservations *all)
{
    for (size_t i = 0; i < SDN_FORMER_HOLDERS; i++) {
        struct sdn_former_holder *former = &holders->items[i];
        const struct sdn_reservation *own =
            former->zone[0] != '\0' ? sdn_reservations_find(all, former->zone, &former->address) : NULL;
        uint8_t mac[SDN_MAC_BYTES];
        if (!read_holder(own, mac))
            continue;
        former->zone[0] = '\0';
        if (memcmp(mac, former->mac, sizeof mac) != 0)
            return own;
    }
    return NULL;
}

static uint8_t *put_bytes(uint8_t *at, const void *bytes, size_t size)
{
    memcpy(at, bytes, size);
    return at + size;
}

static uint8_t *put_arp(uint8_t *at, const uint8_t *address, const uint8_t *mac)
{
    static const uint8_t request[] = {0x08, 0x06, 0, 1, 0x08, 0x00, SDN_MAC_BYTES, 4, 0, 1};
    at = put_bytes(at, request, sizeof request);
    at = put_bytes(put_bytes(at, mac, SDN_MAC_BYTES), address, 4);
    return put_bytes(at + SDN_MAC_BYTES, address, 4);
}

/* It goes to all nodes of the link, and overrides their entries. */
static uint8_t *put_advertisement(uint8_t *at, const uint8_t *address, const uint8_t *mac)
{
    static const uint8_t header[] = {0x86, 0xdd, 0x60, 0, 0, 0, 0, ADVERTISEMENT_BYTES, ICMP6, 255};
    static const uint8_t all_nodes[IPV6_BYTES] = {0xff, 0x02, [IPV6_BYTES - 1] = 1};
    static const uint8_t advertisement[] = {136, 0, 0, 0, 0x20, 0, 0, 0};
    static const uint8_t option[] = {2, 1};
    uint8_t *addresses = put_bytes(at, header, sizeof header);
    uint8_t *message = put_bytes(put_bytes(addresses, address, IPV6_BYTES), all_nodes, IPV6_BYTES);
    at = put_bytes(put_bytes(message, advertisement, sizeof advertisement), address, IPV6_BYTES);
    at = put_bytes(put_bytes(at, option, sizeof option), mac, SDN_MAC_BYTES);

    uint32_t sum = ADVERTISEMENT_BYTES + ICMP6;
    for (const uint8_t *word = addresses; word < at; word += 2)
        sum += (uint32_t)word[0] << 8 | word[1];
    while (sum > UINT16_MAX)
        sum = (sum & UINT16_MAX) + (sum >> 16);
    message[2] = (uint8_t)(~sum >> 8);
    message[3] = (uint8_t)~sum;
    return at;
}

size_t sdn_announcement_write(const struct sdn_reservation *own, const uint8_t sender[SDN_MAC_BYTES],
                              uint8_t ret_frame[SDN_ANNOUNCEMENT_MAX])
{
    static const uint8_t receivers[ATL_IP_FAMILIES][SDN_MAC_BYTES] = {{0xff, 0xff, 0xff, 0xff, 0xff, 0xff},
                                                                      {0x33, 0x33, 0, 0, 0, 1}};
    const enum atl_ip_family family = own->address.family;
    uint8_t mac[SDN_MAC_BYTES];
    const bool has_holder = read_holder(own, mac);
    atl_assert(has_holder);
    memset(ret_frame, 0, SDN_ANNOUNCEMENT_MAX);
    uint8_t *at = put_bytes(put_bytes(ret_frame, receivers[family], SDN_MAC_BYTES), sender, SDN_MAC_BYTES);
    at = (family == ATL_IPV4 ? put_arp : put_advertisement)(at, atl_cidr_bytes(&own->address), mac);
    return (size_t)(at - ret_frame);
}
