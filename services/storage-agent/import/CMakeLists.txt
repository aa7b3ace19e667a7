# Imports from other hypervisors, and the program that parses their files and talks to their servers.
pkg_check_modules(ARCHIVE REQUIRED IMPORTED_TARGET libarchive)
target_sources(storage_agent_drivers PRIVATE ../drivers/esxi.c ../drivers/esxi_client.c ../tools/run_reader.c)
target_link_libraries(storage_agent_drivers PUBLIC storage_import_core)
target_sources(atoll-storage-agent PRIVATE feed.c package.c rpc.c source.c)

add_executable(atoll-import reader/main.c reader/disk.c reader/http.c reader/inventory.c reader/package.c reader/serve.c
  reader/session.c)
target_link_libraries(atoll-import PRIVATE storage_import_core atl_import atl_nbd_server atl_http_client PkgConfig::ARCHIVE
  atl_flags)
target_compile_definitions(atoll-import PRIVATE ATL_VERSION="${PROJECT_VERSION}")
atl_program(atoll-import)
add_dependencies(atoll-storage-agent atoll-import)
install(TARGETS atoll-import RUNTIME DESTINATION libexec/atoll)
