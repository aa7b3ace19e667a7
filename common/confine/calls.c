/*
 * Opens the granted files for the program; see seccomp_unotify(2).
 *
 * The filter only adds rights. A call that it misses, or that changes its path after the check, runs with the
 * program's own rights. So the filter need not check the architecture.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/magic.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "confine/confine.h"
#include "io/fs.h"

constexpr int PASSED_FLAGS = O_ACCMODE | O_DIRECT | O_DSYNC | O_SYNC | O_EXCL | O_NONBLOCK;

/* glibc opens all files with openat(). */
int atl_confine_intercept(void)
{
    struct sock_filter steps[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
                                  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_openat, 0, 1),
                                  BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
                                  BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    const struct sock_fprog filter = {.len = ATL_COUNT(steps), .filter = steps};
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
}

/* It reads in two parts, because the page after the path may not exist. */
static bool read_path(const struct seccomp_notif *call, char path[PATH_MAX])
{
    const uintptr_t address = call->data.args[1];
    const size_t first = PATH_MAX - address % PATH_MAX;
    const struct iovec ours = {path, PATH_MAX};
    /* NOLINTBEGIN(performance-no-int-to-ptr): addresses in the program */
    const struct iovec theirs[] = {{(void *)address, first}, {(void *)(address + first), PATH_MAX - first}};
    /* NOLINTEND(performance-no-int-to-ptr) */
    const ssize_t size = process_vm_readv((pid_t)call->pid, &ours, 1, theirs, ATL_COUNT(theirs), 0);
    return size > 0 && memchr(path, '\0', (size_t)size) != NULL;
}

/* The kernel changes the capabilities for files when the file system user becomes 0, or ceases to be. */
static void set_file_user(uid_t uid, gid_t gid)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    const bool is_read = syscall(SYS_capget, &header, sets) == 0;
    (void)setfsgid(gid); /* after a failure the server refuses the access */
    (void)setfsuid(uid);
    const bool is_kept = is_read && syscall(SYS_capset, &header, sets) == 0;
    atl_assert(is_kept);
}

static int open_as(uid_t uid, gid_t gid, const char *path, int flags)
{
    set_file_user(uid, gid);
    const int fd = open(path, flags);
    const int error = errno;
    set_file_user(geteuid(), getegid());
    errno = error;
    return fd;
}

/* NFS 4 shows an owner from another domain as nobody. */
static bool has_hidden_owner(const char *path, const struct stat *about)
{
    constexpr int NOBODY = 65534;
    struct statfs fs;
    return about->st_uid == NOBODY && statfs(path, &fs) == 0 && fs.f_type == NFS_SUPER_MAGIC;
}

/*
 * A file server ignores capabilities, so further tries are those of the file's owner and of root. With a
 * hidden owner, root comes first: nfs-ganesha lets a reader open the file again for writing, and then refuses
 * the writes.
 */
int atl_confine_open(const char *path, int flags)
{
    struct stat about;
    const bool exists = stat(path, &about) == 0;
    int fd = exists && has_hidden_owner(path, &about) ? open_as(0, 0, path, flags) : -1;
    if (fd < 0)
        fd = open(path, flags);
    if (fd >= 0 || errno != EACCES)
        return fd;
    if (exists)
        fd = open_as(about.st_uid, about.st_gid, path, flags);
    return fd >= 0 || errno != EACCES ? fd : open_as(0, 0, path, flags);
}

/* Returns 0 if the call has its descriptor, or else errno. */
static int send_file(int listener, const struct seccomp_notif *call, const char *path, int flags)
{
    ATL_CLOSE_AT_EXIT int fd = atl_confine_open(path, (flags & PASSED_FLAGS) | O_CLOEXEC | O_NOCTTY);
    struct seccomp_notif_addfd answer = {.id = call->id,
                                         .flags = SECCOMP_ADDFD_FLAG_SEND,
                                         .srcfd = (uint32_t)fd,
                                         .newfd_flags = (uint32_t)flags & O_CLOEXEC};
    return fd >= 0 && ioctl(listener, SECCOMP_IOCTL_NOTIF_ADDFD, &answer) >= 0 ? 0 : errno;
}

void atl_confine_answer(int listener, struct atl_confine_grants *grants)
{
    struct seccomp_notif call = {0};
    char path[PATH_MAX] = "";
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0)
        return; /* a signal has interrupted the call */
    const int flags = (int)call.data.args[2];
    struct seccomp_notif_resp answer = {.id = call.id};
    if (read_path(&call, path) && atl_confine_allows(grants, path, (flags & O_ACCMODE) != O_RDONLY))
        answer.error = -send_file(listener, &call, path, flags);
    else
        answer.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
    if (answer.error != 0 || answer.flags != 0)
        (void)ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &answer); /* it fails if the program has ended */
}
