/* IP addresses and networks of both versions. */
#ifndef ATL_PURE_IP_H
#define ATL_PURE_IP_H

#include "pure/base.h"

enum { ATL_IP_TEXT_MAX = 46 }; /* with the final NUL */

struct atl_ip {
    uint8_t bytes[16]; /* IPv6; IPv4 is mapped to ::ffff:a.b.c.d */
};

struct atl_ip_network {
    struct atl_ip address;
    unsigned int bits; /* of the 128, so 120 for an IPv4 network with /24 */
};

struct atl_ip atl_ip_from_v4(const uint8_t bytes[4]);
bool atl_ip_is_v4(const struct atl_ip *address);

bool atl_ip_from_text(const char *text, size_t length, struct atl_ip *ret_address);
void atl_ip_to_text(const struct atl_ip *address, char ret_text[ATL_IP_TEXT_MAX]);
bool atl_ip_is_valid(const char *text);

/* Reads "10.0.0.0/24" or "fd00::/64". An address without a prefix is a network with one address. */
bool atl_ip_network_from_text(const char *text, size_t length, struct atl_ip_network *ret_network);
/* A short IPv6 prefix, such as ::/0, also covers the mapped IPv4 addresses. */
bool atl_ip_network_covers(const struct atl_ip_network *network, const struct atl_ip *address);
/* Also requires the same version. */
bool atl_ip_network_has(const struct atl_ip_network *network, const struct atl_ip *address);

#endif
