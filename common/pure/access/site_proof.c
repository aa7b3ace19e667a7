/* Signs and verifies the fingerprints of a site. */
#include "pure/access/site_proof.h"

#include <openssl/evp.h>
#include <string.h>

#include "pure/access/assertion.h"
#include "pure/formats/base64.h"

#define STATEMENT "atoll site v1\n%s\n%s"

/* Returns NULL for an invalid key. */
static EVP_MD_CTX *begin_proof(const char *text, bool is_private)
{
    ATL_BUF_AT_EXIT struct atl_buf raw = {0};
    if (!atl_base64_decode(text, &raw) || raw.length != ATL_KEY_SIZE)
        return NULL;

    EVP_PKEY *key = (is_private ? EVP_PKEY_new_raw_private_key : EVP_PKEY_new_raw_public_key)(
        EVP_PKEY_ED25519, NULL, (const uint8_t *)raw.data, raw.length);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    if (key == NULL ||
        (is_private ? EVP_DigestSignInit : EVP_DigestVerifyInit)(context, NULL, NULL, NULL, key) != 1)
        EVP_MD_CTX_free(ATL_STEAL(context));
    EVP_PKEY_free(key);
    return context;
}

char *atl_site_proof_public_key(const char *private_key, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf raw = {0};
    uint8_t key[ATL_KEY_SIZE];
    if (!atl_base64_decode(private_key, &raw) || raw.length != ATL_KEY_SIZE)
        return NULL;
    atl_assertion_public((const uint8_t *)raw.data, key);
    return atl_base64_encode((const char *)key, sizeof key, arena);
}

char *atl_site_proof_sign(const char *private_key, const char *nonce, const char *fingerprints,
                          struct atl_arena *arena)
{
    const char *statement = atl_arena_format(arena, STATEMENT, nonce, fingerprints);
    uint8_t signature[ATL_SIGNATURE_SIZE];
    size_t size = sizeof signature;
    EVP_MD_CTX *context = begin_proof(private_key, true);
    const bool is_signed =
        context != NULL &&
        EVP_DigestSign(context, signature, &size, (const uint8_t *)statement, strlen(statement)) == 1;
    EVP_MD_CTX_free(context);
    return is_signed ? atl_base64_encode((const char *)signature, size, arena) : NULL;
}

bool atl_site_proof_verify(const char *public_key, const char *nonce, const char *fingerprints,
                           const char *signature)
{
    ATL_FREE_AT_EXIT char *statement = atl_format(STATEMENT, nonce, fingerprints);
    ATL_BUF_AT_EXIT struct atl_buf raw = {0};
    if (!atl_base64_decode(signature, &raw) || raw.length != ATL_SIGNATURE_SIZE)
        return false;

    EVP_MD_CTX *context = begin_proof(public_key, false);
    const bool is_valid =
        context != NULL && EVP_DigestVerify(context, (const uint8_t *)raw.data, raw.length,
                                            (const uint8_t *)statement, strlen(statement)) == 1;
    EVP_MD_CTX_free(context);
    return is_valid;
}
