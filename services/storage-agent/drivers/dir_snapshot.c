/*
 * The dir driver: snapshots. A qcow2 image holds its snapshots. The snapshot of a raw image or a folder is a
 * copy next to it, FILE@NAME, which is called FILE@NAME.draft until it is complete.
 */
#include "drivers/dir.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "drivers/bin.h"
#include "pure/base/foreign.h"
#include "tools/run.h"

constexpr int COPY_NAME_MAX = STORAGE_FILE_MAX + 64;
constexpr int CLOCK_MARGIN_S = 2;
constexpr int INTERNAL_SNAPSHOT_BYTES = 4 << 20;

struct copy_names {
    char whole[COPY_NAME_MAX];
    char draft[COPY_NAME_MAX];
    char stamp[COPY_NAME_MAX]; /* exists once the draft is complete; its mtime is the start of the draft */
};

static struct copy_names names_of(const struct storage_volume *volume, const char *name)
{
    struct copy_names names;
    (void)snprintf(names.whole, sizeof names.whole, "%s@%.40s", volume->file, name);
    (void)snprintf(names.draft, sizeof names.draft, "%s@%.40s.draft", volume->file, name);
    (void)snprintf(names.stamp, sizeof names.stamp, "%s@%.40s.stamp", volume->file, name);
    return names;
}

static int open_entry(int folder, const char *name, const struct storage_volume *volume, int access)
{
    int flags = volume->format == STORAGE_SUBVOL ? O_RDONLY | O_DIRECTORY : access | O_NONBLOCK;
    return files_openat(folder, name, flags | O_NOFOLLOW | O_CLOEXEC, 0640);
}

static enum atl_code remove_entry(int folder, const char *name, struct atl_error *err)
{
    if (files_unlinkat(folder, name, 0) == 0 || errno == ENOENT)
        return ATL_OK;
    return errno == EISDIR ? files_remove_tree(folder, name, err) : files_fail(err, "cannot remove", name);
}

static enum atl_code remove_draft(int folder, const struct copy_names *names, struct atl_error *err)
{
    ATL_TRY(remove_entry(folder, names->stamp, err));
    return remove_entry(folder, names->draft, err);
}

static enum atl_code sync_entry(int fd, const struct storage_volume *volume, struct atl_error *err)
{
    int result = volume->format == STORAGE_SUBVOL ? syncfs(fd) : fsync(fd);
    return result < 0 ? files_fail(err, "cannot write", volume->name) : ATL_OK;
}

enum atl_code dir_check_space(const struct storage_definition *storage, uint64_t bytes, struct atl_error *err)
{
    struct storage_usage usage = {0};
    ATL_TRY(storage_driver_dir.read_usage(storage, &usage, err));
    storage_bin_make_room(storage, bytes, &usage);
    if (bytes <= usage.avail_bytes)
        return ATL_OK;
    return atl_fail(err, ATL_E_LIMIT, NULL,
                    "not enough space on storage '%s': %" PRIu64 " MiB are needed, %" PRIu64 " MiB are free",
                    storage->id, (bytes >> 20) + 1, usage.avail_bytes >> 20);
}

/* --- inside a qcow2 image --- */

/* Snapshots do not involve the base of a linked clone, so qemu-img does not open it. */
static enum atl_code run_internal(const struct storage_snapshot *snapshot, enum atl_qemu_img_command command,
                                  struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = -1;
    ATL_TRY(storage_driver_dir.open(snapshot->storage, snapshot->volume, &fd, err));
    if (command == ATL_IMG_APPLY_SNAPSHOT)
        ATL_TRY(dir_remove_bitmaps(fd, err));
    const struct atl_qemu_img job = {.command = command, .image = dir_qcow2_alone, .name = snapshot->name};
    return storage_run(
        &(const struct storage_run){.qemu_img = &job, .fds = &fd, .fd_count = 1, .writes_first = true}, err);
}

static enum atl_code delete_internal(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    struct atl_error cause = {0};
    enum atl_code code = run_internal(snapshot, ATL_IMG_DELETE_SNAPSHOT, &cause);
    if (code == ATL_OK || code == ATL_E_ABSENT || atl_foreign_says(cause.text, ATL_QEMU_IMG_LACKS_SNAPSHOT))
        return ATL_OK;
    return atl_fail_as(err, code, NULL, cause.text, cause.coding);
}

static uint64_t read_big_endian(const uint8_t *bytes, size_t size)
{
    uint64_t value = 0;
    for (size_t i = 0; i < size; i++)
        value = value << 8 | bytes[i];
    return value;
}

/* Reads the snapshot table itself, because qemu-img does not open an image that QEMU has locked. */
const char *const *dir_internal_snapshots(int fd, struct atl_arena *arena)
{
    constexpr int COUNT_AT = 60;
    constexpr int ENTRY_SIZE = 40;
    constexpr int SNAPSHOTS_MAX = 65536;
    constexpr int NAME_BYTES_MAX = 255;
    uint8_t bytes[ENTRY_SIZE] = {0};
    const uint64_t count = pread(fd, bytes, 12, COUNT_AT) == 12 ? read_big_endian(bytes, 4) : 0;
    const char **names =
        atl_arena_array(arena, const char *, (count < SNAPSHOTS_MAX ? count : SNAPSHOTS_MAX) + 1);
    uint64_t at = read_big_endian(bytes + 4, 8);
    for (uint64_t i = 0, found = 0; i < count && i < SNAPSHOTS_MAX && at < INT64_MAX / 2; i++) {
        char name[NAME_BYTES_MAX];
        if (pread(fd, bytes, ENTRY_SIZE, (off_t)at) != ENTRY_SIZE)
            break;
        const size_t length = read_big_endian(bytes + 14, 2);
        at +=
            ENTRY_SIZE + read_big_endian(bytes + 36, 4) + read_big_endian(bytes + 12, 2); /* extra data, id */
        if (length <= sizeof name && pread(fd, name, length, (off_t)at) == (ssize_t)length)
            names[found++] = atl_arena_strndup(arena, name, length);
        at = (at + length + 7) & ~UINT64_C(7);
    }
    return names;
}

static bool has_internal(int fd, const char *name)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (const char *const *found = dir_internal_snapshots(fd, &arena); *found != NULL; found++)
        if (strcmp(*found, name) == 0)
            return true;
    return false;
}

static enum atl_code take_internal(const struct storage_snapshot *snapshot, bool draft, struct atl_error *err)
{
    ATL_TRY(dir_check_space(snapshot->storage, INTERNAL_SNAPSHOT_BYTES, err));
    if (draft)
        return ATL_OK;
    ATL_TRY(delete_internal(snapshot, err));
    return run_internal(snapshot, ATL_IMG_CREATE_SNAPSHOT, err);
}

/* --- as a copy --- */

static enum atl_code start_draft(const struct storage_snapshot *snapshot, int folder, int source,
                                 const struct copy_names *names, struct atl_error *err)
{
    enum atl_code code = remove_draft(folder, names, err);
    snapshot->folder_copy->total_bytes = storage_folder_copy_measure(source);
    if (code == ATL_OK && !storage_folder_copy_has_reflinks(source, folder))
        code = dir_check_space(snapshot->storage, snapshot->folder_copy->total_bytes, err);
    if (code != ATL_OK || snapshot->volume->format != STORAGE_SUBVOL)
        return code;
    if (files_mkdirat(folder, names->draft, 0700) < 0)
        return files_fail(err, "cannot create folder", names->draft);
    /* A write through a memory mapping updates the file's times only if the page was clean. */
    return sync_entry(source, snapshot->volume, err);
}

static enum atl_code write_stamp(int folder, const char *name, time_t started_at, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = files_openat(folder, name, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0640);
    return fd < 0 || files_set_mtime(fd, (struct timespec){.tv_sec = started_at}) < 0
               ? files_fail(err, "cannot write", name)
               : ATL_OK;
}

static enum atl_code publish_draft(int folder, const struct copy_names *names, struct atl_error *err)
{
    ATL_TRY(remove_entry(folder, names->stamp, err));
    ATL_TRY(remove_entry(folder, names->whole, err));
    if (files_renameat(folder, names->draft, folder, names->whole) < 0 || fsync(folder) < 0)
        return files_fail(err, "cannot rename the snapshot to", names->whole);
    return ATL_OK;
}

static enum atl_code take_copy(const struct storage_snapshot *snapshot, int folder, bool draft,
                               struct atl_error *err)
{
    const struct copy_names names = names_of(snapshot->volume, snapshot->name);
    const time_t started_at = time(NULL) - CLOCK_MARGIN_S;
    ATL_CLOSE_AT_EXIT int source = -1;
    struct stat stamp;
    ATL_TRY(storage_driver_dir.open(snapshot->storage, snapshot->volume, &source, err));
    if (!draft && files_stat(folder, names.stamp, &stamp) == 0)
        snapshot->folder_copy->copied_at = stamp.st_mtim.tv_sec;
    else
        ATL_TRY(start_draft(snapshot, folder, source, &names, err));
    ATL_CLOSE_AT_EXIT int target = open_entry(folder, names.draft, snapshot->volume, O_RDWR | O_CREAT);
    if (target < 0)
        return files_fail(err, "cannot open", names.draft);
    /* The guest is frozen during the second pass, so that pass does not sync the whole file system. */
    snapshot->folder_copy->syncs =
        snapshot->folder_copy->copied_at != 0 && snapshot->volume->format == STORAGE_SUBVOL;
    ATL_TRY(storage_folder_copy(snapshot->folder_copy, source, target, err));
    if (!snapshot->folder_copy->syncs)
        ATL_TRY(sync_entry(target, snapshot->volume, err));
    return draft ? write_stamp(folder, names.stamp, started_at, err) : publish_draft(folder, &names, err);
}

enum atl_code dir_open_snapshot(const struct storage_definition *storage, const struct storage_volume *volume,
                                const char *name, int *ret_fd, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(dir_open_parent(storage, volume, false, &folder, err));
    const struct copy_names names = names_of(volume, name);
    int fd = open_entry(folder, names.whole, volume, O_RDONLY);
    if (fd < 0)
        return files_fail(err, "cannot open snapshot", names.whole);
    *ret_fd = fd;
    return ATL_OK;
}

/* --- driver functions --- */

enum atl_code dir_snapshot(const struct storage_snapshot *snapshot, bool draft, struct atl_error *err)
{
    if (snapshot->volume->format == STORAGE_QCOW2)
        return take_internal(snapshot, draft, err);
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(dir_open_parent(snapshot->storage, snapshot->volume, false, &folder, err));
    enum atl_code code = take_copy(snapshot, folder, draft, err);
    const struct copy_names names = names_of(snapshot->volume, snapshot->name);
    if (code != ATL_OK)
        (void)remove_draft(folder, &names, NULL); /* the removal of the snapshot retries */
    return code;
}

enum atl_code dir_roll_back(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    if (snapshot->volume->format == STORAGE_QCOW2)
        return run_internal(snapshot, ATL_IMG_APPLY_SNAPSHOT, err);
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_CLOSE_AT_EXIT int source = -1;
    ATL_TRY(dir_open_snapshot(snapshot->storage, snapshot->volume, snapshot->name, &source, err));
    ATL_TRY(dir_open_parent(snapshot->storage, snapshot->volume, false, &folder, err));
    ATL_CLOSE_AT_EXIT int target = open_entry(folder, snapshot->volume->file, snapshot->volume, O_RDWR);
    if (target < 0)
        return files_fail(err, "cannot open", snapshot->volume->name);
    snapshot->folder_copy->total_bytes = storage_folder_copy_measure(source);
    ATL_TRY(storage_folder_copy(snapshot->folder_copy, source, target, err));
    return sync_entry(target, snapshot->volume, err);
}

enum atl_code dir_find_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    const struct storage_volume *volume = snapshot->volume;
    const bool is_internal = volume->format == STORAGE_QCOW2;
    ATL_CLOSE_AT_EXIT int fd = -1;
    enum atl_code code = is_internal ? storage_driver_dir.open(snapshot->storage, volume, &fd, err)
                                     : dir_open_snapshot(snapshot->storage, volume, snapshot->name, &fd, err);
    if (code == ATL_E_ABSENT || (code == ATL_OK && is_internal && !has_internal(fd, snapshot->name)))
        return atl_fail(err, ATL_E_ABSENT, NULL, "the volume has no data of snapshot '%s'", snapshot->name);
    return code;
}

enum atl_code dir_delete_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    if (snapshot->volume->format == STORAGE_QCOW2)
        return delete_internal(snapshot, err);
    const struct copy_names names = names_of(snapshot->volume, snapshot->name);
    ATL_CLOSE_AT_EXIT int folder = -1;
    enum atl_code code = dir_open_parent(snapshot->storage, snapshot->volume, false, &folder, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    ATL_TRY(remove_draft(folder, &names, err));
    return remove_entry(folder, names.whole, err);
}

enum atl_code dir_adopt_snapshot(const struct storage_snapshot *snapshot, const struct storage_slot *slot,
                                 struct atl_error *err)
{
    const struct copy_names names = names_of(snapshot->volume, snapshot->name);
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_CLOSE_AT_EXIT int volume = -1; /* a copy without its volume would never be removed */
    ATL_TRY(storage_driver_dir.open(snapshot->storage, snapshot->volume, &volume, err));
    ATL_TRY(dir_open_parent(snapshot->storage, snapshot->volume, false, &folder, err));
    ATL_TRY(sync_entry(slot->fd, snapshot->volume, err));
    ATL_TRY(remove_entry(folder, names.whole, err));
    if (files_renameat(folder, slot->temporary, folder, names.whole) < 0 || fsync(folder) < 0)
        return files_fail(err, "cannot rename the snapshot to", names.whole);
    return ATL_OK;
}

static bool find_copy(int folder, const struct storage_volume *volume, char ret_name[NAME_MAX + 1])
{
    size_t length = strlen(volume->file);
    DIR *stream = files_stream(folder);
    bool found = false;
    if (stream == NULL)
        return false;
    for (const struct dirent *entry; !found && (entry = readdir(stream)) != NULL;) {
        found = strncmp(entry->d_name, volume->file, length) == 0 && entry->d_name[length] == '@';
        (void)atl_copy(ret_name, NAME_MAX + 1, entry->d_name);
    }
    (void)closedir(stream);
    return found;
}

bool dir_has_snapshot_copies(int folder, const struct storage_volume *volume)
{
    char name[NAME_MAX + 1];
    return find_copy(folder, volume, name);
}

enum atl_code dir_remove_snapshot_copies(int folder, const struct storage_volume *volume,
                                         struct atl_error *err)
{
    char name[NAME_MAX + 1];
    while (volume->vmid != 0 && find_copy(folder, volume, name))
        ATL_TRY(remove_entry(folder, name, err));
    return ATL_OK;
}
