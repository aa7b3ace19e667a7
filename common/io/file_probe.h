/* Finds out whether a file system answers, without hanging with it. */
#ifndef ATL_IO_FILE_PROBE_H
#define ATL_IO_FILE_PROBE_H

#include "io/loop.h"
#include "pure/base/error.h"

#define ATL_LXCFS "/var/lib/lxcfs"

/*
 * Reads the first byte of a file in a child process. Errors: ATL_E_ABSENT the file cannot be read;
 * ATL_E_DEADLINE; ATL_E_IO the child process could not be started. The function kills a child that hangs and
 * does not wait for it, so use the function only in a short-lived program.
 */
enum atl_code atl_file_probe_wait(const char *path, atl_ns timeout);

#endif
