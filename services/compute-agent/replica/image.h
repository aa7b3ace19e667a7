/*
 * Writes a sparse qcow2 image. Unlike a raw file, it tells a block of zeros from a block that it lacks.
 * The image is valid only after compute_replica_image_finish(). The functions return false with errno.
 */
#ifndef COMPUTE_REPLICA_IMAGE_H
#define COMPUTE_REPLICA_IMAGE_H

#include "pure/base/arena.h"

constexpr int COMPUTE_REPLICA_CLUSTER_BYTES = 1 << 16;

struct compute_replica_image {
    int fd; /* borrowed; an empty file, or a device */
    uint64_t size_bytes;
    struct atl_arena arena;
    uint64_t **tables; /* the L2 tables, big-endian; NULL: a table without entries */
    size_t table_count;
    uint64_t end; /* of the file, in clusters */
};

void compute_replica_image_init(struct compute_replica_image *image, int fd, uint64_t size_bytes);
void compute_replica_image_done(struct compute_replica_image *image);
/* Sets or replaces the cluster at this offset of the disk. bytes NULL: zeros. */
[[nodiscard]] bool compute_replica_image_put(struct compute_replica_image *image, uint64_t offset,
                                             const uint8_t *bytes);
[[nodiscard]] bool compute_replica_image_finish(struct compute_replica_image *image);

/* Writes an image without data. Unlike qemu-img, it does not truncate a file that stands for a device. */
[[nodiscard]] bool compute_replica_image_write_empty(int fd, uint64_t size_bytes);

#endif
