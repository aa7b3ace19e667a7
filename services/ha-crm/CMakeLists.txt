atl_core(ha_crm_core core/crm.c core/index.c core/node.c core/recover.c core/resource.c core/retry.c core/move.c core/balance.c
  core/names.c core/rules.c core/ruleset.c core/placement.c core/write.c LIBS atl_ha atl_proto)
set_target_properties(ha_crm_core PROPERTIES ATL_NO_UNITS ON) # tools/mutate replaces single objects
target_include_directories(ha_crm_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
atl_core(ha_crm_config core/config.c core/disks.c core/effects.c core/fence.c LIBS atl_replica atl_ties atl_identity atl_proto)
target_include_directories(ha_crm_config PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
atl_service(ha-crm main.c balance.c crm.c fence.c poll.c rpc.c rpc_fence.c rpc_resources.c rpc_rules.c rpc_status.c change_times.c view.c
  LIBS ha_crm_core ha_crm_config atl_ha atl_ha_save atl_store_client)
add_subdirectory(tests)
