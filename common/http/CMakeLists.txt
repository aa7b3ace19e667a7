atl_core(atl_http_core core/address.c core/chunked.c core/exchange.c core/h1.c core/head.c core/shares.c)

pkg_check_modules(CURL REQUIRED libcurl) # only the headers; client.c loads the library at its first use
atl_library(atl_http_client client.c LIBS atl_cert atl_os)
atl_library(atl_websocket websocket.c LIBS atl_http_client atl_http_core atl_console)

pkg_check_modules(HTTP_SERVER REQUIRED IMPORTED_TARGET GLOBAL libnghttp2 zlib)
atl_library(atl_http_server server/conn.c server/gzip.c server/h1.c server/h2.c server/request.c server/server.c
  server/stream.c server/tls.c LIBS atl_http_core atl_tls atl_os PkgConfig::HTTP_SERVER)

add_subdirectory(tests)
