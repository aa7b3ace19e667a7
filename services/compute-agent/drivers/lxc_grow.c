/* Growing the file system of a container's volume. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <linux/major.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "drivers/lxc.h"
#include "io/fs.h"
#include "io/loop.h"
#include "io/process.h"
#include "pure/formats/mount_table.h"
#include "tool/ext4.h"

#define EXT4_RESIZE _IOW('f', 16, uint64_t) /* EXT4_IOC_RESIZE_FS; Debian 12 has no header for it */

constexpr int GROW_LIMIT_S = 3600;

/* Images are sparse, so growth needs space only for new metadata. */
constexpr int SPARE_MIB = 4;
constexpr int GROWTH_PER_METADATA = 1024;

/* The e2fsprogs print their version, then "NAME: cause", then advice. */
static enum atl_code run_tool(struct atl_tool tool, struct atl_buf *output, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf errors = {0};
    tool.timeout = GROW_LIMIT_S * ATL_SECOND;
    const struct atl_process_options options = atl_tool_options(&tool, &arena);

    enum atl_code code = atl_process_run(&options, output, &errors, err);
    for (char *rest = errors.data; code == ATL_E_STATE && rest != NULL;) {
        const char *line = strsep(&rest, "\n");
        if (strstr(line, ": ") != NULL)
            return atl_fail(err, code, NULL, "%s", line);
    }
    return code;
}

static enum atl_code check_file_system(const char *path, enum atl_ext4_check check, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error cause = {0};
    enum atl_code code = run_tool(atl_ext4_check(check, path, &arena), NULL, &cause);
    /* e2fsck also fails when it has corrected everything, so the second run decides. */
    if (code == ATL_E_STATE)
        code = run_tool(atl_ext4_check(check, path, &arena), NULL, &cause);
    if (code == ATL_E_STATE)
        return atl_fail(
            err, code, NULL,
            "the file system check failed; with the container stopped, repair it with 'e2fsck -f %s' (%s)",
            path, cause.text);
    return code == ATL_OK ? code : atl_fail_as(err, code, NULL, cause.text, cause.coding);
}

enum atl_code compute_ct_grow_check_wait(const char *path, uint64_t growth, bool running,
                                         struct atl_error *err)
{
    struct statvfs storage;
    if (statvfs(path, &storage) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the free space at '%s': %s", path, strerror(errno));
    uint64_t free_mib = (uint64_t)storage.f_bavail * storage.f_frsize >> 20;
    uint64_t needed_mib = SPARE_MIB + (growth >> 20) / GROWTH_PER_METADATA;
    struct stat about;
    const bool is_device = stat(path, &about) == 0 && S_ISBLK(about.st_mode);
    if (!is_device && storage.f_blocks > 0 && free_mib < needed_mib)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "not enough space on the storage: the resize needs %" PRIu64 " MiB, %" PRIu64
                        " MiB are free",
                        needed_mib, free_mib);
    return running ? ATL_OK : check_file_system(path, ATL_EXT4_CHECK, err);
}

static uint64_t number_after(const struct atl_buf *text, const char *label)
{
    const char *at = text->data != NULL ? strstr(text->data, label) : NULL;
    return at != NULL ? strtoull(at + strlen(label), NULL, 10) : 0;
}

enum atl_code compute_ct_grow_undo_wait(const char *path, uint64_t old_bytes, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf header = {0};
    ATL_TRY(check_file_system(path, ATL_EXT4_REPAIR_ALL, err));
    ATL_TRY(run_tool(atl_ext4_describe(path, &arena), &header, err));
    uint64_t blocks = number_after(&header, "\nBlock count:");
    uint64_t block_size = number_after(&header, "\nBlock size:");
    if (blocks == 0 || block_size == 0 || blocks > old_bytes / block_size)
        return atl_fail(err, ATL_E_STATE, NULL, "the file system may already use the new space");
    if (truncate(path, (off_t)old_bytes) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot truncate '%s': %s", path, strerror(errno));
    return ATL_OK;
}

/* Returns the device mounted there in the monitor's namespace, or NULL for a bind mount or no mount. */
static const char *mounted_device(pid_t monitor, const char *mount_point, struct atl_arena *arena)
{
    char path[64];
    char line[4096];
    const char *device = NULL;
    (void)snprintf(path, sizeof path, "/proc/%d/mounts", (int)monitor);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return NULL;
    while (fgets(line, sizeof line, file) != NULL) {
        char *rest = line;
        const char *source = strsep(&rest, " ");
        const char *target = atl_mount_table_unescape(strsep(&rest, " "));
        struct stat about;
        if (target != NULL && strcmp(target, mount_point) == 0 && stat(source, &about) == 0 &&
            S_ISBLK(about.st_mode))
            device = atl_arena_strdup(arena, source);
    }
    (void)fclose(file); /* read-only */
    return device;
}

/* The kernel does the work. resize2fs would parse the volume, and would need CAP_SYS_RESOURCE for this call.
 */
static enum atl_code grow_mounted(const char *device, const char *folder, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int device_fd = open(device, O_RDONLY | O_CLOEXEC);
    ATL_CLOSE_AT_EXIT int folder_fd = device_fd >= 0 ? open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    struct stat node;
    const bool is_loop = fstat(device_fd, &node) == 0 && major(node.st_rdev) == LOOP_MAJOR;
    struct statvfs about;
    uint64_t size_bytes = 0;
    if (folder_fd < 0 || fstatvfs(folder_fd, &about) != 0 ||
        (is_loop && ioctl(device_fd, LOOP_SET_CAPACITY, 0) != 0) ||
        ioctl(device_fd, BLKGETSIZE64, &size_bytes) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the size of '%s': %s", device, strerror(errno));
    uint64_t blocks = size_bytes / about.f_frsize;
    if (ioctl(folder_fd, EXT4_RESIZE, &blocks) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot grow the file system on '%s': %s", device,
                        strerror(errno));
    return ATL_OK;
}

enum atl_code compute_ct_grow_wait(const struct compute_ct_host *host, uint32_t vmid, const char *slot,
                                   const char *path, bool running, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_run now;
    if (!running || !compute_ct_running(host, vmid, &now))
        return run_tool(atl_ext4_grow(path, &arena), NULL, err);
    const char *mount_point = atl_arena_format(&arena, "%s/%s", compute_ct_folder(host, vmid, &arena), slot);
    const char *device = mounted_device(now.monitor, mount_point, &arena);
    if (device == NULL)
        return atl_fail(err, ATL_E_STATE, "disk", "%s is not a resizable image", slot);
    return grow_mounted(device, atl_arena_format(&arena, "/proc/%d/root%s", now.monitor, mount_point), err);
}
