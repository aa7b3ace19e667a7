# The mover for the disks of virtual machines.
pkg_check_modules(IMAGE_NBD REQUIRED IMPORTED_TARGET libnbd)
add_executable(atoll-backup-image main.c disk.c report.c serve.c store.c stream.c vma_read.c vma_write.c)
target_link_libraries(atoll-backup-image PRIVATE atl_vma_image atl_pbs_place atl_pbs atl_io atl_proto atl_flags
  PkgConfig::IMAGE_NBD)
atl_program(atoll-backup-image)
install(TARGETS atoll-backup-image RUNTIME DESTINATION libexec/atoll)
target_link_libraries(atoll-backup-image PRIVATE atl_nbd_server)
