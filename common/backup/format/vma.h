/*
 * VMA archives, version 1: a header with the configuration files and the devices, then extents with up to 59
 * clusters each. The format has no end mark, so a reader must count the clusters (struct atl_vma_coverage).
 * Pure. The readers fail with ATL_E_INVALID.
 */
#ifndef ATL_BACKUP_FORMAT_VMA_H
#define ATL_BACKUP_FORMAT_VMA_H

#include "pure/base/buf.h"
#include "pure/base/error.h"

constexpr int ATL_VMA_BLOCK = 4096;
constexpr int ATL_VMA_CLUSTER = 65536;
constexpr int ATL_VMA_SLOTS = 256; /* of files, and of devices; device 0 does not exist */
constexpr int ATL_VMA_FILE_MAX = 65535;
constexpr int ATL_VMA_PREFIX = 512; /* bytes that atl_vma_header_size() needs */
constexpr int ATL_VMA_EXTENT_HEAD = 512;
constexpr int ATL_VMA_EXTENT_CLUSTERS = 59;
constexpr int ATL_VMA_EXTENT_MAX = ATL_VMA_EXTENT_HEAD + ATL_VMA_EXTENT_CLUSTERS * ATL_VMA_CLUSTER;
#define ATL_VMA_TOTAL_MAX (UINT64_C(1) << 47) /* bytes of all devices together */

/* A slot without a name is unused. All pointers are borrowed. */
struct atl_vma_header {
    uint8_t uuid[16];
    int64_t time;
    struct atl_vma_file {
        const char *name; /* "qemu-server.conf" */
        const uint8_t *data;
        size_t size;
    } files[ATL_VMA_SLOTS];
    struct atl_vma_device {
        const char *name; /* "drive-scsi0" */
        uint64_t size_bytes;
    } devices[ATL_VMA_SLOTS];
};

/* Returns the size of the whole header, which includes the prefix and is at most 32 MiB. */
enum atl_code atl_vma_header_size(const uint8_t prefix[ATL_VMA_PREFIX], size_t *ret_size,
                                  struct atl_error *err);
/* The header points into `bytes`. */
enum atl_code atl_vma_header_read(const uint8_t *bytes, size_t size, struct atl_vma_header *ret_header,
                                  struct atl_error *err);
/* Appends the header. Errors: ATL_E_LIMIT a file or the devices are too large. */
enum atl_code atl_vma_header_write(const struct atl_vma_header *header, struct atl_buf *out,
                                   struct atl_error *err);
/* Returns the id of the device, or 0. */
unsigned int atl_vma_find_device(const struct atl_vma_header *header, const char *name);
uint64_t atl_vma_cluster_count(const struct atl_vma_device *device);

struct atl_vma_cluster {
    uint8_t device;
    uint16_t mask; /* bit i: block i is stored; the other blocks are zero */
    uint32_t number;
    uint32_t data_offset; /* from the end of the extent's head */
};

/* All zero is an empty extent. */
struct atl_vma_extent {
    struct atl_vma_cluster clusters[ATL_VMA_EXTENT_CLUSTERS];
    size_t count;
    size_t data_size;
};

/* Succeeds only if every cluster lies in a device of the header. */
enum atl_code atl_vma_extent_read(const struct atl_vma_header *header,
                                  const uint8_t head[ATL_VMA_EXTENT_HEAD], struct atl_vma_extent *ret_extent,
                                  struct atl_error *err);
/*
 * Adds a cluster to an extent that is not full, and appends its blocks that are not zero to `data`.
 * cluster: ATL_VMA_CLUSTER bytes, or NULL for zeros.
 */
void atl_vma_extent_add(struct atl_vma_extent *extent, uint8_t *data, uint8_t device, uint32_t number,
                        const uint8_t *cluster);
void atl_vma_extent_write(const struct atl_vma_header *header, const struct atl_vma_extent *extent,
                          uint8_t head[ATL_VMA_EXTENT_HEAD]);
/* Builds a whole cluster from its stored blocks. */
void atl_vma_cluster_expand(uint16_t mask, const uint8_t *blocks, uint8_t cluster[ATL_VMA_CLUSTER]);

/* The clusters that a reader has seen. All zero is an empty value. */
struct atl_vma_coverage {
    uint8_t *seen[ATL_VMA_SLOTS];
    uint64_t counts[ATL_VMA_SLOTS];
};
/* Fails if a cluster appears twice. */
enum atl_code atl_vma_coverage_add(struct atl_vma_coverage *coverage, const struct atl_vma_header *header,
                                   const struct atl_vma_extent *extent, struct atl_error *err);
/* Fails if a cluster is missing. */
enum atl_code atl_vma_coverage_check(const struct atl_vma_coverage *coverage,
                                     const struct atl_vma_header *header, struct atl_error *err);
void atl_vma_coverage_done(struct atl_vma_coverage *coverage);

#endif
