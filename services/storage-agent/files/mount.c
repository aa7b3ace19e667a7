/* Reaches the files in the image of a container. */
#include "files/mount.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "files/client.h"
#include "io/fs.h"
#include "io/loop_device.h"

/* Without "noload", ext4 may write its journal back to a read-only file system. */
static int mount_device(const char *device, bool is_read_only)
{
    ATL_CLOSE_AT_EXIT int context = fsopen("ext4", FSOPEN_CLOEXEC);
    if (context < 0 || fsconfig(context, FSCONFIG_SET_STRING, "source", device, 0) != 0)
        return -1;
    if (is_read_only && (fsconfig(context, FSCONFIG_SET_FLAG, "ro", NULL, 0) != 0 ||
                         fsconfig(context, FSCONFIG_SET_FLAG, "noload", NULL, 0) != 0))
        return -1;
    if (fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0) != 0)
        return -1;
    return fsmount(context, FSMOUNT_CLOEXEC, MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC | MOUNT_ATTR_NOSUID);
}

static enum atl_code mount_here(int image, int *ret_folder, struct atl_error *err)
{
    char device[ATL_LOOP_DEVICE_PATH];
    struct stat st;
    const bool is_device = fstat(image, &st) == 0 && S_ISBLK(st.st_mode);
    (void)snprintf(device, sizeof device, "/proc/self/fd/%d", image);
    ATL_CLOSE_AT_EXIT int loop = is_device ? -1 : atl_loop_device_attach(image, "the volume", device, err);
    if (!is_device && loop < 0)
        return ATL_E_IO;
    ATL_CLOSE_AT_EXIT int tree = mount_device(device, (fcntl(image, F_GETFL) & O_ACCMODE) == O_RDONLY);
    const int folder = tree >= 0 ? openat(tree, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (folder < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot mount the volume: %s", strerror(errno));
    *ret_folder = folder;
    return ATL_OK;
}

enum atl_code files_mount_image(int image, int *ret_folder, struct atl_error *err)
{
    if (!files_need_helper())
        return mount_here(image, ret_folder, err);
    struct files_call call = files_call_of(FILES_MOUNT_IMAGE, &image, 1);
    ATL_TRY(files_ask_for_code(&call, err));
    *ret_folder = call.fd;
    return ATL_OK;
}
