/*
 * Makes a file or a folder equal to another one, and writes only what differs. Keeps holes, owners, modes,
 * times, hard links, device nodes and extended attributes, and uses reflinks where the file system has them.
 *
 * The source may change meanwhile and may be hostile: no link is followed and no mount point is crossed.
 * Nothing else may change the target. All functions block.
 */
#ifndef STORAGE_FOLDER_COPY_H
#define STORAGE_FOLDER_COPY_H

#include <stdatomic.h>
#include <sys/types.h>

#include "pure/base/error.h"

struct storage_folder_copy {
    const atomic_bool *cancel; /* may be NULL */
    atomic_uint *progress;     /* 0..10000 of total_bytes; may be NULL */
    uint64_t total_bytes;
    uint64_t limit_bytes_s; /* 0: no limit */
    /* Start of an earlier pass to this target, in seconds since 1970, or 0. Older files are not read again.
     */
    int64_t copied_at;
    bool syncs;            /* syncs each file of a folder that it writes */
    bool target_is_device; /* it keeps its size, which must suffice */
    bool target_is_zeroed;
    bool bypasses_cache; /* for an empty target; see atl_fs_bypass_cache() */

    _Atomic uint64_t done_bytes; /* several threads copy a folder */
    atl_ns started_at;
};

/* from, to: both open files, or both open folders. Errors: ATL_E_LIMIT; ATL_E_CANCELLED; ATL_E_IO. */
enum atl_code storage_folder_copy(struct storage_folder_copy *folder_copy, int from, int to,
                                  struct atl_error *err);
/* Copies the content of a file or a device; `to` is open for reading and writing. Errors: as above. */
enum atl_code storage_folder_copy_data(struct storage_folder_copy *folder_copy, int from, int to,
                                       struct atl_error *err);
/* Counts copied bytes, and pauses for the bandwidth limit. Errors: ATL_E_CANCELLED. */
enum atl_code storage_folder_copy_advance(struct storage_folder_copy *folder_copy, uint64_t bytes,
                                          struct atl_error *err);
/* Finds the next range with data in a file or a device of this size. Returns false after an error. */
bool storage_next_extent(int fd, off_t at, off_t size, off_t *ret_data, off_t *ret_hole);
/* Returns the disk space that a file or folder uses. Parts that cannot be read do not count. */
uint64_t storage_folder_copy_measure(int fd);
/* Returns the space that a folder needs in ext4, which compresses nothing and has one inode for each 16 KiB.
 */
uint64_t storage_folder_measure_for_image(int folder);
/* Can files from the file system of `from` share their blocks with files in `folder`? */
bool storage_folder_copy_has_reflinks(int from, int folder);

/* Converts errno to an error. name may be NULL. */
enum atl_code storage_folder_copy_fail(struct atl_error *err, const char *name);

#endif
