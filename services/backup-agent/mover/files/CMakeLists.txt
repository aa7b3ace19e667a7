# The mover for the files of containers.
add_executable(atoll-backup-files archive.c main.c reuse.c store_read.c store_write.c)
target_link_libraries(atoll-backup-files PRIVATE atl_file_streams atl_pbs_place atl_flags)
atl_program(atoll-backup-files)
install(TARGETS atoll-backup-files RUNTIME DESTINATION libexec/atoll)
