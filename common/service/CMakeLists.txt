# The main program of every service: options, signals, and its connection to the cluster.
target_sources(atl_io PRIVATE service.c worker_client.c)
target_sources(atl_store_client PRIVATE cluster.c forward.c notify.c oneshot.c oneshot_pass.c oneshot_tree.c periodic.c)
set_source_files_properties(service.c TARGET_DIRECTORY atl_io
  PROPERTIES COMPILE_DEFINITIONS "ATL_VERSION=\"${PROJECT_VERSION}\"")
