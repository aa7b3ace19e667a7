/* The type btrfs: its raw images and folders, which are subvolumes (core/subvolume.h). A clone does not need
 * its base. */
#include "drivers/btrfs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "core/request.h"
#include "core/subvolume.h"
#include "io/fs.h"
#include "io/quota.h"
#include "io/wait.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

#define IMAGE "disk.raw"
constexpr atl_ns CHANGE_TIMEOUT = 10 * ATL_MINUTE; /* a snapshot first writes the cached data */
constexpr atl_ns BUSY_TIMEOUT = 10 * ATL_SECOND;

/* A volume and the folder of its guest. */
struct place {
    struct worker_call *call;
    struct worker_subvolume volume;
    const char *path; /* of the folder */
    int folder;
    int fd; /* the subvolume, or -1 if it is missing */
};

static void place_done(struct place *place)
{
    atl_close_ptr(&place->fd);
    atl_close_ptr(&place->folder);
}
#define PLACE_AT_EXIT ATL_CLEANUP(place_done)
#define NO_PLACE      ((struct place){.folder = -1, .fd = -1})

static enum atl_code fail_change(const char *verb, const char *name, struct atl_error *err)
{
    const int error = errno;
    enum atl_code code = ATL_E_IO;
    if (error == ENOENT)
        return atl_fail(err, ATL_E_ABSENT, NULL, "'%s' does not exist", name);
    if (error == ENOSPC || error == EDQUOT)
        code = ATL_E_LIMIT;
    else if (error == EEXIST)
        code = ATL_E_EXISTS;
    else if (error == EBUSY)
        code = ATL_E_CONFLICT;
    return atl_fail(err, code, NULL, "cannot %s '%s': %s", verb, name, strerror(error));
}

static enum atl_code open_root(struct worker_call *call, int *ret_fd, struct statfs *ret_fs,
                               struct atl_error *err)
{
    const char *path = call->settings->path;
    if (worker_require(path, "path", err) != ATL_OK)
        return ATL_E_INVALID;
    *ret_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*ret_fd < 0 || fstatfs(*ret_fd, ret_fs) != 0)
        return atl_fail(err, ATL_E_IO, "path", "cannot open '%s': %s", path, strerror(errno));
    if (ret_fs->f_type != BTRFS_SUPER_MAGIC)
        return atl_fail(err, ATL_E_IO, "path", "'%s' is not on a btrfs file system", path);
    return ATL_OK;
}

static int open_folder(int parent, const char *name, bool creates)
{
    if (creates)
        (void)mkdirat(parent, name, 0755); /* open() reports a failure */
    return openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* Returns the names in a folder, NULL-terminated. */
static char **read_entries(const struct worker_call *call, int folder)
{
    const int fd = open_folder(folder, ".", false);
    DIR *stream = fd >= 0 ? fdopendir(fd) : NULL;
    char **names = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (const struct dirent *entry = NULL; stream != NULL && (entry = readdir(stream)) != NULL;) {
        if (entry->d_name[0] == '.')
            continue;
        ATL_APPEND(call->arena, names, count, &capacity, atl_arena_strdup(call->arena, entry->d_name));
    }
    if (stream != NULL)
        (void)closedir(stream);
    names = atl_arena_grow(call->arena, names, count, &capacity, sizeof *names);
    names[count] = NULL;
    return names;
}

/* Other users must not reach a container's files, but QEMU must reach a disk. */
static bool set_mode(const struct place *place)
{
    bool is_private = place->volume.is_folder;
    for (char **name = read_entries(place->call, place->folder); *name != NULL; name++)
        is_private = is_private || strstr(*name, ".subvol") != NULL;
    return fchmod(place->folder, is_private ? 0700 : 0755) == 0;
}

/* Unless it `creates` the folder, the volume must exist. */
static enum atl_code open_place(struct worker_call *call, const char *volume, bool creates,
                                struct place *place, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    const enum atl_code code = open_root(call, &root, &(struct statfs){0}, err);
    place->call = call;
    place->volume = worker_subvolume_of(volume, call->arena);
    if (code != ATL_OK)
        return code;
    if (place->volume.vmid == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the name '%s' has no guest id", volume);
    const char *owner = atl_arena_format(call->arena, "%" PRIu32, place->volume.vmid);
    ATL_CLOSE_AT_EXIT int images = open_folder(root, "images", creates);
    place->path = atl_arena_format(call->arena, "%s/images/%s", call->settings->path, owner);
    place->folder = images >= 0 ? open_folder(images, owner, creates) : -1;
    if (place->folder < 0 || (creates && !set_mode(place)))
        return fail_change("open", volume, err);
    worker_expect(CHANGE_TIMEOUT);
    place->fd = worker_btrfs_open(place->folder, place->volume.name);
    return place->fd >= 0 || creates ? ATL_OK : fail_change("open", volume, err);
}

/* snapshot may be NULL. */
static const char *entry_of(const struct place *place, const char *snapshot)
{
    return snapshot != NULL ? atl_arena_format(place->call->arena, "%s@%s", place->volume.name, snapshot)
                            : place->volume.name;
}

static char *path_of(const struct place *place, const char *snapshot)
{
    return atl_arena_format(place->call->arena, "%s/%s", place->path, entry_of(place, snapshot));
}

static char *data_path_of(const struct place *place, const char *snapshot)
{
    return atl_arena_format(place->call->arena, "%s%s", path_of(place, snapshot),
                            place->volume.is_folder ? "" : "/" IMAGE);
}

/* --- reports --- */

static enum atl_code btrfs_status(struct worker_call *call, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    struct statfs fs = {0};
    ATL_TRY(open_root(call, &root, &fs, err));
    Atoll__Storage__V1__WorkerStatus *status = call->out->status = pb_storage_worker_status_new(call->arena);
    const uint64_t block = (uint64_t)fs.f_bsize;
    pb_storage_worker_status_set_total_bytes(status, fs.f_blocks * block);
    pb_storage_worker_status_set_used_bytes(status, (fs.f_blocks - fs.f_bfree) * block);
    pb_storage_worker_status_set_avail_bytes(status, fs.f_bavail * block);
    pb_storage_worker_status_set_zeroed(status, true);
    pb_storage_worker_status_set_rollback(status, "any");
    pb_storage_worker_status_set_clones(status, true);
    pb_storage_worker_status_set_quotas(status, atl_quota_is_enabled(root));
    worker_btrfs_prune_templates(call);
    return ATL_OK;
}

/* A creation that was interrupted leaves no image. The size is 0 then. */
static Atoll__Storage__V1__WorkerVolume *add_volume(const struct place *place)
{
    struct worker_call *call = place->call;
    struct worker_btrfs_info info = {0};
    struct stat image = {0};
    const bool is_folder = place->volume.is_folder;
    (void)worker_btrfs_describe(place->fd, &info);
    if (!is_folder)
        (void)fstatat(place->fd, IMAGE, &image, AT_SYMLINK_NOFOLLOW);
    Atoll__Storage__V1__WorkerVolume *volume = worker_add_volume(
        call, atl_arena_format(call->arena, "%s%s", place->volume.name, is_folder ? "" : ".raw"),
        is_folder ? info.quota_bytes : (uint64_t)image.st_size);
    pb_storage_worker_volume_set_used_bytes(volume,
                                            is_folder ? info.used_bytes : (uint64_t)image.st_blocks * 512);
    pb_storage_worker_volume_set_ctime(volume, info.ctime);
    volume->path = data_path_of(place, NULL);
    return volume;
}

/* The other files are listed without a path, so that a new volume does not take their numbers. */
static void list_guest(struct worker_call *call, int images, const char *owner)
{
    PLACE_AT_EXIT struct place place = {.call = call, .folder = open_folder(images, owner, false), .fd = -1};
    place.path = atl_arena_format(call->arena, "%s/images/%s", call->settings->path, owner);
    worker_progress(0);
    for (char **name = read_entries(call, place.folder); *name != NULL; name++) {
        place.volume = worker_subvolume_of(*name, call->arena);
        if (strchr(*name, '@') != NULL || place.volume.vmid != strtoul(owner, NULL, 10))
            continue;
        atl_close_ptr(&place.fd);
        place.fd = worker_btrfs_open(place.folder, *name);
        (void)(place.fd >= 0 ? add_volume(&place) : worker_add_volume(call, *name, 0));
    }
}

static enum atl_code btrfs_list(struct worker_call *call, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_TRY(open_root(call, &root, &(struct statfs){0}, err));
    ATL_CLOSE_AT_EXIT int images = open_folder(root, "images", false);
    for (char **owner = read_entries(call, images); *owner != NULL; owner++)
        if (call->in->vmid == 0 || call->in->vmid == strtoul(*owner, NULL, 10))
            list_guest(call, images, *owner);
    return ATL_OK;
}

struct snapshot {
    uint64_t id;
    char *name;
};

static int compare_snapshots(const void *left, const void *right)
{
    const uint64_t a = ((const struct snapshot *)left)->id;
    const uint64_t b = ((const struct snapshot *)right)->id;
    return ATL_COMPARE(a, b);
}

char **worker_btrfs_list(const struct worker_call *call, int folder, const char *volume)
{
    struct atl_arena *arena = call->arena;
    struct snapshot *found = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (char **entry = read_entries(call, folder); *entry != NULL; entry++) {
        const char *name = volume != NULL ? worker_subvolume_snapshot(volume, *entry) : *entry;
        ATL_CLOSE_AT_EXIT int fd = name != NULL ? worker_btrfs_open(folder, *entry) : -1;
        struct worker_btrfs_info info = {0};
        if (fd < 0 || !worker_btrfs_describe(fd, &info))
            continue;
        ATL_APPEND(arena, found, count, &capacity, (struct snapshot){info.id, atl_arena_strdup(arena, name)});
    }
    char **names = atl_arena_array(arena, char *, count + 1);
    if (count > 0)
        qsort(found, count, sizeof *found, compare_snapshots);
    for (size_t i = 0; i < count; i++)
        names[i] = found[i].name;
    return names;
}

static char **read_snapshots(const struct place *place)
{
    return worker_btrfs_list(place->call, place->folder, place->volume.name);
}

static void report_subvolumes(const struct place *place, Atoll__Storage__V1__WorkerVolume *volume)
{
    const uint64_t child = place->volume.is_folder ? worker_btrfs_find_child(place->fd) : 0;
    if (child == 0)
        return;
    size_t whole = 0;
    for (; whole < volume->n_snapshots; whole++) {
        ATL_CLOSE_AT_EXIT int fd =
            worker_btrfs_open(place->folder, entry_of(place, volume->snapshots[whole]));
        struct worker_btrfs_info info = {0};
        if (!worker_btrfs_describe(fd, &info) || info.id > child)
            break;
    }
    pb_storage_worker_volume_set_holds_subvolumes(volume, true);
    volume->partial_snapshots = volume->snapshots + whole;
    volume->n_partial_snapshots = volume->n_snapshots - whole;
}

static enum atl_code btrfs_inspect(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, false, &place, err));
    Atoll__Storage__V1__WorkerVolume *volume = add_volume(&place);
    volume->snapshots = read_snapshots(&place);
    while (volume->snapshots[volume->n_snapshots] != NULL)
        volume->n_snapshots++;
    report_subvolumes(&place, volume);
    return ATL_OK;
}

static enum atl_code btrfs_activate(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, false, &place, err));
    call->out->path = data_path_of(&place, call->in->snapshot);
    return access(call->out->path, F_OK) == 0
               ? ATL_OK
               : fail_change("open", entry_of(&place, call->in->snapshot), err);
}

/* A subvolume is always active. */
static enum atl_code btrfs_deactivate(struct worker_call *, struct atl_error *)
{
    return ATL_OK;
}

/* --- volumes --- */

/* Only an empty file can be exempted from copy-on-write. */
static bool set_size(const struct place *place, bool is_new)
{
    const uint64_t bytes = place->call->in->size_bytes;
    struct stat st;
    if (place->volume.is_folder)
        return worker_btrfs_limit(place->fd, bytes);
    ATL_CLOSE_AT_EXIT int fd = openat(place->fd, IMAGE, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0640);
    const int flags = FS_NOCOW_FL;
    if (fd < 0 || fstat(fd, &st) != 0 ||
        (is_new && place->call->settings->nocow && ioctl(fd, FS_IOC_SETFLAGS, &flags) != 0))
        return false;
    return (uint64_t)st.st_size >= bytes || ftruncate(fd, (off_t)bytes) == 0;
}

/* These hidden entries exist only during a change. */
static const char *work_name(const struct place *place, const char *purpose)
{
    return atl_arena_format(place->call->arena, ".%s-%s", purpose, place->volume.name);
}

/* Makes a writable copy. A quota is not inherited. */
static bool derive(int source, const struct place *place, const char *name, uint64_t quota_bytes)
{
    if (!worker_btrfs_snapshot(source, place->folder, name, false))
        return false;
    ATL_CLOSE_AT_EXIT int fd = worker_btrfs_open(place->folder, name);
    return fd >= 0 && worker_btrfs_limit(fd, place->volume.is_folder ? quota_bytes : 0);
}

/* The caller's sync of the new folder commits its quota. */
static enum atl_code create_from_template(const struct place *place, int files, struct atl_error *err)
{
    pb_storage_worker_reply_set_is_filled(place->call->out, true);
    if (derive(files, place, place->volume.name, place->call->in->size_bytes))
        return ATL_OK;
    const enum atl_code code = fail_change("create", place->call->in->volume, err);
    if (code != ATL_E_EXISTS)
        (void)worker_btrfs_delete(place->folder, place->volume.name);
    return code;
}

/* A user can attach the new volume to another container, so the files for the cache must not pass through it.
 */
static bool create_staging(const struct place *place)
{
    const char *next = work_name(place, "next");
    place->call->out->path = atl_arena_format(place->call->arena, "%s/%s", place->path, next);
    if (!worker_btrfs_delete(place->folder, next) || !worker_btrfs_create(place->folder, next))
        return false;
    ATL_CLOSE_AT_EXIT int fd = worker_btrfs_open(place->folder, next);
    return fd >= 0 && fchmod(fd, 0755) == 0 && worker_btrfs_limit(fd, place->call->in->size_bytes);
}

static enum atl_code btrfs_create(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, true, &place, err));
    const bool has_template = place.volume.is_folder && call->in->template_key != NULL;
    ATL_CLOSE_AT_EXIT int files = has_template ? worker_btrfs_open_template(call) : -1;
    if (files >= 0)
        return create_from_template(&place, files, err);
    if (!worker_btrfs_create(place.folder, place.volume.name))
        return fail_change("create", call->in->volume, err);
    place.fd = worker_btrfs_open(place.folder, place.volume.name);
    if (place.fd >= 0 && fchmod(place.fd, 0755) == 0 && set_size(&place, true) &&
        (!has_template || create_staging(&place)) && worker_btrfs_commit(place.folder))
        return ATL_OK;
    enum atl_code code = fail_change("create", call->in->volume, err);
    (void)worker_btrfs_delete(place.folder, work_name(&place, "next"));
    (void)worker_btrfs_delete(place.folder, place.volume.name);
    return code;
}

static enum atl_code btrfs_resize(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, false, &place, err));
    return set_size(&place, false) && worker_btrfs_commit(place.folder)
               ? ATL_OK
               : fail_change("grow", call->in->volume, err);
}

/* btrfs counts data only at a commit. */
static bool fit_quota(int folder, uint64_t quota_bytes)
{
    struct worker_btrfs_info info = {0};
    return syncfs(folder) == 0 && worker_btrfs_describe(folder, &info) &&
           worker_btrfs_limit(folder,
                              atl_volid_fitted_quota(quota_bytes, info.used_bytes + WORKER_QUOTA_ROOM_BYTES));
}

static enum atl_code btrfs_limit(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, false, &place, err));
    return fit_quota(place.fd, call->in->size_bytes) && worker_btrfs_commit(place.folder)
               ? ATL_OK
               : fail_change("limit", call->in->volume, err);
}

/* The kernel grants a lease only for a file that nobody else has open. */
static enum atl_code wait_until_closed(const struct place *place, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(BUSY_TIMEOUT, 50 * ATL_MS);
    (void)signal(SIGIO, SIG_IGN);
    do {
        ATL_CLOSE_AT_EXIT int fd =
            place->volume.is_folder ? -1 : openat(place->fd, IMAGE, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        if (fd < 0 || fcntl(fd, F_SETLEASE, F_WRLCK) == 0 || errno != EAGAIN)
            return ATL_OK;
    } while (atl_wait_pause(&wait));
    return atl_fail(err, ATL_E_CONFLICT, NULL, "'%s' is in use", place->call->in->volume);
}

/* A snapshot cannot be deleted while it is being sent. */
static enum atl_code delete_entry(const struct place *place, const char *name, struct atl_error *err)
{
    for (struct atl_wait wait = atl_wait_begin(BUSY_TIMEOUT, 50 * ATL_MS);
         !worker_btrfs_delete(place->folder, name);) {
        const int error = errno == EPERM ? EBUSY : errno;
        if (error == EBUSY && atl_wait_pause(&wait))
            continue;
        errno = error;
        return fail_change("delete", name, err);
    }
    return ATL_OK;
}

static enum atl_code remove_inbox(const struct place *place, struct atl_error *err)
{
    const char *name = work_name(place, "inbox");
    ATL_CLOSE_AT_EXIT int inbox = open_folder(place->folder, name, false);
    for (char **entry = read_entries(place->call, inbox); *entry != NULL; entry++)
        if (!worker_btrfs_delete(inbox, *entry))
            return fail_change("delete", *entry, err);
    return inbox < 0 || unlinkat(place->folder, name, AT_REMOVEDIR) == 0 ? ATL_OK
                                                                         : fail_change("delete", name, err);
}

/* It also removes what an interrupted `receive` has left. The volume goes last, so that it can be repeated.
 */
static enum atl_code btrfs_remove(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    const enum atl_code found = open_place(call, call->in->volume, false, &place, err);
    if (place.folder < 0 || (found != ATL_OK && found != ATL_E_ABSENT))
        return found;
    enum atl_code code = wait_until_closed(&place, err);
    for (char **name = read_snapshots(&place); code == ATL_OK && *name != NULL; name++)
        code = delete_entry(&place, entry_of(&place, *name), err);
    if (code == ATL_OK)
        code = remove_inbox(&place, err);
    if (code == ATL_OK)
        code = delete_entry(&place, work_name(&place, "next"), err);
    if (code == ATL_OK && found == ATL_OK)
        code = delete_entry(&place, place.volume.name, err);
    if (code == ATL_OK && !worker_btrfs_commit(place.folder))
        return fail_change("delete", call->in->volume, err);
    return code == ATL_OK ? found : code;
}

/* After an interruption, a second call renames the remaining snapshots. */
static enum atl_code btrfs_rename(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place from = NO_PLACE;
    PLACE_AT_EXIT struct place to = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, true, &from, err));
    ATL_TRY(open_place(call, call->in->to, true, &to, err));
    char **names = read_snapshots(&from);
    const bool continues = from.fd < 0 && to.fd >= 0 && names[0] != NULL;
    bool is_done = continues || worker_btrfs_move(from.folder, from.volume.name, to.folder, to.volume.name);
    for (; is_done && *names != NULL; names++)
        is_done = worker_btrfs_move(from.folder, entry_of(&from, *names), to.folder, entry_of(&to, *names));
    return is_done && worker_btrfs_commit(to.folder) ? ATL_OK : fail_change("rename", call->in->volume, err);
}

static enum atl_code btrfs_protect(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, false, &place, err));
    return worker_btrfs_protect(place.fd) ? ATL_OK : fail_change("protect", call->in->volume, err);
}

/* Returns 0 if the volume is missing. */
static uint64_t quota_of(const struct place *place)
{
    struct worker_btrfs_info info = {0};
    return worker_btrfs_describe(place->fd, &info) ? info.quota_bytes : 0;
}

static enum atl_code btrfs_clone(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place base = NO_PLACE;
    PLACE_AT_EXIT struct place clone = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, false, &base, err));
    ATL_TRY(open_place(call, call->in->to, true, &clone, err));
    struct worker_btrfs_info info = {0};
    ATL_CLOSE_AT_EXIT int source = worker_btrfs_open(base.folder, entry_of(&base, call->in->snapshot));
    if (source < 0 || !worker_btrfs_describe(source, &info))
        return fail_change("open", entry_of(&base, call->in->snapshot), err);
    if (derive(source, &clone, clone.volume.name,
               atl_volid_fitted_quota(quota_of(&base), info.used_bytes + WORKER_QUOTA_ROOM_BYTES)) &&
        (quota_of(&base) == 0 || worker_btrfs_commit(clone.folder)))
        return ATL_OK;
    return fail_change("create", call->in->to, err);
}

/* --- snapshots --- */

static enum atl_code btrfs_snapshot(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, false, &place, err));
    const char *name = entry_of(&place, call->in->snapshot);
    ATL_TRY(delete_entry(&place, name, err));
    return worker_btrfs_snapshot(place.fd, place.folder, name, true) ? ATL_OK
                                                                     : fail_change("create", name, err);
}

static enum atl_code btrfs_delete_snapshot(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, false, &place, err));
    ATL_TRY(delete_entry(&place, entry_of(&place, call->in->snapshot), err));
    return worker_btrfs_commit(place.folder) ? ATL_OK : fail_change("delete", call->in->snapshot, err);
}

/* Replaces the volume in one step by its entry "next". */
static enum atl_code take_next(const struct place *place, struct atl_error *err)
{
    const char *next = work_name(place, "next");
    if (renameat2(place->folder, next, place->folder, place->volume.name,
                  place->fd >= 0 ? RENAME_EXCHANGE : RENAME_NOREPLACE) != 0)
        return fail_change("replace", place->volume.name, err);
    ATL_TRY(delete_entry(place, next, err));
    return worker_btrfs_commit(place->folder) ? ATL_OK : fail_change("replace", place->volume.name, err);
}

static enum atl_code btrfs_publish(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, false, &place, err));
    ATL_CLOSE_AT_EXIT int staged = worker_btrfs_open(place.folder, work_name(&place, "next"));
    if (staged >= 0 && call->in->template_key != NULL)
        worker_btrfs_keep_template(call, staged);
    return take_next(&place, err);
}

/* Replaces the volume in one step by a copy of the request's snapshot. */
static enum atl_code restore(const struct place *place, uint64_t quota_bytes, struct atl_error *err)
{
    const char *name = entry_of(place, place->call->in->snapshot);
    const char *next = work_name(place, "next");
    ATL_CLOSE_AT_EXIT int snapshot = worker_btrfs_open(place->folder, name);
    if (snapshot < 0)
        return fail_change("open", name, err);
    ATL_TRY(wait_until_closed(place, err));
    ATL_TRY(delete_entry(place, next, err));
    return derive(snapshot, place, next, quota_bytes) ? take_next(place, err)
                                                      : fail_change("restore", name, err);
}

static enum atl_code btrfs_rollback(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, false, &place, err));
    const uint64_t quota_bytes = quota_of(&place);
    const uint64_t wanted_bytes = call->in->size_bytes;
    return restore(&place, wanted_bytes != 0 && wanted_bytes < quota_bytes ? wanted_bytes : quota_bytes, err);
}

/* --- streams --- */

static enum atl_code send_snapshot(const struct place *place, const char *name, const char *since,
                                   struct atl_error *err)
{
    const char *argv[7] = {"btrfs", "send", "-q"};
    size_t count = 3;
    if (since != NULL) {
        argv[count++] = "-p";
        argv[count++] = path_of(place, since);
    }
    argv[count] = path_of(place, name);
    const struct atl_tool tool = {.argv = argv, .package = "btrfs-progs", .stdout_fd = place->call->pipe};
    return worker_run(place->call, &tool, NULL, err);
}

/* Also serves `export`. An export with snapshots is one stream after the other, without Atoll's own. */
static enum atl_code btrfs_send(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    const char *since = call->in->since;
    const char *last = call->in->snapshot;
    ATL_TRY(open_place(call, call->in->volume, false, &place, err));
    if (faccessat(place.folder, entry_of(&place, last), F_OK, 0) != 0)
        return fail_change("open", entry_of(&place, last), err);
    for (char **name = read_snapshots(&place);
         call->in->with_snapshots && *name != NULL && strcmp(*name, last) != 0; name++) {
        if (atl_text_begins(*name, "__"))
            continue;
        ATL_TRY(send_snapshot(&place, *name, since, err));
        since = *name;
    }
    return send_snapshot(&place, last, since, err);
}

/* A subvolume that has arrived cannot be moved, but a read-only copy keeps its identity. */
static enum atl_code keep_arrival(const struct place *place, int inbox, const char *entry,
                                  const char *snapshot, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = worker_btrfs_open(inbox, entry);
    struct stat image;
    if (fd >= 0 && !place->volume.is_folder &&
        (fstatat(fd, IMAGE, &image, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(image.st_mode)))
        return worker_fail_stream_kind(place->call, err);
    return fd >= 0 && worker_btrfs_snapshot(fd, place->folder, entry_of(place, snapshot), true)
               ? ATL_OK
               : fail_change("create", entry_of(place, snapshot), err);
}

/* Nothing marks the end of several streams, so the last snapshot must be the expected one. */
static enum atl_code keep_imported(const struct place *place, int inbox, char **entries,
                                   struct atl_error *err)
{
    Atoll__Storage__V1__WorkerRequest *in = place->call->in;
    char *name = NULL;
    atl_assert(*entries != NULL);
    for (; *entries != NULL; entries++) {
        name = strchr(*entries, '@') != NULL ? strchr(*entries, '@') + 1
                                             : atl_arena_strdup(place->call->arena, "__import__");
        if (!worker_name_ok(name))
            return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a valid snapshot name", name);
        ATL_TRY(keep_arrival(place, inbox, *entries, name, err));
    }
    if (in->snapshot != NULL ? strcmp(name, in->snapshot) != 0 : !atl_text_begins(name, "__"))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the stream ends with snapshot '%s'; if it is complete, give --snapshot %s", name,
                        name);
    in->snapshot = name;
    return ATL_OK;
}

/* The subvolumes arrive with the sender's names. -C confines their paths, which an import takes from outside.
 */
static enum atl_code receive_snapshots(const struct place *place, struct atl_error *err)
{
    struct worker_call *call = place->call;
    const bool imports = call->verb == ATL_VERB_IMPORT;
    const char *name = work_name(place, "inbox");
    const char *path = atl_arena_format(call->arena, "%s/%s", place->path, name);
    const struct atl_tool tool = {
        .argv = (const char *const[]){"btrfs", "receive", imports ? "-C" : "-e", path, NULL},
        .package = "btrfs-progs",
        .stdin_fd = place->call->pipe};
    ATL_CLOSE_AT_EXIT int inbox = open_folder(place->folder, name, true);
    const enum atl_code code = worker_run(call, &tool, NULL, err);
    worker_expect(CHANGE_TIMEOUT);
    if (code != ATL_OK)
        return code;
    char **entries = worker_btrfs_list(place->call, inbox, NULL);
    if (entries[0] == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "the stream is empty");
    return imports ? keep_imported(place, inbox, entries, err)
                   : keep_arrival(place, inbox, entries[0], call->in->snapshot, err);
}

/* Also serves `import`. */
static enum atl_code btrfs_receive(struct worker_call *call, struct atl_error *err)
{
    PLACE_AT_EXIT struct place place = NO_PLACE;
    ATL_TRY(open_place(call, call->in->volume, call->in->since == NULL, &place, err));
    if (call->in->since == NULL && place.fd >= 0)
        return atl_fail(err, ATL_E_EXISTS, NULL, "'%s' already exists", call->in->volume);
    ATL_TRY(remove_inbox(&place, err));
    enum atl_code code = receive_snapshots(&place, err);
    const enum atl_code removed = remove_inbox(&place, code == ATL_OK ? err : NULL);
    if (code != ATL_OK || removed != ATL_OK)
        return code != ATL_OK ? code : removed;
    return restore(&place, call->in->size_bytes, err);
}

const struct worker_verb worker_btrfs[] = {
    {ATL_VERB_STATUS, btrfs_status},
    {ATL_VERB_LIST, btrfs_list},
    {ATL_VERB_INSPECT, btrfs_inspect},
    {ATL_VERB_CREATE, btrfs_create},
    {ATL_VERB_REMOVE, btrfs_remove},
    {ATL_VERB_RESIZE, btrfs_resize},
    {ATL_VERB_LIMIT, btrfs_limit},
    {ATL_VERB_RENAME, btrfs_rename},
    {ATL_VERB_ACTIVATE, btrfs_activate},
    {ATL_VERB_DEACTIVATE, btrfs_deactivate},
    {ATL_VERB_SNAPSHOT, btrfs_snapshot},
    {ATL_VERB_ROLLBACK, btrfs_rollback},
    {ATL_VERB_DELETE_SNAPSHOT, btrfs_delete_snapshot},
    {ATL_VERB_PROTECT, btrfs_protect},
    {ATL_VERB_CLONE, btrfs_clone},
    {ATL_VERB_SEND, btrfs_send},
    {ATL_VERB_RECEIVE, btrfs_receive},
    {ATL_VERB_EXPORT, btrfs_send},
    {ATL_VERB_IMPORT, btrfs_receive},
    {ATL_VERB_PUBLISH, btrfs_publish},
    {0},
};
