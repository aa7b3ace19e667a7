/* Encryption keys of backups, their files, and the digests that name chunks. Pure. */
#ifndef ATL_BACKUP_FORMAT_KEY_H
#define ATL_BACKUP_FORMAT_KEY_H

#include "pure/base/buf.h"
#include "pure/base/error.h"

constexpr int ATL_PBS_KEY_BYTES = 32;
constexpr int ATL_PBS_DIGEST_BYTES = 32;
constexpr int ATL_PBS_DIGEST_TEXT_SIZE = 65;      /* hexadecimal, with the NUL */
constexpr int ATL_PBS_FINGERPRINT_TEXT_SIZE = 96; /* "ab:cd:...", with the NUL */
constexpr int ATL_PBS_KEY_FILE_MAX = 16384;

/* A SHA-256 value: the name of a chunk, a checksum or a fingerprint. */
struct atl_pbs_digest {
    uint8_t bytes[ATL_PBS_DIGEST_BYTES];
};

struct atl_pbs_key {
    uint8_t secret[ATL_PBS_KEY_BYTES];
    uint8_t id_key[ATL_PBS_KEY_BYTES]; /* derived; salts digests and signs manifests */
    struct atl_pbs_digest fingerprint;
    int64_t created; /* seconds since 1970 */
};

/* The digest of a chunk's plain data. Without a key (NULL), it is the plain SHA-256. */
struct atl_pbs_digest atl_pbs_digest_of(const struct atl_pbs_key *key, const void *data, size_t size);
bool atl_pbs_digest_equal(const struct atl_pbs_digest *a, const struct atl_pbs_digest *b);
void atl_pbs_digest_to_text(const struct atl_pbs_digest *digest, char ret_text[ATL_PBS_DIGEST_TEXT_SIZE]);
/* Accepts exactly 64 lower-case hexadecimal digits. */
[[nodiscard]] bool atl_pbs_digest_from_text(const char *text, struct atl_pbs_digest *ret_digest);
void atl_pbs_fingerprint_to_text(const struct atl_pbs_digest *digest,
                                 char ret_text[ATL_PBS_FINGERPRINT_TEXT_SIZE]);
/* Accepts 32 pairs of hexadecimal digits in either case, separated by colons. */
[[nodiscard]] bool atl_pbs_fingerprint_from_text(const char *text, struct atl_pbs_digest *ret_digest);

/* Makes a key. For a new key, `secret` is 32 random bytes. */
void atl_pbs_key_init(struct atl_pbs_key *key, const uint8_t secret[ATL_PBS_KEY_BYTES], int64_t created);
void atl_pbs_key_done(struct atl_pbs_key *key); /* overwrites it */

/*
 * Reads the JSON text of a key file. `passphrase` may be NULL.
 * Errors: INVALID not a key file; UNAUTHENTICATED the passphrase is missing or wrong.
 */
enum atl_code atl_pbs_key_from_text(const char *text, const char *passphrase, struct atl_pbs_key *ret_key,
                                    struct atl_error *err);
/*
 * Calls fn with the text of each key file in `text`, until it fails. The text holds key files one after the
 * other, or a JSON list of objects that have one in the member "key". Errors: INVALID; those of fn.
 */
typedef enum atl_code atl_pbs_key_text_fn(const char *text, void *user, struct atl_error *err);
enum atl_code atl_pbs_key_texts_each(const char *text, atl_pbs_key_text_fn *fn, void *user,
                                     struct atl_error *err);
/* Appends the JSON text of a key file without a passphrase. */
void atl_pbs_key_to_text(const struct atl_pbs_key *key, struct atl_buf *out);

#endif
