find_path(CZMQ_HEADERS czmq.h REQUIRED) # only the headers; see certificate.c
pkg_check_modules(JSONC REQUIRED IMPORTED_TARGET json-c)
atl_core(cli_core core/ceph.c core/commands.c core/args.c core/complete.c core/forms.c core/help.c core/man.c core/confirm.c core/table.c
  core/text.c core/units.c core/aliases.c core/hints.c core/answer.c core/children.c core/data.c
  core/link.c core/machine.c core/owner.c core/report.c core/box.c core/columns.c core/placement.c
  core/outcome.c core/program.c core/positionals.c core/everyday.c core/guests.c core/suggest.c core/view.c core/task_words.c core/screen.c
  LIBS atl_identity atl_proto PkgConfig::JSONC)
target_include_directories(cli_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

add_executable(atoll main.c application.c backup.c doctor.c
  ceph.c certificate.c compose.c channel.c console.c download.c events.c exec.c
  import.c input.c journal.c live.c local.c nodes.c pages.c remote.c run.c
  keygen.c steps.c store.c upload.c container.c copy.c import_machine.c launch.c root.c vm.c
  bin.c guests.c preview.c proof.c pve.c recovery.c session.c session_copy.c site.c volume.c links.c)
target_link_libraries(atoll PRIVATE cli_core atl_websocket atl_import_format atl_os atl_console atl_stream atl_io atl_proto atl_pure PkgConfig::JSONC atl_flags)
target_compile_definitions(atoll PRIVATE ATL_VERSION="${PROJECT_VERSION}")
target_include_directories(atoll PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
atl_program(atoll)
install(TARGETS atoll RUNTIME DESTINATION bin)
add_executable(atoll-copy copy/main.c)
target_link_libraries(atoll-copy PRIVATE atl_file_streams atl_flags)
atl_program(atoll-copy)
install(TARGETS atoll-copy RUNTIME DESTINATION libexec/atoll)
# Links such as qm (core/aliases.h). The package keeps them in a private folder to avoid file conflicts;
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
atl_unit_test(test_cli_everyday tests/test_cli_everyday.c LIBS cli_core atl_proto)
atl_unit_test(test_cli_text tests/test_cli_text.c LIBS cli_core atl_proto)
atl_fuzzer(fuzz_cli_text tests/fuzz_cli_text.c LIBS cli_core atl_pure)
atl_fuzzer(fuzz_cli_owner tests/fuzz_cli_owner.c LIBS cli_core atl_pure)
atl_fuzzer(fuzz_cli_box tests/fuzz_cli_box.c LIBS cli_core atl_proto atl_pure)
