# Cluster membership: pure decisions.
target_sources(config_store_core PRIVATE backup.c cluster_conf.c corosync_conf.c joining.c revoked.c rotation.c stranded.c voter.c
  witness_conf.c)
