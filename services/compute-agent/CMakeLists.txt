pkg_check_modules(VM_JSON REQUIRED IMPORTED_TARGET json-c)
pkg_check_modules(VM_CRYPTO REQUIRED IMPORTED_TARGET libcrypto)
pkg_check_modules(LIBVIRT REQUIRED libvirt libvirt-qemu) # only the headers; see drivers/libvirt_api.h

# Each folder adds its own files to these targets.
atl_core(compute_core LIBS atl_identity atl_proto PkgConfig::VM_CRYPTO PkgConfig::VM_JSON)
target_include_directories(compute_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
atl_service(compute-agent main.c compute.c operations.c
  LIBS compute_drivers compute_core atl_client atl_references atl_ties atl_stream atl_rest atl_proto PkgConfig::VM_JSON
  PkgConfig::VM_CRYPTO crypt)
add_dependencies(atoll-compute-agent atoll-confine)
# ASan wraps the XDR functions that libvirt calls, and looks for them only at the start of the program.
if(ATL_SANITIZE)
  target_link_libraries(atoll-compute-agent PRIVATE -Wl,--push-state,--no-as-needed,-l:libtirpc.so.3,--pop-state)
endif()

foreach(subject guest vm ct migration node console)
  add_subdirectory(core/${subject})
  add_subdirectory(${subject})
endforeach()
add_subdirectory(core/hardware)
add_subdirectory(operation)
add_subdirectory(backup)
add_subdirectory(vm/volumes)
add_subdirectory(core/replica)
add_subdirectory(replica)
add_subdirectory(core/local)
add_subdirectory(local)
add_subdirectory(core/launch)
add_subdirectory(launch)
add_subdirectory(core/bin)
add_subdirectory(bin)
add_subdirectory(check)
add_subdirectory(host)
add_subdirectory(drivers)
add_subdirectory(tests)
