atl_unit_test(test_ceph test_ceph.c LIBS ceph_agent_core)
atl_fuzzer(fuzz_ceph fuzz_ceph.c LIBS ceph_agent_core)
