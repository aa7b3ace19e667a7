# Imports from other hypervisors. services/importer has the program that reads them.
target_sources(storage_agent_drivers PRIVATE ../drivers/esxi.c ../drivers/esxi_client.c ../tools/run_reader.c)
target_link_libraries(storage_agent_drivers PUBLIC storage_import_core)
target_sources(atoll-storage-agent PRIVATE feed.c package.c rpc.c source.c)
add_dependencies(atoll-storage-agent atoll-import)
