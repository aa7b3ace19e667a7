find_package(OpenSSL REQUIRED)
find_package(Threads REQUIRED)
atl_core(storage_agent_core core/volume.c core/image.c core/offer.c core/plan.c core/config.c core/types.c core/volume_chunk.c
  core/probe.c core/uses.c core/damage.c core/report.c core/prune.c core/secrets.c core/store_folder.c core/remains.c
  core/unlisted.c core/snapshot_overlay.c core/lun.c core/inventory.c
  LIBS atl_bin atl_identity atl_replica atl_ties atl_pbs_format atl_proto OpenSSL::Crypto)
target_include_directories(storage_agent_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
atl_library(storage_agent_drivers drivers/drivers.c drivers/dir.c drivers/dir_create.c drivers/dir_remove.c
  drivers/dir_snapshot.c drivers/dir_clone.c drivers/dir_backup.c drivers/dir_bitmap.c drivers/dir_download.c
  drivers/dir_mount.c drivers/dir_templates.c
  drivers/dir_flatten.c drivers/dir_probe.c drivers/dir_replica.c drivers/pbs.c
  drivers/device.c drivers/device_create.c drivers/mounted.c worker/client.c worker/health.c worker/holders.c
  tools/zeros.c drivers/luns.c
  tools/folder_copy.c tools/folder_copy_data.c tools/folder_tar.c tools/run.c tools/source.c
  LIBS storage_agent_core atl_block_digest atl_extract atl_failed_logs atl_pbs atl_io Threads::Threads)
atl_service(storage-agent main.c storage.c bin_use.c job.c push.c rpc_config.c content/rpc_scan.c
  content/rpc_node.c content/rpc_snippet.c content/rpc_upload.c content/rpc_copy.c content/rpc_stream.c
  content/meter.c content/stream.c content/task_copy.c content/task_export.c content/task_import.c content/task_native.c
  transfer/copy_job.c transfer/rpc_import.c volumes/rpc_move.c transfer/wire.c transfer/streams.c transfer/pump.c
  transfer/rpc_conversions.c transfer/send_raw.c
  volumes/rpc_alloc.c volumes/rpc_check.c volumes/rpc_clone.c volumes/rpc_path.c volumes/rpc_replica.c
  volumes/rpc_snapshot.c volumes/rpc_volume.c volumes/snapshot_view.c tasks.c
  LIBS storage_agent_drivers atl_store_client atl_stream atl_block_digest atl_nbd)
target_sources(storage_agent_core PRIVATE core/lock.c core/chain.c core/history.c core/identity.c)
target_sources(storage_agent_drivers PRIVATE worker/lock.c drivers/group.c drivers/chain.c drivers/chain_snapshot.c
  drivers/chain_volume.c drivers/dir_chain.c files/client.c files/files.c files/mount.c drivers/btrfs.c drivers/device_replica.c)
target_link_libraries(storage_agent_drivers PUBLIC atl_store_client)
target_sources(atoll-storage-agent PRIVATE worker/rpc_lock.c worker/secrets.c content/alias.c content/rpc_about.c
  content/import_draft.c content/rpc_tunnel.c)
atl_service(storage-files helpers/files.c LIBS storage_agent_drivers)
atl_service(storage-tar helpers/tar.c LIBS atl_file_streams)
add_dependencies(atoll-storage-agent atoll-storage-files atoll-storage-tar atoll-confine)
target_sources(storage_agent_drivers PRIVATE drivers/scratch.c files/tree.c process/process.c tools/image.c)
target_sources(atoll-storage-agent PRIVATE volumes/scratch.c volumes/send_staged.c)
target_sources(storage_agent_drivers PRIVATE drivers/bin.c drivers/bin_files.c drivers/bin_volume.c)
target_sources(atoll-storage-agent PRIVATE volumes/bin_keeper.c volumes/rpc_bin.c volumes/rpc_bin_files.c volumes/rpc_bin_overwrite.c)
add_subdirectory(backup)
add_subdirectory(ceph)
add_subdirectory(core/images)
add_subdirectory(disks)
add_subdirectory(images)
add_subdirectory(core/import)
add_subdirectory(import)
add_subdirectory(remains)
add_subdirectory(tests)
