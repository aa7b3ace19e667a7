# Containers.
target_sources(atoll-compute-agent PRIVATE creations.c ct.c permissions.c rpc_actions.c rpc_clone.c rpc_create.c rpc_snapshot.c
  rpc_sockets.c rpc_start.c rpc_status.c rpc_update.c rpc_volumes.c task.c task_check.c task_clone.c task_create.c
  task_hotplug.c task_journal.c task_operation.c task_power.c task_remove.c task_resize.c task_snapshot.c task_volumes.c
  ends.c file_calls.c rpc_application.c spare_key.c task_update.c)

pkg_check_modules(LXC REQUIRED IMPORTED_TARGET lxc)
pkg_check_modules(ARCHIVE REQUIRED IMPORTED_TARGET libarchive)

# Shared by the helpers: private mounts, and a sandbox inside the container's root.
atl_library(ct_helper helper/fill.c helper/host_keys.c helper/host_paths.c helper/idmap.c helper/mmp.c helper/mounts.c
  helper/sandbox.c helper/setup.c helper/spec.c helper/targets.c helper/timezone.c
  LIBS compute_core atl_tool atl_os atl_pure atl_proto)
foreach(helper lxc-start lxc-plug lxc-await lxc-setup lxc-unpack lxc-files lxc-exec)
  file(GLOB helper_sources CONFIGURE_DEPENDS ${helper}/*.c)
  add_executable(atoll-${helper} ${helper_sources})
  target_link_libraries(atoll-${helper} PRIVATE ct_helper atl_flags)
  atl_program(atoll-${helper})
  install(TARGETS atoll-${helper} RUNTIME DESTINATION libexec/atoll)
endforeach()
target_sources(atoll-lxc-start PRIVATE ../drivers/lxc.c ../drivers/lxc_cgroup.c ../drivers/lxc_lock.c
               ../drivers/guest_log.c ../drivers/lxc_end.c ../drivers/lxc_mounts.c ../drivers/lxc_quiesce.c)
target_link_libraries(atoll-lxc-start PRIVATE PkgConfig::LXC)
# The start worker does not use the bus. The linker drops that code but would still require ZeroMQ,
# which dominates the load time. Release builds therefore link the archives without their dependencies.
# Sanitizers keep more code alive, so other builds link normally.
if(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
  add_dependencies(atoll-lxc-start atl_io)
  target_link_libraries(atoll-lxc-start PRIVATE $<TARGET_FILE:atl_io> atl_os atl_pure)
else()
  target_link_libraries(atoll-lxc-start PRIVATE atl_io)
endif()
target_link_libraries(atoll-lxc-plug PRIVATE atl_io)
target_link_libraries(atoll-lxc-unpack PRIVATE atl_file_streams PkgConfig::ARCHIVE)
target_link_libraries(atoll-lxc-files PRIVATE atl_file_streams)
target_link_libraries(atoll-lxc-exec PRIVATE atl_file_streams PkgConfig::LXC)
