/*
 * Decides what a joining node brings into the cluster's tree. Pure.
 *
 * The node brings its own folder with the guests, their firewall files and HA resources, its storages, its
 * backup jobs, its bin, and all keys of backups. The cluster's users and its other shared settings replace
 * the node's.
 */
#ifndef CONFIG_CORE_CLUSTER_JOINING_H
#define CONFIG_CORE_CLUSTER_JOINING_H

#include "core/tree/ops.h"

/*
 * Adds the changes that the cluster's tree still lacks. `own` is the tree that the node had
 * alone. A plan that was applied in part can be made again.
 * Errors: ATL_E_EXISTS something that the node's guests or jobs need differs in the cluster, or is missing
 * there. The text names these things.
 */
enum atl_code config_joining_plan(const struct config_tree *own, const struct config_tree *cluster,
                                  const char *node, struct config_ops *ops, struct atl_error *err);

#endif
