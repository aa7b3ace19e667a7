/* Starts the runs of jobs and records their results. core/jobs/schedule.h makes the decisions. */
#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/assist.msg.h"
#include "atoll/backup/v1/vzdump.msg.h"
#include "atoll/store/v1/store.atl.h"
#include "core/jobs/mail.h"
#include "io/log.h"
#include "io/scheduler.h"
#include "io/zone.h"
#include "jobs/jobs.h"
#include "pure/base/fnv.h"
#include "pure/base/job_state.h"
#include "pure/codec/pack.h"
#include "service/notify.h"

/* The scheduler looks at least this often, because the wall clock and the time zone can change. */
constexpr int PERIOD_SECONDS = 10;
constexpr int TIMEOUT_DEFAULT_SECONDS = 300;
constexpr atl_ns WAKE_DELAY = 20 * ATL_MS;

struct backup_scheduler {
    struct backup_jobs *jobs;
    struct backup_agent *agent;
    struct atl_scheduler *passes;
    struct atl_call *call;         /* the one transaction in flight */
    struct atl_arena arena;        /* holds the mail */
    Atoll__Backup__V1__Mail *mail; /* sent once the transaction has succeeded, so only one node sends it */
    struct atl_notification notification; /* takes the place of a mail without recipients */
    size_t first; /* jobs take turns, so that one that cannot be stored blocks no other */
};

struct backup_schedule backup_scheduler_load(const struct backup_agent *agent,
                                             const Atoll__Backup__V1__JobEntry *job, struct atl_arena *arena)
{
    const struct atl_file *file =
        atl_tree_cache_get(agent->tree_cache, backup_job_state_path(job->id, arena));
    return (struct backup_schedule){
        .job = job,
        .state = backup_job_state_read(file != NULL ? file->bytes : "", file != NULL ? file->size : 0, arena),
        .node = agent->node,
        .now = atl_clock_wall_seconds(),
        .zone = atl_zone_offset,
        .arena = arena};
}

void backup_scheduler_store(const struct backup_agent *agent, const struct backup_schedule *schedule,
                            struct atl_txn *txn)
{
    const char *path = backup_job_state_path(schedule->job->id, schedule->arena);
    const ProtobufCMessage *state = &schedule->state->base;
    const ProtobufCBinaryData packed = atl_pack(state, schedule->arena);
    atl_txn_compare(txn, BACKUP_JOBS_FILE, atl_tree_cache_get(agent->tree_cache, BACKUP_JOBS_FILE)->revision);
    (void)atl_txn_depend(txn, agent->tree_cache, path);
    atl_txn_put(txn, path, packed.data, packed.len);
}

static void on_mail_started(const struct atl_reply *reply, void *)
{
    if (reply->code != ATL_OK)
        atl_log(ATL_WARNING, "task-failed", "cannot send the report of a job: %s", reply->error.text);
}

/* Tasks send their own reports. This one is for a run without a task, or with a killed one. */
static void prepare_mail(struct backup_scheduler *scheduler, const Atoll__Backup__V1__JobEntry *job,
                         const char *result, const char *nodes, const char *reason)
{
    struct atl_arena *arena = &scheduler->arena;
    const Atoll__Backup__V1__RunSpec *spec =
        backup_jobs_spec(scheduler->agent, job->settings, job->id, arena);
    if (spec->n_recipient == 0 && !spec->notifies)
        return;
    auto mail = pb_backup_mail_new(arena);
    const char *body = atl_arena_format(arena, "Job: %s\nNode: %s\nResult: %s\nReason: %s\n", job->id, nodes,
                                        result, reason);
    for (size_t i = 0; i < spec->n_recipient; i++)
        pb_backup_mail_add_recipient(mail, arena, NULL, atl_arena_strdup(arena, spec->recipient[i]));
    mail->subject = atl_arena_format(arena, "%s %s on %.200s (job %s)",
                                     strcmp(job->type, BACKUP_JOB_TEST) == 0 ? "Test restore" : "Backup",
                                     result, nodes, job->id);
    pb_backup_mail_set_body(mail, body, strlen(body));
    scheduler->mail = mail;
    bool is_test = strcmp(job->type, BACKUP_JOB_TEST) == 0;
    scheduler->notification = (struct atl_notification){
        .id = atl_arena_format(arena, "job %s %" PRId64, job->id, atl_clock_wall_seconds()),
        .type = is_test ? "restore-test" : "vzdump",
        .is_error = true,
        .title = backup_mail_title(is_test, nodes, result, arena),
        .body = body,
        .job = atl_arena_strdup(arena, job->id)};
}

static enum atl_code start_task(const struct backup_scheduler *scheduler,
                                const struct backup_schedule *schedule, const Atoll__Backup__V1__NodeRun *run,
                                char upid[ATL_UPID_MAX], struct atl_error *err)
{
    const Atoll__Backup__V1__JobEntry *job = schedule->job;
    bool is_test = strcmp(job->type, BACKUP_JOB_TEST) == 0;
    Atoll__Backup__V1__RunSpec *spec =
        backup_jobs_spec(scheduler->agent, job->settings, job->id, schedule->arena);
    spec->vmid = run->vmid;
    spec->n_vmid = run->n_vmid;
    spec->target_storage = job->target_storage;
    pb_backup_run_spec_set_scheduled(spec, true);
    pb_backup_run_spec_set_spread_minutes(spec, run->requested ? 0 : job->timing->spread);
    pb_backup_run_spec_set_timeout_seconds(spec, job->has_timeout ? job->timeout : TIMEOUT_DEFAULT_SECONDS);
    /* The id depends only on the plan. If recording the start fails, the next attempt finds the same task. */
    const char *plan = atl_arena_format(schedule->arena, "%s %" PRId64 " %" PRIu64, job->id, run->due,
                                        schedule->state->serial);
    const uint64_t request_id[2] = {atl_fnv64(ATL_FNV64_INIT, plan, strlen(plan)), (uint64_t)run->due};
    const struct atl_task_start start = {.type = is_test ? "restoretest" : "vzdump",
                                         .id = "",
                                         .user = run->requested && run->user != NULL ? run->user : "root@pam",
                                         .spec = &spec->base,
                                         .request_id = (const uint8_t *)request_id};
    if (!is_test && spec->settings->options->stop &&
        !atl_task_known(scheduler->agent->tasks, start.request_id))
        backup_jobs_stop_running(scheduler->jobs);
    return atl_task_start(scheduler->agent->tasks, &start, upid, err);
}

static void start_run(struct backup_scheduler *scheduler, struct backup_schedule *schedule,
                      const struct atl_section *section, Atoll__Backup__V1__NodeRun *run)
{
    char upid[ATL_UPID_MAX];
    struct atl_error error = {0};
    if (backup_job_check(section, &error) == ATL_OK &&
        start_task(scheduler, schedule, run, upid, &error) == ATL_OK) {
        backup_schedule_start(schedule, run, upid);
        return;
    }
    backup_schedule_start(schedule, run, NULL);
    backup_schedule_end(schedule, run, error.text, false);
    prepare_mail(scheduler, schedule->job, "failed", run->node, error.text);
}

static void record_end(struct backup_scheduler *scheduler, struct backup_schedule *schedule)
{
    Atoll__Backup__V1__NodeRun *run = backup_schedule_running(schedule);
    const char *upid = run != NULL && run->upid != NULL ? run->upid : "";
    struct atl_task_info info = {0};
    if (run == NULL || atl_task_alive(scheduler->agent->tasks, upid))
        return;
    if (atl_task_status(scheduler->jobs->reader, upid, &info, NULL) != ATL_OK ||
        info.outcome == ATL_OUTCOME_NONE)
        info = (struct atl_task_info){.outcome = ATL_OUTCOME_INTERRUPTED,
                                      .exit = "interrupted: the task is lost"};
    backup_schedule_end(schedule, run, info.exit, info.outcome == ATL_OUTCOME_WARNINGS);
    if (info.outcome == ATL_OUTCOME_INTERRUPTED)
        prepare_mail(scheduler, schedule->job, "failed", run->node, info.exit);
}

/* A plan is stored before any node acts on it. */
static void advance(struct backup_scheduler *scheduler, struct backup_schedule *schedule,
                    const struct atl_section *section)
{
    const Atoll__Backup__V1__JobEntry *job = schedule->job;
    record_end(scheduler, schedule);
    Atoll__Backup__V1__NodeRun *run = schedule->changed ? NULL : backup_schedule_take(schedule);
    if (run != NULL)
        start_run(scheduler, schedule, section, run);
    int64_t due = schedule->changed ? 0 : backup_schedule_due(schedule);
    if (due != 0) {
        const struct backup_guests guests =
            backup_jobs_select(scheduler->agent, job->settings->options, schedule->arena);
        backup_schedule_plan(schedule, &guests, due, false);
    }
    if (schedule->missed.count > 0 && scheduler->mail == NULL)
        prepare_mail(scheduler, job, "missed", atl_list_to_text(&schedule->missed, schedule->arena),
                     "the node was down, or the previous run had not ended");
}

static void on_stored(const struct atl_reply *reply, void *user)
{
    struct backup_scheduler *scheduler = user;
    scheduler->call = NULL;
    if (reply->code == ATL_OK && scheduler->mail != NULL && scheduler->mail->n_recipient == 0)
        atl_notification_send(scheduler->agent->bus, &scheduler->notification);
    else if (reply->code == ATL_OK && scheduler->mail != NULL)
        (void)atl_bus_call(scheduler->agent->bus, &atl_rpc_backup_v1_JobAssist_SendMail,
                           &scheduler->mail->base, &(const struct atl_call_options){0}, on_mail_started,
                           NULL);
    if (reply->code != ATL_OK && reply->code != ATL_E_CONFLICT)
        atl_log(ATL_WARNING, "task-failed", "cannot record the state of a job: %s", reply->error.text);
    atl_scheduler_wake(scheduler->passes, reply->code == ATL_OK || reply->code == ATL_E_CONFLICT
                                              ? 5 * WAKE_DELAY
                                              : PERIOD_SECONDS * ATL_SECOND);
}

static void send_txn(struct backup_scheduler *scheduler, const struct atl_txn *txn)
{
    scheduler->call = atl_bus_call(scheduler->agent->bus, &atl_rpc_store_v1_Store_Txn, &txn->request.base,
                                   &(const struct atl_call_options){0}, on_stored, scheduler);
}

static bool is_scheduled(const struct atl_objects *file, const struct atl_section *section)
{
    const Atoll__Backup__V1__JobEntry *job = (const void *)section->message;
    return (strcmp(job->type, BACKUP_JOB_VZDUMP) == 0 || strcmp(job->type, BACKUP_JOB_TEST) == 0) &&
           atl_objects_find(file, job->id) == section;
}

struct orphan_search {
    const struct atl_objects *file;
    const struct atl_file *found;
};

static void find_orphan(const char *path, const struct atl_file *file, void *user)
{
    struct orphan_search *search = user;
    const struct atl_section *section = atl_objects_find(search->file, path + strlen(ATL_JOB_STATE_FOLDER));
    if (section == NULL || !is_scheduled(search->file, section))
        search->found = file;
}

/* Removes the state of a job that was taken out of jobs.cfg by hand. */
static void remove_orphan(struct backup_scheduler *scheduler, const struct atl_objects *file)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    struct orphan_search search = {.file = file};
    atl_txn_init(&txn);
    atl_tree_cache_each(scheduler->agent->tree_cache, ATL_JOB_STATE_FOLDER, find_orphan, &search);
    if (search.found == NULL)
        return;
    atl_txn_compare(&txn, search.found->path, search.found->revision);
    atl_txn_delete(&txn, search.found->path);
    send_txn(scheduler, &txn);
}

/* Returns the time of the job's next run, or 0. */
static int64_t visit_job(struct backup_scheduler *scheduler, const struct atl_section *section)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    struct backup_schedule schedule =
        backup_scheduler_load(scheduler->agent, (const void *)section->message, &arena);
    advance(scheduler, &schedule, section);
    if (schedule.changed) {
        backup_scheduler_store(scheduler->agent, &schedule, &txn);
        send_txn(scheduler, &txn);
    }
    return backup_job_next_run(schedule.job, schedule.now, schedule.zone);
}

static int64_t visit_jobs(int64_t now, void *user)
{
    struct backup_scheduler *scheduler = user;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_objects file = {0};
    int64_t first = now + PERIOD_SECONDS;
    if (scheduler->call != NULL)
        return 0;
    scheduler->mail = NULL;
    atl_arena_done(&scheduler->arena);
    if (atl_tree_cache_frozen(scheduler->agent->tree_cache) ||
        backup_jobs_read(scheduler->agent, &arena, &file, NULL) != ATL_OK)
        return 0;
    for (size_t i = 0; i < file.count && scheduler->call == NULL; i++) {
        const struct atl_section *section = &file.items[scheduler->first++ % file.count];
        int64_t next = is_scheduled(&file, section) ? visit_job(scheduler, section) : 0;
        first = next != 0 && next < first ? next : first;
    }
    if (scheduler->call == NULL)
        remove_orphan(scheduler, &file);
    return first;
}

void backup_scheduler_wake(struct backup_scheduler *scheduler)
{
    atl_scheduler_wake(scheduler->passes, WAKE_DELAY);
}

static void on_file_changed(const char *, const struct atl_file *, void *user)
{
    backup_scheduler_wake(user);
}

struct backup_scheduler *backup_scheduler_new(struct backup_jobs *jobs)
{
    struct backup_scheduler *scheduler = atl_new0(struct backup_scheduler);
    scheduler->jobs = jobs;
    scheduler->agent = jobs->agent;
    scheduler->passes = atl_scheduler_new(jobs->agent->loop, PERIOD_SECONDS, visit_jobs, scheduler);
    atl_tree_cache_on_change(jobs->agent->tree_cache, BACKUP_JOBS_FILE, on_file_changed, scheduler);
    atl_tree_cache_on_change(jobs->agent->tree_cache, ATL_JOB_STATE_FOLDER, on_file_changed, scheduler);
    return scheduler;
}

void backup_scheduler_free(struct backup_scheduler *scheduler)
{
    if (scheduler->call != NULL)
        atl_call_cancel(scheduler->call);
    atl_scheduler_free(&scheduler->passes);
    atl_arena_done(&scheduler->arena);
    free(scheduler);
}
