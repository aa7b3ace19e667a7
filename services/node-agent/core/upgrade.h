/* The decisions of a rolling upgrade, which upgrades one node after the other. */
#ifndef NODE_CORE_UPGRADE_H
#define NODE_CORE_UPGRADE_H

#include "atoll/cluster/v1/cluster.pb-c.h"
#include "atoll/node/v1/care.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int NODE_RESTART_MAX_S = 1200;

/* Returns the node whose turn it is, or NULL if the run has ended or stopped. */
Atoll__Node__V1__UpgradeNode *node_find_turn(const Atoll__Node__V1__UpgradeRun *run);
/* True if the node should have restarted itself and continued the upgrade by now. */
bool node_is_restart_overdue(const Atoll__Node__V1__UpgradeNode *node, int64_t now);
/* Checks that the cluster is complete. Errors: ATL_E_STATE no quorum, or a node or the witness is offline. */
enum atl_code node_require_all_nodes(const Atoll__Cluster__V1__GetStatusReply *status, struct atl_error *err);
/*
 * Plans a new run in the arena. If the last run has stopped at a node, the new one must include that node, so
 * that it gets its guests back and leaves maintenance mode.
 * Errors: ATL_E_INVALID; ATL_E_CONFLICT the last run is still in progress; ATL_E_STATE.
 */
enum atl_code node_plan_upgrade(const Atoll__Node__V1__UpgradeRequest *request,
                                const Atoll__Node__V1__UpgradeRun *last,
                                const Atoll__Cluster__V1__GetStatusReply *status, struct atl_arena *arena,
                                Atoll__Node__V1__UpgradeRun **ret_run, struct atl_error *err);

#endif
