# Cluster membership.
target_sources(config_store_shell PRIVATE address.c cluster.c crash.c daemons.c format.c
  local_etcd.c node_files.c report.c rpc_config.c
  rpc_directory.c rpc_expected.c rpc_leave.c rpc_remove.c rpc_stranded.c start.c task.c task_backup.c tree_file.c
  voter.c)
add_subdirectory(join)
add_subdirectory(secrets)
add_subdirectory(witness)
