pkg_check_modules(VM_XML REQUIRED IMPORTED_TARGET libxml-2.0)
atl_unit_test(test_compute_domxml test_domxml.c LIBS compute_core atl_proto LABEL scenario)
atl_unit_test(test_compute_cloudinit test_cloudinit.c LIBS compute_core atl_proto crypt LABEL scenario)
foreach(name config update guest guest_states sample migrate ha_list cleanup addresses interfaces spice)
  atl_unit_test(test_compute_${name} test_${name}.c LIBS compute_core atl_proto)
endforeach()
atl_fuzzer(fuzz_console_client fuzz_console_client.c LIBS compute_core)
atl_unit_test(test_compute_figures test_figures.c LIBS compute_core atl_proto)
atl_unit_test(test_compute_catalog test_catalog.c LIBS compute_core atl_proto)
atl_fuzzer(fuzz_domxml fuzz_domxml.c LIBS compute_core atl_proto PkgConfig::VM_XML)
atl_fuzzer(fuzz_catalog fuzz_catalog.c LIBS compute_core atl_proto)

atl_unit_test(test_ct_config test_ct_config.c LIBS compute_core atl_proto LABEL scenario)

# The driver with a real liblxc: needs root, takes a minute and cleans up after itself.
atl_unit_test(test_lxc_driver test_lxc_driver.c LIBS compute_drivers LABEL component TIMEOUT 120)
target_compile_definitions(test_lxc_driver PRIVATE CT_HELPER_DIR="${CMAKE_BINARY_DIR}/bin")
add_dependencies(test_lxc_driver atoll-lxc-start atoll-lxc-unpack atoll-confine)
set_target_properties(test_lxc_driver PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin) # beside atoll-confine

atl_unit_test(test_ct_migrate test_ct_migrate.c LIBS compute_core atl_proto)
atl_unit_test(test_ct_doc test_ct_doc.c LIBS compute_core atl_proto)
atl_unit_test(test_ct_setup test_ct_setup.c LIBS compute_core atl_proto LABEL scenario)
atl_unit_test(test_ct_dhcp6 test_dhcp6.c LIBS compute_core)
atl_fuzzer(fuzz_dhcp6 fuzz_dhcp6.c LIBS compute_core)
atl_fuzzer(fuzz_lxc_doc fuzz_lxc_doc.c LIBS compute_core atl_proto)
atl_fuzzer(fuzz_lxc_image fuzz_lxc_image.c LIBS compute_core atl_proto)
atl_fuzzer(fuzz_restore_config fuzz_restore_config.c ../ct/lxc-files/exclude.c LIBS compute_core atl_proto)
atl_fuzzer(fuzz_lxc_setup fuzz_lxc_setup.c LIBS compute_core atl_proto)

atl_unit_test(test_compute_fake test_fake.c LIBS compute_drivers)
atl_unit_test(test_compute_isolate test_isolate.c LIBS compute_core atl_proto)
atl_unit_test(test_compute_snapshots test_snapshots.c LIBS compute_core atl_proto)
atl_unit_test(test_compute_local test_local.c LIBS compute_core atl_proto)
