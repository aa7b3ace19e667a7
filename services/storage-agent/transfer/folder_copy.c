/* Copies a folder; see folder_copy.h. */
#include "transfer/folder_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "drivers/dir.h"
#include "files/client.h"

enum { DEPTH_MAX = 128, ATTRIBUTE_MAX = 1 << 16, FD_PATH_MAX = 32 };

struct tree_op {
    struct storage_folder_copy *folder_copy;
    dev_t device;
    int target_root;
    void *links; /* tsearch() tree of struct hard_link */
    struct atl_arena arena;
    char *names; /* two buffers of ATTRIBUTE_MAX bytes */
    char *value;
};

struct hard_link {
    ino_t inode;
    const char *path; /* of the first copy, below the target's root */
};

/* A folder of the source and its counterpart. */
struct level {
    int from;
    int to;
    const char *path;
    unsigned int depth;
    bool changed;  /* its entries have changed since the earlier pass */
    bool replaced; /* it may have been renamed, so the earlier copies may stem from other files */
};

struct item {
    const char *name;
    int fd; /* O_PATH */
    struct stat st;
};

static enum atl_code copy_folder(struct tree_op *op, const struct level *level, struct atl_error *err);

static void fd_path(int fd, char ret_path[FD_PATH_MAX])
{
    (void)snprintf(ret_path, FD_PATH_MAX, "/proc/self/fd/%d", fd);
}

static bool is_dot(const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

/* --- owners, modes, times and extended attributes --- */

static bool copy_attributes(const struct tree_op *op, const char *from, const char *to)
{
    ssize_t size = listxattr(to, op->names, ATTRIBUTE_MAX);
    for (const char *name = op->names; size > 0 && name < op->names + size; name += strlen(name) + 1) {
        if (getxattr(from, name, NULL, 0) < 0)
            (void)removexattr(to, name); /* fails for the labels of a security module */
    }
    size = listxattr(from, op->names, ATTRIBUTE_MAX);
    for (const char *name = op->names; size > 0 && name < op->names + size; name += strlen(name) + 1) {
        ssize_t length = getxattr(from, name, op->value, ATTRIBUTE_MAX);
        if (length < 0 ? errno != ENODATA : setxattr(to, name, op->value, (size_t)length, 0) < 0)
            return false;
    }
    return true;
}

/* The owner comes first, because a change of the owner clears the set-id bits and the capabilities. */
static bool copy_metadata(const struct tree_op *op, int from, int to)
{
    char from_path[FD_PATH_MAX];
    char to_path[FD_PATH_MAX];
    struct stat st;
    fd_path(from, from_path);
    fd_path(to, to_path);
    if (fstat(from, &st) < 0)
        return false;
    const struct timespec times[] = {st.st_atim, st.st_mtim};
    return fchownat(to, "", st.st_uid, st.st_gid, AT_EMPTY_PATH) == 0 &&
           copy_attributes(op, from_path, to_path) &&
           (S_ISLNK(st.st_mode) || chmod(to_path, st.st_mode & 07777) == 0) &&
           utimensat(AT_FDCWD, to_path, times, 0) == 0;
}

/* --- entries --- */

static enum atl_code remove_entry(int folder, const char *name, struct atl_error *err)
{
    if (unlinkat(folder, name, 0) == 0 || errno == ENOENT)
        return ATL_OK;
    return errno == EISDIR ? dir_remove_tree(folder, name, err) : storage_folder_copy_fail(err, name);
}

static int by_inode(const void *a, const void *b)
{
    const struct hard_link *left = a;
    const struct hard_link *right = b;
    return left->inode < right->inode ? -1 : left->inode > right->inode;
}

/* Returns the path of an earlier copy of the same inode. Otherwise it records this entry and returns NULL. */
static const char *find_link(struct tree_op *op, const struct level *level, const struct item *entry)
{
    if (S_ISDIR(entry->st.st_mode) || entry->st.st_nlink < 2)
        return NULL;
    struct hard_link *link = atl_arena_new(&op->arena, struct hard_link);
    link->inode = entry->st.st_ino;
    struct hard_link *const *found = tsearch(link, &op->links, by_inode);
    atl_assert(found != NULL);
    if (*found != link)
        return (*found)->path;
    link->path = atl_arena_format(&op->arena, "%s/%s", level->path, entry->name);
    return NULL;
}

static bool has_changed(const struct tree_op *op, const struct stat *st)
{
    return st->st_ctim.tv_sec >= op->folder_copy->copied_at;
}

static enum atl_code copy_file(const struct tree_op *op, const struct level *level, const struct item *entry,
                               struct atl_error *err)
{
    char path[FD_PATH_MAX];
    fd_path(entry->fd, path);
    ATL_CLOSE_AT_EXIT int from = open(path, O_RDONLY | O_NOATIME | O_CLOEXEC);
    if (from < 0 && errno == EPERM)
        from = open(path, O_RDONLY | O_CLOEXEC);
    ATL_CLOSE_AT_EXIT int to =
        from < 0 ? -1 : openat(level->to, entry->name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (to < 0)
        return storage_folder_copy_fail(err, entry->name);
    enum atl_code code = storage_folder_copy_data(op->folder_copy, from, to, err);
    if (code == ATL_OK && (!copy_metadata(op, from, to) || (op->folder_copy->syncs && fsync(to) < 0)))
        return storage_folder_copy_fail(err, entry->name);
    return code;
}

static enum atl_code copy_special(const struct tree_op *op, const struct level *level,
                                  const struct item *entry, struct atl_error *err)
{
    int result = -1;
    if (S_ISLNK(entry->st.st_mode)) {
        ssize_t length = readlinkat(entry->fd, "", op->value, PATH_MAX);
        op->value[length > 0 ? length : 0] = '\0';
        result = symlinkat(op->value, level->to, entry->name);
    } else {
        result = mknodat(level->to, entry->name, entry->st.st_mode & S_IFMT, entry->st.st_rdev);
    }
    ATL_CLOSE_AT_EXIT int to =
        result < 0 ? -1 : openat(level->to, entry->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    return to >= 0 && copy_metadata(op, entry->fd, to) ? ATL_OK : storage_folder_copy_fail(err, entry->name);
}

static enum atl_code copy_subfolder(struct tree_op *op, const struct level *level, const struct item *entry,
                                    struct atl_error *err)
{
    if (level->depth >= DEPTH_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "folder '%s' is nested more than %d levels deep", entry->name,
                        DEPTH_MAX);
    if (mkdirat(level->to, entry->name, 0700) < 0 && errno != EEXIST)
        return storage_folder_copy_fail(err, entry->name);
    ATL_CLOSE_AT_EXIT int to =
        openat(level->to, entry->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (to < 0)
        return storage_folder_copy_fail(err, entry->name);
    if (entry->st.st_dev != op->device)
        return ATL_OK;
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", level->path, entry->name);
    bool changed = has_changed(op, &entry->st);
    const struct level below = {.from = entry->fd,
                                .to = to,
                                .path = path,
                                .depth = level->depth + 1,
                                .changed = changed,
                                .replaced = level->replaced || (level->changed && changed)};
    return copy_folder(op, &below, err);
}

static enum atl_code copy_entry(struct tree_op *op, const struct level *level, const char *name,
                                struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = openat(level->from, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct item entry = {.name = name, .fd = fd};
    struct stat old = {0};
    if (fd < 0 || fstat(fd, &entry.st) < 0)
        return errno == ENOENT ? ATL_OK : storage_folder_copy_fail(err, name);
    mode_t type = entry.st.st_mode & S_IFMT;
    bool same_type =
        fstatat(level->to, name, &old, AT_SYMLINK_NOFOLLOW) == 0 && (old.st_mode & S_IFMT) == type;
    const char *link = find_link(op, level, &entry);
    if (same_type && type != S_IFDIR && link == NULL && !level->replaced && !has_changed(op, &entry.st))
        return ATL_OK;
    bool reusable = same_type && (type == S_IFDIR || (type == S_IFREG && link == NULL && old.st_nlink == 1));
    enum atl_code code = reusable ? ATL_OK : remove_entry(level->to, name, err);
    if (code != ATL_OK)
        return code;
    if (link != NULL)
        return linkat(op->target_root, link, level->to, name, 0) == 0 ? ATL_OK
                                                                      : storage_folder_copy_fail(err, name);
    if (type == S_IFDIR)
        return copy_subfolder(op, level, &entry, err);
    return type == S_IFREG ? copy_file(op, level, &entry, err) : copy_special(op, level, &entry, err);
}

/* --- folders --- */

static enum atl_code remove_if_gone(struct tree_op *op, const struct level *level, const char *name,
                                    struct atl_error *err)
{
    (void)op;
    struct stat st;
    if (fstatat(level->from, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
        return ATL_OK;
    return errno == ENOENT ? remove_entry(level->to, name, err) : storage_folder_copy_fail(err, name);
}

typedef enum atl_code entry_fn(struct tree_op *op, const struct level *level, const char *name,
                               struct atl_error *err);

static enum atl_code each_entry(struct tree_op *op, const struct level *level, int folder, entry_fn *fn,
                                struct atl_error *err)
{
    DIR *stream = dir_stream(folder);
    if (stream == NULL)
        return errno == ENOENT ? ATL_OK : storage_folder_copy_fail(err, level->path);
    enum atl_code code = ATL_OK;
    while (code == ATL_OK) {
        errno = 0;
        const struct dirent *entry = readdir(stream);
        if (entry == NULL) {
            code = errno == 0 ? ATL_OK : storage_folder_copy_fail(err, level->path);
            break;
        }
        if (op->folder_copy->cancel != NULL && atomic_load(op->folder_copy->cancel))
            code = atl_fail(err, ATL_E_CANCELLED, NULL, "the copy was stopped");
        else if (!is_dot(entry->d_name))
            code = fn(op, level, entry->d_name, err);
    }
    (void)closedir(stream);
    return code;
}

static enum atl_code copy_folder(struct tree_op *op, const struct level *level, struct atl_error *err)
{
    enum atl_code code = each_entry(op, level, level->to, remove_if_gone, err);
    if (code == ATL_OK)
        code = each_entry(op, level, level->from, copy_entry, err);
    if (code == ATL_OK && !copy_metadata(op, level->from, level->to))
        return storage_folder_copy_fail(err, level->path);
    return code;
}

static void keep_node(void *link)
{
    (void)link; /* it lives in the arena */
}

static enum atl_code copy_in_helper(struct storage_folder_copy *folder_copy, int from, int to,
                                    struct atl_error *err)
{
    const int fds[] = {from, to};
    struct files_call call = files_call_of(FILES_COPY, fds, ATL_COUNT(fds));
    Atoll__Storage__V1__FilesCopy copy = pb_storage_files_copy();
    if (folder_copy->started_at == 0)
        folder_copy->started_at = atl_clock_monotonic();
    pb_storage_files_copy_set_total_bytes(&copy, folder_copy->total_bytes);
    pb_storage_files_copy_set_limit_bytes_s(&copy, folder_copy->limit_bytes_s);
    pb_storage_files_copy_set_copied_at(&copy, folder_copy->copied_at);
    pb_storage_files_copy_set_syncs(&copy, folder_copy->syncs);
    pb_storage_files_copy_set_done_bytes(&copy, folder_copy->done_bytes);
    pb_storage_files_copy_set_started_at(&copy, folder_copy->started_at);
    call.request.copy = &copy;
    call.cancel = folder_copy->cancel;
    call.progress = folder_copy->progress;
    const enum atl_code code = files_ask_for_code(&call, err);
    folder_copy->done_bytes = call.reply.bytes;
    return code;
}

enum atl_code storage_folder_copy(struct storage_folder_copy *folder_copy, int from, int to,
                                  struct atl_error *err)
{
    struct stat st;
    if (fstat(from, &st) < 0)
        return storage_folder_copy_fail(err, NULL);
    if (!S_ISDIR(st.st_mode))
        return storage_folder_copy_data(folder_copy, from, to, err);
    if (files_need_helper())
        return copy_in_helper(folder_copy, from, to, err);
    struct tree_op op = {.folder_copy = folder_copy, .device = st.st_dev, .target_root = to};
    op.names = atl_arena_alloc(&op.arena, ATTRIBUTE_MAX);
    op.value = atl_arena_alloc(&op.arena, ATTRIBUTE_MAX);
    const struct level root = {.from = from, .to = to, .path = ".", .changed = has_changed(&op, &st)};
    enum atl_code code = copy_folder(&op, &root, err);
    tdestroy(op.links, keep_node);
    atl_arena_done(&op.arena);
    return code;
}

static uint64_t measure_folder(int folder, dev_t device, unsigned int depth)
{
    DIR *stream = dir_stream(folder);
    if (stream == NULL)
        return 0;
    uint64_t bytes = 0;
    for (const struct dirent *entry; (entry = readdir(stream)) != NULL;) {
        struct stat st;
        if (is_dot(entry->d_name) || fstatat(folder, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
            st.st_dev != device || st.st_nlink == 0)
            continue;
        bytes += (uint64_t)st.st_blocks * 512 / (S_ISDIR(st.st_mode) ? 1 : st.st_nlink);
        if (!S_ISDIR(st.st_mode) || depth >= DEPTH_MAX)
            continue;
        ATL_CLOSE_AT_EXIT int below = openat(folder, entry->d_name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        bytes += below >= 0 ? measure_folder(below, device, depth + 1) : 0;
    }
    (void)closedir(stream);
    return bytes;
}

uint64_t storage_folder_copy_measure(int fd)
{
    struct stat st;
    if (fstat(fd, &st) < 0)
        return 0;
    struct files_call call = files_call_of(FILES_MEASURE, &fd, 1);
    if (S_ISDIR(st.st_mode) && files_need_helper())
        return files_ask(&call) ? call.reply.bytes : 0;
    return (uint64_t)st.st_blocks * 512 + (S_ISDIR(st.st_mode) ? measure_folder(fd, st.st_dev, 0) : 0);
}
