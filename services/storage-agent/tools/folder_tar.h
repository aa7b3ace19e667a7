/*
 * Streams a folder as a tar archive, with owners, modes, links, holes, extended attributes and ACLs.
 * atoll-storage-tar runs concurrently, while the caller reads or writes the other end of a pipe.
 */
#ifndef STORAGE_ARCHIVE_H
#define STORAGE_ARCHIVE_H

#include <stdatomic.h>

#include "pure/base/error.h"

struct storage_archive;

/*
 * The descriptor `folder` is borrowed until storage_archive_end(), which also closes the pipe *ret_fd. Read
 * the pipe to its end (pack) or write to it (unpack). cancel: see storage_run(). Errors: ATL_E_LIMIT.
 */
enum atl_code storage_archive_pack(int folder, const atomic_bool *cancel,
                                   struct storage_archive **ret_archive, int *ret_fd, struct atl_error *err);
enum atl_code storage_archive_unpack(int folder, const atomic_bool *cancel,
                                     struct storage_archive **ret_archive, int *ret_fd,
                                     struct atl_error *err);
/*
 * For an archive from outside of the cluster. The program has the folder as its root, no network and five
 * capabilities, and skips device nodes. Without any_owner it refuses owners and file capabilities that no
 * unprivileged container has.
 */
enum atl_code storage_archive_unpack_foreign(int folder, bool any_owner, struct storage_archive **ret_archive,
                                             int *ret_fd, struct atl_error *err);

/* Closes the pipe, waits for tar and returns its result. Errors: see storage_run(). */
enum atl_code storage_archive_end(struct storage_archive **archive, struct atl_error *err);

#endif
