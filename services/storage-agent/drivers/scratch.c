/* Keeps a record of each scratch volume: NEW or "process PID START". An empty record has expired. */
#include "drivers/scratch.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "drivers/bin.h"
#include "io/lock.h"
#include "io/process.h"
#include "worker/worker.h"

#define NEW "new"

constexpr int RECORD_BYTES = 64;
constexpr int HOLD_WITHIN_S = 60;

static const char *records_folder(struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/storage-agent/scratch", storage_process_state_dir());
}

static const char *record_path(const struct storage_volume *volume, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%s:%s", records_folder(arena), volume->storage, volume->file);
}

static bool write_record(int record, const char *text)
{
    const size_t length = strlen(text);
    return record >= 0 && pwrite(record, text, length, 0) == (ssize_t)length &&
           ftruncate(record, (off_t)length) == 0;
}

static enum atl_code fail_record(struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot record a scratch volume: %s", strerror(errno));
}

static const char *describe_process(pid_t pid, struct atl_arena *arena)
{
    return atl_arena_format(arena, "process %d %" PRIu64, pid, atl_process_started(pid));
}

static bool has_expired(int record, struct atl_arena *arena)
{
    char text[RECORD_BYTES] = "";
    struct stat about;
    int pid = 0;
    if (pread(record, text, sizeof text - 1, 0) < 0 || fstat(record, &about) != 0)
        return false;
    if (sscanf(text, "process %9d", &pid) == 1)
        return atl_process_started(pid) == 0 || strcmp(text, describe_process(pid, arena)) != 0;
    return strcmp(text, NEW) != 0 || labs(time(NULL) - about.st_mtime) > HOLD_WITHIN_S;
}

static enum atl_code remove_volume(const struct storage_definition *storage,
                                   const struct storage_volume *volume, struct atl_error *err)
{
    const struct storage_driver *driver = NULL;
    bool existed = false;
    ATL_TRY(storage_driver_require(storage, &driver, err));
    return driver->remove(storage, volume, &existed, err);
}

enum atl_code storage_scratch_create(const struct storage_definition *storage,
                                     const struct storage_volume *volume, uint64_t size_bytes,
                                     struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_worker_call call = {.verb = ATL_VERB_CREATE,
                                       .volume = volume->file,
                                       .size_bytes = storage_size_round(size_bytes),
                                       .vmid = volume->vmid,
                                       .sparse = true,
                                       .folder = volume->format == STORAGE_SUBVOL};
    (void)mkdir(records_folder(&arena), 0700); /* the lock reports a failure */
    ATL_CLOSE_AT_EXIT int folder = open(records_folder(&arena), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ATL_CLOSE_AT_EXIT int record = atl_lock_removable(record_path(volume, &arena), true);
    const bool may_exist = record >= 0 && lseek(record, 0, SEEK_END) > 0;
    if (folder < 0 || !write_record(record, NEW) || fsync(record) != 0 || fsync(folder) != 0)
        return fail_record(err);
    enum atl_code code = may_exist ? remove_volume(storage, volume, err) : ATL_OK;
    if (code == ATL_OK)
        code = storage_bin_call(storage, &call, size_bytes, err);
    (void)futimens(record, NULL); /* HOLD_WITHIN_S counts from now */
    return code;
}

enum atl_code storage_scratch_hold(const struct storage_volume *volume, uint32_t pid, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *path = record_path(volume, &arena);
    ATL_CLOSE_AT_EXIT int record = access(path, F_OK) == 0 ? atl_lock_removable(path, true) : -1;
    if (record < 0 || has_expired(record, &arena))
        return atl_fail(err, ATL_E_ABSENT, NULL, "scratch volume '%s:%s' has expired", volume->storage,
                        volume->file);
    return write_record(record, describe_process((pid_t)pid, &arena)) ? ATL_OK : fail_record(err);
}

void storage_scratch_expire(const struct storage_volume *volume)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    (void)!truncate(record_path(volume, &arena), 0); /* usually there is none */
}

void storage_scratch_adopt(const struct storage_volume *volume)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    glob_t found = {0}; /* two storages may have the same volumes */
    const int result =
        glob(atl_arena_format(&arena, "%s/*:%s", records_folder(&arena), volume->file), 0, NULL, &found);
    globfree(&found);
    if (result == 0)
        return;
    (void)mkdir(records_folder(&arena), 0700); /* may exist */
    int record = open(record_path(volume, &arena), O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    storage_close_fd(&record);
}

static void sweep_volume(const struct storage_config *config, const char *volid, struct atl_arena *arena)
{
    struct storage_volume volume;
    if (storage_volume_parse(volid, NULL, &volume, NULL) != ATL_OK || !storage_name_is_scratch(volume.file))
        return;
    const struct storage_definition *storage = storage_config_find(config, volume.storage);
    if (storage == NULL ||
        storage_check_usable(storage, storage_process_node(), STORAGE_CONTENTS, NULL, NULL) != ATL_OK)
        return;
    ATL_CLOSE_AT_EXIT int record = atl_lock_removable(record_path(&volume, arena), false);
    if (record >= 0 && has_expired(record, arena) && remove_volume(storage, &volume, NULL) == ATL_OK)
        (void)unlink(record_path(&volume, arena)); /* a record that stays only causes another removal */
}

void storage_scratch_sweep(const struct storage_config *config)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    DIR *stream = opendir(records_folder(&arena));
    if (stream == NULL)
        return;
    for (const struct dirent *entry = readdir(stream); entry != NULL; entry = readdir(stream))
        sweep_volume(config, entry->d_name, &arena);
    (void)closedir(stream);
}
