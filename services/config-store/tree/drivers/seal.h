/*
 * Encrypts the files below priv/ before they are sent to a shared backend: AES-256-GCM with a random nonce
 * per write, bound to path and epoch. All nodes have the key (a file of 32 bytes, 0600). During a rotation
 * the file holds several keys: the first encrypts, and decryption tries all of them.
 *
 *   "ATL" 0x01 | nonce, 12 bytes | ciphertext, as long as the file | tag, 16 bytes
 */
#ifndef CONFIG_TREE_DRIVERS_SEAL_H
#define CONFIG_TREE_DRIVERS_SEAL_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int CONFIG_SEAL_KEY_SIZE = 32;
constexpr int CONFIG_SEAL_KEYS_MAX = 4;
constexpr int CONFIG_SEAL_NONCE_SIZE = 12;
constexpr int CONFIG_SEAL_OVERHEAD = 4 + CONFIG_SEAL_NONCE_SIZE + 16;

struct config_seal {
    bool on; /* false: no key and no encryption, for tests */
    uint8_t key[CONFIG_SEAL_KEY_SIZE];
    uint8_t others[CONFIG_SEAL_KEYS_MAX - 1][CONFIG_SEAL_KEY_SIZE]; /* only for decryption */
    size_t other_count;
};

/* Creates a key file, which must not exist yet. Errors: ATL_E_EXISTS, ATL_E_IO. */
enum atl_code config_seal_create_key(const char *path, struct atl_error *err);
/* Like config_seal_create_key(), with a key from another node. */
enum atl_code config_seal_save_key(const char *path, const uint8_t key[CONFIG_SEAL_KEY_SIZE],
                                   struct atl_error *err);
/*
 * path NULL: no key. Errors: ATL_E_IO; ATL_E_INVALID the size is not a multiple of the key size, or too
 * large.
 */
enum atl_code config_seal_load(const char *path, struct config_seal *ret_seal, struct atl_error *err);

/* A file of the tree, borrowed. */
struct config_sealed {
    uint64_t epoch;
    const char *path;
    const uint8_t *bytes;
    size_t size;
};
/* Returns whether the file at path is stored encrypted. */
bool config_seal_covers(const struct config_seal *seal, const char *path);
/*
 * Encrypts with the given nonce, which must be unique for the key. Returns the envelope of size +
 * CONFIG_SEAL_OVERHEAD bytes.
 */
uint8_t *config_seal_with(const struct config_seal *seal, const struct config_sealed *plain,
                          const uint8_t nonce[CONFIG_SEAL_NONCE_SIZE], struct atl_arena *arena);
/*
 * Encrypts with a random nonce; file->bytes then points into the arena. Files outside priv/ stay unchanged.
 */
void config_seal_close(const struct config_seal *seal, struct config_sealed *file, struct atl_arena *arena);
/* Decrypts. Errors: ATL_E_INVALID, naming the file: wrong key, wrong path or epoch, or modified data. */
enum atl_code config_seal_open(const struct config_seal *seal, struct config_sealed *file,
                               struct atl_arena *arena, struct atl_error *err);

#endif
