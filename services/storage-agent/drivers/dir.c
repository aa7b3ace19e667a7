/* The dir driver: activates storages, reads their usage, and lists and inspects volumes. */
#include "drivers/dir.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "drivers/dir_templates.h"
#include "drivers/mounted.h"
#include "drivers/replica.h"
#include "pure/base/text.h"

constexpr int ENTRIES_MAX = 100000;
constexpr int BASES_MAX = 16;

static enum atl_code check_mountpoint(const struct storage_definition *storage, struct atl_error *err)
{
    struct statx info;
    ATL_CLOSE_AT_EXIT int fd = files_open(storage->mountpoint, O_PATH | O_DIRECTORY);
    if (fd < 0 || statx(fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS, &info) < 0)
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: '%s': %s", storage->id,
                        storage->mountpoint, strerror(errno));
    if ((info.stx_attributes & STATX_ATTR_MOUNT_ROOT) == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: nothing is mounted at '%s'",
                        storage->id, storage->mountpoint);
    return ATL_OK;
}

enum atl_code dir_open_root(const struct storage_definition *storage, int *ret_fd, struct atl_error *err)
{
    if (storage->path == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: it has no usable path",
                        storage->id);
    if (storage_access_of(storage) == STORAGE_MOUNTED && storage_mounted_enter(storage, err) != ATL_OK)
        return ATL_E_STATE;
    if (dir_check_alive(storage, err) != ATL_OK)
        return ATL_E_STATE;
    if (storage->mountpoint != NULL && check_mountpoint(storage, err) != ATL_OK)
        return ATL_E_STATE;
    ATL_TRY(dir_check_noticed_mount(storage, err));
    int fd = files_open(storage->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: cannot open '%s': %s",
                        storage->id, storage->path, strerror(errno));
    *ret_fd = fd;
    return ATL_OK;
}

static int open_beneath(int root, const char *path, int flags)
{
    return files_open_resolved(root, path, flags, 0, RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS);
}

enum atl_code dir_open_folder(int root, const char *folder, bool create, int *ret_fd, struct atl_error *err)
{
    int fd = open_beneath(root, folder, O_RDONLY | O_DIRECTORY);
    if (fd < 0 && errno == ENOENT && create) {
        ATL_CLOSE_AT_EXIT int at = fcntl(root, F_DUPFD_CLOEXEC, 0);
        char part[STORAGE_FILE_MAX];
        for (const char *rest = folder; *rest != '\0' && at >= 0;) {
            size_t length = strcspn(rest, "/");
            (void)snprintf(part, sizeof part, "%.*s", (int)length, rest);
            if (files_mkdirat(at, part, 0755) < 0 && errno != EEXIST)
                return files_fail(err, "cannot create folder", folder);
            int next = open_beneath(at, part, O_RDONLY | O_DIRECTORY);
            storage_close_fd(&at);
            at = next;
            rest += length + (rest[length] == '/' ? 1 : 0);
        }
        fd = ATL_STEAL_FD(at);
    }
    if (fd < 0)
        return files_fail(err, "cannot open folder", folder);
    *ret_fd = fd;
    return ATL_OK;
}

enum atl_code dir_open_parent(const struct storage_definition *storage, const struct storage_volume *volume,
                              bool create, int *ret_fd, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int root = -1;
    const char *folder = storage_volume_folder(storage, volume, &arena);
    if (folder == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "storage '%s' has no folder for '%s'", storage->id,
                        volume->name);
    ATL_TRY(dir_open_root(storage, &root, err));
    return dir_open_folder(root, folder, create, ret_fd, err);
}

/* Creates the folder and its parents, like `mkdir -p`. */
static enum atl_code create_base_folder(const char *path, struct atl_error *err)
{
    char part[STORAGE_PATH_MAX];
    (void)atl_copy(part, sizeof part, path);
    for (char *slash = strchr(part + 1, '/');; slash = strchr(slash + 1, '/')) {
        if (slash != NULL)
            *slash = '\0';
        if (files_mkdirat(AT_FDCWD, part, 0755) < 0 && errno != EEXIST)
            return atl_fail(err, ATL_E_STATE, "path", "cannot create folder '%s': %s", part, strerror(errno));
        if (slash == NULL)
            return ATL_OK;
        *slash = '/';
    }
}

/* A missing folder counts as part of its nearest parent. If the agent may not look, the worker decides. */
static bool is_outside_btrfs(const char *path)
{
    ATL_FREE_AT_EXIT char *copy = atl_strdup(path);
    struct statfs fs;
    for (char *folder = copy; statfs(folder, &fs) != 0; folder = dirname(folder))
        if (errno != ENOENT || strlen(folder) <= 1)
            return false;
    return fs.f_type != BTRFS_SUPER_MAGIC;
}

enum atl_code dir_create_folders(const struct storage_definition *storage, struct atl_error *err)
{
    if (storage_access_of(storage) == STORAGE_SUBVOLUMES && storage->path != NULL &&
        is_outside_btrfs(storage->path))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "storage '%s' is not active: '%s' is not on a btrfs file system", storage->id,
                        storage->path);
    ATL_CLOSE_AT_EXIT int root = -1;
    if (storage->mountpoint != NULL && storage->create_base) /* create no folders below a missing mount */
        ATL_TRY(check_mountpoint(storage, err));
    if (storage->path != NULL && storage->create_base && !files_exists(AT_FDCWD, storage->path))
        ATL_TRY(dir_check_noticed_mount(storage, err) ?: create_base_folder(storage->path, err));
    ATL_TRY(dir_open_root(storage, &root, err));
    dir_notice_mount(storage);
    enum atl_code code = ATL_OK;
    for (uint32_t i = 0; code == ATL_OK && storage->create_subdirs && i < STORAGE_CONTENTS; i++) {
        ATL_CLOSE_AT_EXIT int folder = -1;
        enum storage_content content = i == STORAGE_ROOTDIR ? STORAGE_IMAGES : i;
        if (storage->dirs[content] != NULL && storage_supports_content(storage, i))
            code = dir_open_folder(root, storage->dirs[content], true, &folder, err);
        if (code == ATL_E_LIMIT)
            return ATL_OK; /* a full storage must still list the volumes that could be deleted */
    }
    return code;
}

enum atl_code dir_read_space(const struct storage_definition *storage, struct storage_usage *ret_usage,
                             struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    struct statvfs vfs;
    ATL_TRY(dir_open_root(storage, &root, err));
    dir_prune_templates(storage);
    if (fstatvfs(root, &vfs) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the disk usage of '%s': %s", storage->path,
                        strerror(errno));
    ret_usage->total_bytes = (uint64_t)vfs.f_blocks * vfs.f_frsize;
    ret_usage->used_bytes = (uint64_t)(vfs.f_blocks - vfs.f_bfree) * vfs.f_frsize;
    ret_usage->avail_bytes = (uint64_t)vfs.f_bavail * vfs.f_frsize;
    ret_usage->has_snapshots = ret_usage->has_clones = true;
    if ((vfs.f_flag & ST_RDONLY) != 0 &&
        (storage->contents & (1U << STORAGE_IMAGES | 1U << STORAGE_ROOTDIR)) != 0)
        (void)atl_copy(ret_usage->warnings[0], sizeof ret_usage->warnings[0],
                       "its file system is read-only, so guests cannot write; the kernel's log may show "
                       "errors of the disk");
    return ATL_OK;
}

static enum atl_code inspect_file(int folder, const struct storage_volume *volume,
                                  struct storage_info *ret_info, struct atl_error *err)
{
    struct stat st;
    struct storage_info info = {0};
    if (files_stat(folder, volume->file, &st) < 0 || dir_is_placeholder(folder, volume->file, &st))
        return atl_fail(err, ATL_E_ABSENT, NULL, "volume '%s' does not exist", volume->name);
    bool is_folder = volume->format == STORAGE_SUBVOL;
    if (is_folder ? !S_ISDIR(st.st_mode) : !S_ISREG(st.st_mode))
        return atl_fail(err, ATL_E_ABSENT, NULL, "the file type of volume '%s' does not match its name",
                        volume->name);
    info.ctime = st.st_ctim.tv_sec;
    if (!is_folder) {
        info.size_bytes = info.file_bytes = (uint64_t)st.st_size;
        info.used_bytes = (uint64_t)st.st_blocks * 512;
    }
    if (volume->format == STORAGE_QCOW2 || volume->format == STORAGE_VMDK) {
        struct storage_image image = {0};
        ATL_CLOSE_AT_EXIT int fd =
            files_openat(folder, volume->file, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
        if (fd < 0 || storage_read_image(fd, volume->format, &image, NULL) != ATL_OK)
            info.size_bytes = 0; /* list an invalid image with size 0 */
        else
            info.size_bytes = image.size_bytes;
        (void)atl_copy(info.backing, sizeof info.backing, image.backing);
    }
    if (volume->content == STORAGE_BACKUP) {
        dir_read_marks(folder, volume, &info);
        info.ctime = dir_backup_time(volume, st.st_mtim.tv_sec);
    }
    *ret_info = info;
    return ATL_OK;
}

static enum atl_code dir_inspect(const struct storage_definition *storage,
                                 const struct storage_volume *volume, struct storage_info *ret_info,
                                 struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    enum atl_code code = dir_open_parent(storage, volume, false, &folder, err);
    if (code == ATL_E_ABSENT)
        return atl_fail(err, code, NULL, "volume '%s:%s' does not exist", storage->id, volume->name);
    return code != ATL_OK ? code : inspect_file(folder, volume, ret_info, err);
}

static enum atl_code dir_open(const struct storage_definition *storage, const struct storage_volume *volume,
                              int *ret_fd, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    struct stat st;
    enum atl_code code = dir_open_parent(storage, volume, false, &folder, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    ATL_CLOSE_AT_EXIT int fd = -1;
    if (folder >= 0)
        fd = files_openat(folder, volume->file, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    if (folder >= 0 && fd < 0 && errno != ENOENT && errno != ELOOP)
        return files_fail(err, "cannot open", volume->name);
    mode_t requested = volume->format == STORAGE_SUBVOL ? S_IFDIR : S_IFREG;
    if (fd < 0 || fstat(fd, &st) < 0 || (st.st_mode & S_IFMT) != requested ||
        dir_is_placeholder(folder, volume->file, &st))
        return atl_fail(err, ATL_E_ABSENT, NULL, "volume '%s:%s' does not exist", storage->id, volume->name);
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

/* QEMU opens the files that an image names, and libvirt gives them to QEMU's user. */
static enum atl_code dir_prepare(const struct storage_definition *storage,
                                 const struct storage_volume *volume, struct storage_preparation *preparation,
                                 struct atl_error *err)
{
    struct storage_volume link = *volume;
    if (preparation->snapshot != NULL) /* a copy next to the volume */
        preparation->path =
            atl_arena_format(preparation->arena, "%s@%s",
                             storage_volume_path(storage, volume, preparation->arena), preparation->snapshot);
    for (int depth = 0; depth < BASES_MAX; depth++) {
        struct storage_image image = {0};
        ATL_CLOSE_AT_EXIT int fd = -1;
        if (link.format != STORAGE_QCOW2 && link.format != STORAGE_VMDK)
            return ATL_OK;
        if (link.content != STORAGE_IMAGES)
            return atl_fail(err, ATL_E_INVALID, NULL,
                            "'%s:%s' cannot be attached; import it with STORAGE:0,import-from=VOLUME",
                            storage->id, volume->name);
        struct atl_error cause = {0};
        ATL_TRY(dir_open(storage, &link, &fd, err));
        if (storage_read_image(fd, link.format, &image, &cause) != ATL_OK)
            return atl_fail(err, cause.code, NULL, "'%s:%s': %s", storage->id, link.name, cause.text);
        if (!image.has_external_files)
            return ATL_OK;
        if (!atl_text_begins(image.backing, "../") ||
            storage_volume_parse_name(image.backing + 3, NULL, &link, NULL) != ATL_OK || !link.base)
            break;
    }
    return atl_fail(err, ATL_E_INVALID, NULL,
                    "'%s:%s' depends on a file that is not a base volume; flatten it with qemu-img convert",
                    storage->id, volume->name);
}

void dir_protect_folder(int folder, bool adds_subvol)
{
    struct stat st;
    DIR *stream = adds_subvol ? NULL : files_stream(folder);
    const struct dirent *entry = NULL;
    bool has_subvol = adds_subvol;
    while (stream != NULL && !has_subvol && (entry = readdir(stream)) != NULL)
        has_subvol = strstr(entry->d_name, ".subvol") != NULL;
    if (stream != NULL)
        (void)closedir(stream);
    if (fstat(folder, &st) < 0 || has_subvol == ((st.st_mode & 077) == 0))
        return;
    (void)files_fchmod(folder, has_subvol ? 0700 : 0755); /* some file systems have no modes */
}

struct list_op {
    const struct storage_definition *storage;
    storage_list_fn *fn;
    void *user;
    size_t seen;
    bool full;
    bool end;
};

static void list_folder(struct list_op *list_op, int folder, enum storage_content content, uint32_t vmid)
{
    DIR *stream = files_stream(folder);
    const struct dirent *entry = NULL;
    while (stream != NULL && !list_op->end && (entry = readdir(stream)) != NULL) {
        struct storage_volume volume;
        struct storage_info info;
        if (!storage_volume_of_file(content, vmid, entry->d_name, &volume))
            continue;
        (void)atl_copy(volume.storage, sizeof volume.storage, list_op->storage->id);
        if (inspect_file(folder, &volume, &info, NULL) != ATL_OK)
            continue;
        list_op->full = ++list_op->seen > ENTRIES_MAX;
        list_op->end = list_op->full || !list_op->fn(&volume, &info, list_op->user);
    }
    if (stream != NULL)
        (void)closedir(stream);
}

static void list_images(struct list_op *list_op, int images, uint32_t vmid)
{
    DIR *stream = files_stream(images);
    const struct dirent *entry = NULL;
    while (stream != NULL && !list_op->end && (entry = readdir(stream)) != NULL) {
        unsigned int owner = 0;
        int used = 0;
        if (sscanf(entry->d_name, "%9u%n", &owner, &used) != 1 || entry->d_name[used] != '\0' ||
            entry->d_name[0] == '0' || (vmid != 0 && owner != vmid))
            continue;
        ATL_CLOSE_AT_EXIT int folder = -1;
        if (dir_open_folder(images, entry->d_name, false, &folder, NULL) == ATL_OK)
            list_folder(list_op, folder, STORAGE_IMAGES, owner);
    }
    if (stream != NULL)
        (void)closedir(stream);
}

static enum atl_code dir_list(const struct storage_definition *storage, enum storage_content content,
                              uint32_t vmid, storage_list_fn *fn, void *user, struct atl_error *err)
{
    static const enum storage_content kinds[] = {STORAGE_IMAGES, STORAGE_VZTMPL,   STORAGE_ISO,
                                                 STORAGE_BACKUP, STORAGE_SNIPPETS, STORAGE_IMPORT};
    struct list_op list_op = {.storage = storage, .fn = fn, .user = user};
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_TRY(dir_open_root(storage, &root, err));
    for (size_t i = 0; i < ATL_COUNT(kinds) && !list_op.end; i++) {
        enum storage_content kind = kinds[i];
        bool requested = content == STORAGE_CONTENTS || content == kind ||
                         (content == STORAGE_ROOTDIR && kind == STORAGE_IMAGES);
        bool held = storage_supports_content(storage, kind) ||
                    (kind == STORAGE_IMAGES && storage_supports_content(storage, STORAGE_ROOTDIR));
        ATL_CLOSE_AT_EXIT int folder = -1;
        if (!requested || !held || dir_open_folder(root, storage->dirs[kind], false, &folder, NULL) != ATL_OK)
            continue;
        if (kind == STORAGE_IMAGES)
            list_images(&list_op, folder, vmid);
        else
            list_folder(&list_op, folder, kind, 0);
    }
    if (list_op.full)
        return atl_fail(err, ATL_E_LIMIT, NULL, "storage '%s' holds more than %d volumes", storage->id,
                        ENTRIES_MAX);
    return ATL_OK;
}

const struct storage_driver storage_driver_dir = {
    .replicas = &storage_replica_driver_dir,
    .activate = dir_activate,
    .read_usage = dir_read_usage,
    .list = dir_list,
    .inspect = dir_inspect,
    .open = dir_open,
    .alloc = dir_alloc,
    .reserve = dir_reserve,
    .fill = dir_fill,
    .flatten = dir_flatten,
    .receive = dir_receive,
    .resume = dir_resume,
    .begin_download = dir_begin_download,
    .sweep_downloads = dir_sweep_downloads,
    .commit = dir_commit,
    .discard = dir_discard,
    .remove = dir_remove,
    .grow = dir_grow,
    .locate = dir_locate,
    .prepare = dir_prepare,
    .snapshot = dir_snapshot,
    .roll_back = dir_roll_back,
    .find_snapshot = dir_find_snapshot,
    .delete_snapshot = dir_delete_snapshot,
    .adopt_snapshot = dir_adopt_snapshot,
    .make_base = dir_make_base,
    .link = dir_link,
    .find_name = dir_find_name,
    .rename = dir_rename,
    .open_source = dir_open_source,
    .check_copy = dir_check_copy,
    .mark = dir_mark,
    .plan_backup = dir_plan_backup,
    .place_backup = dir_place_backup,
    .write_log = dir_write_log,
    .sweep = dir_sweep,
    .tidy = dir_tidy,
};
