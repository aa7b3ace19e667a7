# Downloads, the image catalogue, and the program that makes their network requests.
pkg_check_modules(ARCHIVE REQUIRED IMPORTED_TARGET libarchive)
atl_embed_text(storage_catalogue_text catalogue.cfg LIBRARY storage_catalogue)
target_sources(atoll-storage-agent PRIVATE fetcher.c plan.c rpc_catalogue.c rpc_resolve.c rpc_sources.c rpc_url.c
  task_download.c view.c)
target_link_libraries(atoll-storage-agent PRIVATE storage_download_core storage_catalogue)

add_executable(atoll-fetch fetch/main.c fetch/file.c fetch/http.c fetch/registry.c fetch/transfer.c)
target_link_libraries(atoll-fetch PRIVATE storage_download_core atl_http_client PkgConfig::ARCHIVE atl_flags)
target_compile_definitions(atoll-fetch PRIVATE ATL_VERSION="${PROJECT_VERSION}")
atl_program(atoll-fetch)
add_dependencies(atoll-storage-agent atoll-fetch)
install(TARGETS atoll-fetch RUNTIME DESTINATION libexec/atoll)
