/* Reads the headers of image files. */
#ifndef STORAGE_TOOLS_IMAGE_H
#define STORAGE_TOOLS_IMAGE_H

#include "core/image.h"

/* Reads the image header of an open file in the given format. Errors: ATL_E_INVALID, ATL_E_IO. */
enum atl_code storage_read_image(int fd, enum storage_format format, struct storage_image *ret_image,
                                 struct atl_error *err);

/* The same for an image that begins at an offset. */
enum atl_code storage_read_image_at(int fd, uint64_t offset, enum storage_format format,
                                    struct storage_image *ret_image, struct atl_error *err);

#endif
