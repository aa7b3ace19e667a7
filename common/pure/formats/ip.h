/* IP addresses and networks of both versions. */
#ifndef ATL_PURE_IP_H
#define ATL_PURE_IP_H

#include "pure/base/arena.h"

constexpr int ATL_IP_TEXT_MAX = 46; /* with the final NUL */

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

/* --- for the kernel and its firewall, where ::ffff:10.0.0.1 is not 10.0.0.1 --- */

enum atl_ip_family { ATL_IPV4, ATL_IPV6, ATL_IP_FAMILIES };

/* An address with a prefix, as an interface or a route has it. All zero is no address; its text is empty. */
struct atl_cidr {
    enum atl_ip_family family;
    struct atl_ip ip;
    uint8_t prefix;             /* in bits of the family */
    char text[ATL_IP_TEXT_MAX]; /* without the prefix */
};

/* The address in network order: 4 or 16 bytes. */
const uint8_t *atl_cidr_bytes(const struct atl_cidr *address);
size_t atl_cidr_size(const struct atl_cidr *address);

/* Takes 4 or 16 bytes, and gives the longest prefix. Any other size gives no address. */
struct atl_cidr atl_cidr_from_bytes(const void *bytes, size_t size);
/* Reads "10.0.0.1/24". Without a slash, netmask (may be NULL) gives the prefix as "24" or "255.255.255.0". */
bool atl_cidr_from_text(const char *text, const char *netmask, struct atl_cidr *ret_address);
/* The same for a text that was validated before. Any other text, and NULL, gives no address. */
struct atl_cidr atl_cidr_of(const char *text);
/* Returns "10.0.0.1/24". */
const char *atl_cidr_to_text(const struct atl_cidr *address, struct atl_arena *arena);

/* Orders by family, then by value. It ignores the prefix. */
int atl_cidr_order(const struct atl_cidr *left, const struct atl_cidr *right);
bool atl_cidr_contains(const struct atl_cidr *network, const struct atl_cidr *address);
bool atl_cidr_overlaps(const struct atl_cidr *one, const struct atl_cidr *other);

/* These keep the prefix: the network's first address plus `offset`, and its last address minus `offset`. */
struct atl_cidr atl_cidr_first(const struct atl_cidr *network, uint8_t offset);
struct atl_cidr atl_cidr_last(const struct atl_cidr *network, uint8_t offset);
/* Returns the following address. After the last one of the family comes the first. */
struct atl_cidr atl_cidr_next(const struct atl_cidr *address);

__extension__ typedef unsigned __int128 atl_ip_number;

struct atl_ip_range {
    atl_ip_number first;
    atl_ip_number last;
    enum atl_ip_family family;
    bool is_excluded; /* in a list: it is a hole in the ranges around it */
};

/* Reads an address, a network or FIRST-LAST. It ignores the host bits of a network. */
bool atl_ip_range_from_text(const char *text, struct atl_ip_range *ret_range);

#endif
