/* Remembers a little about paths: which ones are new, and since when a status file has its content. Pure. */
#ifndef FS_CORE_RECENT_H
#define FS_CORE_RECENT_H

#include "pure/base/base.h"

constexpr int FS_RECENT_MAX = 256;

/* Starts zeroed. The oldest entry gives way. */
struct fs_recent {
    struct fs_recent_entry {
        uint64_t path; /* a hash */
        uint64_t value;
        atl_ns since;
    } entries[FS_RECENT_MAX];
    size_t next;
};

/* Notes the path's value, and returns since when it has had it. */
atl_ns fs_recent_note(struct fs_recent *recent, const char *path, uint64_t value, atl_ns now);
/* Returns that time, or 0 for an unknown path. */
atl_ns fs_recent_find(const struct fs_recent *recent, const char *path);

#endif
