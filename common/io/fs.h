/*
 * Reads and writes whole files. Part of the library atl_os, which does not need ZeroMQ.
 *
 * All functions block, are thread-safe and retry after EINTR. On failure, errno holds the cause (EFBIG for
 * ATL_E_LIMIT). `options` and `err` may be NULL.
 */
#ifndef ATL_IO_FS_H
#define ATL_IO_FS_H

#include <sys/types.h>

#include "pure/base/buf.h"
#include "pure/base/error.h"

/* Cleanup of `ATL_CLOSE_AT_EXIT int fd = open(...);`. Ignores a negative descriptor and preserves errno. */
void atl_close_ptr(const int *fd);
#define ATL_CLOSE_AT_EXIT ATL_CLEANUP(atl_close_ptr)

/* Reads until the buffer is full or the file ends. Returns the number of bytes, or -1. */
[[nodiscard]] ssize_t atl_read_all(int fd, void *bytes, size_t size);
[[nodiscard]] bool atl_write_all(int fd, const void *bytes, size_t size);

struct atl_fs_read_options {
    const int *folder_fd; /* base of a relative path; NULL: the working folder */
    int open_flags;       /* additional flags, such as O_NOFOLLOW or O_NONBLOCK */
    bool truncate;        /* return the start of a file that is too large, instead of ATL_E_LIMIT */
};

/*
 * Appends the file to `content`, whose data is then NUL-terminated and not NULL. Appends nothing on failure.
 * Does not rely on the size from stat(), so it also works for /proc and /sys.
 *
 * Errors: ATL_E_ABSENT no such file; ATL_E_LIMIT more than max_bytes; ATL_E_IO.
 */
enum atl_code atl_fs_read(const char *path, size_t max_bytes, const struct atl_fs_read_options *options,
                          struct atl_buf *content, struct atl_error *err);
/* Like atl_fs_read(), into an array of `size` bytes including the NUL. The text is empty on failure. */
enum atl_code atl_fs_read_text(const char *path, char *text, size_t size,
                               const struct atl_fs_read_options *options, struct atl_error *err);
/* Like atl_fs_read(), for the rest of an open file. */
[[nodiscard]] bool atl_fs_read_fd(int fd, size_t max_bytes, struct atl_buf *content);

/*
 * Bulk copies bypass the page cache. That saves a copy of the data, and does not displace the guests' data.
 * After atl_fs_bypass_cache(), write only with atl_fs_write_at(). It needs an aligned offset and aligned
 * bytes, and otherwise returns the file to the page cache. Neither function replaces fsync().
 */
constexpr int ATL_FS_ALIGNMENT = 4096;
void atl_fs_bypass_cache(int fd); /* does nothing if the file system cannot */
[[nodiscard]] bool atl_fs_write_at(int fd, uint64_t offset, const void *bytes, size_t size);
/* Empties the buffer, and gives it aligned room for `size` bytes. */
void atl_fs_align_buffer(struct atl_buf *buf, size_t size);
/*
 * Counts a write, and returns true once per 64 MiB. A bulk writer then flushes. Otherwise a large cache below
 * the kernel, such as a hypervisor's, fills up and blocks the disk for seconds.
 */
bool atl_fs_is_flush_due(_Atomic uint64_t *written_bytes, size_t size);

struct atl_fs_write_options {
    const int *folder_fd; /* base of a relative path; NULL: the working folder */
    int open_flags;       /* added to O_WRONLY, such as O_CREAT | O_TRUNC; 0 for files in /proc and /sys */
    mode_t mode;          /* mode of a new file, before the umask; 0: 0600 */
    bool sync;            /* fsync() the file */
};

/* Writes the file in place, which is not atomic. Errors: ATL_E_IO. */
enum atl_code atl_fs_write(const char *path, const void *bytes, size_t size,
                           const struct atl_fs_write_options *options, struct atl_error *err);

struct atl_fs_replace_options {
    const int *folder_fd;  /* base of relative paths; NULL: the working folder */
    const char *temporary; /* path of the temporary file; NULL: PATH.new */
    mode_t mode;           /* 0: 0600 */
    bool ignore_umask;
    bool keep_attributes;   /* if the old file is a regular file, keep its mode, owner and group */
    bool sync;              /* fsync() the file before the rename */
    bool sync_folder;       /* fsync() the folder after the rename; a failure is ignored */
    bool allow_mount_point; /* if the file is a mount point, overwrite it in place, which is not atomic */
};

/*
 * Creates or replaces a file atomically: writes a temporary file and renames it. A symbolic link with either
 * name is replaced, never followed. Concurrent writers of one file need different temporary names.
 *
 * Errors: ATL_E_IO; the temporary file is removed.
 */
enum atl_code atl_fs_replace(const char *path, const void *bytes, size_t size,
                             const struct atl_fs_replace_options *options, struct atl_error *err);

#endif
