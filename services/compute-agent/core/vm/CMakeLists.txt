# Virtual machines: pure decisions.
target_sources(compute_core PRIVATE boot.c check.c check_devices.c cloudinit.c
  cloudinit_settings.c config.c defaults.c domxml.c domxml_cpu.c domxml_disk.c
  disk_source.c domain.c efi_store.c layers.c
  domxml_args.c domxml_host.c domxml_pci.c domxml_platform.c domxml_usb.c cpu_flags.c command.c
  domxml_live.c domxml_net.c drive.c drive_move.c probe.c request.c sample.c update.c xml.c)
target_sources(compute_core PRIVATE advice.c backup.c balloon.c disks.c efi_keys.c memory_image.c needs.c ovf_environment.c
  processor.c qemu_versions.c restore.c trial.c)
