/* Arithmetic on addresses, and the lists that settings hold; see address.h. */
#include "core/zones/address.h"

#include <arpa/inet.h>
#include <string.h>

#include "pure/fnv.h"
#include "pure/lines.h"
#include "pure/number.h"

struct sdn_address sdn_address_of(const char *text)
{
    struct sdn_address address = {0};
    if (text == NULL || sdn_address_parse(text, NULL, &address, NULL) != ATL_OK)
        return (struct sdn_address){0};
    return address;
}

static size_t size_of(const struct sdn_address *address)
{
    return address->family == SDN_INET ? 4 : 16;
}

int sdn_address_order(const struct sdn_address *left, const struct sdn_address *right)
{
    if (left->family != right->family)
        return left->family < right->family ? -1 : 1;
    return memcmp(left->bytes, right->bytes, size_of(left));
}

/* The bits of byte i that belong to the prefix. */
static uint8_t mask_of(const struct sdn_address *network, size_t i)
{
    size_t bits = network->prefix > 8 * i ? network->prefix - 8 * i : 0;
    return bits >= 8 ? 0xff : (uint8_t)(0xff00U >> bits);
}

bool sdn_networks_overlap(const struct sdn_address *one, const struct sdn_address *other)
{
    return sdn_network_contains(one, other) || sdn_network_contains(other, one);
}

bool sdn_network_contains(const struct sdn_address *network, const struct sdn_address *address)
{
    if (network->family != address->family)
        return false;
    for (size_t i = 0; i < size_of(network); i++)
        if (((network->bytes[i] ^ address->bytes[i]) & mask_of(network, i)) != 0)
            return false;
    return true;
}

static struct sdn_address end_of(const struct sdn_address *network, bool is_last, uint8_t offset)
{
    struct sdn_address address = *network;
    for (size_t i = 0; i < size_of(network); i++)
        address.bytes[i] = is_last ? (uint8_t)(address.bytes[i] | ~mask_of(network, i))
                                   : (uint8_t)(address.bytes[i] & mask_of(network, i));
    address.bytes[size_of(network) - 1] ^= offset;
    const char *text = inet_ntop(network->family == SDN_INET ? AF_INET : AF_INET6, address.bytes,
                                 address.text, sizeof address.text);
    atl_assert(text != NULL);
    return address;
}

struct sdn_address sdn_network_first(const struct sdn_address *network, uint8_t offset)
{
    return end_of(network, false, offset);
}

struct sdn_address sdn_network_last(const struct sdn_address *network, uint8_t offset)
{
    return end_of(network, true, offset);
}

const char *sdn_address_cidr(const struct sdn_address *address, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%u", address->text, address->prefix);
}

bool sdn_mac_from_text(const char *text, uint8_t ret_mac[SDN_MAC_BYTES])
{
    uint8_t mac[SDN_MAC_BYTES] = {0};
    for (size_t i = 0; i < SDN_MAC_BYTES; i++, text += 3) {
        int high = atl_hex_value(text[0]);
        int low = high < 0 ? -1 : atl_hex_value(text[1]);
        if (low < 0 || (i + 1 < SDN_MAC_BYTES && text[2] != ':'))
            return false;
        mac[i] = (uint8_t)(high * 16 + low);
    }
    memcpy(ret_mac, mac, sizeof mac);
    return true;
}

void sdn_mac_derive(const char *node, const char *name, uint8_t ret_mac[SDN_MAC_BYTES])
{
    const uint64_t seed = node != NULL ? atl_fnv64(ATL_FNV64_INIT, node, strlen(node) + 1) : ATL_FNV64_INIT;
    const uint64_t hash = atl_fnv64_text(seed, name);
    ret_mac[0] = 0x02; /* locally administered, unicast */
    for (size_t i = 1; i < SDN_MAC_BYTES; i++)
        ret_mac[i] = (uint8_t)(hash >> (8 * (i - 1)));
}

const char *sdn_mac_to_text(const uint8_t mac[SDN_MAC_BYTES], struct atl_arena *arena)
{
    return atl_arena_format(arena, "%02X:%02X:%02X:%02X:%02X:%02X", mac[0], mac[1], mac[2], mac[3], mac[4],
                            mac[5]);
}

bool sdn_list_has(const char *list, const char *item)
{
    static const char separators[] = ",; \t";
    for (const char *at = list; at != NULL && *at != '\0'; at += strspn(at, separators)) {
        size_t length = strcspn(at, separators);
        if (length == strlen(item) && strncmp(at, item, length) == 0)
            return true;
        at += length;
    }
    return false;
}

const char *const *sdn_list_split(const char *list, struct atl_arena *arena)
{
    char *at = atl_arena_strdup(arena, list ?: "");
    const char **items = atl_arena_array(arena, const char *, strlen(at) / 2 + 2);
    size_t count = 0;
    for (const char *item; (item = atl_text_item(&at, ",;")) != NULL;)
        items[count++] = item;
    return items;
}
