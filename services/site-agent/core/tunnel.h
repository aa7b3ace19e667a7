/* Decisions of a move from Proxmox VE by its own remote-migrate, which sends the guest through a tunnel. */
#ifndef SITE_CORE_TUNNEL_H
#define SITE_CORE_TUNNEL_H

#include "core/devices.h"

/* True if the import would need a backup store: a disk is not on a shared storage that the node has too. */
bool site_tunnel_needs_copy(const struct site_devices *devices, const struct site_host *host);

/* Returns the setting for which the source needs Sys.Modify on the target, or NULL. storages: those of the
 * source. */
const char *site_tunnel_find_host_need(const struct site_guest_settings *settings,
                                       const Atoll__Storage__V1__ListReply *storages,
                                       struct atl_arena *arena);

#endif
