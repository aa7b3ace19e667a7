/* A set of entries, sorted by path. A folder exists if an entry lies below it. Pure. */
#ifndef FS_CORE_INDEX_H
#define FS_CORE_INDEX_H

#include "pure/base/base.h"

enum fs_kind { FS_ABSENT, FS_FILE, FS_FOLDER, FS_LINK, FS_STATUS };

struct fs_entry {
    const char *path;   /* that of a folder ends with '/' */
    const char *stored; /* its path in the tree, or NULL */
    const char *bytes;  /* content of a file, or target of a link */
    size_t size;
    enum fs_kind kind;
    atl_ns changed_at; /* wall clock */
    atl_ns expires_at; /* of a lock; 0: never */
};

struct fs_index { /* all zero is empty */
    struct fs_entry **entries;
    size_t count;
    size_t capacity;
};

void fs_index_done(struct fs_index *index);
/* Adds or replaces the entry. Its path is copied; `stored` and `bytes` are borrowed. */
void fs_index_put(struct fs_index *index, const struct fs_entry *entry);
void fs_index_remove(struct fs_index *index, const char *path);
/* Returns NULL if there is none. The entry is borrowed until the next change. */
const struct fs_entry *fs_index_get(const struct fs_index *index, const char *path);

/*
 * Returns the first entry in the folder ("" or "a/b/") that has not expired, or NULL. With `after`, an
 * earlier result, it continues behind the file or subfolder that holds that entry.
 */
const struct fs_entry *fs_index_next(const struct fs_index *index, const char *folder,
                                     const struct fs_entry *after, atl_ns now);

#endif
