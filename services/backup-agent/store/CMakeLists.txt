find_package(Threads REQUIRED)

atl_core(backup_store_core ../core/store/deletion.c ../core/store/filter.c ../core/store/marks.c ../core/store/request.c
  ../core/store/rights.c ../core/store/settings.c ../core/store/sync_plan.c ../core/store/sync_request.c
  ../core/store/upload.c ../core/s3/answer.c ../core/s3/layout.c ../core/s3/ledger.c ../core/s3/rules.c ../core/s3/sign.c
  LIBS atl_import_format atl_pbs_format atl_http_core atl_identity)
target_include_directories(backup_store_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/..)

# The module of the agent.
target_sources(atoll-backup-agent PRIVATE listener.c module.c rpc_query.c rpc_server.c rpc_stores.c rpc_syncs.c storages.c
  report.c rpc_endpoints.c schedule.c)
target_link_libraries(atoll-backup-agent PRIVATE backup_store_core atl_cert)

# A store on disk, and the work on it.
atl_library(backup_store_data data/chunks.c data/datastore.c data/files.c data/snapshots.c data/writer.c
  work/collect.c work/job.c work/move.c work/prune.c work/verify.c work/work.c LIBS backup_store_core atl_io Threads::Threads)

atl_service(backup-store helper/main.c helper/query.c helper/task.c helper/task_create.c
  server/access.c server/call.c server/connection.c server/dispatch.c server/exchange.c server/guard.c
  server/rest.c server/rest_files.c server/rest_groups.c server/rest_jobs.c server/rest_snapshots.c server/rest_status.c
  server/session.c sync/copy.c sync/sync.c
  s3/client.c s3/delete.c s3/driver.c s3/mirror.c s3/probe.c s3/remove.c s3/sync.c s3/task.c s3/upload.c work/bin.c
  LIBS backup_store_data atl_store_client backup_browse atl_pbs atl_import_format atl_os atl_http_client atl_http_server)
add_dependencies(atoll-backup-agent atoll-backup-store)
add_subdirectory(tests)
