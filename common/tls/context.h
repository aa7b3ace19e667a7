/* TLS contexts. All clients and servers that use OpenSSL directly get their versions and ciphers here. */
#ifndef ATL_TLS_CONTEXT_H
#define ATL_TLS_CONTEXT_H

#include <openssl/ssl.h>

#include "pure/base/error.h"

/* All zero: a client for TLS 1.2 or later on a non-blocking socket. */
struct atl_tls_options {
    bool is_server;
    bool is_internal; /* we choose the other end, so it must speak TLS 1.3 */
    /* Not 0 for bulk data: reads this much at once, prefers the fastest cipher, and resumes no session. */
    size_t bulk_read_bytes;
    bool never_blocks; /* the output goes to memory, so a write takes all its bytes */
};

/* OpenSSL moves the rest of its read buffer after each record, so this size holds only two. */
constexpr int ATL_TLS_TWO_RECORDS = 34 << 10;

/* Returns a context that checks no certificate yet. Free it with SSL_CTX_free(). */
SSL_CTX *atl_tls_context_new(const struct atl_tls_options *options);

/*
 * Loads the own certificate chain and its key, both PEM without a passphrase.
 * Errors: ATL_E_DENIED this user may not read a file; ATL_E_IO any other failure.
 */
enum atl_code atl_tls_load_certificate(SSL_CTX *context, const char *cert_file, const char *key_file,
                                       struct atl_error *err);

/* Sets the host name or IP address that the server's certificate must have. Returns false if it is neither.
 */
[[nodiscard]] bool atl_tls_expect_server(SSL *ssl, const char *name);

#endif
