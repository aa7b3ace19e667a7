/* Encrypts and decrypts a key file with an RSA master key, with the padding of PKCS#1 v1.5. */
#include "backup/master.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <string.h>

static EVP_PKEY_CTX *read_pem(const char *pem, bool is_private, const char *passphrase)
{
    ATL_FREE_AT_EXIT char *copy = atl_strdup(passphrase ? passphrase : ""); /* NULL would ask the terminal */
    BIO *input = BIO_new_mem_buf(pem, -1);
    EVP_PKEY *key = is_private ? PEM_read_bio_PrivateKey(input, NULL, NULL, copy)
                               : PEM_read_bio_PUBKEY(input, NULL, NULL, copy);
    EVP_PKEY_CTX *context = key && EVP_PKEY_is_a(key, "RSA") ? EVP_PKEY_CTX_new(key, NULL) : NULL;
    OPENSSL_cleanse(copy, strlen(copy));
    EVP_PKEY_free(key);
    BIO_free(input);
    ERR_clear_error();
    return context;
}

/* Appends the result, and frees the context. */
static bool apply_rsa(EVP_PKEY_CTX *context, bool encrypt, const struct atl_buf *in, struct atl_buf *out)
{
    size_t size = (size_t)EVP_PKEY_get_size(EVP_PKEY_CTX_get0_pkey(context));
    ATL_FREE_AT_EXIT unsigned char *result = atl_alloc0(size + 1);
    const unsigned char *bytes = (const unsigned char *)in->data;
    bool ok = (encrypt ? EVP_PKEY_encrypt_init(context) : EVP_PKEY_decrypt_init(context)) == 1 &&
              EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PADDING) == 1 &&
              (encrypt ? EVP_PKEY_encrypt : EVP_PKEY_decrypt)(context, result, &size, bytes, in->length) == 1;
    if (ok) {
        atl_buf_add(out, result, size);
        OPENSSL_cleanse(result, size);
    }
    EVP_PKEY_CTX_free(context);
    ERR_clear_error();
    return ok;
}

static void wipe_text(struct atl_buf *text)
{
    if (text->data)
        OPENSSL_cleanse(text->data, text->length);
    atl_buf_done(text);
}

enum atl_code atl_pbs_master_seal(const char *public_pem, const struct atl_pbs_key *key, struct atl_buf *out,
                                  struct atl_error *err)
{
    EVP_PKEY_CTX *context = read_pem(public_pem, false, NULL);
    if (!context)
        return atl_fail(err, ATL_E_INVALID, "master-pubkey",
                        "the master key is not a public RSA key in PEM format");
    ATL_CLEANUP(wipe_text) struct atl_buf text = {0};
    atl_pbs_key_to_text(key, &text);
    if (!apply_rsa(context, true, &text, out))
        return atl_fail(err, ATL_E_INVALID, "master-pubkey",
                        "the master key is too short; use at least 3072 bits");
    return ATL_OK;
}

enum atl_code atl_pbs_master_open(const char *private_pem, const char *passphrase,
                                  const struct atl_buf *sealed, struct atl_pbs_key *ret_key,
                                  struct atl_error *err)
{
    if (!passphrase && strstr(private_pem, "ENCRYPTED"))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the master key needs a passphrase");
    EVP_PKEY_CTX *context = read_pem(private_pem, true, passphrase);
    if (!context)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the master key is not a private RSA key in PEM format, or its passphrase is wrong");
    ATL_CLEANUP(wipe_text) struct atl_buf text = {0};
    if (!apply_rsa(context, false, sealed, &text) ||
        atl_pbs_key_from_text(text.data, NULL, ret_key, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "the backup was made for another master key");
    return ATL_OK;
}
