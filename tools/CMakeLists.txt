if(TARGET ha_crm_core AND TARGET ha_lrm_core)
  add_subdirectory(simulate)
endif()
if(TARGET atoll)
  add_subdirectory(manual)
endif()

# The example subscriber of docs/reference/events.md; it is not installed.
add_executable(subscribe-events subscribe-events.c)
target_link_libraries(subscribe-events PRIVATE czmq atl_flags)
