# Descriptions of virtual machines of other hypervisors.
pkg_check_modules(IMPORT_XML REQUIRED libxml-2.0) # only the headers; see xml_read.c
atl_core(atl_import_format format/drives.c format/machine.c format/ostype.c format/ovf.c format/ovf_unused.c format/xml.c LIBS atl_proto)
atl_library(atl_import xml_read.c LIBS atl_import_format atl_os)
target_include_directories(atl_import SYSTEM PRIVATE ${IMPORT_XML_INCLUDE_DIRS})

atl_unit_test(test_ovf tests/test_ovf.c LIBS atl_import)
atl_fuzzer(fuzz_ovf tests/fuzz_ovf.c LIBS atl_import)
