/* The dir driver: creates and grows volumes. */
#include "drivers/dir.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "drivers/bin.h"
#include "io/lock.h"
#include "pure/base/text.h"
#include "tools/run.h"

#define PLACEHOLDER_HEAD "Atoll is writing this volume in "

constexpr int NAME_TRIES = 100;
constexpr int PLACEHOLDER_MAX = 256;
static const atl_ns tool_timeout = 50 * ATL_SECOND;

bool dir_temporary_ours(const char *name)
{
    char prefix[STORAGE_ID_MAX + 16];
    int length = snprintf(prefix, sizeof prefix, ".atoll-%s-", storage_process_node());
    return strncmp(name, prefix, (size_t)length) == 0 && strchr(name + length, '-') == NULL;
}

int dir_rename_new(int from_folder, const char *from, int to_folder, const char *to)
{
    int result = files_renameat2(from_folder, from, to_folder, to, RENAME_NOREPLACE);
    if (result == 0 || errno != EINVAL) /* NFS and FUSE lack the flag */
        return result;
    if (!files_exists(to_folder, to))
        return files_renameat(from_folder, from, to_folder, to);
    errno = EEXIST;
    return -1;
}

enum atl_code dir_find_disk(int folder, const struct storage_plan *plan, uint32_t from, uint32_t *ret_disk,
                            struct atl_error *err)
{
    struct storage_disks disks = {0};
    DIR *stream = files_stream(folder);
    if (stream == NULL)
        return files_fail(err, "cannot read folder of", plan->volume.storage);
    const struct dirent *entry = NULL;
    while ((entry = readdir(stream)) != NULL)
        storage_disks_mark_used(&disks, plan->volume.vmid, entry->d_name);
    (void)closedir(stream);
    return storage_disks_next(&disks, from, ret_disk, err);
}

/*
 * Reserves the planned name or the next free name. create_placeholder() is atomic and fails with EEXIST if
 * the name is in use, so only one caller can succeed.
 */
struct reserve_op {
    int folder;
    const char *temporary; /* NULL: create a folder */
};

bool dir_read_placeholder(int folder, const char *name, char *ret_temporary, size_t size)
{
    char text[PLACEHOLDER_MAX] = "";
    struct stat st;
    if (files_readlinkat(folder, name, text, sizeof text - 1) > 0)
        return atl_copy(ret_temporary, size, text);
    if (files_stat(folder, name, &st) < 0 || !S_ISREG(st.st_mode) || st.st_size >= PLACEHOLDER_MAX)
        return false;
    ATL_CLOSE_AT_EXIT int fd = files_openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    return fd >= 0 && read(fd, text, sizeof text - 1) > 0 && atl_text_begins(text, PLACEHOLDER_HEAD) &&
           atl_copy(ret_temporary, size, text + strlen(PLACEHOLDER_HEAD));
}

bool dir_is_placeholder(int folder, const char *name, const struct stat *st)
{
    char temporary[PLACEHOLDER_MAX];
    return S_ISLNK(st->st_mode) || (S_ISREG(st->st_mode) && st->st_size < PLACEHOLDER_MAX &&
                                    dir_read_placeholder(folder, name, temporary, sizeof temporary));
}

static int create_placeholder_file(const struct reserve_op *reserve_op, const char *file)
{
    ATL_CLOSE_AT_EXIT int fd = files_openat(
        reserve_op->folder, file, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, DIR_VOLUME_MODE);
    if (fd < 0)
        return -1;
    if (dprintf(fd, PLACEHOLDER_HEAD "%s", reserve_op->temporary) > 0)
        return 0;
    const int reason = errno;
    (void)files_unlinkat(reserve_op->folder, file, 0);
    errno = reason;
    return -1;
}

/* Linux 6.12 tries to make a link there. An older Samba answers with EIO, and may keep an empty file. */
static bool is_on_smb(int folder)
{
    struct statfs fs;
    return fstatfs(folder, &fs) == 0 && (fs.f_type == SMB2_SUPER_MAGIC || fs.f_type == CIFS_SUPER_MAGIC);
}

static int create_placeholder(const struct reserve_op *reserve_op, const char *file)
{
    if (reserve_op->temporary == NULL)
        return files_mkdirat(reserve_op->folder, file, 0755);
    struct stat st;
    if (files_stat(reserve_op->folder, file, &st) == 0) {
        errno = EEXIST;
        return -1;
    }
    if (is_on_smb(reserve_op->folder))
        return create_placeholder_file(reserve_op, file);
    if (files_symlinkat(reserve_op->temporary, reserve_op->folder, file) == 0)
        return 0;
    /* exFAT has no links */
    return errno == ENOSYS || errno == EPERM || errno == EOPNOTSUPP
               ? create_placeholder_file(reserve_op, file)
               : -1;
}

static enum atl_code reserve_name(const struct reserve_op *reserve_op, const struct storage_plan *requested,
                                  struct storage_volume *ret_volume, struct atl_error *err)
{
    uint32_t disk = 0;
    if (requested->volume.content == STORAGE_IMAGES || requested->volume.content == STORAGE_ROOTDIR)
        dir_protect_folder(reserve_op->folder, requested->volume.format == STORAGE_SUBVOL);
    for (int i = 0; i < NAME_TRIES; i++) {
        struct storage_plan plan = *requested;
        if (plan.next_free) {
            ATL_TRY(dir_find_disk(reserve_op->folder, &plan, disk, &disk, err));
            storage_plan_name(&plan, disk);
        }
        if (create_placeholder(reserve_op, plan.volume.file) == 0) {
            *ret_volume = plan.volume;
            return ATL_OK;
        }
        if (errno != EEXIST)
            return files_fail(err, "cannot create volume", plan.volume.name);
        if (!plan.next_free)
            return atl_fail(err, ATL_E_EXISTS, "filename", "volume '%s:%s' already exists",
                            plan.volume.storage, plan.volume.name);
        disk++;
    }
    return atl_fail(err, ATL_E_CONFLICT, NULL,
                    "cannot reserve a volume name: too many concurrent allocations, try again");
}

/* The file, or the folder, that becomes the volume. */
static int create_temporary(int folder, const struct storage_slot *slot)
{
    if (slot->volume.format != STORAGE_SUBVOL)
        return files_openat(folder, slot->temporary, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC,
                            DIR_VOLUME_MODE);
    if (files_mkdirat(folder, slot->temporary, 0755) < 0)
        return -1;
    return files_openat(folder, slot->temporary, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
}

enum atl_code dir_reserve(const struct storage_definition *storage, const struct storage_plan *plan,
                          struct storage_slot *ret_slot, struct atl_error *err)
{
    struct storage_slot slot = {.fd = -1};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(dir_open_parent(storage, &plan->volume, true, &folder, err));
    files_temporary_name(slot.temporary, sizeof slot.temporary);
    struct reserve_op reserve_op = {.folder = folder, .temporary = slot.temporary};
    ATL_TRY(reserve_name(&reserve_op, plan, &slot.volume, err));
    slot.reserved = true;
    (void)atl_copy(slot.folder, sizeof slot.folder, storage_volume_folder(storage, &slot.volume, &arena));
    slot.fd = create_temporary(folder, &slot);
    enum atl_code code = ATL_OK;
    if (slot.fd < 0) {
        code = files_fail(err, "cannot create volume", slot.volume.name);
        (void)files_unlinkat(folder, slot.volume.file, 0);
        return code;
    }
    *ret_slot = slot;
    return ATL_OK;
}

enum atl_code dir_begin_successor(const struct storage_definition *storage,
                                  const struct storage_volume *volume, struct storage_slot *ret_slot,
                                  struct atl_error *err)
{
    struct storage_slot slot = {.volume = *volume};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(dir_open_parent(storage, volume, false, &folder, err));
    files_temporary_name(slot.temporary, sizeof slot.temporary);
    (void)atl_copy(slot.folder, sizeof slot.folder, storage_volume_folder(storage, volume, &arena));
    slot.fd = create_temporary(folder, &slot);
    if (slot.fd < 0)
        return files_fail(err, "cannot create a file next to", volume->name);
    *ret_slot = slot;
    return ATL_OK;
}

enum atl_code dir_receive(const struct storage_definition *storage, struct storage_slot *ret_slot,
                          struct atl_error *err)
{
    struct storage_slot slot = {.fd = -1, .folder = "."};
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_TRY(dir_open_root(storage, &root, err));
    files_temporary_name(slot.temporary, sizeof slot.temporary);
    slot.fd = files_openat(root, slot.temporary, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (slot.fd < 0)
        return files_fail(err, "cannot create a file in", storage->path);
    *ret_slot = slot;
    return ATL_OK;
}

enum atl_code dir_resume(const struct storage_definition *storage, struct storage_slot *slot,
                         struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(dir_open_root(storage, &root, err));
    ATL_TRY(dir_open_folder(root, slot->folder, false, &folder, err));
    slot->fd = files_openat(folder, slot->temporary, O_RDWR | O_NOFOLLOW | O_CLOEXEC, 0);
    if (slot->fd < 0 || !atl_lock_try(slot->fd, ATL_LOCK_EXCLUSIVE))
        return atl_fail(err, ATL_E_ABSENT, NULL, "the uploaded file is missing, upload it again");
    return ATL_OK;
}

static void slot_close(struct storage_slot *slot)
{
    storage_close_fd(&slot->fd);
    slot->temporary[0] = '\0';
    slot->reserved = false;
}

/* True if the volume's name links to this slot. Only then may the link be removed. */
static bool holds_name(int folder, const struct storage_slot *slot)
{
    char target[sizeof slot->temporary];
    return slot->reserved && dir_read_placeholder(folder, slot->volume.file, target, sizeof target) &&
           strcmp(target, slot->temporary) == 0;
}

/*
 * A folder cannot replace a link atomically, so the name is briefly free. If another caller claims it in that
 * moment, the commit fails and does not overwrite it.
 */
static enum atl_code commit_folder(int folder, struct storage_slot *slot, struct atl_error *err)
{
    if (holds_name(folder, slot) && files_unlinkat(folder, slot->volume.file, 0) < 0)
        return files_fail(err, "cannot rename the new volume to", slot->volume.name);
    if (dir_rename_new(folder, slot->temporary, folder, slot->volume.file) < 0)
        return files_fail(err, "cannot rename the new volume to", slot->volume.name);
    (void)fsync(folder); /* a name lost in a power failure is noticed and created again */
    slot_close(slot);
    return ATL_OK;
}

enum atl_code dir_commit(const struct storage_definition *storage, struct storage_slot *slot,
                         struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_CLOSE_AT_EXIT int from = -1;
    ATL_CLOSE_AT_EXIT int folder = -1;
    /* This comes first, because a share that is busy writing may seem to hang. */
    if ((slot->volume.format == STORAGE_SUBVOL ? syncfs(slot->fd) : fsync(slot->fd)) < 0)
        return files_fail(err, "cannot write", slot->volume.name);
    ATL_TRY(dir_open_root(storage, &root, err));
    ATL_TRY(dir_open_folder(root, slot->folder, false, &from, err));
    ATL_TRY(dir_open_parent(storage, &slot->volume, true, &folder, err));
    if (slot->volume.format == STORAGE_SUBVOL)
        return commit_folder(folder, slot, err);
    /* ISO images and templates are world-readable; guest disks are not. */
    mode_t mode = slot->volume.content == STORAGE_IMAGES ? DIR_VOLUME_MODE : 0644;
    bool keeps_mode = slot->volume.content == STORAGE_SNIPPETS; /* it may be a hook script */
    if ((!keeps_mode && files_fchmod(slot->fd, mode) < 0) || fsync(slot->fd) < 0)
        return files_fail(err, "cannot write", slot->volume.name);
    if (files_renameat(from, slot->temporary, folder, slot->volume.file) < 0)
        return files_fail(err, "cannot rename the new volume to", slot->volume.name);
    (void)fsync(folder); /* a name lost in a power failure is noticed and created again */
    slot_close(slot);
    return ATL_OK;
}

void dir_discard(const struct storage_definition *storage, struct storage_slot *slot)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_CLOSE_AT_EXIT int folder = -1;
    if (slot->temporary[0] != '\0' && dir_open_root(storage, &root, NULL) == ATL_OK &&
        dir_open_folder(root, slot->folder, false, &folder, NULL) == ATL_OK) {
        if (holds_name(folder, slot))
            (void)files_unlinkat(folder, slot->volume.file, 0);
        if (slot->volume.format == STORAGE_SUBVOL && slot->reserved)
            (void)files_remove_tree(folder, slot->temporary, NULL); /* the next start retries */
        else
            (void)files_unlinkat(folder, slot->temporary, 0);
    }
    slot_close(slot);
}

static const char *preallocation_text(enum storage_preallocation preallocation)
{
    static const char *const texts[] = {"off", "metadata", "falloc", "full"};
    return texts[preallocation];
}

static enum atl_code run_qemu_img(const struct atl_qemu_img *job, int fd,
                                  const struct storage_folder_copy *control, struct atl_error *err)
{
    const struct storage_run run = {.qemu_img = job,
                                    .fds = &fd,
                                    .fd_count = 1,
                                    .timeout = control == NULL ? tool_timeout : 0,
                                    .cancel = control != NULL ? control->cancel : NULL};
    return storage_run(&run, err);
}

/* qemu-img reports no progress, so the image grows in steps. A raw file without preallocation needs no tool.
 */
static enum atl_code write_image(const struct storage_definition *storage, const struct storage_slot *slot,
                                 uint64_t size, const struct storage_folder_copy *control,
                                 struct atl_error *err)
{
    const enum storage_format format = slot->volume.format;
    if (format == STORAGE_RAW && storage->preallocation <= STORAGE_PREALLOCATE_METADATA)
        return ftruncate(slot->fd, (off_t)size) < 0
                   ? files_fail(err, "cannot set the size of the volume in", storage->path)
                   : ATL_OK;

    struct storage_usage usage = {0};
    if (storage->preallocation > STORAGE_PREALLOCATE_METADATA &&
        dir_read_usage(storage, &usage, NULL) == ATL_OK)
        storage_bin_make_room(storage, size, &usage);
    const char *mode = format != STORAGE_VMDK ? preallocation_text(storage->preallocation) : NULL;
    const uint64_t step = control != NULL ? storage_plan_step(storage, format, size) : size;
    enum atl_code code = ATL_OK;
    for (uint64_t done = 0; code == ATL_OK && done < size;) {
        const enum atl_qemu_img_command command = done == 0 ? ATL_IMG_CREATE : ATL_IMG_RESIZE;
        done = size - done > step ? done + step : size;
        const struct atl_qemu_img job = {.command = command,
                                         .image = "/proc/self/fd/3",
                                         .format = storage_format_to_text(format),
                                         .size_bytes = done,
                                         .preallocation = mode};
        code = run_qemu_img(&job, slot->fd, control, err);
        if (control != NULL)
            atomic_store(control->progress, (unsigned int)((double)done / (double)size * 10000));
    }
    return code;
}

enum atl_code dir_fill(const struct storage_definition *storage, const struct storage_slot *slot,
                       uint64_t size_bytes, const struct storage_fs_options *fs,
                       const struct storage_folder_copy *control, struct atl_error *err)
{
    ATL_TRY(write_image(storage, slot, size_bytes, control, err));
    if (fs == NULL || fs->filesystem == NULL)
        return ATL_OK;
    return storage_make_file_system(slot->fd, fs, true, control, err);
}

enum atl_code dir_alloc(const struct storage_definition *storage, const struct storage_plan *plan,
                        const struct storage_fs_options *fs, struct storage_volume *ret_volume,
                        struct atl_error *err)
{
    struct storage_slot slot = {.fd = -1};
    if (plan->volume.format == STORAGE_SUBVOL) {
        ATL_CLOSE_AT_EXIT int folder = -1;
        ATL_TRY(dir_open_parent(storage, &plan->volume, true, &folder, err));
        struct reserve_op reserve_op = {.folder = folder};
        return reserve_name(&reserve_op, plan, ret_volume, err);
    }
    ATL_TRY(dir_reserve(storage, plan, &slot, err));
    enum atl_code code = dir_fill(storage, &slot, plan->size_bytes, fs, NULL, err);
    struct storage_volume volume = slot.volume;
    if (code == ATL_OK)
        code = dir_commit(storage, &slot, err);
    if (code != ATL_OK) {
        dir_discard(storage, &slot);
        return code;
    }
    *ret_volume = volume;
    return ATL_OK;
}

static enum atl_code grow_file(int fd, const struct storage_volume *volume, uint64_t size,
                               struct atl_error *err)
{
    if (volume->format == STORAGE_RAW) {
        if (ftruncate(fd, (off_t)size) < 0)
            return files_fail(err, "cannot grow", volume->name);
        return fsync(fd) < 0 ? files_fail(err, "cannot grow", volume->name) : ATL_OK;
    }
    ATL_TRY(dir_remove_bitmaps(fd, err));
    const struct atl_qemu_img job = {.command = ATL_IMG_RESIZE, .image = dir_qcow2_alone, .size_bytes = size};
    struct storage_run run = {.qemu_img = &job, .fds = &fd, .fd_count = 1, .timeout = tool_timeout};
    return storage_run(&run, err);
}

enum atl_code dir_grow(const struct storage_definition *storage, const struct storage_volume *volume,
                       uint64_t size_bytes, uint64_t *ret_size, struct atl_error *err)
{
    struct storage_info info;
    if (volume->format != STORAGE_RAW && volume->format != STORAGE_QCOW2)
        return atl_fail(err, ATL_E_INVALID, "size", "a volume of format '%s' cannot be grown",
                        storage_format_to_text(volume->format));
    ATL_TRY(storage_driver_dir.inspect(storage, volume, &info, err));
    uint64_t size = storage_size_round(size_bytes);
    if (size > STORAGE_SIZE_MAX)
        return atl_fail(err, ATL_E_INVALID, "size", "%" PRIu64 " bytes exceed the maximum volume size",
                        size_bytes);
    if (size < info.size_bytes)
        return atl_fail(err, ATL_E_INVALID, "size",
                        "shrinking disks is not supported: '%s' has %" PRIu64 " bytes", volume->name,
                        info.size_bytes);
    *ret_size = size;
    if (size == info.size_bytes)
        return ATL_OK;
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(dir_open_parent(storage, volume, false, &folder, err));
    ATL_CLOSE_AT_EXIT int fd =
        files_openat(folder, volume->file, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    if (fd < 0)
        return files_fail(err, "cannot open", volume->name);
    return grow_file(fd, volume, size, err);
}
