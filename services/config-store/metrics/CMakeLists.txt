# History, metric servers and the other methods about metrics.
target_sources(config_store_shell PRIVATE metrics.c recorder.c rpc_history.c rpc_metrics.c rpc_prometheus.c rpc_servers.c senders.c)

# Only this helper links librrd, which loads cairo and pango.
pkg_check_modules(RRD REQUIRED IMPORTED_TARGET librrd)
add_executable(atoll-rrd rrd/main.c rrd/read.c rrd/write.c)
target_link_libraries(atoll-rrd PRIVATE config_store_core atl_os PkgConfig::RRD atl_flags)

pkg_check_modules(METRICS_DEFLATE REQUIRED IMPORTED_TARGET libdeflate)
add_executable(atoll-send-metrics send/main.c)
target_link_libraries(atoll-send-metrics PRIVATE config_store_core atl_http_client PkgConfig::METRICS_DEFLATE atl_flags)

foreach(helper atoll-rrd atoll-send-metrics)
  atl_program(${helper})
  add_dependencies(atoll-config-store ${helper})
  install(TARGETS ${helper} RUNTIME DESTINATION libexec/atoll)
endforeach()
