# Replication of VMs.
target_sources(atoll-compute-agent PRIVATE adopt.c capture.c locks.c migrate.c monitor.c record.c rpc.c sync.c
  task_run.c volumes.c)
target_link_libraries(atoll-compute-agent PRIVATE atl_replica)
