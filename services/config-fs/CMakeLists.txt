pkg_check_modules(FUSE REQUIRED IMPORTED_TARGET fuse3)

atl_core(config_fs_core core/index.c core/names.c core/recent.c core/repeats.c)
target_include_directories(config_fs_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
# The file system without the kernel and the bus. The fuzzer links it with a store of its own.
atl_library(config_fs_files entries.c handles.c view.c LIBS config_fs_core)
atl_service(config-fs main.c caller.c inodes.c requests.c session.c store.c
  LIBS config_fs_files atl_store_client PkgConfig::FUSE)
target_compile_definitions(atoll-config-fs PRIVATE FUSE_USE_VERSION=35)

add_executable(atoll-config-mount mount/main.c)
target_link_libraries(atoll-config-mount PRIVATE atl_os atl_pure atl_flags)
atl_program(atoll-config-mount)
install(TARGETS atoll-config-mount RUNTIME DESTINATION libexec/atoll)

atl_fuzzer(fuzz_config_fs tests/fuzz_config_fs.c LIBS config_fs_files)
