# Certificates. Needs no libssl.
pkg_check_modules(CERT_CRYPTO REQUIRED IMPORTED_TARGET GLOBAL libcrypto)
atl_library(atl_cert cert.c LIBS atl_os PkgConfig::CERT_CRYPTO)
