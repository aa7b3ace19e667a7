/* Bulk tasks for the guests of a node. rpc_bulk.c starts them; task_bulk.c is the worker. */
#ifndef COMPUTE_NODE_BULK_H
#define COMPUTE_NODE_BULK_H

#include "atoll/node/v1/node.atl.h"
#include "atoll/node/v1/work.pb-c.h"
#include "compute.h"

/* Handlers of atoll.node.v1.NodeGuests; user: struct compute_agent. */
void compute_node_start_all(struct compute_agent *compute, struct atl_request *request,
                            const Atoll__Node__V1__StartAllRequest *in);
void compute_node_stop_all(struct compute_agent *compute, struct atl_request *request,
                           const Atoll__Node__V1__StopAllRequest *in);
void compute_node_suspend_all(struct compute_agent *compute, struct atl_request *request,
                              const Atoll__Node__V1__SuspendAllRequest *in);
void compute_node_migrate_all(struct compute_agent *compute, struct atl_request *request,
                              const Atoll__Node__V1__MigrateAllRequest *in);
void compute_node_drain(struct compute_agent *compute, struct atl_request *request,
                        const Atoll__Node__V1__DrainRequest *in);

/* Serves atoll.cluster.v1.BulkActions (rpc_bulk_cluster.c). */
void compute_node_serve_cluster_bulk(struct compute_agent *compute);

/* Sorts and groups the items of a start or stop by the `startup` settings in the tree (task_bulk_order.c). */
enum atl_code compute_node_sort_items(struct atl_task *task, Atoll__Node__V1__AllSpec *spec,
                                      struct atl_arena *arena, struct atl_error *err);

constexpr int COMPUTE_NODE_TASKS = 9;
extern const struct atl_task_type compute_node_tasks[COMPUTE_NODE_TASKS];

#endif
