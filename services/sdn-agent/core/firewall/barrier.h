/*
 * The barrier between zones. A node routes no new connection between a simple zone and another simple or EVPN
 * zone, unless a `forward` rule of the node or the cluster accepts it. No switch of the firewall affects
 * that.
 */
#ifndef SDN_CORE_FIREWALL_BARRIER_H
#define SDN_CORE_FIREWALL_BARRIER_H

#include "core/firewall/chain.h"

/* True if the barrier lies between the two bridges. */
bool sdn_fw_barrier_separates(const struct sdn_fw_input *input, const char *from, const char *to);
/* Returns the chain that decides on the packets at the barrier. `node` is the file of the node. */
struct sdn_fw_chain sdn_fw_barrier_chain(struct sdn_fw_context *context, const struct atl_fw_file *node);

extern const char sdn_fw_barrier_removal[];
/* Returns the commands that create the table atoll_zones, or NULL if the node has no zones to separate. */
const char *sdn_fw_barrier_text(struct sdn_fw_context *context, const struct atl_fw_file *node);

#endif
