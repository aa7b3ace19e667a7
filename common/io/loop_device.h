/* Shows a file as a block device. */
#ifndef ATL_IO_LOOP_DEVICE_H
#define ATL_IO_LOOP_DEVICE_H

#include "pure/base/error.h"

constexpr int ATL_LOOP_DEVICE_PATH = 32;

/*
 * Attaches an open file to a free loop device, which detaches when its last user closes it. The device is
 * read-only if the descriptor is. `name` is for messages and for losetup. Returns the device's descriptor and
 * writes its path, or returns -1 with ATL_E_IO.
 */
int atl_loop_device_attach(int file, const char *name, char ret_path[ATL_LOOP_DEVICE_PATH],
                           struct atl_error *err);

/* Counts the loop devices of this machine that can write to the file. */
size_t atl_loop_device_writers(const char *path);

#endif
