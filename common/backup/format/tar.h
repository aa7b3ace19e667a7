/* Writes the headers of tar archives, in the POSIX format with the extensions of GNU tar. Pure. */
#ifndef ATL_BACKUP_FORMAT_TAR_H
#define ATL_BACKUP_FORMAT_TAR_H

#include "backup/format/pxar.h"
#include "pure/base/buf.h"

/* The first members of a container's archive. */
#define ATL_TAR_CONFIG   "etc/vzdump/pct.conf"
#define ATL_TAR_FIREWALL "etc/vzdump/pct.fw"

constexpr int ATL_TAR_BLOCK = 512;
constexpr int ATL_TAR_END = 2 * ATL_TAR_BLOCK; /* zeros end an archive */

/* A range of a file that is not a hole. All ranges except the last are multiples of a block. */
struct atl_tar_extent {
    uint64_t offset;
    uint64_t size;
};

/*
 * Appends all that precedes the content of an entry, which is not a socket. The caller appends the bytes of
 * the extents, and zeros up to the next block. Returns false if the entry has an invalid ACL.
 */
[[nodiscard]] bool atl_tar_header(const struct atl_pxar_entry *entry, const struct atl_tar_extent *extents,
                                  size_t count, struct atl_buf *out);
/* Returns the number of zeros between `size` bytes and the next block. */
size_t atl_tar_padding(uint64_t size);

#endif
