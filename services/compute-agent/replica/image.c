/* Writes a qcow2 image of version 3: the header, the data, the L2 and L1 tables, and the reference counts. */
#include "replica/image.h"

#include <endian.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

constexpr int CLUSTER = COMPUTE_REPLICA_CLUSTER_BYTES;
constexpr int ENTRIES = CLUSTER / sizeof(uint64_t);
constexpr int COUNTS = CLUSTER / sizeof(uint16_t);
constexpr int SPARE_BYTES = 64 << 20; /* the guests' thin volumes share the file system */
constexpr int CHECK_CLUSTERS = 256;

#define READS_ZEROS UINT64_C(1)
#define USED_ONCE   (UINT64_C(1) << 63)

static const uint8_t zeros[CLUSTER];

static uint64_t divide_up(uint64_t number, uint64_t unit)
{
    return (number + unit - 1) / unit;
}

void compute_replica_image_init(struct compute_replica_image *image, int fd, uint64_t size_bytes)
{
    *image = (struct compute_replica_image){.fd = fd,
                                            .size_bytes = size_bytes,
                                            .table_count = divide_up(size_bytes, (uint64_t)CLUSTER * ENTRIES),
                                            .end = 1};
    image->tables = atl_arena_array(&image->arena, uint64_t *, image->table_count + 1);
}

void compute_replica_image_done(struct compute_replica_image *image)
{
    atl_arena_done(&image->arena);
}

static bool write_at(const struct compute_replica_image *image, const void *bytes, size_t size, uint64_t at)
{
    errno = ENOSPC; /* the cause of a short write */
    return pwrite(image->fd, bytes, size, (off_t)at) == (ssize_t)size;
}

static bool append(struct compute_replica_image *image, const void *bytes, uint64_t clusters)
{
    image->end += clusters;
    return write_at(image, bytes, clusters * CLUSTER, (image->end - clusters) * CLUSTER);
}

static bool has_room(const struct compute_replica_image *image)
{
    struct statvfs space;
    struct stat about;
    if (image->end % CHECK_CLUSTERS != 0 || fstat(image->fd, &about) != 0 || !S_ISREG(about.st_mode) ||
        fstatvfs(image->fd, &space) != 0 || (uint64_t)space.f_bavail * space.f_frsize >= SPARE_BYTES)
        return true;
    errno = ENOSPC;
    return false;
}

bool compute_replica_image_put(struct compute_replica_image *image, uint64_t offset, const uint8_t *bytes)
{
    atl_assert(offset < image->size_bytes && offset % CLUSTER == 0);
    uint64_t **table = &image->tables[offset / CLUSTER / ENTRIES];
    if (*table == NULL)
        *table = atl_arena_array(&image->arena, uint64_t, ENTRIES);
    uint64_t *entry = &(*table)[offset / CLUSTER % ENTRIES];
    const uint64_t at = be64toh(*entry) & ~(READS_ZEROS | USED_ONCE);
    if (at != 0)
        return write_at(image, bytes ?: zeros, CLUSTER, at);
    *entry = htobe64(bytes != NULL ? USED_ONCE | image->end * CLUSTER : READS_ZEROS);
    return bytes == NULL || (has_room(image) && append(image, bytes, 1));
}

/* Each cluster of the file has one reference, also those that this function adds. */
static bool append_counts(struct compute_replica_image *image, uint64_t *ret_table_clusters)
{
    uint64_t blocks = 1;
    while (image->end + blocks + divide_up(blocks, ENTRIES) > blocks * COUNTS)
        blocks++;
    *ret_table_clusters = divide_up(blocks, ENTRIES);
    const uint64_t total = image->end + blocks + *ret_table_clusters;
    size_t entry_count = *ret_table_clusters * ENTRIES;
    uint64_t *table = atl_arena_array(&image->arena, uint64_t, entry_count);
    uint16_t *counts = atl_arena_array(&image->arena, uint16_t, COUNTS);
    for (uint64_t i = 0; i < blocks; i++) {
        for (uint64_t k = 0; k < COUNTS; k++)
            counts[k] = htobe16(i * COUNTS + k < total ? 1 : 0);
        table[i] = htobe64(image->end * CLUSTER);
        if (!append(image, counts, 1))
            return false;
    }
    return append(image, table, *ret_table_clusters);
}

bool compute_replica_image_finish(struct compute_replica_image *image)
{
    const uint64_t l1_clusters = divide_up(image->table_count, ENTRIES);
    size_t l1_capacity = l1_clusters * ENTRIES;
    uint64_t *l1 = atl_arena_array(&image->arena, uint64_t, l1_capacity);
    for (size_t i = 0; i < image->table_count; i++) {
        if (image->tables[i] == NULL)
            continue;
        l1[i] = htobe64(USED_ONCE | image->end * CLUSTER);
        if (!append(image, image->tables[i], 1))
            return false;
    }
    const uint64_t l1_at = image->end * CLUSTER;
    uint64_t table_clusters = 0;
    if (!append(image, l1, l1_clusters) || !append_counts(image, &table_clusters))
        return false;
    const struct {
        uint32_t magic, version;
        uint64_t backing_at;
        uint32_t backing_bytes, cluster_bits;
        uint64_t size_bytes;
        uint32_t encryption, l1_entries;
        uint64_t l1_at, counts_at;
        uint32_t counts_clusters, snapshot_count;
        uint64_t snapshots_at, features[3];
        uint32_t count_order, header_bytes;
    } header = {.magic = htobe32(0x514649fb),
                .version = htobe32(3),
                .cluster_bits = htobe32(16),
                .size_bytes = htobe64(image->size_bytes),
                .l1_entries = htobe32((uint32_t)image->table_count),
                .l1_at = htobe64(l1_at),
                .counts_at = htobe64((image->end - table_clusters) * CLUSTER),
                .counts_clusters = htobe32((uint32_t)table_clusters),
                .count_order = htobe32(4),
                .header_bytes = htobe32(sizeof header)};
    return write_at(image, zeros, CLUSTER, 0) && write_at(image, &header, sizeof header, 0);
}

bool compute_replica_image_write_empty(int fd, uint64_t size_bytes)
{
    ATL_CLEANUP(compute_replica_image_done) struct compute_replica_image image;
    compute_replica_image_init(&image, fd, size_bytes);
    return compute_replica_image_finish(&image);
}
