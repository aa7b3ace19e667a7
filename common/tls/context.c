/* Creates the TLS contexts, and loads their certificates. */
#include "tls/context.h"

#include <errno.h>
#include <openssl/err.h>
#include <string.h>

static void set_version(SSL_CTX *context, bool is_internal)
{
    char groups[] = "X25519:P-256:P-384"; /* a host may prefer a slow one */
    const bool is_set =
        SSL_CTX_set_min_proto_version(context, is_internal ? TLS1_3_VERSION : TLS1_2_VERSION) == 1 &&
        (!is_internal || SSL_CTX_set1_groups_list(context, groups) == 1);
    atl_assert(is_set);
}

static void tune_for_bulk(SSL_CTX *context, size_t read_bytes)
{
    const int is_set = SSL_CTX_set_ciphersuites(
        context, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");
    atl_assert(is_set == 1);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_default_read_buffer_len(context, read_bytes);
    (void)SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    (void)SSL_CTX_set_num_tickets(context, 0);
}

SSL_CTX *atl_tls_context_new(const struct atl_tls_options *options)
{
    SSL_CTX *context = SSL_CTX_new(options->is_server ? TLS_server_method() : TLS_client_method());
    atl_assert(context != NULL);
    set_version(context, options->is_internal);
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF); /* a ticket holds the session */

    if (options->is_server) {
        (void)SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
        (void)SSL_CTX_set_num_tickets(context, 1);
    }
    if (!options->never_blocks)
        (void)SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    if (options->bulk_read_bytes > 0)
        tune_for_bulk(context, options->bulk_read_bytes);
    return context;
}

/* Turns the error of OpenSSL into cause and remedy. what: "certificate" or "key". */
static enum atl_code fail_file(const char *what, const char *path, struct atl_error *err)
{
    const unsigned long code = ERR_get_error();
    const int reason = ERR_GET_REASON(code);
    ERR_clear_error();

    if (ERR_SYSTEM_ERROR(code) && reason == EACCES)
        return atl_fail(err, ATL_E_DENIED, NULL, "cannot read the %s '%s': permission denied", what, path);
    if (ERR_SYSTEM_ERROR(code))
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the %s '%s': %s", what, path, strerror(reason));
    if (ERR_GET_LIB(code) == ERR_LIB_X509 && reason == X509_R_KEY_VALUES_MISMATCH)
        return atl_fail(err, ATL_E_IO, NULL, "key '%s' does not belong to the certificate", path);
    return atl_fail(err, ATL_E_IO, NULL,
                    "cannot use the %s '%s' (%s). It must be a PEM file without a passphrase", what, path,
                    ERR_reason_error_string(code) ?: "unreadable");
}

enum atl_code atl_tls_load_certificate(SSL_CTX *context, const char *cert_file, const char *key_file,
                                       struct atl_error *err)
{
    static char no_passphrase[] = ""; /* or OpenSSL asks for one on the terminal */
    SSL_CTX_set_default_passwd_cb_userdata(context, no_passphrase);
    ERR_clear_error();
    if (SSL_CTX_use_certificate_chain_file(context, cert_file) != 1)
        return fail_file("certificate", cert_file, err);
    if (SSL_CTX_use_PrivateKey_file(context, key_file, SSL_FILETYPE_PEM) != 1)
        return fail_file("key", key_file, err);

    const bool is_pair = SSL_CTX_check_private_key(context) == 1;
    ERR_clear_error();
    if (!is_pair)
        return atl_fail(err, ATL_E_IO, "key", "key '%s' does not belong to certificate '%s'", key_file,
                        cert_file);
    return ATL_OK;
}

bool atl_tls_expect_server(SSL *ssl, const char *name)
{
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1)
        return true;
    ATL_FREE_AT_EXIT char *copy = atl_strdup(name); /* the macro of OpenSSL takes no constant */
    return SSL_set1_host(ssl, name) == 1 && SSL_set_tlsext_host_name(ssl, copy) == 1;
}
