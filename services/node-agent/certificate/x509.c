/* Reads and makes certificates with OpenSSL. */
#include "certificate/x509.h"

#include <arpa/inet.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "atoll/certificate/v1/certificate.msg.h"
#include "io/random.h"
#include "pure/formats/base64.h"
#include "pure/formats/ip.h"
#include "tls/cert.h"

constexpr int DAY_S = 86400;
constexpr int AUTHORITY_DAYS = 3650;
constexpr int CERTIFICATE_DAYS = 730;
constexpr int SECURITY_BITS_MIN = 112;

static void free_bio(BIO **bio)
{
    BIO_free_all(*bio);
}
static void free_certificate(X509 **certificate)
{
    X509_free(*certificate);
}
static void free_key(EVP_PKEY **key)
{
    EVP_PKEY_free(*key);
}

#define BIO_AT_EXIT  ATL_CLEANUP(free_bio)
#define X509_AT_EXIT ATL_CLEANUP(free_certificate)
#define KEY_AT_EXIT  ATL_CLEANUP(free_key)

static char no_passphrase[] = ""; /* without it, OpenSSL prompts for one */

static X509 *read_certificate(const char *text)
{
    BIO_AT_EXIT BIO *bio = BIO_new_mem_buf(text, -1);
    return PEM_read_bio_X509(bio, NULL, NULL, no_passphrase);
}

static EVP_PKEY *read_key(const char *text)
{
    BIO_AT_EXIT BIO *bio = BIO_new_mem_buf(text, -1);
    return PEM_read_bio_PrivateKey(bio, NULL, NULL, no_passphrase);
}

static char *copy_text(BIO *bio, struct atl_arena *arena)
{
    char *bytes = NULL;
    long size = BIO_get_mem_data(bio, &bytes);
    return size > 0 ? atl_arena_strndup(arena, bytes, (size_t)size) : atl_arena_strdup(arena, "");
}

static char *write_certificate(const X509 *certificate, struct atl_arena *arena)
{
    BIO_AT_EXIT BIO *bio = BIO_new(BIO_s_mem());
    (void)PEM_write_bio_X509(bio, certificate);
    return copy_text(bio, arena);
}

static char *write_key(const EVP_PKEY *key, struct atl_arena *arena)
{
    BIO_AT_EXIT BIO *bio = BIO_new(BIO_s_mem());
    (void)PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL);
    return copy_text(bio, arena);
}

static char *write_name(const X509_NAME *name, struct atl_arena *arena)
{
    BIO_AT_EXIT BIO *bio = BIO_new(BIO_s_mem());
    (void)X509_NAME_print_ex(bio, name, 0, XN_FLAG_RFC2253);
    return copy_text(bio, arena);
}

static int64_t read_time(const ASN1_TIME *time)
{
    struct tm parts;
    return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

static void add_names(Atoll__Certificate__V1__Certificate *row, const X509 *certificate,
                      struct atl_arena *arena)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    size_t capacity = 0;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        char address[INET6_ADDRSTRLEN];
        int type = 0;
        const ASN1_STRING *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
        int size = type == GEN_DNS || type == GEN_IPADD ? ASN1_STRING_length(value) : 0;
        const char *text = NULL;
        if (type == GEN_DNS && size > 0)
            text = atl_arena_format(arena, "%.*s", size, (const char *)ASN1_STRING_get0_data(value));
        else if (size == 4 || size == 16)
            text = inet_ntop(size == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(value), address,
                             sizeof address);
        if (text != NULL)
            pb_certificate_certificate_add_san(row, arena, &capacity, atl_arena_strdup(arena, text));
    }
    GENERAL_NAMES_free(names);
}

Atoll__Certificate__V1__Certificate *node_describe_certificate(const char *chain, struct atl_arena *arena)
{
    X509_AT_EXIT X509 *certificate = read_certificate(chain);
    const EVP_PKEY *key = certificate != NULL ? X509_get0_pubkey(certificate) : NULL;
    char *fingerprint = atl_arena_alloc(arena, ATL_CERT_FINGERPRINT_SIZE);
    if (key == NULL || !atl_cert_fingerprint(certificate, fingerprint))
        return NULL;

    auto row = pb_certificate_certificate_new(arena);
    row->fingerprint = fingerprint;
    row->subject = write_name(X509_get_subject_name(certificate), arena);
    row->issuer = write_name(X509_get_issuer_name(certificate), arena);
    row->public_key_type = atl_arena_strdup(arena, OBJ_nid2ln(EVP_PKEY_get_base_id(key)));
    row->pem = write_certificate(certificate, arena);
    pb_certificate_certificate_set_public_key_bits(row, EVP_PKEY_get_bits(key));
    pb_certificate_certificate_set_notbefore(row, read_time(X509_get0_notBefore(certificate)));
    pb_certificate_certificate_set_notafter(row, read_time(X509_get0_notAfter(certificate)));
    add_names(row, certificate, arena);
    return row;
}

bool node_is_signed_by(const char *chain, const char *issuer)
{
    X509_AT_EXIT X509 *certificate = read_certificate(chain);
    X509_AT_EXIT X509 *signer = read_certificate(issuer);
    return certificate != NULL && signer != NULL && X509_verify(certificate, X509_get0_pubkey(signer)) == 1;
}

/*
 * True if TLS would refuse the certificate's key or signature as too weak. A root's signature does not count.
 */
static bool is_weak(X509 *certificate)
{
    int bits = 0;
    if (EVP_PKEY_get_security_bits(X509_get0_pubkey(certificate)) < SECURITY_BITS_MIN)
        return true;
    return (X509_get_extension_flags(certificate) & EXFLAG_SS) == 0 &&
           (X509_get_signature_info(certificate, NULL, NULL, &bits, NULL) != 1 || bits < SECURITY_BITS_MIN);
}

enum atl_code node_check_pair(struct node_pair *pair, struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf chain = {0};
    X509_AT_EXIT X509 *leaf = read_certificate(pair->chain);
    KEY_AT_EXIT EVP_PKEY *key = read_key(pair->key);
    if (leaf == NULL)
        return atl_fail(err, ATL_E_INVALID, "certificates", "the value is not a certificate in PEM");
    if (key == NULL)
        return atl_fail(err, ATL_E_INVALID, "key", "the value is not a key in PEM without a passphrase");
    if (X509_check_private_key(leaf, key) != 1)
        return atl_fail(
            err, ATL_E_INVALID, "key",
            "the key does not belong to the first certificate; the chain must begin with the node's");

    size_t number = 0;
    for (const char *at = pair->chain; (at = strstr(at, "-----BEGIN CERTIFICATE-----")) != NULL; at++) {
        X509_AT_EXIT X509 *one = read_certificate(at);
        number++;
        if (one == NULL || is_weak(one))
            return atl_fail(err, ATL_E_INVALID, "certificates",
                            "certificate %zu is damaged, or its key or signature is too weak", number);
        atl_buf_text(&chain, write_certificate(one, arena));
    }
    if (number == 0)
        return atl_fail(err, ATL_E_INVALID, "certificates", "the value is not a certificate in PEM");
    *pair = (struct node_pair){atl_arena_strdup(arena, chain.data), write_key(key, arena)};
    return ATL_OK;
}

static X509_EXTENSION *make_names(const struct atl_list *names)
{
    GENERAL_NAMES *list = GENERAL_NAMES_new();
    for (size_t i = 0; i < names->count; i++) {
        const bool is_address = atl_ip_is_valid(names->items[i]);
        GENERAL_NAME *name =
            a2i_GENERAL_NAME(NULL, NULL, NULL, is_address ? GEN_IPADD : GEN_DNS, names->items[i], 0);
        atl_assert(name != NULL && sk_GENERAL_NAME_push(list, name) > 0);
    }

    X509_EXTENSION *extension = X509V3_EXT_i2d(NID_subject_alt_name, 0, list);
    GENERAL_NAMES_free(list);
    return extension;
}

static void take_extension(X509 *certificate, X509_EXTENSION *extension)
{
    atl_assert(extension != NULL && X509_add_ext(certificate, extension, -1) == 1);
    X509_EXTENSION_free(extension);
}

/* Returns a new certificate that is not signed yet. With a NULL issuer, it is for a self-signed authority. */
static X509 *begin_certificate(const char *name, EVP_PKEY *key, X509 *issuer)
{
    X509 *certificate = X509_new();
    X509V3_CTX context;
    uint64_t serial = 0;
    atl_assert(certificate != NULL && key != NULL && atl_random_bytes(&serial, sizeof serial));
    (void)X509_set_version(certificate, X509_VERSION_3);
    (void)ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), serial | 1);
    (void)X509_gmtime_adj(X509_getm_notBefore(certificate), -DAY_S);
    (void)X509_time_adj_ex(X509_getm_notAfter(certificate),
                           issuer != NULL ? CERTIFICATE_DAYS : AUTHORITY_DAYS, 0, NULL);
    (void)X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_ASC,
                                     (const uint8_t *)name, -1, -1, 0);
    (void)X509_set_issuer_name(certificate, X509_get_subject_name(issuer ?: certificate));
    (void)X509_set_pubkey(certificate, key);
    X509V3_set_ctx(&context, issuer ?: certificate, certificate, NULL, NULL, 0);
    take_extension(certificate,
                   X509V3_EXT_conf_nid(NULL, &context, NID_basic_constraints,
                                       issuer != NULL ? "critical,CA:FALSE" : "critical,CA:TRUE,pathlen:0"));
    take_extension(certificate, X509V3_EXT_conf_nid(NULL, &context, NID_key_usage,
                                                    issuer != NULL ? "critical,digitalSignature"
                                                                   : "critical,keyCertSign,cRLSign"));
    take_extension(certificate, X509V3_EXT_conf_nid(NULL, &context, NID_subject_key_identifier, "hash"));
    if (issuer == NULL)
        return certificate;

    take_extension(certificate,
                   X509V3_EXT_conf_nid(NULL, &context, NID_authority_key_identifier, "keyid,issuer"));
    take_extension(certificate, X509V3_EXT_conf_nid(NULL, &context, NID_ext_key_usage, "serverAuth"));
    return certificate;
}

struct node_pair node_create_authority(struct atl_arena *arena)
{
    uint32_t id = 0; /* browsers tell authorities apart by their names */
    atl_assert(atl_random_bytes(&id, sizeof id));
    KEY_AT_EXIT EVP_PKEY *key = EVP_EC_gen("P-256");
    X509_AT_EXIT X509 *certificate =
        begin_certificate(atl_arena_format(arena, "Atoll authority %08x", id), key, NULL);
    atl_assert(X509_sign(certificate, key, EVP_sha256()) > 0);
    return (struct node_pair){write_certificate(certificate, arena), write_key(key, arena)};
}

enum atl_code node_issue_certificate(const struct node_pair *authority, const char *name,
                                     const struct atl_list *names, struct atl_arena *arena,
                                     struct node_pair *ret_pair, struct atl_error *err)
{
    X509_AT_EXIT X509 *issuer = read_certificate(authority->chain);
    KEY_AT_EXIT EVP_PKEY *issuer_key = read_key(authority->key);
    if (issuer == NULL || issuer_key == NULL || X509_check_private_key(issuer, issuer_key) != 1)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "pve-root-ca.pem and priv/pve-root-ca.key in the tree do not fit together; delete "
                        "both for a new authority");

    KEY_AT_EXIT EVP_PKEY *key = EVP_EC_gen("P-256");
    X509_AT_EXIT X509 *certificate = begin_certificate(name, key, issuer);
    take_extension(certificate, make_names(names));
    if (ASN1_TIME_compare(X509_get0_notAfter(certificate), X509_get0_notAfter(issuer)) > 0)
        (void)X509_set1_notAfter(certificate, X509_get0_notAfter(issuer));
    if (X509_sign(certificate, issuer_key, EVP_sha256()) <= 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the key of the cluster's authority cannot sign with SHA-256");
    *ret_pair = (struct node_pair){write_certificate(certificate, arena), write_key(key, arena)};
    return ATL_OK;
}

char *node_encode_base64url(const void *bytes, size_t size, struct atl_arena *arena)
{
    char *text = atl_base64_encode(bytes, size, arena);
    text[strcspn(text, "=")] = '\0';
    for (char *at = text; (at = strpbrk(at, "+/")) != NULL;)
        *at = *at == '+' ? '-' : '_';
    return text;
}

static char *take_der(uint8_t *der, int size, struct atl_arena *arena)
{
    char *text = size > 0 ? node_encode_base64url(der, (size_t)size, arena) : NULL;
    OPENSSL_free(der);
    return text;
}

char *node_create_request(const struct atl_list *names, struct atl_arena *arena, char **ret_key)
{
    KEY_AT_EXIT EVP_PKEY *key = EVP_EC_gen("P-256");
    X509_REQ *request = X509_REQ_new();
    X509_EXTENSIONS *extensions = sk_X509_EXTENSION_new_null();
    uint8_t *der = NULL;
    atl_assert(key != NULL && request != NULL && sk_X509_EXTENSION_push(extensions, make_names(names)) > 0);
    atl_assert(X509_REQ_add_extensions(request, extensions) == 1 && X509_REQ_set_pubkey(request, key) == 1 &&
               X509_REQ_sign(request, key, EVP_sha256()) > 0);

    int size = i2d_X509_REQ(request, &der);
    sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
    X509_REQ_free(request);
    *ret_key = write_key(key, arena);
    return take_der(der, size, arena);
}

char *node_encode_certificate(const char *chain, struct atl_arena *arena)
{
    X509_AT_EXIT X509 *certificate = read_certificate(chain);
    uint8_t *der = NULL;
    int size = certificate != NULL ? i2d_X509(certificate, &der) : 0;
    return take_der(der, size, arena);
}
