/* Reads the quotas of btrfs from sysfs. */
#include "io/quota.h"

#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/base/arena.h"

/* Returns the folder that exists while quotas are enabled. */
static const char *find_groups(int fd, struct atl_arena *arena)
{
    struct btrfs_ioctl_fs_info_args info = {0};
    const char *path = "/sys/fs/btrfs/";
    if (ioctl(fd, BTRFS_IOC_FS_INFO, &info) < 0)
        return "";
    for (size_t i = 0; i < sizeof info.fsid; i++)
        path = atl_arena_format(arena, "%s%s%02x", path, i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "",
                                info.fsid[i]);
    return atl_arena_format(arena, "%s/qgroups", path);
}

bool atl_quota_is_enabled(int fd)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    return access(find_groups(fd, &arena), F_OK) == 0;
}

static uint64_t read_figure(const char *groups, uint64_t id, const char *name)
{
    char text[32];
    ATL_FREE_AT_EXIT char *path = atl_format("%s/0_%" PRIu64 "/%s", groups, id, name);
    (void)atl_fs_read_text(path, text, sizeof text, NULL, NULL); /* or it is empty */
    return strtoull(text, NULL, 10);
}

struct atl_quota atl_quota_read(int fd, uint64_t subvolume_id)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *groups = find_groups(fd, &arena);
    return (struct atl_quota){.limit_bytes = read_figure(groups, subvolume_id, "max_referenced"),
                              .used_bytes = read_figure(groups, subvolume_id, "referenced")};
}

static struct atl_quota read_folder_quota(const char *path)
{
    struct statfs system;
    struct btrfs_ioctl_get_subvol_info_args info = {0};
    if (statfs(path, &system) != 0 || system.f_type != BTRFS_SUPER_MAGIC)
        return (struct atl_quota){0};
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 && ioctl(fd, BTRFS_IOC_GET_SUBVOL_INFO, &info) >= 0 ? atl_quota_read(fd, info.treeid)
                                                                       : (struct atl_quota){0};
}

bool atl_quota_statvfs(const char *path, struct statvfs *ret_space)
{
    if (statvfs(path, ret_space) != 0)
        return false;
    /* btrfs counts no inodes. */
    const struct atl_quota quota = ret_space->f_files == 0 ? read_folder_quota(path) : (struct atl_quota){0};
    if (quota.limit_bytes == 0)
        return true;
    const uint64_t free_bytes =
        quota.limit_bytes > quota.used_bytes ? quota.limit_bytes - quota.used_bytes : 0;
    ret_space->f_blocks = quota.limit_bytes / ret_space->f_frsize;
    ret_space->f_bfree = free_bytes / ret_space->f_frsize;
    if (ret_space->f_bavail > ret_space->f_bfree)
        ret_space->f_bavail = ret_space->f_bfree;
    return true;
}
