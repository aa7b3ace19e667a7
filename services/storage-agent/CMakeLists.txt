find_package(OpenSSL REQUIRED)
find_package(Threads REQUIRED)
atl_core(storage_agent_core core/volume.c core/image.c core/plan.c core/config.c core/types.c core/volume_chunk.c
  core/probe.c core/uses.c core/damage.c core/report.c core/prune.c core/secrets.c core/store_folder.c core/remains.c
  core/tool_user.c core/unlisted.c core/snapshot_overlay.c
  LIBS atl_identity atl_replica atl_pbs_format atl_proto OpenSSL::Crypto)
target_include_directories(storage_agent_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
atl_library(storage_agent_drivers drivers/drivers.c drivers/dir.c drivers/dir_create.c drivers/dir_remove.c
  drivers/dir_snapshot.c drivers/dir_clone.c drivers/dir_backup.c drivers/pbs.c
  folder_copy.c folder_copy_data.c folder_tar.c run.c source.c LIBS storage_agent_core atl_failed_logs atl_pbs atl_io Threads::Threads)
atl_service(storage-agent main.c storage.c job.c rpc_config.c rpc_node.c rpc_volume.c copy_job.c rpc_import.c rpc_move.c rpc_upload.c push.c task_volume.c
  rpc_check.c rpc_clone.c rpc_snapshot.c LIBS storage_agent_drivers atl_store_client atl_stream)
target_sources(atoll-storage-agent PRIVATE rpc_alloc.c rpc_path.c rpc_snippet.c snapshot_view.c)
target_sources(storage_agent_drivers PRIVATE drivers/dir_bitmap.c drivers/dir_download.c drivers/dir_flatten.c)
add_subdirectory(backup)
add_subdirectory(core/download)
add_subdirectory(download)
add_subdirectory(remains)
add_subdirectory(tests)
target_sources(storage_agent_drivers PRIVATE drivers/dir_replica.c)
target_sources(atoll-storage-agent PRIVATE rpc_replica.c)
target_link_libraries(atoll-storage-agent PRIVATE atl_block_digest)
