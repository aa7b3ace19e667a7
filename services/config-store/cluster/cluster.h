/*
 * The cluster module: the state of this node, the members, and pending joins. The steps before a node becomes
 * a member run as tasks (cluster/task.h). Switching the backend needs a restart.
 */
#ifndef CONFIG_CLUSTER_CLUSTER_H
#define CONFIG_CLUSTER_CLUSTER_H

#include "cluster/node_files.h"
#include "config.h"
#include "member/member.h"
#include "tree/drivers/backend_options.h"

#define CONFIG_COROSYNC_CONF "corosync.conf" /* in the tree: the master copy for all nodes */

/* State during the start of config-store, derived from cluster.conf. */
struct config_cluster_start {
    struct config_node_files node_files;
    struct config_cluster_conf conf;
    bool waiting; /* JOINING, but etcd has no vote yet: the node runs standalone until then */
    struct atl_arena arena;
};
/*
 * Reads cluster.conf, runs the steps that precede opening the store, and selects the backend in `choice`. If
 * the creation of a cluster cannot be completed, the node stays standalone.
 *
 * The caller sets start->node_files. Blocks while etcd starts and while the tree moves.
 * Errors: ATL_E_IO, ATL_E_INVALID cluster.conf; ATL_E_UNAVAILABLE the supervisor.
 */
enum atl_code config_cluster_begin(struct config_cluster_start *start, struct atl_loop *loop,
                                   struct config_backend_choice *choice, struct atl_error *err);
void config_cluster_start_done(struct config_cluster_start *start);
/*
 * Call it after the store is open. A joining node imports its own files into the cluster's tree. If that is
 * impossible, or if the node was removed while it was offline, the node becomes standalone. After any error,
 * config-store must exit.
 */
enum atl_code config_cluster_finish(struct config_service *config, struct config_cluster_start *start,
                                    struct atl_error *err);

struct config_cluster;
struct config_cluster_options {
    struct config_cluster_start *start; /* borrowed for the call; node_files and conf are copied */
    const char *tasks_dir;              /* folder with tasks/; NULL: the state folder */
};
enum atl_code config_cluster_open(struct config_service *config, const struct config_cluster_options *options,
                                  struct config_cluster **ret_cluster, struct atl_error *err);
void config_cluster_close(struct config_cluster **cluster);

/* Returns the runner of all tasks of config-store. */
struct atl_tasks *config_cluster_task_runner(const struct config_cluster *cluster);
/* Returns NULL while the node is standalone. */
const struct atl_membership *config_cluster_membership(const struct config_cluster *cluster);
/* Returns the phase of the secret rotation (core/cluster/rotation.h) as text. */
const char *config_cluster_secrets(const struct config_cluster *cluster);
/* Returns the address of the witness, in the arena, or NULL without a witness. */
char *config_cluster_witness(const struct config_cluster *cluster, struct atl_arena *arena);
void config_serve_cluster_config(struct config_service *config);

#endif
