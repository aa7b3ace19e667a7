/* The TLS context of the server. */
#include <openssl/err.h>
#include <string.h>

#include "http/server/internal.h"
#include "tls/context.h"

/* Chooses HTTP/2 if the client offers it, and HTTP/1.1 in all other cases. */
static int choose_protocol(SSL *, const unsigned char **out, unsigned char *out_length,
                           const unsigned char *offered, unsigned int length, void *)
{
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

enum atl_code atl_http_server_load_certificate(struct atl_http_server *http, const char *cert_file,
                                               const char *key_file, struct atl_error *err)
{
    const bool is_bulk = http->options.is_bulk;
    SSL_CTX *context = atl_tls_context_new(
        &(struct atl_tls_options){.is_server = true, .bulk_read_bytes = is_bulk ? ATL_TLS_TWO_RECORDS : 0});
    (void)SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF);
    if (!is_bulk) {
        (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
        SSL_CTX_set_read_ahead(context, 1);
        SSL_CTX_set_alpn_select_cb(context, choose_protocol, NULL);
    }

    const enum atl_code code = atl_tls_load_certificate(context, cert_file, key_file, err);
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
