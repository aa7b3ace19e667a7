/* The subvolumes of btrfs, through its ioctls. */
#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "drivers/btrfs.h"
#include "io/fs.h"
#include "io/quota.h"

constexpr int NESTING_MAX = 16;

int worker_btrfs_open(int folder, const char *name)
{
    struct stat st;
    ATL_CLOSE_AT_EXIT int fd = openat(folder, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd >= 0 && fstat(fd, &st) == 0 && st.st_ino == BTRFS_FIRST_FREE_OBJECTID)
        return ATL_STEAL_FD(fd);
    errno = fd >= 0 || errno == ENOTDIR ? ENOENT : errno;
    return -1;
}

bool worker_btrfs_describe(int subvolume, struct worker_btrfs_info *ret_info)
{
    struct btrfs_ioctl_get_subvol_info_args info = {0};
    if (ioctl(subvolume, BTRFS_IOC_GET_SUBVOL_INFO, &info) < 0) /* Linux 6.1 returns 1 on success */
        return false;
    const struct atl_quota quota = atl_quota_read(subvolume, info.treeid);
    *ret_info = (struct worker_btrfs_info){.id = info.treeid,
                                           .ctime = (int64_t)info.otime.sec,
                                           .quota_bytes = quota.limit_bytes,
                                           .used_bytes = quota.used_bytes};
    return true;
}

static bool run_on_entry(int folder, unsigned long request, const char *name)
{
    struct btrfs_ioctl_vol_args args = {0};
    (void)atl_copy(args.name, sizeof args.name, name); /* it has room for any name */
    return ioctl(folder, request, &args) >= 0;
}

bool worker_btrfs_create(int folder, const char *name)
{
    return run_on_entry(folder, BTRFS_IOC_SUBVOL_CREATE, name);
}

bool worker_btrfs_snapshot(int source, int folder, const char *name, bool is_read_only)
{
    struct btrfs_ioctl_vol_args_v2 args = {.fd = source, .flags = is_read_only ? BTRFS_SUBVOL_RDONLY : 0};
    (void)atl_copy(args.name, sizeof args.name, name); /* it has room for any name */
    return ioctl(folder, BTRFS_IOC_SNAP_CREATE_V2, &args) >= 0;
}

static int open_child(int subvolume, uint64_t id, uint64_t folder_inode)
{
    struct btrfs_ioctl_ino_lookup_user_args place = {.dirid = folder_inode, .treeid = id};
    if (ioctl(subvolume, BTRFS_IOC_INO_LOOKUP_USER, &place) < 0)
        return -1;
    ATL_FREE_AT_EXIT char *path = atl_format("%s%s", place.path, place.name);
    struct open_how how = {.flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC,
                           .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
    return (int)syscall(SYS_openat2, subvolume, path, &how, sizeof how);
}

/* The size of a folder is 0 while it is empty. systemd creates empty subvolumes in most containers. */
uint64_t worker_btrfs_find_child(int subvolume)
{
    struct btrfs_ioctl_get_subvol_rootref_args children = {0};
    const bool has_more = ioctl(subvolume, BTRFS_IOC_GET_SUBVOL_ROOTREF, &children) < 0 && errno == EOVERFLOW;
    for (size_t i = 0; i < children.num_items; i++) {
        ATL_CLOSE_AT_EXIT int child =
            open_child(subvolume, children.rootref[i].treeid, children.rootref[i].dirid);
        struct stat st;
        if (child < 0 || fstat(child, &st) != 0 || st.st_size > 0)
            return children.rootref[i].treeid;
    }
    return has_more ? children.min_treeid : 0;
}

/* By their ids, because the container controls the paths. The kernel reports up to 255 at a time. */
static bool delete_children(int subvolume, int depth);

static bool delete_child(int subvolume, uint64_t id, uint64_t folder_inode, int depth)
{
    struct btrfs_ioctl_vol_args_v2 args = {.flags = BTRFS_SUBVOL_SPEC_BY_ID, .subvolid = id};
    if (ioctl(subvolume, BTRFS_IOC_SNAP_DESTROY_V2, &args) >= 0)
        return true;
    if (errno != ENOTEMPTY)
        return false;
    ATL_CLOSE_AT_EXIT int child = open_child(subvolume, id, folder_inode);
    return child >= 0 && delete_children(child, depth + 1) &&
           ioctl(subvolume, BTRFS_IOC_SNAP_DESTROY_V2, &args) >= 0;
}

static bool delete_children(int subvolume, int depth)
{
    struct btrfs_ioctl_get_subvol_rootref_args children = {.num_items = 1};
    errno = ENOTEMPTY;
    while (depth < NESTING_MAX && children.num_items > 0) {
        children.min_treeid = 0;
        if (ioctl(subvolume, BTRFS_IOC_GET_SUBVOL_ROOTREF, &children) < 0 && errno != EOVERFLOW)
            return false;
        for (size_t i = 0; i < children.num_items; i++)
            if (!delete_child(subvolume, children.rootref[i].treeid, children.rootref[i].dirid, depth))
                return false;
    }
    return depth < NESTING_MAX;
}

bool worker_btrfs_delete(int folder, const char *name)
{
    if (run_on_entry(folder, BTRFS_IOC_SNAP_DESTROY, name) || errno == ENOENT)
        return true;
    if (errno != ENOTEMPTY)
        return false;
    ATL_CLOSE_AT_EXIT int subvolume = worker_btrfs_open(folder, name);
    return subvolume >= 0 && delete_children(subvolume, 0) &&
           run_on_entry(folder, BTRFS_IOC_SNAP_DESTROY, name);
}

bool worker_btrfs_move(int from_folder, const char *from, int to_folder, const char *to)
{
    const uint64_t writable = 0;
    if (renameat2(from_folder, from, to_folder, to, RENAME_NOREPLACE) == 0)
        return true;
    ATL_CLOSE_AT_EXIT int subvolume = errno == EROFS ? worker_btrfs_open(from_folder, from) : -1;
    if (subvolume < 0 || ioctl(subvolume, BTRFS_IOC_SUBVOL_SETFLAGS, &writable) < 0)
        return false;
    const int reason = renameat2(from_folder, from, to_folder, to, RENAME_NOREPLACE) == 0 ? 0 : errno;
    if (!worker_btrfs_protect(subvolume))
        return false;
    errno = reason;
    return reason == 0;
}

bool worker_btrfs_protect(int subvolume)
{
    const uint64_t flags = BTRFS_SUBVOL_RDONLY;
    return syncfs(subvolume) == 0 && ioctl(subvolume, BTRFS_IOC_SUBVOL_SETFLAGS, &flags) >= 0;
}

bool worker_btrfs_limit(int subvolume, uint64_t bytes)
{
    struct btrfs_ioctl_qgroup_limit_args args = {
        .lim = {.flags = BTRFS_QGROUP_LIMIT_MAX_RFER, .max_rfer = bytes}};
    return bytes == 0 || !atl_quota_is_enabled(subvolume) ||
           ioctl(subvolume, BTRFS_IOC_QGROUP_LIMIT, &args) >= 0;
}

bool worker_btrfs_commit(int fd)
{
    uint64_t transaction = 0;
    return ioctl(fd, BTRFS_IOC_START_SYNC, &transaction) >= 0 &&
           ioctl(fd, BTRFS_IOC_WAIT_SYNC, &transaction) >= 0;
}
