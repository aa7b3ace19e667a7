/* The lock that allows one worker per container on this host. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "drivers/lxc_mounted.h"
#include "io/fs.h"
#include "io/lock.h"
#include "io/wait.h"

constexpr int LOCK_WAIT_MS = 10000;
constexpr int LOCK_TRY_MS = 20;

static char *lock_path(const struct compute_ct_host *host, uint32_t vmid)
{
    return atl_format("%s/lock-%" PRIu32, host->run_dir, vmid);
}

static enum atl_code lock_file(const struct compute_ct_host *host, uint32_t vmid, enum atl_lock_mode mode,
                               bool (*stopped)(void *), void *user, int *ret_fd, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = lock_path(host, vmid);
    struct stat status;
    if (mkdir(host->run_dir, 0711) != 0 && errno != EEXIST)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", host->run_dir, strerror(errno));
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", path, strerror(errno));
    struct atl_wait wait = atl_wait_begin(LOCK_WAIT_MS * ATL_MS, LOCK_TRY_MS * ATL_MS);
    while (!atl_lock_try(fd, mode)) {
        if ((stopped != NULL && stopped(user)) || !atl_wait_pause(&wait)) {
            (void)close(fd); /* nothing was written */
            return atl_fail(err, ATL_E_CONFLICT, NULL,
                            "can't lock file '/run/lock/lxc/pve-config-%" PRIu32 ".lock' - got timeout",
                            vmid);
        }
    }
    if (fstat(fd, &status) == 0 && status.st_nlink == 0) { /* its holder has deleted the container */
        (void)close(fd);
        return lock_file(host, vmid, mode, stopped, user, ret_fd, err);
    }
    *ret_fd = fd;
    return ATL_OK;
}

void compute_ct_remove_lock(const struct compute_ct_host *host, uint32_t vmid)
{
    ATL_FREE_AT_EXIT char *path = lock_path(host, vmid);
    (void)unlink(path); /* a remaining file is harmless */
}

enum atl_code compute_ct_lock(const struct compute_ct_host *host, uint32_t vmid, bool (*stopped)(void *),
                              void *user, int *ret_fd, struct atl_error *err)
{
    return lock_file(host, vmid, ATL_LOCK_EXCLUSIVE, stopped, user, ret_fd, err);
}

enum atl_code compute_ct_lock_shared(const struct compute_ct_host *host, uint32_t vmid, int *ret_fd,
                                     struct atl_error *err)
{
    return lock_file(host, vmid, ATL_LOCK_SHARED, NULL, NULL, ret_fd, err);
}

static char *mounted_path(const struct compute_ct_host *host, uint32_t vmid)
{
    return atl_format("%s/mounted-%" PRIu32, host->run_dir, vmid);
}

enum atl_code compute_ct_mark_mounted(const struct compute_ct_host *host, uint32_t vmid, bool is_mounted,
                                      struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = mounted_path(host, vmid);
    if (is_mounted)
        return atl_fs_write(path, "", 0, &(const struct atl_fs_write_options){.open_flags = O_CREAT}, err);
    if (unlink(path) != 0 && errno != ENOENT)
        return atl_fail(err, ATL_E_IO, NULL, "cannot remove '%s': %s", path, strerror(errno));
    return ATL_OK;
}

enum atl_code compute_ct_check_unmounted(const struct compute_ct_host *host, uint32_t vmid,
                                         struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = mounted_path(host, vmid);
    if (access(path, F_OK) != 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "CT %" PRIu32 " is mounted; run 'pct unmount %" PRIu32 "' first",
                    vmid, vmid);
}
