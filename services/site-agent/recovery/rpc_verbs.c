/* Checks the request for a run, and starts its task. */
#include "pure/base/text.h"
#include "recovery/run.h"

/* Only silence counts as a loss. A site that refuses the token or has another certificate runs its guests. */
static enum atl_code require_silence(struct site_run *run, struct atl_error *err)
{
    const Atoll__Site__V1__SiteRow *link = NULL;
    struct atl_error cause = {0};
    const enum atl_code refusal = run->preview != NULL ? ATL_E_STATE : ATL_E_INVALID;
    if (site_api_ping(&run->there, &cause) == ATL_OK)
        return atl_fail(err, refusal, "force",
                        "site '%s' answers; use 'move', which loses nothing, or add force", run->plan->site);
    ATL_TRY(site_api_read_link(&run->there, &link, err));
    if (link->silent)
        return ATL_OK;
    return atl_fail(err, refusal, "force",
                    "site '%s' is not silent at all its addresses, so its guests may still run (%s); "
                    "repair the link, try again later, or add force",
                    run->plan->site, cause.text);
}

static enum atl_code check_recovery(struct site_run *run, struct atl_error *err)
{
    if (!run->options->confirm && run->preview == NULL)
        return atl_fail(
            err, ATL_E_INVALID, "confirm",
            "confirm that site '%s' is lost. The guests lose what they have written since their backups, and "
            "nothing prevents them from also starting there until the site answers again",
            run->plan->site);

    /* A recovery that was interrupted may end although the site is back. */
    bool has_new_guests =
        run->state->n_members == 0 ||
        (run->options->has_before && site_history_list_left(run->state, run->plan, &run->scratch).count > 0);
    for (size_t i = 0; i < run->state->n_members; i++)
        has_new_guests |= !run->state->members[i]->is_here;
    return has_new_guests && !run->options->force ? require_silence(run, err) : ATL_OK;
}

static enum site_verb verb_of(const struct atl_rpc *rpc)
{
    const struct atl_rpc *const methods[] = {[SITE_CHECK] = &atl_rpc_recovery_v1_Plans_Check,
                                             [SITE_REHEARSE] = &atl_rpc_recovery_v1_Plans_Rehearse,
                                             [SITE_MOVE] = &atl_rpc_recovery_v1_Plans_Move,
                                             [SITE_RECOVER] = &atl_rpc_recovery_v1_Plans_Recover,
                                             [SITE_RETURN] = &atl_rpc_recovery_v1_Plans_MoveBack};
    enum site_verb verb = SITE_CHECK;
    while (verb < SITE_RETURN && methods[verb] != rpc && atl_preview_of(methods[verb]) != rpc)
        verb++;
    return verb;
}

static enum atl_code run_verb(struct atl_oneshot *call, const void *in, struct atl_error *err)
{
    struct atl_preview preview = {.arena = call->arena};
    SITE_RUN_AT_EXIT struct site_run run = {.verb = verb_of(call->rpc),
                                            .preview = atl_rpc_is_preview(call->rpc) ? &preview : NULL};
    run.options = run.verb == SITE_RECOVER ? in : NULL;
    run.wants_fresh_backups =
        run.verb == SITE_REHEARSE && ((const Atoll__Recovery__V1__RehearseRequest *)in)->fresh;
    if (call->rpc->input == &atl_msg_recovery_v1_MoveRequest) {
        run.may_delete_snapshots = ((const Atoll__Recovery__V1__MoveRequest *)in)->delete_snapshots;
        run.only_guests = ((const Atoll__Recovery__V1__MoveRequest *)in)->guests;
    }
    call->task_id = atl_message_text(call->rpc->input, in, "plan", call->arena);
    ATL_TRY(site_run_open(&run, call, call->task_id, err));
    if (call->task != NULL)
        return site_run_perform(&run, err);

    ATL_TRY(site_api_require_admin(&run.there, err));
    if (run.verb == SITE_RECOVER)
        ATL_TRY(check_recovery(&run, err));
    return run.preview != NULL ? site_run_answer_preview(&run, err) : ATL_OK;
}

ATL_ONESHOT(recovery_v1_Plans_Check) = {.answer_any = run_verb, .work_any = run_verb};
ATL_ONESHOT(recovery_v1_Plans_Rehearse) = {.answer_any = run_verb, .work_any = run_verb};
ATL_ONESHOT(recovery_v1_Plans_Move) = {.answer_any = run_verb, .work_any = run_verb};
ATL_ONESHOT(recovery_v1_Plans_Recover) = {.answer_any = run_verb, .work_any = run_verb};
ATL_ONESHOT(recovery_v1_Plans_MoveBack) = {.answer_any = run_verb, .work_any = run_verb};
ATL_ONESHOT(recovery_v1_Plans_MovePreview) = {.answer_any = run_verb};
ATL_ONESHOT(recovery_v1_Plans_RecoverPreview) = {.answer_any = run_verb};
ATL_ONESHOT(recovery_v1_Plans_MoveBackPreview) = {.answer_any = run_verb};
