/* Removes snapshots and garbage from a bucket. It deletes versions by their ids, and writes no markers. */
#include <string.h>

#include "backup/format/digest_map.h"
#include "io/loop.h"
#include "pure/base/array.h"
#include "store/s3/bucket.h"

/* The collection checks the owner before each batch. */
constexpr int DELETIONS_PER_BATCH = 1000;

static enum atl_code fail_locked(int64_t until, struct atl_error *err)
{
    char date[ATL_PBS_TIME_TEXT_SIZE];
    atl_pbs_time_to_text(until, date);
    return atl_fail(err, ATL_E_LIMIT, NULL, "it is locked until %s", date);
}

/* Errors: LIMIT it is locked. Providers report a lock like a missing right, so this asks for the lock. */
static enum atl_code delete_version(struct backup_s3 *s3, const char *key, const char *id,
                                    struct atl_error *err)
{
    int64_t until = 0;
    const int64_t now = atl_clock_wall_seconds();
    const enum atl_code code = backup_s3_delete(s3, key, id, err);
    if (code == ATL_E_DENIED && backup_s3_read_lock(s3, key, id, &until, NULL) == ATL_OK && until >= now)
        return fail_locked(until, err);
    return code;
}

/* The used version goes last, so that no reader falls back to an older one. */
static enum atl_code delete_object(struct backup_s3 *s3, struct backup_s3_object *object,
                                   struct atl_error *err)
{
    if (object->is_present && object->locked_until >= atl_clock_wall_seconds())
        return fail_locked(object->locked_until, err);
    for (; object->others != NULL; object->others = object->others->next)
        ATL_TRY(delete_version(s3, object->key, object->others->id, err));
    if (object->is_present)
        ATL_TRY(delete_version(s3, object->key, object->id, err));
    *object = (struct backup_s3_object){.key = object->key};
    return ATL_OK;
}

enum atl_code backup_bucket_check_removal(void *user, const struct backup_ref *ref, struct atl_error *err)
{
    const struct backup_s3_object *manifest = backup_bucket_find_file(user, ref, ATL_PBS_MANIFEST_BLOB);
    if (manifest != NULL && manifest->is_present && manifest->locked_until >= atl_clock_wall_seconds())
        return fail_locked(manifest->locked_until, err);
    return ATL_OK;
}

/* The folder knows about protections and restores. After a kill in between, the refresh brings the copy back.
 */
enum atl_code backup_bucket_remove_snapshot(void *user, const struct backup_ref *ref, struct atl_error *err)
{
    struct backup_bucket *bucket = user;
    struct backup_s3_object *manifest = backup_bucket_find_file(bucket, ref, ATL_PBS_MANIFEST_BLOB);
    ATL_TRY(backup_bucket_check_removal(bucket, ref, err));
    ATL_TRY(backup_bucket_check_owner(bucket, err));
    ATL_TRY(backup_snapshot_remove(&bucket->store, ref, err));
    const enum atl_code code = manifest != NULL ? delete_object(bucket->s3, manifest, err) : ATL_OK;
    if (code == ATL_E_LIMIT || code == ATL_E_DENIED)
        (void)backup_bucket_mirror(bucket, ref, NULL, NULL);
    return code;
}

/* --- garbage collection --- */

struct sweep {
    struct backup_bucket *bucket;
    struct atl_arena arena;
    struct atl_pbs_digest_map used;
    struct backup_s3_objects garbage;
    size_t first; /* of the batch */
    atomic_size_t locked_count, refused_count;
    _Atomic uint64_t locked_bytes;
    struct atl_error refusal; /* the first one */
};

static void sweep_done(struct sweep *sweep)
{
    atl_arena_done(&sweep->arena);
    atl_pbs_digest_map_done(&sweep->used);
}

static enum atl_code mark_chunks(void *user, const char *, const struct atl_pbs_index *index,
                                 struct atl_error *)
{
    for (size_t i = 0; i < index->count; i++)
        atl_pbs_digest_map_set(user, &index->digests[i], 1);
    return ATL_OK;
}

/* All versions of a used key stay, because a reader at a point in time may need any of them. */
static bool is_unused(const struct sweep *sweep, const char *key)
{
    struct backup_s3_name name;
    const enum backup_s3_kind kind = backup_s3_read_key(key, &name);
    if (kind == BACKUP_S3_IS_CHUNK)
        return atl_pbs_digest_map_get(&sweep->used, &name.digest) == 0;
    if (kind != BACKUP_S3_IS_FILE && kind != BACKUP_S3_IS_MANIFEST)
        return kind == BACKUP_S3_IS_PROBE;
    const struct backup_ref ref = {name.ns, name.snapshot};
    const struct backup_s3_object *manifest =
        backup_bucket_find_file(sweep->bucket, &ref, ATL_PBS_MANIFEST_BLOB);
    return (manifest == NULL || !manifest->is_listed) &&
           !backup_snapshot_is_finished(&sweep->bucket->store, &ref);
}

static enum atl_code find_garbage(struct sweep *sweep, struct atl_error *err)
{
    const struct backup_bucket *bucket = sweep->bucket;
    const struct atl_map *objects = &bucket->ledger.objects;
    struct backup_refs refs = {0};
    if (bucket->unreadable_count > 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "cannot tell which chunks %zu unreadable snapshots use; the log names them",
                        bucket->unreadable_count);
    ATL_TRY(backup_bucket_list_snapshots(bucket, &sweep->arena, &refs, err));
    for (size_t i = 0; i < refs.count; i++) {
        ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&refs.items[i], NULL);
        struct atl_error why = {0};
        ATL_TRY(backup_work_progress(&bucket->work, 0.5 * (double)i / (double)refs.count,
                                     "reading the indexes", err));
        if (backup_visit_files(&bucket->store, &refs.items[i], mark_chunks, &sweep->used, &why) != ATL_OK)
            return atl_fail_from(err, &why, "cannot tell which chunks %s uses: %s", path, why.text);
    }
    for (size_t i = 0; i < objects->count; i++)
        if (is_unused(sweep, objects->items[i].key))
            ATL_PUSH(&sweep->arena, &sweep->garbage, objects->items[i].value);
    return ATL_OK;
}

/* A legal hold on one object must not keep the others. */
static enum atl_code sweep_item(void *user, size_t item, struct backup_checker *, struct atl_error *err)
{
    struct sweep *sweep = user;
    struct backup_s3_object *object = sweep->garbage.items[sweep->first + item];
    const enum atl_code code = delete_object(sweep->bucket->s3, object, err);
    if (code == ATL_E_LIMIT) {
        sweep->locked_count++;
        sweep->locked_bytes += object->size;
    }
    if (code == ATL_E_DENIED && sweep->refused_count++ == 0)
        sweep->refusal = *err;
    return code == ATL_E_LIMIT || code == ATL_E_DENIED ? ATL_OK : code;
}

enum atl_code backup_bucket_collect(struct backup_bucket *bucket, struct atl_error *err)
{
    ATL_CLEANUP(sweep_done) struct sweep sweep = {.bucket = bucket};
    uint64_t count_before = 0, count_after = 0;
    const uint64_t bytes_before = backup_s3_ledger_measure(&bucket->ledger, &count_before);
    ATL_TRY(find_garbage(&sweep, err));
    const size_t total = sweep.garbage.count;
    for (; sweep.first < total; sweep.first += DELETIONS_PER_BATCH) {
        const size_t count =
            total - sweep.first < DELETIONS_PER_BATCH ? total - sweep.first : DELETIONS_PER_BATCH;
        const struct backup_parallel parallel = {.count = count,
                                                 .fn = sweep_item,
                                                 .user = &sweep,
                                                 .what = "removing unused objects",
                                                 .start = 0.5 + 0.5 * (double)sweep.first / (double)total,
                                                 .end = 0.5 +
                                                        0.5 * (double)(sweep.first + count) / (double)total};
        ATL_TRY(backup_bucket_check_owner(bucket, err));
        ATL_TRY(backup_work_parallel(&bucket->work, &parallel, err));
    }
    const uint64_t bytes_after = backup_s3_ledger_measure(&bucket->ledger, &count_after);
    backup_work_log(&bucket->work, "removed %" PRIu64 " objects with %" PRIu64 " bytes",
                    count_before - count_after, bytes_before - bytes_after);
    if (sweep.locked_count > 0)
        backup_work_log(&bucket->work, "%zu unused objects with %" PRIu64 " bytes are still locked",
                        atomic_load(&sweep.locked_count), atomic_load(&sweep.locked_bytes));
    if (sweep.refused_count > 0)
        backup_work_warn(&bucket->work, "cannot remove %zu objects: %s", atomic_load(&sweep.refused_count),
                         sweep.refusal.text);
    return ATL_OK;
}
