# Backups on request, backup jobs and test restores.
set(core ${CMAKE_CURRENT_SOURCE_DIR}/../core/jobs)
atl_core(backup_jobs_core ${core}/file.c ${core}/mail.c ${core}/schedule.c ${core}/selection.c ${core}/settings.c
  ${core}/turns.c LIBS atl_pure atl_identity atl_proto)
target_include_directories(backup_jobs_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_sources(atoll-backup-agent PRIVATE jobs.c queue.c rpc_jobs.c rpc_reports.c rpc_vzdump.c run.c scheduler.c
  task_restore_test.c task_vzdump.c)
target_link_libraries(atoll-backup-agent PRIVATE backup_jobs_core)
add_subdirectory(tests)
