/* Reads, builds and writes fixed and dynamic indexes. */
#include "backup/format/index.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "backup/format/blob.h"
#include "backup/format/manifest.h"

constexpr int UUID_AT = 8;
constexpr int CTIME_AT = 24;
constexpr int CSUM_AT = 32;
constexpr int SIZE_AT = 64;
constexpr int CHUNK_SIZE_AT = 72;
constexpr int DYNAMIC_ENTRY_BYTES = 40;

static const uint8_t fixed_magic[8] = {0x2f, 0x7f, 0x41, 0xed, 0x91, 0xfd, 0x0f, 0xcd};
static const uint8_t dynamic_magic[8] = {0x1c, 0x91, 0x4e, 0xa5, 0x19, 0xba, 0xb3, 0xcd};

static uint64_t get_u64(const uint8_t *bytes)
{
    uint64_t value;
    memcpy(&value, bytes, sizeof value);
    return le64toh(value);
}

static void put_u64(uint8_t *bytes, uint64_t value)
{
    value = htole64(value);
    memcpy(bytes, &value, sizeof value);
}

void atl_pbs_index_done(struct atl_pbs_index *index)
{
    free(index->digests);
    free(index->ends);
    *index = (struct atl_pbs_index){0};
}

static uint64_t count_chunks(uint64_t size, uint64_t chunk_size)
{
    return size / chunk_size + (size % chunk_size != 0);
}

enum atl_code atl_pbs_index_init_fixed(struct atl_pbs_index *index, uint64_t size, uint64_t chunk_size,
                                       struct atl_error *err)
{
    if (chunk_size == 0 || chunk_size > ATL_PBS_DATA_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "impossible chunk size %" PRIu64, chunk_size);
    uint64_t count = count_chunks(size, chunk_size);
    if (count > ATL_PBS_INDEX_COUNT_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "an image of %" PRIu64 " bytes has more than %d chunks", size,
                        ATL_PBS_INDEX_COUNT_MAX);
    *index = (struct atl_pbs_index){.fixed = true, .size = size, .chunk_size = chunk_size, .count = count};
    index->digests = atl_alloc0((count + 1) * sizeof *index->digests);
    index->capacity = count;
    return ATL_OK;
}

enum atl_code atl_pbs_index_append(struct atl_pbs_index *index, const struct atl_pbs_digest *digest,
                                   uint64_t size, struct atl_error *err)
{
    atl_assert(!index->fixed);
    if (size == 0 || size > ATL_PBS_DATA_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "chunk %zu of the index has an impossible size",
                        index->count);
    if (index->count == ATL_PBS_INDEX_COUNT_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the index has more than %d chunks", ATL_PBS_INDEX_COUNT_MAX);
    if (index->count == index->capacity) {
        index->capacity = index->capacity ? 2 * index->capacity : 64;
        index->digests = atl_realloc(index->digests, index->capacity * sizeof *index->digests);
        index->ends = atl_realloc(index->ends, index->capacity * sizeof *index->ends);
    }
    index->size += size;
    index->digests[index->count] = *digest;
    index->ends[index->count++] = index->size;
    return ATL_OK;
}

static enum atl_code decode_fixed(const uint8_t *header, size_t body_size, struct atl_pbs_index *index,
                                  struct atl_error *err)
{
    uint64_t size = get_u64(header + SIZE_AT), chunk_size = get_u64(header + CHUNK_SIZE_AT);
    if (chunk_size == 0 || body_size % ATL_PBS_DIGEST_BYTES != 0 ||
        count_chunks(size, chunk_size) != body_size / ATL_PBS_DIGEST_BYTES)
        return atl_fail(err, ATL_E_INVALID, NULL, "the length of the index does not match the image size");
    ATL_TRY(atl_pbs_index_init_fixed(index, size, chunk_size, err));
    if (index->digests)
        memcpy(index->digests, header + ATL_PBS_INDEX_HEADER_BYTES, body_size);
    return ATL_OK;
}

static enum atl_code decode_dynamic(const uint8_t *body, size_t body_size, struct atl_pbs_index *index,
                                    struct atl_error *err)
{
    if (body_size % DYNAMIC_ENTRY_BYTES != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the index ends inside an entry");
    for (size_t at = 0; at < body_size; at += DYNAMIC_ENTRY_BYTES) {
        struct atl_pbs_digest digest;
        memcpy(digest.bytes, body + at + 8, sizeof digest.bytes);
        uint64_t end = get_u64(body + at);
        ATL_TRY(atl_pbs_index_append(index, &digest, end > index->size ? end - index->size : 0, err));
    }
    return ATL_OK;
}

enum atl_code atl_pbs_index_decode(const void *bytes, size_t size, struct atl_pbs_index *ret_index,
                                   struct atl_error *err)
{
    const uint8_t *header = bytes;
    if (size < ATL_PBS_INDEX_HEADER_BYTES)
        return atl_fail(err, ATL_E_INVALID, NULL, "the index has only %zu bytes", size);
    bool fixed = memcmp(header, fixed_magic, sizeof fixed_magic) == 0;
    if (!fixed && memcmp(header, dynamic_magic, sizeof dynamic_magic) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "not an index: unknown magic number");
    const uint8_t *body = header + ATL_PBS_INDEX_HEADER_BYTES;
    size_t body_size = size - ATL_PBS_INDEX_HEADER_BYTES;
    struct atl_pbs_digest csum = atl_pbs_digest_of(NULL, body, body_size);
    if (memcmp(csum.bytes, header + CSUM_AT, sizeof csum.bytes) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the index is damaged: wrong checksum");
    struct atl_pbs_index index = {0};
    enum atl_code code =
        fixed ? decode_fixed(header, body_size, &index, err) : decode_dynamic(body, body_size, &index, err);
    if (code != ATL_OK) {
        atl_pbs_index_done(&index);
        return code;
    }
    memcpy(index.uuid, header + UUID_AT, sizeof index.uuid);
    index.ctime = (int64_t)get_u64(header + CTIME_AT);
    *ret_index = index;
    return ATL_OK;
}

enum atl_code atl_pbs_index_decode_file(const struct atl_pbs_file *file, const struct atl_buf *bytes,
                                        struct atl_pbs_index *ret_index, struct atl_error *err)
{
    struct atl_pbs_index index = {0};
    ATL_TRY(atl_pbs_index_decode(bytes->data, bytes->length, &index, err));
    if (index.fixed != (atl_pbs_file_kind_of(file->name) == ATL_PBS_FILE_FIXED) || index.size != file->size ||
        memcmp(bytes->data + CSUM_AT, file->csum.bytes, sizeof file->csum.bytes) != 0) {
        atl_pbs_index_done(&index);
        return atl_fail(err, ATL_E_INVALID, NULL, "the index does not match the manifest");
    }
    *ret_index = index;
    return ATL_OK;
}

static void encode_entries(const struct atl_pbs_index *index, struct atl_buf *out)
{
    for (size_t i = 0; i < index->count; i++) {
        if (!index->fixed) {
            uint64_t end = htole64(index->ends[i]);
            atl_buf_add(out, &end, sizeof end);
        }
        atl_buf_add(out, index->digests[i].bytes, ATL_PBS_DIGEST_BYTES);
    }
}

struct atl_pbs_digest atl_pbs_index_csum(const struct atl_pbs_index *index)
{
    if (index->fixed)
        return atl_pbs_digest_of(NULL, index->digests, index->count * sizeof *index->digests);
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    encode_entries(index, &body);
    return atl_pbs_digest_of(NULL, body.data, body.length);
}

void atl_pbs_index_encode(const struct atl_pbs_index *index, struct atl_buf *out)
{
    uint8_t header[ATL_PBS_INDEX_HEADER_BYTES] = {0};
    struct atl_pbs_digest csum = atl_pbs_index_csum(index);
    memcpy(header, index->fixed ? fixed_magic : dynamic_magic, sizeof fixed_magic);
    memcpy(header + UUID_AT, index->uuid, sizeof index->uuid);
    put_u64(header + CTIME_AT, (uint64_t)index->ctime);
    memcpy(header + CSUM_AT, csum.bytes, sizeof csum.bytes);
    if (index->fixed) {
        put_u64(header + SIZE_AT, index->size);
        put_u64(header + CHUNK_SIZE_AT, index->chunk_size);
    }
    atl_buf_add(out, header, sizeof header);
    encode_entries(index, out);
}

uint64_t atl_pbs_index_start(const struct atl_pbs_index *index, size_t position)
{
    atl_assert(position < index->count);
    if (index->fixed)
        return position * index->chunk_size;
    return position == 0 ? 0 : index->ends[position - 1];
}

size_t atl_pbs_index_length(const struct atl_pbs_index *index, size_t position)
{
    uint64_t start = atl_pbs_index_start(index, position);
    if (!index->fixed)
        return index->ends[position] - start;
    return position + 1 < index->count ? index->chunk_size : index->size - start;
}

size_t atl_pbs_index_find(const struct atl_pbs_index *index, uint64_t offset)
{
    if (offset >= index->size)
        return index->count;
    if (index->fixed)
        return offset / index->chunk_size;
    size_t low = 0, high = index->count - 1;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (index->ends[middle] <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}
