file(GLOB_RECURSE core CONFIGURE_DEPENDS core/*.c)
atl_core(fleet_agent_core ${core} LIBS atl_references atl_identity atl_proto)
target_include_directories(fleet_agent_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

file(GLOB agent CONFIGURE_DEPENDS *.c client/*.c desktop/*.c)
atl_service(fleet-agent ${agent} LIBS fleet_agent_core atl_client)
add_subdirectory(tests)
