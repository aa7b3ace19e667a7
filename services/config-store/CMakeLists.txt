pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3)
pkg_check_modules(ARGON2 REQUIRED IMPORTED_TARGET libargon2)
find_library(PAM_LIBRARY pam REQUIRED)
find_library(CRYPT_LIBRARY crypt REQUIRED)
find_package(Threads REQUIRED)
pkg_check_modules(CONFIG_JSON REQUIRED IMPORTED_TARGET json-c)
pkg_check_modules(CONFIG_TLS REQUIRED IMPORTED_TARGET libssl libcrypto)

atl_core(config_store_core
  LIBS atl_bin atl_references atl_identity atl_replica atl_ha atl_proto)
target_include_directories(config_store_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

atl_library(config_store_backends
  LIBS config_store_core atl_etcd atl_pure PkgConfig::SQLITE)
target_include_directories(config_store_backends PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

# ASan wraps crypt_r(), so without these flags the linker would drop libcrypt as unused.
set(crypt -Wl,--push-state,--no-as-needed,${CRYPT_LIBRARY},--pop-state)

# Everything but main(): tests and benchmarks link it too.
atl_library(config_store_shell config.c reply.c cluster/rpc_wake.c
  LIBS config_store_core config_store_backends atl_ha atl_store_client atl_client atl_member atl_rest PkgConfig::CONFIG_JSON
  PkgConfig::CONFIG_TLS PkgConfig::ARGON2 ${crypt} Threads::Threads)
target_include_directories(config_store_shell PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

atl_service(config-store main.c LIBS config_store_shell)

# Each folder adds its own files to these targets.
foreach(subject tree identity view events changes metrics cluster mount import workers)
  add_subdirectory(core/${subject})
  add_subdirectory(${subject})
endforeach()
add_subdirectory(core/migrations)
add_subdirectory(sites)
add_subdirectory(methods)
add_subdirectory(tests)
