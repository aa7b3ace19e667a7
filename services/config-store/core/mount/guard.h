/* The rules for changes that arrive through /etc/pve. Pure. */
#ifndef CONFIG_CORE_MOUNT_GUARD_H
#define CONFIG_CORE_MOUNT_GUARD_H

#include "core/cluster/stranded.h"

/*
 * Checks that no guest that may run leaves its node, that corosync.conf keeps its nodes, and that imported
 * guests and storages keep waiting. Adds compares for the locks of the guests that leave.
 *
 * cluster  its vmid and node_is_off are ignored
 * now_ms   wall clock
 * Errors: ATL_E_STATE a guest may run; ATL_E_DENIED an import, or corosync.conf; ATL_E_INVALID corosync.conf.
 */
enum atl_code config_mount_guard(const struct config_stranded *cluster, int64_t now_ms,
                                 struct config_txn *txn, struct atl_arena *arena, struct atl_error *err);

#endif
