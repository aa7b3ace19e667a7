# The methods of the bin, and the tasks that restore and empty its entries.
target_sources(atoll-compute-agent PRIVATE module.c rpc_bring_back.c rpc_replace.c rpc_restore.c rpc_volume.c task.c task_restore.c)
