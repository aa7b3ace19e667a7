/*
 * Starts the synchronisations that are due. Every node tries to write the job's times, one job after the
 * other, and the node whose write wins runs the job.
 */
#include <stdlib.h>
#include <string.h>

#include "core/identity/sync_jobs.h"
#include "identity/rpc_realms.h"
#include "io/log.h"
#include "io/random.h"
#include "io/scheduler.h"
#include "io/zone.h"
#include "pure/access/ticket.h"

constexpr int PERIOD_S = 60;

struct config_sync_scheduler {
    struct config_service *config;
    struct atl_scheduler *scheduler;
    bool is_claiming;
    const Atoll__Access__V1__SyncJob *claimed; /* the job to start; NULL: only its times are new */
    struct atl_arena arena;                    /* of the claim */
};

static void start_job(const struct config_service *config, const Atoll__Access__V1__SyncJob *job,
                      struct atl_arena *arena)
{
    Atoll__Access__V1__SyncWork *work = NULL;
    uint8_t request_id[ATL_REQUEST_ID_SIZE];
    char upid[ATL_UPID_MAX];
    struct atl_error error;
    atl_random_bytes_or_abort(request_id, sizeof request_id);
    enum atl_code code =
        config_sync_prepare(config, job->realm, job->settings->options, arena, &work, &error);
    if (code == ATL_OK) {
        const struct atl_task_start start = {.type = CONFIG_SYNC_TASK,
                                             .id = job->realm,
                                             .user = "root@pam",
                                             .spec = &work->base,
                                             .request_id = request_id};
        code = atl_task_start(config_task_runner(config), &start, upid, &error);
    }
    if (code != ATL_OK)
        atl_log(ATL_ERROR, "sync-not-started", "cannot start the job '%s': %s %s", job->id, error.field,
                error.text);
}

/* A write of the times wakes the scheduler for the next job. After a failure, the next period retries. */
static void on_claimed(const struct config_store_result *result, void *user)
{
    struct config_sync_scheduler *self = user;
    if (result->code == ATL_OK && self->claimed != NULL)
        start_job(self->config, self->claimed, &self->arena);
    self->is_claiming = false;
    atl_arena_done(&self->arena);
}

static void claim(struct config_sync_scheduler *self, const Atoll__Access__V1__SyncJob *job,
                  struct config_sync_times times, int64_t now)
{
    const struct config_tree *tree = config_store_ahead(self->config->store);
    const char *path = config_sync_times_path(job->id, &self->arena);
    const struct config_file *file = config_tree_get(tree, path);
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    bool runs = times.since != 0 && times.since <= now;
    config_sync_times_write((struct config_sync_times){.since = now, .last_run = runs ? now : times.last_run},
                            &text);
    const struct config_compare compare = {.kind = file != NULL ? CONFIG_AT_REVISION : CONFIG_ABSENT,
                                           .path = path,
                                           .epoch = tree->epoch,
                                           .number = file != NULL ? file->number : 0};
    const struct config_op op = {
        .kind = CONFIG_PUT, .path = path, .bytes = (uint8_t *)text.data, .size = text.length};
    self->is_claiming = true;
    self->claimed = runs ? job : NULL;
    config_store_txn(
        self->config->store,
        &(const struct config_txn){.compares = &compare, .compare_count = 1, .ops = &op, .op_count = 1}, NULL,
        on_claimed, self);
}

static int64_t run_pass(int64_t now, void *user)
{
    struct config_sync_scheduler *self = user;
    if (self->is_claiming)
        return now + 1;
    size_t size = 0;
    const char *text = config_text_ahead(self->config, CONFIG_JOBS, &size);
    const struct atl_objects jobs = config_sync_jobs_read(text, size, &self->arena);
    int64_t next = 0;
    for (size_t i = 0; i < jobs.count; i++) {
        const Atoll__Access__V1__SyncJob *job = config_sync_job_of(&jobs.items[i]);
        if (job == NULL)
            continue;
        const struct config_sync_times times = config_sync_times_read(
            config_text_ahead(self->config, config_sync_times_path(job->id, &self->arena), &size));
        int64_t due = config_sync_job_due(job, times.since, atl_zone_offset);
        if (due != 0 && (due <= now || times.since == 0 || times.since > now + ATL_TICKET_GRACE)) {
            claim(self, job, times, now);
            return 0;
        }
        if (due != 0 && (next == 0 || due < next))
            next = due;
    }
    atl_arena_done(&self->arena);
    return next;
}

struct config_sync_scheduler *config_sync_scheduler_new(struct config_service *config)
{
    struct config_sync_scheduler *self = atl_new0(struct config_sync_scheduler);
    self->config = config;
    self->scheduler = atl_scheduler_new(config->loop, PERIOD_S, run_pass, self);
    return self;
}

void config_sync_scheduler_free(struct config_sync_scheduler **pointer)
{
    struct config_sync_scheduler *self = ATL_STEAL(*pointer);
    if (self == NULL)
        return;
    atl_scheduler_free(&self->scheduler);
    atl_arena_done(&self->arena);
    free(self);
}

void config_sync_scheduler_notice(struct config_sync_scheduler *self, const char *path)
{
    if (self != NULL && (strcmp(path, CONFIG_JOBS) == 0 || config_path_below(path, ".state/realm-sync/")))
        atl_scheduler_wake(self->scheduler, 100 * ATL_MS);
}
