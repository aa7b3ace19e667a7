/* Random access to an uncompressed VMA archive; see vma_image.h. */
#include "backup/vma_image.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr int SECTOR = 512;
constexpr int MASK_BITS = 16;

struct atl_vma_image {
    int fd;
    uint64_t file_size;
    uint8_t *header_bytes;
    size_t header_size;
    struct atl_vma_header header;
    uint64_t *places[ATL_VMA_SLOTS]; /* per cluster: the sector of its blocks, then its mask */
};

static enum atl_code read_at(const struct atl_vma_image *image, uint64_t offset, uint8_t *bytes, size_t size,
                             struct atl_error *err)
{
    for (size_t done = 0; done < size;) {
        ssize_t count = pread(image->fd, bytes + done, size - done, (off_t)(offset + done));
        if (count < 0 && errno != EINTR)
            return atl_fail(err, ATL_E_IO, NULL, "cannot read the archive: %s", strerror(errno));
        if (count == 0)
            return atl_fail(err, ATL_E_INVALID, NULL, "the archive is incomplete");
        done += count > 0 ? (size_t)count : 0;
    }
    return ATL_OK;
}

static enum atl_code read_header(struct atl_vma_image *image, struct atl_error *err)
{
    uint8_t prefix[ATL_VMA_PREFIX];
    ATL_TRY(read_at(image, 0, prefix, sizeof prefix, err));
    ATL_TRY(atl_vma_header_size(prefix, &image->header_size, err));
    image->header_bytes = atl_alloc0(image->header_size);
    ATL_TRY(read_at(image, 0, image->header_bytes, image->header_size, err));
    return atl_vma_header_read(image->header_bytes, image->header_size, &image->header, err);
}

static enum atl_code allocate_places(struct atl_vma_image *image, struct atl_error *err)
{
    uint64_t room = image->file_size / ATL_VMA_EXTENT_HEAD * ATL_VMA_EXTENT_CLUSTERS;
    for (size_t i = 1; i < ATL_VMA_SLOTS; i++) {
        uint64_t count = atl_vma_cluster_count(&image->header.devices[i]);
        if (count > room)
            return atl_fail(err, ATL_E_INVALID, NULL, "the archive is incomplete");
        room -= count;
        if (count > 0)
            image->places[i] = atl_alloc0((size_t)count * sizeof(uint64_t));
    }
    return ATL_OK;
}

static enum atl_code read_extents(struct atl_vma_image *image, struct atl_error *err)
{
    ATL_CLEANUP(atl_vma_coverage_done) struct atl_vma_coverage coverage = {0};
    uint64_t offset = image->header_size;
    while (offset < image->file_size) {
        uint8_t head[ATL_VMA_EXTENT_HEAD];
        struct atl_vma_extent extent = {0};
        ATL_TRY(read_at(image, offset, head, sizeof head, err));
        ATL_TRY(atl_vma_extent_read(&image->header, head, &extent, err));
        ATL_TRY(atl_vma_coverage_add(&coverage, &image->header, &extent, err));
        offset += sizeof head;
        for (const struct atl_vma_cluster *at = extent.clusters; at < extent.clusters + extent.count; at++)
            image->places[at->device][at->number] =
                (offset + at->data_offset) / SECTOR << MASK_BITS | at->mask;
        offset += extent.data_size;
    }
    if (offset > image->file_size)
        return atl_fail(err, ATL_E_INVALID, NULL, "the archive is incomplete");
    return atl_vma_coverage_check(&coverage, &image->header, err);
}

enum atl_code atl_vma_image_open(int fd, struct atl_vma_image **ret_image, struct atl_error *err)
{
    struct stat about;
    if (fstat(fd, &about) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the archive: %s", strerror(errno));
    struct atl_vma_image *image = atl_new0(struct atl_vma_image);
    image->fd = fd;
    image->file_size = (uint64_t)about.st_size;
    enum atl_code code = read_header(image, err);
    if (code == ATL_OK)
        code = allocate_places(image, err);
    if (code == ATL_OK)
        code = read_extents(image, err);
    if (code == ATL_OK)
        *ret_image = image;
    else
        atl_vma_image_free(image);
    return code;
}

void atl_vma_image_free(struct atl_vma_image *image)
{
    if (image == NULL)
        return;
    for (size_t i = 0; i < ATL_VMA_SLOTS; i++)
        free(image->places[i]);
    free(image->header_bytes);
    free(image);
}

const struct atl_vma_header *atl_vma_image_header(const struct atl_vma_image *image)
{
    return &image->header;
}

bool atl_vma_image_is_hole(const struct atl_vma_image *image, unsigned int device, uint64_t offset)
{
    return device < ATL_VMA_SLOTS && offset < image->header.devices[device].size_bytes &&
           (uint16_t)image->places[device][offset / ATL_VMA_CLUSTER] == 0;
}

enum atl_code atl_vma_image_read(const struct atl_vma_image *image, unsigned int device, uint64_t offset,
                                 void *bytes, size_t size, struct atl_error *err)
{
    uint64_t end = device < ATL_VMA_SLOTS ? image->header.devices[device].size_bytes : 0;
    if (offset > end || size > end - offset)
        return atl_fail(err, ATL_E_RANGE, NULL, "the range lies outside the device");
    ATL_FREE_AT_EXIT uint8_t *blocks = atl_realloc(NULL, 2 * (size_t)ATL_VMA_CLUSTER);
    uint8_t *cluster = blocks + ATL_VMA_CLUSTER;
    for (size_t done = 0; done < size;) {
        uint64_t place = image->places[device][(offset + done) / ATL_VMA_CLUSTER];
        size_t skip = (offset + done) % ATL_VMA_CLUSTER;
        size_t part = size - done < ATL_VMA_CLUSTER - skip ? size - done : ATL_VMA_CLUSTER - skip;
        size_t stored = (size_t)__builtin_popcount((uint16_t)place) * ATL_VMA_BLOCK;
        ATL_TRY(read_at(image, (place >> MASK_BITS) * SECTOR, blocks, stored, err));
        atl_vma_cluster_expand((uint16_t)place, blocks, cluster);
        memcpy((uint8_t *)bytes + done, cluster + skip, part);
        done += part;
    }
    return ATL_OK;
}
