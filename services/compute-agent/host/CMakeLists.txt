target_sources(atoll-compute-agent PRIVATE module.c rpc_index.c)
