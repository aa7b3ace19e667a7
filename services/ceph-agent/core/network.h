/* Chooses the addresses of Ceph's daemons. */
#ifndef CEPH_CORE_NETWORK_H
#define CEPH_CORE_NETWORK_H

#include "atoll/ceph/v1/job.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

/*
 * True if the address is in one of the listed networks. Their host bits are ignored, and `address` may have a
 * prefix length.
 */
bool ceph_network_has(const char *networks, const char *address);

/*
 * Chooses the host's address for a monitor: `wanted`, else its only address in `networks`, else its address
 * in ceph_default_network(). `wanted` and `networks` may be NULL. Errors: ATL_E_INVALID.
 */
enum atl_code ceph_choose_address(const Atoll__Ceph__V1__Host *host, const char *networks, const char *wanted,
                                  struct atl_arena *arena, const char **ret_address, struct atl_error *err);
/* Returns the network in which the host has its cluster address, else its only network, else NULL. */
const char *ceph_default_network(const Atoll__Ceph__V1__Host *host);

#endif
