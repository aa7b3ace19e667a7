/* Certificates: their fingerprints, and one for a server that has none yet. */
#ifndef ATL_TLS_CERT_H
#define ATL_TLS_CERT_H

#include <openssl/types.h>
#include <stdio.h>
#include <sys/types.h>

#include "pure/base/error.h"

constexpr int ATL_CERT_FINGERPRINT_SIZE = 32 * 3;

/* Writes the SHA-256 of a certificate as AA:BB:... Returns false if the certificate is NULL or broken. */
[[nodiscard]] bool atl_cert_fingerprint(const X509 *cert, char ret_text[ATL_CERT_FINGERPRINT_SIZE]);

/*
 * Writes a new P-256 key (mode 0600) and a self-signed server certificate, valid for ten years, to two PEM
 * files. `names` lists its host names and addresses, separated by commas. Each file is replaced atomically.
 * Errors: ATL_E_INVALID no usable name; ATL_E_IO a file cannot be written.
 */
enum atl_code atl_cert_create(const char *names, const char *cert_file, const char *key_file,
                              struct atl_error *err);

typedef bool atl_pem_fn(FILE *file, const void *what);

/* Replaces a file atomically with what fn writes. Errors: ATL_E_IO. */
enum atl_code atl_cert_write(const char *path, mode_t mode, atl_pem_fn *fn, const void *what,
                             struct atl_error *err);

#endif
