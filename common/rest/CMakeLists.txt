# REST client for the gateway of another host.
pkg_check_modules(REST_LIBS REQUIRED IMPORTED_TARGET GLOBAL json-c)
atl_library(atl_rest peer.c LIBS atl_http_client PkgConfig::REST_LIBS)
