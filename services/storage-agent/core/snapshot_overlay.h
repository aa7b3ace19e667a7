/* Builds the qcow2 overlay that snapshot_view.h describes. Pure. */
#ifndef STORAGE_CORE_SNAPSHOT_OVERLAY_H
#define STORAGE_CORE_SNAPSHOT_OVERLAY_H

#include "pure/base/arena.h"

struct storage_image_file {
    uint64_t length;
    /* Returns false unless it has read all bytes. */
    bool (*read)(void *user, uint64_t offset, uint8_t *ret_bytes, size_t size);
    void *user;
};

struct storage_overlay {
    const uint8_t *bytes;
    size_t size;
    uint64_t length;     /* of the file; zeros follow the bytes */
    uint64_t disk_bytes; /* the size of the snapshot */
};

/* Returns false if a read fails, if the image has no such snapshot, or if the snapshot has the disk's size.
 */
bool storage_snapshot_overlay(const struct storage_image_file *file, const char *name,
                              struct atl_arena *arena, struct storage_overlay *ret_overlay);

#endif
