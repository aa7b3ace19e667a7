pkg_check_modules(JSONC REQUIRED IMPORTED_TARGET json-c)
file(GLOB core CONFIGURE_DEPENDS core/*.c)
atl_core(ceph_agent_core ${core} LIBS atl_identity atl_proto PkgConfig::JSONC)
target_include_directories(ceph_agent_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

file(GLOB sources CONFIGURE_DEPENDS *.c rpc/*.c tasks/*.c)
atl_service(ceph-agent ${sources} LIBS ceph_agent_core atl_store_client)
add_subdirectory(tests)
