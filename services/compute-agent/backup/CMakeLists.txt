# Backups and restores of guests.
target_sources(atoll-compute-agent PRIVATE rpc.c digest.c hook.c place.c scratch.c twins.c)
target_sources(atoll-compute-agent PRIVATE assist.c restore_test.c)
target_sources(atoll-compute-agent PRIVATE file_rpc.c file_sessions.c)

target_sources(atoll-compute-agent PRIVATE vm_backup.c vm_bitmap.c vm_contents.c vm_export.c vm_in_place.c vm_mover.c
  vm_import_live.c vm_live.c vm_overlay.c vm_restore_live.c vm_rpc_restore.c vm_scratch.c vm_task_backup.c vm_task_restore.c)

target_sources(atoll-compute-agent PRIVATE ct_backup.c ct_restore.c ct_restore_live.c ct_task_backup.c
  ct_task_restore.c ct_transfer.c)
target_link_libraries(atoll-compute-agent PRIVATE ct_helper atl_failed_logs)
