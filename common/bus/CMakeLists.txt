# Calls and events between services.
target_sources(atl_io PRIVATE age.c any.c builtin.c bus.c client.c cluster.c directory.c listen.c loop.c map.c peer.c
  index.c publish.c reply_cache.c request.c server.c subscribe.c wire.c zap.c)
# A test includes this file, and must still link with the others.
set_source_files_properties(subscribe.c TARGET_DIRECTORY atl_io PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# protobuf-c's generated stubs cast their closures to a generic type, which newer clang reports at each call.
if(ATL_SANITIZE AND CMAKE_C_COMPILER_ID STREQUAL Clang)
  set_source_files_properties(bus.c TARGET_DIRECTORY atl_io PROPERTIES COMPILE_OPTIONS -fno-sanitize=function)
endif()
