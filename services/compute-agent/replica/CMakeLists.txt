# Replication of guests.
target_sources(atoll-compute-agent PRIVATE adopt.c capture.c compare.c ct_capture.c ct_migrate.c device.c image.c
  locks.c migrate.c record.c rpc.c sync.c task_run.c volumes.c)
target_link_libraries(atoll-compute-agent PRIVATE atl_block_digest atl_replica)
