atl_library(importer_pve_rig import_rig.c LIBS importer_pve_core)
atl_unit_test(test_pve_plan test_pve_plan.c LIBS importer_pve_rig)
atl_fuzzer(fuzz_pve_plan fuzz_pve_plan.c LIBS importer_pve_rig)
atl_fuzzer(fuzz_pve_source fuzz_pve_source.c LIBS importer_pve_readers)
