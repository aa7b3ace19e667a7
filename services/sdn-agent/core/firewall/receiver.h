/* Finds the guest or node that gets the packets which a guest sends to an address. */
#ifndef SDN_CORE_FIREWALL_RECEIVER_H
#define SDN_CORE_FIREWALL_RECEIVER_H

#include "core/addresses/users.h"
#include "core/firewall/explain.h"

/*
 * Returns the name of the sender's node, an interface on the sender's bridge such as "100/net0", or NULL.
 * It does not search other networks, because several of them may use the address.
 */
const char *sdn_fw_find_receiver(const struct sdn_fw_end *sender, const char *text,
                                 const struct sdn_reservations *reservations,
                                 const struct sdn_guest_nics *nics, struct atl_arena *arena);

#endif
