/* Digests, fingerprints, and the values that derive from a key. */
#include "backup/format/key.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <string.h>

#include "pure/base/number.h"

struct atl_pbs_digest atl_pbs_digest_of(const struct atl_pbs_key *key, const void *data, size_t size)
{
    struct atl_pbs_digest digest = {0};
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    bool ok = hash && EVP_DigestInit_ex(hash, EVP_sha256(), NULL) == 1 &&
              EVP_DigestUpdate(hash, data, size) == 1 &&
              (!key || EVP_DigestUpdate(hash, key->id_key, sizeof key->id_key) == 1) &&
              EVP_DigestFinal_ex(hash, digest.bytes, NULL) == 1;
    atl_assert(ok);
    EVP_MD_CTX_free(hash);
    return digest;
}

bool atl_pbs_digest_equal(const struct atl_pbs_digest *a, const struct atl_pbs_digest *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}

static void write_pairs(const struct atl_pbs_digest *digest, bool colons, char *text)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < ATL_PBS_DIGEST_BYTES; i++) {
        if (colons && i > 0)
            *text++ = ':';
        *text++ = digits[digest->bytes[i] >> 4];
        *text++ = digits[digest->bytes[i] & 15];
    }
    *text = '\0';
}

static bool read_pairs(const char *text, bool colons, struct atl_pbs_digest *ret_digest)
{
    struct atl_pbs_digest digest;
    for (size_t i = 0; i < ATL_PBS_DIGEST_BYTES; i++) {
        if (colons && i > 0 && *text++ != ':')
            return false;
        int high = atl_hex_value(text[0]);
        int low = high < 0 ? -1 : atl_hex_value(text[1]);
        if (low < 0)
            return false;
        digest.bytes[i] = (uint8_t)(high * 16 + low);
        text += 2;
    }
    if (*text)
        return false;
    *ret_digest = digest;
    return true;
}

void atl_pbs_digest_to_text(const struct atl_pbs_digest *digest, char ret_text[ATL_PBS_DIGEST_TEXT_SIZE])
{
    write_pairs(digest, false, ret_text);
}

bool atl_pbs_digest_from_text(const char *text, struct atl_pbs_digest *ret_digest)
{
    return !strpbrk(text, "ABCDEF") && read_pairs(text, false, ret_digest);
}

void atl_pbs_fingerprint_to_text(const struct atl_pbs_digest *digest,
                                 char ret_text[ATL_PBS_FINGERPRINT_TEXT_SIZE])
{
    write_pairs(digest, true, ret_text);
}

bool atl_pbs_fingerprint_from_text(const char *text, struct atl_pbs_digest *ret_digest)
{
    return read_pairs(text, true, ret_digest);
}

void atl_pbs_key_init(struct atl_pbs_key *key, const uint8_t secret[ATL_PBS_KEY_BYTES], int64_t created)
{
    static const unsigned char salt[] = "_id_key";
    static const char label[] = "Proxmox Backup Encryption Key Fingerprint";
    memmove(key->secret, secret, sizeof key->secret);
    key->created = created;
    int ok = PKCS5_PBKDF2_HMAC((const char *)key->secret, sizeof key->secret, salt, sizeof salt - 1, 10,
                               EVP_sha256(), sizeof key->id_key, key->id_key);
    atl_assert(ok == 1);
    struct atl_pbs_digest start = atl_pbs_digest_of(NULL, label, sizeof label - 1);
    key->fingerprint = atl_pbs_digest_of(key, start.bytes, sizeof start.bytes);
}

void atl_pbs_key_done(struct atl_pbs_key *key)
{
    OPENSSL_cleanse(key, sizeof *key);
}
