/* Reads and writes key files, with or without a passphrase. */
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "backup/format/cipher.h"
#include "backup/format/key.h"
#include "backup/format/members.h"
#include "backup/format/snapshot.h"

constexpr int BINARY_MAX = 96; /* the longest member in base64, decoded */
constexpr int SCRYPT_MEMORY_MAX = 256 << 20;
constexpr int SCRYPT_P_MAX = 16;
constexpr int PBKDF2_ROUNDS_MAX = 10000000;

struct locked_secret {
    struct atl_pbs_seal seal;
    uint8_t secret[ATL_PBS_KEY_BYTES];
};

/* Returns the number of bytes, or 0 for a member that is missing, too long or not base64. */
static size_t get_binary(struct json_object *object, const char *name, uint8_t bytes[BINARY_MAX])
{
    const char *text = atl_pbs_json_get_text(object, name);
    size_t length = text ? strlen(text) : 0;
    if (length == 0 || length % 4 != 0 || length / 4 * 3 > BINARY_MAX)
        return 0;
    if (EVP_DecodeBlock(bytes, (const unsigned char *)text, (int)length) != (int)(length / 4 * 3))
        return 0;
    return length / 4 * 3 - (text[length - 1] == '=') - (text[length - 2] == '=');
}

static void set_binary(struct json_object *object, const char *name, const void *bytes, size_t size)
{
    unsigned char text[BINARY_MAX / 3 * 4 + 1];
    EVP_EncodeBlock(text, bytes, (int)size);
    atl_pbs_json_set_text(object, name, (const char *)text);
    OPENSSL_cleanse(text, sizeof text);
}

/* Other programs write local times, such as 2026-01-31T12:00:00+01:00. Returns 0 for any other text. */
static int64_t read_time(const char *text)
{
    char utc[ATL_PBS_TIME_TEXT_SIZE], zone[ATL_PBS_TIME_TEXT_SIZE];
    int64_t time = 0, offset = 0;
    if (!text || atl_pbs_time_from_text(text, &time) || strlen(text) != 25)
        return time;
    snprintf(utc, sizeof utc, "%.19sZ", text);
    snprintf(zone, sizeof zone, "1970-01-01T%.5s:00Z", text + 20);
    if (!atl_pbs_time_from_text(utc, &time) || !atl_pbs_time_from_text(zone, &offset))
        return 0;
    return text[19] == '-' ? time + offset : time - offset;
}

static bool derive_secret(struct json_object *kdf, const char *passphrase, uint8_t secret[ATL_PBS_KEY_BYTES])
{
    struct json_object *scrypt = atl_pbs_json_get(kdf, "Scrypt", json_type_object);
    struct json_object *options = scrypt ? scrypt : atl_pbs_json_get(kdf, "PBKDF2", json_type_object);
    uint8_t salt[BINARY_MAX];
    size_t salt_size = get_binary(options, "salt", salt);
    if (salt_size == 0)
        return false;
    if (!scrypt) {
        int64_t rounds = atl_pbs_json_get_count(options, "iter");
        return rounds > 0 && rounds <= PBKDF2_ROUNDS_MAX &&
               PKCS5_PBKDF2_HMAC(passphrase, (int)strlen(passphrase), salt, (int)salt_size, (int)rounds,
                                 EVP_sha256(), ATL_PBS_KEY_BYTES, secret) == 1;
    }
    int64_t n = atl_pbs_json_get_count(options, "n"), r = atl_pbs_json_get_count(options, "r");
    int64_t p = atl_pbs_json_get_count(options, "p");
    return n > 0 && r > 0 && r <= UINT16_MAX && p > 0 && p <= SCRYPT_P_MAX &&
           EVP_PBE_scrypt(passphrase, strlen(passphrase), salt, salt_size, (uint64_t)n, (uint64_t)r,
                          (uint64_t)p, SCRYPT_MEMORY_MAX, secret, ATL_PBS_KEY_BYTES) == 1;
}

static enum atl_code read_secret(struct json_object *file, const char *passphrase,
                                 uint8_t secret[ATL_PBS_KEY_BYTES], struct atl_error *err)
{
    struct json_object *kdf = atl_pbs_json_get(file, "kdf", json_type_object);
    struct locked_secret locked;
    uint8_t data[BINARY_MAX], outer[ATL_PBS_KEY_BYTES];
    if (get_binary(file, "data", data) != (kdf ? sizeof locked : ATL_PBS_KEY_BYTES))
        return atl_fail(err, ATL_E_INVALID, NULL, "not a key file: the member 'data' does not hold a key");
    if (!kdf) {
        memcpy(secret, data, ATL_PBS_KEY_BYTES);
        OPENSSL_cleanse(data, sizeof data);
        return ATL_OK;
    }
    if (!passphrase)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the key file needs a passphrase");
    if (!derive_secret(kdf, passphrase, outer))
        return atl_fail(err, ATL_E_INVALID, NULL, "the member 'kdf' of the key file is not supported");
    memcpy(&locked, data, sizeof locked);
    bool opened = atl_pbs_decrypt(outer, &locked.seal, locked.secret, sizeof locked.secret, secret);
    OPENSSL_cleanse(outer, sizeof outer);
    return opened ? ATL_OK : atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "wrong passphrase for the key file");
}

enum atl_code atl_pbs_key_from_text(const char *text, const char *passphrase, struct atl_pbs_key *ret_key,
                                    struct atl_error *err)
{
    size_t length = strlen(text);
    ATL_PBS_JSON_AT_EXIT struct json_object *file =
        length <= ATL_PBS_KEY_FILE_MAX ? atl_pbs_json_parse(text, length) : NULL;
    if (!file)
        return atl_fail(err, ATL_E_INVALID, NULL, "not a key file: expected a JSON object");
    ATL_CLEANUP(atl_pbs_key_done) struct atl_pbs_key key = {0};
    ATL_TRY(read_secret(file, passphrase, key.secret, err));
    atl_pbs_key_init(&key, key.secret, read_time(atl_pbs_json_get_text(file, "created")));
    const char *stated = atl_pbs_json_get_text(file, "fingerprint");
    struct atl_pbs_digest fingerprint;
    if (stated && !(atl_pbs_fingerprint_from_text(stated, &fingerprint) &&
                    atl_pbs_digest_equal(&fingerprint, &key.fingerprint)))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the key file is damaged: the key does not match its fingerprint");
    *ret_key = key;
    return ATL_OK;
}

static enum atl_code visit_key_rows(struct json_object *rows, atl_pbs_key_text_fn *fn, void *user,
                                    struct atl_error *err)
{
    for (size_t i = 0; i < json_object_array_length(rows); i++) {
        const char *text = atl_pbs_json_get_text(json_object_array_get_idx(rows, i), "key");
        ATL_TRY(fn(text ? text : "", user, err));
    }
    return ATL_OK;
}

enum atl_code atl_pbs_key_texts_each(const char *text, atl_pbs_key_text_fn *fn, void *user,
                                     struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    do {
        struct json_tokener *tokener = json_tokener_new();
        atl_assert(tokener);
        ATL_PBS_JSON_AT_EXIT struct json_object *value = json_tokener_parse_ex(tokener, text, -1);
        const size_t length = json_tokener_get_parse_end(tokener);
        json_tokener_free(tokener);
        if (!json_object_is_type(value, json_type_object) && !json_object_is_type(value, json_type_array))
            return atl_fail(err, ATL_E_INVALID, NULL, "not a key file: expected a JSON object");
        code = json_object_is_type(value, json_type_array) ? visit_key_rows(value, fn, user, err)
                                                           : fn(atl_pbs_json_to_text(value), user, err);
        text += strnlen(text, length);
        text += strspn(text, " \t\r\n");
    } while (code == ATL_OK && *text != '\0');
    return code;
}

void atl_pbs_key_to_text(const struct atl_pbs_key *key, struct atl_buf *out)
{
    char created[ATL_PBS_TIME_TEXT_SIZE], fingerprint[ATL_PBS_FINGERPRINT_TEXT_SIZE];
    atl_pbs_time_to_text(key->created, created);
    atl_pbs_fingerprint_to_text(&key->fingerprint, fingerprint);
    ATL_PBS_JSON_AT_EXIT struct json_object *file = json_object_new_object();
    json_object_object_add(file, "kdf", NULL);
    atl_pbs_json_set_text(file, "created", created);
    atl_pbs_json_set_text(file, "modified", created);
    set_binary(file, "data", key->secret, sizeof key->secret);
    atl_pbs_json_set_text(file, "fingerprint", fingerprint);
    atl_buf_text(out, atl_pbs_json_to_text(file));
}
