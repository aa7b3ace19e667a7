/* Fingerprints, and self-signed certificates. */
#include "tls/cert.h"

#include <errno.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "io/fs.h"
#include "pure/base/base.h"
#include "pure/base/buf.h"
#include "pure/formats/ip.h"

constexpr int DAYS = 3650;
constexpr int NAME_MAX_BYTES = 64;
constexpr int SERIAL_BITS = 127;

bool atl_cert_fingerprint(const X509 *cert, char ret_text[ATL_CERT_FINGERPRINT_SIZE])
{
    uint8_t digest[ATL_CERT_FINGERPRINT_SIZE / 3];
    if (cert == NULL || X509_digest(cert, EVP_sha256(), digest, NULL) != 1)
        return false;
    return OPENSSL_buf2hexstr_ex(ret_text, ATL_CERT_FINGERPRINT_SIZE, NULL, digest, sizeof digest, ':') == 1;
}

static bool add_extension(X509 *cert, int nid, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx_nodb(&context);
    X509V3_set_ctx(&context, cert, cert, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    bool ok = extension != NULL && X509_add_ext(cert, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return ok;
}

/* Converts "pve1,127.0.0.1" to "DNS:pve1,IP:127.0.0.1". Returns false for an invalid name. */
static bool alternative_names(const char *names, struct atl_buf *out)
{
    while (*names != '\0') {
        size_t length = strcspn(names, ",");
        char name[NAME_MAX_BYTES];
        if (length == 0 || length >= sizeof name ||
            strspn(names, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:*") < length)
            return false;
        memcpy(name, names, length);
        name[length] = '\0';
        bool is_address = atl_ip_is_valid(name);
        atl_buf_printf(out, "%s%s:%s", out->length > 0 ? "," : "", is_address ? "IP" : "DNS", name);
        names += length;
        names += *names == ',' ? 1 : 0;
    }
    return out->length > 0;
}

static X509 *create_cert(EVP_PKEY *key, const char *first_name, size_t first_length, const char *alternatives)
{
    X509 *cert = X509_new();
    BIGNUM *serial = BN_new();
    atl_assert(cert != NULL);
    atl_assert(serial != NULL);
    X509_NAME *name = X509_get_subject_name(cert);
    bool ok =
        X509_set_version(cert, X509_VERSION_3) == 1 &&
        BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
        BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(cert)) != NULL &&
        X509_gmtime_adj(X509_getm_notBefore(cert), -300) != NULL &&
        X509_gmtime_adj(X509_getm_notAfter(cert), (long)DAYS * 86400) != NULL &&
        X509_set_pubkey(cert, key) == 1 &&
        X509_NAME_add_entry_by_txt(name, "O", MBSTRING_ASC, (const unsigned char *)"Atoll", -1, -1, 0) == 1 &&
        X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const unsigned char *)first_name,
                                   (int)first_length, -1, 0) == 1 &&
        X509_set_issuer_name(cert, name) == 1 &&
        add_extension(cert, NID_basic_constraints, "critical,CA:FALSE") &&
        add_extension(cert, NID_key_usage, "critical,digitalSignature") &&
        add_extension(cert, NID_ext_key_usage, "serverAuth") &&
        add_extension(cert, NID_subject_key_identifier, "hash") &&
        add_extension(cert, NID_subject_alt_name, alternatives) && X509_sign(cert, key, EVP_sha256()) > 0;
    BN_free(serial);
    if (!ok) {
        X509_free(cert);
        return NULL;
    }
    return cert;
}

static bool write_key(FILE *file, const void *key)
{
    return PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL) == 1;
}

static bool write_cert(FILE *file, const void *cert)
{
    return PEM_write_X509(file, cert) == 1;
}

enum atl_code atl_cert_write(const char *path, mode_t mode, atl_pem_fn *fn, const void *what,
                             struct atl_error *err)
{
    const struct atl_fs_replace_options options = {.mode = mode, .sync = true};
    ATL_FREE_AT_EXIT char *pem = NULL;
    size_t size = 0;
    FILE *stream = open_memstream(&pem, &size);
    atl_assert(stream != NULL);
    bool is_encoded = fn(stream, what);
    if (fclose(stream) != 0 || !is_encoded)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s': %s", path, strerror(errno));
    return atl_fs_replace(path, pem, size, &options, err);
}

enum atl_code atl_cert_create(const char *names, const char *cert_file, const char *key_file,
                              struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf alternatives = {0};
    if (!alternative_names(names, &alternatives))
        return atl_fail(err, ATL_E_INVALID, "make-cert", "'%s' is not a list of host names and addresses",
                        names);
    EVP_PKEY *key = EVP_EC_gen("P-256");
    atl_assert(key != NULL);
    X509 *cert = create_cert(key, names, strcspn(names, ","), alternatives.data);
    enum atl_code code = ATL_OK;
    if (cert == NULL)
        code = atl_fail(err, ATL_E_INVALID, "make-cert", "cannot create a certificate for '%s'", names);
    if (code == ATL_OK)
        code = atl_cert_write(key_file, 0600, write_key, key, err);
    if (code == ATL_OK)
        code = atl_cert_write(cert_file, 0644, write_cert, cert, err);
    X509_free(cert);
    EVP_PKEY_free(key);
    return code;
}
