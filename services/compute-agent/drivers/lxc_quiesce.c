/* Makes the volumes of a running container consistent for a snapshot. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/major.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "drivers/lxc.h"
#include "io/fs.h"
#include "io/loop.h"
#include "io/wait.h"
#include "pure/base/text.h"

constexpr int FREEZE_LIMIT_S = 60;

/* A folder of the host's file system must never be frozen. */
static bool is_whole_file_system(const struct stat *root)
{
    constexpr int EXT4_ROOT_INODE = 2;
    return major(root->st_dev) == LOOP_MAJOR || (major(root->st_dev) != 0 && root->st_ino == EXT4_ROOT_INODE);
}

enum atl_code compute_ct_quiesce_wait(const struct compute_ct_host *host, uint32_t vmid, const char *slot,
                                      enum compute_ct_quiesce step, struct atl_error *err)
{
    struct compute_ct_run run;
    struct stat info;
    if (!compute_ct_running(host, vmid, &run))
        return ATL_OK;
    ATL_FREE_AT_EXIT char *path =
        atl_format("/proc/%d/root%s/%" PRIu32 "/%s", run.monitor, host->run_dir, vmid, slot);
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &info) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open %s of the running container: %s", slot,
                        strerror(errno));
    if (!is_whole_file_system(&info))
        /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
        return ATL_OK;
    int result =
        step == COMPUTE_CT_SYNC ? syncfs(fd) : ioctl(fd, step == COMPUTE_CT_HOLD ? FIFREEZE : FITHAW, 0);
    if (result != 0 &&
        errno != (step == COMPUTE_CT_HOLD ? EBUSY : EINVAL)) /* these: it has that state already */
        return atl_fail(err, ATL_E_IO, NULL, "cannot %s the file system of %s: %s",
                        step == COMPUTE_CT_RELEASE ? "thaw" : "freeze", slot, strerror(errno));
    return ATL_OK;
}

void compute_ct_thaw_images(const struct compute_ct_host *host, uint32_t vmid,
                            const struct compute_ct_run *run)
{
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/%d/root%s/%" PRIu32, run->monitor, host->run_dir, vmid);
    DIR *folder = opendir(path);
    if (folder == NULL)
        return;
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        struct stat info;
        if (strcmp(entry->d_name, "rootfs") != 0 && !atl_text_begins(entry->d_name, "mp"))
            continue;
        ATL_FREE_AT_EXIT char *place = atl_format("%s/%" PRIu32 "/%s", host->run_dir, vmid, entry->d_name);
        if (major(compute_ct_mount_device(run->monitor, place)) == 0)
            continue; /* it has no device, and may be a share that hangs */
        ATL_CLOSE_AT_EXIT int fd = openat(dirfd(folder), entry->d_name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd >= 0 && fstat(fd, &info) == 0 && is_whole_file_system(&info))
            (void)ioctl(fd, FITHAW, 0); /* fails if it is not frozen */
    }
    (void)closedir(folder);
}

static bool stands_still(const struct compute_ct_host *host, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char state[32];
    if (host->cgroup_version == 2)
        return compute_ct_is_frozen(host, vmid);
    const char *path = compute_ct_cgroup_path(host, vmid, "freezer", "freezer.state", &arena);
    return atl_fs_read_text(path, state, sizeof state, NULL, NULL) == ATL_OK &&
           atl_text_begins(state, "FROZEN");
}

enum atl_code compute_ct_frozen_wait(const struct compute_ct_host *host, uint32_t vmid, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(FREEZE_LIMIT_S * ATL_SECOND, 2 * ATL_MS);
    while (!stands_still(host, vmid)) {
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_DEADLINE, NULL, "CT %" PRIu32 " did not freeze within %d s", vmid,
                            FREEZE_LIMIT_S);
    }
    return ATL_OK;
}
