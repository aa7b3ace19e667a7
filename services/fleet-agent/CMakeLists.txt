file(GLOB_RECURSE core CONFIGURE_DEPENDS core/*.c)
atl_core(fleet_agent_core ${core} LIBS atl_references atl_identity atl_proto)
target_include_directories(fleet_agent_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

atl_embed_text(fleet_kube_script kubernetes/node.sh LIBRARY fleet_kube_script)
atl_embed_text(fleet_kube_versions kubernetes/versions.cfg LIBRARY fleet_kube_versions)
file(GLOB agent CONFIGURE_DEPENDS *.c client/*.c desktop/*.c kubernetes/*.c)
atl_service(fleet-agent ${agent} LIBS fleet_agent_core atl_client fleet_kube_script fleet_kube_versions)
add_subdirectory(tests)
