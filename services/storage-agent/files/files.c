/* Access to the files of storages. */
#include "files/files.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "files/client.h"

/* Makes the system call, unless the thread uses root. */
#define TRY(call) (files_uses_root() ? deny() : (call))

static int deny(void)
{
    errno = EACCES;
    return -1;
}

static bool is_denied(int result)
{
    return result < 0 && (errno == EACCES || errno == EPERM) && files_need_helper();
}

static struct files_call call_on(enum files_operation operation, const int *folder, const char *name)
{
    struct files_call call = files_call_of(operation, folder, *folder != AT_FDCWD);
    pb_storage_files_request_set_name(&call.request, name);
    return call;
}

/* Returns the descriptor of the reply, or 0. Without storage-worker the error is "Transport endpoint is not
 * connected". */
static int ask(struct files_call *call)
{
    const int error = files_ask(call) ? call->reply.error_number : ENOTCONN;
    errno = error;
    if (error != 0)
        return -1;
    return call->fd >= 0 ? call->fd : 0;
}

static int open_here(int folder, const char *name, int flags, mode_t mode, uint64_t resolve)
{
    const struct open_how how = {.flags = (unsigned int)flags, .mode = mode, .resolve = resolve};
    if (name[0] != '\0')
        return resolve != 0 ? (int)syscall(SYS_openat2, folder, name, &how, sizeof how)
                            : openat(folder, name, flags, mode);
    char path[32];
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", folder);
    return open(path, flags, mode);
}

int files_open_resolved(int folder, const char *name, int flags, mode_t mode, uint64_t resolve)
{
    const int fd = TRY(open_here(folder, name, flags | O_CLOEXEC, mode, resolve));
    if (!is_denied(fd))
        return fd;
    struct files_call call = call_on(FILES_OPEN, &folder, name);
    pb_storage_files_request_set_flags(&call.request, (unsigned int)flags);
    pb_storage_files_request_set_mode(&call.request, mode);
    pb_storage_files_request_set_resolve(&call.request, resolve);
    return ask(&call);
}

int files_openat(int folder, const char *name, int flags, mode_t mode)
{
    errno = ENOENT;
    return name[0] != '\0' ? files_open_resolved(folder, name, flags, mode, 0) : -1;
}

int files_open(const char *path, int flags)
{
    return files_openat(AT_FDCWD, path, flags, 0);
}

int files_reopen(int fd, int flags)
{
    return files_open_resolved(fd, "", flags, 0, 0);
}

int files_stat(int folder, const char *name, struct stat *ret_st)
{
    const int result = TRY(fstatat(folder, name, ret_st, AT_SYMLINK_NOFOLLOW));
    if (!is_denied(result))
        return result;
    ATL_CLOSE_AT_EXIT int fd = files_openat(folder, name, O_PATH | O_NOFOLLOW, 0);
    return fd >= 0 ? fstat(fd, ret_st) : -1;
}

bool files_exists(int folder, const char *name)
{
    struct stat st;
    return files_stat(folder, name, &st) == 0;
}

ssize_t files_readlinkat(int folder, const char *name, char *text, size_t size)
{
    ATL_CLOSE_AT_EXIT int fd = files_openat(folder, name, O_PATH | O_NOFOLLOW, 0);
    return fd >= 0 ? readlinkat(fd, "", text, size) : -1;
}

int files_mkdirat(int folder, const char *name, mode_t mode)
{
    const int result = TRY(mkdirat(folder, name, mode));
    if (!is_denied(result))
        return result;
    struct files_call call = call_on(FILES_MKDIR, &folder, name);
    pb_storage_files_request_set_mode(&call.request, mode);
    return ask(&call);
}

int files_unlinkat(int folder, const char *name, int flags)
{
    const int result = TRY(unlinkat(folder, name, flags));
    if (!is_denied(result))
        return result;
    struct files_call call = call_on(FILES_UNLINK, &folder, name);
    pb_storage_files_request_set_flags(&call.request, (unsigned int)flags);
    return ask(&call);
}

int files_renameat2(int from_folder, const char *from, int to_folder, const char *to, unsigned int flags)
{
    const int result = TRY(renameat2(from_folder, from, to_folder, to, flags));
    if (!is_denied(result))
        return result;
    const int folders[] = {from_folder, to_folder};
    struct files_call call = call_on(FILES_RENAME, folders, from);
    call.fd_count = ATL_COUNT(folders);
    pb_storage_files_request_set_other(&call.request, to);
    pb_storage_files_request_set_flags(&call.request, flags);
    return ask(&call);
}

int files_renameat(int from_folder, const char *from, int to_folder, const char *to)
{
    return files_renameat2(from_folder, from, to_folder, to, 0);
}

int files_symlinkat(const char *target, int folder, const char *name)
{
    const int result = TRY(symlinkat(target, folder, name));
    if (!is_denied(result))
        return result;
    struct files_call call = call_on(FILES_SYMLINK, &folder, name);
    pb_storage_files_request_set_other(&call.request, target);
    return ask(&call);
}

int files_chown(int folder, const char *name, uid_t uid, gid_t gid)
{
    const int result = TRY(fchownat(folder, name, uid, gid, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW));
    if (!is_denied(result))
        return result;
    struct files_call call = call_on(FILES_CHOWN, &folder, name);
    pb_storage_files_request_set_uid(&call.request, uid);
    pb_storage_files_request_set_gid(&call.request, gid);
    return ask(&call);
}

int files_fchmod(int fd, mode_t mode)
{
    const int result = TRY(fchmod(fd, mode));
    if (!is_denied(result))
        return result;
    struct files_call call = call_on(FILES_CHMOD, &fd, "");
    pb_storage_files_request_set_mode(&call.request, mode);
    return ask(&call);
}

int files_set_mtime(int fd, struct timespec time)
{
    const int result = TRY(futimens(fd, (const struct timespec[]){{.tv_nsec = UTIME_OMIT}, time}));
    if (!is_denied(result))
        return result;
    struct files_call call = call_on(FILES_SET_MTIME, &fd, "");
    pb_storage_files_request_set_time(&call.request, time.tv_sec * ATL_SECOND + time.tv_nsec);
    return ask(&call);
}

int files_set_attribute(int fd, const char *name, const char *text)
{
    const int result = TRY(fsetxattr(fd, name, text, strlen(text), 0));
    if (!is_denied(result))
        return result;
    struct files_call call = call_on(FILES_SET_ATTRIBUTE, &fd, name);
    pb_storage_files_request_set_other(&call.request, text);
    return ask(&call);
}

bool files_read_text(int folder, const char *name, char *text, size_t size)
{
    ATL_CLOSE_AT_EXIT int fd = files_openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK, 0);
    const ssize_t got = fd >= 0 ? atl_read_all(fd, text, size - 1) : -1;
    text[got > 0 ? got : 0] = '\0';
    return got >= 0;
}

bool files_replace(int folder, const char *name, const char *temporary, const void *bytes, size_t size,
                   mode_t mode)
{
    (void)files_unlinkat(folder, temporary, 0); /* it may be a link */
    ATL_CLOSE_AT_EXIT int fd =
        files_openat(folder, temporary, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, mode);
    if (fd >= 0 && atl_write_all(fd, bytes, size) && fsync(fd) == 0 &&
        files_renameat(folder, temporary, folder, name) == 0)
        return true;
    const int error = errno;
    (void)files_unlinkat(folder, temporary, 0);
    errno = error;
    return false;
}
