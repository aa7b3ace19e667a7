/* Sorted lists of addresses and ports. */
#ifndef SDN_CORE_FIREWALL_RANGES_H
#define SDN_CORE_FIREWALL_RANGES_H

#include "core/interfaces.h"
#include "pure/base/buf.h"

/* Starts zeroed. */
struct sdn_fw_ranges {
    struct atl_ip_range *items;
    size_t count;
    size_t capacity;
};

void sdn_fw_ranges_add(struct sdn_fw_ranges *ranges, const struct atl_ip_range *range,
                       struct atl_arena *arena);
/* Sorts and merges the ranges, and cuts out the excluded ones. The innermost range decides. */
void sdn_fw_ranges_settle(struct sdn_fw_ranges *ranges, struct atl_arena *arena);
/* The ranges must be settled. */
bool sdn_fw_ranges_have(const struct sdn_fw_ranges *ranges, atl_ip_number number);

void sdn_fw_address_write(enum atl_ip_family family, atl_ip_number address, struct atl_buf *out);

#endif
