/*
 * The dir driver: keeps a folder that hangs, such as a share whose server is gone, away from the callers.
 *
 * A system call on such a folder has no deadline. So a probe makes the calls for the status in a thread of
 * its own, and the callers wait for that thread. A path has one probe at a time.
 *
 * If the system disk hangs, everything does. So a folder on it needs a probe only now and then.
 */
#include "drivers/dir.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "io/fs.h"
#include "io/loop.h"
#include "io/thread.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/formats/mount_table.h"

constexpr int MOUNTS_MAX_BYTES = 16 << 20;
constexpr int SILENCE_S = 10;                 /* a sleeping disk wakes up sooner */
constexpr atl_ns PATIENCE = 500 * ATL_MS;     /* then the status comes from the last answer */
constexpr atl_ns TRUST_AGE = 15 * ATL_SECOND; /* then somebody may have mounted a share there */

/* An entry is never freed, because a probe may outlive its storage. */
struct folder {
    struct folder *next;
    char *path;
    uint64_t started; /* counts the probes */
    uint64_t ended;
    atl_ns started_at;
    uint64_t mounts; /* a hash of the mounts on the path, from when the probe was found hanging; 0: not yet */
    /* The last answer. */
    uint64_t settings; /* a hash */
    bool has_created;
    bool is_own_disk;
    struct atl_error error;
    struct storage_usage usage;
};

struct probe {
    struct folder *folder;
    struct atl_arena arena;
    struct storage_definition storage; /* a copy without `entry` */
    bool creates;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t answered = PTHREAD_COND_INITIALIZER;
static struct folder *first;
static thread_local bool is_probe;

static bool hangs(const struct folder *folder)
{
    return folder->started > folder->ended &&
           atl_clock_monotonic() - folder->started_at >= SILENCE_S * ATL_SECOND;
}

/* Hashes the ids of the mounts that lead to the path. It does not touch them. */
static uint64_t hash_mounts(const char *path)
{
    ATL_BUF_AT_EXIT struct atl_buf table = {0};
    uint64_t hash = ATL_FNV64_INIT;
    if (atl_fs_read("/proc/self/mountinfo", MOUNTS_MAX_BYTES, NULL, &table, NULL) != ATL_OK)
        return hash;
    for (char *rest = table.data, *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *id = strsep(&line, " ");
        const char *place = NULL;
        for (int field = 0; field < 4; field++)
            place = atl_mount_table_unescape(strsep(&line, " "));
        if (place != NULL && atl_text_begins(path, place))
            hash = atl_fnv64_text(hash, id);
    }
    return hash;
}

/* The probe of a share that was unmounted may never end. */
static bool is_remounted(struct folder *folder)
{
    if (!hangs(folder))
        return false;
    const uint64_t mounts = hash_mounts(folder->path);
    if (folder->mounts == 0)
        folder->mounts = mounts;
    return folder->mounts != mounts;
}

/* A new entry hides an older one of its path. */
static struct folder *find_folder(const char *path)
{
    struct folder *folder = first;
    while (folder != NULL && strcmp(folder->path, path) != 0)
        folder = folder->next;
    if (folder != NULL && !is_remounted(folder))
        return folder;
    folder = atl_new0(struct folder);
    folder->path = atl_strdup(path);
    folder->next = first;
    first = folder;
    return folder;
}

static uint64_t hash_settings(const struct storage_definition *storage)
{
    uint64_t hash = atl_fnv64(ATL_FNV64_INIT, &storage->contents, sizeof storage->contents);
    hash = atl_fnv64(hash, &storage->create_base, sizeof storage->create_base);
    hash = atl_fnv64(hash, &storage->create_subdirs, sizeof storage->create_subdirs);
    hash = atl_fnv64(hash, &storage->notices_mount, sizeof storage->notices_mount);
    hash = atl_fnv64_text(hash, storage->id);
    for (size_t i = 0; i < STORAGE_CONTENTS; i++)
        hash = atl_fnv64_text(hash, storage->dirs[i]);
    return atl_fnv64_text(hash, storage->mountpoint);
}

/* --- the probe --- */

static void free_probe(struct probe *probe)
{
    atl_arena_done(&probe->arena);
    free(probe);
}

static bool is_on_system_disk(struct probe *probe)
{
    const struct storage_definition *storage = &probe->storage;
    struct stat own;
    struct stat st;
    if (stat(storage_process_state_dir(), &own) != 0 || stat(storage->path, &st) != 0 ||
        st.st_dev != own.st_dev)
        return false;
    for (size_t i = 0; i < STORAGE_CONTENTS; i++) {
        const char *below = storage->dirs[i] ?: ".";
        const bool is_found = stat(atl_arena_format(&probe->arena, "%s/%s", storage->path, below), &st) == 0;
        if (is_found ? st.st_dev != own.st_dev : errno != ENOENT)
            return false;
    }
    return true;
}

static void *run_probe(void *user)
{
    struct probe *probe = user;
    struct folder *folder = probe->folder;
    struct storage_usage usage = {0};
    struct atl_error error = {0};
    is_probe = true;
    if (!probe->creates || dir_create_folders(&probe->storage, &error) == ATL_OK)
        (void)dir_read_space(&probe->storage, &usage, &error);
    const bool is_own_disk = error.code == ATL_OK && is_on_system_disk(probe);
    usage.answered_at = atl_clock_monotonic();
    (void)pthread_mutex_lock(&lock);
    folder->ended++;
    folder->settings = hash_settings(&probe->storage);
    folder->has_created = probe->creates;
    folder->is_own_disk = is_own_disk;
    folder->error = error;
    folder->usage = usage;
    free_probe(probe);
    (void)pthread_mutex_unlock(&lock);
    (void)pthread_cond_broadcast(&answered);
    return NULL;
}

static const char *copy_text(struct probe *probe, const char *text)
{
    return atl_arena_copy_text(&probe->arena, text);
}

static bool start_probe(struct folder *folder, const struct storage_definition *storage, bool creates)
{
    pthread_t thread;
    struct probe *probe = atl_new0(struct probe);
    probe->folder = folder;
    probe->creates = creates;
    probe->storage = (struct storage_definition){.id = copy_text(probe, storage->id),
                                                 .type = storage->type,
                                                 .path = folder->path,
                                                 .contents = storage->contents,
                                                 .create_base = storage->create_base,
                                                 .create_subdirs = storage->create_subdirs,
                                                 .notices_mount = storage->notices_mount,
                                                 .mountpoint = copy_text(probe, storage->mountpoint)};
    for (size_t i = 0; i < STORAGE_CONTENTS; i++)
        probe->storage.dirs[i] = copy_text(probe, storage->dirs[i]);
    if (atl_thread_start(&thread, run_probe, probe) != 0) {
        free_probe(probe);
        return false;
    }
    (void)pthread_detach(thread);
    folder->started++;
    folder->mounts = 0;
    folder->started_at = atl_clock_monotonic();
    return true;
}

/* --- the callers, which have the lock --- */

/* Waits for the end of a probe, and starts one if none runs. Returns false after `patience` or `end`. */
static bool wait_for_probe(struct folder *folder, const struct storage_definition *storage, bool creates,
                           atl_ns patience, atl_ns end)
{
    if (folder->started == folder->ended && !start_probe(folder, storage, creates))
        return false;
    const uint64_t awaited = folder->started;
    end = folder->started_at + patience < end ? folder->started_at + patience : end;
    const struct timespec until = {.tv_sec = end / ATL_SECOND, .tv_nsec = end % ATL_SECOND};
    while (folder->ended < awaited && pthread_cond_clockwait(&answered, &lock, CLOCK_MONOTONIC, &until) == 0)
        continue;
    return folder->ended >= awaited;
}

/* Returns true if the folder's answer is about this storage. */
static bool wait_for_answer(struct folder *folder, const struct storage_definition *storage, bool creates)
{
    const uint64_t settings = hash_settings(storage);
    const uint64_t next = folder->started + 1; /* a running probe may have looked too early */
    const atl_ns began = atl_clock_monotonic();
    for (;;) {
        const bool has_answer = folder->ended > 0 && folder->settings == settings;
        if (has_answer && folder->ended >= next && (folder->has_created || !creates))
            return true;
        const bool has_ended =
            has_answer ? wait_for_probe(folder, storage, creates, PATIENCE, began + PATIENCE)
                       : wait_for_probe(folder, storage, creates, SILENCE_S * ATL_SECOND, INT64_MAX);
        if (!has_ended)
            return has_answer && folder->settings == settings && !hangs(folder);
    }
}

static enum atl_code fail_silent(const struct storage_definition *storage, struct atl_error *err)
{
    return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: '%s' has not answered for %d s",
                    storage->id, storage->path, SILENCE_S);
}

/* storage-worker watches the folders that it has mounted. */
static bool needs_probe(const struct storage_definition *storage)
{
    if (is_probe || storage->path == NULL || storage_access_of(storage) == STORAGE_MOUNTED)
        return false;
    (void)pthread_mutex_lock(&lock);
    const struct folder *folder = find_folder(storage->path);
    const bool is_trusted = folder->is_own_disk && folder->settings == hash_settings(storage) &&
                            atl_clock_monotonic() - folder->usage.answered_at < TRUST_AGE;
    (void)pthread_mutex_unlock(&lock);
    return !is_trusted;
}

static enum atl_code read_status(const struct storage_definition *storage, bool creates,
                                 struct storage_usage *ret_usage, struct atl_error *err)
{
    (void)pthread_mutex_lock(&lock);
    struct folder *folder = find_folder(storage->path);
    const bool has_answer = wait_for_answer(folder, storage, creates);
    const struct atl_error error = folder->error;
    if (has_answer && error.code == ATL_OK && ret_usage != NULL)
        *ret_usage = folder->usage;
    (void)pthread_mutex_unlock(&lock);
    if (!has_answer)
        return fail_silent(storage, err);
    if (error.code != ATL_OK && err != NULL)
        *err = error;
    return error.code;
}

enum atl_code dir_activate(const struct storage_definition *storage, struct atl_error *err)
{
    return needs_probe(storage) ? read_status(storage, true, NULL, err) : dir_create_folders(storage, err);
}

enum atl_code dir_read_usage(const struct storage_definition *storage, struct storage_usage *ret_usage,
                             struct atl_error *err)
{
    return needs_probe(storage) ? read_status(storage, false, ret_usage, err)
                                : dir_read_space(storage, ret_usage, err);
}

enum atl_code dir_check_alive(const struct storage_definition *storage, struct atl_error *err)
{
    if (!needs_probe(storage))
        return ATL_OK;
    (void)pthread_mutex_lock(&lock);
    struct folder *folder = find_folder(storage->path);
    const bool is_alive = wait_for_probe(folder, storage, false, SILENCE_S * ATL_SECOND, INT64_MAX);
    (void)pthread_mutex_unlock(&lock);
    return is_alive ? ATL_OK : fail_silent(storage, err);
}
