/* Writes the entries of a file archive into a folder. */
#include "backup/extract.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/base/arena.h"
#include "pure/base/array.h"

constexpr int HOLE_BYTES = 4096;
constexpr int BUFFER_BYTES = 1 << 20;
constexpr int EARLY_WRITE_BYTES = 128 << 10;

struct atl_extractor {
    int root_fd;
    struct atl_extract_options options;
    char *parent; /* the folder of the last entry */
    int parent_fd;
    char *path; /* of the current entry */
    int file_fd;
    bool is_skipped;
    bool is_full;
    struct atl_arena arena;
    struct atl_pxar_entry *folders; /* they get their attributes last, because their content changes them */
    size_t folder_count;
    size_t folder_capacity;
};

static void close_fd(int *fd)
{
    atl_close_ptr(fd);
    *fd = -1;
}

static void report_skipped(const struct atl_extractor *extractor, const char *reason)
{
    if (extractor->options.on_skipped != NULL)
        extractor->options.on_skipped(reason, extractor->options.user);
}

/* Converts errno to an error, or skips the entry. */
static enum atl_code fail_entry(struct atl_extractor *extractor, const char *action, bool is_optional,
                                struct atl_error *err)
{
    const int why = errno;
    ATL_FREE_AT_EXIT char *text =
        atl_format("cannot %s '/%.200s': %s", action, extractor->path, strerror(why));
    close_fd(&extractor->file_fd);
    extractor->is_skipped = true;
    extractor->is_full = why == ENOSPC || why == EDQUOT;
    if (extractor->is_full && extractor->options.advice_if_full != NULL)
        return atl_fail(err, ATL_E_IO, NULL, "%s; %s", text, extractor->options.advice_if_full);
    if (!(is_optional || extractor->options.ignore_errors) || extractor->is_full)
        return atl_fail(err, ATL_E_IO, NULL, "%s", text);
    report_skipped(extractor, text);
    return ATL_OK;
}

/* Opens the folder with the first `length` bytes of a valid path. Returns -1 with errno. */
static int open_folder(const struct atl_extractor *extractor, const char *path, size_t length, bool create)
{
    ATL_FREE_AT_EXIT char *copy = atl_strndup(path, length);
    char *rest = NULL;
    const int flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC | (extractor->options.is_template ? 0 : O_NOFOLLOW);
    int fd = openat(extractor->root_fd, ".", flags);
    for (char *name = strtok_r(copy, "/", &rest); name != NULL && fd >= 0;
         name = strtok_r(NULL, "/", &rest)) {
        ATL_CLOSE_AT_EXIT int parent = fd;
        fd = openat(parent, name, flags);
        if (fd < 0 && errno == ENOENT && create && mkdirat(parent, name, 0755) == 0)
            fd = openat(parent, name, flags);
    }
    return fd;
}

static bool enter_parent(struct atl_extractor *extractor, const char *path)
{
    const size_t length = (size_t)(atl_pxar_path_name(path) - path);
    if (extractor->parent_fd >= 0 && strlen(extractor->parent) == length &&
        strncmp(extractor->parent, path, length) == 0)
        return true;
    close_fd(&extractor->parent_fd);
    free(extractor->parent);
    extractor->parent = atl_strndup(path, length);
    extractor->parent_fd = open_folder(extractor, path, length, true);
    return extractor->parent_fd >= 0;
}

/* --- attributes --- */

/* No system call sets the attribute of a name in an open folder, and a sandbox has no /proc. */
static int set_xattr_at(int folder_fd, const char *name, const struct atl_pxar_xattr *xattr)
{
    ATL_CLOSE_AT_EXIT int before = open(".", O_PATH | O_CLOEXEC);
    if (before < 0 || fchdir(folder_fd) != 0)
        return -1;
    int result = lsetxattr(name, xattr->name, xattr->value, xattr->size, 0);
    return fchdir(before) == 0 ? result : -1;
}

/* A file may have attributes from the earlier copy, or ACLs from its folder. */
static bool replace_xattrs(const struct atl_extractor *extractor, int fd, const struct atl_pxar_entry *entry)
{
    char names[XATTR_LIST_MAX];
    if (fd >= 0 && entry->xattr_count == 0 && flistxattr(fd, NULL, 0) == 0)
        return true;
    ATL_CLOSE_AT_EXIT int own = fd >= 0 ? -1
                                        : openat(extractor->parent_fd, atl_pxar_path_name(entry->path),
                                                 O_PATH | O_NOFOLLOW | O_CLOEXEC);
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/self/fd/%d", fd >= 0 ? fd : own);
    const ssize_t length = listxattr(path, names, sizeof names);
    for (const char *name = names; length > 0 && name < names + length; name += strlen(name) + 1) {
        size_t i = 0;
        while (i < entry->xattr_count && strcmp(entry->xattrs[i].name, name) != 0)
            i++;
        if (i == entry->xattr_count)
            (void)removexattr(path, name); /* fails for the labels of a security module */
    }
    for (size_t i = 0; i < entry->xattr_count; i++)
        if (setxattr(path, entry->xattrs[i].name, entry->xattrs[i].value, entry->xattrs[i].size, 0) != 0)
            return false;
    return true;
}

/* Does errno say that the target cannot hold an owner or an attribute? */
static bool is_refusal(const struct atl_extractor *extractor)
{
    if (extractor->options.is_template)
        return errno != ENOSPC && errno != EDQUOT && errno != EIO;
    return errno == EPERM || errno == EACCES || errno == EOPNOTSUPP || errno == EINVAL;
}

/* fd: the open entry, or -1 for a name in the current parent. */
static bool set_xattrs(const struct atl_extractor *extractor, int fd, const struct atl_pxar_entry *entry)
{
    if (extractor->options.is_update)
        return replace_xattrs(extractor, fd, entry);
    for (size_t i = 0; i < entry->xattr_count; i++) {
        const struct atl_pxar_xattr *xattr = &entry->xattrs[i];
        if ((fd >= 0 ? fsetxattr(fd, xattr->name, xattr->value, xattr->size, 0)
                     : set_xattr_at(extractor->parent_fd, atl_pxar_path_name(entry->path), xattr)) == 0)
            continue;
        if (!is_refusal(extractor))
            return false;
        ATL_FREE_AT_EXIT char *text =
            atl_format("cannot set %.100s of '/%.200s': %s", xattr->name, entry->path, strerror(errno));
        report_skipped(extractor, text);
    }
    return true;
}

/* The owner comes first: changing it clears set-id bits and capabilities. */
static bool set_attributes(const struct atl_extractor *extractor, int fd, const struct atl_pxar_entry *entry)
{
    const struct atl_extract_options *options = &extractor->options;
    const struct timespec mtime = {.tv_sec = entry->mtime_s, .tv_nsec = entry->mtime_ns};
    const struct timespec atime = {.tv_sec = entry->atime_s, .tv_nsec = entry->atime_ns};
    const struct timespec times[] = {options->is_update ? atime : mtime, mtime};
    const char *name = atl_pxar_path_name(entry->path);
    const int parent = extractor->parent_fd;
    const bool has_owner =
        !options->without_owners &&
        (fd >= 0 ? fchown(fd, entry->uid, entry->gid)
                 : fchownat(parent, name, entry->uid, entry->gid, AT_SYMLINK_NOFOLLOW)) == 0;
    if (!has_owner && !options->without_owners && !(options->is_template && is_refusal(extractor)))
        return false;
    if (!set_xattrs(extractor, fd, entry))
        return false;
    const mode_t mode = entry->mode & (has_owner ? 07777 : 01777);
    if (fd >= 0)
        return fchmod(fd, mode) == 0 && futimens(fd, times) == 0;
    return (entry->kind == ATL_PXAR_SYMLINK || fchmodat(parent, name, mode, 0) == 0) &&
           utimensat(parent, name, times, AT_SYMLINK_NOFOLLOW) == 0;
}

static void remember_folder(struct atl_extractor *extractor, const struct atl_pxar_entry *entry)
{
    struct atl_arena *arena = &extractor->arena;
    ATL_APPEND(arena, extractor->folders, extractor->folder_count, &extractor->folder_capacity,
               atl_pxar_entry_copy(entry, arena));
}

/* --- entries --- */

static bool create_hardlink(const struct atl_extractor *extractor, const char *target, const char *name)
{
    const char *target_name = atl_pxar_path_name(target);
    ATL_CLOSE_AT_EXIT int folder = open_folder(extractor, target, (size_t)(target_name - target), false);
    return folder >= 0 && linkat(folder, target_name, extractor->parent_fd, name, 0) == 0;
}

static bool create_entry(struct atl_extractor *extractor, const struct atl_pxar_entry *entry)
{
    const char *name = atl_pxar_path_name(entry->path);
    const int parent = extractor->parent_fd;
    if (entry->kind == ATL_PXAR_FILE) {
        const int flags = extractor->options.is_update ? O_RDWR | O_NOFOLLOW : O_WRONLY | O_EXCL;
        if (entry->is_reference && extractor->options.reuse_file != NULL)
            extractor->file_fd = extractor->options.reuse_file(entry, parent, extractor->options.user);
        if (extractor->file_fd < 0)
            extractor->file_fd = openat(parent, name, flags | O_CREAT | O_CLOEXEC, 0600);
        return extractor->file_fd >= 0;
    }
    if (entry->kind == ATL_PXAR_FOLDER)
        return mkdirat(parent, name, 0700) == 0;
    if (entry->kind == ATL_PXAR_SYMLINK)
        return symlinkat(entry->link, parent, name) == 0;
    if (entry->kind == ATL_PXAR_HARDLINK)
        return create_hardlink(extractor, entry->link, name);
    return mknodat(parent, name, (mode_t)entry->kind << 12 | 0600,
                   makedev((unsigned int)entry->major, (unsigned int)entry->minor)) == 0;
}

/* An entry replaces an earlier one with its name, but never a folder with content. */
static bool replace_entry(struct atl_extractor *extractor, const struct atl_pxar_entry *entry)
{
    if (create_entry(extractor, entry))
        return true;
    if (errno != EEXIST)
        return false;
    const char *name = atl_pxar_path_name(entry->path);
    const int parent = extractor->parent_fd;
    const bool is_template = extractor->options.is_template;
    struct stat info;
    if (entry->kind == ATL_PXAR_FOLDER &&
        fstatat(parent, name, &info, is_template ? 0 : AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(info.st_mode))
        return true;
    return (unlinkat(parent, name, 0) == 0 || (is_template && unlinkat(parent, name, AT_REMOVEDIR) == 0)) &&
           create_entry(extractor, entry);
}

enum atl_code atl_extractor_begin(struct atl_extractor *extractor, const struct atl_pxar_entry *entry,
                                  struct atl_error *err)
{
    const bool is_root = entry->path[0] == '\0';
    if (!atl_pxar_path_is_valid(entry->path) || (is_root && entry->kind != ATL_PXAR_FOLDER) ||
        (entry->kind == ATL_PXAR_HARDLINK && !atl_pxar_path_is_valid(entry->link)))
        return atl_fail(err, ATL_E_INVALID, NULL, "the archive has an invalid path at '%.200s'", entry->path);
    close_fd(&extractor->file_fd);
    free(extractor->path);
    extractor->path = atl_strdup(entry->path);
    extractor->is_skipped = false;
    if (is_root || (enter_parent(extractor, entry->path) && replace_entry(extractor, entry)))
        return ATL_OK;
    const bool is_device = entry->kind == ATL_PXAR_BLOCK || entry->kind == ATL_PXAR_CHARACTER;
    return fail_entry(extractor, is_device ? "create the device" : "create",
                      is_device && errno == EPERM && !extractor->options.needs_devices, err);
}

static bool is_hole(const uint8_t *bytes, size_t size)
{
    return size >= HOLE_BYTES && bytes[0] == 0 && memcmp(bytes, bytes + 1, HOLE_BYTES - 1) == 0;
}

bool atl_extract_write_sparse(int fd, uint64_t offset, const void *bytes, size_t size)
{
    const uint8_t *data = bytes;
    for (size_t start = 0; start < size;) {
        size_t end = start;
        while (end < size && !is_hole(data + end, size - end))
            end += HOLE_BYTES - (offset + end) % HOLE_BYTES;
        end = end < size ? end : size;
        if (end > start && (lseek(fd, (off_t)(offset + start), SEEK_SET) < 0 ||
                            !atl_write_all(fd, data + start, end - start)))
            return false;
        start = end + HOLE_BYTES;
    }
    return true;
}

enum atl_code atl_extractor_write(struct atl_extractor *extractor, uint64_t offset, const void *bytes,
                                  size_t size, struct atl_error *err)
{
    if (extractor->file_fd >= 0 && !atl_extract_write_sparse(extractor->file_fd, offset, bytes, size))
        return fail_entry(extractor, "write", false, err);
    if (extractor->options.on_progress != NULL)
        extractor->options.on_progress(size, extractor->options.user);
    return ATL_OK;
}

static bool is_deferred(const struct atl_extractor *extractor, const struct atl_pxar_entry *entry)
{
    return entry->is_reference && extractor->options.on_reference != NULL;
}

enum atl_code atl_extractor_end(struct atl_extractor *extractor, const struct atl_pxar_entry *entry,
                                struct atl_error *err)
{
    if (extractor->is_skipped || entry->kind == ATL_PXAR_HARDLINK)
        return ATL_OK;
    if (entry->flags != 0 && extractor->options.on_flags != NULL &&
        (entry->kind == ATL_PXAR_FOLDER || entry->kind == ATL_PXAR_FILE))
        extractor->options.on_flags(entry, extractor->options.user);
    if (entry->kind == ATL_PXAR_FOLDER) {
        remember_folder(extractor, entry);
        return ATL_OK;
    }
    if (entry->kind == ATL_PXAR_FILE && lseek(extractor->file_fd, 0, SEEK_END) != (off_t)entry->size &&
        ftruncate(extractor->file_fd, (off_t)entry->size) != 0)
        return fail_entry(extractor, "write", false, err);
    /* `ignore_errors` must not leave a file of zeros. */
    if (is_deferred(extractor, entry) &&
        !extractor->options.on_reference(entry, extractor->file_fd, extractor->options.user))
        return atl_fail(err, ATL_E_IO, NULL, "cannot defer '/%.200s': %s", entry->path, strerror(errno));
    if (!set_attributes(extractor, extractor->file_fd, entry))
        return fail_entry(extractor, "set the owner or mode of", false, err);
    if (extractor->options.is_template &&
        entry->size >= EARLY_WRITE_BYTES) /* a hint that shortens the final sync */
        (void)sync_file_range(extractor->file_fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    if (extractor->file_fd >= 0 && close(ATL_STEAL_FD(extractor->file_fd)) != 0)
        return fail_entry(extractor, "write", false, err);
    return ATL_OK;
}

enum atl_code atl_extractor_finish(struct atl_extractor *extractor, struct atl_error *err)
{
    while (extractor->folder_count > 0) {
        const struct atl_pxar_entry *entry = &extractor->folders[--extractor->folder_count];
        free(extractor->path);
        extractor->path = atl_strdup(entry->path);
        ATL_CLOSE_AT_EXIT int fd = open_folder(extractor, entry->path, strlen(entry->path), false);
        if (fd < 0 || !set_attributes(extractor, fd, entry))
            ATL_TRY(fail_entry(extractor, "set the owner or mode of", extractor->options.is_template, err));
    }
    return ATL_OK;
}

int atl_extractor_file(const struct atl_extractor *extractor)
{
    return extractor->file_fd;
}

bool atl_extractor_is_full(const struct atl_extractor *extractor)
{
    return extractor->is_full;
}

struct atl_extractor *atl_extractor_new(int folder_fd, const struct atl_extract_options *options)
{
    struct atl_extractor *extractor = atl_new0(struct atl_extractor);
    *extractor =
        (struct atl_extractor){.root_fd = folder_fd, .options = *options, .parent_fd = -1, .file_fd = -1};
    return extractor;
}

void atl_extractor_free(struct atl_extractor **extractor)
{
    ATL_FREE_AT_EXIT struct atl_extractor *old = ATL_STEAL(*extractor);
    if (old == NULL)
        return;
    close_fd(&old->file_fd);
    close_fd(&old->parent_fd);
    free(old->parent);
    free(old->path);
    atl_arena_done(&old->arena);
}

/* --- pxar --- */

static enum atl_code extract_entry(struct atl_extractor *extractor, struct atl_pxar_reader *reader,
                                   const struct atl_pxar_entry *entry, uint8_t *buffer, struct atl_error *err)
{
    ATL_TRY(atl_extractor_begin(extractor, entry, err));
    enum atl_code code = ATL_OK;
    for (uint64_t offset = 0; code == ATL_OK && offset < entry->size && !is_deferred(extractor, entry);) {
        size_t size = 0;
        code = atl_pxar_read(reader, buffer, BUFFER_BYTES, &size, err);
        if (code == ATL_OK)
            code = atl_extractor_write(extractor, offset, buffer, size, err);
        offset += size;
    }
    return code == ATL_OK ? atl_extractor_end(extractor, entry, err) : code;
}

static enum atl_code copy_target(struct atl_extractor *extractor, const struct atl_pxar_reader *reader,
                                 const struct atl_pxar_entry *link, uint8_t *buffer, struct atl_error *err)
{
    ATL_PXAR_READER_AT_EXIT struct atl_pxar_reader *other = atl_pxar_reader_copy(reader);
    const struct atl_pxar_entry *target = NULL;
    ATL_TRY(atl_pxar_seek(other, link->link, err));
    ATL_TRY(atl_pxar_next(other, &target, err));
    if (target == NULL || target->kind != ATL_PXAR_FILE)
        return atl_fail(err, ATL_E_INVALID, NULL, "the target of the hard link '%.200s' is not a file",
                        link->path);
    struct atl_pxar_entry copy = *target;
    copy.path = link->path;
    return extract_entry(extractor, other, &copy, buffer, err);
}

/* Returns the part of the first entry's path that all extracted paths lose. */
static char *prefix_of(const struct atl_pxar_entry *first)
{
    if (first->kind == ATL_PXAR_FOLDER && first->path[0] != '\0')
        return atl_format("%s/", first->path);
    return atl_strndup(first->path, (size_t)(atl_pxar_path_name(first->path) - first->path));
}

enum atl_code atl_pxar_extract(struct atl_pxar_reader *reader, int folder_fd,
                               const struct atl_extract_options *options, struct atl_error *err)
{
    ATL_EXTRACTOR_AT_EXIT struct atl_extractor *extractor = atl_extractor_new(folder_fd, options);
    ATL_FREE_AT_EXIT uint8_t *buffer = atl_realloc(NULL, BUFFER_BYTES);
    const struct atl_pxar_entry *next = NULL;
    ATL_TRY(atl_pxar_next(reader, &next, err));
    if (next == NULL)
        return ATL_OK;
    ATL_FREE_AT_EXIT char *prefix = prefix_of(next);
    const size_t length = strlen(prefix);
    const bool is_single = next->kind != ATL_PXAR_FOLDER;
    while (next != NULL) {
        struct atl_pxar_entry entry = *next;
        const bool is_link = entry.kind == ATL_PXAR_HARDLINK;
        const bool is_copy = is_link && (is_single || strncmp(entry.link, prefix, length) != 0);
        entry.path += strnlen(entry.path, length);
        if (is_link && !is_copy)
            entry.link += length;
        if (is_copy)
            ATL_TRY(copy_target(extractor, reader, &entry, buffer, err));
        else
            ATL_TRY(extract_entry(extractor, reader, &entry, buffer, err));
        ATL_TRY(atl_pxar_next(reader, &next, err));
    }
    return atl_extractor_finish(extractor, err);
}
