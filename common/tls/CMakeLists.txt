# Certificates. Needs no libssl.
pkg_check_modules(CERT_CRYPTO REQUIRED IMPORTED_TARGET GLOBAL libcrypto)
atl_library(atl_cert cert.c LIBS atl_os PkgConfig::CERT_CRYPTO)

pkg_check_modules(TLS REQUIRED IMPORTED_TARGET GLOBAL libssl libcrypto)
atl_library(atl_tls context.c LIBS atl_pure PkgConfig::TLS)
