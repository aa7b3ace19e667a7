/* Encodes, checks and decodes blobs. */
#include "backup/format/blob.h"

#include <endian.h>
#include <libdeflate.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>
#include <zstd_errors.h>

#include "backup/format/cipher.h"

constexpr int MAGIC_BYTES = 8;
constexpr int SEALED_HEADER_BYTES = ATL_PBS_BLOB_MIN + sizeof(struct atl_pbs_seal);
constexpr int LEVEL = 1;

/* The index is 2 * encrypted + compressed. */
static const uint8_t magics[4][MAGIC_BYTES] = {
    {0x42, 0xab, 0x38, 0x07, 0xbe, 0x83, 0x70, 0xa1},
    {0x31, 0xb9, 0x58, 0x42, 0x6f, 0xb6, 0xa3, 0x7f},
    {0x7b, 0x67, 0x85, 0xbe, 0x22, 0x2d, 0x4c, 0xf0},
    {0xe6, 0x59, 0x1b, 0xbf, 0x0b, 0xbf, 0xd8, 0x0b},
};

struct atl_pbs_codec {
    bool has_key;
    struct atl_pbs_key key;
    ZSTD_CCtx *compressor;
    ZSTD_DCtx *decompressor;
    struct atl_buf decrypted;
};

/* The part of a blob behind its header. */
struct body {
    struct atl_pbs_blob_kind kind;
    struct atl_pbs_seal seal;
    const void *bytes;
    size_t size;
};

struct atl_pbs_codec *atl_pbs_codec_new(const struct atl_pbs_key *key)
{
    struct atl_pbs_codec *codec = atl_new0(struct atl_pbs_codec);
    codec->has_key = key != NULL;
    if (key)
        codec->key = *key;
    return codec;
}

void atl_pbs_codec_free(struct atl_pbs_codec *codec)
{
    if (!codec)
        return;
    ZSTD_freeCCtx(codec->compressor);
    ZSTD_freeDCtx(codec->decompressor);
    atl_buf_done(&codec->decrypted);
    atl_pbs_key_done(&codec->key);
    free(codec);
}

static void set_length(struct atl_buf *buf, size_t length)
{
    buf->length = length;
    buf->data[length] = '\0';
}

/* Returns the compressed size, or 0 if compression saves nothing. `to` has room for the worst case. */
static size_t compress_data(struct atl_pbs_codec *codec, const void *data, size_t size, void *to)
{
    if (!codec->compressor)
        codec->compressor = ZSTD_createCCtx();
    atl_assert(codec->compressor);
    size_t length = ZSTD_compressCCtx(codec->compressor, to, ZSTD_compressBound(size), data, size, LEVEL);
    return ZSTD_isError(length) || length >= size ? 0 : length;
}

void atl_pbs_blob_encode(struct atl_pbs_codec *codec, const void *data, size_t size, bool compress,
                         const uint8_t *iv, struct atl_buf *blob)
{
    atl_assert(size <= ATL_PBS_DATA_MAX && (!iv || codec->has_key));
    size_t header_bytes = iv ? SEALED_HEADER_BYTES : ATL_PBS_BLOB_MIN;
    atl_buf_reset(blob);
    char *header = atl_buf_reserve(blob, header_bytes + ZSTD_compressBound(size));
    char *body = header + header_bytes;
    size_t compressed = compress ? compress_data(codec, data, size, body) : 0;
    size_t body_size = compressed ? compressed : size;
    if (iv) {
        struct atl_pbs_seal seal = {0};
        memcpy(seal.iv, iv, sizeof seal.iv);
        atl_pbs_encrypt(codec->key.secret, &seal, compressed ? body : data, body_size, body);
        memcpy(header + ATL_PBS_BLOB_MIN, &seal, sizeof seal);
    } else if (!compressed && size > 0) {
        memcpy(body, data, size);
    }
    uint32_t crc = htole32(libdeflate_crc32(0, body, body_size));
    memcpy(header, magics[(iv ? 2 : 0) + (compressed ? 1 : 0)], MAGIC_BYTES);
    memcpy(header + MAGIC_BYTES, &crc, sizeof crc);
    set_length(blob, header_bytes + body_size);
}

static enum atl_code find_body(const uint8_t *blob, size_t size, struct body *body, struct atl_error *err)
{
    if (size < ATL_PBS_BLOB_MIN)
        return atl_fail(err, ATL_E_INVALID, NULL, "the blob has only %zu bytes", size);
    size_t which = 0;
    while (which < ATL_COUNT(magics) && memcmp(blob, magics[which], MAGIC_BYTES) != 0)
        which++;
    if (which == ATL_COUNT(magics))
        return atl_fail(err, ATL_E_INVALID, NULL, "not a blob: unknown magic number");
    body->kind = (struct atl_pbs_blob_kind){.compressed = which % 2 == 1, .encrypted = which >= 2};
    size_t header_bytes = body->kind.encrypted ? SEALED_HEADER_BYTES : ATL_PBS_BLOB_MIN;
    if (size < header_bytes || size - header_bytes > ATL_PBS_DATA_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "the blob has an impossible size of %zu bytes", size);
    memcpy(&body->seal, blob + ATL_PBS_BLOB_MIN, header_bytes - ATL_PBS_BLOB_MIN);
    body->bytes = blob + header_bytes;
    body->size = size - header_bytes;
    uint32_t crc;
    memcpy(&crc, blob + MAGIC_BYTES, sizeof crc);
    if (le32toh(crc) != libdeflate_crc32(0, body->bytes, body->size))
        return atl_fail(err, ATL_E_INVALID, NULL, "the blob is damaged: wrong CRC");
    return ATL_OK;
}

enum atl_code atl_pbs_blob_check(const void *blob, size_t size, struct atl_pbs_blob_kind *ret_kind,
                                 struct atl_error *err)
{
    struct body body = {0};
    ATL_TRY(find_body(blob, size, &body, err));
    if (ret_kind)
        *ret_kind = body.kind;
    return ATL_OK;
}

/* Decrypts an encrypted body into `to`, or into the codec's buffer if `to` is NULL. */
static enum atl_code decrypt_body(struct atl_pbs_codec *codec, struct body *body, void *to,
                                  struct atl_error *err)
{
    if (!body->kind.encrypted)
        return ATL_OK;
    if (!codec->has_key)
        return atl_fail(err, ATL_E_DENIED, NULL, "the blob is encrypted, and no key was given");
    if (!to)
        to = atl_buf_reserve(&codec->decrypted, body->size + 1);
    if (!atl_pbs_decrypt(codec->key.secret, &body->seal, body->bytes, body->size, to))
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot decrypt the blob: wrong key or changed data");
    body->bytes = to;
    return ATL_OK;
}

static size_t expand_body(struct atl_pbs_codec *codec, const struct body *body, void *to, size_t capacity)
{
    if (!codec->decompressor)
        codec->decompressor = ZSTD_createDCtx();
    atl_assert(codec->decompressor);
    return ZSTD_decompressDCtx(codec->decompressor, to, capacity, body->bytes, body->size);
}

enum atl_code atl_pbs_blob_decode(struct atl_pbs_codec *codec, const void *blob, size_t size,
                                  struct atl_buf *data, struct atl_error *err)
{
    struct body body = {0};
    ATL_TRY(find_body(blob, size, &body, err));
    ATL_TRY(decrypt_body(codec, &body, NULL, err));
    atl_buf_reset(data);
    if (!body.kind.compressed) {
        atl_buf_add(data, body.bytes, body.size);
        return ATL_OK;
    }
    /* Not every writer states the size in the frame. */
    unsigned long long stated = ZSTD_getFrameContentSize(body.bytes, body.size);
    size_t capacity = stated <= ATL_PBS_DATA_MAX ? (size_t)stated : 65536;
    size_t length = expand_body(codec, &body, atl_buf_reserve(data, capacity + 1), capacity);
    if (ZSTD_getErrorCode(length) == ZSTD_error_dstSize_tooSmall)
        length = expand_body(codec, &body, atl_buf_reserve(data, ATL_PBS_DATA_MAX), ATL_PBS_DATA_MAX);
    set_length(data, ZSTD_isError(length) ? 0 : length);
    if (ZSTD_isError(length))
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot decompress the blob: %s",
                        ZSTD_getErrorName(length));
    return ATL_OK;
}

enum atl_code atl_pbs_chunk_decode(struct atl_pbs_codec *codec, const void *blob, size_t size, void *data,
                                   size_t data_size, bool *ret_encrypted, struct atl_error *err)
{
    struct body body = {0};
    ATL_TRY(find_body(blob, size, &body, err));
    bool fits = !body.kind.compressed && body.size == data_size;
    ATL_TRY(decrypt_body(codec, &body, fits ? data : NULL, err));
    size_t length = body.kind.compressed ? expand_body(codec, &body, data, data_size) : body.size;
    if (ZSTD_isError(length))
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot decompress the chunk: %s",
                        ZSTD_getErrorName(length));
    if (length != data_size)
        return atl_fail(err, ATL_E_INVALID, NULL, "the chunk has %zu bytes instead of %zu", length,
                        data_size);
    if (fits && !body.kind.encrypted && data_size > 0)
        memcpy(data, body.bytes, data_size);
    *ret_encrypted = body.kind.encrypted;
    return ATL_OK;
}

bool atl_pbs_is_zero(const void *data, size_t size)
{
    const uint8_t *bytes = data;
    return size == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0);
}
