atl_unit_test(test_store_core test_store_core.c LIBS backup_store_core)
atl_unit_test(test_store_kill test_store_kill.c LIBS backup_store_data)
target_link_options(test_store_kill PRIVATE
  LINKER:--wrap=fsync,--wrap=renameat,--wrap=unlinkat,--wrap=mkdirat,--wrap=sync_file_range)
atl_fuzzer(fuzz_store_request fuzz_store_request.c LIBS backup_store_core)
atl_fuzzer(fuzz_store_h2 fuzz_store_h2.c ../server/call.c ../server/dispatch.c ../server/exchange.c
  LIBS backup_store_data atl_http_server)
atl_unit_test(test_s3_core test_s3_core.c LIBS backup_store_core atl_import_format atl_os)
atl_fuzzer(fuzz_s3 fuzz_s3.c LIBS backup_store_core atl_import_format atl_os)
