/* TLS setup of a connection: client certificate, verification of the server's name or address, ALPN h2. */
#include <openssl/err.h>
#include <stdio.h>

#include "grpc/internal.h"
#include "tls/context.h"

void atl_grpc_tls_why(const SSL *ssl, char *text, size_t size)
{
    unsigned long error = ERR_get_error();
    const char *reason = error != 0 ? ERR_reason_error_string(error) : NULL;
    long verify = ssl != NULL ? SSL_get_verify_result(ssl) : X509_V_OK;
    if (verify != X509_V_OK)
        (void)snprintf(text, size, "certificate refused: %s", X509_verify_cert_error_string(verify));
    else
        (void)snprintf(text, size, "%s", reason ?: "the other side closed the connection");
    ERR_clear_error();
}

static enum atl_code load_files(SSL_CTX *context, const struct atl_grpc_tls *tls, struct atl_error *err)
{
    char why[128];
    ERR_clear_error();
    if (SSL_CTX_load_verify_file(context, tls->ca_file) != 1) {
        atl_grpc_tls_why(NULL, why, sizeof why);
        return atl_fail(err, ATL_E_IO, NULL, "cannot use '%s': %s", tls->ca_file, why);
    }
    return tls->cert_file != NULL ? atl_tls_load_certificate(context, tls->cert_file, tls->key_file, err)
                                  : ATL_OK;
}

enum atl_code atl_grpc_tls_new(const struct atl_grpc_tls *tls, const char *host, int fd, SSL **ret_ssl,
                               struct atl_error *err)
{
    static const uint8_t protocols[] = {2, 'h', '2'};
    SSL_CTX *context = atl_tls_context_new(&(struct atl_tls_options){0});
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    enum atl_code code = load_files(context, tls, err);
    SSL *ssl = code == ATL_OK ? SSL_new(context) : NULL;
    SSL_CTX_free(context); /* the SSL holds it */
    if (code != ATL_OK)
        return code;
    atl_assert(ssl != NULL);
    if (SSL_set_alpn_protos(ssl, protocols, sizeof protocols) != 0 || SSL_set_fd(ssl, fd) != 1 ||
        !atl_tls_expect_server(ssl, tls->name ?: host)) {
        SSL_free(ssl);
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a valid TLS server name", tls->name ?: host);
    }
    SSL_set_connect_state(ssl);
    *ret_ssl = ssl;
    return ATL_OK;
}
