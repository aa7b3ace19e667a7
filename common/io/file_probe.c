/* Finds out whether a file system answers; see file_probe.h. */
#include "io/file_probe.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io/fs.h"

enum atl_code atl_file_probe_wait(const char *path, atl_ns timeout)
{
    const pid_t pid = fork();
    if (pid == 0) {
        char byte = 0;
        (void)syscall(SYS_close_range, 0U, ~0U, 0); /* a child that hangs must hold no lock and no pipe */
        const int fd = open(path, O_RDONLY | O_CLOEXEC);
        _exit(fd >= 0 && read(fd, &byte, 1) >= 0 ? 0 : 1);
    }
    if (pid < 0)
        return ATL_E_IO;
    ATL_CLOSE_AT_EXIT int child = (int)syscall(SYS_pidfd_open, pid, 0);
    struct pollfd end = {.fd = child, .events = POLLIN};
    if (child < 0 || poll(&end, 1, (int)(timeout / ATL_MS)) <= 0) {
        (void)kill(pid, SIGKILL);
        return child < 0 ? ATL_E_IO : ATL_E_DEADLINE;
    }
    int status = 0;
    return waitpid(pid, &status, 0) == pid && status == 0 ? ATL_OK : ATL_E_ABSENT;
}
