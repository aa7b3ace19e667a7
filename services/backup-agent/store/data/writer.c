/* Writes one snapshot; see writer.h. ../README.md explains pins and the order of the commit. */
#include "store/data/writer.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/format/digest_map.h"
#include "core/store/marks.h"
#include "pure/base/upid.h"

constexpr int STAGED_MAX = 4096;
constexpr int GROUP_ATTEMPTS = 3;
constexpr int CHUNK_PINNED = 1;
constexpr int CHUNK_TAKEN = 2;
constexpr int CHUNK_USED = 4;
constexpr int CHUNK_FOUND = 8;

struct backup_writer {
    const struct backup_store *store;
    struct atl_arena arena;
    struct backup_ref ref;
    struct backup_ref base;
    struct atl_pbs_manifest base_manifest;
    char session[BACKUP_UNIQUE_NAME_SIZE];
    const char *folder; /* of the session */
    int group_fd, base_fd, session_fd, pins_fd;
    bool repairs, committed;
    void (*on_lookup)(void *user);
    void *lookup_user;
    off_t bad_tally; /* at the start */

    pthread_mutex_t mutex;
    struct atl_pbs_digest_map states; /* bits CHUNK_ */
    struct backup_digests staged;
    struct backup_digests taken; /* stored or claimed: their names may not be durable yet */
    struct backup_digests used;  /* by the indexes */
    struct atl_error failure;    /* the first write that failed */
};

void backup_checker_done(struct backup_checker *checker)
{
    atl_pbs_codec_free(ATL_STEAL(checker->codec));
    atl_buf_done(&checker->blob);
    atl_buf_done(&checker->data);
}

enum atl_code backup_chunk_check(struct backup_checker *checker, const struct atl_pbs_digest *digest,
                                 const struct atl_buf *blob, size_t *ret_size, struct atl_error *err)
{
    if (checker->codec == NULL)
        checker->codec = atl_pbs_codec_new(NULL);
    *ret_size = 0;
    enum atl_code code = atl_pbs_blob_decode(checker->codec, blob->data, blob->length, &checker->data, err);
    if (code != ATL_OK)
        return code == ATL_E_DENIED ? ATL_OK : code; /* DENIED: encrypted, and the CRC is right */
    struct atl_pbs_digest actual = atl_pbs_digest_of(NULL, checker->data.data, checker->data.length);
    if (checker->data.length == 0 || !atl_pbs_digest_equal(&actual, digest))
        return atl_fail(err, ATL_E_INVALID, "digest", "the data of the chunk has another digest");
    *ret_size = checker->data.length;
    return ATL_OK;
}

static off_t read_bad_tally(const struct backup_store *store)
{
    struct stat status;
    return fstatat(store->fd, BACKUP_BAD_TALLY, &status, 0) == 0 ? status.st_size : 0;
}

/* The tally makes the running backups look for their chunks again. */
static enum atl_code mark_bad(const struct backup_store *store, const struct atl_pbs_digest *digest,
                              struct atl_error *err)
{
    const struct atl_fs_write_options options = {
        .folder_fd = &store->fd, .open_flags = O_CREAT | O_APPEND, .mode = BACKUP_FILE_MODE};
    ATL_TRY(store->driver->mark_bad(store->chunks, digest, err));
    return atl_fs_write(BACKUP_BAD_TALLY, "\n", 1, &options, err);
}

enum atl_code backup_chunk_recheck(const struct backup_store *store, struct backup_checker *checker,
                                   const struct atl_pbs_digest *digest, size_t *ret_size,
                                   struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int sweep_fd = -1;
    if (backup_path_lock(store->fd, BACKUP_SWEEP_LOCK, (struct backup_lock){true, -1}, &sweep_fd, err) !=
        ATL_OK)
        return ATL_E_IO;
    enum atl_code code = store->driver->read(store->chunks, digest, &checker->blob, err);
    if (code == ATL_OK)
        code = backup_chunk_check(checker, digest, &checker->blob, ret_size, err);
    if (code == ATL_E_INVALID && mark_bad(store, digest, err) != ATL_OK)
        return ATL_E_IO;
    return code;
}

static enum atl_code lock_group(struct backup_writer *writer, struct atl_error *err)
{
    const struct backup_store *store = writer->store;
    ATL_FREE_AT_EXIT char *folder = backup_group_path(&writer->ref, NULL);
    ATL_TRY(backup_namespace_need(store, writer->ref.ns, err));
    enum atl_code code =
        ATL_E_ABSENT; /* another process may remove the empty group before we have the lock */
    for (int attempt = 0; code == ATL_E_ABSENT && attempt < GROUP_ATTEMPTS; attempt++) {
        code = backup_folder_make(store->fd, folder, err);
        if (code == ATL_OK)
            code = backup_path_lock(store->fd, folder, (struct backup_lock){true, BACKUP_LOCK_WAIT_MS},
                                    &writer->group_fd, err);
    }
    if (code == ATL_E_CONFLICT)
        return atl_fail(err, code, NULL, "another backup of the group '%s' is running", folder);
    return code;
}

static enum atl_code check_owner(struct backup_writer *writer, const struct backup_writer_options *options,
                                 bool has_snapshots, struct atl_error *err)
{
    const char *owner = backup_group_read(writer->store, &writer->ref, "owner", &writer->arena);
    if (owner[0] == '\0' && !has_snapshots)
        return backup_group_write(writer->store, &writer->ref, "owner", options->user, err);
    if (options->any_owner || atl_upid_owned_by(owner, options->user))
        return ATL_OK;
    return atl_fail(err, ATL_E_DENIED, NULL, "the group %s/%s belongs to '%s', not to '%s'",
                    writer->ref.snapshot.type, writer->ref.snapshot.id, owner, options->user);
}

static enum atl_code choose_base(struct backup_writer *writer, const struct backup_refs *snapshots,
                                 struct atl_error *err)
{
    const struct backup_store *store = writer->store;
    for (size_t i = 0; i < snapshots->count; i++) {
        const struct backup_ref *last = &snapshots->items[i];
        if (last->snapshot.time != writer->ref.snapshot.time && !backup_snapshot_is_finished(store, last))
            continue;
        if (last->snapshot.time >= writer->ref.snapshot.time)
            return atl_fail(err, ATL_E_INVALID, "backup-time",
                            "the backup time is not later than that of the group's last snapshot");
        if (backup_snapshot_hold(store, last, &writer->base_fd, NULL) == ATL_OK &&
            backup_snapshot_read_manifest(store, last, &writer->base_manifest, NULL) == ATL_OK &&
            strcmp(backup_marks_read(&writer->base_manifest).verify_state, "failed") != 0)
            writer->base = *last;
        break;
    }
    return ATL_OK;
}

/* The sweep lock keeps a garbage collection from taking the new folder for that of a dead session. */
static enum atl_code open_session(struct backup_writer *writer, struct atl_error *err)
{
    int fd = writer->store->fd;
    ATL_CLOSE_AT_EXIT int sweep_fd = -1;
    backup_unique_name(writer->session);
    writer->folder = atl_arena_format(&writer->arena, BACKUP_SESSIONS "/%s", writer->session);
    ATL_TRY(backup_path_lock(fd, BACKUP_SWEEP_LOCK, (struct backup_lock){false, -1}, &sweep_fd, err));
    if (mkdirat(fd, writer->folder, BACKUP_FOLDER_MODE) != 0)
        ATL_TRY(backup_fail_errno(err, "create", writer->folder));
    ATL_TRY(backup_path_lock(fd, writer->folder, (struct backup_lock){true, 0}, &writer->session_fd, err));
    writer->pins_fd = openat(writer->session_fd, "pins", O_WRONLY | O_CREAT | O_CLOEXEC, BACKUP_FILE_MODE);
    if (writer->pins_fd < 0 || mkdirat(writer->session_fd, "snapshot", BACKUP_FOLDER_MODE) != 0)
        return backup_fail_errno(err, "write to", writer->folder);
    return ATL_OK;
}

enum atl_code backup_writer_begin(const struct backup_store *store, const struct backup_ref *ref,
                                  const struct backup_writer_options *options,
                                  struct backup_writer **ret_writer, struct atl_error *err)
{
    struct backup_writer *writer = atl_new0(struct backup_writer);
    *writer = (struct backup_writer){
        .store = store, .ref = *ref, .group_fd = -1, .base_fd = -1, .session_fd = -1, .pins_fd = -1};
    writer->repairs = options->repairs;
    writer->on_lookup = options->on_lookup;
    writer->lookup_user = options->lookup_user;
    writer->bad_tally = read_bad_tally(store);
    writer->ref.ns = atl_arena_strdup(&writer->arena, ref->ns);
    pthread_mutex_init(&writer->mutex, NULL);
    struct backup_refs snapshots = {0};
    enum atl_code code = lock_group(writer, err);
    if (code == ATL_OK)
        code = backup_snapshot_list(store, &writer->ref, &writer->arena, &snapshots, err);
    if (code == ATL_OK)
        code = check_owner(writer, options, snapshots.count > 0, err);
    if (code == ATL_OK)
        code = writer->repairs ? backup_snapshot_hold(store, ref, &writer->base_fd, err)
                               : choose_base(writer, &snapshots, err);
    if (code == ATL_OK)
        code = open_session(writer, err);
    if (code != ATL_OK)
        backup_writer_free(writer);
    else
        *ret_writer = writer;
    return code;
}

static void close_session(struct backup_writer *writer)
{
    const struct backup_store *store = writer->store;
    ATL_CLOSE_AT_EXIT int gc_fd = -1;
    store->driver->discard(store->chunks, writer->session);
    backup_folder_remove(writer->session_fd, "snapshot");
    /* A running garbage collection may have missed the snapshot, and then needs the pins until it ends. */
    if (backup_path_lock(store->fd, BACKUP_GC_LOCK, (struct backup_lock){false, 0}, &gc_fd, NULL) == ATL_OK)
        backup_folder_remove(store->fd, writer->folder);
    if (!writer->committed && writer->taken.count > 0)
        backup_store_note_garbage(store);
}

void backup_writer_free(struct backup_writer *writer)
{
    if (writer == NULL)
        return;
    atl_close_ptr(&writer->base_fd);
    atl_close_ptr(&writer->group_fd);
    if (writer->group_fd >= 0 && !writer->committed)
        backup_group_tidy(writer->store, &writer->ref);
    atl_close_ptr(&writer->pins_fd);
    if (writer->session_fd >= 0)
        close_session(writer);
    atl_close_ptr(&writer->session_fd);
    atl_pbs_manifest_done(&writer->base_manifest);
    atl_pbs_digest_map_done(&writer->states);
    backup_digests_done(&writer->staged);
    backup_digests_done(&writer->taken);
    backup_digests_done(&writer->used);
    pthread_mutex_destroy(&writer->mutex);
    atl_arena_done(&writer->arena);
    free(writer);
}

enum atl_code backup_writer_check_original(const struct backup_writer *writer,
                                           const struct atl_pbs_manifest *manifest, struct atl_error *err)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest own = {0};
    enum atl_code code = backup_snapshot_read_manifest(writer->store, &writer->ref, &own, err);
    if (code != ATL_OK)
        return code == ATL_E_INVALID ? ATL_OK : code;
    bool is_same = own.file_count == manifest->file_count;
    for (size_t i = 0; is_same && i < own.file_count; i++) {
        const struct atl_pbs_file *file = atl_pbs_manifest_find(manifest, own.files[i].name);
        is_same = file != NULL && file->size == own.files[i].size &&
                  file->crypt_mode == own.files[i].crypt_mode &&
                  atl_pbs_digest_equal(&file->csum, &own.files[i].csum);
    }
    return is_same ? ATL_OK
                   : atl_fail(err, ATL_E_CONFLICT, NULL, "the source has a different backup with this name");
}

int64_t backup_writer_base_time(const struct backup_writer *writer)
{
    return writer->base.snapshot.time;
}

/*
 * Looks each chunk up once, unless `again` is set. The base or a pin keeps it from being collected, so only
 * a mark as bad can remove it.
 */
static enum atl_code need_chunks(struct backup_writer *writer, const struct atl_pbs_digest *digests,
                                 size_t count, bool again, struct atl_error *err)
{
    const struct backup_store *store = writer->store;
    for (size_t i = 0; i < count; i++) {
        uint32_t state = atl_pbs_digest_map_get(&writer->states, &digests[i]);
        uint64_t position = 0;
        if ((state & CHUNK_FOUND) != 0 && !again)
            continue;
        ATL_TRY(store->driver->locate(store->chunks, &digests[i], &position, err));
        atl_pbs_digest_map_set(&writer->states, &digests[i], state | CHUNK_FOUND);
        if (writer->on_lookup != NULL)
            writer->on_lookup(writer->lookup_user);
    }
    return ATL_OK;
}

enum atl_code backup_writer_read_base(struct backup_writer *writer, const char *name, struct atl_buf *bytes,
                                      struct atl_pbs_index *ret_index, struct atl_error *err)
{
    if (writer->base.ns == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "no valid previous backup");
    const struct atl_pbs_file *file = atl_pbs_manifest_find(&writer->base_manifest, name);
    struct atl_error why = {0};
    enum atl_code code = backup_snapshot_read(writer->store, &writer->base, name, bytes, &why);
    if (code == ATL_OK && file == NULL && atl_pbs_file_kind_of(name) != ATL_PBS_FILE_BLOB)
        code = atl_fail(&why, ATL_E_INVALID, NULL, "the manifest does not list '%s'", name);
    if (code == ATL_OK && file != NULL)
        code = backup_file_check(file, bytes, ret_index, &why);
    if (code == ATL_OK)
        code = need_chunks(writer, ret_index->digests, ret_index->count, false, &why);
    if (code != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "no valid previous backup: %s", why.text);
    return ATL_OK;
}

/* Returns the first failure from now on. The caller holds the mutex, as in the next three functions. */
static enum atl_code keep_failure(struct backup_writer *writer, enum atl_code code,
                                  const struct atl_error *why, struct atl_error *err)
{
    if (code != ATL_OK && writer->failure.code == ATL_OK)
        (void)atl_fail_as(&writer->failure, ATL_E_IO, NULL, why->text, why->coding);
    if (writer->failure.code != ATL_OK && err != NULL)
        *err = writer->failure;
    return writer->failure.code;
}

/* Returns true if the chunk did not have this bit yet. */
static bool set_state(struct backup_writer *writer, const struct atl_pbs_digest *digest, uint32_t bit)
{
    uint32_t state = atl_pbs_digest_map_get(&writer->states, digest);
    atl_pbs_digest_map_set(&writer->states, digest, state | bit);
    return (state & bit) == 0;
}

/* No garbage collection removes these chunks after this function has returned. */
static enum atl_code pin_chunks(struct backup_writer *writer, const struct atl_pbs_digest *digests,
                                size_t count, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_CLOSE_AT_EXIT int sweep_fd = -1;
    struct atl_error why = {0};
    for (size_t i = 0; i < count; i++)
        if (set_state(writer, &digests[i], CHUNK_PINNED))
            atl_buf_add(&bytes, &digests[i], sizeof digests[i]);
    if (bytes.length == 0 || writer->failure.code != ATL_OK)
        return keep_failure(writer, ATL_OK, &why, err);
    enum atl_code code = backup_path_lock(writer->store->fd, BACKUP_SWEEP_LOCK,
                                          (struct backup_lock){false, -1}, &sweep_fd, &why);
    if (code == ATL_OK && !atl_write_all(writer->pins_fd, bytes.data, bytes.length))
        code = backup_fail_errno(&why, "write to", writer->folder);
    return keep_failure(writer, code, &why, err);
}

/* The sweep lock keeps a verification from marking a chunk bad while a good one replaces it. */
static enum atl_code publish_staged(struct backup_writer *writer, struct atl_error *err)
{
    const struct backup_store *store = writer->store;
    ATL_CLOSE_AT_EXIT int sweep_fd = -1;
    enum atl_code code = store->driver->settle(store->chunks, writer->session, &writer->staged, err);
    if (code == ATL_OK)
        code =
            backup_path_lock(store->fd, BACKUP_SWEEP_LOCK, (struct backup_lock){false, -1}, &sweep_fd, err);
    for (size_t i = 0; code == ATL_OK && i < writer->staged.count; i++)
        code = store->driver->publish(store->chunks, writer->session, &writer->staged.items[i], err);
    writer->staged.count = 0;
    return code;
}

enum stored { STORED_NOTHING, STORED_PLAIN, STORED_ENCRYPTED };

/* Returns the kind of the intact chunk with this digest. `blob` is a checked chunk of the kind `new_kind`. */
static enum stored find_stored(const struct backup_store *store, struct backup_checker *checker,
                               const struct atl_pbs_digest *digest, const struct atl_buf *blob,
                               enum stored new_kind)
{
    const struct atl_buf *old = &checker->blob;
    size_t size = 0;
    if (store->driver->read(store->chunks, digest, &checker->blob, NULL) != ATL_OK)
        return STORED_NOTHING;
    if (old->length == blob->length && memcmp(old->data, blob->data, blob->length) == 0)
        return new_kind;
    if (backup_chunk_check(checker, digest, old, &size, NULL) != ATL_OK)
        return STORED_NOTHING;
    return size > 0 ? STORED_PLAIN : STORED_ENCRYPTED;
}

/* The snapshot would let its owner read the plain chunk. So the whole backup fails. */
static enum atl_code refuse_forgery(struct backup_writer *writer, struct atl_error *err)
{
    struct atl_error why = {0};
    (void)atl_fail(&why, ATL_E_INVALID, "digest", "an encrypted chunk has the digest of a plain chunk");
    pthread_mutex_lock(&writer->mutex);
    (void)keep_failure(writer, why.code, &why, NULL);
    pthread_mutex_unlock(&writer->mutex);
    return atl_fail_as(err, why.code, "digest", why.text, why.coding);
}

static enum atl_code take_chunk(struct backup_writer *writer, const struct atl_pbs_digest *digest,
                                bool *ret_is_first, struct atl_error *err)
{
    pthread_mutex_lock(&writer->mutex);
    enum atl_code code = pin_chunks(writer, digest, 1, err);
    *ret_is_first = set_state(writer, digest, CHUNK_TAKEN);
    if (*ret_is_first)
        backup_digests_add(&writer->taken, digest);
    pthread_mutex_unlock(&writer->mutex);
    return code;
}

enum atl_code backup_writer_put_chunk(struct backup_writer *writer, struct backup_checker *checker,
                                      const struct atl_pbs_digest *digest, size_t size,
                                      const struct atl_buf *blob, struct atl_error *err)
{
    const struct backup_store *store = writer->store;
    size_t actual = 0;
    bool is_first = false;
    ATL_TRY(backup_chunk_check(checker, digest, blob, &actual, err));
    if (actual != 0 && actual != size)
        return atl_fail(err, ATL_E_INVALID, "size", "the chunk has %zu bytes, not %zu", actual, size);
    ATL_TRY(take_chunk(writer, digest, &is_first, err));
    if (!is_first)
        return ATL_OK;
    /* A client cannot prove the digest of an encrypted chunk, so only a plain one replaces the other kind. */
    const enum stored kind = actual != 0 ? STORED_PLAIN : STORED_ENCRYPTED;
    const enum stored stored = find_stored(store, checker, digest, blob, kind);
    if (stored == kind)
        return ATL_OK;
    if (stored == STORED_PLAIN)
        return refuse_forgery(writer, err);
    struct atl_error why = {0};
    enum atl_code code = store->driver->stage(store->chunks, writer->session, digest, blob, &why);
    pthread_mutex_lock(&writer->mutex);
    if (code == ATL_OK)
        backup_digests_add(&writer->staged, digest);
    if (code == ATL_OK && writer->staged.count >= STAGED_MAX)
        code = publish_staged(writer, &why);
    code = keep_failure(writer, code, &why, err);
    pthread_mutex_unlock(&writer->mutex);
    return code;
}

enum atl_code backup_writer_claim_chunk(struct backup_writer *writer, const struct atl_pbs_digest *digest,
                                        struct atl_error *err)
{
    bool is_first = false;
    pthread_mutex_lock(&writer->mutex);
    enum atl_code code = pin_chunks(writer, digest, 1, err);
    bool is_taken = (atl_pbs_digest_map_get(&writer->states, digest) & CHUNK_TAKEN) != 0;
    pthread_mutex_unlock(&writer->mutex);
    if (code != ATL_OK || is_taken)
        return code;
    uint64_t position = 0;
    ATL_TRY(writer->store->driver->locate(writer->store->chunks, digest, &position, err));
    return take_chunk(writer, digest, &is_first, err);
}

enum atl_code backup_writer_put_file(struct backup_writer *writer, const char *name,
                                     const struct atl_buf *bytes, const struct atl_pbs_index *index,
                                     struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("snapshot/%s", name);
    const struct atl_fs_write_options options = {.folder_fd = &writer->session_fd,
                                                 .open_flags = O_CREAT | O_TRUNC,
                                                 .mode = BACKUP_FILE_MODE,
                                                 .sync = true};
    struct atl_error why = {0};
    enum atl_code code = atl_fs_write(path, bytes->data, bytes->length, &options, &why);
    pthread_mutex_lock(&writer->mutex);
    code = keep_failure(writer, code, &why, err);
    if (code == ATL_OK && index != NULL)
        code = pin_chunks(writer, index->digests, index->count, err);
    for (size_t i = 0; index != NULL && i < index->count; i++)
        if (set_state(writer, &index->digests[i], CHUNK_USED))
            backup_digests_add(&writer->used, &index->digests[i]);
    pthread_mutex_unlock(&writer->mutex);
    return code;
}

static enum atl_code move_into_group(struct backup_writer *writer, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&writer->ref, NULL);
    ATL_TRY(backup_path_sync(writer->session_fd, "snapshot", err));
    if (renameat(writer->session_fd, "snapshot", writer->store->fd, path) != 0)
        return backup_fail_errno(err, "create", path);
    writer->committed = true;
    return backup_path_sync(writer->group_fd, ".", err);
}

static enum atl_code replace_file(const struct backup_writer *writer, const char *name, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *from = atl_format("snapshot/%s", name);
    if (renameat(writer->session_fd, from, writer->base_fd, name) != 0)
        return backup_fail_errno(err, "replace", name);
    return backup_path_sync(writer->base_fd, ".", err);
}

/* The manifest changes last, so the snapshot counts as damaged until all its files are durable. */
static enum atl_code replace_files(struct backup_writer *writer, struct atl_error *err)
{
    struct atl_list names;
    enum atl_code code = backup_folder_list(writer->session_fd, "snapshot", &writer->arena, &names, err);
    for (size_t i = 0; code == ATL_OK && i < names.count; i++)
        if (strcmp(names.items[i], ATL_PBS_MANIFEST_BLOB) != 0)
            code = replace_file(writer, names.items[i], err);
    if (code == ATL_OK)
        code = backup_snapshot_edit(writer->store, &writer->ref,
                                    &(const struct backup_snapshot_edit){.unverify = true}, err);
    if (code == ATL_E_INVALID) /* the old manifest is damaged */
        code = replace_file(writer, ATL_PBS_MANIFEST_BLOB, err);
    writer->committed = code == ATL_OK;
    return code;
}

enum atl_code backup_writer_commit(struct backup_writer *writer, struct atl_pbs_manifest *manifest,
                                   struct atl_error *err)
{
    const struct backup_store *store = writer->store;
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    struct atl_error why = {0};
    backup_marks_set_verified(manifest, NULL, NULL);
    enum atl_code code = atl_pbs_manifest_encode(manifest, &bytes, &why);
    if (code == ATL_OK)
        code = backup_writer_put_file(writer, ATL_PBS_MANIFEST_BLOB, &bytes, NULL, &why);
    if (code == ATL_OK)
        code = publish_staged(writer, &why);
    if (code == ATL_OK)
        code = store->driver->flush(store->chunks, &writer->taken, &why);
    if (code == ATL_OK)
        code = need_chunks(writer, writer->used.items, writer->used.count,
                           read_bad_tally(store) != writer->bad_tally, &why);
    if (code == ATL_OK)
        code = writer->repairs ? replace_files(writer, &why) : move_into_group(writer, &why);
    return keep_failure(writer, code, &why, err);
}
