find_path(CZMQ_HEADERS czmq.h REQUIRED) # only the headers; see cli_certificate.c
pkg_check_modules(JSONC REQUIRED IMPORTED_TARGET json-c)
atl_core(cli_core core/cli_ceph.c core/cli_commands.c core/cli_args.c core/cli_complete.c core/cli_forms.c core/cli_help.c core/cli_man.c core/cli_confirm.c core/cli_table.c
  core/cli_text.c core/cli_units.c core/cli_aliases.c core/cli_hints.c core/cli_answer.c core/cli_children.c core/cli_data.c
  core/cli_former.c core/cli_link.c core/cli_machine.c core/cli_owner.c core/cli_report.c core/cli_box.c core/cli_columns.c
  core/cli_outcome.c
  LIBS atl_identity atl_proto PkgConfig::JSONC)
target_include_directories(cli_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

add_executable(atoll main.c cli_backup.c cli_care.c
  cli_ceph.c cli_certificate.c cli_channel.c cli_console.c cli_download.c cli_events.c cli_exec.c
  cli_import.c cli_input.c cli_journal.c cli_live.c cli_local.c cli_nodes.c cli_pages.c cli_remote.c cli_run.c
  cli_keygen.c cli_steps.c cli_store.c cli_upload.c cli_container.c cli_copy.c cli_import_machine.c cli_launch.c cli_root.c cli_vm.c
  cli_proof.c cli_pve.c cli_recovery.c cli_site.c cli_volume.c cli_links.c)
target_link_libraries(atoll PRIVATE cli_core atl_websocket atl_import atl_console atl_stream atl_io atl_proto atl_pure PkgConfig::JSONC atl_flags)
target_compile_definitions(atoll PRIVATE ATL_VERSION="${PROJECT_VERSION}")
target_include_directories(atoll PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
atl_program(atoll)
install(TARGETS atoll RUNTIME DESTINATION bin)
# Links such as qm (core/cli_aliases.h). The package keeps them in a private folder to avoid file conflicts;
# deploy/package/links puts them into /usr/bin and /usr/sbin.
set(links ${CMAKE_BINARY_DIR}/links)
file(MAKE_DIRECTORY ${links})
foreach(name qm pct pvesh pvesm pveum pvecm pvesr ha-manager vzdump qmrestore pveam pveceph pveversion
             pve-firewall pvenode pvereport)
  add_custom_command(TARGET atoll POST_BUILD
    COMMAND ${CMAKE_COMMAND} -E create_symlink atoll $<TARGET_FILE_DIR:atoll>/${name})
  file(CREATE_LINK ../../../bin/atoll ${links}/${name} SYMBOLIC)
  install(FILES ${links}/${name} DESTINATION share/atoll/links)
endforeach()

atl_unit_test(test_cli tests/test_cli.c LIBS cli_core atl_proto)
atl_unit_test(test_cli_aliases tests/test_cli_aliases.c LIBS cli_core atl_proto)
atl_unit_test(test_cli_text tests/test_cli_text.c LIBS cli_core atl_proto)
atl_fuzzer(fuzz_cli_text tests/fuzz_cli_text.c LIBS cli_core atl_pure)
atl_fuzzer(fuzz_cli_owner tests/fuzz_cli_owner.c LIBS cli_core atl_pure)
atl_fuzzer(fuzz_cli_box tests/fuzz_cli_box.c LIBS cli_core atl_proto atl_pure)
