/* The decisions of an upgrade of one node after the other. */
#ifndef NODE_CORE_UPGRADE_H
#define NODE_CORE_UPGRADE_H

#include "atoll/cluster/v1/cluster.pb-c.h"
#include "atoll/node/v1/care.pb-c.h"
#include "pure/arena.h"
#include "pure/error.h"

enum { NODE_RESTART_MAX_S = 1200 };

/* Returns the node whose turn it is, or NULL if the run has ended or stopped. */
Atoll__Node__V1__UpgradeNode *node_find_turn(const Atoll__Node__V1__UpgradeRun *run);
/* True if the node whose turn it is should have restarted itself and gone on by now. */
bool node_is_restart_overdue(const Atoll__Node__V1__UpgradeNode *node, int64_t now);
/* Errors: ATL_E_STATE no quorum, or a node or the witness is away. */
ATL_MUST_CHECK enum atl_code node_require_all_nodes(const Atoll__Cluster__V1__GetStatusReply *status,
                                                    struct atl_error *err);
/*
 * Makes a new run in the arena. A node at which the last run has stopped still gets its guests back and
 * leaves its maintenance, so the run must include it. Errors: ATL_E_INVALID; ATL_E_CONFLICT the last run goes
 * on; ATL_E_STATE.
 */
ATL_MUST_CHECK enum atl_code node_plan_upgrade(const Atoll__Node__V1__UpgradeRequest *request,
                                               const Atoll__Node__V1__UpgradeRun *last,
                                               const Atoll__Cluster__V1__GetStatusReply *status,
                                               struct atl_arena *arena, Atoll__Node__V1__UpgradeRun **ret_run,
                                               struct atl_error *err);

#endif
