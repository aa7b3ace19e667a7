/* The order of the work in check, rehearse, move, recover and return. */
#include <stdlib.h>

#include "atoll/recovery/v1/recovery.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "pure/base/text.h"
#include "recovery/run.h"

constexpr atl_ns PATIENCE = ATL_MINUTE;

static enum atl_code check_guests(const struct site_run *run, struct atl_error *err)
{
    const Atoll__Recovery__V1__GuestReport *first = NULL;
    size_t count = 0;
    for (size_t i = 0; i < run->count; i++)
        if (run->guest_runs[i].report->error != NULL && count++ == 0)
            first = run->guest_runs[i].report;
    if (first == NULL)
        return ATL_OK;
    if (count == 1)
        return atl_fail(err, ATL_E_STATE, NULL, "guest %" PRIu32 ": %s", first->vmid, first->error);
    return atl_fail(err, ATL_E_STATE, NULL, "guest %" PRIu32 ": %s; the report has the faults of %zu more",
                    first->vmid, first->error, count - 1);
}

static bool has_step(const struct site_run *run, enum site_step step)
{
    for (size_t i = 0; i < run->count; i++)
        if ((run->guest_runs[i].steps & SITE_STEP(step)) != 0)
            return true;
    return false;
}

/* A guest that fails does not keep the later groups down. */
static enum atl_code start_groups(struct site_run *run, struct atl_error *err)
{
    ATL_TRY(site_run_advance(run, SITE_ALL_GROUPS, SITE_SWITCH, err));
    for (int group = 0; group <= SITE_LAST_GROUP; group++)
        ATL_TRY(site_run_advance(run, group, SITE_VERIFY, err));
    return site_run_advance(run, SITE_ALL_GROUPS, SITE_FINISH, err);
}

/* --- move and return --- */

static enum atl_code advance_all(struct site_run *run, int group, enum site_step last, struct atl_error *err)
{
    ATL_TRY(site_run_advance(run, group, last, err));
    return check_guests(run, err);
}

static enum atl_code pull_and_restore(struct site_run *run, enum site_step step, struct atl_error *err)
{
    if (run->verb == SITE_MOVE && has_step(run, step))
        ATL_TRY(site_sync_pull(run, err));
    return advance_all(run, SITE_ALL_GROUPS, step, err);
}

static enum atl_code carry_guests(struct site_run *run, struct atl_error *err)
{
    ATL_TRY(check_guests(run, err));
    if (run->verb == SITE_RETURN && has_step(run, SITE_BACKUP))
        ATL_TRY(site_way_back_open(run, err));
    if (has_step(run, SITE_SWITCH))
        ATL_TRY(site_needs_carry(run, err));
    ATL_TRY(advance_all(run, SITE_ALL_GROUPS, SITE_BACKUP_AHEAD, err));
    ATL_TRY(pull_and_restore(run, SITE_COPY_AHEAD, err));

    for (int group = SITE_LAST_GROUP; group >= 0; group--)
        ATL_TRY(advance_all(run, group, SITE_STOP, err));
    ATL_TRY(advance_all(run, SITE_ALL_GROUPS, SITE_LOCK, err));
    return pull_and_restore(run, SITE_RESTORE, err);
}

/* The guests that have not switched start again where they were. */
static void turn_back(struct site_run *run)
{
    for (struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++) {
        if (guest_run->source.node == NULL || (guest_run->member->is_here != 0) == (run->verb == SITE_MOVE))
            continue;
        guest_run->steps =
            site_plan_steps(run->verb == SITE_MOVE ? SITE_RETURN : SITE_MOVE, guest_run->member, false);
        guest_run->target = guest_run->source;
        pb_recovery_guest_report_set_node(guest_run->report, guest_run->source.node);
        if (guest_run->steps != 0)
            site_report_note(run, "guest %" PRIu32 " stays at its source", guest_run->member->vmid);
    }
}

/* Until the next backup and its pull, a recovery has only the copies here, and older backups. */
static void end_return(struct site_run *run)
{
    struct atl_error error = {0};
    site_run_back_up_returned(run);
    if (site_sync_pull(run, &error) != ATL_OK)
        site_report_note(run, "this site lacks the backups of the return: %s", error.text);
}

static enum atl_code move_guests(struct site_run *run, struct atl_error *err)
{
    enum atl_code code = carry_guests(run, err);
    if (code == ATL_OK)
        code = advance_all(run, SITE_ALL_GROUPS, SITE_SWITCH, err);
    if (code != ATL_OK && (atl_task_stopped(run->call->task) || run->has_lost_state))
        return code;

    turn_back(run);
    ATL_TRY(start_groups(run, err));
    struct atl_error error = {0};
    if (site_way_back_close(run, &error) != ATL_OK)
        site_report_note(run, "%s", error.text);
    ATL_TRY(code);
    if (run->verb == SITE_RETURN)
        end_return(run);
    return site_run_has_moved(run) ? ATL_OK : site_sync_resume(run, err);
}

/* --- the other verbs --- */

static enum atl_code protect_backup(struct site_run *run, const struct site_guest_run *guest_run,
                                    struct atl_error *err)
{
    auto request = pb_storage_update_volume_request();
    pb_storage_update_volume_request_set_node(&request, guest_run->target.node);
    pb_storage_update_volume_request_set_storage(&request, run->read_storage);
    pb_storage_update_volume_request_set_volume(&request, guest_run->backup);
    pb_storage_update_volume_request_set_protected(&request, true);
    return ATL_CALL(site_client(&run->here), storage_v1_Storage_UpdateVolume, &request, NULL, err);
}

/* Neither failure must keep the guests down. A bucket, for example, cannot be changed. */
static void shield_backups(struct site_run *run)
{
    struct atl_error error = {0};
    if (site_sync_pause(run, &error) != ATL_OK)
        site_report_note(run, "the sync is not paused: %s", error.text);
    for (const struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++)
        if (guest_run->steps != 0 && guest_run->backup != NULL &&
            protect_backup(run, guest_run, &error) != ATL_OK)
            site_report_note(run, "%s is not protected: %s", guest_run->backup, error.text);
}

static enum atl_code recover_guests(struct site_run *run, struct atl_error *err)
{
    struct atl_error error = {0};
    shield_backups(run);
    if (has_step(run, SITE_SWITCH))
        ATL_TRY(site_needs_carry(run, err));
    ATL_TRY(site_run_advance(run, SITE_ALL_GROUPS, SITE_SWITCH, err));
    if (site_run_fence(run, &error) != ATL_OK)
        site_report_note(run, "the old guests can start at the lost site until Atoll can lock them: %s",
                         error.text);
    return start_groups(run, err);
}

static void mark_passed(struct site_run *run, const char *step)
{
    for (struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++) {
        if (guest_run->steps == 0)
            continue;
        pb_recovery_guest_report_set_state(guest_run->report, "ok");
        pb_recovery_guest_report_set_step(guest_run->report, step);
        if (step != NULL)
            pb_recovery_guest_report_add_done(guest_run->report, run->call->arena, NULL, step);
    }
}

static enum atl_code rehearse_guests(struct site_run *run, struct atl_error *err)
{
    if (run->step_count == 0) {
        ATL_TRY(check_guests(run, err));
        return atl_fail(err, ATL_E_STATE, NULL, "the guests are here, so there is nothing to rehearse");
    }
    ATL_TRY(site_rehearsal_begin(run, err));
    ATL_TRY(start_groups(run, err));
    site_report_write(run);
    ATL_TRY(site_rehearsal_remove(run, err));
    mark_passed(run, site_step_names[SITE_REMOVE]);
    return ATL_OK;
}

/* --- the frame --- */

enum atl_code site_run_read_site(struct site_run *run, struct atl_map *ret_guests, struct atl_error *err)
{
    const Atoll__Site__V1__SiteRow *link = NULL;
    ATL_TRY(site_api_read_link(&run->there, &link, err));
    run->site_is_atoll = atl_text_is(link->type, "atoll");
    return site_api_index_guests(&run->there, ret_guests, err);
}

enum atl_code site_run_fence(struct site_run *run, struct atl_error *err)
{
    struct atl_map guests = {0};
    ATL_TRY(site_run_read_site(run, &guests, err));

    enum atl_code code = ATL_OK;
    for (size_t i = 0; run->preview == NULL && i < run->state->n_members; i++) {
        Atoll__Recovery__V1__Member *member = run->state->members[i];
        struct atl_error error = {0};
        if (member->needs_fence && (site_member_fence(run, member, &guests, &error) != ATL_OK ||
                                    site_run_save(run, &error) != ATL_OK))
            code = atl_fail(err, ATL_E_STATE, NULL, "cannot lock the old guest %" PRIu32 ": %s", member->vmid,
                            error.text);
    }
    return code;
}

static enum atl_code read_key(const struct site_api *api, const char *storage, bool *ret_has_key,
                              struct atl_error *err)
{
    const Atoll__Storage__V1__Config *config = NULL;
    ATL_TRY(site_storage_read(api, storage, &config, err));
    *ret_has_key = config->encryption_key != NULL && config->encryption_key[0] != '\0';
    return ATL_OK;
}

/* A return writes through another storage than the backups of the site do. */
static enum atl_code check_encryption(struct site_run *run, struct atl_error *err)
{
    bool encrypts = false, here_encrypts = false, site_encrypts = false;
    ATL_TRY(read_key(&run->here, run->write_storage, &encrypts, err));
    ATL_TRY(read_key(&run->here, run->plan->storage, &here_encrypts, err));
    ATL_TRY(read_key(&run->there, run->site_storage, &site_encrypts, err));
    if (encrypts || (!here_encrypts && !site_encrypts))
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    "the return would write unencrypted backups through storage '%s'; give it the "
                    "encryption-key of storage '%s'%s",
                    run->write_storage, here_encrypts ? run->plan->storage : run->site_storage,
                    here_encrypts ? "" : " at the other site");
}

static enum atl_code check_only_guests(struct site_run *run, struct atl_error *err)
{
    const struct atl_list ids = atl_list_from_text(run->only_guests, &run->scratch);
    for (size_t i = 0; i < ids.count; i++)
        if (site_run_find_member(run, (uint32_t)strtoul(ids.items[i], NULL, 10)) == NULL)
            return atl_fail(err, ATL_E_ABSENT, "guests",
                            "the plan has no guest %s; give the ids that they have at site '%s'",
                            ids.items[i], run->plan->site);
    return ATL_OK;
}

/* Ends what earlier runs have left. */
static enum atl_code settle_plan(struct site_run *run, struct atl_error *err)
{
    struct atl_error error = {0};
    if (run->verb == SITE_MOVE || run->verb == SITE_RETURN)
        ATL_TRY(site_run_fence(run, err));
    if (run->verb == SITE_RETURN && !run->site_is_atoll)
        return atl_fail(err, ATL_E_STATE, NULL, "guests can return only to a site that runs Atoll");
    if (run->verb != SITE_CHECK && run->preview == NULL && site_rehearsal_remove(run, &error) != ATL_OK &&
        run->verb == SITE_REHEARSE)
        return atl_fail_from(err, &error, "cannot remove the last rehearsal: %s", error.text);
    return ATL_OK;
}

static enum atl_code prepare_run(struct site_run *run, struct atl_error *err)
{
    ATL_TRY(settle_plan(run, err));
    ATL_TRY(site_members_refresh(run, err));
    site_run_list_guest_runs(run);
    ATL_TRY(check_only_guests(run, err));
    if (run->wants_fresh_backups) {
        ATL_TRY(site_run_back_up(run, err));
        ATL_TRY(site_sync_pull(run, err));
    }
    if (run->verb == SITE_CHECK) {
        site_claims_review(run);
        site_sync_review(run);
    }
    if (run->verb == SITE_MOVE || run->verb == SITE_RETURN)
        ATL_TRY(site_sync_check(run, err));
    if (run->verb == SITE_RETURN && has_step(run, SITE_BACKUP))
        ATL_TRY(check_encryption(run, err));
    ATL_TRY(site_run_survey(run, err));
    return run->verb != SITE_REHEARSE ? site_needs_compare(run, err) : ATL_OK;
}

static enum atl_code do_work(struct site_run *run, struct atl_error *err)
{
    ATL_TRY(prepare_run(run, err));
    run->here.patience = PATIENCE;
    run->there.patience = run->verb == SITE_MOVE || run->verb == SITE_RETURN ? PATIENCE : 0;
    if (run->verb == SITE_CHECK) {
        mark_passed(run, NULL);
        return site_sync_check(run, err);
    }

    for (enum site_step step = 0; step < SITE_STEPS; step++)
        if (has_step(run, step))
            pb_recovery_report_add_steps(run->report, run->call->arena, NULL, site_step_names[step]);
    for (size_t i = 0; i < run->count; i++)
        run->step_count += (size_t)__builtin_popcount(run->guest_runs[i].steps);
    site_report_write(run);
    if (run->verb == SITE_REHEARSE)
        return rehearse_guests(run, err);
    return run->verb == SITE_RECOVER ? recover_guests(run, err) : move_guests(run, err);
}

static enum atl_code begin_report(struct site_run *run, struct atl_error *err)
{
    Atoll__Recovery__V1__Report *report = run->report = pb_recovery_report_new(run->call->arena);
    report->plan = run->plan->plan;
    report->site = run->plan->site;
    report->head = pb_recovery_run_new(run->call->arena);
    pb_recovery_report_set_goal(report, site_plan_goal_s(run->plan));
    pb_recovery_run_set_run(report->head, run->verb != SITE_CHECK ? run->state->last_run + 1 : 0);
    pb_recovery_run_set_verb(report->head, site_verb_names[run->verb]);
    pb_recovery_run_set_result(report->head, "running");
    pb_recovery_run_set_started(report->head, atl_clock_wall_seconds());
    pb_recovery_run_set_user(report->head, run->here.person);
    pb_recovery_run_set_upid(report->head, run->call->task != NULL ? atl_task_upid(run->call->task) : NULL);
    if (run->verb == SITE_REHEARSE || run->plan->settings->schedule == NULL || !run->state->has_scheduled)
        pb_recovery_state_set_scheduled(run->state, report->head->started);
    if (run->verb == SITE_CHECK)
        return ATL_OK; /* the last result stays until there is a new one */

    site_report_write(run);
    pb_recovery_state_set_last_run(run->state, report->head->run);
    return site_run_save(run, err);
}

static void log_results(struct site_run *run)
{
    for (size_t i = 0; run->call->task != NULL && i < run->count; i++) {
        const Atoll__Recovery__V1__GuestReport *guest = run->guest_runs[i].report;
        ATL_BUF_AT_EXIT struct atl_buf line = {0};
        atl_buf_printf(&line, "guest %" PRIu32 " (%s): %s, belongs to %s", guest->vmid,
                       guest->name ?: "no name", guest->state,
                       run->guest_runs[i].member->is_here ? "this site" : run->plan->site);
        if (guest->has_data_age)
            atl_buf_printf(&line, ", data age %" PRId64 " min %" PRId64 " s", guest->data_age / 60,
                           guest->data_age % 60);
        if (guest->has_recovery_time)
            atl_buf_printf(&line, ", passed the check '%s' after %" PRId64 " s", guest->check,
                           guest->recovery_time);
        atl_task_log(run->call->task, "%s", line.data);
    }
}

enum atl_code site_run_perform(struct site_run *run, struct atl_error *err)
{
    if (run->call->task != NULL)
        ATL_TRY(site_run_claim(run, err));
    ATL_TRY(begin_report(run, err));
    const enum atl_code code = do_work(run, err) ?: check_guests(run, err);

    Atoll__Recovery__V1__Run *head = run->report->head;
    const char *failure = code == ATL_E_CANCELLED ? "interrupted" : "failed";
    pb_recovery_run_set_result(head, code == ATL_OK ? "ok" : failure);
    pb_recovery_run_copy_error(head, run->call->arena, code == ATL_OK ? NULL : err->text);
    pb_recovery_run_set_ended(head, atl_clock_wall_seconds());
    if (run->verb != SITE_CHECK || code != ATL_E_CANCELLED)
        site_report_write(run);
    log_results(run);

    if (run->verb == SITE_REHEARSE && code != ATL_E_CANCELLED && !site_run_has_moved(run))
        run->state->rehearsal_error = head->error;
    if (run->verb == SITE_REHEARSE && code == ATL_OK)
        pb_recovery_state_set_rehearsed(run->state, head->started);
    run->state->owner = NULL;
    const enum atl_code saved = site_run_save(run, code == ATL_OK ? err : &(struct atl_error){0});
    return code ?: saved;
}

enum atl_code site_run_answer_preview(struct site_run *run, struct atl_error *err)
{
    ATL_TRY(site_run_check_owner(run, err));
    ATL_TRY(begin_report(run, err));
    ATL_TRY(prepare_run(run, err));
    if (run->verb != SITE_RECOVER || !has_step(run, SITE_FINISH)) /* a recovery goes on without some guests */
        ATL_TRY(check_guests(run, err));
    ATL_TRY(site_preview_run(run, err));
    run->call->output = &atl_preview_answer(run->preview)->base;
    return ATL_OK;
}
