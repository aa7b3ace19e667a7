/* Brings one snapshot into the bucket, and locks all that it needs. The manifest comes last. */
#include <string.h>

#include "backup/format/blob.h"
#include "backup/format/digest_map.h"
#include "core/s3/sign.h"
#include "io/loop.h"
#include "io/thread.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "store/s3/bucket.h"

/* One thread at a time reads and hashes a group. With more cores, the threads are faster each by itself. */
constexpr int GROUP_CORES_MAX = 4;

/* New chunks that were read together, so that the vector lanes can hash them at once. */
struct chunk_group {
    pthread_mutex_t lock;
    size_t next; /* the chunk that the next thread gets; its place here is next % ATL_PBS_LANES */
    struct atl_buf bytes[ATL_PBS_LANES];
    struct atl_pbs_sums sums[ATL_PBS_LANES];
    bool has_sums;
};

struct upload {
    struct backup_bucket *bucket;
    const struct backup_bucket_copy *copy;
    struct backup_s3_lock lock; /* of the chunks */
    struct atl_arena arena;
    struct atl_pbs_digest_map seen;
    struct atl_list names;            /* of the files; a manifest may repeat one */
    struct backup_s3_objects objects; /* all but the manifest */
    size_t grouped_count;             /* the first objects pass through the group */
    struct chunk_group group;
};

static void upload_done(struct upload *upload)
{
    for (size_t i = 0; i < ATL_PBS_LANES; i++)
        atl_buf_done(&upload->group.bytes[i]);
    atl_arena_done(&upload->arena);
    atl_pbs_digest_map_done(&upload->seen);
}

static void want_object(struct upload *upload, const char *key)
{
    ATL_PUSH(&upload->arena, &upload->objects, backup_s3_ledger_enter(&upload->bucket->ledger, key));
}

static enum atl_code want_file(void *user, const char *name, const struct atl_pbs_index *index,
                               struct atl_error *)
{
    struct upload *upload = user;
    const struct backup_ref *ref = &upload->copy->ref;
    for (size_t i = 0; i < index->count; i++) {
        if (atl_pbs_digest_map_get(&upload->seen, &index->digests[i]) == 0)
            want_object(upload, backup_s3_chunk_key(&index->digests[i]).text);
        atl_pbs_digest_map_set(&upload->seen, &index->digests[i], 1);
    }
    if (strcmp(name, ATL_PBS_LOG_BLOB) != 0 && !atl_list_has(&upload->names, name))
        want_object(upload, backup_s3_file_key(ref->ns, &ref->snapshot, name).text);
    atl_list_add(&upload->names, atl_arena_strdup(&upload->arena, name), &upload->arena);
    return ATL_OK;
}

/* Adds the log, and the markers of the namespace and its parents. */
static void want_extras(struct upload *upload)
{
    const struct backup_original *original = upload->copy->original;
    const struct backup_ref *ref = &upload->copy->ref;
    ATL_FREE_AT_EXIT char *log = backup_snapshot_path(&original->ref, ATL_PBS_LOG_BLOB);
    if (backup_path_exists(original->store->fd, log))
        want_object(upload, backup_s3_file_key(ref->ns, &ref->snapshot, ATL_PBS_LOG_BLOB).text);
    for (size_t length = 1; length <= strlen(ref->ns); length++)
        if (ref->ns[length] == '/' || ref->ns[length] == '\0')
            want_object(upload,
                        backup_s3_namespace_key(atl_arena_strndup(&upload->arena, ref->ns, length)).text);
}

static enum atl_code read_original(const struct backup_original *original, const char *key,
                                   struct atl_buf *bytes, struct atl_error *err)
{
    const struct backup_store *store = original->store;
    struct backup_s3_name name;
    const enum backup_s3_kind kind = backup_s3_read_key(key, &name);
    atl_buf_reset(bytes);
    if (kind == BACKUP_S3_IS_NAMESPACE)
        return ATL_OK;
    if (kind != BACKUP_S3_IS_CHUNK)
        return backup_snapshot_read(store, &original->ref, atl_path_name(key), bytes, err);
    ATL_TRY(store->driver->read(store->chunks, &name.digest, bytes, err));
    if (atl_pbs_blob_check(bytes->data, bytes->length, NULL, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "chunk %s is damaged in the source; verify that store",
                        atl_path_name(key));
    return ATL_OK;
}

/* An interrupted job may have left the object, but so may a stranger. */
static enum atl_code store_object(const struct upload *upload, struct backup_s3_object *object,
                                  struct backup_s3_lock lock, const struct atl_buf *bytes,
                                  const struct atl_pbs_sums *sums, struct atl_error *err)
{
    struct backup_bucket *bucket = upload->bucket;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct backup_s3_version version;
    if (backup_s3_is_intact(object) &&
        strcmp(object->tag, backup_s3_md5_hex(bytes->data, bytes->length, &arena)) == 0) {
        object->trust = BACKUP_S3_OWN;
        return ATL_OK;
    }
    const struct backup_s3_put put = {.key = object->key,
                                      .bytes = bytes,
                                      .sums = sums,
                                      .locked_until =
                                          backup_s3_upload_date(object, lock, atl_clock_wall_seconds())};
    ATL_TRY(backup_s3_put(bucket->s3, &put, &arena, &version, err));
    if (bucket->has_versions == (strcmp(version.id, BACKUP_S3_NONE) == 0))
        version.id = bucket->has_versions ? "null" : BACKUP_S3_NONE; /* as the listing will name it */
    pthread_mutex_lock(&bucket->arena_lock);
    backup_s3_ledger_replace(&bucket->ledger, object, &version);
    pthread_mutex_unlock(&bucket->arena_lock);
    object->locked_until = put.locked_until;
    return ATL_OK;
}

/* The provider refuses to shorten a lock that the ledger does not know. */
static enum atl_code lock_object(struct backup_s3 *s3, struct backup_s3_object *object,
                                 struct backup_s3_lock lock, struct atl_error *err)
{
    int64_t date = backup_s3_extension_date(object, lock, atl_clock_wall_seconds());
    if (date == 0)
        return ATL_OK;
    if (!object->is_present)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the bucket lacks '%s'", object->key);
    const enum atl_code code = backup_s3_extend_lock(s3, object->key, object->id, date, err);
    int64_t found = 0;
    if (code == ATL_E_DENIED && backup_s3_read_lock(s3, object->key, object->id, &found, NULL) == ATL_OK &&
        found >= lock.needed)
        date = found < date ? found : date; /* a new version must not inherit a stranger's date */
    else if (code != ATL_OK)
        return code;
    object->locked_until = date;
    return ATL_OK;
}

/* No other backup reuses a snapshot's files, so their locks need no generation. */
static enum atl_code secure_object(const struct upload *upload, struct backup_s3_object *object,
                                   struct atl_buf *bytes, struct atl_error *err)
{
    struct backup_s3_lock lock = upload->lock;
    if (atl_text_ends(object->key, "/" BACKUP_S3_NAMESPACE))
        lock = (struct backup_s3_lock){0};
    else if (!atl_text_begins(object->key, BACKUP_S3_CHUNKS))
        lock.granted = lock.needed;
    if (upload->copy->original != NULL && !(backup_s3_is_intact(object) && object->trust == BACKUP_S3_OWN)) {
        ATL_TRY(read_original(upload->copy->original, object->key, bytes, err));
        ATL_TRY(store_object(upload, object, lock, bytes, NULL, err));
    }
    return lock_object(upload->bucket->s3, object, lock, err);
}

/* Moves the chunks that the bucket lacks to the front, in their order. */
static void choose_grouped(struct upload *upload)
{
    struct backup_s3_object **objects = upload->objects.items;
    if (!atl_pbs_has_lanes() || atl_core_count() > GROUP_CORES_MAX)
        return;
    for (size_t i = 0; i < upload->objects.count; i++) {
        struct backup_s3_object *object = objects[i];
        if (backup_s3_is_intact(object) || !atl_text_begins(object->key, BACKUP_S3_CHUNKS))
            continue;
        objects[i] = objects[upload->grouped_count];
        objects[upload->grouped_count++] = object;
    }
}

static enum atl_code read_group(struct upload *upload, struct atl_error *err)
{
    struct chunk_group *group = &upload->group;
    size_t count = 0;
    for (; count < ATL_PBS_LANES && group->next + count < upload->grouped_count; count++) {
        struct atl_buf *bytes = &group->bytes[count];
        ATL_TRY(read_original(upload->copy->original, upload->objects.items[group->next + count]->key, bytes,
                              err));
        group->sums[count] = (struct atl_pbs_sums){.data = bytes->data, .size = bytes->length};
    }
    group->has_sums = atl_pbs_sum_lanes(group->sums, count);
    return ATL_OK;
}

/* The thread trades its buffer for that of the next chunk. */
static enum atl_code secure_next_chunk(struct upload *upload, struct atl_buf *bytes, struct atl_error *err)
{
    struct chunk_group *group = &upload->group;
    pthread_mutex_lock(&group->lock);
    const size_t place = group->next % ATL_PBS_LANES;
    const enum atl_code code = place == 0 ? read_group(upload, err) : ATL_OK;
    if (code != ATL_OK) {
        pthread_mutex_unlock(&group->lock);
        return code;
    }
    struct backup_s3_object *object = upload->objects.items[group->next++];
    const struct atl_pbs_sums sums = group->sums[place];
    const bool has_sums = group->has_sums;
    const struct atl_buf spare = *bytes;
    *bytes = group->bytes[place];
    group->bytes[place] = spare;
    pthread_mutex_unlock(&group->lock);

    ATL_TRY(store_object(upload, object, upload->lock, bytes, has_sums ? &sums : NULL, err));
    return lock_object(upload->bucket->s3, object, upload->lock, err);
}

static enum atl_code secure_item(void *user, size_t item, struct backup_checker *checker,
                                 struct atl_error *err)
{
    struct upload *upload = user;
    if (item < upload->grouped_count)
        return secure_next_chunk(upload, &checker->blob, err);
    return secure_object(upload, upload->objects.items[item], &checker->blob, err);
}

/* The manifest's lock in the ledger stands for the whole snapshot, so the provider must confirm it. */
static enum atl_code secure_manifest(const struct upload *upload, struct backup_s3_object *manifest,
                                     struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    int64_t until = 0;
    ATL_TRY(backup_bucket_check_owner(upload->bucket, err));
    ATL_TRY(secure_object(upload, manifest, &bytes, err));
    if (upload->lock.needed <= atl_clock_wall_seconds())
        return ATL_OK;
    const int64_t claimed = manifest->locked_until;
    manifest->locked_until = 0;
    ATL_TRY(backup_s3_read_lock(upload->bucket->s3, manifest->key, manifest->id, &until, err));
    if (until >= upload->lock.needed) {
        manifest->locked_until = claimed;
        return ATL_OK;
    }
    for (size_t i = 0; i < upload->objects.count; i++)
        upload->objects.items[i]->locked_until = 0;
    return atl_fail(err, ATL_E_IO, NULL, "the provider confirms a lock, but does not set it");
}

/* An earlier snapshot of the same name may have left other files. */
static void doubt_files(const struct upload *upload, struct backup_s3_object *manifest)
{
    for (size_t i = 0; i <= upload->objects.count; i++) {
        struct backup_s3_object *object = i < upload->objects.count ? upload->objects.items[i] : manifest;
        if (object->trust == BACKUP_S3_OWN && atl_text_begins(object->key, BACKUP_S3_CONTENT))
            object->trust = BACKUP_S3_FOUND;
    }
}

enum atl_code backup_bucket_upload(struct backup_bucket *bucket, const struct backup_bucket_copy *copy,
                                   struct atl_error *err)
{
    ATL_CLEANUP(upload_done)
    struct upload upload = {.bucket = bucket, .copy = copy, .group.lock = PTHREAD_MUTEX_INITIALIZER};
    const struct backup_ref *ref = &copy->ref;
    const struct backup_original from =
        copy->original != NULL ? *copy->original : (struct backup_original){&bucket->store, *ref};
    struct backup_s3_object *manifest = backup_s3_ledger_enter(
        &bucket->ledger, backup_s3_file_key(ref->ns, &ref->snapshot, ATL_PBS_MANIFEST_BLOB).text);
    const int64_t now = atl_clock_wall_seconds();
    ATL_TRY(backup_s3_plan_lock(bucket->config, ref->snapshot.time, now, &upload.lock, err));
    if (copy->original == NULL && backup_s3_extension_date(manifest, upload.lock, now) == 0)
        return ATL_OK;
    ATL_TRY(backup_visit_files(from.store, &from.ref, want_file, &upload, err));
    if (copy->original != NULL) {
        doubt_files(&upload, manifest);
        want_extras(&upload);
        choose_grouped(&upload);
    }
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, NULL);
    const struct backup_parallel parallel = {.count = upload.objects.count,
                                             .fn = secure_item,
                                             .user = &upload,
                                             .what = path,
                                             .start = copy->start,
                                             .end = copy->end};
    ATL_TRY(backup_work_parallel(&bucket->work, &parallel, err));
    return secure_manifest(&upload, manifest, err);
}
