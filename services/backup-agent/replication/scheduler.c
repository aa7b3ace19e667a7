/* Runs the replication jobs of this node through compute-agent, and makes jobs follow their guests. */
#include <stdlib.h>
#include <string.h>

#include "atoll/replication/v1/replica.msg.h"
#include "atoll/replication/v1/replication.msg.h"
#include "io/log.h"
#include "io/scheduler.h"
#include "io/zone.h"
#include "pure/storage/replica_record.h"
#include "replication/replication.h"
#include "service/notify.h"

constexpr int ACTIVE_MAX = 4;
constexpr int POSTPONE_S = 5;
constexpr int REPLAN_S = 60;
constexpr int LOST_POLLS_MAX = 60;

static const atl_ns poll_period = 500 * ATL_MS;

enum phase {
    WAITING,   /* until not_before */
    RUNNING,   /* the timer polls compute-agent */
    CALLING,   /* a call or a transaction is in flight */
    RECORDING, /* the cache lacks the result */
};

struct backup_replication_run {
    struct backup_replication_run *next;
    struct backup_replication *replication;
    char id[24];
    uint32_t vmid;
    char *target; /* at the start */
    enum phase phase;
    bool is_requested; /* run although the job is not due */
    bool was_requested;
    bool removes;
    int64_t not_before;
    int64_t started;
    atl_ns started_at;
    unsigned int lost_polls;
    struct atl_revision recorded;
};

static struct backup_replication_run *find_run(const struct backup_replication *replication, const char *id)
{
    struct backup_replication_run *run = replication->runs;
    while (run != NULL && strcmp(run->id, id) != 0)
        run = run->next;
    return run;
}

static struct backup_replication_run *get_run(struct backup_replication *replication, const char *id)
{
    struct backup_replication_run *run = find_run(replication, id);
    if (run != NULL)
        return run;
    run = atl_new0(struct backup_replication_run);
    *run = (struct backup_replication_run){.next = replication->runs, .replication = replication};
    (void)atl_copy(run->id, sizeof run->id, id);
    replication->runs = run;
    return run;
}

static void free_run(struct backup_replication_run **link)
{
    struct backup_replication_run *run = *link;
    *link = run->next;
    free(run->target);
    free(run);
}

void backup_replication_request_run(struct backup_replication *replication, const char *id)
{
    struct backup_replication_run *run = get_run(replication, id);
    run->is_requested = true;
    run->not_before = 0;
    atl_scheduler_wake(replication->scheduler, 0);
}

bool backup_replication_is_running(const struct backup_replication *replication, const char *id)
{
    const struct backup_replication_run *run = find_run(replication, id);
    return run != NULL && run->phase != WAITING;
}

bool backup_replication_is_requested(const struct backup_replication *replication, const char *id)
{
    const struct backup_replication_run *run = find_run(replication, id);
    return run != NULL && run->is_requested;
}

/* --- the end of a run --- */

static void postpone_run(struct backup_replication_run *run)
{
    run->phase = WAITING;
    run->is_requested = run->is_requested || run->was_requested;
    run->not_before = atl_clock_wall_seconds() + POSTPONE_S;
    atl_scheduler_wake(run->replication->scheduler, poll_period);
}

static void on_recorded(const struct atl_txn_result *result, void *user)
{
    struct backup_replication_run *run = user;
    run->phase = RECORDING;
    run->recorded = result->revision;
    if (result->code != ATL_OK)
        postpone_run(run);
}

static void report_failure(const struct backup_replication_run *run, const char *error,
                           struct atl_arena *arena)
{
    const struct atl_notification notification = {
        .id = atl_arena_format(arena, "replication %s %" PRId64, run->id, run->started),
        .type = "replication",
        .is_error = true,
        .title = atl_arena_format(arena, "Replication Job: '%s' failed", run->id),
        .body = atl_arena_format(arena,
                                 "The replication to node %s failed: %s\nThe job tries again. It sends no "
                                 "further message until it has succeeded.\n",
                                 run->target, error),
        .job = run->id};
    atl_notification_send(run->replication->agent->bus, &notification);
}

/* error NULL: the run has succeeded. */
static void record_result(struct backup_replication_run *run, bool removes, char *error)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    struct backup_replication_view view;
    const struct backup_replication_job *job = NULL;
    atl_txn_init(&txn);
    if (backup_replication_view_read(run->replication->agent, &arena, &view, NULL) == ATL_OK)
        job = backup_replication_find(&view.config, run->id);
    if (job == NULL || strcmp(job->section->target, run->target) != 0) { /* it was removed or reversed */
        postpone_run(run);
        return;
    }
    if (error != NULL)
        atl_log(ATL_WARNING, "replication-failed", "replication job %s failed: %s", run->id, error);
    if (removes && error == NULL && job->section->settings->remove_job != NULL) {
        backup_replication_forget(&view, job, &txn);
    } else {
        Atoll__Replication__V1__JobState *state = backup_replication_state(&view, job);
        atl_ns duration_ms = (atl_clock_monotonic() - run->started_at) / ATL_MS;
        backup_replication_record(state, run->started, (double)duration_ms / 1000.0, error);
        pb_replication_job_state_set_max_age_s(
            state, backup_replication_max_age_s(job, state->last_sync ?: run->started, atl_zone_offset));
        pb_replication_job_state_set_node(state, run->replication->agent->node);
        pb_replication_job_state_set_removing(state, removes);
        if (error != NULL && state->fail_count == 1)
            report_failure(run, error, &arena);
        backup_replication_put_state(&view, run->id, state, &txn);
    }
    run->phase = CALLING;
    atl_txn_send(run->replication->agent->bus, &txn, 0, on_recorded, run);
}

static void on_status(const struct atl_reply *reply, void *user)
{
    struct backup_replication_run *run = user;
    const Atoll__Replication__V1__RunStatus *status = (const void *)reply->output;
    run->phase = RUNNING;
    if (reply->code != ATL_OK) { /* the run outlives a restart of compute-agent */
        if (reply->code == ATL_E_ABSENT || ++run->lost_polls > LOST_POLLS_MAX)
            record_result(run, run->removes, atl_arena_strdup(reply->arena, reply->error.text));
        return;
    }
    run->lost_polls = 0;
    run->started = status->started;
    if (!status->running && status->postponed)
        postpone_run(run);
    else if (!status->running)
        record_result(run, status->removes, status->error);
}

static void on_started(const struct atl_reply *reply, void *user)
{
    struct backup_replication_run *run = user;
    ATL_FREE_AT_EXIT char *error = reply->code != ATL_OK ? atl_strdup(reply->error.text) : NULL;
    if (error != NULL)
        record_result(run, run->removes, error);
    else
        on_status(reply, run);
}

static void poll_run(struct backup_replication_run *run)
{
    auto request = pb_replication_get_run_request();
    request.job = run->id;
    run->phase = CALLING;
    (void)atl_bus_call(run->replication->agent->bus, &atl_rpc_replication_v1_ReplicaRuns_Get, &request.base,
                       &(const struct atl_call_options){0}, on_status, run);
}

/* --- the start of a run --- */

static char *find_obstacle(const struct backup_replication_view *view,
                           const struct backup_replication_job *job)
{
    if (strcmp(job->section->target, view->agent->node) == 0)
        return atl_arena_strdup(view->arena, "the guest is on the target node");
    if (!backup_replication_is_member(view, job->section->target))
        return atl_arena_format(view->arena, "node '%s' is not in the cluster", job->section->target);
    return NULL;
}

static void start_run(struct backup_replication *replication, const struct backup_replication_view *view,
                      const struct backup_replication_job *job)
{
    const Atoll__Replication__V1__Settings *settings = job->section->settings;
    struct backup_replication_run *run = get_run(replication, job->section->id);
    auto request = pb_replication_run();
    free(run->target);
    run->target = atl_strdup(job->section->target);
    run->vmid = job->vmid;
    run->removes = settings->remove_job != NULL;
    run->was_requested = run->is_requested;
    run->is_requested = false;
    run->started = atl_clock_wall_seconds();
    run->started_at = atl_clock_monotonic();
    run->lost_polls = 0;
    char *obstacle = find_obstacle(view, job);
    if (obstacle != NULL && !run->removes) {
        record_result(run, false, obstacle);
        return;
    }
    request.job = run->id;
    request.vmid = job->vmid;
    request.target = run->target;
    request.remove = settings->remove_job;
    if (run->removes && !backup_replication_is_member(view, run->target))
        pb_replication_run_set_remove(&request, "local");
    if (settings->has_rate && settings->rate < 1e9)
        pb_replication_run_set_limit_kib_s(&request, (uint64_t)(settings->rate * 1e6 / 1024));
    run->phase = CALLING;
    (void)atl_bus_call(replication->agent->bus, &atl_rpc_replication_v1_ReplicaRuns_Start, &request.base,
                       &(const struct atl_call_options){0}, on_started, run);
}

/* vmid 0 counts the runs of all guests. */
static size_t count_active(const struct backup_replication *replication, uint32_t vmid)
{
    size_t count = 0;
    for (const struct backup_replication_run *run = replication->runs; run != NULL; run = run->next)
        count += run->phase != WAITING && (vmid == 0 || run->vmid == vmid);
    return count;
}

/* A failed job keeps its pauses, and a locked guest would only postpone the run. */
static bool is_urgent(const struct backup_replication_view *view, const struct backup_replication_job *job)
{
    const struct backup_replication_guest *guest = backup_replication_guest(view, job->vmid);
    return guest != NULL && !guest->is_locked && !job->section->settings->disable &&
           backup_replication_is_outdated(view, job) && backup_replication_state(view, job)->fail_count == 0;
}

/* Returns false if this node will not run the job. */
static bool find_start(const struct backup_replication *replication,
                       const struct backup_replication_view *view, const struct backup_replication_job *job,
                       int64_t now, int64_t *ret_time)
{
    const struct backup_replication_run *run = find_run(replication, job->section->id);
    if (strcmp(backup_replication_runner(view, job), replication->agent->node) != 0 ||
        count_active(replication, job->vmid) > 0)
        return false;
    if ((run != NULL && run->is_requested) || is_urgent(view, job))
        *ret_time = now;
    else if (!backup_replication_next(job, backup_replication_state(view, job), now, atl_zone_offset,
                                      ret_time))
        return false;
    if (run != NULL && run->not_before > *ret_time)
        *ret_time = run->not_before;
    return true;
}

/* Starts the jobs that have waited longest. Returns the time at which the next is due, or 0. */
static int64_t start_due_runs(struct backup_replication *replication,
                              const struct backup_replication_view *view, int64_t now)
{
    for (size_t started = count_active(replication, 0); started < ACTIVE_MAX; started++) {
        const struct backup_replication_job *first = NULL;
        int64_t first_time = INT64_MAX;
        for (size_t i = 0; i < view->config.count; i++) {
            int64_t time = 0;
            if (find_start(replication, view, &view->config.jobs[i], now, &time) && time < first_time) {
                first = &view->config.jobs[i];
                first_time = time;
            }
        }
        if (first == NULL || first_time > now)
            return first != NULL ? first_time : 0;
        start_run(replication, view, first);
    }
    return 0;
}

/* --- following the guests --- */

struct repair {
    struct backup_replication_view *view;
    struct atl_txn *txn;
    size_t count;
};

constexpr int REPAIRS_MAX = 20; /* in one transaction */

static void delete_file(struct repair *repair, const struct atl_file *file)
{
    if (repair->count >= REPAIRS_MAX)
        return;
    repair->count++;
    atl_txn_compare(repair->txn, file->path, file->revision);
    atl_txn_delete(repair->txn, file->path);
}

/* A new guest with the same id must not inherit the replicas. */
static void check_record(const char *path, const struct atl_file *file, void *user)
{
    struct repair *repair = user;
    uint32_t vmid = (uint32_t)strtoul(path + strlen(ATL_REPLICA_RECORDS), NULL, 10);
    if (backup_replication_guest_node(repair->view, vmid) == NULL)
        delete_file(repair, file);
}

static void check_state(const char *path, const struct atl_file *file, void *user)
{
    struct repair *repair = user;
    if (backup_replication_find(&repair->view->config, path + strlen(ATL_REPLICA_JOB_STATES)) == NULL)
        delete_file(repair, file);
}

/*
 * A guest may be deleted right after a migration. Its job must still reverse, to remove the right replica.
 * The deletion itself may have marked the job for removal. Returns true if the job has changed.
 */
static bool follow_last_owner(struct backup_replication_view *view, struct backup_replication_job *job)
{
    const struct atl_file *file =
        atl_tree_cache_get(view->agent->tree_cache, atl_replica_path(job->vmid, view->arena));
    const Atoll__Replication__V1__Record *record =
        file != NULL ? atl_replica_read(file->bytes, file->size, view->arena) : NULL;
    const Atoll__Replication__V1__Settings *settings = job->section->settings;
    const Atoll__Replication__V1__Replica *arrived =
        settings->source != NULL ? atl_replica_find(record, settings->source) : NULL;
    const bool is_behind = arrived != NULL && arrived->is_final; /* the job has followed before the record */
    return record != NULL && !is_behind && backup_replication_follow(job, record->owner, view->arena);
}

static void follow_guests(struct repair *repair, int64_t now)
{
    struct backup_replication_view *view = repair->view;
    for (size_t i = 0; i < view->config.count && repair->count < REPAIRS_MAX; i++) {
        struct backup_replication_job *job = &view->config.jobs[i];
        const struct backup_replication_guest *guest = backup_replication_guest(view, job->vmid);
        if (guest != NULL && strcmp(guest->node, view->agent->node) != 0)
            continue;
        Atoll__Replication__V1__JobState *state = backup_replication_state(view, job);
        const bool is_reversed = guest == NULL && follow_last_owner(view, job);
        if (!backup_replication_follow(job, guest != NULL ? guest->node : NULL, view->arena) && !is_reversed)
            continue;
        repair->count++;
        if (strcmp(state->target, job->section->target) == 0)
            continue;
        /* After a migration the old node may still be busy with the guest, so the job waits for its schedule.
         */
        auto reversed = pb_replication_job_state();
        reversed.target = job->section->target;
        pb_replication_job_state_set_last_try(&reversed, now);
        backup_replication_put_state(view, job->section->id, &reversed, repair->txn);
    }
    if (repair->count > 0)
        backup_replication_put_config(view, repair->txn);
}

static void on_repaired(const struct atl_txn_result *result, void *user)
{
    struct backup_replication *replication = user;
    replication->is_writing = false;
    if (result->code != ATL_OK)
        atl_scheduler_wake(replication->scheduler, POSTPONE_S * ATL_SECOND);
}

/* Returns true if the tree needs a change first. */
static bool repair_tree(struct backup_replication *replication, struct backup_replication_view *view,
                        int64_t now)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    struct repair repair = {.view = view, .txn = &txn};
    atl_txn_init(&txn);
    follow_guests(&repair, now);
    atl_tree_cache_each(replication->agent->tree_cache, ATL_REPLICA_RECORDS, check_record, &repair);
    atl_tree_cache_each(replication->agent->tree_cache, ATL_REPLICA_JOB_STATES, check_state, &repair);
    replication->is_writing = repair.count > 0;
    if (replication->is_writing)
        atl_txn_send(replication->agent->bus, &txn, 0, on_repaired, replication);
    return replication->is_writing;
}

/* --- the passes --- */

static void drop_idle_runs(struct backup_replication *replication, const struct backup_replication_view *view,
                           int64_t now)
{
    for (struct backup_replication_run **link = &replication->runs; *link != NULL;) {
        const struct backup_replication_run *run = *link;
        const struct backup_replication_job *job = backup_replication_find(&view->config, run->id);
        bool is_ours = job != NULL && strcmp(backup_replication_runner(view, job), view->agent->node) == 0;
        if (run->phase == WAITING && (!is_ours || (!run->is_requested && run->not_before <= now)))
            free_run(link);
        else
            link = &(*link)->next;
    }
}

static void poll_runs(void *user)
{
    struct backup_replication *replication = user;
    struct atl_tree_cache *cache = replication->agent->tree_cache;
    for (struct backup_replication_run *run = replication->runs; run != NULL; run = run->next) {
        if (run->phase == RUNNING)
            poll_run(run);
        if (run->phase == RECORDING && atl_tree_cache_reach(cache, run->recorded)) {
            run->phase = WAITING;
            atl_scheduler_wake(replication->scheduler, 0);
        }
    }
    if (count_active(replication, 0) == 0)
        atl_timer_free(ATL_STEAL(replication->poll_timer));
}

static int64_t plan_runs(int64_t now, void *user)
{
    struct backup_replication *replication = user;
    const struct backup_agent *agent = replication->agent;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct backup_replication_view view;
    if (replication->is_writing || atl_tree_cache_frozen(agent->tree_cache))
        return now + 1;
    if (atl_tree_cache_get(agent->tree_cache, BACKUP_REPLICATION_CFG) == NULL ||
        backup_replication_view_read(replication->agent, &arena, &view, NULL) != ATL_OK ||
        repair_tree(replication, &view, now))
        return 0;
    drop_idle_runs(replication, &view, now);
    int64_t next = start_due_runs(replication, &view, now);
    if (replication->poll_timer == NULL && count_active(replication, 0) > 0)
        replication->poll_timer =
            atl_loop_timer(agent->loop, poll_period, poll_period, poll_runs, replication);
    return next;
}

static enum atl_code module_open(struct backup_agent *agent, void **ret_self, struct atl_error *)
{
    struct backup_replication *replication = atl_new0(struct backup_replication);
    replication->agent = agent;
    replication->scheduler = atl_scheduler_new(agent->loop, REPLAN_S, plan_runs, replication);
    atl_scheduler_wake(replication->scheduler, poll_period);
    backup_replication_serve(replication);
    *ret_self = replication;
    return ATL_OK;
}

static void module_close(void *self)
{
    struct backup_replication *replication = self;
    while (replication->runs != NULL)
        free_run(&replication->runs);
    atl_timer_free(replication->poll_timer);
    atl_scheduler_free(&replication->scheduler);
    free(replication);
}

static void on_tree_changed(void *self)
{
    atl_scheduler_wake(((struct backup_replication *)self)->scheduler, poll_period);
}

const struct backup_module backup_replication_module = {
    .open = module_open, .close = module_close, .tree_changed = on_tree_changed};
