/* Keeps the manifests and indexes in the store's folder in step with the bucket. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/format/blob.h"
#include "core/store/marks.h"
#include "pure/base/array.h"
#include "store/s3/bucket.h"

/* A reader's file in the folder of an intact snapshot. It names the version of the manifest. */
#define STAMP ".s3-version"

constexpr int STAMP_BYTES_MAX = 8192;

static bool is_damage(enum atl_code code)
{
    return code == ATL_E_INVALID || code == ATL_E_ABSENT;
}

struct backup_s3_object *backup_bucket_find_file(const struct backup_bucket *bucket,
                                                 const struct backup_ref *ref, const char *name)
{
    return atl_map_get(&bucket->ledger.objects, backup_s3_file_key(ref->ns, &ref->snapshot, name).text);
}

enum atl_code backup_bucket_list_snapshots(const struct backup_bucket *bucket, struct atl_arena *arena,
                                           struct backup_refs *refs, struct atl_error *err)
{
    const struct backup_scope all = {.ns = "", .max_depth = ATL_PBS_NAMESPACE_DEPTH_MAX};
    struct backup_refs groups, snapshots;
    ATL_TRY(backup_group_list(&bucket->store, &all, arena, &groups, err));
    for (size_t i = 0; i < groups.count; i++) {
        ATL_TRY(backup_snapshot_list(&bucket->store, &groups.items[i], arena, &snapshots, err));
        for (size_t k = 0; k < snapshots.count; k++)
            ATL_PUSH(arena, refs, snapshots.items[k]);
    }
    return ATL_OK;
}

enum atl_code backup_visit_files(const struct backup_store *store, const struct backup_ref *ref,
                                 backup_file_fn *fn, void *user, struct atl_error *err)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(backup_snapshot_read_manifest(store, ref, &manifest, err));
    for (size_t i = 0; i < manifest.file_count; i++) {
        ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
        ATL_TRY(backup_snapshot_read(store, ref, manifest.files[i].name, &bytes, err));
        ATL_TRY(backup_file_check(&manifest.files[i], &bytes, &index, err));
        ATL_TRY(fn(user, manifest.files[i].name, &index, err));
    }
    return ATL_OK;
}

/* --- one snapshot --- */

struct mirrored {
    const struct backup_bucket *bucket;
    const struct backup_ref *ref;
    const struct backup_original *original; /* NULL: the bucket */
};

static enum atl_code fetch_file(const struct mirrored *snapshot, const char *name, struct atl_buf *bytes,
                                struct atl_error *err)
{
    if (snapshot->original != NULL)
        return backup_snapshot_read(snapshot->original->store, &snapshot->original->ref, name, bytes, err);
    const struct backup_s3_object *object = backup_bucket_find_file(snapshot->bucket, snapshot->ref, name);
    if (object == NULL || !object->is_present)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the bucket lacks '%s'", name);
    const size_t max_bytes = atl_pbs_file_kind_of(name) == ATL_PBS_FILE_BLOB
                                 ? (size_t)ATL_PBS_BLOB_MAX
                                 : (size_t)ATL_PBS_INDEX_BYTES_MAX;
    return backup_s3_get(snapshot->bucket->s3, object->key, object->id, max_bytes, bytes, err);
}

static enum atl_code fetch_listed_file(const struct mirrored *snapshot, const struct atl_pbs_file *file,
                                       struct atl_buf *bytes, struct atl_error *err)
{
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    ATL_TRY(fetch_file(snapshot, file->name, bytes, err));
    return backup_file_check(file, bytes, &index, err);
}

static enum atl_code fetch_manifest(const struct mirrored *snapshot, struct atl_pbs_manifest *manifest,
                                    struct atl_error *err)
{
    const struct atl_pbs_snapshot *wanted = &snapshot->ref->snapshot;
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    struct atl_error why = {0};
    ATL_TRY(fetch_file(snapshot, ATL_PBS_MANIFEST_BLOB, &bytes, err));
    if (atl_pbs_manifest_decode(bytes.data, bytes.length, manifest, &why) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "the manifest is damaged: %s", why.text);
    if (manifest->snapshot.time != wanted->time || strcmp(manifest->snapshot.type, wanted->type) != 0 ||
        strcmp(manifest->snapshot.id, wanted->id) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the manifest belongs to another snapshot");
    return ATL_OK;
}

/* The verification of the original says nothing about the copy. */
static enum atl_code keep_manifest(int fd, const char *folder, struct atl_pbs_manifest *manifest,
                                   struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_CLOSE_AT_EXIT int lock_fd = -1;
    backup_marks_set_verified(manifest, NULL, NULL);
    if (atl_pbs_manifest_encode(manifest, &bytes, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "the manifest is too large");
    ATL_TRY(backup_path_lock(fd, BACKUP_EDIT_LOCK, (struct backup_lock){true, -1}, &lock_fd, err));
    return backup_file_replace(fd, folder, ATL_PBS_MANIFEST_BLOB, &bytes, err);
}

enum atl_code backup_bucket_mirror(const struct backup_bucket *bucket, const struct backup_ref *ref,
                                   const struct backup_original *original, struct atl_error *err)
{
    const struct mirrored snapshot = {bucket, ref, original};
    const int fd = bucket->store.fd;
    ATL_FREE_AT_EXIT char *folder = backup_snapshot_path(ref, NULL);
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(fetch_manifest(&snapshot, &manifest, err));
    ATL_TRY(backup_folder_make(fd, folder, err));
    for (size_t i = 0; i < manifest.file_count; i++) {
        ATL_TRY(fetch_listed_file(&snapshot, &manifest.files[i], &bytes, err));
        ATL_TRY(backup_file_replace(fd, folder, manifest.files[i].name, &bytes, err));
    }
    if (fetch_file(&snapshot, ATL_PBS_LOG_BLOB, &bytes, NULL) == ATL_OK) /* no restore needs the log */
        ATL_TRY(backup_file_replace(fd, folder, ATL_PBS_LOG_BLOB, &bytes, err));
    return keep_manifest(fd, folder, &manifest, err);
}

static enum atl_code need_intact(const struct backup_bucket *bucket, const char *key, struct atl_error *err)
{
    const struct backup_s3_object *object = atl_map_get(&bucket->ledger.objects, key);
    if (backup_s3_is_intact(object))
        return ATL_OK;
    if (object == NULL || !object->is_listed)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the bucket lacks '%s'", key);
    return atl_fail(err, ATL_E_INVALID, NULL, "'%s' %s in the bucket", key,
                    object->is_current ? "is damaged" : "was overwritten");
}

static enum atl_code need_intact_file(void *user, const char *name, const struct atl_pbs_index *index,
                                      struct atl_error *err)
{
    const struct mirrored *snapshot = user;
    for (size_t i = 0; i < index->count; i++)
        ATL_TRY(need_intact(snapshot->bucket, backup_s3_chunk_key(&index->digests[i]).text, err));
    return need_intact(snapshot->bucket,
                       backup_s3_file_key(snapshot->ref->ns, &snapshot->ref->snapshot, name).text, err);
}

/* Costs no request. */
static enum atl_code need_intact_snapshot(const struct backup_bucket *bucket, const struct backup_ref *ref,
                                          struct atl_error *err)
{
    struct mirrored snapshot = {.bucket = bucket, .ref = ref};
    ATL_TRY(need_intact_file(&snapshot, ATL_PBS_MANIFEST_BLOB, &(const struct atl_pbs_index){0}, err));
    return backup_visit_files(&bucket->store, ref, need_intact_file, &snapshot, err);
}

static enum atl_code judge_file(const struct mirrored *snapshot, const char *name, enum atl_code code)
{
    struct backup_s3_object *object = backup_bucket_find_file(snapshot->bucket, snapshot->ref, name);
    if (object != NULL && is_damage(code))
        object->trust = BACKUP_S3_BAD;
    else if (object != NULL && code == ATL_OK && object->trust == BACKUP_S3_BAD)
        object->trust = BACKUP_S3_FOUND;
    return code;
}

enum atl_code backup_bucket_check_snapshot(void *user, const struct backup_ref *ref, struct atl_error *err)
{
    const struct mirrored snapshot = {.bucket = user, .ref = ref};
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(judge_file(&snapshot, ATL_PBS_MANIFEST_BLOB, fetch_manifest(&snapshot, &manifest, err)));
    for (size_t i = 0; i < manifest.file_count; i++)
        ATL_TRY(judge_file(&snapshot, manifest.files[i].name,
                           fetch_listed_file(&snapshot, &manifest.files[i], &bytes, err)));
    return need_intact_snapshot(user, ref, err);
}

/* --- the refresh --- */

struct refresh {
    struct backup_bucket *bucket;
    struct atl_arena arena;
    struct backup_refs wanted;
    struct atl_error *faults; /* one for each wanted snapshot */
    bool has_losses;          /* an object that the store used is no longer intact */
};

static void refresh_done(struct refresh *refresh)
{
    atl_arena_done(&refresh->arena);
}

static void write_stamp_text(const struct backup_bucket *bucket, const struct backup_ref *ref,
                             struct atl_buf *out)
{
    const struct backup_s3_object *manifest = backup_bucket_find_file(bucket, ref, ATL_PBS_MANIFEST_BLOB);
    atl_buf_printf(out, "%s %s %" PRId64 "\n", manifest->id, manifest->tag, bucket->ledger.point_in_time);
}

static bool is_mirrored(const struct backup_bucket *bucket, const struct backup_ref *ref)
{
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, STAMP);
    ATL_BUF_AT_EXIT struct atl_buf found = {0};
    ATL_BUF_AT_EXIT struct atl_buf wanted = {0};
    if (!backup_snapshot_is_finished(&bucket->store, ref))
        return false;
    write_stamp_text(bucket, ref, &wanted);
    return !bucket->ledger.follows ||
           (backup_file_read(bucket->store.fd, path, STAMP_BYTES_MAX, &found, NULL) == ATL_OK &&
            strcmp(found.data, wanted.data) == 0);
}

static void survey_ledger(struct refresh *refresh)
{
    const struct atl_map *objects = &refresh->bucket->ledger.objects;
    for (size_t i = 0; i < objects->count; i++) {
        const struct backup_s3_object *object = objects->items[i].value;
        struct backup_s3_name name;
        refresh->has_losses |= object->id != NULL && !backup_s3_is_intact(object);
        if (!object->is_listed || backup_s3_read_key(object->key, &name) != BACKUP_S3_IS_MANIFEST)
            continue;
        const struct backup_ref ref = {atl_arena_strdup(&refresh->arena, name.ns), name.snapshot};
        if (!is_mirrored(refresh->bucket, &ref))
            ATL_PUSH(&refresh->arena, &refresh->wanted, ref);
    }
    refresh->faults = atl_arena_array(&refresh->arena, struct atl_error, refresh->wanted.count + 1);
}

/* A mark as failed makes the writer's next sync repair the snapshot, and a reader fetch it again. */
static enum atl_code judge_copy(const struct backup_bucket *bucket, const struct backup_ref *ref,
                                struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_FREE_AT_EXIT char *folder = backup_snapshot_path(ref, NULL);
    struct atl_error why = {0};
    const enum atl_code code = need_intact_snapshot(bucket, ref, &why);
    if (!is_damage(code))
        return code == ATL_OK ? ATL_OK : atl_fail_from(err, &why, "%s", why.text);
    const struct backup_snapshot_edit edit = {.verify_state = "failed",
                                              .verify_upid = backup_verify_upid(&bucket->work, &arena)};
    backup_work_warn(&bucket->work, "%s is damaged: %s", folder, why.text);
    (void)unlinkat(bucket->store.fd, atl_arena_format(&arena, "%s/" STAMP, folder), 0);
    const enum atl_code edited = backup_snapshot_edit(&bucket->store, ref, &edit, err);
    return is_damage(edited) ? ATL_OK : edited; /* a damaged manifest counts as failed */
}

/* A restore may still hold the folder. The next refresh tries again. */
static void drop_copy(const struct backup_bucket *bucket, const struct backup_ref *ref)
{
    struct atl_error why = {0};
    (void)backup_snapshot_edit(&bucket->store, ref, &(const struct backup_snapshot_edit){.unprotect = true},
                               NULL);
    const enum atl_code code = backup_snapshot_remove(&bucket->store, ref, &why);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        backup_work_warn(&bucket->work, "%s", why.text);
}

/* The writer keeps a snapshot that has vanished. So a faulty listing never makes its chunks garbage. */
static enum atl_code review_copies(struct refresh *refresh, struct atl_error *err)
{
    const struct backup_bucket *bucket = refresh->bucket;
    struct backup_refs refs = {0};
    ATL_TRY(backup_bucket_list_snapshots(bucket, &refresh->arena, &refs, err));
    for (size_t i = 0; i < refs.count; i++) {
        const struct backup_ref *ref = &refs.items[i];
        const struct backup_s3_object *manifest = backup_bucket_find_file(bucket, ref, ATL_PBS_MANIFEST_BLOB);
        const bool is_gone = manifest == NULL || !manifest->is_listed;
        ATL_TRY(backup_work_progress(&bucket->work, 0, "comparing the snapshots", err));
        if (!backup_snapshot_is_finished(&bucket->store, ref) || (is_gone && bucket->ledger.follows))
            drop_copy(bucket, ref);
        else if (is_gone || (refresh->has_losses && is_mirrored(bucket, ref)))
            ATL_TRY(judge_copy(bucket, ref, err));
    }
    return ATL_OK;
}

/* One object that the key may not read must not hide the other snapshots. */
static enum atl_code fetch_snapshot(void *user, size_t item, struct backup_checker *, struct atl_error *err)
{
    const struct refresh *refresh = user;
    struct atl_error *fault = &refresh->faults[item];
    fault->code = backup_bucket_mirror(refresh->bucket, &refresh->wanted.items[item], NULL, fault);
    if (fault->code == ATL_OK || fault->code == ATL_E_DENIED || is_damage(fault->code))
        return ATL_OK;
    return atl_fail_from(err, fault, "%s", fault->text);
}

static enum atl_code settle_copy(struct backup_bucket *bucket, const struct backup_ref *ref,
                                 const struct atl_error *fault, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = backup_snapshot_path(ref, NULL);
    ATL_BUF_AT_EXIT struct atl_buf stamp = {0};
    if (fault->code != ATL_OK) {
        backup_work_warn(&bucket->work, "cannot read %s: %s", folder, fault->text);
        bucket->unreadable_count++;
        drop_copy(bucket, ref);
        return ATL_OK;
    }
    write_stamp_text(bucket, ref, &stamp);
    if (bucket->ledger.follows)
        ATL_TRY(backup_file_replace(bucket->store.fd, folder, STAMP, &stamp, err));
    return judge_copy(bucket, ref, err);
}

/* The snapshots come first: the chunks of each listed manifest are then in the later list. */
static enum atl_code list_bucket(struct backup_bucket *bucket, struct atl_error *err)
{
    static const char *const folders[] = {BACKUP_S3_CONTENT, BACKUP_S3_CHUNKS, BACKUP_S3_PROBES};
    BACKUP_LEDGER_FILE_AT_EXIT struct backup_ledger_file file = {0};
    struct backup_s3_ledger *ledger = &bucket->ledger;
    char time[ATL_PBS_TIME_TEXT_SIZE];
    ATL_TRY(backup_work_progress(&bucket->work, 0, "listing the bucket", err));
    ATL_TRY(backup_s3_has_versions(bucket->s3, &bucket->has_versions, err));
    if (!bucket->has_versions && (ledger->point_in_time != 0 || bucket->config->location->lock_mode != NULL))
        return atl_fail(err, ATL_E_STATE, NULL, "%s needs a bucket with versions, and the right to list them",
                        ledger->follows ? "point-in-time" : "lock-mode");
    ATL_TRY(backup_ledger_file_init(&file, bucket->store.fd, err));
    backup_s3_ledger_read(ledger, file.text, file.size);
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        ATL_TRY(backup_s3_list(bucket->s3, folders[i], bucket->has_versions, ledger, err));
    atl_pbs_time_to_text(ledger->first_change_time - 1, time);
    if (ledger->change_count > 0)
        backup_work_log(&bucket->work,
                        "objects were deleted or overwritten %" PRIu64
                        " times; the point-in-time before that is %s",
                        ledger->change_count, time);
    return ATL_OK;
}

enum atl_code backup_bucket_save_ledger(const struct backup_bucket *bucket, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    BACKUP_LEDGER_FILE_AT_EXIT struct backup_ledger_file file = {0};
    backup_s3_ledger_write(&bucket->ledger, &text);
    ATL_TRY(backup_ledger_file_init(&file, bucket->store.fd, err));
    if (file.size == text.length && (file.size == 0 || memcmp(file.text, text.data, file.size) == 0))
        return ATL_OK;
    return backup_file_replace(bucket->store.fd, ".atoll", BACKUP_S3_LEDGER, &text, err);
}

/* A saved ledger forgets a reader's losses, so the review comes before it. New snapshots need it. */
enum atl_code backup_bucket_refresh(struct backup_bucket *bucket, struct atl_error *err)
{
    ATL_CLEANUP(refresh_done) struct refresh refresh = {.bucket = bucket};
    ATL_TRY(list_bucket(bucket, err));
    survey_ledger(&refresh);
    ATL_TRY(review_copies(&refresh, err));
    bucket->is_listed = true;
    if (refresh.wanted.count == 0)
        return ATL_OK;
    const struct backup_parallel parallel = {.count = refresh.wanted.count,
                                             .fn = fetch_snapshot,
                                             .user = &refresh,
                                             .what = "fetching the indexes",
                                             .end = 1};
    ATL_TRY(backup_bucket_save_ledger(bucket, err));
    ATL_TRY(backup_work_parallel(&bucket->work, &parallel, err));
    for (size_t i = 0; i < refresh.wanted.count; i++)
        ATL_TRY(settle_copy(bucket, &refresh.wanted.items[i], &refresh.faults[i], err));
    backup_work_log(&bucket->work, "fetched the indexes of %zu snapshots",
                    refresh.wanted.count - bucket->unreadable_count);
    return ATL_OK;
}
