/* Finds the place of a backup for a worker, and writes archives so that only complete ones get a name. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "atoll/backup/v1/place.msg.h"
#include "backup/backup.h"
#include "io/fs.h"
#include "io/lock.h"
#include "pure/storage/archive_name.h"

static enum atl_code ask_storage(struct atl_task *task, const struct atl_rpc *rpc,
                                 const ProtobufCMessage *request, struct atl_arena *arena,
                                 const Atoll__Backup__V1__BackupPlace **ret_place, struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    enum atl_code code = atl_task_call(task, rpc, request, 0, arena, &output, err);
    *ret_place = (const Atoll__Backup__V1__BackupPlace *)output;
    return code;
}

/* Describes a file outside the storages. Returns NULL if its name does not end like an archive's. */
static Atoll__Backup__V1__BackupPlace *place_of_file(const char *path, struct atl_arena *arena)
{
    struct atl_archive_name name;
    if (!atl_archive_name_parse(strrchr(path, '/') + 1, &name))
        return NULL;
    auto place = pb_backup_backup_place_new(arena);
    place->volid = place->path = atl_arena_strdup(arena, path);
    place->format = atl_arena_strdup(arena, name.format);
    place->kind = atl_arena_strdup(arena, name.kind);
    if (name.vmid != 0)
        pb_backup_backup_place_set_vmid(place, name.vmid);
    return place;
}

enum atl_code compute_backup_plan(struct atl_task *task, const Atoll__Backup__V1__GuestBackup *backup,
                                  const char *kind, struct atl_arena *arena,
                                  const Atoll__Backup__V1__BackupPlace **ret_place, struct atl_error *err)
{
    if (backup->storage != NULL) {
        auto request = pb_backup_plan_request();
        request.storage = backup->storage;
        request.kind = atl_arena_strdup(arena, kind);
        request.vmid = backup->vmid;
        request.time = backup->time;
        request.compress = backup->compress;
        return ask_storage(task, &atl_rpc_backup_v1_BackupPlaces_Plan, &request.base, arena, ret_place, err);
    }
    struct tm local;
    time_t when = (time_t)backup->time;
    if (backup->dumpdir == NULL || backup->dumpdir[0] != '/' || localtime_r(&when, &local) == NULL)
        return atl_fail(err, ATL_E_INVALID, "dumpdir",
                        "a backup needs a storage or the absolute path of a folder");
    const char *name = atl_archive_name_build(kind, backup->vmid, &local, backup->compress, arena);
    Atoll__Backup__V1__BackupPlace *place =
        place_of_file(atl_arena_format(arena, "%s/%s", backup->dumpdir, name), arena);
    atl_assert(place != NULL);
    pb_backup_backup_place_set_time(place, backup->time);
    if (backup->pipe)
        place->path = atl_arena_format(arena, "%s/archive", backup->dumpdir);
    *ret_place = place;
    return ATL_OK;
}

enum atl_code compute_backup_locate(struct atl_task *task, const char *archive, struct atl_arena *arena,
                                    const Atoll__Backup__V1__BackupPlace **ret_place, struct atl_error *err)
{
    if (archive[0] != '/') {
        auto request = pb_backup_locate_request();
        request.volid = atl_arena_strdup(arena, archive);
        return ask_storage(task, &atl_rpc_backup_v1_BackupPlaces_Locate, &request.base, arena, ret_place,
                           err);
    }
    struct stat st;
    if (stat(archive, &st) != 0)
        return atl_fail(err, ATL_E_ABSENT, "archive", "cannot read '%s': %s", archive, strerror(errno));
    Atoll__Backup__V1__BackupPlace *place = place_of_file(archive, arena);
    if (place == NULL)
        return atl_fail(
            err, ATL_E_INVALID, "archive",
            "the name '%s' does not end in .vma or .tar, optionally followed by .zst, .gz or .lzo", archive);
    pb_backup_backup_place_set_size(place, (uint64_t)st.st_size);
    *ret_place = place;
    return ATL_OK;
}

void compute_backup_log_archive(struct atl_task *task, const Atoll__Backup__V1__BackupPlace *place)
{
    atl_task_log(task, "creating vzdump archive '%s'", place->path);
}

static void log_archive_size(struct atl_task *task, uint64_t bytes)
{
    if (bytes >= 1 << 30)
        atl_task_log(task, "archive file size: %.2fGB", (double)bytes / (1 << 30));
    else if (bytes >= 1 << 20)
        atl_task_log(task, "archive file size: %" PRIu64 "MB", bytes >> 20);
    else
        atl_task_log(task, "archive file size: %" PRIu64 "KB", bytes >> 10);
}

void compute_backup_log_figures(struct atl_task *task, const Atoll__Backup__V1__BackupPlace *place,
                                int archive_fd, uint64_t read_bytes, atl_ns started_at)
{
    const int64_t seconds = (atl_clock_monotonic() - started_at) / ATL_SECOND + 1; /* monitors divide by it */
    const double mib = (double)read_bytes / (1 << 20);
    struct stat st;
    if (archive_fd >= 0 && strcmp(place->kind, "lxc") == 0)
        atl_task_log(task, "Total bytes written: %" PRIu64 " (%.1fMiB, %.1fMiB/s)", read_bytes, mib,
                     mib / (double)seconds);
    else
        atl_task_log(task, "transferred %.2f MiB in %" PRId64 " seconds (%.1f MiB/s)", mib, seconds,
                     mib / (double)seconds);
    if (archive_fd >= 0 && fstat(archive_fd, &st) == 0 && S_ISREG(st.st_mode))
        log_archive_size(task, (uint64_t)st.st_size);
}

static char *folder_of(const char *path)
{
    return atl_format("%.*s/", (int)(strrchr(path, '/') - path), path);
}

enum atl_code compute_archive_open(struct atl_task *task, const char *path,
                                   struct compute_archive *ret_archive, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = folder_of(path);
    *ret_archive = (struct compute_archive){.fd = -1};
    struct stat st;
    if (lstat(path, &st) == 0 && S_ISFIFO(st.st_mode)) { /* vzdump --stdout */
        ret_archive->fd = open(path, O_WRONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
        if (ret_archive->fd < 0 || fcntl(ret_archive->fd, F_SETFL, 0) != 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot open the pipe '%s': %s", path, strerror(errno));
        return ATL_OK;
    }
    if (access(path, F_OK) == 0)
        return atl_fail(err, ATL_E_EXISTS, NULL, "'%s' already exists", path);
    struct atl_wait wait = atl_wait_begin(ATL_SECOND, 10 * ATL_MS);
    ret_archive->folder = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (ret_archive->folder > 0)
        (void)atl_lock_wait(ret_archive->folder, ATL_LOCK_SHARED, &wait); /* the backup does not need it */
    ret_archive->fd = open(folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (ret_archive->fd < 0 && (errno == EOPNOTSUPP || errno == EISDIR)) {
        ret_archive->temporary = atl_format("%s.atoll-%s-XXXXXX", folder, atl_task_node(task));
        ret_archive->fd = mkostemp(ret_archive->temporary, O_CLOEXEC);
        if (ret_archive->fd >= 0)
            (void)atl_lock_block(ret_archive->fd, ATL_LOCK_EXCLUSIVE); /* only keeps the sweep away */
    }
    if (ret_archive->fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a file in '%s': %s", folder, strerror(errno));
    return ATL_OK;
}

enum atl_code compute_archive_commit(struct compute_archive *archive, const char *path, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = folder_of(path);
    ATL_FREE_AT_EXIT char *unnamed = atl_format("/proc/self/fd/%d", archive->fd);
    struct stat st;
    if (fstat(archive->fd, &st) == 0 && S_ISFIFO(st.st_mode))
        return ATL_OK;
    /* Some network file systems have no hard links, so a temporary file is renamed. */
    if (fsync(archive->fd) != 0 ||
        (archive->temporary != NULL ? rename(archive->temporary, path)
                                    : linkat(AT_FDCWD, unnamed, AT_FDCWD, path, AT_SYMLINK_FOLLOW)) != 0)
        return atl_fail(err, errno == EEXIST ? ATL_E_EXISTS : ATL_E_IO, NULL, "cannot write '%s': %s", path,
                        strerror(errno));
    ATL_CLOSE_AT_EXIT int folder_fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder_fd >= 0 && (fsync(folder_fd) == 0 || errno == EINVAL))
        return ATL_OK;
    enum atl_code code = atl_fail(err, ATL_E_IO, NULL, "cannot sync '%s': %s", folder, strerror(errno));
    (void)unlink(path);
    return code;
}

void compute_archive_note_identity(struct atl_task *task, const char *path, const char *identity)
{
    const struct atl_fs_write_options options = {
        .open_flags = O_CREAT | O_TRUNC | O_NOFOLLOW | O_NONBLOCK, .mode = 0644, .sync = true};
    ATL_FREE_AT_EXIT char *beside = atl_format("%s." ATL_ARCHIVE_IDENTITY, path);
    struct atl_error error = {0};
    struct stat st;
    if (identity == NULL || (lstat(path, &st) == 0 && S_ISFIFO(st.st_mode)))
        return;
    if (atl_fs_write(beside, identity, strlen(identity), &options, &error) != ATL_OK)
        atl_task_warn(task, "lists and pruning will know this backup only by its id: %s", error.text);
}

void compute_archive_close(struct compute_archive *archive)
{
    if (archive->temporary != NULL && archive->fd >= 0)
        (void)unlink(archive->temporary); /* absent after a commit */
    if (archive->fd >= 0)
        (void)close(archive->fd);
    if (archive->folder > 0)
        (void)close(archive->folder);
    free(archive->temporary);
    *archive = (struct compute_archive){.fd = -1};
}
