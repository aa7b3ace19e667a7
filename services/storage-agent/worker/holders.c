/*
 * Records which volumes are active, and for whom; see worker.h.
 * RUN/storage-agent/active/STORAGE/VOLUME[@SNAPSHOT] has a line for each holder: "guest", "process PID
 * START", or "open FD DEVICE INODE" for the agent itself.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "core/chain.h"
#include "io/lock.h"
#include "io/log.h"
#include "io/process.h"
#include "pure/base/text.h"
#include "worker/lock.h"
#include "worker/worker.h"

/* A guest that reboots releases and prepares its volumes in any order, so a volume stays for a while. */
constexpr int RECORD_MAX_BYTES = 64 << 10;
constexpr int LINGER_S = 10;

static char *folder_of(const char *storage, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/storage-agent/active/%s", storage_process_run_dir(), storage);
}

static const char *record_of(const struct storage_volume *volume, const char *snapshot,
                             struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%s%s%s", folder_of(volume->storage, arena), volume->file,
                            snapshot != NULL ? "@" : "", snapshot ?: "");
}

/* The look at a descriptor must not wait for a server. */
static const char *describe_descriptor(int fd, struct atl_arena *arena)
{
    struct statx about;
    if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &about) != 0)
        return "";
    return atl_arena_format(arena, "open %d %u:%u %llu", fd, about.stx_dev_major, about.stx_dev_minor,
                            about.stx_ino);
}

static const char *describe_process(pid_t pid, struct atl_arena *arena)
{
    return atl_arena_format(arena, "process %d %" PRIu64, pid, atl_process_started(pid));
}

static bool is_alive(const char *holder, struct atl_arena *arena)
{
    int number = 0;
    if (sscanf(holder, "process %9d", &number) == 1)
        return atl_process_started(number) != 0 && strcmp(holder, describe_process(number, arena)) == 0;
    if (sscanf(holder, "open %9d", &number) == 1)
        return strcmp(holder, describe_descriptor(number, arena)) == 0;
    return strcmp(holder, "guest") == 0;
}

/* Returns the lines of the living holders, without the line `except`. */
static const char *read_holders(int fd, const char *except, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const char *kept = "";
    char *rest =
        lseek(fd, 0, SEEK_SET) == 0 && atl_fs_read_fd(fd, RECORD_MAX_BYTES, &text) ? text.data : NULL;
    while (rest != NULL) {
        const char *holder = strsep(&rest, "\n");
        if (strcmp(holder, except) != 0 && is_alive(holder, arena))
            kept = atl_arena_format(arena, "%s%s\n", kept, holder);
    }
    return kept;
}

static bool write_holders(int fd, const char *text)
{
    const size_t length = strlen(text);
    return pwrite(fd, text, length, 0) == (ssize_t)length && ftruncate(fd, (off_t)length) == 0;
}

static enum atl_code fail_record(struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot record the holders of a volume: %s", strerror(errno));
}

static enum atl_code add_holder(int record, const char *holder, struct atl_arena *arena,
                                struct atl_error *err)
{
    const char *text = atl_arena_format(arena, "%s%s\n", read_holders(record, holder, arena), holder);
    return write_holders(record, text) ? ATL_OK : fail_record(err);
}

/* The findings of `activate` name the other nodes that have the volume open, as the source of a migration. */
static enum atl_code fence_old_clients(const struct storage_definition *storage,
                                       const struct storage_worker_call *activation, struct atl_error *err)
{
    for (size_t i = 0; i < activation->reply->n_findings; i++) {
        struct storage_worker_call call = {
            .verb = ATL_VERB_FENCE, .volume = activation->volume, .to = activation->reply->findings[i]->name};
        bool is_fenced = false;
        if (call.to != NULL)
            ATL_TRY(storage_read_fenced(call.to, &is_fenced, err));
        if (is_fenced)
            ATL_TRY(storage_worker_call(storage, &call, err));
        if (is_fenced)
            atl_log(ATL_NOTICE, "client-fenced", "blocklisted the clients of '%s:%s' on the fenced node %s",
                    storage->id, call.volume, call.to);
    }
    return ATL_OK;
}

/* *ret_record stays locked, so that nobody deactivates the volume before it has its holder. */
static enum atl_code activate(const struct storage_definition *storage, const struct storage_volume *volume,
                              struct storage_worker_call *call, int *ret_record, struct atl_error *err)
{
    char *folder = folder_of(volume->storage, call->arena);
    (void)mkdir(atl_arena_strndup(call->arena, folder, (size_t)(strrchr(folder, '/') - folder)), 0700);
    (void)mkdir(folder, 0700); /* the lock reports a failure */
    *ret_record = atl_lock_removable(record_of(volume, call->snapshot, call->arena), true);
    if (*ret_record < 0)
        return fail_record(err);
    call->verb = ATL_VERB_ACTIVATE;
    call->volume = volume->file;
    call->read_only = volume->base || call->snapshot != NULL;
    ATL_TRY(storage_worker_call(storage, call, err));
    ATL_TRY(fence_old_clients(storage, call, err));
    if (call->reply->path != NULL || (call->for_qemu && call->reply->network != NULL))
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "the driver of storage '%s' gave no path", storage->id);
}

enum atl_code storage_holders_add(const struct storage_definition *storage,
                                  const struct storage_volume *volume, const struct storage_hold *hold,
                                  struct atl_arena *arena, Atoll__Storage__V1__WorkerReply **ret_reply,
                                  struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int record = -1;
    struct storage_worker_call call = {.snapshot = hold->snapshot,
                                       .for_qemu = hold->for_qemu,
                                       .only_reads = hold->only_reads,
                                       .for_windows = hold->for_windows,
                                       .arena = arena};
    ATL_TRY(activate(storage, volume, &call, &record, err));
    *ret_reply = call.reply;
    if (call.reply->network != NULL)
        return ATL_OK;
    if (hold->is_brief)
        return futimens(record, NULL) == 0 ? ATL_OK : fail_record(err);
    return add_holder(record, hold->pid != 0 ? describe_process((pid_t)hold->pid, arena) : "guest", arena,
                      err);
}

enum atl_code storage_holders_open(const struct storage_definition *storage,
                                   const struct storage_volume *volume, const char *snapshot, int *ret_fd,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int record = -1;
    struct storage_worker_call call = {.snapshot = snapshot, .only_reads = true, .arena = &arena};
    ATL_TRY(activate(storage, volume, &call, &record, err));
    ATL_CLOSE_AT_EXIT int fd = files_open(call.reply->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", call.reply->path, strerror(errno));
    ATL_TRY(add_holder(record, describe_descriptor(fd, &arena), &arena, err));
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

void storage_holders_release(const struct storage_volume *volume)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *path = record_of(volume, NULL, &arena);
    ATL_CLOSE_AT_EXIT int record = access(path, F_OK) == 0 ? atl_lock_removable(path, true) : -1;
    if (record >= 0 && write_holders(record, read_holders(record, "guest", &arena)))
        (void)futimens(record, NULL); /* LINGER_S counts from now */
}

void storage_holders_release_layers(const struct storage_volume *volume)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_layer layer;
    DIR *stream = opendir(folder_of(volume->storage, &arena));
    if (stream == NULL)
        return;
    for (const struct dirent *entry = readdir(stream); entry != NULL; entry = readdir(stream))
        if (storage_layer_read(volume, entry->d_name, &layer))
            storage_holders_release(&layer.device);
    (void)closedir(stream);
}

enum atl_code storage_holders_keep(const struct storage_volume *volume, const struct storage_hold *hold,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int record = atl_lock_removable(record_of(volume, NULL, &arena), true);
    if (record < 0)
        return fail_record(err);
    return add_holder(record, hold->pid != 0 ? describe_process((pid_t)hold->pid, &arena) : "guest", &arena,
                      err);
}

static enum atl_code deactivate(const struct storage_definition *storage, const char *path,
                                struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *name = atl_format("%s", strrchr(path, '/') + 1);
    char *snapshot = name;
    struct storage_worker_call call = {.verb = ATL_VERB_DEACTIVATE, .volume = strsep(&snapshot, "@")};
    struct atl_error cause = {0};
    call.snapshot = snapshot;
    const enum atl_code code = storage_worker_call(storage, &call, &cause);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    (void)unlink(path); /* a record that stays only causes another deactivation */
    return ATL_OK;
}

enum atl_code storage_holders_evict(const struct storage_definition *storage,
                                    const struct storage_volume *volume, const char *snapshot,
                                    struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *path = record_of(volume, snapshot, &arena);
    if (access(path, F_OK) != 0)
        return ATL_OK;
    ATL_CLOSE_AT_EXIT int record = atl_lock_removable(path, true);
    return record >= 0 ? deactivate(storage, path, err) : fail_record(err);
}

static void collect_volume(const struct storage_definition *storage, const char *path, long linger_s,
                           struct atl_arena *arena)
{
    struct stat st;
    ATL_CLOSE_AT_EXIT int record = atl_lock_removable(path, linger_s == 0);
    if (record < 0 || fstat(record, &st) != 0 || labs(time(NULL) - st.st_mtime) < linger_s ||
        read_holders(record, "", arena)[0] != '\0')
        return;
    (void)deactivate(storage, path, NULL); /* it is still open; the next round tries again */
}

static void collect(const struct storage_definition *storage, const char *prefix, long linger_s)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *folder = folder_of(storage->id, &arena);
    DIR *stream = opendir(folder);
    if (stream == NULL)
        return;
    for (const struct dirent *entry = readdir(stream); entry != NULL; entry = readdir(stream))
        if (entry->d_name[0] != '.' && atl_text_begins(entry->d_name, prefix))
            collect_volume(storage, atl_arena_format(&arena, "%s/%s", folder, entry->d_name), linger_s,
                           &arena);
    (void)closedir(stream);
}

void storage_holders_collect(const struct storage_definition *storage)
{
    collect(storage, "", LINGER_S);
}

void storage_holders_collect_snapshots(const struct storage_definition *storage,
                                       const struct storage_volume *volume)
{
    ATL_FREE_AT_EXIT char *prefix = atl_format("%s@", volume->file);
    collect(storage, prefix, 0);
}
