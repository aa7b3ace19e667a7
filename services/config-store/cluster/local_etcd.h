/* Direct calls to this node's etcd, for task workers and for the start of config-store. */
#ifndef CONFIG_CLUSTER_LOCAL_ETCD_H
#define CONFIG_CLUSTER_LOCAL_ETCD_H

#include "cluster/node_files.h"
#include "etcd/etcd.h"
#include "io/loop.h"

/*
 * Opens a channel to etcd with the certificates in DIR/etcd. endpoints is a comma-separated list; the channel
 * prefers the first one. Errors: ATL_E_INVALID.
 */
enum atl_code config_local_etcd_channel(const struct config_node_files *node_files, const char *endpoints,
                                        struct atl_loop *loop, struct atl_grpc **ret_channel,
                                        struct atl_error *err);

/* Replaces the endpoints of an open channel. Errors: ATL_E_INVALID. */
enum atl_code config_local_etcd_set_members(struct atl_grpc *channel, const char *endpoints,
                                            struct atl_error *err);

enum config_etcd_state {
    CONFIG_ETCD_SILENT,  /* not running */
    CONFIG_ETCD_WAITING, /* running, but still a learner or without a majority */
    CONFIG_ETCD_SERVING,
};
/* Blocks for up to two seconds. */
enum config_etcd_state config_local_etcd_state(struct atl_grpc *channel, struct atl_loop *loop);

struct config_local_etcd_wait {
    struct atl_loop *loop;
    atl_ns timeout;
    bool (*stopped)(void *user); /* returns true to end the wait early; may be NULL */
    void *user;
};
/* Waits until etcd serves or the timeout expires. Returns the last state. */
enum config_etcd_state config_local_etcd_wait(struct atl_grpc *channel,
                                              const struct config_local_etcd_wait *wait);

#endif
