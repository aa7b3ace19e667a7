/* The address of a socket, for both versions of IP. */
#ifndef ATL_IO_SOCKET_ADDRESS_H
#define ATL_IO_SOCKET_ADDRESS_H

#include <netinet/in.h>
#include <string.h>

#include "pure/formats/ip.h"

struct atl_socket_address {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    };
    socklen_t size;
};

/* Returns false unless the text is an IP address without brackets. */
static inline bool atl_socket_address_from_text(const char *text, uint16_t port,
                                                struct atl_socket_address *ret_address)
{
    struct atl_ip ip;
    if (!atl_ip_from_text(text, strlen(text), &ip))
        return false;

    if (strchr(text, ':') == NULL) {
        *ret_address = (struct atl_socket_address){.v4 = {.sin_family = AF_INET, .sin_port = htons(port)},
                                                   .size = sizeof(struct sockaddr_in)};
        memcpy(&ret_address->v4.sin_addr, ip.bytes + 12, 4);
        return true;
    }
    *ret_address = (struct atl_socket_address){.v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)},
                                               .size = sizeof(struct sockaddr_in6)};
    memcpy(&ret_address->v6.sin6_addr, ip.bytes, sizeof ip.bytes);
    return true;
}

#endif
