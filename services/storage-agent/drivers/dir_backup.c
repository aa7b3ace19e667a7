/* The dir driver: names, places and logs of backup archives. */
#include <errno.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "backup/failed_logs.h"
#include "drivers/bin.h"
#include "drivers/dir.h"
#include "io/lock.h"
#include "pure/storage/archive_name.h"

/* The task holds a shared lock on the folder, because its file has no name yet. */
bool dir_receives_backup(const struct storage_definition *storage)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_CLOSE_AT_EXIT int folder = -1;
    return storage->path != NULL && storage_supports_content(storage, STORAGE_BACKUP) &&
           storage->dirs[STORAGE_BACKUP] != NULL && dir_open_root(storage, &root, NULL) == ATL_OK &&
           dir_open_folder(root, storage->dirs[STORAGE_BACKUP], false, &folder, NULL) == ATL_OK &&
           !atl_lock_try(folder, ATL_LOCK_EXCLUSIVE) && errno == EWOULDBLOCK;
}

/* Returns the size of the guest's newest archive, or 0. */
static uint64_t measure_last_archive(int folder, uint32_t vmid)
{
    struct stat newest = {0};
    DIR *stream = files_stream(folder);
    for (const struct dirent *entry = NULL; stream != NULL && (entry = readdir(stream)) != NULL;) {
        struct storage_volume archive;
        struct stat st;
        if (storage_volume_of_file(STORAGE_BACKUP, 0, entry->d_name, &archive) && archive.vmid == vmid &&
            files_stat(folder, entry->d_name, &st) == 0 && st.st_mtim.tv_sec >= newest.st_mtim.tv_sec)
            newest = st;
    }
    if (stream != NULL)
        (void)closedir(stream);
    return (uint64_t)newest.st_size;
}

/* The bin does not give way while an archive is written, so it makes room now, for a bit more than the last.
 */
static void make_room_for_archive(const struct storage_definition *storage, int folder, uint32_t vmid)
{
    struct storage_usage usage = {0};
    const uint64_t bytes = measure_last_archive(folder, vmid);
    if (bytes > 0 && storage_driver_dir.read_usage(storage, &usage, NULL) == ATL_OK)
        storage_bin_make_room(storage, bytes + bytes / 4, &usage);
}

enum atl_code dir_plan_backup(const struct storage_definition *storage,
                              const Atoll__Backup__V1__PlanRequest *plan, struct storage_volume *ret_volume,
                              struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int folder = -1;
    struct tm local;
    time_t when = (time_t)plan->time;
    if (localtime_r(&when, &local) == NULL ||
        !storage_volume_of_file(
            STORAGE_BACKUP, 0, atl_archive_name_build(plan->kind, plan->vmid, &local, plan->compress, &arena),
            ret_volume))
        return atl_fail(err, ATL_E_INVALID, "time", "the time of the backup is out of range");
    (void)atl_copy(ret_volume->storage, sizeof ret_volume->storage, storage->id);
    ATL_TRY(dir_open_parent(storage, ret_volume, true, &folder, err));
    make_room_for_archive(storage, folder, plan->vmid);
    return ATL_OK;
}

enum atl_code dir_place_backup(const struct storage_definition *storage, const struct storage_volume *volume,
                               const struct storage_info *, struct atl_arena *arena,
                               Atoll__Backup__V1__BackupPlace *place, struct atl_error *err)
{
    const char *path = storage_volume_path(storage, volume, arena);
    if (path == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' has no folder for backups", storage->id);
    place->path = atl_arena_strdup(arena, path);
    return ATL_OK;
}

int64_t dir_backup_time(const struct storage_volume *volume, int64_t fallback)
{
    struct atl_archive_name name;
    return atl_archive_name_parse(volume->file, &name) && name.standard ? mktime(&name.time) : fallback;
}

static bool log_name(const struct storage_volume *volume, char ret_name[STORAGE_FILE_MAX + 4])
{
    struct atl_archive_name name;
    if (!atl_archive_name_parse(volume->file, &name))
        return false;
    (void)snprintf(ret_name, STORAGE_FILE_MAX + 4, "%.*s.log", (int)name.stem_length, volume->file);
    return true;
}

enum atl_code dir_write_log(const struct storage_definition *storage, const struct storage_volume *volume,
                            const void *bytes, size_t size, struct atl_error *err)
{
    char name[STORAGE_FILE_MAX + 4];
    char temporary[STORAGE_ID_MAX + 64];
    ATL_CLOSE_AT_EXIT int folder = -1;
    if (!log_name(volume, name))
        return atl_fail(err, ATL_E_INVALID, "volid", "'%s' is not an archive", volume->name);
    ATL_TRY(dir_open_parent(storage, volume, false, &folder, err));
    files_temporary_name(temporary, sizeof temporary);
    return files_replace(folder, name, temporary, bytes, size, 0644) ? ATL_OK
                                                                     : files_fail(err, "cannot write", name);
}

void dir_remove_log(int folder, const struct storage_volume *volume)
{
    char name[STORAGE_FILE_MAX + 4];
    if (log_name(volume, name))
        (void)files_unlinkat(folder, name, 0); /* a backup may have no log */
    atl_backup_remove_failed_logs(folder, volume->file);
}
