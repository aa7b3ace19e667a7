# The node's own disks.
target_sources(storage_agent_core PRIVATE ../core/disks.c)
target_sources(atoll-storage-agent PRIVATE rpc_change.c rpc_read.c schedule.c task.c)
