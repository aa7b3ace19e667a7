/* Reads and derives MAC addresses, and splits the lists that settings hold. */
#include "core/zones/address.h"

#include <string.h>

#include "pure/base/fnv.h"
#include "pure/base/number.h"
#include "pure/formats/lines.h"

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
