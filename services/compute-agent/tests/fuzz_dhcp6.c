/* Reads any packet as the answer of a DHCPv6 server. An accepted lease must be usable. */
#include "core/ct/dhcp6.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct compute_dhcp6_exchange exchange = {.type = COMPUTE_DHCP6_RENEW, .id = {1, 2, 3}};
    ATL_BUF_AT_EXIT struct atl_buf message = {0};
    if (!compute_dhcp6_read(&exchange, data, size, &exchange.lease))
        return 0;
    atl_assert(exchange.lease.renew_s > 0 && exchange.lease.renew_s <= exchange.lease.valid_s);
    compute_dhcp6_write(&exchange, size, &message);
    return 0;
}
