# Migration between nodes.
target_sources(atoll-compute-agent PRIVATE affinity.c ct_volumes.c module.c move.c processors.c rpc_ct.c
  rpc_ct_check.c rpc_vm.c task_ct.c task_vm_recover.c task_vm_source.c task_vm_target.c tunnel.c vm_transfer.c
  vm_bitmaps.c vm_changes.c vm_connections.c vm_volumes.c)

# Moving to another cluster.
target_sources(atoll-compute-agent PRIVATE remote.c rpc_remote.c task_remote_source.c task_remote_target.c)

# Receiving from Proxmox VE.
target_sources(atoll-compute-agent PRIVATE mtunnel_commands.c mtunnel_import.c rpc_mtunnel.c rpc_mtunnel_admit.c
  task_mtunnel.c)
