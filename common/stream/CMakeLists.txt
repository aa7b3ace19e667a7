# Streams between nodes.
pkg_check_modules(SSL REQUIRED IMPORTED_TARGET GLOBAL libssl libcrypto)
find_package(Threads REQUIRED)
atl_library(atl_stream console.c frame.c listen.c pump.c stream.c LIBS atl_io atl_proto PkgConfig::SSL Threads::Threads)
