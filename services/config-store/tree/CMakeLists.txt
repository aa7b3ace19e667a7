# The tree of configuration files.
target_sources(config_store_shell PRIVATE change_queue.c disk_cache.c file_edit.c objects.c request_author.c retry.c
  rpc_lock.c store.c store_shared.c)
add_subdirectory(drivers)
