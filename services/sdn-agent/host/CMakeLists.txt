atl_library(sdn_host_files ../apply/host/diff.c ../apply/host/files.c LIBS sdn_agent_core atl_tool atl_os)
target_sources(atoll-sdn-agent PRIVATE rpc_host.c task_apply.c vnets.c)
target_link_libraries(atoll-sdn-agent PRIVATE sdn_host_files)
