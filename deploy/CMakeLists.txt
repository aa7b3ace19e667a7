# Installs units, scripts and manual pages, and defines the Debian packages: run `cpack` in the build folder.
include(GNUInstallDirs)
find_program(ATL_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)
set(ATL_LIBEXEC ${CMAKE_INSTALL_PREFIX}/libexec/atoll)
set(ATL_SHARE ${CMAKE_INSTALL_PREFIX}/share/atoll)
set(ATL_PACKAGE ${CMAKE_BINARY_DIR}/package)

file(GLOB sources CONFIGURE_DEPENDS package/*.py package/*.sh package/*/p* node/*.py bus-callers.txt)
add_custom_command(OUTPUT ${ATL_PACKAGE}/atoll.target
  COMMAND ${ATL_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/package/generate.py ${ATL_PACKAGE} ${ATL_LIBEXEC} ${ATL_SHARE}
  DEPENDS ${sources} VERBATIM)
add_custom_command(OUTPUT ${ATL_PACKAGE}/atoll.bash
  COMMAND ${CMAKE_COMMAND} -E make_directory ${ATL_PACKAGE}
  COMMAND atoll completion bash > ${ATL_PACKAGE}/atoll.bash
  DEPENDS atoll VERBATIM)
add_custom_command(OUTPUT ${ATL_PACKAGE}/man/atoll.1
  COMMAND ${CMAKE_COMMAND} -E make_directory ${ATL_PACKAGE}/man
  COMMAND atoll completion man ${ATL_PACKAGE}/man
  DEPENDS atoll VERBATIM)
add_custom_target(package_files ALL DEPENDS ${ATL_PACKAGE}/atoll.target ${ATL_PACKAGE}/atoll.bash ${ATL_PACKAGE}/man/atoll.1)
add_dependencies(programs package_files)

# There are three packages: node (the default component), witness and associate.
install(DIRECTORY ${ATL_PACKAGE}/ DESTINATION lib/systemd/system
  FILES_MATCHING PATTERN "*.service" PATTERN "*.target" PATTERN atoll-witness.service EXCLUDE
  PATTERN atoll-associate.service EXCLUDE PATTERN man EXCLUDE PATTERN control EXCLUDE)
install(PROGRAMS package/node-name DESTINATION sbin RENAME atoll-node-name)
install(FILES package/node/atoll-node-name.8 DESTINATION share/man/man8)
install(PROGRAMS package/first-start DESTINATION libexec/atoll RENAME atoll-first-start)
install(PROGRAMS package/guests-down DESTINATION libexec/atoll RENAME atoll-guests-down)
install(PROGRAMS package/foreign-units DESTINATION libexec/atoll RENAME atoll-foreign-units)
install(PROGRAMS node/keep-firmware.sh DESTINATION libexec/atoll RENAME atoll-keep-firmware)
install(FILES package/node/apparmor DESTINATION /etc/apparmor.d/abstractions/libvirt-qemu.d RENAME atoll)
install(FILES package/node/guest-arrays.rules DESTINATION lib/udev/rules.d RENAME 62-atoll-guest-arrays.rules)
install(FILES package/node/guest-disks.rules DESTINATION lib/udev/rules.d RENAME 68-atoll-guest-disks.rules)
# It must come after 30-lxc-inotify.conf of the package lxc.
install(FILES package/node/sysctl.conf DESTINATION lib/sysctl.d RENAME 40-atoll.conf)
install(FILES ${ATL_PACKAGE}/atoll.sysusers DESTINATION lib/sysusers.d RENAME atoll.conf)
install(FILES ${ATL_PACKAGE}/atoll.tmpfiles DESTINATION lib/tmpfiles.d RENAME atoll.conf)
install(FILES ${ATL_PACKAGE}/atoll.rules DESTINATION share/polkit-1/rules.d RENAME 50-atoll.rules)
install(FILES ${ATL_PACKAGE}/atoll.bash DESTINATION share/bash-completion/completions RENAME atoll)
install(DIRECTORY ${ATL_PACKAGE}/man/ DESTINATION share/man/man1 FILES_MATCHING PATTERN "atoll*.1")
install(DIRECTORY ${ATL_PACKAGE}/man/ DESTINATION share/atoll/links FILES_MATCHING PATTERN "*.1" PATTERN "atoll*" EXCLUDE)
install(PROGRAMS package/node/ifupdown-hook DESTINATION libexec/atoll RENAME atoll-ifupdown-hook)
foreach(phase pre-up up post-down)
  file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/if-${phase}.d)
  file(CREATE_LINK /usr/libexec/atoll/atoll-ifupdown-hook ${CMAKE_CURRENT_BINARY_DIR}/if-${phase}.d/atoll SYMBOLIC)
  install(DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/if-${phase}.d DESTINATION /etc/network)
endforeach()
install(PROGRAMS package/links DESTINATION libexec/atoll RENAME atoll-links)
install(PROGRAMS node/lxc-path.sh DESTINATION libexec/atoll RENAME atoll-lxc-path)
install(FILES ${CMAKE_BINARY_DIR}/gen/openapi.json DESTINATION share/atoll)
# atoll-snapshot reads this file in the system that it returns to.
set(format_header ${CMAKE_SOURCE_DIR}/common/pure/formats/stored_format.h)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${format_header})
file(STRINGS ${format_header} format_line REGEX "^#define ATL_STORED_FORMAT +([0-9]+)$")
file(CONFIGURE OUTPUT stored-format CONTENT "${CMAKE_MATCH_1}\n")
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/stored-format DESTINATION share/atoll)
install(FILES monitoring/alerts.yml monitoring/dashboard.json DESTINATION share/atoll/monitoring)
install(FILES package/node/lintian-overrides DESTINATION share/lintian/overrides RENAME atoll)

install(FILES ${ATL_PACKAGE}/atoll-witness.service DESTINATION lib/systemd/system COMPONENT witness)
install(FILES ${ATL_PACKAGE}/atoll-witness.sysusers DESTINATION lib/sysusers.d RENAME atoll-witness.conf COMPONENT witness)
install(PROGRAMS package/foreign-units DESTINATION libexec/atoll RENAME atoll-foreign-units COMPONENT witness)
install(PROGRAMS node/qdevice.sh DESTINATION libexec/atoll RENAME atoll-qdevice COMPONENT witness)
install(FILES package/witness/atoll-witness.1 DESTINATION share/man/man1 COMPONENT witness)

install(FILES ${ATL_PACKAGE}/atoll-associate.service DESTINATION lib/systemd/system COMPONENT associate)
install(FILES ${ATL_PACKAGE}/atoll-associate.sysusers DESTINATION lib/sysusers.d RENAME atoll-associate.conf
  COMPONENT associate)
install(FILES ${ATL_PACKAGE}/atoll-associate.tmpfiles DESTINATION lib/tmpfiles.d RENAME atoll-associate.conf
  COMPONENT associate)
install(TARGETS atoll-api-gateway RUNTIME DESTINATION libexec/atoll COMPONENT associate)
install(FILES ${CMAKE_BINARY_DIR}/gen/openapi.json DESTINATION share/atoll COMPONENT associate)
install(FILES package/associate/atoll-associate.1 DESTINATION share/man/man1 COMPONENT associate)
install(PROGRAMS package/node-name DESTINATION libexec/atoll RENAME atoll-node-name COMPONENT associate)

# Turns a section of packages.txt into a dependency list for the release of Debian that builds the package.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS packages.txt)
function(atl_depends section ret)
  cmake_host_system_information(RESULT release QUERY DISTRIB_VERSION_ID)
  file(STRINGS ${CMAKE_CURRENT_SOURCE_DIR}/packages.txt lines REGEX "^${section} [^ ]+( ${release})?$")
  list(TRANSFORM lines REPLACE "^[a-z]+ ([^ ]+).*$" "\\1")
  if(release EQUAL 13) # earlier versions of its QEMU can damage disks; see qemu_versions.c of compute-agent
    list(TRANSFORM lines REPLACE "^qemu-system-x86$" "qemu-system-x86 (>= 1:10.0.11)")
  endif()
  list(JOIN lines ", " text)
  set(${ret} "${text}, systemd" PARENT_SCOPE)
endfunction()

# atl_package(COMPONENT NAME DESCRIPTION): applies the settings that all packages share.
macro(atl_package component name description)
  string(TOUPPER ${component} upper)
  set(CPACK_DEBIAN_${upper}_PACKAGE_NAME ${name})
  set(CPACK_DEBIAN_${upper}_FILE_NAME DEB-DEFAULT)
  set(CPACK_DEBIAN_${upper}_DESCRIPTION "${description}")
  set(CPACK_DEBIAN_${upper}_PACKAGE_SOURCE atoll)
  set(control ${ATL_PACKAGE}/control/${component})
  set(CPACK_DEBIAN_${upper}_PACKAGE_CONTROL_EXTRA ${control}/postinst ${control}/prerm ${control}/postrm)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/package/${component}/preinst)
    list(APPEND CPACK_DEBIAN_${upper}_PACKAGE_CONTROL_EXTRA ${control}/preinst)
  endif()
  install(FILES package/changelog package/copyright DESTINATION share/doc/${name} COMPONENT ${component})
  install(FILES ${ATL_PACKAGE}/atoll-retry@.service DESTINATION lib/systemd/system COMPONENT ${component})
  install(PROGRAMS package/retry DESTINATION libexec/atoll RENAME atoll-retry COMPONENT ${component})
endmacro()

set(CPACK_GENERATOR DEB)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_ALL node witness associate)
set(CPACK_PACKAGE_NAME atoll)
set(CPACK_PACKAGE_CONTACT "Atoll maintainers <maintainers@atoll.invalid>" CACHE STRING "Maintainer of the packages")
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_SOURCE_DIR}/package/finish.cmake)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
atl_package(node atoll "open virtualization platform: virtual machines, containers, clusters
Atoll runs QEMU virtual machines and LXC containers on one host or in a
cluster with high availability. It has a REST API and a command line.

This package contains the services and the command line of a node.")
# Control files get their modes from the build, because CPack's strict permissions make `triggers` executable.
foreach(name conffiles triggers)
  configure_file(package/node/${name} ${ATL_PACKAGE}/control/node/${name} COPYONLY NO_SOURCE_PERMISSIONS)
  list(APPEND CPACK_DEBIAN_NODE_PACKAGE_CONTROL_EXTRA ${ATL_PACKAGE}/control/node/${name})
endforeach()
atl_depends("(run|package)" CPACK_DEBIAN_NODE_PACKAGE_DEPENDS)
set(CPACK_DEBIAN_NODE_PACKAGE_CONFLICTS "atoll-witness, atoll-associate")
set(CPACK_DEBIAN_NODE_PACKAGE_RECOMMENDS "etcd-server, corosync, corosync-qdevice, gdisk, libnss3-tools, smartmontools")
set(CPACK_DEBIAN_NODE_PACKAGE_SUGGESTS "btrfs-progs, busybox, ceph-common, ceph-fuse, cifs-utils, fence-agents, frr, \
frr-pythontools, glusterfs-cli, glusterfs-client, ifenslave, ifupdown2 | ifupdown, libiscsi-bin, lvm2, multipath-tools, \
nfs-common, ntfs-3g, open-iscsi, ovmf, pci.ids, qemu-block-extra, smbclient, swtpm, thin-provisioning-tools, xfsprogs, \
zfsutils-linux")
atl_package(witness atoll-witness "witness of an Atoll cluster: a third vote for two nodes
Atoll is a virtualization platform. A witness runs no guests. Its vote lets
a cluster of two nodes keep its quorum when one node fails.")
atl_depends(witness CPACK_DEBIAN_WITNESS_PACKAGE_DEPENDS)
set(CPACK_DEBIAN_WITNESS_PACKAGE_CONFLICTS "atoll, atoll-associate")
atl_package(associate atoll-associate "gateway of an Atoll cluster on a separate host
Atoll is a virtualization platform. An associate runs no guests. It serves
the REST API and takes TLS and uploads off the nodes.")
set(CPACK_DEBIAN_ASSOCIATE_PACKAGE_DEPENDS "ca-certificates, systemd")
set(CPACK_DEBIAN_ASSOCIATE_PACKAGE_CONFLICTS "atoll, atoll-witness")
include(CPack)
