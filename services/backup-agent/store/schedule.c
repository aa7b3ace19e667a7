/* Starts the tasks of stores and sync jobs, by request and by schedule, and records their results. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/random.h"
#include "io/zone.h"
#include "store/stores.h"
#include "task/request.h"
#include "tree/bin.h"

#define RUNNING "running"

constexpr int GC_DELAY_DEFAULT = 120;
constexpr int GC_RETRY_SECONDS = 600;
constexpr int REVERIFY_DAYS_DEFAULT = 30;
constexpr int BUCKET_GC_RETRY_SECONDS = 6 * 3600; /* each try costs requests */

/* Since when a store has had garbage. */
struct backup_garbage {
    struct backup_garbage *next;
    char *store;
    atl_ns since; /* 0: it has none */
};

/* The fields that record the last run of a job. */
struct run {
    char **upid;
    char **status;
    char **failure; /* unlike the status, it stays while the next run lasts */
    int64_t *time;
    protobuf_c_boolean *has_time;
};
#define RUN_OF(message, name)                                                                                \
    ((struct run){&(message)->name##_upid, &(message)->name##_status, &(message)->name##_failure,            \
                  &(message)->name##_time, &(message)->has_##name##_time})

static const char *type_of(const Atoll__Datastore__V1__Job *job)
{
    if (job->sync != NULL)
        return BACKUP_TASK_SYNC;
    if (job->refresh)
        return BACKUP_TASK_REFRESH;
    if (job->deletion != NULL)
        return BACKUP_TASK_DELETE;
    if (job->bin_entry != NULL)
        return BACKUP_TASK_RETURN;
    if (job->move != NULL)
        return BACKUP_TASK_MOVE;
    if (job->change_owner != NULL)
        return BACKUP_TASK_OWNER;
    if (job->prune != NULL)
        return BACKUP_TASK_PRUNE;
    return job->verify != NULL ? BACKUP_TASK_VERIFY : BACKUP_TASK_GC;
}

/* Only the runs of scheduled jobs leave a record. For the others, such as dry runs, `upid` is NULL. */
static struct run find_run(const Atoll__Datastore__V1__StoresFile *file, const Atoll__Datastore__V1__Job *job)
{
    Atoll__Datastore__V1__Store *store = backup_find_store(file, job->store->store);
    if (job->move != NULL || job->change_owner != NULL || job->deletion != NULL || job->bin_entry != NULL ||
        job->remote_store != NULL)
        return (struct run){0};
    if (job->sync != NULL) {
        Atoll__Datastore__V1__Sync *sync = backup_find_sync(file, store->store, job->sync->id);
        return RUN_OF(sync, last);
    }
    if ((job->prune != NULL && job->prune->dry_run) || (job->verify != NULL && job->verify->has_backup_time))
        return (struct run){0};
    if (job->refresh)
        return RUN_OF(store, refresh);
    if (job->prune != NULL)
        return RUN_OF(store, prune);
    if (job->verify != NULL)
        return RUN_OF(store, verify);
    return RUN_OF(store, gc);
}

/* Returns false if the task is unknown or has not ended. */
static bool read_end(const struct backup_stores *stores, const char *upid, struct atl_task_info *ret_info)
{
    struct atl_task_reader *reader = atl_task_reader_new(stores->agent->program->state_dir);
    const bool has_ended =
        atl_task_status(reader, upid, ret_info, NULL) == ATL_OK && ret_info->exit[0] != '\0';
    atl_task_reader_free(reader);
    return has_ended;
}

/* A client sees the end of a task before its worker has exited, and may start the job again at once. */
static bool is_running(const struct backup_stores *stores, struct run run)
{
    struct atl_task_info info;
    return run.upid != NULL && *run.upid != NULL && atl_task_alive(stores->agent->tasks, *run.upid) &&
           !read_end(stores, *run.upid, &info);
}

static void record_status(struct backup_stores *stores, struct run run, const char *status)
{
    *run.status = atl_arena_strdup(&stores->arena, status);
    if (strcmp(status, RUNNING) != 0)
        *run.failure = atl_outcome_from_text(status) == ATL_OUTCOME_OK ? NULL : *run.status;
}

/* Returns true if the run has ended since the last call. */
static bool refresh_run(struct backup_stores *stores, struct run run)
{
    if (*run.upid == NULL || *run.status == NULL || strcmp(*run.status, RUNNING) != 0 ||
        is_running(stores, run))
        return false;
    struct atl_task_info info;
    record_status(stores, run, read_end(stores, *run.upid, &info) ? info.exit : "interrupted");
    return true;
}

/* The record changes in memory even if the disk is full, or a schedule would start its job again and again.
 */
static void record_run(struct backup_stores *stores, struct run run, const char *upid, const char *status)
{
    (void)refresh_run(stores, run); /* the last run may have ended just now */
    *run.upid = atl_arena_copy_text(&stores->arena, upid);
    record_status(stores, run, status);
    *run.time = atl_clock_wall_seconds();
    *run.has_time = true;
}

static void save_runs(struct backup_stores *stores)
{
    struct atl_error error = {0};
    if (backup_stores_save(stores, stores->file, &error) != ATL_OK)
        atl_log(ATL_WARNING, "store-job-failed", "cannot record the state of a job: %s", error.text);
}

static char *make_task_id(const Atoll__Datastore__V1__Job *job)
{
    return job->sync != NULL ? atl_format("%s+%s", job->store->store, job->sync->id)
                             : atl_strdup(job->store->store);
}

static enum atl_code start_task(struct backup_stores *stores, const Atoll__Datastore__V1__Job *job,
                                struct atl_task_start start, char ret_upid[ATL_UPID_MAX],
                                struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *id = make_task_id(job);
    start.type = type_of(job);
    start.id = id;
    start.spec = &job->base;
    return atl_task_start(stores->agent->tasks, &start, ret_upid, err);
}

void backup_job_reply(struct backup_stores *stores, struct atl_request *request, const char *user,
                      const Atoll__Datastore__V1__Job *job)
{
    char upid[ATL_UPID_MAX];
    struct atl_error error = {0};
    struct run run = find_run(stores->file, job);
    const struct atl_task_start start = {.user = user,
                                         .request_id = atl_request_id(request),
                                         .action = atl_request_principal(request)->action};
    bool is_single = job->verify == NULL && job->prune == NULL && !job->refresh;
    if (is_single && is_running(stores, run) &&
        !atl_task_known(stores->agent->tasks, atl_request_id(request)))
        (void)atl_fail(&error, ATL_E_CONFLICT, NULL, "this job is already running as task %s", *run.upid);
    if (error.code != ATL_OK || backup_s3_check_job(stores->file, job, &error) != ATL_OK ||
        start_task(stores, job, start, upid, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    if (run.upid != NULL) {
        record_run(stores, run, upid, RUNNING);
        save_runs(stores);
    }
    atl_task_answer(request, upid);
}

static bool has_failed(const char *status)
{
    return status != NULL && strcmp(status, RUNNING) != 0 &&
           !atl_outcome_is_success(atl_outcome_from_text(status));
}

void backup_schedule_refresh(struct backup_stores *stores)
{
    size_t ended = 0;
    for (size_t i = 0; i < stores->file->n_stores; i++) {
        Atoll__Datastore__V1__Store *store = stores->file->stores[i];
        bool has_collected = refresh_run(stores, RUN_OF(store, gc));
        if (has_collected && has_failed(store->gc_status))
            backup_schedule_note_garbage(stores, store->store);
        ended += has_collected;
        ended += refresh_run(stores, RUN_OF(store, verify));
        ended += refresh_run(stores, RUN_OF(store, prune));
        ended += refresh_run(stores, RUN_OF(store, refresh));
    }
    for (size_t i = 0; i < stores->file->n_syncs; i++)
        ended += refresh_run(stores, RUN_OF(stores->file->syncs[i], last));
    if (ended > 0)
        save_runs(stores);
}

void backup_schedule_note_garbage(const struct backup_stores *stores, const char *store)
{
    ATL_FREE_AT_EXIT char *path = atl_format(BACKUP_GARBAGE_FILE, stores->agent->program->state_dir, store);
    struct atl_error error = {0};
    if (atl_fs_replace(path, "", 0, NULL, &error) != ATL_OK)
        atl_log(ATL_WARNING, "store-job-failed", "%s", error.text);
}

static struct backup_garbage *find_garbage(struct backup_stores *stores, const char *store)
{
    struct backup_garbage *garbage = stores->garbage;
    while (garbage != NULL && strcmp(garbage->store, store) != 0)
        garbage = garbage->next;
    if (garbage == NULL) {
        garbage = atl_new0(struct backup_garbage);
        *garbage = (struct backup_garbage){.next = stores->garbage, .store = atl_strdup(store)};
        stores->garbage = garbage;
    }
    return garbage;
}

/* The task removes the marker when it begins. A deletion during the task creates it again. */
static bool has_ripe_garbage(struct backup_stores *stores, Atoll__Datastore__V1__Store *store)
{
    ATL_FREE_AT_EXIT char *path =
        atl_format(BACKUP_GARBAGE_FILE, stores->agent->program->state_dir, store->store);
    struct backup_garbage *garbage = find_garbage(stores, store->store);
    atl_ns now = atl_clock_monotonic();
    if (access(path, F_OK) != 0 || is_running(stores, RUN_OF(store, gc))) {
        garbage->since = 0;
        return false;
    }
    garbage->since = garbage->since != 0 ? garbage->since : now;
    int64_t delay = store->settings->has_gc_delay ? store->settings->gc_delay : GC_DELAY_DEFAULT;
    if (has_failed(store->gc_status) && delay < GC_RETRY_SECONDS)
        delay = backup_is_in_bucket(store) ? BUCKET_GC_RETRY_SECONDS : GC_RETRY_SECONDS;
    if (now - garbage->since < delay * ATL_SECOND)
        return false;
    garbage->since = 0;
    return true;
}

/* A run that was missed while the node was off, or while the last one ran, happens once as soon as it can. */
static bool start_if_due(struct backup_stores *stores, const Atoll__Datastore__V1__Job *job,
                         const char *schedule, bool is_due)
{
    struct run run = find_run(stores->file, job);
    atl_assert(run.time != NULL);
    int64_t changed = job->sync != NULL ? job->sync->changed : job->store->changed;
    if (is_running(stores, run) ||
        !(is_due || backup_is_due(schedule, *run.time > changed ? *run.time : changed,
                                  atl_clock_wall_seconds(), atl_zone_offset)))
        return false;
    uint8_t request_id[ATL_REQUEST_ID_SIZE];
    char upid[ATL_UPID_MAX];
    struct atl_error error = {0};
    atl_random_bytes_or_abort(request_id, sizeof request_id);
    Atoll__Datastore__V1__Job scheduled = *job;
    pb_datastore_job_set_is_scheduled(&scheduled, true);
    pb_datastore_job_set_bin_days(&scheduled, atl_bin_days_from_cache(stores->agent->tree_cache));
    bool has_started =
        start_task(stores, &scheduled, (struct atl_task_start){.user = "root@pam", .request_id = request_id},
                   upid, &error) == ATL_OK;
    if (!has_started) {
        ATL_FREE_AT_EXIT char *id = make_task_id(job);
        atl_log(ATL_ERROR, "store-job-failed", "cannot start %s of %s: %s", type_of(job), job->store->store,
                error.text);
        backup_report_failed_start(stores, type_of(job), id, error.text);
    }
    record_run(stores, run, has_started ? upid : NULL, has_started ? RUNNING : error.text);
    return true;
}

static size_t start_store_jobs(struct backup_stores *stores, Atoll__Datastore__V1__Store *store)
{
    const Atoll__Datastore__V1__Settings *settings = store->settings;
    auto job = pb_datastore_job();
    job.store = store;
    pb_datastore_job_set_refresh(&job, backup_is_read_only(store));
    size_t started =
        job.refresh
            ? start_if_due(stores, &job, settings->refresh_schedule ?: "hourly", !store->has_refresh_time)
            : start_if_due(stores, &job, settings->gc_schedule, has_ripe_garbage(stores, store));
    job.refresh = false;

    auto verify = pb_datastore_verify_request();
    uint32_t days = settings->has_reverify_days ? settings->reverify_days : REVERIFY_DAYS_DEFAULT;
    pb_datastore_verify_request_set_node(&verify, stores->agent->node);
    pb_datastore_verify_request_set_ignore_verified(&verify, days > 0);
    pb_datastore_verify_request_set_outdated_after(&verify, days);
    verify.store = store->store;
    job.verify = &verify;
    started += start_if_due(stores, &job, backup_verify_schedule(store), false);

    auto prune = pb_datastore_prune_request();
    prune.node = verify.node;
    prune.store = store->store;
    job.verify = NULL;
    job.prune = &prune;
    return started + start_if_due(stores, &job, settings->prune_schedule, false);
}

int64_t backup_schedule_pass(int64_t, void *user)
{
    struct backup_stores *stores = user;
    size_t started = 0;
    backup_listener_follow(stores);
    backup_schedule_refresh(stores);
    for (size_t i = 0; i < stores->file->n_stores; i++)
        started += start_store_jobs(stores, stores->file->stores[i]);
    for (size_t i = 0; i < stores->file->n_syncs; i++) {
        auto job = pb_datastore_job();
        job.sync = stores->file->syncs[i];
        job.store = backup_find_store(stores->file, job.sync->store);
        started += start_if_due(stores, &job, job.sync->settings->schedule, false);
    }
    if (started > 0)
        save_runs(stores);
    return 0;
}

void backup_schedule_done(struct backup_stores *stores)
{
    while (stores->garbage != NULL) {
        struct backup_garbage *garbage = stores->garbage;
        stores->garbage = garbage->next;
        free(garbage->store);
        free(garbage);
    }
}
