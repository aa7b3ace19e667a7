/* Shows a file as a block device. */
#include "io/loop_device.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <linux/loop.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include "io/fs.h"

constexpr int TRIES = 64;

int atl_loop_device_attach(int file, const char *name, char ret_path[ATL_LOOP_DEVICE_PATH],
                           struct atl_error *err)
{
    const bool is_read_only = (fcntl(file, F_GETFL) & O_ACCMODE) == O_RDONLY;
    struct loop_config config = {.fd = (__u32)file};
    config.info.lo_flags = LO_FLAGS_AUTOCLEAR | (is_read_only ? LO_FLAGS_READ_ONLY : 0);
    (void)atl_copy((char *)config.info.lo_file_name, sizeof config.info.lo_file_name, name); /* may be cut */
    ATL_CLOSE_AT_EXIT int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
    if (control < 0) {
        (void)atl_fail(err, ATL_E_IO, NULL, "this machine has no loop devices: %s", strerror(errno));
        /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
        return -1;
    }
    for (int i = 0; i < TRIES; i++) {
        const int number = ioctl(control, LOOP_CTL_GET_FREE);
        if (number < 0)
            break;
        (void)snprintf(ret_path, ATL_LOOP_DEVICE_PATH, "/dev/loop%d", number);
        ATL_CLOSE_AT_EXIT int loop = open(ret_path, (is_read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC);
        if (loop >= 0 && ioctl(loop, LOOP_CONFIGURE, &config) == 0)
            return ATL_STEAL_FD(loop);
        if (errno != EBUSY && errno != ENXIO && errno != ENOENT)
            break; /* retry only if another process took the device */
    }
    (void)atl_fail(err, ATL_E_IO, NULL, "cannot attach '%s' to a loop device: %s", name, strerror(errno));
    return -1;
}

#define SYS_BLOCK "/sys/block/"

/* `entry` is the device's backing_file in sysfs. `name` is the file's name with the slash before it. */
static bool writes_to(const char *entry, const char *name, const struct stat *file)
{
    /* The folders of the path depend on the mount namespace. The name spares a call to a dead server. */
    char backing[PATH_MAX + 1];
    if (atl_fs_read_text(entry, backing, sizeof backing, NULL, NULL) != ATL_OK ||
        strstr(backing, name) == NULL)
        return false;

    char device[ATL_LOOP_DEVICE_PATH];
    const char *id = entry + strlen(SYS_BLOCK);
    (void)snprintf(device, sizeof device, "/dev/%.*s", (int)strcspn(id, "/"), id);
    ATL_CLOSE_AT_EXIT int loop = open(device, O_RDONLY | O_CLOEXEC);
    struct loop_info64 info;
    return loop >= 0 && ioctl(loop, LOOP_GET_STATUS64, &info) == 0 && info.lo_device == file->st_dev &&
           info.lo_inode == file->st_ino && (info.lo_flags & LO_FLAGS_READ_ONLY) == 0;
}

size_t atl_loop_device_writers(const char *path)
{
    ATL_FREE_AT_EXIT char *real = realpath(path, NULL);
    struct stat file;
    glob_t entries;
    if (real == NULL || stat(real, &file) != 0 ||
        glob(SYS_BLOCK "loop*/loop/backing_file", GLOB_NOSORT, NULL, &entries) != 0)
        return 0;

    size_t count = 0;
    for (size_t i = 0; i < entries.gl_pathc; i++)
        count += writes_to(entries.gl_pathv[i], strrchr(real, '/'), &file) ? 1 : 0;
    globfree(&entries);
    return count;
}
