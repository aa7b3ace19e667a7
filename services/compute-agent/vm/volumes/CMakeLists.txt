# Snapshots, hibernation, clones, templates and disk moves of virtual machines.
target_sources(atoll-compute-agent PRIVATE journal.c module.c operation.c rpc_disks.c rpc_operation.c unfinished.c rpc_snapshot.c task_clone.c
  task_chain.c task_freeze.c task_memory.c task_mirror.c task_move_disk.c task_snapshot.c task_template.c)
