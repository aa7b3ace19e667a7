# The tree of configuration files: pure decisions.
target_sources(config_store_core PRIVATE author.c backup_keys.c ops.c claims.c dangling.c datacenter.c faults.c encoding.c guest_identities.c ha_guard.c lock.c options.c path.c plan.c
  foreseen.c pool_names.c reply_cache.c removed.c ring.c space.c tree.c)
