# The commands for root on the node.
target_sources(atoll-compute-agent PRIVATE rpc.c task.c task_mount.c task_rescan.c task_showcmd.c task_space.c trees.c
  ../drivers/libvirt_command.c)
target_link_libraries(atoll-compute-agent PRIVATE ct_helper)
