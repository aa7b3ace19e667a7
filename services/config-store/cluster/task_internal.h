/* Declarations shared by the cluster tasks. */
#ifndef CONFIG_CLUSTER_TASK_INTERNAL_H
#define CONFIG_CLUSTER_TASK_INTERNAL_H

#include "atoll/cluster/v1/work.pb-c.h"
#include "cluster/crash.h"
#include "cluster/local_etcd.h"
#include "cluster/secrets/secrets.h"
#include "task/task.h"

struct config_cluster_task {
    struct atl_task *task;
    Atoll__Cluster__V1__ClusterWork *spec;
    struct config_node_files node_files;
    struct atl_arena arena;
    char address[CONFIG_ADDRESS_SIZE]; /* this node's address on link 0 */
};

/*
 * Sets this node's address for corosync.conf: link0 if it was given, otherwise the source address towards
 * peer. With peer NULL, it uses the node's own name. Errors: ATL_E_INVALID "link0".
 */
enum atl_code config_cluster_task_address(struct config_cluster_task *cluster_task, const char *peer,
                                          struct atl_error *err);
/* Input for the configuration files of etcd and corosync. members: of an existing etcd cluster, or NULL. */
struct config_cluster_task_texts {
    struct config_corosync *corosync;
    const struct atl_buf *authkey;
    const char *members;
    bool no_etcd; /* the node has no vote */
};
enum atl_code config_cluster_task_write(struct config_cluster_task *cluster_task,
                                        const struct config_cluster_task_texts *texts, struct atl_error *err);
/* Writes cluster.conf. */
enum atl_code config_cluster_task_set_state(struct config_cluster_task *cluster_task,
                                            enum config_cluster_state state,
                                            const struct config_corosync *corosync, struct atl_error *err);
/* Waits for this node's etcd. */
enum config_etcd_state config_cluster_task_wait_etcd(struct config_cluster_task *cluster_task,
                                                     atl_ns timeout);
/*
 * Restarts config-store and checks that the node is a member.
 * Errors: ATL_E_STATE it is not, with the reason; ATL_E_DEADLINE.
 */
enum atl_code config_cluster_task_restart(struct config_cluster_task *cluster_task, struct atl_error *err);

/* Waits until corosync on this new member is quorate. Only warns after the timeout. */
void config_cluster_task_wait_quorum(struct config_cluster_task *cluster_task);

/* Restarts config-store and waits until it is ready. Errors: ATL_E_IO, ATL_E_DEADLINE. */
enum atl_code config_cluster_task_reset(struct config_cluster_task *cluster_task, struct atl_error *err);

enum atl_code config_cluster_task_backup(struct config_cluster_task *cluster_task, struct atl_error *err);
enum atl_code config_cluster_task_restore(struct config_cluster_task *cluster_task, struct atl_error *err);
enum atl_code config_cluster_task_join(struct config_cluster_task *cluster_task, struct atl_error *err);

#endif
