# Users, tokens, permissions, realms and second factors: pure decisions.
pkg_check_modules(OATH REQUIRED IMPORTED_TARGET GLOBAL liboath)
target_sources(config_store_core PRIVATE administrators.c audit_search.c encoding.c factors.c guest_usage.c names.c nesting.c
  openid.c pool_limits.c realms.c rights.c secrets.c signed.c spelling.c sync.c sync_jobs.c tenant.c totp.c webauthn.c)
target_link_libraries(config_store_core PUBLIC PkgConfig::OATH PkgConfig::CONFIG_JSON)
