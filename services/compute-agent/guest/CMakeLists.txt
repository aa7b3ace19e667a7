# Code that virtual machines and containers share.
target_sources(atoll-compute-agent PRIVATE bandwidth.c boot.c cleanup.c crash.c create.c file_warnings.c guest.c guest_info.c ha.c
  claims.c firewall.c handover.c hook.c permissions.c owner.c purge.c reach.c tags.c task.c task_remove.c task_volumes.c)
target_sources(atoll-compute-agent PRIVATE check.c target_storage.c keep_current.c repairs.c task_bin.c task_bin_return.c task_launch.c task_ports.c)
target_sources(atoll-compute-agent PRIVATE logs.c preview.c task_preview.c task_preview_backups.c)
