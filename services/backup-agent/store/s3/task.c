/* The frame of each task on a bucket: take the lock, check the owner, refresh, work, save and report. */
#include "task/task.h"

#include <string.h>
#include <unistd.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "core/store/settings.h"
#include "pure/base/text.h"
#include "store/s3/bucket.h"
#include "store/state.h"
#include "task/wait.h"

constexpr int IDENTITY_BYTES_MAX = 512;
constexpr int TURN_STEP_MS = 200;

#define BUCKET_AT_EXIT ATL_CLEANUP(bucket_done)
static void bucket_done(struct backup_bucket *bucket)
{
    backup_s3_free(&bucket->s3);
    backup_s3_ledger_done(&bucket->ledger);
    backup_store_done(&bucket->store);
    atl_close_ptr(&bucket->lock_fd);
    atl_arena_done(&bucket->arena);
}

static enum atl_code await_other_tasks(struct backup_bucket *bucket, struct atl_error *err)
{
    for (bool is_first = true;; is_first = false) {
        const enum atl_code code =
            backup_path_lock(bucket->store.fd, BACKUP_GC_LOCK, (struct backup_lock){true, TURN_STEP_MS},
                             &bucket->lock_fd, err);
        if (code != ATL_E_CONFLICT)
            return code;
        if (is_first)
            backup_work_log(&bucket->work, "waiting for another task on backup store '%s'",
                            bucket->config->store);
        ATL_TRY(backup_work_progress(&bucket->work, 0, "waiting for another task", err));
    }
}

static void replace_client(struct backup_bucket *bucket, struct backup_s3_options options)
{
    options.cancel = atl_task_cancel(bucket->work.task);
    backup_s3_free(&bucket->s3);
    bucket->s3 = backup_s3_new(&options);
    bucket->work.threads = backup_s3_width(bucket->s3);
}

static enum atl_code open_bucket(struct backup_bucket *bucket, struct atl_task *task, struct atl_error *err)
{
    const Atoll__Datastore__V1__Store *config = bucket->config;
    bucket->work = (struct backup_work){.store = &bucket->store,
                                        .task = task,
                                        .user = bucket,
                                        .check_snapshot = backup_bucket_check_snapshot,
                                        .check_removal = backup_bucket_check_removal,
                                        .remove_snapshot = backup_bucket_remove_snapshot};
    bucket->ledger.follows = backup_is_read_only(config);
    bucket->ledger.point_in_time = backup_s3_point_in_time(config);
    if (!bucket->ledger.follows)
        bucket->store.garbage_marker =
            atl_arena_format(&bucket->arena, BACKUP_GARBAGE_FILE, atl_task_state_dir(task), config->store);
    ATL_TRY(backup_store_init(&bucket->store, config->path, err));
    backup_bucket_attach_driver(bucket);
    return await_other_tasks(bucket, err);
}

static const char *name_place(struct backup_bucket *bucket)
{
    return atl_arena_format(&bucket->arena, "%s/%s ", bucket->config->location->backend->bucket,
                            backup_s3_prefix(bucket->config));
}

/* Errors: ABSENT; INVALID. */
static enum atl_code read_identity(struct backup_bucket *bucket, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(backup_file_read(bucket->store.fd, ".atoll/" BACKUP_S3_IDENTITY, IDENTITY_BYTES_MAX, &text, err));
    const char *id = atl_text_after(text.data, name_place(bucket));
    if (id == NULL || id[0] == '\0')
        return atl_fail(err, ATL_E_INVALID, "path", "'%s' belongs to another bucket or prefix",
                        bucket->config->path);
    bucket->identity = atl_arena_strdup(&bucket->arena, id);
    return ATL_OK;
}

static enum atl_code count_groups(const struct backup_store *store, size_t *ret_count, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct backup_scope all = {.ns = "", .max_depth = ATL_PBS_NAMESPACE_DEPTH_MAX};
    struct backup_refs groups;
    ATL_TRY(backup_group_list(store, &all, &arena, &groups, err));
    *ret_count = groups.count;
    return ATL_OK;
}

/* A refresh would remove the snapshots of any other store. A failed creation leaves a folder without any. */
static enum atl_code reset_folder(const struct backup_store *store, const char *path, struct atl_error *err)
{
    static const char *const files[] = {".atoll/" BACKUP_S3_LEDGER, ".atoll/" BACKUP_S3_STATUS,
                                        ".atoll/" BACKUP_S3_IDENTITY};
    size_t count = 0;
    ATL_TRY(count_groups(store, &count, err));
    if (count > 0)
        return atl_fail(err, ATL_E_INVALID, "path",
                        "'%s' holds the snapshots of another store or bucket; choose an empty folder", path);
    for (size_t i = 0; i < ATL_COUNT(files); i++)
        if (backup_path_exists(store->fd, files[i]) && unlinkat(store->fd, files[i], 0) != 0)
            return backup_fail_errno(err, "remove", files[i]);
    return ATL_OK;
}

static enum atl_code make_identity(struct backup_bucket *bucket, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    char id[BACKUP_UNIQUE_NAME_SIZE];
    if (read_identity(bucket, NULL) == ATL_OK)
        return ATL_OK;
    ATL_TRY(reset_folder(&bucket->store, bucket->config->path, err));
    backup_unique_name(id);
    atl_buf_printf(&text, "%s%s", name_place(bucket), id);
    ATL_TRY(backup_file_replace(bucket->store.fd, ".atoll", BACKUP_S3_IDENTITY, &text, err));
    return read_identity(bucket, err);
}

static enum atl_code save_status(const struct backup_bucket *bucket, struct atl_error *err)
{
    const struct backup_s3_counters *counters = backup_s3_counters(bucket->s3);
    auto row = pb_datastore_store();
    auto status = pb_datastore_bucket_status();
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    uint64_t count = 0;
    row.bucket_status = &status;
    pb_datastore_store_set_used(&row, backup_s3_ledger_measure(&bucket->ledger, &count));
    pb_datastore_bucket_status_set_objects(&status, count);
    pb_datastore_bucket_status_set_requests(&status, counters->gets + counters->puts + counters->deletes);
    pb_datastore_bucket_status_set_uploaded(&status, counters->uploaded_bytes);
    pb_datastore_bucket_status_set_downloaded(&status, counters->downloaded_bytes);
    pb_datastore_bucket_status_set_extended(&status, counters->extensions);
    uint8_t *room = (uint8_t *)atl_buf_reserve(&bytes, protobuf_c_message_get_packed_size(&row.base));
    bytes.length = protobuf_c_message_pack(&row.base, room);
    backup_work_log(&bucket->work, "the bucket holds %" PRIu64 " objects with %" PRIu64 " bytes", count,
                    row.used);
    return backup_file_replace(bucket->store.fd, ".atoll", BACKUP_S3_STATUS, &bytes, err);
}

static void log_requests(const struct backup_bucket *bucket)
{
    const struct backup_s3_counters *counters = backup_s3_counters(bucket->s3);
    backup_work_log(&bucket->work,
                    "requests: %" PRIu64 " GET, %" PRIu64 " PUT (%" PRIu64 " to extend locks), %" PRIu64
                    " DELETE; sent %" PRIu64 " bytes, received %" PRIu64,
                    (uint64_t)counters->gets, (uint64_t)counters->puts, (uint64_t)counters->extensions,
                    (uint64_t)counters->deletes, (uint64_t)counters->uploaded_bytes,
                    (uint64_t)counters->downloaded_bytes);
    if (counters->slowdowns > 0)
        backup_work_log(&bucket->work, "the provider asked %" PRIu64 " times to slow down",
                        (uint64_t)counters->slowdowns);
}

/* A failed task saves the ledger too, so that the next one goes on from there. */
static enum atl_code finish_task(const struct backup_bucket *bucket, enum atl_code code,
                                 struct atl_error *err)
{
    struct atl_error why = {0};
    const bool is_saved = !bucket->is_listed || (backup_bucket_save_ledger(bucket, &why) == ATL_OK &&
                                                 save_status(bucket, &why) == ATL_OK);
    log_requests(bucket);
    if (code != ATL_OK && atl_task_stopped(bucket->work.task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    return code != ATL_OK || is_saved ? code : atl_fail_from(err, &why, "%s", why.text);
}

static enum atl_code prepare_plain_folder(const char *path, struct atl_error *err)
{
    BACKUP_STORE_AT_EXIT struct backup_store store = {0};
    ATL_TRY(backup_store_init(&store, path, err));
    return backup_path_exists(store.fd, ".atoll/" BACKUP_S3_IDENTITY) ? reset_folder(&store, path, err)
                                                                      : ATL_OK;
}

static enum atl_code greet_provider(struct backup_bucket *bucket, bool takes_over, struct atl_error *err)
{
    if (bucket->ledger.follows)
        return backup_s3_has_versions(bucket->s3, &bucket->has_versions, err);
    ATL_TRY(backup_bucket_probe(bucket, err));
    return backup_bucket_claim(bucket, takes_over, err);
}

/* A wrong prefix would look like a store without backups. */
static enum atl_code read_new_store(struct backup_bucket *bucket, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(backup_bucket_refresh(bucket, err));
    if (bucket->ledger.follows && bucket->ledger.version_count == 0 &&
        backup_s3_get(bucket->s3, BACKUP_S3_OWNER, BACKUP_S3_NONE, IDENTITY_BYTES_MAX, &bytes, NULL) ==
            ATL_E_ABSENT)
        return atl_fail(
            err, ATL_E_ABSENT, "store-prefix",
            "the bucket has no store in '%s'; set store-prefix to the name of the store that wrote it",
            backup_s3_prefix(bucket->config));
    return ATL_OK;
}

enum atl_code backup_bucket_create(struct atl_task *task, const Atoll__Datastore__V1__Job *job,
                                   struct atl_error *err)
{
    BUCKET_AT_EXIT struct backup_bucket bucket = {
        .config = job->store, .lock_fd = -1, .arena_lock = PTHREAD_MUTEX_INITIALIZER};
    Atoll__Datastore__V1__StoresFile *file = NULL;
    struct backup_s3_options options = {.is_impatient = true};
    if (!backup_is_in_bucket(job->store))
        return prepare_plain_folder(job->store->path, err);
    ATL_TRY(backup_s3_read_config(atl_task_state_dir(task), &bucket.arena, &file, err));
    ATL_TRY(backup_s3_fill_options(file, job->store, &options, err));
    ATL_TRY(open_bucket(&bucket, task, err));
    ATL_TRY(make_identity(&bucket, err));
    replace_client(&bucket, options);
    ATL_TRY(greet_provider(&bucket, job->overwrite_in_use, err));
    log_requests(&bucket);
    options.is_impatient = false;
    replace_client(&bucket, options);
    return finish_task(&bucket, read_new_store(&bucket, err), err);
}

static enum atl_code do_job(struct backup_bucket *bucket, const Atoll__Datastore__V1__Job *job,
                            struct atl_error *err)
{
    const bool collects = !job->refresh && job->sync == NULL && job->verify == NULL && job->prune == NULL &&
                          job->deletion == NULL;
    if (!job->refresh && job->verify == NULL)
        ATL_TRY(backup_bucket_check_owner(bucket, err));
    ATL_TRY(backup_bucket_refresh(bucket, err));
    if (collects) {
        (void)unlink(bucket->store.garbage_marker);
        return backup_bucket_collect(bucket, err);
    }
    if (job->deletion != NULL)
        return backup_delete_snapshots(&bucket->work, job->deletion, err);
    if (job->sync != NULL)
        return backup_bucket_sync(bucket, job, err);
    if (job->verify != NULL)
        return backup_verify_for_job(&bucket->work, job->verify, err);
    return job->prune != NULL ? backup_prune_for_job(&bucket->work, job, err) : ATL_OK;
}

enum atl_code backup_bucket_run(struct atl_task *task, const Atoll__Datastore__V1__Job *job,
                                struct atl_error *err)
{
    BUCKET_AT_EXIT struct backup_bucket bucket = {.lock_fd = -1, .arena_lock = PTHREAD_MUTEX_INITIALIZER};
    Atoll__Datastore__V1__StoresFile *file = NULL;
    struct backup_s3_options options = {.upload_kib_s = job->sync != NULL ? job->sync->settings->rate : 0};
    ATL_TRY(backup_s3_read_config(atl_task_state_dir(task), &bucket.arena, &file, err));
    ATL_TRY(backup_s3_check_job(file, job, err));
    bucket.config = job->sync != NULL ? backup_find_store(file, job->sync->remote) : job->store;
    ATL_TRY(backup_s3_fill_options(file, bucket.config, &options, err));
    ATL_TRY(open_bucket(&bucket, task, err));
    ATL_TRY(read_identity(&bucket, err));
    replace_client(&bucket, options);
    return finish_task(&bucket, do_job(&bucket, job, err), err);
}
