# libvirt and liblxc. Tests link the library, which does not need libvirt.
atl_library(compute_drivers guest_log.c lxc.c lxc_cgroup.c lxc_driver.c lxc_end.c lxc_grow.c lxc_lock.c lxc_mounts.c lxc_net.c
  lxc_quiesce.c LIBS compute_core atl_io)
target_sources(atoll-compute-agent PRIVATE driver.c libvirt.c libvirt_apparmor.c libvirt_survey.c libvirt_volumes.c procfs.c serial_agent.c stalls.c)
