/* Reaches the files in the image of a container. The kernel parses the image, as it does for a start. */
#ifndef STORAGE_FILES_MOUNT_H
#define STORAGE_FILES_MOUNT_H

#include "pure/base/error.h"

/*
 * Mounts the ext4 file system of an open file or device, and opens its top folder. The mount is read-only if
 * the descriptor is. It is in no namespace, allows no devices or programs, and ends with the last descriptor
 * of its files. Blocks. Errors: ATL_E_IO; ATL_E_UNAVAILABLE storage-worker is down.
 */
enum atl_code files_mount_image(int image, int *ret_folder, struct atl_error *err);

#endif
