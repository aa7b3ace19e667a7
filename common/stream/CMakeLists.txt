# Streams between nodes.
find_package(Threads REQUIRED)
atl_library(atl_stream address.c console.c frame.c listen.c pump.c stream.c LIBS atl_io atl_proto atl_tls Threads::Threads)
