atl_unit_test(test_site_rights test_site_rights.c LIBS site_agent_core)
atl_unit_test(test_site_plans test_site_plans.c LIBS site_agent_core)
atl_unit_test(test_site_simulation test_site_simulation.c LIBS site_agent_core)
atl_unit_test(test_site_answers test_site_answers.c ${CMAKE_SOURCE_DIR}/common/client/client.c
  ${CMAKE_SOURCE_DIR}/common/client/guest.c LIBS site_agent_core)
atl_fuzzer(fuzz_site_answers fuzz_site_answers.c LIBS site_agent_core)
