/* The spare spool and its reserve. */
#include "task/spare.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "io/log.h"
#include "pure/base/base.h"

constexpr int LOW_BYTES = 8 << 20;
constexpr int LOW_INODES = 64;
constexpr int RESERVE_BYTES = 4 << 20;
constexpr int TASK_BYTES = 64 << 10;

static bool link_spare(const char *spool, const char *dir)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" ATL_SPARE, spool);
    ATL_FREE_AT_EXIT char *current = realpath(path, NULL);
    ATL_FREE_AT_EXIT char *target = realpath(dir, NULL);
    if (target == NULL)
        return false;
    if (current != NULL && strcmp(current, target) == 0)
        return true;
    (void)unlink(path); /* it may lead to an earlier RUN */
    return symlink(target, path) == 0;
}

void atl_spare_create(const char *spool, const char *run_dir, const char *service)
{
    ATL_FREE_AT_EXIT char *own = atl_format("%s/%s", run_dir, service);
    ATL_FREE_AT_EXIT char *dir = atl_format("%s/tasks", own);
    (void)mkdir(own, 0755); /* it usually exists */
    if ((mkdir(dir, 0750) != 0 && errno != EEXIST) || !link_spare(spool, dir))
        atl_log(ATL_WARNING, "task-spare-missing",
                "cannot prepare '%s': %s; no task can start while the disk is full", dir, strerror(errno));
    atl_spare_refill(spool);
}

bool atl_spare_needed(const char *spool)
{
    struct statvfs disk;
    if (statvfs(spool, &disk) != 0)
        return false;
    return (disk.f_blocks > 0 && disk.f_bavail * disk.f_frsize < LOW_BYTES) ||
           (disk.f_files > 0 && disk.f_favail < LOW_INODES);
}

void atl_spare_draw(const char *spool)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" ATL_SPARE "/reserve", spool);
    struct stat status;
    if (stat(path, &status) == 0 && status.st_size >= TASK_BYTES)
        (void)!truncate(path, status.st_size - TASK_BYTES); /* on failure the task's start reports it */
}

void atl_spare_refill(const char *spool)
{
    ATL_FREE_AT_EXIT char *dir = atl_format("%s/" ATL_SPARE, spool);
    ATL_FREE_AT_EXIT char *path = atl_format("%s/reserve", dir);
    struct stat usual;
    struct stat spare;
    if (stat(spool, &usual) != 0 || stat(dir, &spare) != 0 || usual.st_dev != spare.st_dev)
        return;
    if ((stat(path, &spare) == 0 && spare.st_size >= RESERVE_BYTES) || atl_spare_needed(spool))
        return;
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return;
    (void)posix_fallocate(fd, 0, RESERVE_BYTES); /* tried again after the next task */
    (void)close(fd);
}
