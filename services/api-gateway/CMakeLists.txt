# The pure core: routes, parameters, answers, sessions.
atl_core(gateway_core core/router.c core/status.c core/credential.c core/multipart.c core/answer.c core/batch.c
  core/params.c core/sessions.c core/pace.c core/tunnel.c core/static.c LIBS atl_http_core PkgConfig::PROTOBUFC)
target_include_directories(gateway_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

atl_library(gateway_shell gateway.c auth.c cookie.c documents.c upload.c console.c spice.c audit.c cert_watch.c cluster.c
  lanes.c events.c download.c connection.c batch.c forward.c
  LIBS atl_http_server gateway_core atl_cert atl_console atl_stream atl_io atl_proto)
atl_service(api-gateway main.c LIBS gateway_shell)

add_subdirectory(tests)
