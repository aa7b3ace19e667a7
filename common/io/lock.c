/* Takes and tests locks on files. */
#include "io/lock.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "io/fs.h"

static int operation_of(enum atl_lock_mode mode)
{
    return mode == ATL_LOCK_SHARED ? LOCK_SH : LOCK_EX;
}

bool atl_lock_try(int fd, enum atl_lock_mode mode)
{
    return flock(fd, operation_of(mode) | LOCK_NB) == 0;
}

bool atl_lock_wait(int fd, enum atl_lock_mode mode, struct atl_wait *wait)
{
    while (!atl_lock_try(fd, mode))
        if (!atl_wait_pause(wait))
            return false;
    return true;
}

bool atl_lock_block(int fd, enum atl_lock_mode mode)
{
    return flock(fd, operation_of(mode)) == 0;
}

void atl_lock_release(int fd)
{
    (void)flock(fd, LOCK_UN); /* cannot fail for an open file */
}

static int open_lock_file(const char *path)
{
    return open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
}

enum atl_code atl_lock_file(const char *path, struct atl_wait wait, int *ret_fd, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open_lock_file(path);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", path, strerror(errno));
    if (!atl_lock_wait(fd, ATL_LOCK_EXCLUSIVE, &wait))
        return ATL_E_CONFLICT;
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

/* The lock of a removed file excludes nobody, so the function then starts again. */
int atl_lock_removable(const char *path, bool waits)
{
    for (;;) {
        struct stat st;
        ATL_CLOSE_AT_EXIT int fd = open_lock_file(path);
        if (fd < 0 || !(waits ? atl_lock_block : atl_lock_try)(fd, ATL_LOCK_EXCLUSIVE) || fstat(fd, &st) != 0)
            return -1;
        if (st.st_nlink > 0)
            return ATL_STEAL_FD(fd);
    }
}

bool atl_lock_is_held(const char *path)
{
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    return fd >= 0 && !atl_lock_try(fd, ATL_LOCK_SHARED);
}
