/* Any bytes as a blob, an index, a manifest, a key file, a name and a reply. The fuzzer repairs checksums to
 * get further. */
#include <libdeflate.h>
#include <string.h>

#include "backup/format/blob.h"
#include "backup/format/http_reply.h"
#include "backup/format/index.h"
#include "backup/format/manifest.h"
#include "http/core/exchange.h"

constexpr int INDEX_FIELDS_BYTES = 80;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_blob(struct atl_pbs_codec *codec, const uint8_t *data, size_t size)
{
    ATL_BUF_AT_EXIT struct atl_buf blob = {0};
    ATL_BUF_AT_EXIT struct atl_buf plain = {0};
    atl_buf_add(&blob, data, size);
    size_t header = size > 0 && (data[0] == 0x7b || data[0] == 0xe6) ? 44 : ATL_PBS_BLOB_MIN;
    if (size >= header) {
        uint32_t crc = libdeflate_crc32(0, data + header, size - header);
        memcpy(blob.data + 8, &crc, sizeof crc);
    }
    uint8_t chunk[300];
    bool encrypted = false;
    if (atl_pbs_blob_decode(codec, blob.data, size, &plain, NULL) == ATL_OK)
        atl_assert(plain.length <= ATL_PBS_DATA_MAX);
    if (atl_pbs_chunk_decode(codec, blob.data, size, chunk, sizeof chunk, &encrypted, NULL) == ATL_OK)
        atl_assert(encrypted == (header > ATL_PBS_BLOB_MIN));
}

/* The input leaves out the unused part of the header. */
static void read_index(const uint8_t *data, size_t size)
{
    if (size < INDEX_FIELDS_BYTES)
        return;
    uint8_t header[ATL_PBS_INDEX_HEADER_BYTES] = {0};
    struct atl_pbs_digest csum =
        atl_pbs_digest_of(NULL, data + INDEX_FIELDS_BYTES, size - INDEX_FIELDS_BYTES);
    memcpy(header, data, INDEX_FIELDS_BYTES);
    memcpy(header + 32, csum.bytes, sizeof csum.bytes);
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    atl_buf_add(&bytes, header, sizeof header);
    atl_buf_add(&bytes, data + INDEX_FIELDS_BYTES, size - INDEX_FIELDS_BYTES);
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    if (atl_pbs_index_decode(bytes.data, bytes.length, &index, NULL) != ATL_OK)
        return;
    struct atl_pbs_digest again = atl_pbs_index_csum(&index);
    atl_assert(atl_pbs_digest_equal(&csum, &again));
    for (size_t i = 0; i < index.count; i++) {
        size_t length = atl_pbs_index_length(&index, i);
        atl_assert(length > 0 && length <= ATL_PBS_DATA_MAX);
        atl_assert(atl_pbs_index_find(&index, atl_pbs_index_start(&index, i) + length - 1) == i);
    }
}

static void read_manifest(struct atl_pbs_codec *codec, const struct atl_pbs_key *key, const uint8_t *data,
                          size_t size)
{
    ATL_BUF_AT_EXIT struct atl_buf blob = {0};
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    atl_pbs_blob_encode(codec, data, size, false, NULL, &blob);
    if (atl_pbs_manifest_decode(blob.data, blob.length, &manifest, NULL) != ATL_OK)
        return;
    if (atl_pbs_manifest_verify(&manifest, key, NULL) != ATL_OK)
        atl_pbs_manifest_sign(&manifest, key);
    atl_assert(atl_pbs_manifest_verify(&manifest, key, NULL) == ATL_OK);
}

static void read_reply(const uint8_t *data, size_t size)
{
    ATL_BUF_AT_EXIT struct atl_buf received = {0};
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    struct atl_error err;
    int status = 0;
    atl_buf_add(&received, data, size);
    enum atl_http_progress state = atl_http_exchange_read(&received, true, &status, &body);
    atl_assert(state != ATL_HTTP_INCOMPLETE && body.length <= size);
    if (state == ATL_HTTP_COMPLETE)
        atl_assert(atl_pbs_http_fail(status, &body, &err) != ATL_OK);
}

static enum atl_code take_key_text(const char *text, void *, struct atl_error *)
{
    atl_assert(text != NULL);
    return ATL_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct atl_pbs_key key;
    static struct atl_pbs_codec *codec;
    if (!codec) {
        for (size_t i = 0; i < sizeof key.secret; i++)
            key.secret[i] = (uint8_t)i;
        atl_pbs_key_init(&key, key.secret, 0);
        codec = atl_pbs_codec_new(&key);
    }
    read_blob(codec, data, size);
    read_index(data, size);
    read_reply(data, size);
    read_manifest(codec, &key, data, size);
    ATL_FREE_AT_EXIT char *text = atl_strndup((const char *)data, size);
    /* A passphrase costs seconds with a large number of rounds, so only a small number gets one. */
    const char *rounds = strstr(text, "\"iter\": 10,");
    bool cheap = rounds && rounds == strstr(text, "\"iter") && !strstr(rounds + 2, "iter") &&
                 !strstr(text, "Scrypt") && !strchr(text, '\\');
    struct atl_pbs_key other;
    if (atl_pbs_key_from_text(text, cheap ? "open" : NULL, &other, NULL) == ATL_OK)
        atl_pbs_key_done(&other);
    (void)atl_pbs_key_texts_each(text, take_key_text, NULL, NULL);
    struct atl_pbs_snapshot snapshot;
    if (atl_pbs_snapshot_from_text(text, &snapshot, NULL) == ATL_OK) {
        char again[ATL_PBS_SNAPSHOT_TEXT_SIZE];
        atl_pbs_snapshot_to_text(&snapshot, again);
        atl_assert(strcmp(text, again) == 0);
    }
    atl_assert(!atl_pbs_namespace_valid(text) || !strstr(text, "/."));
    return 0;
}
