/* Chooses the addresses of Ceph's daemons. */
#ifndef CEPH_CORE_NETWORK_H
#define CEPH_CORE_NETWORK_H

#include "atoll/ceph/v1/job.pb-c.h"
#include "pure/arena.h"
#include "pure/error.h"

/* `networks` is a list. Host bits do not count, and `address` may have a prefix. */
bool ceph_network_has(const char *networks, const char *address);

/*
 * Returns the host's address for a monitor: `wanted`, its only one in `networks`, or that of the cluster.
 * Both may be NULL. Errors: ATL_E_INVALID.
 */
ATL_MUST_CHECK enum atl_code ceph_choose_address(const Atoll__Ceph__V1__Host *host, const char *networks,
                                                 const char *wanted, struct atl_arena *arena,
                                                 const char **ret_address, struct atl_error *err);
/* Returns the network of the host's address for the cluster, or its only network, or NULL. */
const char *ceph_default_network(const Atoll__Ceph__V1__Host *host);

#endif
