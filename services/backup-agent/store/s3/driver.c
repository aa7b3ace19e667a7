/* The chunk drivers of a store in a bucket: one for connections, and one for tasks. Both only read. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "backup/format/blob.h"
#include "core/store/settings.h"
#include "store/s3/bucket.h"
#include "store/state.h"

enum atl_code backup_s3_read_config(const char *state_dir, struct atl_arena *arena,
                                    Atoll__Datastore__V1__StoresFile **ret_file, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(atl_fs_read(atl_arena_format(arena, BACKUP_STORES_FILE, state_dir), BACKUP_STORES_BYTES_MAX, NULL,
                        &text, err));
    return backup_decode_stores(text.data, text.length, arena, ret_file, err);
}

enum atl_code backup_s3_fill_options(const Atoll__Datastore__V1__StoresFile *file,
                                     const Atoll__Datastore__V1__Store *config,
                                     struct backup_s3_options *options, struct atl_error *err)
{
    ATL_TRY(backup_s3_check_store(file, config, err));
    options->account = backup_s3_find_account(file, config->location->backend->client);
    options->bucket = config->location->backend->bucket;
    options->prefix = backup_s3_prefix(config);
    options->lock_mode = config->location->lock_mode;
    return ATL_OK;
}

/* Tasks replace the file and never change it, so the mapping stays valid. */
enum atl_code backup_ledger_file_init(struct backup_ledger_file *file, int store_fd, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = openat(store_fd, ".atoll/" BACKUP_S3_LEDGER, O_RDONLY | O_CLOEXEC);
    struct stat status;
    *file = (struct backup_ledger_file){0};
    if (fd < 0 || fstat(fd, &status) != 0)
        return errno == ENOENT ? ATL_OK : backup_fail_errno(err, "read", BACKUP_S3_LEDGER);
    void *text =
        status.st_size > 0 ? mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_PRIVATE, fd, 0) : NULL;
    if (text == MAP_FAILED)
        return backup_fail_errno(err, "read", BACKUP_S3_LEDGER);
    *file = (struct backup_ledger_file){text, (size_t)status.st_size};
    return ATL_OK;
}

void backup_ledger_file_done(struct backup_ledger_file *file)
{
    if (file->text != NULL)
        (void)munmap(file->text, file->size);
    *file = (struct backup_ledger_file){0};
}

int64_t backup_ledger_file_find_lock(const struct backup_ledger_file *file, const struct backup_ref *ref)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct backup_s3_key key = backup_s3_file_key(ref->ns, &ref->snapshot, ATL_PBS_MANIFEST_BLOB);
    const struct backup_s3_object *object = backup_s3_ledger_seek(file->text, file->size, key.text, &arena);
    return object != NULL ? object->locked_until : 0;
}

/* A failed request must never look like a damaged chunk. `id` NULL: the bucket has no such chunk. */
static enum atl_code fetch_chunk(struct backup_s3 *s3, const char *key, const char *id, struct atl_buf *blob,
                                 struct atl_error *err)
{
    struct atl_error why = {0};
    if (id == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the bucket lacks '%s'", key);
    const enum atl_code code = backup_s3_get(s3, key, id, ATL_PBS_BLOB_MAX, blob, &why);
    if (code == ATL_OK)
        return ATL_OK;
    return atl_fail(err, code == ATL_E_ABSENT || code == ATL_E_INVALID ? code : ATL_E_IO, NULL, "%s",
                    why.text);
}

/* No order of requests is faster than another. */
static enum atl_code bucket_locate(void *, const struct atl_pbs_digest *, uint64_t *ret_position,
                                   struct atl_error *)
{
    *ret_position = 1;
    return ATL_OK;
}

static void replace_driver(struct backup_store *store, const struct backup_chunk_driver *driver, void *self)
{
    store->driver->close(store->chunks);
    store->driver = driver;
    store->chunks = self;
}

/* --- for a connection, which searches the ledger's file and so starts at once --- */

struct viewer {
    struct atl_arena arena;
    struct backup_s3 *s3;
    struct backup_ledger_file ledger;
    bool has_point_in_time;
};

static void viewer_close(void *self)
{
    struct viewer *viewer = self;
    backup_s3_free(&viewer->s3);
    backup_ledger_file_done(&viewer->ledger);
    atl_arena_done(&viewer->arena);
    free(viewer);
}

/* The bucket may be ahead of the file. The client checks each chunk against its digest. */
static enum atl_code viewer_read(void *self, const struct atl_pbs_digest *digest, struct atl_buf *blob,
                                 struct atl_error *err)
{
    const struct viewer *viewer = self;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct backup_s3_key key = backup_s3_chunk_key(digest);
    const struct backup_s3_object *object =
        backup_s3_ledger_seek(viewer->ledger.text, viewer->ledger.size, key.text, &arena);
    struct atl_error why = {0};
    const enum atl_code code =
        fetch_chunk(viewer->s3, key.text, object != NULL ? object->id : NULL, blob, &why);
    if (code == ATL_E_ABSENT && !viewer->has_point_in_time)
        return fetch_chunk(viewer->s3, key.text, BACKUP_S3_NONE, blob, err);
    return code == ATL_OK ? ATL_OK : atl_fail(err, code, NULL, "%s", why.text);
}

enum atl_code backup_store_open(struct backup_store *store, const Atoll__Datastore__V1__Store *config,
                                const char *state_dir, struct atl_error *err)
{
    static const struct backup_chunk_driver driver = {
        .close = viewer_close, .locate = bucket_locate, .read = viewer_read};
    ATL_TRY(backup_store_init(store, config->path, err));
    if (!backup_is_in_bucket(config))
        return ATL_OK;
    struct viewer *viewer = atl_new0(struct viewer);
    Atoll__Datastore__V1__StoresFile *file = NULL;
    struct backup_s3_options options = {0};
    replace_driver(store, &driver, viewer);
    ATL_TRY(backup_s3_read_config(state_dir, &viewer->arena, &file, err));
    ATL_TRY(backup_s3_fill_options(file, config, &options, err));
    viewer->s3 = backup_s3_new(&options);
    viewer->has_point_in_time = backup_s3_point_in_time(config) != 0;
    return backup_ledger_file_init(&viewer->ledger, store->fd, err);
}

/* --- for a task, which owns the ledger --- */

static void bucket_close(void *)
{
}

/* A chunk that was marked bad gets a new chance with each verification. */
static enum atl_code bucket_read(void *self, const struct atl_pbs_digest *digest, struct atl_buf *blob,
                                 struct atl_error *err)
{
    const struct backup_bucket *bucket = self;
    const struct backup_s3_key key = backup_s3_chunk_key(digest);
    struct backup_s3_object *object = atl_map_get(&bucket->ledger.objects, key.text);
    if (object == NULL || !object->is_present)
        return fetch_chunk(bucket->s3, key.text, NULL, blob, err);
    const enum atl_code code = fetch_chunk(bucket->s3, key.text, object->id, blob, err);
    ATL_CLEANUP(backup_checker_done) struct backup_checker checker = {0};
    size_t size = 0;
    if (code == ATL_E_ABSENT)
        object->trust = BACKUP_S3_BAD;
    else if (code == ATL_OK && object->trust == BACKUP_S3_BAD &&
             backup_chunk_check(&checker, digest, blob, &size, NULL) == ATL_OK)
        object->trust = BACKUP_S3_FOUND;
    return code;
}

static enum atl_code bucket_mark_bad(void *self, const struct atl_pbs_digest *digest, struct atl_error *)
{
    struct backup_bucket *bucket = self;
    backup_s3_ledger_enter(&bucket->ledger, backup_s3_chunk_key(digest).text)->trust = BACKUP_S3_BAD;
    return ATL_OK;
}

void backup_bucket_attach_driver(struct backup_bucket *bucket)
{
    static const struct backup_chunk_driver driver = {
        .close = bucket_close, .locate = bucket_locate, .read = bucket_read, .mark_bad = bucket_mark_bad};
    replace_driver(&bucket->store, &driver, bucket);
}
