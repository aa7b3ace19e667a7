# Each folder adds its own files to this target.
atl_service(backup-agent main.c backup.c LIBS atl_backup_jobs atl_store_client atl_proto)
add_subdirectory(jobs)
add_subdirectory(mover/files)
add_subdirectory(mover/image)
add_subdirectory(store)
add_subdirectory(replication)
add_subdirectory(mover/browse)
add_subdirectory(recover)
