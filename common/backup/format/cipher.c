/* AES-256-GCM as blobs and key files use it. */
#include "backup/format/cipher.h"

#include <openssl/evp.h>

static EVP_CIPHER_CTX *run_cipher(const uint8_t *secret, const struct atl_pbs_seal *seal, int encrypt,
                                  const void *from, size_t size, void *to)
{
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    int length = 0;
    bool ok = cipher && EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, NULL, NULL, encrypt) == 1 &&
              EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_IVLEN, sizeof seal->iv, NULL) == 1 &&
              EVP_CipherInit_ex(cipher, NULL, NULL, secret, seal->iv, encrypt) == 1 &&
              (size == 0 || EVP_CipherUpdate(cipher, to, &length, from, (int)size) == 1);
    atl_assert(ok);
    return cipher;
}

void atl_pbs_encrypt(const uint8_t secret[ATL_PBS_KEY_BYTES], struct atl_pbs_seal *seal, const void *from,
                     size_t size, void *to)
{
    EVP_CIPHER_CTX *cipher = run_cipher(secret, seal, 1, from, size, to);
    uint8_t rest[16];
    int length = 0;
    bool ok = EVP_CipherFinal_ex(cipher, rest, &length) == 1 &&
              EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, sizeof seal->tag, seal->tag) == 1;
    atl_assert(ok);
    EVP_CIPHER_CTX_free(cipher);
}

bool atl_pbs_decrypt(const uint8_t secret[ATL_PBS_KEY_BYTES], const struct atl_pbs_seal *seal,
                     const void *from, size_t size, void *to)
{
    EVP_CIPHER_CTX *cipher = run_cipher(secret, seal, 0, from, size, to);
    struct atl_pbs_seal copy = *seal;
    uint8_t rest[16];
    int length = 0;
    bool ok = EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, sizeof copy.tag, copy.tag) == 1 &&
              EVP_CipherFinal_ex(cipher, rest, &length) == 1;
    EVP_CIPHER_CTX_free(cipher);
    return ok;
}
