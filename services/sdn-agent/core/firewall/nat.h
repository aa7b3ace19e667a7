/*
 * Guests behind NAT. Other nodes see the trusted address of the guest's node, so that node first applies
 * their rules to the guest's own address.
 */
#ifndef SDN_CORE_FIREWALL_NAT_H
#define SDN_CORE_FIREWALL_NAT_H

#include "core/firewall/chain.h"
#include "pure/access/acl.h"

/* Returns the networks that the node translates, with those of its private bridges; or NULL if it has none.
 */
struct sdn_fw_set *sdn_fw_nat_sources(const struct sdn_fw_input *input, struct atl_arena *arena);

/* Returns the addresses at which guests reach the peer. They are missing if it filters nothing. */
struct atl_list sdn_fw_nat_targets(const struct sdn_fw_input *input, const struct sdn_fw_peer *peer,
                                   struct atl_arena *arena);

/* Returns the chain for the packets that the node routes to those addresses. */
struct sdn_fw_chain sdn_fw_nat_chain(struct sdn_fw_context *context, const struct sdn_fw_peer *peer,
                                     struct sdn_fw_set *sources);

/* Returns the address that the node gives a packet that it routes, or NULL if the source stays. */
const char *sdn_fw_nat_translate(const struct sdn_fw_input *input, const char *source, const char *dest,
                                 struct atl_arena *arena);

#endif
