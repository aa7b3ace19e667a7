
atl_unit_test(test_pxar test_pxar.c LIBS atl_extract)
atl_fuzzer(fuzz_pxar fuzz_pxar.c LIBS atl_pxar)
