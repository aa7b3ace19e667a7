# The methods that draw on several subjects.
target_sources(config_store_shell PRIVATE rpc_cluster.c rpc_files.c rpc_options.c rpc_store.c rpc_watch.c)
