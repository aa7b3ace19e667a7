# Users, tokens and permissions.
target_sources(config_store_shell PRIVATE audit.c checker.c factor_files.c helper.c identity.c login_factor.c password.c pool_guard.c
  rpc_access.c rpc_factor_add.c rpc_factors.c rpc_groups.c rpc_identity.c rpc_login.c rpc_logout.c rpc_openid.c rpc_pools.c
  rpc_realms.c rpc_roles.c rpc_sync.c rpc_sync_jobs.c rpc_tenants.c rpc_tokens.c rpc_users.c shadow.c
  sync_scheduler.c task_sync.c)

# Only this helper links the libraries of LDAP, JOSE and WebAuthn.
pkg_check_modules(AUTH_CHECKS REQUIRED IMPORTED_TARGET GLOBAL cjose libfido2 libcbor)
pkg_check_modules(LDAP REQUIRED IMPORTED_TARGET ldap lber)
atl_library(config_auth_checks auth-helper/security_key.c auth-helper/token.c LIBS config_store_core PkgConfig::AUTH_CHECKS)
add_executable(atoll-auth-helper auth-helper/main.c auth-helper/ldap_list.c auth-helper/ldap_login.c auth-helper/ldap_session.c
  auth-helper/provider.c)
target_link_libraries(atoll-auth-helper PRIVATE config_auth_checks atl_http_client PkgConfig::LDAP atl_flags)
atl_program(atoll-auth-helper)
add_dependencies(atoll-config-store atoll-auth-helper)
install(TARGETS atoll-auth-helper RUNTIME DESTINATION libexec/atoll)

# It is installed setuid, and only config-store's group may run it.
add_executable(atoll-pam-helper pam-helper/main.c)
target_link_libraries(atoll-pam-helper PRIVATE ${PAM_LIBRARY} ${crypt} atl_flags)
atl_program(atoll-pam-helper)
install(TARGETS atoll-pam-helper RUNTIME DESTINATION libexec/atoll)
