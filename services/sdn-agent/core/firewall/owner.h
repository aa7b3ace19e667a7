/*
 * Tells whose connection an entry of the kernel's table is. Each packet of a filtered interface adds a few
 * bits to the label of its connection. They are a hash of the MAC address, so both ends fit into one label.
 */
#ifndef SDN_CORE_FIREWALL_OWNER_H
#define SDN_CORE_FIREWALL_OWNER_H

#include "core/ports/port.h"

constexpr int SDN_FW_OWNER_BITS = 4;

struct sdn_fw_owner {
    uint8_t bits[SDN_FW_OWNER_BITS]; /* their numbers, below 128 */
};

/* Returns false if the port is not filtered or has no MAC address. */
bool sdn_fw_owner_of(const struct sdn_port *port, struct sdn_fw_owner *ret_owner);

#endif
