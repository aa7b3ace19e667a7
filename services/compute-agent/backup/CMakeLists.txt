# Backups and restores of guests.
target_sources(atoll-compute-agent PRIVATE rpc.c hook.c place.c)
target_sources(atoll-compute-agent PRIVATE assist.c restore_test.c)
target_sources(atoll-compute-agent PRIVATE file_rpc.c file_sessions.c)

target_sources(atoll-compute-agent PRIVATE vm_backup.c)

target_sources(atoll-compute-agent PRIVATE ct_backup.c ct_restore.c ct_task_backup.c ct_task_restore.c ct_transfer.c)
