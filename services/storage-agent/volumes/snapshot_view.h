/*
 * Reads an internal snapshot of a qcow2 image with its own size. qemu-img gives a snapshot the size that the
 * disk has now, so it would cut a larger snapshot off.
 */
#ifndef STORAGE_SNAPSHOT_VIEW_H
#define STORAGE_SNAPSHOT_VIEW_H

#include "pure/base/error.h"

/*
 * *ret_fd is a small qcow2 overlay. With the image file as its raw backing file, it holds the bytes of an
 * image whose current state is the snapshot. It is -1 if the sizes are equal or the snapshot does not exist.
 * Errors: ATL_E_IO.
 */
enum atl_code storage_snapshot_view_open(int image_fd, const char *name, int *ret_fd, struct atl_error *err);
/* Changes *size_bytes to the size of the snapshot, if that differs from the disk's. Errors: ATL_E_IO. */
enum atl_code storage_snapshot_view_measure(int image_fd, const char *name, uint64_t *size_bytes,
                                            struct atl_error *err);

#endif
