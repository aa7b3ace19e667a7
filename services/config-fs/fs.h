/*
 * The file system, by paths (core/names.h). A function that returns int returns 0 or the errno for the
 * kernel. The kernel has checked the permissions and the parent folders.
 */
#ifndef FS_H
#define FS_H

#include <sys/types.h>

#include "core/index.h"
#include "core/names.h"
#include "core/recent.h"
#include "pure/base/buf.h"

#define FS_DEBUG_FILE ".debug"

constexpr int FS_HIDDEN_MAX = 32;

/* An open file. It has its own copy of the content, so no reader or writer sees a mixture. */
struct fs_handle {
    struct fs_handle *next;
    char *path;
    struct atl_buf content;
    size_t stored_size; /* with `appends`: the bytes after these are new */
    pid_t opener;
    atl_ns changed_at;
    int error;    /* a write has failed, so nothing more is stored */
    bool at_end;  /* O_APPEND */
    bool appends; /* the old content was not changed */
    bool is_exclusive;
    bool is_new; /* the file is not in the tree yet */
    bool is_dirty;
    bool was_written; /* dirty by more than open() */
    bool is_draft;    /* only a rename stores it; it outlives close() */
    bool is_closed;
    bool is_removed;
};

/* A file that a program has removed in order to replace it. It stays in the tree meanwhile. */
struct fs_hidden {
    char *path;
    pid_t remover;
    atl_ns changed_at; /* of the file */
    atl_ns hidden_at;
};

struct fs {
    struct fs_store *store;
    struct fs_index stored;   /* the store keeps it current */
    struct fs_index built_in; /* folders, links and status files */
    struct atl_arena links;
    struct fs_handle *handles;
    struct fs_hidden hidden[FS_HIDDEN_MAX];
    size_t hidden_count;
    atl_ns changed_at; /* last change of any file; the time of all folders */
    struct fs_recent created;
    struct fs_recent status_files;
    bool debug;

    /* The current request. */
    struct atl_arena arena;
    pid_t caller;
    atl_ns now; /* wall clock */
};

/* --- view.c: what exists --- */

void fs_done(struct fs *fs);
void fs_set_nodes(struct fs *fs, const char *self, char *const *nodes, size_t count);
/* Follows a change of the tree. bytes NULL: deleted. Both texts are borrowed until the file's next change. */
void fs_follow_tree(struct fs *fs, struct fs_entry file);
/* The result is borrowed until the next call of the store. */
struct fs_entry fs_find(struct fs *fs, const char *path);
/* Lists a folder, sorted. Each result has its name as `path`, and lives in the request's arena. */
struct fs_entry *fs_list(struct fs *fs, const char *path, size_t *ret_count);
/* Returns the path of a folder's entry. */
const char *fs_folder_of(struct fs *fs, const char *path);
bool fs_is_hidden(const struct fs *fs, const char *path);
void fs_unhide(struct fs *fs, const char *path);

/* --- handles.c: the content of files --- */

int fs_open(struct fs *fs, const char *path, int flags, mode_t mode, struct fs_handle **ret_handle);
int fs_write(struct fs *fs, struct fs_handle *handle, const char *bytes, size_t size, uint64_t offset);
int fs_truncate(struct fs *fs, struct fs_handle *handle, uint64_t size);
/* Stores the changes of the handle. */
int fs_sync(struct fs *fs, struct fs_handle *handle);
/* One descriptor was closed. */
int fs_flush(struct fs *fs, struct fs_handle *handle);
/* The last descriptor was closed. Takes the handle. */
int fs_release(struct fs *fs, struct fs_handle *handle);
/* Returns the handle that creates this file, or NULL. */
struct fs_handle *fs_find_creator(const struct fs *fs, const char *path);
/* Lets the handles of a file follow its rename. to NULL: the file was removed. */
void fs_move_handles(struct fs *fs, const char *from, const char *to);

/* --- entries.c: the names of files and folders --- */

/* was_read: the caller has opened the file before. */
int fs_unlink(struct fs *fs, const char *path, bool was_read);
int fs_rename(struct fs *fs, const char *from, const char *to, bool may_replace);
int fs_mkdir(struct fs *fs, const char *path);
int fs_rmdir(struct fs *fs, const char *path);
int fs_touch(struct fs *fs, const char *path);
/* Deletes the hidden files that were not replaced in time. */
void fs_settle_hidden(struct fs *fs);

#endif
