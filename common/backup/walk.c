/* Reads files as the entries of an archive; see walk.h. */
#include "backup/walk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

struct atl_walker {
    bool for_backup;
    struct atl_key_table links; /* inode -> index in link_paths */
    char **link_paths;
    size_t link_capacity;
    struct atl_arena arena;
    struct atl_arena entry_arena;
    char names[XATTR_LIST_MAX];
    char value[XATTR_SIZE_MAX];
};

enum atl_code atl_walk_fail(const char *path, struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot read '/%.200s': %s", path, strerror(errno));
}

/* --- folders --- */

enum atl_code atl_walk_names(int folder_fd, const char *path, atl_walk_name_fn *fn, void *user,
                             struct atl_error *err)
{
    int fd = openat(folder_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *stream = fd >= 0 ? fdopendir(fd) : NULL;
    enum atl_code code = stream != NULL || errno == ENOENT ? ATL_OK : atl_walk_fail(path, err);
    if (stream == NULL) {
        atl_close_ptr(&fd);
        return code;
    }
    const struct dirent *found = NULL;
    for (errno = 0; code == ATL_OK && (found = readdir(stream)) != NULL; errno = 0)
        if (strcmp(found->d_name, ".") != 0 && strcmp(found->d_name, "..") != 0)
            code = fn(found->d_name, user, err);
    if (code == ATL_OK && errno != 0)
        code = atl_walk_fail(path, err);
    (void)closedir(stream); /* read-only */
    return code;
}

struct items_op {
    const struct atl_walk_item *folder;
    atl_walk_item_fn *fn;
    void *user;
};

static enum atl_code on_name(const char *name, void *user, struct atl_error *err)
{
    const struct items_op *op = user;
    const char *parent = op->folder->path;
    ATL_FREE_AT_EXIT char *path = atl_format("%s%s%s", parent, parent[0] != '\0' ? "/" : "", name);
    ATL_CLOSE_AT_EXIT int fd = openat(op->folder->fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct atl_walk_item item = {.path = path, .fd = fd, .name = name, .volume = op->folder->volume};
    if (fd < 0 || fstat(fd, &item.info) != 0)
        return errno == ENOENT ? ATL_OK : atl_walk_fail(path, err);
    return op->fn(&item, op->user, err);
}

enum atl_code atl_walk_items(const struct atl_walk_item *folder, atl_walk_item_fn *fn, void *user,
                             struct atl_error *err)
{
    return atl_walk_names(folder->fd, folder->path, on_name, &(struct items_op){folder, fn, user}, err);
}

bool atl_walk_is_mount(const struct atl_walk_item *item, dev_t device)
{
    struct statx info;
    return item->info.st_dev != device && (statx(item->fd, "", AT_EMPTY_PATH, 0, &info) != 0 ||
                                           (info.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0);
}

int atl_walk_open(const struct atl_walk_item *item)
{
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/self/fd/%d", item->fd);
    const int fd = open(path, O_RDONLY | O_NOATIME | O_CLOEXEC);
    return fd < 0 && errno == EPERM ? open(path, O_RDONLY | O_CLOEXEC) : fd;
}

/* --- entries --- */

struct atl_walker *atl_walker_new(bool for_backup)
{
    struct atl_walker *walker = atl_new0(struct atl_walker);
    walker->for_backup = for_backup;
    return walker;
}

void atl_walker_free(struct atl_walker **walker)
{
    ATL_FREE_AT_EXIT struct atl_walker *old = ATL_STEAL(*walker);
    if (old == NULL)
        return;
    atl_key_table_done(&old->links);
    atl_arena_done(&old->arena);
    atl_arena_done(&old->entry_arena);
}

/* Returns the earlier path of a file with several links, or NULL. */
static const char *find_link(struct atl_walker *walker, const struct atl_walk_item *item)
{
    const uint64_t inode[] = {item->volume, item->info.st_dev, item->info.st_ino};
    const struct atl_key key = atl_key_of(inode, sizeof inode);
    uint64_t index = walker->links.count;
    if (atl_key_table_get(&walker->links, key, &index))
        return walker->link_paths[index];
    walker->link_paths =
        atl_arena_grow(&walker->arena, walker->link_paths, index, &walker->link_capacity, sizeof(char *));
    walker->link_paths[index] = atl_arena_strdup(&walker->arena, item->path);
    atl_key_table_put(&walker->links, key, index);
    return NULL;
}

struct atl_pxar_entry atl_walker_describe(struct atl_walker *walker, const struct atl_walk_item *item)
{
    const struct stat *info = &item->info;
    const bool may_link = walker->for_backup ? S_ISREG(info->st_mode) : !S_ISDIR(info->st_mode);
    const char *link = may_link && info->st_nlink > 1 ? find_link(walker, item) : NULL;
    return (struct atl_pxar_entry){
        .path = item->path,
        .kind = link != NULL ? ATL_PXAR_HARDLINK : (enum atl_pxar_kind)((info->st_mode & S_IFMT) >> 12),
        .mode = info->st_mode & 07777,
        .uid = info->st_uid,
        .gid = info->st_gid,
        .mtime_s = info->st_mtim.tv_sec,
        .mtime_ns = (uint32_t)info->st_mtim.tv_nsec,
        .atime_s = info->st_atim.tv_sec,
        .atime_ns = (uint32_t)info->st_atim.tv_nsec,
        .size = link == NULL && S_ISREG(info->st_mode) ? (uint64_t)info->st_size : 0,
        .link = link,
        .major = major(info->st_rdev),
        .minor = minor(info->st_rdev)};
}

/* The path of a descriptor leads to the item itself, even if that is a symbolic link. */
static bool read_xattrs(struct atl_walker *walker, const struct atl_walk_item *item,
                        struct atl_pxar_entry *entry)
{
    struct atl_arena *arena = &walker->entry_arena;
    struct atl_pxar_xattr *xattrs = NULL;
    size_t capacity = 0;
    const bool is_open = item->fd >= 0;
    const char *path = is_open ? atl_arena_format(arena, "/proc/self/fd/%d", item->fd) : item->name;
    /* Most files have none, and the kernel allocates a buffer as large as ours. */
    ssize_t length = (is_open ? listxattr : llistxattr)(path, NULL, 0);
    if (length > 0)
        length = (is_open ? listxattr : llistxattr)(path, walker->names, sizeof walker->names);
    if (length < 0)
        return errno == EOPNOTSUPP;
    for (const char *key = walker->names; key < walker->names + length; key += strlen(key) + 1) {
        /* XFS shows each ACL a second time, in its own format. */
        if (walker->for_backup &&
            (strcmp(key, "security.selinux") == 0 || atl_text_begins(key, "trusted.SGI_ACL_")))
            continue;
        const ssize_t size = (is_open ? getxattr : lgetxattr)(path, key, walker->value, sizeof walker->value);
        if (size < 0 && (errno == ENODATA || errno == EOVERFLOW)) /* the container cannot read it either */
            continue;
        if (size < 0)
            return false;
        ATL_APPEND(
            arena, xattrs, entry->xattr_count, &capacity,
            (struct atl_pxar_xattr){key, atl_arena_copy(arena, walker->value, (size_t)size), (size_t)size});
    }
    entry->xattrs = xattrs;
    return true;
}

enum atl_code atl_walker_complete(struct atl_walker *walker, const struct atl_walk_item *item,
                                  struct atl_pxar_entry *entry, struct atl_error *err)
{
    atl_arena_reset(&walker->entry_arena);
    if (entry->kind == ATL_PXAR_SYMLINK) {
        char *link = atl_arena_alloc(&walker->entry_arena, PATH_MAX + 1);
        if ((item->fd >= 0 ? readlinkat(item->fd, "", link, PATH_MAX)
                           : readlink(item->name, link, PATH_MAX)) <= 0)
            return atl_walk_fail(item->path, err);
        entry->link = link;
    }
    return entry->kind == ATL_PXAR_HARDLINK || read_xattrs(walker, item, entry)
               ? ATL_OK
               : atl_walk_fail(item->path, err);
}
