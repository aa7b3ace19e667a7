/* The TLS context of the server. */
#include <errno.h>
#include <openssl/err.h>
#include <string.h>

#include "http/server/internal.h"

/* Chooses HTTP/2 if the client offers it, and HTTP/1.1 in all other cases. */
static int choose_protocol(SSL *ssl, const unsigned char **out, unsigned char *out_length,
                           const unsigned char *offered, unsigned int length, void *user)
{
    (void)ssl;
    (void)user;
    static const char *const requested[] = {"h2", "http/1.1"};
    for (size_t i = 0; i < ATL_COUNT(requested); i++) {
        size_t size = strlen(requested[i]);
        for (unsigned int at = 0; at < length && at + offered[at] < length; at += offered[at] + 1U) {
            if (offered[at] == size && memcmp(offered + at + 1, requested[i], size) == 0) {
                *out = offered + at + 1;
                *out_length = offered[at];
                return SSL_TLSEXT_ERR_OK;
            }
        }
    }
    return SSL_TLSEXT_ERR_ALERT_FATAL;
}

/* Turns the error of OpenSSL into cause and remedy. what: "certificate" or "key". */
static enum atl_code fail_file(const char *what, const char *path, struct atl_error *err)
{
    unsigned long code = ERR_get_error();
    int reason = ERR_GET_REASON(code);
    ERR_clear_error();
    if (ERR_SYSTEM_ERROR(code) && reason == EACCES)
        return atl_fail(err, ATL_E_IO, NULL,
                        "cannot read the %s '%s': permission denied. Put a copy there that belongs to the "
                        "gateway's user (chown atoll-gateway), not a link into a folder of root",
                        what, path);
    if (ERR_SYSTEM_ERROR(code))
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the %s '%s': %s", what, path, strerror(reason));
    if (ERR_GET_LIB(code) == ERR_LIB_X509 && reason == X509_R_KEY_VALUES_MISMATCH)
        return atl_fail(err, ATL_E_IO, NULL, "key '%s' does not belong to the certificate", path);
    const char *text = ERR_reason_error_string(code);
    return atl_fail(err, ATL_E_IO, NULL,
                    "cannot use the %s '%s' (%s). It must be a PEM file without a passphrase", what, path,
                    text ?: "unreadable");
}

enum atl_code atl_http_server_load_certificate(struct atl_http_server *http, const char *cert_file,
                                               const char *key_file, struct atl_error *err)
{
    static char no_passphrase[] = ""; /* or OpenSSL asks for one on the terminal */
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    atl_assert(context != NULL);
    (void)SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION); /* cannot fail for a known constant */
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                           SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA |
                                           SSL_OP_IGNORE_UNEXPECTED_EOF);
    (void)SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                        SSL_MODE_RELEASE_BUFFERS);
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF); /* session tickets hold the state */
    (void)SSL_CTX_set_num_tickets(context, 1);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_alpn_select_cb(context, choose_protocol, NULL);
    SSL_CTX_set_default_passwd_cb_userdata(context, no_passphrase);
    enum atl_code code = ATL_OK;
    if (SSL_CTX_use_certificate_chain_file(context, cert_file) != 1)
        code = fail_file("certificate", cert_file, err);
    else if (SSL_CTX_use_PrivateKey_file(context, key_file, SSL_FILETYPE_PEM) != 1)
        code = fail_file("key", key_file, err);
    else if (SSL_CTX_check_private_key(context) != 1)
        code = atl_fail(err, ATL_E_IO, "key", "key '%s' does not belong to certificate '%s'", key_file,
                        cert_file);
    ERR_clear_error();
    if (code != ATL_OK) {
        SSL_CTX_free(context);
        return code;
    }
    SSL_CTX_free(http->tls); /* open connections hold references of their own */
    http->tls = context;
    return ATL_OK;
}

bool atl_http_server_write_certificate(const struct atl_http_server *http, FILE *file)
{
    STACK_OF(X509) *chain = NULL;
    bool ok =
        PEM_write_PrivateKey(file, SSL_CTX_get0_privatekey(http->tls), NULL, NULL, 0, NULL, NULL) == 1 &&
        PEM_write_X509(file, SSL_CTX_get0_certificate(http->tls)) == 1 &&
        SSL_CTX_get0_chain_certs(http->tls, &chain) == 1;
    for (int i = 0; ok && i < sk_X509_num(chain); i++)
        ok = PEM_write_X509(file, sk_X509_value(chain, i)) == 1;
    ERR_clear_error();
    return ok;
}
