/* Translates the requests of FUSE into the calls of fs.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/names.h"
#include "pure/base/fnv.h"
#include "session.h"
#include "store.h"

/*
 * The kernel caches only the built-in folders and links. It looks every other path up again, and so gets new
 * attributes. Their timeout only spares it a request for the permission check and the fstat() that follow.
 */
#define BUILT_IN_TIMEOUT_S  1.0
#define ATTRIBUTE_TIMEOUT_S 0.1

constexpr int BLOCK_BYTES = 4096;
constexpr int TREE_BYTES_MAX = 512 << 20;
constexpr int TREE_FILES_MAX = 1000000;
constexpr int LISTING_BYTES_MAX = 128 << 20;

static struct fs_session *session_of(fuse_req_t request)
{
    return fuse_req_userdata(request);
}

static struct fs *fs_of(fuse_req_t request)
{
    struct fs *fs = &session_of(request)->fs;
    fs->caller = fuse_req_ctx(request)->pid;
    return fs;
}

static struct fs_inode *inode_of(fuse_req_t request, fuse_ino_t id)
{
    return id == FUSE_ROOT_ID ? session_of(request)->root : (struct fs_inode *)(uintptr_t)id;
}

static void *handle_of(const struct fuse_file_info *info)
{
    return (void *)(uintptr_t)info->fh;
}

static const char *child_of(fuse_req_t request, fuse_ino_t parent, const char *name)
{
    const char *folder = inode_of(request, parent)->path;
    return atl_arena_format(&fs_of(request)->arena, "%s%s%s", folder, folder[0] != '\0' ? "/" : "", name);
}

/* Answers the request if `number` is an error. */
static bool refuse_on(fuse_req_t request, int number)
{
    if (number != 0)
        (void)fuse_reply_err(request, number);
    return number != 0;
}

/* --- attributes --- */

static struct stat describe_entry(fuse_req_t request, const char *path, const struct fs_entry *entry)
{
    static const mode_t modes[] = {[FS_FILE] = S_IFREG | 0640,
                                   [FS_FOLDER] = S_IFDIR | 0755,
                                   [FS_LINK] = S_IFLNK | 0755,
                                   [FS_STATUS] = S_IFREG | 0440};
    const struct fs_handle *creator = fs_find_creator(fs_of(request), path);
    bool is_secret =
        fs_file_is_secret(path, entry->bytes, entry->size) || (creator != NULL && creator->is_draft);
    const struct timespec changed = {entry->changed_at / ATL_SECOND, entry->changed_at % ATL_SECOND};
    return (struct stat){.st_ino = atl_fnv64_text(ATL_FNV64_INIT, path) >> 1,
                         .st_mode = modes[entry->kind] & (is_secret ? ~077U : ~0U),
                         .st_nlink = 1,
                         .st_gid = session_of(request)->group,
                         .st_size = (off_t)entry->size,
                         .st_blksize = BLOCK_BYTES,
                         .st_blocks = (blkcnt_t)((entry->size + 511) / 512),
                         .st_atim = changed,
                         .st_mtim = changed,
                         .st_ctim = changed};
}

static struct stat describe_path(fuse_req_t request, const char *path)
{
    struct fs *fs = fs_of(request);
    struct fs_entry entry = fs_find(fs, path);
    if (entry.kind == FS_STATUS && fs_store_read_status(fs->store, &entry) == 0)
        entry.changed_at = fs_recent_note(&fs->status_files, path,
                                          atl_fnv64(ATL_FNV64_INIT, entry.bytes, entry.size), fs->now);
    return describe_entry(request, path, &entry);
}

static int look_up(fuse_req_t request, const char *path, struct fuse_entry_param *ret_entry)
{
    struct fs *fs = fs_of(request);
    const struct stat attributes = describe_path(request, path);
    if (attributes.st_mode == 0)
        return ENOENT;
    struct fs_inode *inode = fs_inodes_look_up(&session_of(request)->inodes, path, attributes.st_mode);
    inode->size = attributes.st_size;
    *ret_entry = (struct fuse_entry_param){
        .ino = (uintptr_t)inode, .attr = attributes, .attr_timeout = ATTRIBUTE_TIMEOUT_S};
    if (S_ISLNK(inode->mode) ||
        (S_ISDIR(inode->mode) && fs_index_next(&fs->built_in, fs_folder_of(fs, path), NULL, 0) != NULL))
        ret_entry->entry_timeout = BUILT_IN_TIMEOUT_S;
    return 0;
}

static void answer_entry(fuse_req_t request, const char *path)
{
    struct fuse_entry_param entry;
    if (!refuse_on(request, look_up(request, path, &entry)))
        (void)fuse_reply_entry(request, &entry);
}

static void on_lookup(fuse_req_t request, fuse_ino_t parent, const char *name)
{
    if (!refuse_on(request, fs_store_refresh(fs_of(request)->store)))
        answer_entry(request, child_of(request, parent, name));
}

static void on_forget(fuse_req_t request, fuse_ino_t id, uint64_t lookups)
{
    if (id != FUSE_ROOT_ID)
        fs_inodes_forget(&session_of(request)->inodes, inode_of(request, id), lookups);
    fuse_reply_none(request);
}

static void on_getattr(fuse_req_t request, fuse_ino_t id, struct fuse_file_info *info)
{
    const struct fs_inode *inode = inode_of(request, id);
    struct stat attributes = describe_path(request, inode->path);
    if ((attributes.st_mode & S_IFMT) != (inode->mode & S_IFMT)) {
        attributes.st_mode = inode->mode;
        attributes.st_size = inode->size;
    }
    if (info != NULL && S_ISREG(inode->mode))
        attributes.st_size = (off_t)((const struct fs_handle *)handle_of(info))->content.length;
    (void)fuse_reply_attr(request, &attributes, ATTRIBUTE_TIMEOUT_S);
}

/* The path and the content decide the owner and the mode. cp, rsync and Ansible set them on a new file or
 * folder, which counts like the mode of open(). */
static int check_ownership(fuse_req_t request, const char *path, const struct stat *wanted, int fields)
{
    const struct stat now = describe_path(request, path);
    bool differs = ((fields & FUSE_SET_ATTR_MODE) != 0 && ((wanted->st_mode ^ now.st_mode) & 07777) != 0) ||
                   ((fields & FUSE_SET_ATTR_UID) != 0 && wanted->st_uid != now.st_uid) ||
                   ((fields & FUSE_SET_ATTR_GID) != 0 && wanted->st_gid != now.st_gid);
    const struct fs *fs = fs_of(request);
    const bool is_new =
        fs_find_creator(fs, path) != NULL || fs->now - fs_recent_find(&fs->created, path) < ATL_MINUTE;
    return differs && !is_new ? EPERM : 0;
}

static int truncate_path(struct fs *fs, const char *path, off_t size)
{
    struct fs_handle *handle = NULL;
    int number = fs_open(fs, path, O_WRONLY, 0, &handle);
    if (number != 0)
        return number;
    (void)fs_truncate(fs, handle, size); /* the handle keeps the error */
    return fs_release(fs, handle);
}

static void on_setattr(fuse_req_t request, fuse_ino_t id, struct stat *wanted, int fields,
                       struct fuse_file_info *info)
{
    struct fs *fs = fs_of(request);
    const char *path = inode_of(request, id)->path;
    int number = check_ownership(request, path, wanted, fields);
    if (refuse_on(request, number))
        return;
    /* A waiter sets the time of a lock to 0, which must not renew it. */
    bool touches = (fields & FUSE_SET_ATTR_MTIME_NOW) != 0 ||
                   ((fields & FUSE_SET_ATTR_MTIME) != 0 && wanted->st_mtime != 0);
    if ((fields & FUSE_SET_ATTR_SIZE) != 0)
        number = info != NULL ? fs_truncate(fs, handle_of(info), wanted->st_size)
                              : truncate_path(fs, path, wanted->st_size);
    else if (touches)
        number = fs_touch(fs, path);
    if (!refuse_on(request, number))
        on_getattr(request, id, info);
}

static void on_readlink(fuse_req_t request, fuse_ino_t id)
{
    (void)fuse_reply_readlink(request, fs_find(fs_of(request), inode_of(request, id)->path).bytes);
}

static void on_statfs(fuse_req_t request, fuse_ino_t)
{
    const struct fs_index *stored = &fs_of(request)->stored;
    size_t used = 0;
    for (size_t i = 0; i < stored->count; i++)
        used += stored->entries[i]->size;
    fsblkcnt_t free_blocks = used < TREE_BYTES_MAX ? (TREE_BYTES_MAX - used) / BLOCK_BYTES : 0;
    const struct statvfs figures = {.f_bsize = BLOCK_BYTES,
                                    .f_blocks = TREE_BYTES_MAX / BLOCK_BYTES,
                                    .f_bfree = free_blocks,
                                    .f_bavail = free_blocks,
                                    .f_files = TREE_FILES_MAX,
                                    .f_ffree = TREE_FILES_MAX - stored->count,
                                    .f_namemax = 255};
    (void)fuse_reply_statfs(request, &figures);
}

/* --- files --- */

static int open_file(fuse_req_t request, const char *path, mode_t mode, struct fuse_file_info *info)
{
    struct fs_handle *handle = NULL;
    int number = fs_open(fs_of(request), path, info->flags, mode, &handle);
    info->fh = (uintptr_t)handle;
    info->direct_io = 1; /* the page cache would mix the copies of two handles */
    info->noflush = (info->flags & O_ACCMODE) == O_RDONLY;
    return number;
}

static void on_open(fuse_req_t request, fuse_ino_t id, struct fuse_file_info *info)
{
    struct fs_inode *inode = inode_of(request, id);
    inode->reader = fs_of(request)->caller;
    /* The kernel may have checked the mode from before a rename or a write. */
    const struct fs_entry file = fs_find(fs_of(request), inode->path);
    bool is_denied = fuse_req_ctx(request)->uid != 0 && fs_file_is_secret(inode->path, file.bytes, file.size);
    if (!refuse_on(request, is_denied ? EACCES : open_file(request, inode->path, 0, info)))
        (void)fuse_reply_open(request, info);
}

static void on_create(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode,
                      struct fuse_file_info *info)
{
    const char *path = child_of(request, parent, name);
    struct fuse_entry_param entry;
    if (!refuse_on(request, open_file(request, path, mode, info)) &&
        !refuse_on(request, look_up(request, path, &entry)))
        (void)fuse_reply_create(request, &entry, info);
}

static void answer_part(fuse_req_t request, const struct atl_buf *whole, size_t size, off_t offset)
{
    size_t rest = (size_t)offset < whole->length ? whole->length - offset : 0;
    (void)fuse_reply_buf(request, rest > 0 ? whole->data + offset : NULL, size < rest ? size : rest);
}

static void on_read(fuse_req_t request, fuse_ino_t, size_t size, off_t offset, struct fuse_file_info *info)
{
    const struct fs_handle *handle = handle_of(info);
    answer_part(request, &handle->content, size, offset);
}

static void on_write(fuse_req_t request, fuse_ino_t, const char *bytes, size_t size, off_t offset,
                     struct fuse_file_info *info)
{
    if (!refuse_on(request, fs_write(fs_of(request), handle_of(info), bytes, size, offset)))
        (void)fuse_reply_write(request, size);
}

static void on_flush(fuse_req_t request, fuse_ino_t, struct fuse_file_info *info)
{
    (void)fuse_reply_err(request, fs_flush(fs_of(request), handle_of(info)));
}

static void on_fsync(fuse_req_t request, fuse_ino_t, int, struct fuse_file_info *info)
{
    (void)fuse_reply_err(request, fs_sync(fs_of(request), handle_of(info)));
}

static void on_release(fuse_req_t request, fuse_ino_t, struct fuse_file_info *info)
{
    (void)fuse_reply_err(request, fs_release(fs_of(request), handle_of(info)));
}

/* --- names --- */

static void answer_removal(fuse_req_t request, const char *path, int number)
{
    if (number == 0)
        fs_inodes_detach(&session_of(request)->inodes, path);
    (void)fuse_reply_err(request, number);
}

static void on_unlink(fuse_req_t request, fuse_ino_t parent, const char *name)
{
    struct fs *fs = fs_of(request);
    const char *path = child_of(request, parent, name);
    const struct fs_inode *inode = fs_inodes_find(&session_of(request)->inodes, path);
    answer_removal(request, path, fs_unlink(fs, path, inode != NULL && inode->reader == fs->caller));
}

static void on_rmdir(fuse_req_t request, fuse_ino_t parent, const char *name)
{
    const char *path = child_of(request, parent, name);
    answer_removal(request, path, fs_rmdir(fs_of(request), path));
}

static void on_mkdir(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t)
{
    const char *path = child_of(request, parent, name);
    if (!refuse_on(request, fs_mkdir(fs_of(request), path)))
        answer_entry(request, path);
}

static void on_rename(fuse_req_t request, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
                      const char *new_name, unsigned int flags)
{
    const char *from = child_of(request, parent, name);
    const char *to = child_of(request, new_parent, new_name);
    int number = (flags & ~RENAME_NOREPLACE) != 0 ? EINVAL : fs_rename(fs_of(request), from, to, flags == 0);
    if (number == 0)
        fs_inodes_rename(&session_of(request)->inodes, from, to);
    (void)fuse_reply_err(request, number);
}

/* --- folders --- */

static void add_to_listing(fuse_req_t request, fuse_ino_t folder, const struct fs_entry *entry,
                           struct atl_buf *listing)
{
    const struct stat attributes = describe_entry(request, child_of(request, folder, entry->path), entry);
    size_t size = fuse_add_direntry(request, NULL, 0, entry->path, NULL, 0);
    char *room = atl_buf_reserve(listing, size);
    listing->length += size;
    (void)fuse_add_direntry(request, room, size, entry->path, &attributes, (off_t)listing->length);
}

static void on_opendir(fuse_req_t request, fuse_ino_t id, struct fuse_file_info *info)
{
    struct fs *fs = fs_of(request);
    bool is_full =
        session_of(request)->listing_bytes > LISTING_BYTES_MAX / (fuse_req_ctx(request)->uid == 0 ? 1U : 2U);
    if (refuse_on(request, is_full ? ENFILE : fs_store_refresh(fs->store)))
        return;
    size_t count = 0;
    const struct fs_entry *entries = fs_list(fs, inode_of(request, id)->path, &count);
    struct atl_buf *listing = atl_new0(struct atl_buf);
    add_to_listing(request, id, &(const struct fs_entry){.path = ".", .kind = FS_FOLDER}, listing);
    add_to_listing(request, id, &(const struct fs_entry){.path = "..", .kind = FS_FOLDER}, listing);
    for (size_t i = 0; i < count; i++)
        add_to_listing(request, id, &entries[i], listing);
    session_of(request)->listing_bytes += listing->capacity;
    info->fh = (uintptr_t)listing;
    (void)fuse_reply_open(request, info);
}

static void on_readdir(fuse_req_t request, fuse_ino_t, size_t size, off_t offset, struct fuse_file_info *info)
{
    answer_part(request, handle_of(info), size, offset);
}

static void on_releasedir(fuse_req_t request, fuse_ino_t, struct fuse_file_info *info)
{
    struct atl_buf *listing = handle_of(info);
    session_of(request)->listing_bytes -= listing->capacity;
    atl_buf_done(listing);
    free(listing);
    (void)fuse_reply_err(request, 0);
}

static void on_init(void *, struct fuse_conn_info *connection)
{
    connection->want |= connection->capable & FUSE_CAP_CACHE_SYMLINKS;
}

const struct fuse_lowlevel_ops fs_requests = {
    .init = on_init,
    .lookup = on_lookup,
    .forget = on_forget,
    .getattr = on_getattr,
    .setattr = on_setattr,
    .readlink = on_readlink,
    .statfs = on_statfs,
    .open = on_open,
    .create = on_create,
    .read = on_read,
    .write = on_write,
    .flush = on_flush,
    .fsync = on_fsync,
    .release = on_release,
    .unlink = on_unlink,
    .rmdir = on_rmdir,
    .mkdir = on_mkdir,
    .rename = on_rename,
    .opendir = on_opendir,
    .readdir = on_readdir,
    .releasedir = on_releasedir,
};
