/* The list of storage drivers, and their shared helpers. */
#include "drivers/driver.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "drivers/btrfs.h"
#include "drivers/device.h"
#include "drivers/esxi.h"
#include "drivers/group.h"
#include "drivers/luns.h"
#include "drivers/mounted.h"
#include "drivers/pbs.h"
#include "files/files.h"
#include "pure/codec/json_write.h"
#include "tool/ext4.h"
#include "tools/run.h"
#include "tools/zeros.h"

constexpr atl_ns FORMAT_TIMEOUT = 50 * ATL_SECOND; /* without a job, a request waits for it */

const struct storage_driver *storage_driver_find(const char *type)
{
    switch (atl_storage_type_of(type)->kind) {
    case ATL_STORAGE_FOLDER:
        return storage_driver_dir_with_chains();
    case ATL_STORAGE_SHARE:
        return storage_driver_mounted();
    case ATL_STORAGE_SUBVOLUMES:
        return storage_driver_btrfs();
    case ATL_STORAGE_DEVICES:
        return &storage_driver_device;
    case ATL_STORAGE_GROUP:
        return storage_driver_group();
    case ATL_STORAGE_LUNS:
        return storage_driver_luns();
    case ATL_STORAGE_BACKUP_SERVER:
        return &storage_driver_pbs;
    case ATL_STORAGE_HYPERVISOR:
        return &storage_driver_esxi;
    case ATL_STORAGE_UNKNOWN:
        break;
    }
    return NULL;
}

enum atl_code storage_driver_require(const struct storage_definition *storage,
                                     const struct storage_driver **ret_driver, struct atl_error *err)
{
    const struct storage_driver *driver = storage_driver_find(storage->type_name);
    if (driver == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "storage '%s': there is no driver for type '%s'",
                        storage->id, storage->type_name);
    *ret_driver = driver;
    return ATL_OK;
}

/* The free blocks of the file system must not show old data to a VM that gets the volume later. */
static enum atl_code clear_device(int fd, const struct storage_folder_copy *control, struct atl_error *err)
{
    struct stat st;
    if (fstat(fd, &st) != 0)
        return storage_folder_copy_fail(err, NULL);
    if (!S_ISBLK(st.st_mode))
        return ATL_OK;
    const off_t end = lseek(fd, 0, SEEK_END);
    if (end < 0 || lseek(fd, 0, SEEK_SET) != 0)
        return storage_folder_copy_fail(err, NULL);
    return storage_write_zeros(fd, 0, (uint64_t)end, control, err);
}

enum atl_code storage_make_file_system(int fd, const struct storage_fs_options *fs, bool is_zeroed,
                                       const struct storage_folder_copy *control, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const bool is_filled = fs->content_fd > 0;
    if (!is_zeroed)
        ATL_TRY(clear_device(fd, control, err));
    /* Then mkfs.ext4 opens the file as the agent's user, and NFS ignores its capabilities. */
    struct stat st;
    if (is_filled && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_uid != geteuid())
        (void)files_chown(fd, "", geteuid(), getegid()); /* mkfs.ext4 reports a failure that matters */
    const struct atl_ext4_volume volume = {.device = "/proc/self/fd/3",
                                           .root_id = fs->root_id,
                                           .is_zeroed = is_zeroed,
                                           .content = is_filled ? "/proc/self/fd/4/." : NULL};
    const struct storage_run run = {.argv = atl_ext4_make_volume(&volume, &arena).argv,
                                    .fds = (const int[]){fd, fs->content_fd},
                                    .fd_count = is_filled ? 2 : 1,
                                    .keeps_capabilities = is_filled,
                                    .timeout = control == NULL ? FORMAT_TIMEOUT : 0,
                                    .cancel = control != NULL ? control->cancel : NULL};
    return storage_run(&run, err);
}

void storage_source_close(struct storage_source *source)
{
    storage_close_fd(&source->fd);
    storage_close_fd(&source->base_fd);
    while (source->lower_count > 0)
        storage_close_fd(&source->lower_fds[--source->lower_count]);
}

/* QEMU chooses between a file and a device by the name. */
const char *storage_image_options(enum storage_format format, int fd, const char *backing,
                                  struct atl_arena *arena)
{
    return atl_json_format(arena, "{'driver':'%s','file':{'filename':'/proc/self/fd/%d'}%s}",
                           storage_format_to_text(format), fd, backing);
}

const char *storage_source_add_backing(const struct storage_source *source, int *fds, unsigned int *fd_count,
                                       struct atl_arena *arena)
{
    const char *backing = "";
    if (source->base_fd >= 0) {
        backing = atl_json_format(arena, ",'backing':%s",
                                  storage_image_options(source->base_format, 3 + (int)*fd_count, "", arena));
        fds[(*fd_count)++] = source->base_fd;
    }
    for (size_t i = 0; i < source->lower_count; i++) {
        backing = atl_json_format(arena, ",'backing':%s",
                                  storage_image_options(STORAGE_QCOW2, 3 + (int)*fd_count, backing, arena));
        fds[(*fd_count)++] = source->lower_fds[i];
    }
    return backing;
}
