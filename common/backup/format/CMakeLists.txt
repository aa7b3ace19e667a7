# The formats of backups. Pure.

atl_core(atl_pxar catalog.c key_table.c posix_acl.c pxar_read.c pxar_write.c LIBS crypto)
pkg_check_modules(VMA_CRYPTO REQUIRED IMPORTED_TARGET libcrypto)
atl_core(atl_vma vma.c LIBS PkgConfig::VMA_CRYPTO)
