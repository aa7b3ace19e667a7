# The node itself.
target_sources(atoll-compute-agent PRIVATE barrier.c figures.c push.c rpc_bulk.c rpc_bulk_cluster.c rpc_node.c rpc_power.c
  rpc_tasks.c schedule.c task_bulk.c task_bulk_order.c waits.c)
