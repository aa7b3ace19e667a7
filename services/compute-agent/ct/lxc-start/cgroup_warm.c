/*
 * A move between cgroups waits for a grace period of RCU, about 10 ms, unless another move has just ended.
 * A child begins that wait while the volumes are mounted, so that liblxc's moves need none.
 */
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ct/lxc-start/start.h"
#include "io/fs.h"
#include "io/thread.h"
#include "io/wait.h"

constexpr atl_ns MOVE_PERIOD = 4 * ATL_MS;
constexpr int MOVES_MAX = 8;

/* A line is "NUMBER:CONTROLLERS:PATH". cgroup v2 names no controllers. */
static int open_own_cgroup(void)
{
    char text[4096];
    if (atl_fs_read_text("/proc/self/cgroup", text, sizeof text, NULL, NULL) != ATL_OK)
        return -1;
    for (char *rest = text, *line; (line = strsep(&rest, "\n")) != NULL;) {
        (void)strsep(&line, ":");
        const char *controllers = strsep(&line, ":");
        if (line == NULL)
            continue;
        ATL_FREE_AT_EXIT char *path = atl_format("/sys/fs/cgroup/%s%s/cgroup.procs", controllers, line);
        const int fd = open(path, O_WRONLY | O_CLOEXEC);
        if (fd >= 0)
            return fd;
    }
    return -1;
}

static void *wait_for_exit(void *user)
{
    (void)pause();
    return user;
}

/* It moves into the cgroup that it has. A newer kernel lets a process with one thread do that without the
 * wait. */
pid_t compute_ct_warm_cgroups(void)
{
    const pid_t pid = fork();
    if (pid != 0)
        return pid;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)syscall(SYS_close_range, 0U, ~0U, 0); /* the task waits on some of them */
    const int fd = open_own_cgroup();
    pthread_t thread;
    if (fd < 0 || atl_thread_start(&thread, wait_for_exit, NULL) != 0)
        _exit(1);
    struct atl_wait wait = atl_wait_tries(MOVES_MAX, MOVE_PERIOD);
    while (write(fd, "0", 1) == 1 && atl_wait_pause(&wait))
        continue;
    _exit(0);
}
