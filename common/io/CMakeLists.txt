pkg_check_modules(ZMQ REQUIRED IMPORTED_TARGET GLOBAL libzmq)
# Debian names the headers of all that libzmq is built with. We need none of them, and CMake sorts them into other flags
# when it configures again, which would rebuild everything.
set_target_properties(PkgConfig::ZMQ PROPERTIES INTERFACE_INCLUDE_DIRECTORIES "" INTERFACE_COMPILE_OPTIONS "")
# The folders bus, task and service add their files to this library.
atl_library(atl_io log.c loop_zmq.c LIBS atl_os atl_pure atl_proto PkgConfig::ZMQ)
# A separate library, for programs that do not link ZeroMQ.
find_package(Threads REQUIRED)
atl_library(atl_os fs.c descriptors.c handover.c lazy.c loop.c pool.c process.c random.c scheduler.c thread.c wait.c write_behind.c zone.c
  confine.c crash.c current_task.c file_probe.c listeners.c lock.c loop_device.c nobody.c quota.c xml_read.c LIBS atl_pure Threads::Threads)
pkg_check_modules(XML REQUIRED libxml-2.0) # only the headers; see xml_read.c
target_include_directories(atl_os SYSTEM PRIVATE ${XML_INCLUDE_DIRS})
find_package(OpenSSL REQUIRED)
atl_library(atl_block_digest block_digest.c LIBS atl_pure OpenSSL::Crypto)
