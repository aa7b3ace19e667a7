/* Scratch space of backups and restores (docs/guides/backup-guests.md). */
#include "backup/scratch.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "guest/task_volumes.h"
#include "io/fs.h"
#include "io/loop_device.h"
#include "tool/ext4.h"

constexpr int MIB = 1 << 20;
constexpr int SPARE_BYTES = 32 * MIB;

/* --- the storage --- */

/* Only a storage with files has vmdk images. A file or a folder is thin on any storage. */
static bool has_folders(const Atoll__Storage__V1__CheckReply *status)
{
    for (size_t i = 0; i < status->n_format; i++)
        if (strcmp(status->format[i], "subvol") == 0 || strcmp(status->format[i], "vmdk") == 0)
            return true;
    return false;
}

enum atl_code compute_scratch_find_storage(struct compute_guest_task *guest, const char *volid,
                                           const char **ret_storage, struct atl_error *err)
{
    const Atoll__Storage__V1__CheckReply *status = NULL;
    const char *storage = atl_arena_strndup(guest->arena, volid, strcspn(volid, ":"));
    if (volid[0] != '/')
        ATL_TRY(compute_guest_check_storage(guest, storage, NULL, &status, err));
    *ret_storage = status != NULL && (status->thin || has_folders(status)) ? storage : NULL;
    return ATL_OK;
}

void compute_scratch_log_root_disk(struct compute_guest_task *guest, const char *name, const char *reason)
{
    atl_task_log(guest->task, "%s: the scratch space is on the node's root disk, because %s", name, reason);
}

enum atl_code compute_scratch_alloc(struct compute_scratch *scratch, uint64_t size_bytes,
                                    struct atl_error *err)
{
    struct compute_guest_task *guest = scratch->guest;
    auto request = pb_storage_alloc_request();
    const Atoll__Storage__V1__AllocatedVolume *volume = NULL;
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    pb_storage_alloc_request_set_storage(&request, scratch->storage);
    pb_storage_alloc_request_set_purpose(&request, "scratch");
    pb_storage_alloc_request_set_format(&request, scratch->prefers_device ? "raw" : NULL);
    request.vmid = guest->vmid;
    request.size_bytes = (size_bytes / MIB + 1) * MIB;
    ATL_TRY(compute_guest_alloc_volume(guest, &request, &volume, err));
    scratch->path = volume->path;
    if (volume->volid[0] == '\0')
        return ATL_OK;
    scratch->volid = volume->volid;
    scratch->is_device = strcmp(volume->format, "subvol") != 0;
    atl_task_log(guest->task, "the scratch space is the volume '%s'", volume->volid);
    ATL_TRY(compute_guest_prepare_volume(guest, volume->volid, NULL, &info, err));
    scratch->path = info->path;
    return ATL_OK;
}

bool compute_scratch_fills_storage(struct compute_scratch *scratch)
{
    if (scratch->storage == NULL || atl_clock_monotonic() - scratch->checked_at < ATL_SECOND)
        return false;
    scratch->checked_at = atl_clock_monotonic();
    return compute_scratch_lacks_room(scratch->guest, scratch->storage, scratch->is_device);
}

void compute_scratch_free_volume(struct compute_guest_task *guest, const char *volid)
{
    auto request = pb_storage_free_request();
    const ProtobufCMessage *output = NULL;
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_Free, .input = &request.base, .to_the_end = true};
    struct atl_error error = {0};
    pb_storage_free_request_set_volid(&request, volid);
    if (volid != NULL && atl_task_call_at(guest->task, &call, guest->arena, &output, &error) != ATL_OK)
        atl_task_log(guest->task, "the scratch volume '%s' will be removed later: %s", volid, error.text);
}

/* --- files --- */

/* AppArmor still knows the name when QEMU receives the descriptor. */
enum atl_code compute_scratch_create_file(const struct compute_scratch *scratch, uint64_t size_bytes,
                                          int *ret_fd, struct atl_error *err)
{
    char *path =
        atl_arena_format(scratch->guest->arena, "/proc/self/fd/%d/.atoll-scratch-XXXXXX", scratch->folder_fd);
    ATL_CLOSE_AT_EXIT int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0 || (unlink(path) != 0 && errno != ENOENT) || ftruncate(fd, (off_t)size_bytes) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a scratch file in '%s': %s", scratch->path,
                        strerror(errno));
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

/* Creates the folder, and makes it the folder of the scratch space. */
static enum atl_code enter_folder(struct compute_scratch *scratch, int parent, const char *name,
                                  struct atl_error *err)
{
    (void)mkdirat(parent, name, 0700); /* may exist */
    const int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a scratch folder in '%s': %s", scratch->path,
                        strerror(errno));
    atl_close_ptr(&scratch->folder_fd);
    scratch->folder_fd = fd;
    return ATL_OK;
}

/* --- a file system on a device --- */

static enum atl_code format_device(const char *device, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_tool tool = atl_ext4_make_scratch(device, &arena);
    tool.timeout = 5 * ATL_MINUTE;
    return atl_tool_run(&tool, &arena, NULL, err);
}

/* With `discard`, the storage gets back the ranges that the backup has read. */
static enum atl_code mount_device(struct compute_scratch *scratch, const char *device, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int system = fsopen("ext4", FSOPEN_CLOEXEC);
    const bool is_created = system >= 0 && fsconfig(system, FSCONFIG_SET_STRING, "source", device, 0) == 0 &&
                            fsconfig(system, FSCONFIG_SET_FLAG, "discard", NULL, 0) == 0 &&
                            fsconfig(system, FSCONFIG_SET_FLAG, "noinit_itable", NULL, 0) == 0 &&
                            fsconfig(system, FSCONFIG_CMD_CREATE, NULL, NULL, 0) == 0;
    ATL_CLOSE_AT_EXIT int root = is_created ? fsmount(system, FSMOUNT_CLOEXEC, 0) : -1;
    if (root < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot mount the scratch space: %s", strerror(errno));
    return enter_folder(scratch, root, "files", err); /* the rule of AppArmor needs a folder */
}

static enum atl_code use_device(struct compute_scratch *scratch, const char *device, struct atl_error *err)
{
    ATL_TRY(format_device(device, err));
    return mount_device(scratch, device, err);
}

static enum atl_code use_file(struct compute_scratch *scratch, int file, struct atl_error *err)
{
    char loop[ATL_LOOP_DEVICE_PATH];
    ATL_CLOSE_AT_EXIT int fd = atl_loop_device_attach(file, "scratch space", loop, err);
    return fd >= 0 ? use_device(scratch, loop, err) : ATL_E_IO;
}

/* A file may stand for the volume's device. */
static enum atl_code use_volume(struct compute_scratch *scratch, struct atl_error *err)
{
    struct stat about;
    if (stat(scratch->path, &about) == 0 && S_ISBLK(about.st_mode))
        return use_device(scratch, scratch->path, err);
    ATL_CLOSE_AT_EXIT int file = open(scratch->path, O_RDWR | O_CLOEXEC);
    if (file < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", scratch->path, strerror(errno));
    /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
    return use_file(scratch, file, err);
}

/* --- folders --- */

static bool is_on_server(int folder)
{
    struct statfs system;
    if (fstatfs(folder, &system) != 0)
        return false;
    const uint32_t type = (uint32_t)system.f_type;
    return type == NFS_SUPER_MAGIC || type == CIFS_SUPER_MAGIC || type == SMB2_SUPER_MAGIC;
}

/* The NFS client refuses to remove the files that are open on this node. */
static void remove_left_files(int folder)
{
    DIR *stream = fdopendir(openat(folder, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (stream == NULL)
        return;
    for (const struct dirent *entry = readdir(stream); entry != NULL; entry = readdir(stream))
        (void)unlinkat(folder, entry->d_name, 0);
    (void)closedir(stream);
}

/*
 * The client of a file server renames an open file instead of removing it. AppArmor does not know that name,
 * and a power cut leaves the file. The server may not report holes either. So the file serves as a device.
 */
static enum atl_code open_on_server(struct compute_scratch *scratch, uint64_t size_bytes,
                                    struct atl_error *err)
{
    struct atl_arena *arena = scratch->guest->arena;
    ATL_CLOSE_AT_EXIT int fd = -1;
    ATL_TRY(enter_folder(scratch, scratch->folder_fd,
                         atl_arena_format(arena, ".scratch-%s", scratch->guest->node), err));
    remove_left_files(scratch->folder_fd);
    ATL_TRY(compute_scratch_create_file(scratch, size_bytes, &fd, err));
    return use_file(scratch, fd, err);
}

static enum atl_code open_folder(struct compute_scratch *scratch, struct atl_error *err)
{
    struct compute_guest_task *guest = scratch->guest;
    if (scratch->path == NULL)
        scratch->path = atl_arena_format(guest->arena, "%s/compute-agent", atl_task_state_dir(guest->task));
    atl_close_ptr(&scratch->folder_fd);
    scratch->folder_fd = open(scratch->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (scratch->folder_fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", scratch->path, strerror(errno));
    return ATL_OK;
}

static enum atl_code open_on_storage(struct compute_scratch *scratch, uint64_t size_bytes,
                                     struct atl_error *err)
{
    ATL_TRY(compute_scratch_alloc(scratch, size_bytes, err));
    if (scratch->is_device)
        ATL_TRY(use_volume(scratch, err));
    else
        ATL_TRY(open_folder(scratch, err));
    return is_on_server(scratch->folder_fd) ? open_on_server(scratch, size_bytes, err) : ATL_OK;
}

enum atl_code compute_scratch_open(struct compute_scratch *scratch, uint64_t data_bytes,
                                   struct atl_error *err)
{
    const uint64_t size_bytes = (data_bytes + data_bytes / 32 + SPARE_BYTES) / MIB * MIB;
    struct atl_error error = {0};
    if (scratch->storage == NULL)
        return open_folder(scratch, err);
    const enum atl_code code = open_on_storage(scratch, size_bytes, scratch->is_chosen ? err : &error);
    if (code == ATL_OK || scratch->is_chosen)
        return code;
    if (code == ATL_E_CANCELLED)
        return atl_fail_as(err, code, NULL, error.text, error.coding);
    compute_scratch_log_root_disk(scratch->guest, scratch->storage, error.text); /* a server may deny root */
    scratch->storage = scratch->path = NULL;
    scratch->is_device = false;
    return open_folder(scratch, err);
}
