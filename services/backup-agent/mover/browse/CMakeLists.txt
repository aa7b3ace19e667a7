# The mover for single files. It carries the two scripts of its VM as arrays of bytes.
set(arrays "")
foreach(script start init)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS vm-${script}.sh)
  file(READ vm-${script}.sh bytes HEX)
  string(REGEX REPLACE "(..)" "0x\\1," bytes "${bytes}")
  string(APPEND arrays "static const unsigned char vm_${script}[] = {${bytes}0};\n")
endforeach()
file(CONFIGURE OUTPUT vm_scripts.h CONTENT "${arrays}")

# The backup server also uses this part.
atl_library(backup_browse backup.c download.c listing.c tree_pxar.c
  LIBS atl_file_streams atl_vma_image atl_pbs_place atl_io)

add_executable(atoll-backup-browse main.c tree_tar.c tree_vm.c vm.c)
target_include_directories(atoll-backup-browse PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(atoll-backup-browse PRIVATE backup_browse atl_nbd atl_stream atl_flags)
atl_program(atoll-backup-browse)
install(TARGETS atoll-backup-browse RUNTIME DESTINATION libexec/atoll)

atl_fuzzer(fuzz_browse_listing tests/fuzz_browse_listing.c listing.c LIBS atl_pxar atl_proto)
