/* Arithmetic on addresses, and the lists that settings hold. */
#ifndef SDN_CORE_ZONES_ADDRESS_H
#define SDN_CORE_ZONES_ADDRESS_H

#include "core/interfaces.h"

enum { SDN_MAC_BYTES = 6 };

/* Parses a text that was validated before. Any other text, and NULL, gives an address with an empty text. */
struct sdn_address sdn_address_of(const char *text);
/* Orders by family, then by value. It ignores the prefix. */
int sdn_address_order(const struct sdn_address *left, const struct sdn_address *right);
bool sdn_network_contains(const struct sdn_address *network, const struct sdn_address *address);
bool sdn_networks_overlap(const struct sdn_address *one, const struct sdn_address *other);
/* The first address of the network plus `offset`, or its last address minus `offset`. Both keep the prefix.
 */
struct sdn_address sdn_network_first(const struct sdn_address *network, uint8_t offset);
struct sdn_address sdn_network_last(const struct sdn_address *network, uint8_t offset);
/* "10.0.0.1/24" */
const char *sdn_address_cidr(const struct sdn_address *address, struct atl_arena *arena);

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
