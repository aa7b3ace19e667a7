/* Decides when a job runs; see schedule.h. */
#include "core/jobs/schedule.h"

#include <string.h>

#include "atoll/backup/v1/job_state.msg.h"
#include "core/jobs/file.h"
#include "pure/base/array.h"
#include "pure/base/upid.h"

constexpr int DAY = 86400;

Atoll__Backup__V1__JobState *backup_job_state_read(const void *bytes, size_t size, struct atl_arena *arena)
{
    Atoll__Backup__V1__JobState *state =
        size > 0 ? (void *)atl_unpack(&atl_msg_backup_v1_JobState, bytes, size, arena) : NULL;
    if (state != NULL)
        return state;
    state = pb_backup_job_state_new(arena);
    state->schedule = state->planner = atl_arena_strdup(arena, "");
    return state;
}

static const char *active_schedule(const Atoll__Backup__V1__JobEntry *job)
{
    return backup_job_is_enabled(job) && job->timing->schedule != NULL ? job->timing->schedule : "";
}

int64_t backup_job_next_run(const Atoll__Backup__V1__JobEntry *job, int64_t now, atl_zone_fn *zone)
{
    return backup_job_is_enabled(job) ? backup_job_next_event(job, now, zone) : 0;
}

int64_t backup_job_next_event(const Atoll__Backup__V1__JobEntry *job, int64_t now, atl_zone_fn *zone)
{
    struct atl_calendar calendar;
    int64_t next = 0;
    if (atl_calendar_parse(job->timing->schedule ?: "", &calendar, NULL) != ATL_OK ||
        !atl_calendar_next(&calendar, now, zone, &next))
        return 0;
    return next;
}

static void set_planned(struct backup_schedule *schedule)
{
    schedule->state->planned = schedule->now;
    schedule->state->planner = atl_arena_strdup(schedule->arena, schedule->node);
    schedule->changed = true;
}

int64_t backup_schedule_due(struct backup_schedule *schedule)
{
    Atoll__Backup__V1__JobState *state = schedule->state;
    const char *text = active_schedule(schedule->job);
    /* Only the planner can know that its clock was wrong. Small steps back must not repeat a run. */
    bool was_ahead = strcmp(state->planner, schedule->node) == 0 && state->planned > schedule->now + DAY;
    if (strcmp(state->schedule, text) != 0 || was_ahead) {
        state->schedule = atl_arena_strdup(schedule->arena, text);
        for (size_t i = 0; i < state->n_run && text[0] == '\0'; i++)
            state->run[i]->n_vmid = state->run[i]->requested ? state->run[i]->n_vmid : 0;
        set_planned(schedule);
        return 0;
    }
    int64_t due = backup_job_next_run(schedule->job, state->planned, schedule->zone);
    if (due == 0 || due > schedule->now)
        return 0;
    for (int64_t limit = schedule->now; due < limit;) { /* bisects, because the gap can be years */
        int64_t middle = due + (limit - due) / 2;
        int64_t next = backup_job_next_run(schedule->job, middle, schedule->zone);
        if (next != 0 && next <= limit)
            due = next;
        else
            limit = middle;
    }
    set_planned(schedule);
    return due;
}

static Atoll__Backup__V1__NodeRun *find_run(const Atoll__Backup__V1__JobState *state, const char *node)
{
    return ATL_FIND_POINTER(state->run, state->n_run, node, node);
}

static void set_result(struct backup_schedule *schedule, Atoll__Backup__V1__NodeRun *run, const char *result,
                       const char *message)
{
    pb_backup_node_run_set_result(run, result);
    pb_backup_node_run_copy_message(run, schedule->arena, message);
    pb_backup_node_run_set_endtime(run, schedule->now);
    schedule->changed = true;
}

static bool is_missed(const Atoll__Backup__V1__NodeRun *run)
{
    return run->result != NULL && strcmp(run->result, "missed") == 0;
}

static void miss(struct backup_schedule *schedule, Atoll__Backup__V1__NodeRun *run, const char *reason)
{
    if (!is_missed(run))
        atl_list_add(&schedule->missed, run->node, schedule->arena);
    set_result(schedule, run, "missed", reason);
}

/* A guest that does not exist goes to the job's node, or to this one. The task reports it. */
static const char *node_of(const struct backup_schedule *schedule, const struct backup_guest *guest)
{
    const char *only = schedule->job->timing->node;
    if (guest->node == NULL)
        return only ?: schedule->node;
    return only == NULL || strcmp(only, guest->node) == 0 ? guest->node : NULL;
}

void backup_schedule_plan(struct backup_schedule *schedule, const struct backup_guests *guests, int64_t due,
                          bool requested)
{
    Atoll__Backup__V1__JobState *state = schedule->state;
    size_t kept = 0;
    for (size_t i = 0; i < state->n_run; i++) {
        Atoll__Backup__V1__NodeRun *run = state->run[i];
        if (run->n_vmid > 0 && !requested && !run->requested && due - run->due >= 60)
            miss(schedule, run,
                 run->running ? "the previous run had not ended" : "the node or its backup-agent was down");
        run->n_vmid = 0;
    }
    for (size_t i = 0; i < guests->count; i++) {
        const char *node = node_of(schedule, &guests->items[i]);
        Atoll__Backup__V1__NodeRun *run = node != NULL ? find_run(state, node) : NULL;
        if (node == NULL)
            continue;
        if (run == NULL) {
            run = pb_backup_node_run_new(schedule->arena);
            run->node = atl_arena_strdup(schedule->arena, node);
            pb_backup_job_state_add_run(state, schedule->arena, NULL, run);
        }
        if (run->n_vmid == 0)
            run->vmid = atl_arena_array(schedule->arena, uint32_t, guests->count);
        run->vmid[run->n_vmid++] = guests->items[i].vmid;
        pb_backup_node_run_set_due(run, due);
        pb_backup_node_run_set_requested(run, requested);
    }
    for (size_t i = 0; i < state->n_run; i++)
        if (state->run[i]->n_vmid > 0 || state->run[i]->running)
            state->run[kept++] = state->run[i];
    state->n_run = kept;
    state->serial++;
    schedule->changed = true;
}

Atoll__Backup__V1__NodeRun *backup_schedule_take(struct backup_schedule *schedule)
{
    Atoll__Backup__V1__NodeRun *ready = NULL;
    bool repeats = schedule->job->timing->repeat_missed;
    for (size_t i = 0; i < schedule->state->n_run; i++) {
        Atoll__Backup__V1__NodeRun *run = schedule->state->run[i];
        bool is_own = strcmp(run->node, schedule->node) == 0;
        /* A run that waited for the previous one is not late. Other nodes allow for different clocks. */
        int64_t since = !is_missed(run) && run->endtime > run->due ? run->endtime : run->due;
        bool is_late = since < schedule->now - (is_own ? BACKUP_GRACE_SECONDS : 2 * BACKUP_GRACE_SECONDS);
        if (run->n_vmid == 0 || run->running)
            continue;
        if (is_own && (repeats || !is_late)) {
            ready = run;
        } else if (is_late && (!repeats || !is_missed(run))) {
            miss(schedule, run, "the node or its backup-agent was down");
            run->n_vmid = repeats ? run->n_vmid : 0;
        }
    }
    return ready;
}

Atoll__Backup__V1__NodeRun *backup_schedule_running(const struct backup_schedule *schedule)
{
    Atoll__Backup__V1__NodeRun *run = find_run(schedule->state, schedule->node);
    return run != NULL && run->running ? run : NULL;
}

void backup_schedule_start(struct backup_schedule *schedule, Atoll__Backup__V1__NodeRun *run,
                           const char *upid)
{
    run->n_vmid = 0;
    pb_backup_node_run_set_running(run, true);
    pb_backup_node_run_copy_upid(run, schedule->arena, upid);
    schedule->changed = true;
}

void backup_schedule_end(struct backup_schedule *schedule, Atoll__Backup__V1__NodeRun *run, const char *exit,
                         bool is_warned)
{
    pb_backup_node_run_set_running(run, false);
    const enum atl_outcome outcome = atl_outcome_from_text(exit);
    if (outcome == ATL_OUTCOME_OK && is_warned)
        set_result(schedule, run, "warning", "the log of the task has warnings");
    else if (outcome == ATL_OUTCOME_OK)
        set_result(schedule, run, "ok", NULL);
    else
        set_result(schedule, run, outcome == ATL_OUTCOME_WARNINGS ? "warning" : "failed", exit);
}

uint32_t backup_spread_delay(uint32_t vmid, uint32_t spread_minutes)
{
    /* Multiples of the golden ratio place consecutive ids evenly. */
    uint32_t fraction = (uint32_t)((uint64_t)vmid * 2654435769U);
    return (uint32_t)((uint64_t)fraction * spread_minutes * 60 >> 32);
}
