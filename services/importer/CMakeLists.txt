pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3)
pkg_check_modules(ARCHIVE REQUIRED IMPORTED_TARGET libarchive)

# The import from Proxmox VE and the export.
file(GLOB planner CONFIGURE_DEPENDS core/pve/*.c)
atl_core(importer_pve_core ${planner} LIBS config_store_core)
target_include_directories(importer_pve_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
atl_library(importer_pve_readers pve/database.c pve/unpack.c LIBS importer_pve_core atl_os PkgConfig::ARCHIVE PkgConfig::SQLITE)
atl_service(import-pve pve/api.c pve/facts.c pve/main.c pve/move.c pve/start_checks.c pve/task_confirm.c pve/task_export.c
  pve/task_import.c pve/transfer.c pve/tree.c LIBS importer_pve_readers atl_client atl_rest)
add_dependencies(atoll-config-store atoll-import-pve)

# The machines of other hypervisors: OVA, OVF and ESXi.
file(GLOB readers CONFIGURE_DEPENDS core/machines/*.c)
atl_core(importer_machines_core ${readers} LIBS storage_import_core storage_agent_core atl_import_format)
target_include_directories(importer_machines_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
file(GLOB sources CONFIGURE_DEPENDS machines/*.c)
add_executable(atoll-import ${sources})
target_link_libraries(atoll-import PRIVATE importer_machines_core atl_import_format atl_os atl_nbd_server atl_http_client PkgConfig::ARCHIVE
  atl_flags)
target_compile_definitions(atoll-import PRIVATE ATL_VERSION="${PROJECT_VERSION}")
atl_program(atoll-import)
install(TARGETS atoll-import RUNTIME DESTINATION libexec/atoll)

add_subdirectory(tests)
