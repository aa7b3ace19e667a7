/* Describes the network interfaces of a guest for sdn-agent, which owns their ports. */
#ifndef COMPUTE_CORE_GUEST_PORTS_H
#define COMPUTE_CORE_GUEST_PORTS_H

#include "atoll/lxc/v1/lxc.pb-c.h"
#include "atoll/network/v1/port.pb-c.h"
#include "atoll/qemu/v1/qemu.pb-c.h"
#include "pure/base/arena.h"

/*
 * These return a request in the arena, which borrows from the configuration. `only` selects one setting, such
 * as "net0", or is NULL. An interface of a VM has a port only if it has a bridge.
 */
Atoll__Network__V1__PortsRequest *compute_vm_ports(const Atoll__Qemu__V1__Config *config, uint32_t vmid,
                                                   const char *only, struct atl_arena *arena);
Atoll__Network__V1__PortsRequest *compute_ct_ports(const Atoll__Lxc__V1__Config *config, uint32_t vmid,
                                                   const char *only, struct atl_arena *arena);

/* True if `trunks` (may be NULL) has only VLANs from 1 to 4094, and ascending ranges. */
bool compute_trunks_ok(const char *trunks);
/* Reads the next range of valid trunks and advances *at. Returns false at the end. */
bool compute_trunks_next(const char **at, uint32_t *ret_first, uint32_t *ret_last);

#endif
