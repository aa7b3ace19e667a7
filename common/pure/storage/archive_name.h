/* File names of backup archives: vzdump-KIND-VMID-YYYY_MM_DD-HH_MM_SS.FORMAT, in the node's local time. */
#ifndef ATL_PURE_ARCHIVE_NAME_H
#define ATL_PURE_ARCHIVE_NAME_H

#include <time.h>

#include "pure/base/arena.h"

/* A file beside an archive repeats the identity in it, so that lists need not open the archive. */
#define ATL_ARCHIVE_IDENTITY "identity"
/* Another file beside an archive has its digest, as sha256sum prints it. */
#define ATL_ARCHIVE_DIGEST "sha256"

struct atl_archive_name {
    const char *kind;   /* "qemu" or "lxc" */
    const char *format; /* "vma.zst", "tar", "tgz" */
    size_t stem_length; /* of the name without ".FORMAT"; the log is STEM.log */
    uint32_t vmid;      /* 0: the name has none */
    bool standard;      /* the name has exactly the form above; only these backups are pruned */
    struct tm time;     /* only for a standard name */
};

/* Returns false if the name does not end in the suffix of an archive. */
bool atl_archive_name_parse(const char *file, struct atl_archive_name *ret_name);

/* compress: "zstd", "gzip", "lzo" or NULL. */
const char *atl_archive_name_build(const char *kind, uint32_t vmid, const struct tm *time,
                                   const char *compress, struct atl_arena *arena);

#endif
