/* Reads and writes whole files. */
#include "io/fs.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr int READ_CHUNK = 16384;
constexpr int DEFAULT_MODE = 0600;

void atl_close_ptr(const int *fd)
{
    int cause = errno;
    if (*fd >= 0)
        (void)close(*fd);
    errno = cause;
}

static int base_folder(const int *folder_fd)
{
    return folder_fd != NULL ? *folder_fd : AT_FDCWD;
}

static enum atl_code fail_with_errno(struct atl_error *err, enum atl_code code, const char *verb,
                                     const char *path)
{
    int cause = errno;
    (void)atl_fail(err, code, NULL, "cannot %s '%s': %s", verb, path, strerror(cause));
    errno = cause;
    return code;
}

/* --- reading --- */

ssize_t atl_read_all(int fd, void *bytes, size_t size)
{
    size_t done = 0;
    while (done < size) {
        ssize_t count = read(fd, (char *)bytes + done, size - done);
        if (count == 0)
            break;
        if (count > 0)
            done += (size_t)count;
        else if (errno != EINTR)
            return -1;
    }
    return (ssize_t)done;
}

/* Fails with EFBIG if the file has more data. */
static bool expect_end(int fd)
{
    char byte = 0;
    ssize_t count = atl_read_all(fd, &byte, 1);
    if (count > 0)
        errno = EFBIG;
    return count == 0;
}

static bool append_chunks(int fd, size_t max_bytes, bool may_truncate, struct atl_buf *content)
{
    for (size_t remaining = max_bytes; remaining > 0;) {
        size_t chunk = remaining < READ_CHUNK ? remaining : READ_CHUNK;
        ssize_t count = atl_read_all(fd, atl_buf_reserve(content, chunk), chunk);
        if (count < 0)
            return false;
        content->length += (size_t)count;
        if ((size_t)count < chunk)
            return true;
        remaining -= chunk;
    }
    return may_truncate || expect_end(fd);
}

static bool append_file(int fd, size_t max_bytes, bool may_truncate, struct atl_buf *content)
{
    size_t old_length = content->length;
    bool ok = append_chunks(fd, max_bytes, may_truncate, content);
    if (!ok)
        content->length = old_length;
    *atl_buf_reserve(content, 0) = '\0';
    return ok;
}

bool atl_fs_read_fd(int fd, size_t max_bytes, struct atl_buf *content)
{
    return append_file(fd, max_bytes, false, content);
}

static int open_for_reading(const char *path, const struct atl_fs_read_options *options)
{
    if (options == NULL)
        return open(path, O_RDONLY | O_CLOEXEC);
    return openat(base_folder(options->folder_fd), path, O_RDONLY | O_CLOEXEC | options->open_flags);
}

static enum atl_code fail_read(const char *path, size_t max_bytes, struct atl_error *err)
{
    if (errno != EFBIG)
        return fail_with_errno(err, errno == ENOENT ? ATL_E_ABSENT : ATL_E_IO, "read", path);
    (void)atl_fail(err, ATL_E_LIMIT, NULL, "'%s' is too large: the limit is %zu bytes", path, max_bytes);
    errno = EFBIG;
    return ATL_E_LIMIT;
}

enum atl_code atl_fs_read(const char *path, size_t max_bytes, const struct atl_fs_read_options *options,
                          struct atl_buf *content, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open_for_reading(path, options);
    if (fd < 0 || !append_file(fd, max_bytes, options != NULL && options->truncate, content))
        return fail_read(path, max_bytes, err);
    return ATL_OK;
}

enum atl_code atl_fs_read_text(const char *path, char *text, size_t size,
                               const struct atl_fs_read_options *options, struct atl_error *err)
{
    atl_assert(size > 0);
    ATL_CLOSE_AT_EXIT int fd = open_for_reading(path, options);
    ssize_t count = fd >= 0 ? atl_read_all(fd, text, size - 1) : -1;
    bool may_truncate = options != NULL && options->truncate;
    bool ok = count >= 0 && ((size_t)count < size - 1 || may_truncate || expect_end(fd));
    text[ok ? count : 0] = '\0';
    return ok ? ATL_OK : fail_read(path, size - 1, err);
}

/* --- writing --- */

bool atl_write_all(int fd, const void *bytes, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t count = write(fd, (const char *)bytes + done, size - done);
        if (count == 0)
            errno = EIO;
        if (count > 0)
            done += (size_t)count;
        else if (errno != EINTR)
            return false;
    }
    return true;
}

/* Some file systems report a write error only in close(). On failure, *fd may still be open. */
static bool sync_and_close(int *fd, bool needs_sync)
{
    return (!needs_sync || fsync(*fd) == 0) && close(ATL_STEAL_FD(*fd)) == 0;
}

enum atl_code atl_fs_write(const char *path, const void *bytes, size_t size,
                           const struct atl_fs_write_options *options, struct atl_error *err)
{
    static const struct atl_fs_write_options defaults = {0};
    if (options == NULL)
        options = &defaults;
    ATL_CLOSE_AT_EXIT int fd =
        openat(base_folder(options->folder_fd), path, O_WRONLY | O_CLOEXEC | options->open_flags,
               options->mode != 0 ? options->mode : DEFAULT_MODE);
    if (fd < 0 || !atl_write_all(fd, bytes, size) || !sync_and_close(&fd, options->sync))
        return fail_with_errno(err, ATL_E_IO, "write", path);
    return ATL_OK;
}

/* Always creates a new file: a leftover of an interrupted run may have another mode, or be a link. */
static int create_temporary(int folder, const char *temporary, mode_t mode)
{
    const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
    int fd = openat(folder, temporary, flags, mode);
    if (fd < 0 && errno == EEXIST && unlinkat(folder, temporary, 0) == 0)
        fd = openat(folder, temporary, flags, mode);
    return fd;
}

static bool write_temporary(const char *path, const char *temporary, const void *bytes, size_t size,
                            const struct atl_fs_replace_options *options)
{
    int folder = base_folder(options->folder_fd);
    mode_t mode = options->mode != 0 ? options->mode : DEFAULT_MODE;
    struct stat old;
    bool inherits = options->keep_attributes && fstatat(folder, path, &old, AT_SYMLINK_NOFOLLOW) == 0 &&
                    S_ISREG(old.st_mode);
    ATL_CLOSE_AT_EXIT int fd = create_temporary(folder, temporary, inherits ? DEFAULT_MODE : mode);
    if (fd < 0 || !atl_write_all(fd, bytes, size))
        return false;
    if (inherits && (fchmod(fd, old.st_mode & 07777) != 0 || fchown(fd, old.st_uid, old.st_gid) != 0))
        return false;
    if (!inherits && options->ignore_umask && fchmod(fd, mode) != 0)
        return false;
    return sync_and_close(&fd, options->sync);
}

static void sync_parent_folder(int folder, const char *path)
{
    const char *slash = strrchr(path, '/');
    ATL_FREE_AT_EXIT char *parent =
        slash != NULL ? atl_strndup(path, (size_t)(slash - path) + 1) : atl_strdup(".");
    int fd = openat(folder, parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;
    (void)fsync(fd);
    (void)close(fd);
}

enum atl_code atl_fs_replace(const char *path, const void *bytes, size_t size,
                             const struct atl_fs_replace_options *options, struct atl_error *err)
{
    static const struct atl_fs_replace_options defaults = {0};
    if (options == NULL)
        options = &defaults;
    int folder = base_folder(options->folder_fd);
    ATL_FREE_AT_EXIT char *temporary =
        options->temporary != NULL ? atl_strdup(options->temporary) : atl_format("%s.new", path);
    bool is_written = write_temporary(path, temporary, bytes, size, options);
    if (is_written && renameat(folder, temporary, folder, path) == 0) {
        if (options->sync_folder)
            sync_parent_folder(folder, path);
        return ATL_OK;
    }
    int cause = errno;
    (void)unlinkat(folder, temporary, 0);
    if (is_written && cause == EBUSY && options->allow_mount_point) {
        const struct atl_fs_write_options in_place = {
            .folder_fd = options->folder_fd, .open_flags = O_TRUNC | O_NOFOLLOW, .sync = options->sync};
        return atl_fs_write(path, bytes, size, &in_place, err);
    }
    errno = cause;
    return fail_with_errno(err, ATL_E_IO, "write", path);
}

void atl_fs_bypass_cache(int fd)
{
    (void)fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_DIRECT);
}

static void use_cache(int fd)
{
    (void)fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) & ~O_DIRECT); /* the next write reports a failure */
}

bool atl_fs_write_at(int fd, uint64_t offset, const void *bytes, size_t size)
{
    bool may_be_direct = true;
    for (size_t done = 0; done < size;) {
        const size_t left = size - done;
        const size_t wanted = left > ATL_FS_ALIGNMENT ? left - left % ATL_FS_ALIGNMENT : left;
        /* ext4 would allocate a block, refuse the direct write, and discard the block. */
        if (wanted < ATL_FS_ALIGNMENT)
            use_cache(fd);
        const ssize_t count = pwrite(fd, (const char *)bytes + done, wanted, (off_t)(offset + done));
        if (count > 0) {
            done += (size_t)count;
        } else if (count < 0 && errno == EINVAL && may_be_direct) {
            may_be_direct = false;
            use_cache(fd);
        } else if (count == 0 || errno != EINTR) {
            errno = count == 0 ? EIO : errno;
            return false;
        }
    }
    return true;
}

bool atl_fs_is_flush_due(_Atomic uint64_t *written_bytes, size_t size)
{
    constexpr int FLUSH_BYTES = 64 << 20;
    return atomic_fetch_add(written_bytes, size) % FLUSH_BYTES + size >= FLUSH_BYTES;
}

void atl_fs_align_buffer(struct atl_buf *buf, size_t size)
{
    constexpr int HUGE_PAGE_BYTES = 2 << 20;
    if (buf->capacity <= size || (uintptr_t)buf->data % ATL_FS_ALIGNMENT != 0) {
        atl_buf_done(buf);
        /* Huge pages need fewer segments in the disk's queue. */
        const size_t unit = size >= HUGE_PAGE_BYTES / 2 ? HUGE_PAGE_BYTES : ATL_FS_ALIGNMENT;
        const size_t huge_bytes = (size + HUGE_PAGE_BYTES / 2) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES;
        buf->capacity = (size / unit + 1) * unit;
        buf->data = aligned_alloc(unit, buf->capacity);
        atl_assert(buf->data != NULL);
        (void)madvise(buf->data, huge_bytes, MADV_HUGEPAGE); /* only advice */
    }
    atl_buf_reset(buf);
}
