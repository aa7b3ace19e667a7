# Reads the folder of a store without any service.
add_executable(atoll-recover main.c contents.c snapshots.c)
target_link_libraries(atoll-recover PRIVATE atl_pbs atl_extract atl_flags)
atl_program(atoll-recover)
install(TARGETS atoll-recover RUNTIME DESTINATION bin)
install(FILES atoll-recover.1 DESTINATION share/man/man1)
