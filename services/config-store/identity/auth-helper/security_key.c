/* Reads the key of a WebAuthn registration, and verifies an assertion, with libfido2. */
#include <cbor.h>
#include <fido.h>
#include <fido/eddsa.h>
#include <fido/es256.h>
#include <fido/rs256.h>
#include <openssl/sha.h>
#include <string.h>

#include "atoll/access/v1/realms.msg.h"
#include "core/identity/encoding.h"
#include "identity/auth-helper/helper.h"
#include "pure/base/big_endian.h"

constexpr int USER_PRESENT = 1;
constexpr int CREDENTIAL_BYTES_MAX = 1023;
constexpr int CBOR_BYTES_MAX = 2048;
constexpr int CBOR_ITEMS_MAX = 32;
/* Offsets in the authenticator data. */
constexpr int EXTENSIONS_OF_LOGIN = 37;
constexpr int CREDENTIAL_LENGTH = 53;
constexpr int CREDENTIAL = 55;

/* --- CBOR --- */

/* Reads the items as a stream, without any allocation. Returns false if they are malformed. */
static bool scan_cbor(struct atl_bytes bytes, const struct cbor_callbacks *callbacks, void *user)
{
    for (size_t at = 0; at < bytes.size;) {
        struct cbor_decoder_result result =
            cbor_stream_decode(bytes.data + at, bytes.size - at, callbacks, user);
        if (result.status != CBOR_DECODER_FINISHED || result.read == 0 || result.read > bytes.size - at)
            return false;
        at += result.read;
    }
    return true;
}

static void on_collection(void *user, size_t count)
{
    if (count > CBOR_ITEMS_MAX)
        *(bool *)user = false;
}

/* libfido2 allocates as many items as an array or a map announces. */
static bool ends_with_small_cbor(struct atl_bytes data, size_t start)
{
    struct cbor_callbacks callbacks = cbor_empty_callbacks;
    bool is_small = start <= data.size && data.size - start <= CBOR_BYTES_MAX;
    callbacks.array_start = callbacks.map_start = on_collection;
    return is_small && data.data != NULL &&
           scan_cbor((struct atl_bytes){data.data + start, data.size - start}, &callbacks, &is_small) &&
           is_small;
}

/* --- registration --- */

struct attestation_reader {
    bool is_next;
    struct atl_bytes found;
};

static void on_text(void *user, cbor_data text, size_t length)
{
    struct attestation_reader *reader = user;
    reader->is_next = length == strlen("authData") && memcmp(text, "authData", length) == 0;
}

static void on_bytes(void *user, cbor_data bytes, size_t size)
{
    struct attestation_reader *reader = user;
    if (reader->is_next)
        reader->found = (struct atl_bytes){.data = bytes, .size = size};
    reader->is_next = false;
}

/* The attestation statement is not checked: any authenticator may register. */
static struct atl_bytes find_authenticator_data(struct atl_bytes attestation)
{
    struct cbor_callbacks callbacks = cbor_empty_callbacks;
    struct attestation_reader reader = {0};
    callbacks.string = on_text;
    callbacks.byte_string = on_bytes;
    return scan_cbor(attestation, &callbacks, &reader) && reader.found.size <= attestation.size
               ? reader.found
               : (struct atl_bytes){0};
}

/* libfido2 reads the data only if the key in it has the expected algorithm. */
static bool read_credential(const struct config_auth_job *job, struct atl_bytes data, int algorithm)
{
    fido_cred_t *credential = fido_cred_new();
    bool is_read = credential != NULL && fido_cred_set_type(credential, algorithm) == FIDO_OK &&
                   fido_cred_set_authdata_raw(credential, data.data, data.size) == FIDO_OK &&
                   (fido_cred_flags(credential) & USER_PRESENT) != 0 && fido_cred_id_len(credential) > 0 &&
                   fido_cred_id_len(credential) <= CREDENTIAL_BYTES_MAX;
    if (is_read) {
        auto key = pb_access_key_proof_new(job->arena);
        key->credential =
            config_base64url(fido_cred_id_ptr(credential), fido_cred_id_len(credential), job->arena);
        key->public_key =
            config_base64url(fido_cred_pubkey_ptr(credential), fido_cred_pubkey_len(credential), job->arena);
        pb_access_key_proof_set_algorithm(key, algorithm);
        pb_access_key_proof_set_counter(key, fido_cred_sigcount(credential));
        job->reply->proof = key;
    }
    fido_cred_free(&credential);
    return is_read;
}

enum atl_code config_key_register(const struct config_auth_job *job, struct atl_error *err)
{
    static const int algorithms[] = {COSE_ES256, COSE_EDDSA, COSE_RS256};
    const Atoll__Access__V1__KeyProof *proof = job->request->proof;
    struct atl_bytes data = find_authenticator_data(config_base64url_decode(proof->attestation, job->arena));
    uint8_t party[SHA256_DIGEST_LENGTH];
    (void)SHA256((const uint8_t *)proof->relying_party, strlen(proof->relying_party), party);
    if (data.size < CREDENTIAL || memcmp(data.data, party, sizeof party) != 0 ||
        !ends_with_small_cbor(data, CREDENTIAL + atl_big_endian_get(data.data + CREDENTIAL_LENGTH, 2)))
        return atl_fail(err, ATL_E_INVALID, "value", "holds no key for %s", proof->relying_party);
    fido_init(0);
    for (size_t i = 0; i < ATL_COUNT(algorithms); i++)
        if (read_credential(job, data, algorithms[i]))
            return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "value",
                    "holds no key for ES256, EdDSA or RS256 that the user has confirmed");
}

/* --- login --- */

static bool signed_with(const fido_assert_t *assertion, int algorithm, struct atl_bytes key)
{
    es256_pk_t *es256 = es256_pk_new();
    eddsa_pk_t *eddsa = eddsa_pk_new();
    rs256_pk_t *rs256 = rs256_pk_new();
    const void *chosen = NULL;
    if (algorithm == COSE_ES256 && es256 != NULL && es256_pk_from_ptr(es256, key.data, key.size) == FIDO_OK)
        chosen = es256;
    if (algorithm == COSE_EDDSA && eddsa != NULL && eddsa_pk_from_ptr(eddsa, key.data, key.size) == FIDO_OK)
        chosen = eddsa;
    if (algorithm == COSE_RS256 && rs256 != NULL && rs256_pk_from_ptr(rs256, key.data, key.size) == FIDO_OK)
        chosen = rs256;
    bool holds = chosen != NULL && fido_assert_verify(assertion, 0, algorithm, chosen) == FIDO_OK;
    es256_pk_free(&es256);
    eddsa_pk_free(&eddsa);
    rs256_pk_free(&rs256);
    return holds;
}

enum atl_code config_key_verify(const struct config_auth_job *job, struct atl_error *err)
{
    const Atoll__Access__V1__KeyProof *proof = job->request->proof;
    struct atl_bytes client = config_base64url_decode(proof->client_data, job->arena);
    struct atl_bytes data = config_base64url_decode(proof->authenticator_data, job->arena);
    struct atl_bytes signature = config_base64url_decode(proof->signature, job->arena);
    fido_init(0);
    fido_assert_t *assertion = fido_assert_new();
    bool holds =
        assertion != NULL && ends_with_small_cbor(data, EXTENSIONS_OF_LOGIN) &&
        fido_assert_set_count(assertion, 1) == FIDO_OK &&
        fido_assert_set_rp(assertion, proof->relying_party) == FIDO_OK &&
        fido_assert_set_up(assertion, FIDO_OPT_TRUE) == FIDO_OK &&
        fido_assert_set_clientdata(assertion, client.data, client.size) == FIDO_OK &&
        fido_assert_set_authdata_raw(assertion, 0, data.data, data.size) == FIDO_OK &&
        fido_assert_set_sig(assertion, 0, signature.data, signature.size) == FIDO_OK &&
        signed_with(assertion, proof->algorithm, config_base64url_decode(proof->public_key, job->arena));
    if (holds) {
        job->reply->proof = pb_access_key_proof_new(job->arena);
        job->reply->proof->credential = proof->credential;
        pb_access_key_proof_set_counter(job->reply->proof, fido_assert_sigcount(assertion, 0));
    }
    fido_assert_free(&assertion);
    return holds ? ATL_OK : atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the signature of the key is wrong");
}
