/* Folders on disks of their own. A systemd unit mounts each at boot. */
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/disks/layout.h"
#include "disks/disks.h"
#include "io/fs.h"
#include "io/random.h"
#include "io/wait.h"
#include "tool/ext4.h"
#include "tool/unit.h"

#define UNITS "/etc/systemd/system"
constexpr atl_ns PARTITION_TIMEOUT = 30 * ATL_SECOND;

constexpr int UNIT_MAX_BYTES = 64 << 10;

/* `unit` may be NULL. */
static enum atl_code control_unit(struct worker_disks *disks, enum atl_unit_action action, const char *unit,
                                  struct atl_error *err)
{
    return worker_disks_run_tool(disks, ATL_UNIT_CONTROL(disks->arena, action, unit), err);
}

enum atl_code worker_disks_folders(struct worker_disks *disks, struct atl_error *)
{
    glob_t found = {0};
    (void)glob(UNITS "/mnt-pve-*.mount", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        Atoll__Disk__V1__Folder *folder =
            atl_fs_read(found.gl_pathv[i], UNIT_MAX_BYTES, NULL, &text, NULL) == ATL_OK
                ? worker_mount_unit_read(text.data, text.length, disks->arena)
                : NULL;
        if (folder == NULL)
            continue;
        folder->unitfile = atl_arena_strdup(disks->arena, found.gl_pathv[i]);
        pb_disk_report_add_folders(disks->report, disks->arena, NULL, folder);
    }
    globfree(&found);
    return ATL_OK;
}

static enum atl_code make_partition(struct worker_disks *disks, const char *disk, const char **ret_device,
                                    struct atl_error *err)
{
    const bool ends_with_digit = strchr("0123456789", disk[strlen(disk) - 1]) != NULL;
    ATL_TRY(worker_disks_run_tool(disks, atl_disk_write_partition(disk, disks->arena), err));
    *ret_device = atl_arena_format(disks->arena, "%s%s1", disk, ends_with_digit ? "p" : "");
    struct atl_wait wait = atl_wait_begin(PARTITION_TIMEOUT, 100 * ATL_MS);
    do {
        worker_disks_settle(disks);
        if (access(*ret_device, F_OK) == 0)
            return ATL_OK;
        /* udev had the disk open. */
        (void)worker_disks_run_tool(disks, atl_disk_partitions(ATL_PARTITIONS_ADD, disk, disks->arena), NULL);
    } while (atl_wait_pause(&wait));
    return atl_fail(err, ATL_E_IO, NULL, "the kernel does not show the new partition %s", *ret_device);
}

static enum atl_code mount_folder(struct worker_disks *disks, const char *device, const char *path,
                                  const char *unit, struct atl_error *err)
{
    worker_disks_settle(disks);
    if (atl_unit_has_systemd()) {
        ATL_TRY(control_unit(disks, ATL_UNIT_READ_FILES, NULL, err));
        return control_unit(disks, ATL_UNIT_ENABLE_AND_START, unit, err);
    }
    pb_disk_report_set_warning(disks->report,
                               "systemd does not run, so nothing mounts the folder after a reboot");
    return WORKER_DISKS_RUN(disks, err, "mount", "mount", "--mkdir", device, path);
}

static enum atl_code remove_unit(struct worker_disks *disks, const char *file, struct atl_error *err)
{
    if (atl_unit_has_systemd())
        ATL_TRY(control_unit(disks, ATL_UNIT_DISABLE, strrchr(file, '/') + 1, err));
    if (unlink(file) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot remove '%s': %s", file, strerror(errno));
    return atl_unit_has_systemd() ? control_unit(disks, ATL_UNIT_READ_FILES, NULL, err) : ATL_OK;
}

static enum atl_code make_folder(struct worker_disks *disks, const char *path, const char *file, bool is_xfs,
                                 struct atl_error *err)
{
    const Atoll__Disk__V1__Disk *disk = disks->report->disks[0];
    const char *device = disk->devpath;
    const char *uuid = atl_random_uuid(atl_arena_alloc(disks->arena, ATL_UUID_SIZE));
    const char *unit = worker_mount_unit_write(disks->job->name, uuid, is_xfs ? "xfs" : "ext4", disks->arena);
    if (disk->parent == NULL)
        ATL_TRY(make_partition(disks, disk->devpath, &device, err));
    if (is_xfs)
        ATL_TRY(WORKER_DISKS_RUN(disks, err, "xfsprogs", "mkfs.xfs", "-q", "-f", "-m",
                                 atl_arena_format(disks->arena, "uuid=%s", uuid), device));
    else
        ATL_TRY(worker_disks_run_tool(disks, atl_ext4_make_disk(device, uuid, disks->arena), err));
    ATL_TRY(atl_fs_replace(
        file, unit, strlen(unit),
        &(const struct atl_fs_replace_options){.mode = 0644, .sync = true, .sync_folder = true}, err));
    enum atl_code code = mount_folder(disks, device, path, strrchr(file, '/') + 1, err);
    if (code != ATL_OK)
        (void)remove_unit(disks, file, NULL);
    return code;
}

/* A mount would hide the files of an existing folder. */
enum atl_code worker_disks_create_folder(struct worker_disks *disks, struct atl_error *err)
{
    const char *name = disks->job->name;
    const char *path = atl_arena_format(disks->arena, WORKER_FOLDERS "/%s", name);
    const char *file =
        atl_arena_format(disks->arena, UNITS "/%s", worker_mount_unit_name(name, disks->arena));
    const bool is_xfs = disks->job->filesystem != NULL && strcmp(disks->job->filesystem, "xfs") == 0;
    glob_t found = {0};
    if (access(file, F_OK) == 0 || worker_find_mount(disks->call, path) != NULL)
        return atl_fail(err, ATL_E_EXISTS, NULL, "name: a file system is already mounted at '%s'", path);
    const bool has_files = glob(atl_arena_format(disks->arena, "%s/*", path), 0, NULL, &found) == 0;
    globfree(&found);
    if (has_files)
        return atl_fail(err, ATL_E_EXISTS, NULL, "name: the folder '%s' is not empty", path);
    if (is_xfs)
        ATL_TRY(WORKER_DISKS_RUN(disks, err, "xfsprogs", "mkfs.xfs", "-V"));
    ATL_TRY(worker_disks_claim(disks, err));
    if (disks->job->only_checks)
        return ATL_OK;
    enum atl_code code = make_folder(disks, path, file, is_xfs, err);
    if (code != ATL_OK) /* the disk was empty */
        (void)worker_disks_wipe_noted(disks, NULL);
    return code;
}

static const char *find_device(struct worker_disks *disks, const Atoll__Disk__V1__Folder *folder)
{
    const char *const argv[] = {
        "findmnt", "--noheadings", "--first-only", "--output=SOURCE", "--mountpoint", folder->path, NULL};
    char *source = NULL;
    if (worker_run(
            disks->call,
            &(const struct atl_tool){.argv = argv, .package = "util-linux", .timeout = PARTITION_TIMEOUT},
            &source, NULL) != ATL_OK)
        return folder->device;
    return strsep(&source, "\n");
}

/* Returns a process that has a file open in the folder or works there, or 0. */
static long find_process(const char *path)
{
    const size_t length = strlen(path);
    glob_t found = {0};
    long pid = 0;
    (void)glob("/proc/[0-9]*/{cwd,fd/*}", GLOB_BRACE | GLOB_NOSORT, NULL, &found);
    for (size_t i = 0; pid == 0 && i < found.gl_pathc; i++) {
        char target[PATH_MAX] = "";
        if (readlink(found.gl_pathv[i], target, sizeof target - 1) > 0 &&
            strncmp(target, path, length) == 0 && (target[length] == '\0' || target[length] == '/'))
            pid = strtol(found.gl_pathv[i] + strlen("/proc/"), NULL, 10);
    }
    globfree(&found);
    return pid;
}

/* The folder can be busy for a moment although no process has a file open in it. */
static enum atl_code unmount_folder(struct worker_disks *disks, const char *path, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(3 * ATL_SECOND, 200 * ATL_MS);
    struct atl_error cause = {0};
    do {
        if (WORKER_DISKS_RUN(disks, &cause, "mount", "umount", path) == ATL_OK)
            return ATL_OK;
    } while (atl_wait_pause(&wait));
    const long pid = find_process(path);
    if (pid == 0)
        return atl_fail_as(err, cause.code, NULL, cause.text, cause.coding);
    return atl_fail(
        err, ATL_E_CONFLICT, NULL, "cannot unmount '%s': process %ld (%s) uses it", path, pid,
        worker_read_attribute(disks->call, atl_arena_format(disks->arena, "/proc/%ld", pid), "comm"));
}

enum atl_code worker_disks_remove_folder(struct worker_disks *disks, struct atl_error *err)
{
    const Atoll__Disk__V1__Folder *folder = NULL;
    enum atl_code code = worker_disks_folders(disks, err);
    for (size_t i = 0; i < disks->report->n_folders; i++)
        folder = strcmp(disks->report->folders[i]->name, disks->job->name) == 0 ? disks->report->folders[i]
                                                                                : folder;
    if (folder == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "this node has no disk for the folder '%s'",
                        disks->job->name);
    if (code == ATL_OK)
        code = worker_disks_survey(disks, err);
    if (code == ATL_OK)
        worker_disks_note(disks, find_device(disks, folder), 1);
    if (code != ATL_OK || disks->job->only_checks)
        return code;
    if (worker_find_mount(disks->call, folder->path) != NULL)
        ATL_TRY(unmount_folder(disks, folder->path, err));
    ATL_TRY(remove_unit(disks, folder->unitfile, err));
    (void)rmdir(folder->path); /* it stays if it has files of its own */
    return worker_disks_wipe_noted(disks, err);
}
