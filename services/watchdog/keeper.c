/* The process that feeds a watchdog that did not stop. */
#include "keeper.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include "io/lock.h"

constexpr int FEED_PERIOD_MS = 250;
constexpr int FEEDS_PER_STOP = 240;

[[noreturn]] static void keep_device(const struct watchdog_driver *driver, struct watchdog_device device,
                                     int lock)
{
    (void)signal(SIGTERM, SIG_DFL); /* at the end of a shutdown */
    (void)setsid();
    (void)mlockall(MCL_CURRENT | MCL_ONFAULT);
    device.fd = dup2(device.fd, STDIN_FILENO);
    (void)dup2(lock, STDOUT_FILENO);
    closefrom(STDERR_FILENO);
    (void)driver->start(&device, WATCHDOG_LONG_TIMEOUT_MS, NULL);
    do {
        for (int i = 0; i < FEEDS_PER_STOP; i++) {
            (void)driver->feed(&device, NULL);
            (void)poll(NULL, 0, FEED_PERIOD_MS);
        }
    } while (driver->stop(&device, NULL) != ATL_OK);
    _exit(0);
}

bool watchdog_start_keeper(const struct watchdog_driver *driver, struct watchdog_device *device,
                           const char *lock_path)
{
    int lock = open(lock_path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (lock < 0)
        return false;
    (void)signal(SIGCHLD, SIG_IGN);
    const pid_t pid = atl_lock_try(lock, ATL_LOCK_EXCLUSIVE) ? fork() : -1;
    if (pid == 0)
        keep_device(driver, *device, lock);
    (void)close(lock);
    if (pid < 0)
        return false;
    (void)close(device->fd);
    device->fd = -1;
    return true;
}
