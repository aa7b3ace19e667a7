
atl_unit_test(test_pxar test_pxar.c LIBS atl_extract)
atl_fuzzer(fuzz_pxar fuzz_pxar.c LIBS atl_pxar)
atl_unit_test(test_pbs_formats test_pbs_formats.c LIBS atl_pbs_format)
atl_fuzzer(fuzz_pbs_formats fuzz_pbs_formats.c LIBS atl_http_core atl_pbs_format)

# The client library as a command, for test_pbs_client.py and the benchmarks.
add_executable(pbs_probe pbs_probe.c)
target_link_libraries(pbs_probe PRIVATE atl_pbs atl_flags)
add_test(NAME unit.pbs_client COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_pbs_client.py)
set_tests_properties(unit.pbs_client PROPERTIES LABELS unit TIMEOUT 900
  ENVIRONMENT "ATL_BUILD_DIR=${CMAKE_BINARY_DIR}")
atl_fuzzer(fuzz_tar_reader fuzz_tar_reader.c LIBS atl_file_streams)
atl_fuzzer(fuzz_nbd fuzz_nbd.c LIBS atl_nbd)
atl_fuzzer(fuzz_pbs_answers fuzz_pbs_answers.c LIBS atl_pbs -Wl,--wrap=atl_pbs_client_call)
atl_fuzzer(fuzz_pbs_session fuzz_pbs_session.c LIBS atl_pbs -Wl,--wrap=atl_pbs_client_upgrade
  -Wl,--wrap=atl_pbs_connection_queue,--wrap=atl_pbs_connection_flush
  -Wl,--wrap=atl_pbs_connection_read,--wrap=atl_pbs_connection_wait)
