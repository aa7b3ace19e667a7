# REST client for the gateway of another host.
pkg_check_modules(REST_LIBS REQUIRED IMPORTED_TARGET GLOBAL libssl libcrypto json-c)
atl_library(atl_rest peer.c LIBS atl_os atl_pure PkgConfig::REST_LIBS)
