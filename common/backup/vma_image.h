/* Random access to the devices of an uncompressed VMA archive. The functions block. */
#ifndef ATL_BACKUP_VMA_IMAGE_H
#define ATL_BACKUP_VMA_IMAGE_H

#include "backup/format/vma.h"

struct atl_vma_image;

/*
 * Reads the header and the head of every extent, and keeps 8 bytes per cluster. fd is borrowed.
 * Errors: ATL_E_INVALID the archive is damaged or incomplete; ATL_E_IO.
 */
enum atl_code atl_vma_image_open(int fd, struct atl_vma_image **ret_image, struct atl_error *err);
void atl_vma_image_free(struct atl_vma_image *image); /* accepts NULL */
const struct atl_vma_header *atl_vma_image_header(const struct atl_vma_image *image);
/* True if the archive stores no block of the cluster at this offset. False outside the device. */
bool atl_vma_image_is_hole(const struct atl_vma_image *image, unsigned int device, uint64_t offset);
/* Several threads may read at once. Errors: ATL_E_RANGE outside the device; ATL_E_IO. */
enum atl_code atl_vma_image_read(const struct atl_vma_image *image, unsigned int device, uint64_t offset,
                                 void *bytes, size_t size, struct atl_error *err);

#endif
