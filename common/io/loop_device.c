/* Shows a file as a block device. */
#include "io/loop_device.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>

#include "io/fs.h"

enum { TRIES = 64 };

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
