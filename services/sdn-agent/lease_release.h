/* Frees the leases of deleted guests on the bridges that have Atoll's DHCP server. */
#ifndef SDN_LEASE_RELEASE_H
#define SDN_LEASE_RELEASE_H

#include "core/plan.h"
#include "core/ports/port.h"

struct sdn;

/*
 * Compares the ports of this node's guests with those of the last call. The tree must be complete. A lease
 * that this misses, for example during a restart of the agent, expires as usual.
 */
void sdn_release_leases(struct sdn *sdn, const struct sdn_bridge_configs *bridges,
                        const struct sdn_ports *ports, const struct sdn_links *links);

#endif
