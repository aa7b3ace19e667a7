/* The dir driver: removes volumes and leftovers, and stores the notes of backups. */
#include "drivers/dir.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/lock.h"
#include "io/loop.h"
#include "pure/base/map.h"
#include "pure/storage/archive_name.h"

/* Sidecar of a backup: "FILE.notes", "FILE.protected", "FILE.identity", "FILE.sha256". */
static void sidecar_name(char *name, size_t size, const struct storage_volume *volume, const char *kind)
{
    (void)snprintf(name, size, "%s.%s", volume->file, kind);
}

void dir_read_marks(int folder, const struct storage_volume *volume, struct storage_info *info)
{
    char name[STORAGE_FILE_MAX + 16];
    struct stat st;
    sidecar_name(name, sizeof name, volume, "protected");
    info->protected = files_stat(folder, name, &st) == 0;
    sidecar_name(name, sizeof name, volume, "notes");
    (void)files_read_text(folder, name, info->notes, sizeof info->notes); /* notes are optional */
    sidecar_name(name, sizeof name, volume, ATL_ARCHIVE_IDENTITY);
    (void)files_read_text(folder, name, info->identity, sizeof info->identity);
    if (!atl_guest_identity_is_valid(info->identity))
        info->identity[0] = '\0';
}

static enum atl_code write_notes(int folder, const char *name, const char *notes, struct atl_error *err)
{
    size_t length = strlen(notes);
    if (length == 0)
        return files_unlinkat(folder, name, 0) < 0 && errno != ENOENT ? files_fail(err, "cannot remove", name)
                                                                      : ATL_OK;
    char temporary[STORAGE_ID_MAX + 64];
    files_temporary_name(temporary, sizeof temporary);
    if (!files_replace(folder, name, temporary, notes, length, 0644))
        return files_fail(err, "cannot write", name);
    return ATL_OK;
}

static enum atl_code write_protection(int folder, const char *name, bool protected, struct atl_error *err)
{
    if (!protected)
        return files_unlinkat(folder, name, 0) < 0 && errno != ENOENT ? files_fail(err, "cannot remove", name)
                                                                      : ATL_OK;
    ATL_CLOSE_AT_EXIT int fd = files_openat(folder, name, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    return fd < 0 ? files_fail(err, "cannot write", name) : ATL_OK;
}

enum atl_code dir_mark(const struct storage_definition *storage, const struct storage_volume *volume,
                       const char *notes, const bool *protected, struct atl_error *err)
{
    char name[STORAGE_FILE_MAX + 16];
    struct storage_info info;
    ATL_CLOSE_AT_EXIT int folder = -1;
    if (volume->content != STORAGE_BACKUP)
        return atl_fail(err, ATL_E_INVALID, notes != NULL ? "notes" : "protected",
                        "storage '%s' supports notes and protection for backups only", storage->id);
    if (notes != NULL && strlen(notes) >= sizeof info.notes)
        return atl_fail(err, ATL_E_INVALID, "notes", "notes are longer than %zu bytes",
                        sizeof info.notes - 1);
    ATL_TRY(storage_driver_dir.inspect(storage, volume, &info, err));
    ATL_TRY(dir_open_parent(storage, volume, false, &folder, err));
    if (notes != NULL) {
        sidecar_name(name, sizeof name, volume, "notes");
        ATL_TRY(write_notes(folder, name, notes, err));
    }
    if (protected != NULL) {
        sidecar_name(name, sizeof name, volume, "protected");
        ATL_TRY(write_protection(folder, name, *protected, err));
    }
    return ATL_OK;
}

static enum atl_code remove_file(int folder, const struct storage_volume *volume, struct atl_error *err)
{
    if (volume->content == STORAGE_BACKUP) {
        char name[STORAGE_FILE_MAX + 16];
        struct storage_info info = {0};
        dir_read_marks(folder, volume, &info);
        if (info.protected)
            return atl_fail(err, ATL_E_STATE, NULL, "cannot remove protected archive '%s'", volume->name);
        sidecar_name(name, sizeof name, volume, "notes");
        (void)files_unlinkat(folder, name, 0); /* most backups have no notes */
        sidecar_name(name, sizeof name, volume, ATL_ARCHIVE_IDENTITY);
        (void)files_unlinkat(folder, name, 0);
        sidecar_name(name, sizeof name, volume, ATL_ARCHIVE_DIGEST);
        (void)files_unlinkat(folder, name, 0);
        dir_remove_log(folder, volume);
    }
    if (files_unlinkat(folder, volume->file, 0) < 0 && errno != ENOENT)
        return files_fail(err, "cannot remove", volume->name);
    return ATL_OK;
}

enum atl_code dir_remove(const struct storage_definition *storage, const struct storage_volume *volume,
                         bool *ret_existed, struct atl_error *err)
{
    struct stat st;
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_CLOSE_AT_EXIT int folder = -1;
    enum atl_code code = dir_open_parent(storage, volume, false, &folder, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    *ret_existed = false;
    /* A link only reserves a name: the volume does not exist yet. */
    if (code == ATL_E_ABSENT || files_stat(folder, volume->file, &st) < 0 ||
        dir_is_placeholder(folder, volume->file, &st))
        return ATL_OK;
    code = dir_remove_snapshot_copies(folder, volume, err);
    if (code == ATL_OK)
        code = S_ISDIR(st.st_mode) ? files_remove_tree(folder, volume->file, err)
                                   : remove_file(folder, volume, err);
    if (code != ATL_OK)
        return code;
    *ret_existed = true;
    if (volume->vmid != 0 && volume->content != STORAGE_BACKUP &&
        dir_open_root(storage, &root, NULL) == ATL_OK) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        (void)files_unlinkat(root, storage_volume_folder(storage, volume, &arena),
                             AT_REMOVEDIR); /* only if it is empty */
    }
    return ATL_OK;
}

void dir_remove_leftover(int folder, const char *name)
{
    struct stat st;
    const int flags = O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
    ATL_CLOSE_AT_EXIT int fd = files_openat(folder, name, O_RDWR | flags, 0); /* NFS locks no other file */
    if (fd < 0)
        fd = files_openat(folder, name, O_RDONLY | flags, 0);
    if (fd < 0 || fstat(fd, &st) < 0)
        return;
    enum atl_code code = ATL_OK;
    if (S_ISDIR(st.st_mode))
        code = files_remove_tree(folder, name, NULL);
    else if (atl_lock_try(fd, ATL_LOCK_EXCLUSIVE))
        (void)files_unlinkat(folder, name, 0);
    (void)code; /* the next start retries */
}

/* The name of a temporary file begins with the second of its creation. */
static bool is_leftover(const char *name, int64_t before)
{
    char second[9] = "";
    if (!dir_temporary_ours(name))
        return false;
    (void)atl_copy(second, sizeof second, strrchr(name, '-') + 1);
    return strtoll(second, NULL, 16) < before;
}

static void sweep_folder(int folder, int64_t before)
{
    DIR *stream = files_stream(folder);
    const struct dirent *entry = NULL;
    while (stream != NULL && (entry = readdir(stream)) != NULL) {
        char target[256];
        if (dir_read_placeholder(folder, entry->d_name, target, sizeof target)) {
            if (is_leftover(target, before))
                (void)files_unlinkat(folder, entry->d_name, 0);
        } else if (is_leftover(entry->d_name, before)) {
            dir_remove_leftover(folder, entry->d_name);
        }
    }
    if (stream != NULL)
        (void)closedir(stream);
}

/* Returns false if the storage is not available. */
static bool sweep_storage(const struct storage_definition *storage, int64_t before)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_CLOSE_AT_EXIT int images = -1;
    if (dir_open_root(storage, &root, NULL) != ATL_OK)
        return false;
    sweep_folder(root, before);
    ATL_CLOSE_AT_EXIT int dump = -1;
    if (dir_open_folder(root, storage->dirs[STORAGE_BACKUP], false, &dump, NULL) == ATL_OK)
        sweep_folder(dump, before);
    if (dir_open_folder(root, storage->dirs[STORAGE_IMAGES], false, &images, NULL) != ATL_OK)
        return true;
    DIR *stream = files_stream(images);
    const struct dirent *entry = NULL;
    while (stream != NULL && (entry = readdir(stream)) != NULL) {
        ATL_CLOSE_AT_EXIT int folder = -1;
        if (entry->d_name[0] >= '1' && entry->d_name[0] <= '9' &&
            dir_open_folder(images, entry->d_name, false, &folder, NULL) == ATL_OK) {
            sweep_folder(folder, before);
            dir_protect_folder(folder, false);
        }
    }
    if (stream != NULL)
        (void)closedir(stream);
    return true;
}

/* The storages that were away at the start of the agent, such as a share that is mounted late after a power
 * cut. */
static struct {
    pthread_mutex_t lock;
    struct atl_map away; /* by id; a storage that has been swept since has NULL */
    struct atl_arena arena;
    int64_t since;
} unswept = {.lock = PTHREAD_MUTEX_INITIALIZER};

void dir_sweep(const struct storage_definition *storage)
{
    const int64_t now = atl_clock_wall_seconds();
    if (sweep_storage(storage, INT64_MAX))
        return;
    (void)pthread_mutex_lock(&unswept.lock);
    unswept.since = unswept.since ?: now;
    atl_map_put(&unswept.away, atl_arena_strdup(&unswept.arena, storage->id), &unswept, &unswept.arena);
    (void)pthread_mutex_unlock(&unswept.lock);
}

/* Requests may be writing by now, so only the files from before the start count as leftovers. */
void dir_tidy(const struct storage_definition *storage)
{
    (void)pthread_mutex_lock(&unswept.lock);
    const int64_t before = atl_map_get(&unswept.away, storage->id) != NULL ? unswept.since : 0;
    (void)pthread_mutex_unlock(&unswept.lock);
    if (before == 0 || !sweep_storage(storage, before))
        return;
    (void)pthread_mutex_lock(&unswept.lock);
    atl_map_put(&unswept.away, atl_arena_strdup(&unswept.arena, storage->id), NULL, &unswept.arena);
    (void)pthread_mutex_unlock(&unswept.lock);
}
