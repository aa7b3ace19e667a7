pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
atl_core(atl_grpc_core frame.c)
atl_library(atl_grpc call.c channel.c conn.c session.c tls.c LIBS atl_grpc_core atl_io PkgConfig::NGHTTP2 atl_tls)

atl_unit_test(test_grpc_frame tests/test_grpc_frame.c LIBS atl_grpc_core)
atl_unit_test(test_grpc tests/test_grpc.c tests/server.c LIBS atl_grpc)
target_include_directories(test_grpc PRIVATE tests)
atl_fuzzer(fuzz_grpc tests/fuzz_grpc.c LIBS atl_grpc_core)
