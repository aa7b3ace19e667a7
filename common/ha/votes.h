/* Judges whether the votes of a cluster allow a failover. Pure. */
#ifndef ATL_HA_VOTES_H
#define ATL_HA_VOTES_H

#include "atoll/cluster/v1/cluster.pb-c.h"

/*
 * Returns true if the nodes and the witness are configured with exactly two votes. Such a cluster loses its
 * quorum with either node, so no guest can fail over, and a watchdog would only reset the healthy node.
 */
bool atl_ha_has_two_votes(const Atoll__Cluster__V1__GetStatusReply *status);

#endif
