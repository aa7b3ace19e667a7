/* Takes several guests through their steps at once, and keeps the report current. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "io/crash.h"
#include "pure/base/text.h"
#include "recovery/run.h"
#include "task/wait.h"

constexpr int COPIES_AT_ONCE = 4;

static site_step_fn *const step_functions[SITE_STEPS] = {
    [SITE_RESCUE] = site_step_rescue,      [SITE_BACKUP_AHEAD] = site_step_backup_ahead,
    [SITE_COPY_AHEAD] = site_step_restore, [SITE_STOP] = site_step_stop,
    [SITE_BACKUP] = site_step_backup,      [SITE_LOCK] = site_step_lock,
    [SITE_RESTORE] = site_step_restore,    [SITE_ISOLATE] = site_step_isolate,
    [SITE_SWITCH] = site_step_switch,      [SITE_LIVE_RESTORE] = site_step_live_restore,
    [SITE_RELEASE] = site_step_release,    [SITE_START] = site_step_start,
    [SITE_VERIFY] = site_step_verify,      [SITE_FINISH] = site_step_finish,
};

void site_guest_run_await(struct site_guest_run *guest_run, const struct site_api *api, const char *upid)
{
    guest_run->task_api = api;
    guest_run->task = atl_arena_strdup(api->call->arena, upid ?: "");
}

static enum site_step step_of(const struct site_guest_run *guest_run)
{
    return guest_run->steps != 0 ? (enum site_step)__builtin_ctz(guest_run->steps) : SITE_STEPS;
}

static void begin_step(struct site_run *run, struct site_guest_run *guest_run)
{
    const char *name = site_step_names[step_of(guest_run)];
    guest_run->began = atl_clock_monotonic();
    atl_task_log(run->call->task, "guest %" PRIu32 ": %s", guest_run->member->vmid, name);
    if (guest_run->report->error != NULL)
        return; /* the report keeps the step that has failed */
    pb_recovery_guest_report_set_step(guest_run->report, name);
    pb_recovery_guest_report_set_state(guest_run->report, "working");
    run->report_has_changed = true;
}

static enum atl_code take_turn(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    const enum site_step step = step_of(guest_run);
    struct site_progress progress = {.has_ended = true};
    if (step == SITE_STEPS)
        return ATL_OK;
    if (guest_run->task != NULL)
        ATL_TRY(site_task_poll(guest_run->task_api, guest_run->task, &progress, err));
    guest_run->task_done = progress.done;
    if (!progress.has_ended || atl_clock_monotonic() < guest_run->next_turn)
        return ATL_OK;

    if (guest_run->turn == 0)
        begin_step(run, guest_run);
    guest_run->task = NULL;
    guest_run->goes_on = false;
    ATL_TRY(step_functions[step](run, guest_run, err));
    atl_crash_at(run->call->run_dir, "site-worker/crash-at", site_step_names[step]);
    guest_run->turn++;
    if (guest_run->task != NULL || guest_run->goes_on)
        return ATL_OK;

    pb_recovery_guest_report_add_done(guest_run->report, run->call->arena, NULL, site_step_names[step]);
    guest_run->steps &= ~SITE_STEP(step);
    guest_run->turn = 0;
    if (guest_run->report->error == NULL)
        pb_recovery_guest_report_set_state(guest_run->report, guest_run->steps != 0 ? "waiting" : "ok");
    run->report_has_changed = true;
    return ATL_OK;
}

/* Goes on until the guest must wait. */
static void advance_guest(struct site_run *run, struct site_guest_run *guest_run, enum site_step last)
{
    struct atl_error error = {0};
    do {
        atl_arena_done(&run->scratch);
        if (take_turn(run, guest_run, &error) == ATL_OK)
            continue;
        const bool restores = step_of(guest_run) == SITE_RESTORE;
        site_guest_run_fail(
            run, guest_run,
            atl_arena_format(&run->scratch, "%s%s", error.text, restores ? guest_run->remedy ?: "" : ""));
        guest_run->turn = 0;
        guest_run->task = NULL;
    } while (guest_run->turn == 0 && step_of(guest_run) <= last && !run->has_lost_state);
}

static void show_progress(struct site_run *run, const struct site_guest_run *current)
{
    double left = 0;
    for (size_t i = 0; i < run->count; i++)
        left += __builtin_popcount(run->guest_runs[i].steps) -
                (run->guest_runs[i].task != NULL ? run->guest_runs[i].task_done : 0);
    atl_task_progress(run->call->task, 1 - left / (double)run->step_count, "guest %" PRIu32 ": %s",
                      current->member->vmid, site_step_names[step_of(current)]);
    if (run->report_has_changed)
        site_report_write(run);
}

/* Returns a guest that has not reached the end, or NULL. Guests that start or stop may depend on each other.
 */
static const struct site_guest_run *run_round(struct site_run *run, int group, enum site_step last)
{
    const struct site_guest_run *first = NULL;
    size_t busy = 0;
    for (struct site_guest_run *guest_run = run->guest_runs;
         guest_run < run->guest_runs + run->count && !run->has_lost_state; guest_run++) {
        if (step_of(guest_run) > last ||
            (group == SITE_ALL_GROUPS ? busy == COPIES_AT_ONCE : guest_run->rank != group))
            continue;
        advance_guest(run, guest_run, last);
        if (step_of(guest_run) > last)
            continue;
        first = first ?: guest_run;
        busy++;
    }
    return first;
}

enum atl_code site_run_advance(struct site_run *run, int group, enum site_step last, struct atl_error *err)
{
    for (; !atl_task_stopped(run->call->task); atl_task_pause(run->call->task, SITE_POLL_PERIOD)) {
        const struct site_guest_run *current = run_round(run, group, last);
        if (run->has_lost_state)
            return site_run_save(run, err);
        if (current == NULL)
            return ATL_OK;
        show_progress(run, current);
    }

    /* A guest depends on its live restore. */
    for (const struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++)
        if (guest_run->task != NULL && guest_run->live_task == NULL)
            site_task_stop(guest_run->task_api, guest_run->task);
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
}
