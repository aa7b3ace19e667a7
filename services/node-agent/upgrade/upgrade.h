/* The steps of a node's upgrade. Each runs in the task, and may be repeated after an interruption. */
#ifndef NODE_UPGRADE_UPGRADE_H
#define NODE_UPGRADE_UPGRADE_H

#include "atoll/node/v1/care.pb-c.h"
#include "health/checks.h"

/* upgrade_wait.c */

/* Checks a condition. If it does not hold, the function fails with the reason. */
typedef enum atl_code node_condition_fn(struct atl_oneshot *call, struct atl_error *err);
/*
 * Waits until the condition holds, and logs each new reason.
 * Errors: the last reason, after the timeout; ATL_E_CANCELLED.
 */
enum atl_code node_wait_until(struct atl_oneshot *call, node_condition_fn *condition, atl_ns timeout,
                              struct atl_error *err);
/* Waits until all nodes are online, the node's storages are active, and Ceph's placement groups are clean. */
enum atl_code node_wait_for_cluster(struct atl_oneshot *call, struct atl_error *err);
/* Waits until no service of Atoll on this node has failed or keeps restarting. */
enum atl_code node_wait_for_services(struct atl_oneshot *call, struct atl_error *err);

/* upgrade_guests.c */

/*
 * Adds the running guests that HA does not manage to the record, and decides whether the node must enter HA
 * maintenance mode.
 */
enum atl_code node_note_guests(struct atl_oneshot *call, Atoll__Node__V1__UpgradeNode *record,
                               struct atl_error *err);
enum atl_code node_empty_node(struct atl_oneshot *call, Atoll__Node__V1__UpgradeNode *record,
                              struct atl_error *err);
/* Checks that no guest runs on this node. Errors: ATL_E_STATE. */
enum atl_code node_require_empty(struct atl_oneshot *call, struct atl_error *err);
enum atl_code node_return_guests(struct atl_oneshot *call, Atoll__Node__V1__UpgradeNode *record,
                                 struct atl_error *err);
/* Waits until the maintenance has ended and the HA guests have returned. Fails if one of them has failed
 * here. */
enum atl_code node_wait_for_ha(struct atl_oneshot *call, const Atoll__Node__V1__UpgradeNode *record,
                               struct atl_error *err);

#endif
