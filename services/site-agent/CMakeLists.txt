file(GLOB core CONFIGURE_DEPENDS core/*.c core/recovery/*.c)
atl_core(site_agent_core ${core} LIBS atl_references atl_identity atl_proto)
target_include_directories(site_agent_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

file(GLOB agent CONFIGURE_DEPENDS *.c link/*.c)
atl_service(site-agent ${agent} LIBS site_agent_core atl_websocket atl_store_client)

file(GLOB worker CONFIGURE_DEPENDS worker/*.c recovery/*.c)
atl_service(site-worker ${worker} LIBS site_agent_core atl_client)
add_subdirectory(tests)
