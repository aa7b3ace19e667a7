# Containers: pure decisions.
target_sources(compute_core PRIVATE backup.c config.c devices.c dhcp6.c doc.c effect.c helper_spec.c hotplug.c image.c limits.c
  mount_map.c mounts.c needs.c nesting.c net.c setup.c setup_net.c setup_ostype.c setup_section.c slots.c stat.c update.c user.c volume.c
  env.c process.c)
