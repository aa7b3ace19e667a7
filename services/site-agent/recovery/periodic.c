/* The work that no user asks for: checks, scheduled rehearsals, the lock of old guests, and clean-ups. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "io/zone.h"
#include "pure/base/text.h"
#include "pure/formats/calendar.h"
#include "recovery/run.h"

constexpr int CHECK_PERIOD_S = 600;
constexpr int RETRY_PERIOD_S = 30;

/* Names the first idle plan that is due as the id of the task. */
static enum atl_code find_due_plan(struct atl_oneshot *call, bool (*is_due)(struct site_run *run),
                                   struct atl_error *err)
{
    struct site_file plans;
    ATL_TRY(site_file_read(call, &site_plan_collection, &plans, err));
    for (size_t i = 0; i < plans.objects.count; i++) {
        SITE_RUN_AT_EXIT struct site_run run = {0};
        if (site_run_open(&run, call, plans.objects.items[i].name, &(struct atl_error){0}) != ATL_OK ||
            !is_due(&run) || site_run_find_owner(&run) != NULL)
            continue;
        call->task_id = run.plan->plan;
        return ATL_OK;
    }
    call->skips_task = true;
    return ATL_OK;
}

static bool has_passed(int64_t since, int64_t period_s)
{
    const int64_t now = atl_clock_wall_seconds();
    return now < since || now - since >= period_s;
}

static bool needs_check(struct site_run *run)
{
    const Atoll__Recovery__V1__Report *check = site_report_read(run, 0);
    const Atoll__Recovery__V1__Report *last = site_report_read(run, run->state->last_run);
    return check == NULL || has_passed(check->head->ended, CHECK_PERIOD_S) ||
           (last != NULL && last->head->ended > check->head->ended);
}

static enum atl_code review_plans(struct atl_oneshot *call, const void *, struct atl_error *err)
{
    SITE_RUN_AT_EXIT struct site_run run = {.verb = SITE_CHECK};
    ATL_TRY(find_due_plan(call, needs_check, err));
    if (call->task_id == NULL)
        return ATL_OK;
    ATL_TRY(site_run_open(&run, call, call->task_id, err));
    const Atoll__Recovery__V1__Report *last = site_report_read(&run, 0);
    run.skips_start_checks = last != NULL && last->head->error == NULL;
    if (site_run_find_owner(&run) == NULL) /* a run that begins later makes the saves of this check fail */
        (void)site_run_perform(&run, &(struct atl_error){0}); /* the report has the result */
    return ATL_OK;
}

static bool needs_rehearsal(struct site_run *run)
{
    struct atl_calendar calendar;
    int64_t next = 0;
    return run->plan->settings->schedule != NULL && run->state->has_scheduled && !site_run_has_moved(run) &&
           atl_calendar_parse(run->plan->settings->schedule, &calendar, NULL) == ATL_OK &&
           atl_calendar_next(&calendar, run->state->scheduled, atl_zone_offset, &next) &&
           next <= atl_clock_wall_seconds();
}

static enum atl_code rehearse_on_schedule(struct atl_oneshot *call, const void *, struct atl_error *err)
{
    if (call->task == NULL)
        return find_due_plan(call, needs_rehearsal, err);
    SITE_RUN_AT_EXIT struct site_run run = {.verb = SITE_REHEARSE};
    ATL_TRY(site_run_open(&run, call, atl_task_parts(call->task)->id, err));
    return site_run_perform(&run, err);
}

static bool can_fence(struct site_run *run)
{
    for (size_t i = 0; i < run->state->n_members; i++)
        if (run->state->members[i]->needs_fence)
            return site_api_ping(&run->there, NULL) == ATL_OK;
    return false;
}

static bool needs_tending(struct site_run *run)
{
    return has_passed(run->state->tended, RETRY_PERIOD_S) &&
           (run->state->stage_node != NULL || can_fence(run));
}

static enum atl_code tend_plan(struct atl_oneshot *call, const void *, struct atl_error *err)
{
    if (call->task == NULL)
        return find_due_plan(call, needs_tending, err);
    SITE_RUN_AT_EXIT struct site_run run = {0};
    ATL_TRY(site_run_open(&run, call, atl_task_parts(call->task)->id, err));
    ATL_TRY(site_run_claim(&run, err));
    pb_recovery_state_set_tended(run.state, atl_clock_wall_seconds());
    ATL_TRY(site_run_save(&run, err));
    if (can_fence(&run))
        ATL_TRY(site_run_fence(&run, err));
    return site_rehearsal_remove(&run, err);
}

ATL_ONESHOT(recovery_v1_Plans_Review) = {.answer_any = review_plans};
ATL_ONESHOT(recovery_v1_Plans_Schedule) = {.answer_any = rehearse_on_schedule,
                                           .work_any = rehearse_on_schedule};
ATL_ONESHOT(recovery_v1_Plans_Tend) = {.answer_any = tend_plan, .work_any = tend_plan};
