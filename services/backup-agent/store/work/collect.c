/* Garbage collection: marks the chunks of all indexes and pins, and removes the others. See ../README.md. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/format/digest_map.h"
#include "io/loop.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"
#include "store/work/work.h"
#include "task/task.h"

constexpr int BATCH_MAX = 256;
constexpr int DEPTH_MAX = 24;
constexpr int GC_LOCK_WAIT_MS = 10000;

struct candidate {
    struct atl_pbs_digest digest;
    int bad_number;
};

struct collection {
    const struct backup_work *work;
    const struct backup_store *store;
    struct atl_pbs_digest_map used;
    struct atl_pbs_digest_map pins_read; /* from the hash of a session's name to the number of pins */
    struct atl_buf candidates;           /* of struct candidate */
    uint64_t index_count, index_bytes;
    uint64_t chunk_count, bad_count, removed_chunks, removed_bad, removed_bytes, kept_bytes;
};

static void remove_dead_session(const struct backup_store *store, const char *name, struct atl_arena *arena)
{
    const char *folder = atl_arena_format(arena, BACKUP_SESSIONS "/%s", name);
    ATL_CLOSE_AT_EXIT int fd = -1;
    {
        ATL_CLOSE_AT_EXIT int sweep_fd = -1;
        if (backup_path_lock(store->fd, BACKUP_SWEEP_LOCK, (struct backup_lock){true, -1}, &sweep_fd, NULL) !=
                ATL_OK ||
            backup_path_lock(store->fd, folder, (struct backup_lock){true, 0}, &fd, NULL) != ATL_OK)
            return;
    }
    store->driver->discard(store->chunks, name);
    backup_folder_remove(fd, "snapshot");
    backup_folder_remove(store->fd, folder);
}

/* This must precede the marking, which then finds every snapshot that these sessions have committed. */
static enum atl_code remove_leftovers(const struct backup_store *store, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_list names;
    ATL_TRY(backup_folder_list(store->fd, BACKUP_SESSIONS, &arena, &names, err));
    for (size_t i = 0; i < names.count; i++)
        remove_dead_session(store, names.items[i], &arena);
    ATL_TRY(backup_folder_list(store->fd, BACKUP_TRASH, &arena, &names, err));
    for (size_t i = 0; i < names.count; i++)
        backup_folder_remove(store->fd, atl_arena_format(&arena, BACKUP_TRASH "/%s", names.items[i]));
    return ATL_OK;
}

static bool is_index_name(const char *name)
{
    const char *ending = strrchr(name, '.');
    return ending != NULL && (strcmp(ending, ".fidx") == 0 || strcmp(ending, ".didx") == 0);
}

/* Sorts the entries of one folder into `folders` and `indexes`. Follows links, and ignores what is gone. */
static enum atl_code scan_folder(int fd, const char *path, struct atl_arena *arena, struct atl_list *folders,
                                 struct atl_list *indexes, struct atl_error *err)
{
    struct atl_list names;
    size_t depth = 0;
    for (const char *at = path; *at != '\0'; at++)
        depth += *at == '/';
    if (depth > DEPTH_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "the folder '%s' lies too deep", path);
    ATL_TRY(backup_folder_list(fd, path, arena, &names, err));
    for (size_t i = 0; i < names.count; i++) {
        const char *child = atl_arena_format(arena, "%s/%s", path, names.items[i]);
        struct stat status;
        if (fstatat(fd, child, &status, 0) != 0)
            ATL_TRY(errno == ENOENT ? ATL_OK : backup_fail_errno(err, "read", child));
        else if (S_ISDIR(status.st_mode))
            atl_list_append(folders, child, arena);
        else if (is_index_name(names.items[i]))
            atl_list_append(indexes, child, arena);
    }
    return ATL_OK;
}

static enum atl_code mark_index(struct collection *collection, const char *path, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    struct atl_error why = {0};
    enum atl_code code = backup_file_read(collection->store->fd, path, ATL_PBS_INDEX_BYTES_MAX, &bytes, &why);
    if (code == ATL_E_ABSENT)
        return ATL_OK;
    if (code == ATL_OK)
        code = atl_pbs_index_decode(bytes.data, bytes.length, &index, &why);
    if (code != ATL_OK)
        return atl_fail(err, code, NULL, "no chunk was removed, because the index '%s' is unreadable: %s",
                        path, why.text);
    for (size_t i = 0; i < index.count; i++)
        atl_pbs_digest_map_set(&collection->used, &index.digests[i], 1);
    collection->index_count++;
    collection->index_bytes += index.size;
    return ATL_OK;
}

/* Walks the folders instead of listing snapshots: an index counts even if we do not accept its name. */
static enum atl_code mark_indexes(struct collection *collection, const char *roots, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_list folders = atl_list_from_text(roots, &arena);
    struct atl_list indexes = {0};
    for (size_t i = 0; i < folders.count; i++)
        ATL_TRY(scan_folder(collection->store->fd, folders.items[i], &arena, &folders, &indexes, err));
    for (size_t i = 0; i < indexes.count; i++) {
        ATL_TRY(backup_work_progress(collection->work, 0.5 * (double)i / (double)indexes.count,
                                     "reading the indexes", err));
        ATL_TRY(mark_index(collection, indexes.items[i], err));
    }
    return ATL_OK;
}

static enum atl_code mark_pins_of(struct collection *collection, const char *session, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format(BACKUP_SESSIONS "/%s/pins", session);
    ATL_CLOSE_AT_EXIT int fd = openat(collection->store->fd, path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? ATL_OK : backup_fail_errno(err, "read", path);
    struct atl_pbs_digest key = atl_pbs_digest_of(NULL, session, strlen(session));
    uint32_t count = atl_pbs_digest_map_get(&collection->pins_read, &key);
    struct atl_pbs_digest pins[BATCH_MAX];
    ssize_t size = 0;
    while ((size = pread(fd, pins, sizeof pins, (off_t)(count * sizeof *pins))) >= (ssize_t)sizeof *pins) {
        for (size_t i = 0; i < (size_t)size / sizeof *pins; i++, count++)
            atl_pbs_digest_map_set(&collection->used, &pins[i], 1);
        atl_pbs_digest_map_set(&collection->pins_read, &key, count);
    }
    return size >= 0 ? ATL_OK : backup_fail_errno(err, "read", path);
}

static enum atl_code mark_pins(struct collection *collection, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_list names;
    ATL_TRY(backup_folder_list(collection->store->fd, BACKUP_SESSIONS, &arena, &names, err));
    for (size_t i = 0; i < names.count; i++)
        ATL_TRY(mark_pins_of(collection, names.items[i], err));
    return ATL_OK;
}

/* A bad copy stays as long as a snapshot misses the chunk, because it may help a recovery. */
static bool is_garbage(const struct collection *collection, const struct candidate *chunk)
{
    const struct backup_store *store = collection->store;
    uint64_t position = 0;
    return atl_pbs_digest_map_get(&collection->used, &chunk->digest) == 0 ||
           (chunk->bad_number != BACKUP_CHUNK_GOOD &&
            store->driver->locate(store->chunks, &chunk->digest, &position, NULL) == ATL_OK);
}

static void keep_chunk(struct collection *collection, const struct candidate *chunk)
{
    const struct backup_store *store = collection->store;
    uint64_t bytes = 0;
    if (chunk->bad_number == BACKUP_CHUNK_GOOD &&
        store->driver->measure(store->chunks, &chunk->digest, &bytes, NULL) == ATL_OK)
        collection->kept_bytes += bytes;
}

static void on_chunk(const struct atl_pbs_digest *digest, int bad_number, void *user)
{
    struct collection *collection = user;
    const struct candidate chunk = {.digest = *digest, .bad_number = bad_number};
    collection->chunk_count += bad_number == BACKUP_CHUNK_GOOD;
    collection->bad_count += bad_number != BACKUP_CHUNK_GOOD;
    if (is_garbage(collection, &chunk))
        atl_buf_add(&collection->candidates, &chunk, sizeof chunk);
    else
        keep_chunk(collection, &chunk);
}

/* No session can add a pin while we hold the sweep lock. */
static enum atl_code remove_candidates(struct collection *collection, struct atl_error *err)
{
    const struct backup_store *store = collection->store;
    ATL_CLOSE_AT_EXIT int sweep_fd = -1;
    enum atl_code code =
        backup_path_lock(store->fd, BACKUP_SWEEP_LOCK, (struct backup_lock){true, -1}, &sweep_fd, err);
    if (code == ATL_OK)
        code = mark_pins(collection, err);
    for (size_t at = 0; code == ATL_OK && at < collection->candidates.length;
         at += sizeof(struct candidate)) {
        struct candidate chunk;
        uint64_t bytes = 0;
        memcpy(&chunk, collection->candidates.data + at, sizeof chunk);
        if (!is_garbage(collection, &chunk)) {
            keep_chunk(collection, &chunk);
            continue;
        }
        code = store->driver->remove(store->chunks, &chunk.digest, chunk.bad_number, &bytes, err);
        code = code == ATL_E_ABSENT ? ATL_OK : code;
        collection->removed_bytes += bytes;
        collection->removed_chunks += chunk.bad_number == BACKUP_CHUNK_GOOD;
        collection->removed_bad += chunk.bad_number != BACKUP_CHUNK_GOOD;
    }
    atl_buf_reset(&collection->candidates);
    return code;
}

static enum atl_code sweep(struct collection *collection, struct atl_error *err)
{
    const struct backup_store *store = collection->store;
    for (unsigned int prefix = 0; prefix < BACKUP_CHUNK_PREFIXES; prefix++) {
        ATL_TRY(backup_work_progress(collection->work, 0.5 + 0.5 * prefix / (double)BACKUP_CHUNK_PREFIXES,
                                     "removing unused chunks", err));
        ATL_TRY(store->driver->list(store->chunks, prefix, on_chunk, collection, err));
        if (collection->candidates.length >= BATCH_MAX * sizeof(struct candidate))
            ATL_TRY(remove_candidates(collection, err));
    }
    return remove_candidates(collection, err);
}

static void report(const struct collection *collection)
{
    ATL_BUF_AT_EXIT struct atl_buf status = {0};
    struct atl_error error = {0};
    uint64_t kept = collection->chunk_count - collection->removed_chunks;
    uint64_t still_bad = collection->bad_count - collection->removed_bad;
    backup_work_log(collection->work,
                    "removed %" PRIu64 " chunks with %" PRIu64 " bytes; %" PRIu64
                    " chunks remain for %" PRIu64 " indexes",
                    collection->removed_chunks, collection->removed_bytes, kept, collection->index_count);
    if (still_bad > 0)
        backup_work_warn(collection->work, "snapshots need %" PRIu64 " chunks that are marked bad",
                         still_bad);
    atl_json_add(&status,
                 "{'index-file-count':%" PRIu64 ",'index-data-bytes':%" PRIu64 ",'disk-chunks':%" PRIu64
                 ",'removed-chunks':%" PRIu64 ",'removed-bytes':%" PRIu64 ",'removed-bad':%" PRIu64
                 ",'still-bad':%" PRIu64 ",'pending-chunks':0,'pending-bytes':0"
                 ",'last-run-endtime':%" PRId64,
                 collection->index_count, collection->index_bytes, kept, collection->removed_chunks,
                 collection->removed_bytes, collection->removed_bad, still_bad, atl_clock_wall_seconds());
    atl_json_add(&status, ",'disk-bytes':%" PRIu64, collection->kept_bytes);
    if (collection->work->task != NULL) {
        const char *upid = atl_task_upid(collection->work->task);
        atl_json_add(&status, ",'upid':'%s'", upid);
    }
    atl_buf_char(&status, '}');
    if (backup_file_replace(collection->store->fd, ".atoll", BACKUP_GC_STATUS, &status, &error) != ATL_OK)
        backup_work_warn(collection->work, "%s", error.text);
}

/* Waits for a removal that the marking has seen, so that no power loss brings that snapshot back. */
static enum atl_code await_removals(const struct backup_store *store, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int edit_fd = -1;
    ATL_TRY(backup_path_lock(store->fd, BACKUP_EDIT_LOCK, (struct backup_lock){false, -1}, &edit_fd, err));
    return backup_path_sync(store->fd, BACKUP_TRASH, err);
}

enum atl_code backup_collect(const struct backup_work *work, struct atl_error *err)
{
    struct collection collection = {.work = work, .store = work->store};
    ATL_CLOSE_AT_EXIT int gc_fd = -1;
    enum atl_code code = backup_path_lock(work->store->fd, BACKUP_GC_LOCK,
                                          (struct backup_lock){true, GC_LOCK_WAIT_MS}, &gc_fd, err);
    if (code == ATL_E_CONFLICT)
        return atl_fail(err, code, NULL, "another garbage collection of this store is running");
    if (code == ATL_OK)
        code = remove_leftovers(work->store, err);
    if (code == ATL_OK)
        code = mark_indexes(&collection, "ct,host,ns,vm", err);
    if (code == ATL_OK) /* afterwards, so that it finds a snapshot that has moved there meanwhile */
        code = mark_indexes(&collection, BACKUP_BIN, err);
    if (code == ATL_OK)
        code = await_removals(work->store, err);
    if (code == ATL_OK)
        code = sweep(&collection, err);
    if (code == ATL_OK)
        report(&collection);
    atl_pbs_digest_map_done(&collection.used);
    atl_pbs_digest_map_done(&collection.pins_read);
    atl_buf_done(&collection.candidates);
    return code;
}
