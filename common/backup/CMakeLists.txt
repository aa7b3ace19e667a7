# Blocking I/O for backups.
add_subdirectory(format)

atl_library(atl_extract extract.c LIBS atl_pxar atl_os)
add_subdirectory(tests)
atl_library(atl_vma_image vma_image.c LIBS atl_vma)
