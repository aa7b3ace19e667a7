# Backups on storages of all types.
target_sources(atoll-storage-agent PRIVATE listing.c rights.c rpc_inventory.c rpc_places.c rpc_prune.c rpc_scan.c secrets.c server.c
  store_folder.c)
target_link_libraries(atoll-storage-agent PRIVATE atl_backup_jobs)
