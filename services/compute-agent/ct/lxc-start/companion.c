/* Forks the processes that serve a container while it runs; see start.h. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/ct/stat.h"
#include "ct/lxc-start/start.h"

constexpr int START_FD = COMPUTE_CT_COMPANION_FD + 1;
constexpr int HIGH_FD = 100;

/* The companion must not hold the task's lock, or the pipes on which the task waits. */
static bool arrange_fds(int start_fd, int keep_fd)
{
    int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    int high_start = fcntl(start_fd, F_DUPFD, HIGH_FD);
    int high_keep = fcntl(keep_fd >= 0 ? keep_fd : null_fd, F_DUPFD, HIGH_FD);
    for (int fd = 0; fd < COMPUTE_CT_COMPANION_FD; fd++)
        if (dup2(null_fd, fd) < 0)
            return false;
    return dup2(high_keep, COMPUTE_CT_COMPANION_FD) >= 0 && dup2(high_start, START_FD) >= 0 &&
           syscall(SYS_close_range, START_FD + 1U, ~0U, 0) == 0;
}

static pid_t await_monitor(const Atoll__Lxc__V1__StartSpec *spec)
{
    constexpr int PERIOD_MS = 2;
    struct compute_ct_run run;
    pid_t monitor = 0;
    while (compute_ct_awaits_address(spec) &&
           poll(&(struct pollfd){.fd = START_FD, .events = POLLIN}, 1, PERIOD_MS) == 0)
        if (compute_ct_read_waiting(spec, &run))
            return run.monitor;
    return read(START_FD, &monitor, sizeof monitor) == (ssize_t)sizeof monitor ? monitor : 0;
}

[[noreturn]] static void companion_main(const Atoll__Lxc__V1__StartSpec *spec, compute_ct_companion_fn *fn,
                                        int start_fd, int keep_fd)
{
    if (setsid() < 0 || !arrange_fds(start_fd, keep_fd))
        _exit(1);
    pid_t pid = fork(); /* the starting process does not wait for a grandchild */
    if (pid != 0)
        _exit(pid < 0 ? 1 : 0);
    const pid_t monitor = await_monitor(spec);
    if (monitor <= 0)
        _exit(0);
    (void)close(START_FD); /* only read */
    int monitor_fd = (int)syscall(SYS_pidfd_open, monitor, 0);
    if (monitor_fd >= 0)
        fn(spec, monitor_fd);
    _exit(0);
}

enum atl_code compute_ct_companion_fork(const Atoll__Lxc__V1__StartSpec *spec, compute_ct_companion_fn *fn,
                                        int keep_fd, int *ret_fd, struct atl_error *err)
{
    int fds[2];
    int status = 1;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "out of file descriptors");
    pid_t pid = fork();
    if (pid == 0)
        companion_main(spec, fn, fds[0], keep_fd);
    (void)close(fds[0]); /* the companion's end */
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR) {
    }
    if (status != 0) {
        (void)close(fds[1]); /* nothing was sent */
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot fork a helper process for the container");
    }
    *ret_fd = fds[1];
    return ATL_OK;
}

void compute_ct_companion_release(int fd, pid_t monitor)
{
    if (fd >= 0)
        (void)send(fd, &monitor, sizeof monitor, MSG_NOSIGNAL); /* fails only if the companion was killed */
}
