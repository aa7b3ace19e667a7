/* Finds the node's address in a network; see address.h. */
#include "stream/address.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <string.h>

static bool read_interface_address(const struct sockaddr *address, struct atl_ip *ret_ip)
{
    if (address == NULL || (address->sa_family != AF_INET && address->sa_family != AF_INET6))
        return false;
    if (address->sa_family == AF_INET)
        *ret_ip =
            atl_ip_from_v4((const uint8_t *)&((const struct sockaddr_in *)(const void *)address)->sin_addr);
    else
        memcpy(ret_ip->bytes, &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr,
               sizeof ret_ip->bytes);
    return true;
}

enum atl_code atl_stream_address_in(const char *network, char ret_address[ATL_IP_TEXT_MAX],
                                    struct atl_error *err)
{
    struct atl_ip_network wanted;
    struct atl_ip ip;
    struct ifaddrs *list = NULL;
    bool is_found = false;
    if (!atl_ip_network_from_text(network, strlen(network), &wanted))
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a network", network);
    if (getifaddrs(&list) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot list the node's addresses: %s", strerror(errno));
    for (const struct ifaddrs *at = list; at != NULL && !is_found; at = at->ifa_next)
        is_found = read_interface_address(at->ifa_addr, &ip) && atl_ip_network_has(&wanted, &ip);
    freeifaddrs(list);
    if (!is_found)
        return atl_fail(err, ATL_E_INVALID, NULL, "the target has no address in '%s'", network);
    atl_ip_to_text(&ip, ret_address);
    return ATL_OK;
}
