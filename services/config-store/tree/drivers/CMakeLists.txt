# The backends that store the tree: SQLite and etcd.
target_sources(config_store_backends PRIVATE backend.c backend_options.c etcd.c etcd_health.c etcd_keys.c etcd_move.c
  etcd_space.c etcd_write.c seal.c sqlite.c)
