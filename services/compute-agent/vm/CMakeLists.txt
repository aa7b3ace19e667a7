# Virtual machines.
target_sources(atoll-compute-agent PRIVATE accel.c addresses.c bitmaps.c hypervisor.c json.c live_state.c permissions.c qmp.c
  qmp_state.c rpc.c rpc_agent.c
  rpc_create.c rpc_status.c rpc_update.c task.c task_cloudinit.c task_create.c task_destroy.c
  task_models.c task_power.c task_timeout.c task_update.c
  task_volume.c unplug.c update_wait.c vm.c volume_lookup.c)
target_sources(atoll-compute-agent PRIVATE exits.c query.c rpc_agent_file.c rpc_cloudinit.c rpc_pull.c task_devices.c
  task_net.c task_resize.c task_tpm.c)
add_subdirectory(hardware)
target_sources(atoll-compute-agent PRIVATE memory.c processor.c sockets.c task_check.c task_efi_keys.c task_folders.c task_trial.c
  qemu_version.c task_mirror_room.c task_usb.c usb.c)
