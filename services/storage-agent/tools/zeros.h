/* Zeros on devices, which have no holes. */
#ifndef STORAGE_TOOLS_ZEROS_H
#define STORAGE_TOOLS_ZEROS_H

#include "tools/folder_copy.h"

bool storage_is_zeros(const uint8_t *bytes, size_t size);

/* Zeroes the bytes from `at` to `end`. control gives cancellation and progress, and may be NULL. Blocks. */
enum atl_code storage_write_zeros(int fd, uint64_t at, uint64_t end,
                                  const struct storage_folder_copy *control, struct atl_error *err);

#endif
