/* VMA archives; see vma.h. */
#include "backup/format/vma.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "pure/base/big_endian.h"

constexpr int AT_VERSION = 4;
constexpr int AT_UUID = 8;
constexpr int AT_TIME = 24;
constexpr int AT_HEADER_SUM = 32;
constexpr int AT_BLOBS_OFFSET = 48;
constexpr int AT_BLOBS_SIZE = 52;
constexpr int AT_HEADER_SIZE = 56;
constexpr int AT_FILE_NAMES = 2044;
constexpr int AT_FILE_DATA = 3068;
constexpr int AT_DEVICES = 4096;
constexpr int DEVICE_ENTRY = 32;
constexpr int TABLES_SIZE = 12288;
constexpr int HEADER_MAX = 32 << 20;
constexpr int AT_BLOCK_COUNT = 6;
constexpr int AT_EXTENT_SUM = 24;
constexpr int AT_CLUSTERS = 40;
constexpr int SUM_SIZE = 16;
constexpr int BLOCKS = ATL_VMA_CLUSTER / ATL_VMA_BLOCK;

static const uint8_t header_magic[4] = {'V', 'M', 'A', 0};
static const uint8_t extent_magic[4] = {'V', 'M', 'A', 'E'};

/* MD5 of the bytes, with zeros in place of the checksum at sum_offset. */
static void compute_sum(const uint8_t *bytes, size_t size, size_t sum_offset, uint8_t sum[SUM_SIZE])
{
    static const uint8_t zeros[SUM_SIZE];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_done =
        context != NULL && EVP_DigestInit_ex(context, EVP_md5(), NULL) == 1 &&
        EVP_DigestUpdate(context, bytes, sum_offset) == 1 &&
        EVP_DigestUpdate(context, zeros, SUM_SIZE) == 1 &&
        EVP_DigestUpdate(context, bytes + sum_offset + SUM_SIZE, size - sum_offset - SUM_SIZE) == 1 &&
        EVP_DigestFinal_ex(context, sum, NULL) == 1;
    EVP_MD_CTX_free(context);
    atl_assert(is_done);
}

static bool has_right_sum(const uint8_t *bytes, size_t size, size_t sum_offset)
{
    uint8_t sum[SUM_SIZE];
    compute_sum(bytes, size, sum_offset, sum);
    return memcmp(sum, bytes + sum_offset, SUM_SIZE) == 0;
}

/* --- the header --- */

enum atl_code atl_vma_header_size(const uint8_t prefix[ATL_VMA_PREFIX], size_t *ret_size,
                                  struct atl_error *err)
{
    uint64_t size = atl_big_endian_get(prefix + AT_HEADER_SIZE, 4);
    if (memcmp(prefix, header_magic, sizeof header_magic) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "this is not a VMA archive");
    if (atl_big_endian_get(prefix + AT_VERSION, 4) != 1)
        return atl_fail(err, ATL_E_INVALID, NULL, "the VMA version is not 1");
    if (size < TABLES_SIZE || size > HEADER_MAX || size % 512 != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the VMA header has an invalid size");
    *ret_size = (size_t)size;
    return ATL_OK;
}

struct blobs {
    const uint8_t *bytes;
    size_t size;
};

/* `field` holds the offset of a blob. Returns the blob, or NULL. Only its length is little-endian. */
static const uint8_t *find_blob(const struct blobs *blobs, const uint8_t *field, size_t *ret_size)
{
    uint64_t offset = atl_big_endian_get(field, 4);
    if (offset == 0 || offset + 2 > blobs->size)
        return NULL;
    *ret_size = blobs->bytes[offset] | (size_t)blobs->bytes[offset + 1] << 8;
    return offset + 2 + *ret_size <= blobs->size ? blobs->bytes + offset + 2 : NULL;
}

static const char *find_name(const struct blobs *blobs, const uint8_t *field)
{
    size_t size = 0;
    const char *name = (const char *)find_blob(blobs, field, &size);
    return name != NULL && size > 1 && strnlen(name, size) == size - 1 ? name : NULL;
}

static bool read_files(const uint8_t *bytes, const struct blobs *blobs, struct atl_vma_header *header)
{
    for (size_t i = 0; i < ATL_VMA_SLOTS; i++) {
        struct atl_vma_file *file = &header->files[i];
        if (atl_big_endian_get(bytes + AT_FILE_NAMES + 4 * i, 4) == 0)
            continue;
        file->name = find_name(blobs, bytes + AT_FILE_NAMES + 4 * i);
        file->data = find_blob(blobs, bytes + AT_FILE_DATA + 4 * i, &file->size);
        if (file->name == NULL || file->data == NULL)
            return false;
    }
    return true;
}

static bool read_devices(const uint8_t *bytes, const struct blobs *blobs, struct atl_vma_header *header)
{
    uint64_t total = 0;
    for (size_t i = 1; i < ATL_VMA_SLOTS; i++) {
        const uint8_t *entry = bytes + AT_DEVICES + DEVICE_ENTRY * i;
        if (atl_big_endian_get(entry, 4) == 0)
            continue;
        const char *name = find_name(blobs, entry);
        uint64_t size = atl_big_endian_get(entry + 8, 8);
        if (name == NULL || atl_vma_find_device(header, name) != 0 || size > ATL_VMA_TOTAL_MAX - total)
            return false;
        total += size;
        header->devices[i] = (struct atl_vma_device){name, size};
    }
    return true;
}

enum atl_code atl_vma_header_read(const uint8_t *bytes, size_t size, struct atl_vma_header *ret_header,
                                  struct atl_error *err)
{
    size_t whole = SIZE_MAX;
    if (size >= ATL_VMA_PREFIX)
        ATL_TRY(atl_vma_header_size(bytes, &whole, err));
    if (size < whole)
        return atl_fail(err, ATL_E_INVALID, NULL, "the archive ends inside its header");
    if (!has_right_sum(bytes, whole, AT_HEADER_SUM))
        return atl_fail(err, ATL_E_INVALID, NULL, "the VMA header has a wrong checksum");
    uint64_t offset = atl_big_endian_get(bytes + AT_BLOBS_OFFSET, 4);
    uint64_t length = atl_big_endian_get(bytes + AT_BLOBS_SIZE, 4);
    if (offset < TABLES_SIZE || offset + length > whole)
        return atl_fail(err, ATL_E_INVALID, NULL, "the blobs lie outside the VMA header");
    const struct blobs blobs = {bytes + offset, (size_t)length};
    struct atl_vma_header header = {.time = (int64_t)atl_big_endian_get(bytes + AT_TIME, 8)};
    memcpy(header.uuid, bytes + AT_UUID, sizeof header.uuid);
    if (!read_files(bytes, &blobs, &header) || !read_devices(bytes, &blobs, &header))
        return atl_fail(err, ATL_E_INVALID, NULL, "the VMA header lists an invalid file or device");
    *ret_header = header;
    return ATL_OK;
}

/* Appends a blob and stores its offset in the field. */
static bool add_blob(struct atl_buf *blobs, uint8_t *field, const void *data, size_t size)
{
    const uint8_t length[2] = {(uint8_t)size, (uint8_t)(size >> 8)};
    atl_big_endian_put(field, 4, blobs->length);
    atl_buf_add(blobs, length, sizeof length);
    if (size > 0)
        atl_buf_add(blobs, data, size);
    return size <= ATL_VMA_FILE_MAX;
}

static enum atl_code fill_tables(const struct atl_vma_header *header, uint8_t *tables, struct atl_buf *blobs,
                                 struct atl_error *err)
{
    uint64_t total = 0;
    atl_buf_char(blobs, '\0'); /* offset 0 means none */
    for (size_t i = 0; i < ATL_VMA_SLOTS; i++) {
        const struct atl_vma_file *file = &header->files[i];
        if (file->name != NULL &&
            (!add_blob(blobs, tables + AT_FILE_NAMES + 4 * i, file->name, strlen(file->name) + 1) ||
             !add_blob(blobs, tables + AT_FILE_DATA + 4 * i, file->data, file->size)))
            return atl_fail(err, ATL_E_LIMIT, NULL, "%s is too large for a VMA archive", file->name);
    }
    for (size_t i = 1; i < ATL_VMA_SLOTS; i++) {
        const struct atl_vma_device *device = &header->devices[i];
        uint8_t *entry = tables + AT_DEVICES + DEVICE_ENTRY * i;
        if (device->name == NULL)
            continue;
        if (!add_blob(blobs, entry, device->name, strlen(device->name) + 1) ||
            device->size_bytes > ATL_VMA_TOTAL_MAX - total)
            return atl_fail(err, ATL_E_LIMIT, NULL, "%s is too large for a VMA archive", device->name);
        total += device->size_bytes;
        atl_big_endian_put(entry + 8, 8, device->size_bytes);
    }
    while (blobs->length % 512 != 0)
        atl_buf_char(blobs, '\0');
    return ATL_OK;
}

enum atl_code atl_vma_header_write(const struct atl_vma_header *header, struct atl_buf *out,
                                   struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf blobs = {0};
    ATL_FREE_AT_EXIT uint8_t *tables = atl_alloc0(TABLES_SIZE);
    ATL_TRY(fill_tables(header, tables, &blobs, err));
    memcpy(tables, header_magic, sizeof header_magic);
    atl_big_endian_put(tables + AT_VERSION, 4, 1);
    memcpy(tables + AT_UUID, header->uuid, sizeof header->uuid);
    atl_big_endian_put(tables + AT_TIME, 8, (uint64_t)header->time);
    atl_big_endian_put(tables + AT_BLOBS_OFFSET, 4, TABLES_SIZE);
    atl_big_endian_put(tables + AT_BLOBS_SIZE, 4, blobs.length);
    atl_big_endian_put(tables + AT_HEADER_SIZE, 4, TABLES_SIZE + blobs.length);
    size_t start = out->length;
    atl_buf_add(out, tables, TABLES_SIZE);
    atl_buf_add(out, blobs.data, blobs.length);
    uint8_t *bytes = (uint8_t *)out->data + start;
    compute_sum(bytes, out->length - start, AT_HEADER_SUM, bytes + AT_HEADER_SUM);
    return ATL_OK;
}

unsigned int atl_vma_find_device(const struct atl_vma_header *header, const char *name)
{
    for (unsigned int i = 1; i < ATL_VMA_SLOTS; i++)
        if (header->devices[i].name != NULL && strcmp(header->devices[i].name, name) == 0)
            return i;
    return 0;
}

uint64_t atl_vma_cluster_count(const struct atl_vma_device *device)
{
    return (device->size_bytes + ATL_VMA_CLUSTER - 1) / ATL_VMA_CLUSTER;
}

/* --- extents --- */

enum atl_code atl_vma_extent_read(const struct atl_vma_header *header,
                                  const uint8_t head[ATL_VMA_EXTENT_HEAD], struct atl_vma_extent *ret_extent,
                                  struct atl_error *err)
{
    struct atl_vma_extent extent = {0};
    if (memcmp(head, extent_magic, sizeof extent_magic) != 0 ||
        !has_right_sum(head, ATL_VMA_EXTENT_HEAD, AT_EXTENT_SUM))
        return atl_fail(err, ATL_E_INVALID, NULL, "an extent has a wrong checksum");
    if (memcmp(head + AT_UUID, header->uuid, sizeof header->uuid) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "an extent belongs to another archive");
    for (size_t i = 0; i < ATL_VMA_EXTENT_CLUSTERS; i++) {
        const uint8_t *entry = head + AT_CLUSTERS + 8 * i;
        const struct atl_vma_cluster cluster = {.device = entry[3],
                                                .mask = (uint16_t)atl_big_endian_get(entry, 2),
                                                .number = (uint32_t)atl_big_endian_get(entry + 4, 4),
                                                .data_offset = (uint32_t)extent.data_size};
        if (cluster.device == 0)
            continue;
        if (cluster.number >= atl_vma_cluster_count(&header->devices[cluster.device]))
            return atl_fail(err, ATL_E_INVALID, NULL, "an extent has a cluster outside the devices");
        extent.clusters[extent.count++] = cluster;
        for (unsigned int block = 0; block < BLOCKS; block++)
            extent.data_size += (size_t)(cluster.mask >> block & 1U) * ATL_VMA_BLOCK;
    }
    if (atl_big_endian_get(head + AT_BLOCK_COUNT, 2) * ATL_VMA_BLOCK != extent.data_size)
        return atl_fail(err, ATL_E_INVALID, NULL, "an extent has a wrong number of blocks");
    *ret_extent = extent;
    return ATL_OK;
}

void atl_vma_extent_add(struct atl_vma_extent *extent, uint8_t *data, uint8_t device, uint32_t number,
                        const uint8_t *cluster)
{
    static const uint8_t zeros[ATL_VMA_BLOCK];
    atl_assert(extent->count < ATL_VMA_EXTENT_CLUSTERS);
    struct atl_vma_cluster *added = &extent->clusters[extent->count++];
    *added = (struct atl_vma_cluster){
        .device = device, .number = number, .data_offset = (uint32_t)extent->data_size};
    for (size_t i = 0; cluster != NULL && i < BLOCKS; i++) {
        if (memcmp(cluster + i * ATL_VMA_BLOCK, zeros, ATL_VMA_BLOCK) == 0)
            continue;
        memcpy(data + extent->data_size, cluster + i * ATL_VMA_BLOCK, ATL_VMA_BLOCK);
        extent->data_size += ATL_VMA_BLOCK;
        added->mask |= (uint16_t)(1U << i);
    }
}

void atl_vma_extent_write(const struct atl_vma_header *header, const struct atl_vma_extent *extent,
                          uint8_t head[ATL_VMA_EXTENT_HEAD])
{
    memset(head, 0, ATL_VMA_EXTENT_HEAD);
    memcpy(head, extent_magic, sizeof extent_magic);
    atl_big_endian_put(head + AT_BLOCK_COUNT, 2, extent->data_size / ATL_VMA_BLOCK);
    memcpy(head + AT_UUID, header->uuid, sizeof header->uuid);
    for (size_t i = 0; i < extent->count; i++) {
        uint8_t *entry = head + AT_CLUSTERS + 8 * i;
        atl_big_endian_put(entry, 2, extent->clusters[i].mask);
        entry[3] = extent->clusters[i].device;
        atl_big_endian_put(entry + 4, 4, extent->clusters[i].number);
    }
    compute_sum(head, ATL_VMA_EXTENT_HEAD, AT_EXTENT_SUM, head + AT_EXTENT_SUM);
}

void atl_vma_cluster_expand(uint16_t mask, const uint8_t *blocks, uint8_t cluster[ATL_VMA_CLUSTER])
{
    for (size_t i = 0; i < BLOCKS; i++) {
        if ((mask >> i & 1U) == 0) {
            memset(cluster + i * ATL_VMA_BLOCK, 0, ATL_VMA_BLOCK);
            continue;
        }
        memcpy(cluster + i * ATL_VMA_BLOCK, blocks, ATL_VMA_BLOCK);
        blocks += ATL_VMA_BLOCK;
    }
}

/* --- coverage --- */

enum atl_code atl_vma_coverage_add(struct atl_vma_coverage *coverage, const struct atl_vma_header *header,
                                   const struct atl_vma_extent *extent, struct atl_error *err)
{
    for (size_t i = 0; i < extent->count; i++) {
        const struct atl_vma_cluster *cluster = &extent->clusters[i];
        const struct atl_vma_device *device = &header->devices[cluster->device];
        if (coverage->seen[cluster->device] == NULL)
            coverage->seen[cluster->device] = atl_alloc0((size_t)(atl_vma_cluster_count(device) / 8 + 1));
        uint8_t *byte = &coverage->seen[cluster->device][cluster->number / 8];
        uint8_t bit = (uint8_t)(1U << cluster->number % 8);
        if ((*byte & bit) != 0)
            return atl_fail(err, ATL_E_INVALID, NULL, "cluster %" PRIu32 " of %s appears twice",
                            cluster->number, device->name);
        *byte |= bit;
        coverage->counts[cluster->device]++;
    }
    return ATL_OK;
}

enum atl_code atl_vma_coverage_check(const struct atl_vma_coverage *coverage,
                                     const struct atl_vma_header *header, struct atl_error *err)
{
    for (size_t i = 1; i < ATL_VMA_SLOTS; i++) {
        uint64_t missing = atl_vma_cluster_count(&header->devices[i]) - coverage->counts[i];
        if (missing > 0)
            return atl_fail(err, ATL_E_INVALID, NULL,
                            "the archive is incomplete: %" PRIu64 " clusters of %s are missing", missing,
                            header->devices[i].name);
    }
    return ATL_OK;
}

void atl_vma_coverage_done(struct atl_vma_coverage *coverage)
{
    for (size_t i = 0; i < ATL_VMA_SLOTS; i++)
        free(coverage->seen[i]);
    memset(coverage, 0, sizeof *coverage);
}
