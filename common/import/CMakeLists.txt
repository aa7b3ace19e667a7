# Descriptions of virtual machines of other hypervisors.
atl_core(atl_import_format format/drives.c format/machine.c format/ostype.c format/ovf.c format/ovf_unused.c LIBS atl_proto)

atl_unit_test(test_ovf tests/test_ovf.c LIBS atl_import_format atl_os)
atl_fuzzer(fuzz_ovf tests/fuzz_ovf.c LIBS atl_import_format atl_os)
