/*
 * features=mknod. The kernel lets no user namespace create device nodes. So seccomp suspends such a call,
 * liblxc forwards it to this companion, and a child repeats it with the caller's root, folder and ids. Only
 * harmless character devices are allowed.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <linux/audit.h>
#include <linux/capability.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ct/lxc-start/start.h"
#include "io/fs.h"

constexpr int I386_MKNOD = 14;
constexpr int I386_MKNODAT = 297;
constexpr int X86_64_MKNOD = 133;
constexpr int X86_64_MKNODAT = 259;
constexpr int CHILD_WITHIN_S = 10;
enum { PROC_FD, MEMORY_FD, NOTIFY_FD, PASSED_FDS };

/* The request and the reply of liblxc's seccomp proxy protocol, without a cookie. */
struct message {
    uint64_t reserved;
    pid_t monitor_pid;
    pid_t init_pid;
    struct seccomp_notif_sizes sizes;
    uint64_t cookie_size;
    struct seccomp_notif request;
    struct seccomp_notif_resp response;
};

struct call {
    int dir_fd; /* in the caller */
    char path[PATH_MAX];
    mode_t mode;
    dev_t device;
    uid_t uid;
    gid_t gid;
    mode_t mask;
};

/* Whiteouts of overlayfs, and null, zero, full, random, urandom and tty. */
static bool is_harmless(mode_t mode, dev_t device)
{
    static const unsigned int numbers[][2] = {{0, 0}, {1, 3}, {1, 5}, {1, 7}, {1, 8}, {1, 9}, {5, 0}};
    for (size_t i = 0; S_ISCHR(mode) && i < ATL_COUNT(numbers); i++)
        if (device == makedev(numbers[i][0], numbers[i][1]))
            return true;
    return false;
}

/* Reads a number from a line of /proc/PID/status. */
static bool read_status_number(const char *status, const char *key, int column, int base, uint64_t *ret_value)
{
    const char *at = strstr(status, key);
    if (at == NULL)
        return false;
    at += strlen(key);
    for (int i = 0; i <= column; i++) {
        char *end = NULL;
        *ret_value = strtoull(at, &end, base);
        at = end;
    }
    return true;
}

/* The functions below return an errno value, or 0. */
static int read_caller(int proc_fd, struct call *call)
{
    constexpr int FILE_SYSTEM_ID = 3;
    char status[8192] = "";
    uint64_t uid = 0;
    uint64_t gid = 0;
    uint64_t mask = 0;
    uint64_t capabilities = 0;
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/self/fd/%d/status", proc_fd);
    if (atl_fs_read_text(path, status, sizeof status, &(const struct atl_fs_read_options){.truncate = true},
                         NULL) != ATL_OK ||
        !read_status_number(status, "\nUid:", FILE_SYSTEM_ID, 10, &uid) ||
        !read_status_number(status, "\nGid:", FILE_SYSTEM_ID, 10, &gid) ||
        !read_status_number(status, "\nUmask:", 0, 8, &mask) ||
        !read_status_number(status, "\nCapEff:", 0, 16, &capabilities))
        return EPERM;
    call->uid = (uid_t)uid;
    call->gid = (gid_t)gid;
    call->mask = (mode_t)mask;
    return (capabilities >> CAP_MKNOD & 1) != 0 ? 0 : EPERM;
}

static int read_call(const struct seccomp_data *data, const int *fds, struct call *call)
{
    bool is_i386 = data->arch == AUDIT_ARCH_I386;
    bool has_folder = data->nr == (is_i386 ? I386_MKNODAT : X86_64_MKNODAT);
    if ((!is_i386 && data->arch != AUDIT_ARCH_X86_64) ||
        (!has_folder && data->nr != (is_i386 ? I386_MKNOD : X86_64_MKNOD)))
        return EPERM;
    const __u64 *arguments = data->args + has_folder;
    call->dir_fd = has_folder ? (int)data->args[0] : AT_FDCWD;
    call->mode = (mode_t)arguments[1] & (S_IFMT | 0777);
    call->device = (uint32_t)arguments[2];
    if (!is_harmless(call->mode, call->device))
        return EPERM;
    ssize_t got = pread(fds[MEMORY_FD], call->path, sizeof call->path, (off_t)arguments[0]);
    if (got <= 0)
        return EFAULT;
    return memchr(call->path, '\0', (size_t)got) != NULL ? read_caller(fds[PROC_FD], call) : ENAMETOOLONG;
}

/* Keeps only CAP_MKNOD, so the permissions of the folder apply to the caller's user and group. */
static bool become_caller(const struct call *call)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2] = {{.effective = 1U << CAP_MKNOD, .permitted = 1U << CAP_MKNOD}};
    if (setgroups(0, NULL) != 0)
        return false;
    (void)setfsgid(call->gid); /* both return the previous id, which the second calls check */
    (void)setfsuid(call->uid);
    (void)umask(call->mask);
    return (gid_t)setfsgid(call->gid) == call->gid && (uid_t)setfsuid(call->uid) == call->uid &&
           syscall(SYS_capset, &header, data) == 0;
}

static int create_node(int proc_fd, const struct call *call)
{
    bool in_cwd = call->dir_fd == AT_FDCWD || call->path[0] == '/';
    ATL_FREE_AT_EXIT char *root = atl_format("/proc/self/fd/%d/root", proc_fd);
    ATL_FREE_AT_EXIT char *folder = in_cwd ? atl_format("/proc/self/fd/%d/cwd", proc_fd)
                                           : atl_format("/proc/self/fd/%d/fd/%d", proc_fd, call->dir_fd);
    if (chdir(folder) != 0)
        return EBADF;
    if (chroot(root) != 0 || !become_caller(call))
        return EPERM;
    return mknod(call->path, call->mode, call->device) == 0 ? 0 : errno;
}

static int run_call(const struct seccomp_data *data, const int *fds)
{
    struct call call = {0};
    int status = 0;
    int error = read_call(data, fds, &call);
    if (error != 0)
        return error;
    pid_t pid = fork();
    if (pid == 0) {
        (void)alarm(CHILD_WITHIN_S); /* the container's monitor waits for the reply */
        _exit(create_node(fds[PROC_FD], &call));
    }
    return pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) ? WEXITSTATUS(status) : EIO;
}

/* Returns false if the connection has ended. */
static bool answer_request(int fd)
{
    struct message message = {0};
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(PASSED_FDS * sizeof(int))];
    } control = {0};
    struct iovec part = {&message, sizeof message};
    struct msghdr header = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    int fds[PASSED_FDS] = {-1, -1, -1};
    ssize_t got = recvmsg(fd, &header, MSG_CMSG_CLOEXEC);
    const struct cmsghdr *rights = got > 0 ? CMSG_FIRSTHDR(&header) : NULL;
    if (rights != NULL && rights->cmsg_type == SCM_RIGHTS && rights->cmsg_len <= CMSG_LEN(sizeof fds))
        memcpy(fds, CMSG_DATA(rights), rights->cmsg_len - CMSG_LEN(0));
    bool is_valid = got == (ssize_t)sizeof message && message.sizes.seccomp_notif == sizeof message.request;
    if (is_valid)
        message.response = (struct seccomp_notif_resp){.id = message.request.id,
                                                       .error = -run_call(&message.request.data, fds)};
    for (size_t i = 0; i < ATL_COUNT(fds); i++)
        if (fds[i] >= 0)
            (void)close(fds[i]); /* only read */
    return is_valid && send(fd, &message, sizeof message, MSG_NOSIGNAL) == got;
}

/* The monitor connects again when the container reboots. */
static void serve_monitor(const Atoll__Lxc__V1__StartSpec *, int monitor_fd)
{
    struct pollfd fds[] = {{.fd = monitor_fd, .events = POLLIN},
                           {.fd = COMPUTE_CT_COMPANION_FD, .events = POLLIN},
                           {.fd = -1, .events = POLLIN}};
    while (poll(fds, ATL_COUNT(fds), -1) >= 0 && fds[0].revents == 0) {
        bool is_new = fds[1].revents != 0;
        if (!is_new && answer_request(fds[2].fd))
            continue;
        if (fds[2].fd >= 0)
            (void)close(fds[2].fd); /* the monitor has left it */
        fds[2].fd = is_new ? accept4(fds[1].fd, NULL, NULL, SOCK_CLOEXEC) : -1;
    }
}

enum atl_code compute_ct_mknod_fork(const Atoll__Lxc__V1__StartSpec *spec, int *ret_fd, struct atl_error *err)
{
    if (!spec->mknod)
        return ATL_OK;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_FREE_AT_EXIT char *path = atl_format("%s/mknod.sock", spec->folder);
    if (!atl_copy(address.sun_path, sizeof address.sun_path, path))
        return atl_fail(err, ATL_E_INVALID, NULL, "the path '%s' is too long for a socket", path);
    (void)unlink(path); /* left by the last run */
    ATL_CLOSE_AT_EXIT int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) != 0 || chmod(path, 0600) != 0 ||
        listen(fd, 4) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "mknod: cannot listen at '%s': %s", path, strerror(errno));
    return compute_ct_companion_fork(spec, serve_monitor, fd, ret_fd, err);
}
