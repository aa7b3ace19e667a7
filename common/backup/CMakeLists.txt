# Blocking I/O for backups.
add_subdirectory(format)

atl_library(atl_extract extract.c walk.c LIBS atl_pxar atl_os)
atl_library(atl_file_streams file_stream.c file_writer.c tar_reader.c tree_copy.c LIBS atl_extract archive)
atl_library(atl_failed_logs failed_logs.c LIBS atl_pure)
atl_library(atl_vma_image vma_image.c LIBS atl_vma)
atl_library(atl_nbd_server nbd_server.c LIBS atl_nbd atl_os)

find_package(Threads REQUIRED)
pkg_check_modules(PBS_CLIENT REQUIRED IMPORTED_TARGET GLOBAL libnghttp2)
atl_library(atl_pbs client.c client_calls.c connection.c master.c pipeline.c reader.c reader_folder.c reader_restore.c
  reader_compare.c reader_view.c session.c session_calls.c transfer.c writer.c writer_image.c writer_stream.c
  LIBS atl_pbs_format atl_http_core atl_tls atl_os PkgConfig::PBS_CLIENT Threads::Threads)
atl_library(atl_pbs_place place.c LIBS atl_pbs atl_proto)

add_subdirectory(tests)
