/* The messages of a DHCPv6 client that asks for one address (RFC 8415). Pure. */
#ifndef COMPUTE_CORE_CT_DHCP6_H
#define COMPUTE_CORE_CT_DHCP6_H

#include "pure/base/buf.h"

enum compute_dhcp6_type { COMPUTE_DHCP6_SOLICIT = 1, COMPUTE_DHCP6_REQUEST = 3, COMPUTE_DHCP6_RENEW = 5 };

constexpr int COMPUTE_DHCP6_DUID_MAX = 130;

struct compute_dhcp6_lease {
    uint8_t server[COMPUTE_DHCP6_DUID_MAX];
    size_t server_size;
    uint8_t address[16];
    uint32_t preferred_s, valid_s; /* UINT32_MAX: no end */
    uint32_t renew_s;              /* at least 1 */
};

/* One message of the client, and its repetitions. */
struct compute_dhcp6_exchange {
    enum compute_dhcp6_type type;
    uint8_t id[3];                    /* random */
    uint8_t mac[6];                   /* identifies the client */
    struct compute_dhcp6_lease lease; /* from the exchange before; SOLICIT ignores it */
};

/* Appends the message. elapsed_ms: the time since the exchange began. */
void compute_dhcp6_write(const struct compute_dhcp6_exchange *exchange, uint64_t elapsed_ms,
                         struct atl_buf *out);

/* Returns false unless the packet answers this exchange and has a usable address. */
bool compute_dhcp6_read(const struct compute_dhcp6_exchange *exchange, const uint8_t *packet, size_t size,
                        struct compute_dhcp6_lease *ret_lease);

#endif
