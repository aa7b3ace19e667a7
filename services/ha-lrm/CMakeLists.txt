file(GLOB core CONFIGURE_DEPENDS core/*.c)
atl_core(ha_lrm_core ${core} LIBS atl_ha atl_proto)
set_target_properties(ha_lrm_core PROPERTIES ATL_NO_UNITS ON) # tools/mutate replaces single objects
target_include_directories(ha_lrm_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
atl_service(ha-lrm main.c lrm.c poll.c lock.c jobs.c view.c
  LIBS ha_lrm_core atl_ha atl_ha_save atl_ha_watchdog atl_store_client)
add_subdirectory(tests)
