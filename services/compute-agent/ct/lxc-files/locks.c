/* Reads and sets the flags of chattr that lock a file: immutable and append-only. */
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>

#include "ct/lxc-files/files.h"

uint64_t compute_ct_read_locks(const char *path)
{
    struct statx info;
    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, 0, &info) != 0)
        return 0;
    return ((info.stx_attributes & STATX_ATTR_IMMUTABLE) != 0 ? ATL_PXAR_IMMUTABLE : 0) |
           ((info.stx_attributes & STATX_ATTR_APPEND) != 0 ? ATL_PXAR_APPEND_ONLY : 0);
}

bool compute_ct_set_locks(int fd, uint64_t locks)
{
    int flags = 0;
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0)
        return false;
    flags &= ~(FS_IMMUTABLE_FL | FS_APPEND_FL);
    flags |= ((locks & ATL_PXAR_IMMUTABLE) != 0 ? FS_IMMUTABLE_FL : 0) |
             ((locks & ATL_PXAR_APPEND_ONLY) != 0 ? FS_APPEND_FL : 0);
    return ioctl(fd, FS_IOC_SETFLAGS, &flags) == 0;
}
