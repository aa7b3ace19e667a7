/* MAC addresses, and the lists that settings hold. */
#ifndef SDN_CORE_ZONES_ADDRESS_H
#define SDN_CORE_ZONES_ADDRESS_H

#include "core/interfaces.h"

constexpr int SDN_MAC_BYTES = 6;

/* Reads six pairs of hexadecimal digits with colons. More text may follow them. */
bool sdn_mac_from_text(const char *text, uint8_t ret_mac[SDN_MAC_BYTES]);
const char *sdn_mac_to_text(const uint8_t mac[SDN_MAC_BYTES], struct atl_arena *arena);

/*
 * Derives a fixed address for a bridge. The bridge would otherwise take the lowest address of its ports,
 * which changes as guests come and go. If `node` is NULL, all nodes get the same address.
 */
void sdn_mac_derive(const char *node, const char *name, uint8_t ret_mac[SDN_MAC_BYTES]);

/* Commas, semicolons or blanks separate the items of a list. The list may be NULL. */
bool sdn_list_has(const char *list, const char *item);
/* Returns the items, followed by NULL. */
const char *const *sdn_list_split(const char *list, struct atl_arena *arena);

#endif
