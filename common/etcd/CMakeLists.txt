# etcd's messages, made from proto/etcd; separate from ours, which have REST annotations.
set(GEN ${CMAKE_BINARY_DIR}/gen)
file(MAKE_DIRECTORY ${GEN}/etcd)
add_custom_command(OUTPUT ${GEN}/etcd/etcd.pb-c.c ${GEN}/etcd/etcd.pb-c.h
  COMMAND ${PROTOC_C} -I${CMAKE_SOURCE_DIR}/proto --c_out=${GEN} etcd/etcd.proto
  DEPENDS ${CMAKE_SOURCE_DIR}/proto/etcd/etcd.proto VERBATIM)
add_library(atl_etcd_proto STATIC ${GEN}/etcd/etcd.pb-c.c ${GEN}/etcd/etcd.pb-c.h)
target_link_libraries(atl_etcd_proto PUBLIC PkgConfig::PROTOBUFC PRIVATE atl_base_flags)
target_include_directories(atl_etcd_proto PUBLIC ${GEN})
target_compile_options(atl_etcd_proto PRIVATE -w)

atl_core(atl_etcd_core core.c LIBS atl_etcd_proto)
atl_library(atl_etcd call.c watch.c LIBS atl_etcd_core atl_grpc)

atl_unit_test(test_etcd_core tests/test_etcd_core.c LIBS atl_etcd_core)
atl_fuzzer(fuzz_etcd tests/fuzz_etcd.c LIBS atl_etcd_core)
# Real etcd for tests, here and in services.
atl_library(atl_etcd_fixture tests/etcd_fixture.c LIBS atl_etcd)
target_include_directories(atl_etcd_fixture PUBLIC tests)
atl_unit_test(test_etcd tests/test_etcd.c LIBS atl_etcd_fixture LABEL component TIMEOUT 300)
