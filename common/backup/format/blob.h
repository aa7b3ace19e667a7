/* Blobs: the stored form of chunks and small files. Plain or compressed, with or without encryption. Pure. */
#ifndef ATL_BACKUP_FORMAT_BLOB_H
#define ATL_BACKUP_FORMAT_BLOB_H

#include "backup/format/key.h"

constexpr int ATL_PBS_DATA_MAX = 16 << 20; /* plain data in one blob */
constexpr int ATL_PBS_BLOB_MIN = 12;
constexpr int ATL_PBS_BLOB_MAX = ATL_PBS_DATA_MAX + 44;
constexpr int ATL_PBS_IV_BYTES = 16;

struct atl_pbs_blob_kind {
    bool compressed;
    bool encrypted;
};

/* Checks the size, the magic and the CRC; needs no key. `ret_kind` may be NULL. Errors: INVALID. */
enum atl_code atl_pbs_blob_check(const void *blob, size_t size, struct atl_pbs_blob_kind *ret_kind,
                                 struct atl_error *err);

/* The contexts and buffers for many blobs. Belongs to one thread. The key is copied and may be NULL. */
struct atl_pbs_codec;
struct atl_pbs_codec *atl_pbs_codec_new(const struct atl_pbs_key *key);
void atl_pbs_codec_free(struct atl_pbs_codec *codec); /* accepts NULL */

/*
 * Replaces the content of `blob`. `size` is at most ATL_PBS_DATA_MAX. With `compress`, keeps the smaller
 * form. Encrypts if `iv` is not NULL: ATL_PBS_IV_BYTES random bytes; the codec must then have a key.
 */
void atl_pbs_blob_encode(struct atl_pbs_codec *codec, const void *data, size_t size, bool compress,
                         const uint8_t *iv, struct atl_buf *blob);

/*
 * Checks a blob and replaces the content of `data`.
 * Errors: INVALID damaged, or another key; DENIED it is encrypted and the codec has no key.
 */
enum atl_code atl_pbs_blob_decode(struct atl_pbs_codec *codec, const void *blob, size_t size,
                                  struct atl_buf *data, struct atl_error *err);

/*
 * Decodes a chunk into `data`, and checks that it has exactly `data_size` bytes. The caller must check the
 * digest, which depends on the key only if the blob is encrypted. Errors: as atl_pbs_blob_decode().
 */
enum atl_code atl_pbs_chunk_decode(struct atl_pbs_codec *codec, const void *blob, size_t size, void *data,
                                   size_t data_size, bool *ret_encrypted, struct atl_error *err);

bool atl_pbs_is_zero(const void *data, size_t size);

#endif
