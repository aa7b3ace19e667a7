/* Finds unusable and damaged backup stores, and their failed and overdue jobs. */
#include "core/stores.h"

#include "atoll/datastore/v1/datastore.msg.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"

constexpr int STORE_HOUR_S = 3600;

struct store_job {
    const char *type; /* the variant of its warnings */
    const char *title;
    const char *sync; /* the id of a sync job */
    const char *schedule;
    const char *status;
    const char *failure;
    int64_t started;
    int64_t changed;
};

/* Returns the result of the last ended run, or NULL if it was OK. Without `failure`, the status tells it. */
static const char *find_failure(const struct store_job *job)
{
    if (job->failure != NULL || job->status == NULL || atl_text_is(job->status, "running"))
        return job->failure;
    return atl_outcome_from_text(job->status) == ATL_OUTCOME_OK ? NULL : job->status;
}

static int64_t count_late_hours(const struct store_job *job, int64_t now, atl_zone_fn *zone)
{
    struct atl_calendar calendar;
    int64_t due = 0;
    if (job->schedule == NULL || atl_calendar_parse(job->schedule, &calendar, NULL) != ATL_OK ||
        !atl_calendar_next(&calendar, job->started > job->changed ? job->started : job->changed, zone, &due))
        return 0;
    return (now - due) / STORE_HOUR_S;
}

static void judge_job(struct node_findings *findings, const char *store, const struct store_job *job,
                      atl_zone_fn *zone)
{
    struct atl_arena *arena = findings->arena;
    const char *failure = find_failure(job);
    const int64_t late_hours = count_late_hours(job, findings->now, zone);
    struct node_finding finding = {.subject = job->sync != NULL
                                                  ? atl_arena_format(arena, "%s/sync/%s", store, job->sync)
                                                  : atl_arena_format(arena, "%s/%s", store, job->type),
                                   .words = {store, failure, job->title, job->sync},
                                   .variant = job->type};
    if (failure != NULL) {
        finding.is_error = atl_outcome_from_text(failure) != ATL_OUTCOME_WARNINGS;
        finding.check = finding.is_error ? &node_store_job_failed : &node_store_job_incomplete;
        node_add_finding(findings, &finding);
    }
    if (late_hours < node_store_job_overdue.warn_at)
        return;
    finding.check = &node_store_job_overdue;
    finding.subject = atl_arena_format(arena, "%s/overdue", finding.subject);
    finding.words[1] = atl_arena_format(arena, "%" PRId64, late_hours);
    finding.is_error = false;
    node_add_finding(findings, &finding);
}

void node_judge_store(struct node_findings *findings, const Atoll__Datastore__V1__Store *store,
                      atl_zone_fn *zone)
{
    const Atoll__Datastore__V1__Settings *settings =
        store->settings ?: pb_datastore_settings_new(findings->arena);
    const bool is_read_only = store->location != NULL && store->location->read_only;
    const struct store_job jobs[] = {
        {"verify", "The verification", NULL, settings->verify_schedule, store->verify_status,
         store->verify_failure, store->verify_time, store->changed},
        {"gc", "The garbage collection", NULL, settings->gc_schedule, store->gc_status, store->gc_failure,
         store->gc_time, store->changed},
        {"prune", "The prune job", NULL, settings->prune_schedule, store->prune_status, store->prune_failure,
         store->prune_time, store->changed},
        {"refresh", "The refresh", NULL, is_read_only ? settings->refresh_schedule ?: "hourly" : NULL,
         store->refresh_status, store->refresh_failure, store->refresh_time, store->changed},
    };
    for (size_t i = 0; i < ATL_COUNT(jobs); i++)
        judge_job(findings, store->store, &jobs[i], zone);

    /* It has the id of a failed verification, so one damage gives one warning. */
    if (store->damaged && find_failure(&jobs[0]) == NULL)
        node_add_finding(findings, &(struct node_finding){.check = &node_store_damaged,
                                                          .subject = atl_arena_format(
                                                              findings->arena, "%s/verify", store->store),
                                                          .words = {store->store},
                                                          .is_error = true});
    if (store->error != NULL)
        node_add_finding(findings, &(struct node_finding){.check = &node_store_unusable,
                                                          .subject = store->store,
                                                          .words = {store->store, store->error},
                                                          .is_error = true});
}

void node_judge_sync(struct node_findings *findings, const char *store,
                     const Atoll__Datastore__V1__Sync *sync, atl_zone_fn *zone)
{
    const struct store_job job = {.type = "sync",
                                  .title = atl_arena_format(findings->arena, "Sync job %s", sync->id),
                                  .sync = sync->id,
                                  .schedule = sync->settings != NULL ? sync->settings->schedule : NULL,
                                  .status = sync->last_status,
                                  .failure = sync->last_failure,
                                  .started = sync->last_time,
                                  .changed = sync->changed};
    judge_job(findings, store, &job, zone);
}
