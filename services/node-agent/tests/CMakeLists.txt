atl_fuzzer(fuzz_host_texts fuzz_host_texts.c LIBS node_agent_core)
atl_fuzzer(fuzz_host_acme fuzz_host_acme.c LIBS node_agent_core)
atl_fuzzer(fuzz_host_notify fuzz_host_notify.c LIBS node_agent_core)
atl_unit_test(test_host_warnings test_host_warnings.c LIBS node_agent_core)
