# Replication jobs and their schedule.
atl_core(backup_replication_core ../core/replication/jobs.c LIBS atl_pure atl_identity atl_proto)
target_include_directories(backup_replication_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_sources(atoll-backup-agent PRIVATE rpc.c scheduler.c view.c)
target_link_libraries(atoll-backup-agent PRIVATE backup_replication_core atl_replica)
add_subdirectory(tests)
