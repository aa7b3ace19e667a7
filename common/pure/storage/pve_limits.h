/* What Proxmox VE cannot take. Exports, backups and the plans of moves ask here. */
#ifndef ATL_PURE_PVE_LIMITS_H
#define ATL_PURE_PVE_LIMITS_H

#include "pure/base/arena.h"

/* Returns the value of a guest's setting as Proxmox VE needs it, or NULL if the line must be left out. */
const char *atl_pve_setting(const char *key, const char *value, struct atl_arena *arena);

/* Returns a file of the firewall without the ids of its rules and the option needs_switches, which are
 * Atoll's own. */
const char *atl_pve_firewall(const char *text, struct atl_arena *arena);

struct atl_pve_volume {
    const char *volid;
    const char *storage_type;
    bool has_chains; /* the storage has snapshot-as-volume-chain */
};
/* Returns why Proxmox VE can neither take a snapshot of the volume nor use one of Atoll, or NULL. */
const char *atl_pve_snapshot_obstacle(const struct atl_pve_volume *volume);

#endif
