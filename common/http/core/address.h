/* Client addresses, and the reverse proxies that may speak for a client. */
#ifndef ATL_HTTP_CORE_ADDRESS_H
#define ATL_HTTP_CORE_ADDRESS_H

#include "http/core/head.h"
#include "pure/base/error.h"
#include "pure/formats/ip.h"

constexpr int ATL_HTTP_PROXIES_MAX = 64;

/* All zero: no proxy is trusted. */
struct atl_http_proxies {
    struct atl_ip_network networks[ATL_HTTP_PROXIES_MAX];
    size_t count;
};

/* The number under which a client is counted. All addresses of an IPv6 /64 network are one client. */
uint64_t atl_http_address_key(const struct atl_ip *address, uint64_t seed);

/* Reads addresses and networks, separated by commas or blanks. Errors: ATL_E_INVALID, ATL_E_LIMIT. */
enum atl_code atl_http_proxies_from_text(const char *text, struct atl_http_proxies *ret_proxies,
                                         struct atl_error *err);
bool atl_http_proxies_trust(const struct atl_http_proxies *proxies, const struct atl_ip *address);

/* The client of a request that came from peer. X-Forwarded-For is read from right to left for as long as the
 * sender of an entry is trusted. An entry that is not an address ends the search. */
struct atl_ip atl_http_proxies_client(const struct atl_http_proxies *proxies, const struct atl_ip *peer,
                                      const struct atl_http_head *head);

#endif
