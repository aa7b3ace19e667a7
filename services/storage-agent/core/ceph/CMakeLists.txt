# Decisions about Ceph, and readers of its reports.
pkg_check_modules(JSONC REQUIRED IMPORTED_TARGET json-c)
atl_core(storage_ceph_core command.c conf.c daemons.c facts.c health.c network.c osds.c pool_commands.c pools.c safety.c
  settings.c setup.c status.c LIBS storage_agent_core PkgConfig::JSONC)
