/* Lists, creates, changes and removes recovery plans, and shows their reports. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "core/settings.h"
#include "pure/base/text.h"
#include "recovery/run.h"

static bool fill_plan_row(const struct atl_query *query, const char *id, void *row)
{
    SITE_RUN_AT_EXIT struct site_run run = {0};
    if (site_run_open(&run, query->user, id, &(struct atl_error){0}) != ATL_OK)
        return false;
    struct atl_list ids = {0};
    const struct site_members left = site_history_list_left(run.state, run.plan, &run.scratch);
    for (size_t i = 0; i < left.count; i++)
        atl_list_add(&ids, site_format_id(&run.scratch, left.items[i]->vmid), &run.scratch);
    pb_recovery_plan_row_set_left(row, ids.count > 0 ? atl_list_to_text(&ids, run.call->arena) : NULL);
    site_plan_summarize(row, run.state, site_report_read(&run, 0),
                        run.state->last_run > 0 ? site_report_read(&run, run.state->last_run) : NULL,
                        atl_clock_wall_seconds());
    return true;
}

static enum atl_code show_plans(struct atl_oneshot *call, const void *in, struct atl_error *err)
{
    struct site_file plans;
    ProtobufCMessage *output = NULL;
    ATL_TRY(site_file_read(call, &site_plan_collection, &plans, err));
    ATL_TRY(atl_objects_show(
        &plans.objects,
        &(const struct atl_query){.rpc = call->rpc, .input = in, .fill_row = fill_plan_row, .user = call},
        &output, err));
    call->output = output;
    return ATL_OK;
}

static enum atl_code check_names(struct atl_oneshot *call, const struct atl_change *change,
                                 struct atl_error *err)
{
    const Atoll__Recovery__V1__Plan *plan = change->after;
    SITE_RUN_AT_EXIT struct site_run run = {.call = call, .plan = plan};
    struct site_file sites;
    const Atoll__Storage__V1__ListReply *storages = NULL;
    run.here = site_api_of(call, &run.scratch, NULL);
    run.there = site_api_of(call, &run.scratch, plan->site);
    ATL_TRY(site_api_require_admin(&run.there, err));
    ATL_TRY(site_file_read(call, &site_collection, &sites, err));
    if (atl_objects_find(&sites.objects, plan->site) == NULL)
        return atl_fail(err, ATL_E_INVALID, "site", "site '%s' does not exist", plan->site);
    if (change->verb == ATL_POST && ((const Atoll__Recovery__V1__CreateRequest *)change->input)->setup)
        ATL_TRY(site_setup_create(&run, (const void *)change->input, err));

    ATL_TRY(ATL_CALL(site_client(&run.here), storage_v1_Storage_List,
                     pb_storage_list_request_new(&run.scratch), &storages, err));
    const Atoll__Storage__V1__Entry *storage = SITE_FIND_ROW(storages, storage, plan->storage);
    if (storage == NULL || storage->config == NULL || !site_list_has(storage->config->content, "backup"))
        return atl_fail(err, ATL_E_INVALID, "storage", "there is no storage '%s' for backups", plan->storage);
    if (site_sync_check(&run, err) != ATL_OK)
        return atl_fail_as(err, ATL_E_INVALID, "sync", err->text, NULL);
    const char *mismatch = site_sync_find_mismatch(&run);
    if (mismatch != NULL)
        atl_oneshot_warn(call, atl_arena_strdup(call->arena, mismatch));
    return ATL_OK;
}

static enum atl_code check_idle(struct atl_oneshot *call, const char *id, const struct atl_change *change,
                                struct atl_error *err)
{
    SITE_RUN_AT_EXIT struct site_run run = {0};
    const Atoll__Recovery__V1__Plan *after = change->after;
    const enum atl_code code = site_run_open(&run, call, id, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code; /* it is new, or faulty */
    if (site_run_find_owner(&run) != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "plan '%s' is busy with the task %s", id, run.state->owner);

    if (after != NULL && after->settings->id_offset != run.plan->settings->id_offset &&
        site_run_has_moved(&run))
        return atl_fail(err, ATL_E_INVALID, "id-offset",
                        "it cannot change while guests of the plan are here");
    if (after != NULL || ((const Atoll__Recovery__V1__DeleteRequest *)change->input)->force)
        return ATL_OK;
    if (site_run_has_moved(&run) || run.state->stage_node != NULL)
        return atl_fail(err, ATL_E_STATE, "force",
                        "plan '%s' has guests here; return them first, or add force to keep them for good",
                        id);
    return ATL_OK;
}

/* The guests that stay here remain watched, and the sync job gets its schedule back. */
static enum atl_code commit_deletion(struct atl_oneshot *call, const struct site_file *plans,
                                     const struct atl_change *change, struct atl_txn *txn,
                                     struct atl_error *err)
{
    SITE_RUN_AT_EXIT struct site_run run = {0};
    struct atl_error error = {0};
    const enum atl_code code =
        site_run_open(&run, call, ((const Atoll__Recovery__V1__DeleteRequest *)change->input)->plan, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? site_file_commit(call, plans, change, txn, err)
                                    : code; /* it is faulty */
    ATL_TRY(site_claims_take_over(&run, txn, err));
    ATL_TRY(site_file_commit(call, plans, change, txn, err));
    if (site_sync_resume(&run, &error) != ATL_OK)
        atl_oneshot_warn(call, atl_arena_format(call->arena, "the schedule '%s' is not back: %s",
                                                run.state->paused_schedule, error.text));
    if (site_way_back_close(&run, &error) != ATL_OK)
        atl_oneshot_warn(call, atl_arena_strdup(call->arena, error.text));
    return ATL_OK;
}

static enum atl_code change_plan(struct atl_oneshot *call, const void *in, struct atl_error *err)
{
    struct site_file plans;
    const bool is_preview = atl_rpc_is_preview(call->rpc);
    struct atl_change change = {
        .verb = is_preview ? ATL_DELETE : call->rpc->verb, .table = call->rpc->input, .input = in};
    const char *id = atl_message_text(change.table, in, "plan", call->arena);
    ATL_TRY(site_file_read(call, &site_plan_collection, &plans, err));
    ATL_TRY(atl_objects_change(&plans.objects, &change, err));
    ATL_TRY(check_idle(call, id, &change, err));
    if (change.after != NULL)
        ATL_TRY(check_names(call, &change, err));
    if (is_preview)
        return site_preview_deletion(call, id, err);

    /* A change outdates the last check. A new plan inherits nothing from an old one of its name. */
    struct atl_file *files = NULL;
    size_t count = 0;
    ATL_TRY(atl_oneshot_list(call, atl_arena_format(call->arena, SITE_PLAN_FOLDER, id), &files, &count, err));
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    for (size_t i = 0; i < count; i++)
        if (change.verb != ATL_PUT || atl_text_ends(files[i].path, "/run-0"))
            atl_oneshot_put(&txn, &files[i], NULL);
    return change.verb == ATL_DELETE ? commit_deletion(call, &plans, &change, &txn, err)
                                     : site_file_commit(call, &plans, &change, &txn, err);
}

static enum atl_code accept_plan(struct atl_oneshot *call, const Atoll__Recovery__V1__PlanRequest *in,
                                 struct atl_error *err)
{
    SITE_RUN_AT_EXIT struct site_run run = {0};
    ATL_TRY(site_run_open(&run, call, in->plan, err));
    ATL_TRY(site_api_require_admin(&run.there, err));
    if (site_run_find_owner(&run) != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "plan '%s' is busy with the task %s", in->plan,
                        run.state->owner);
    const Atoll__Recovery__V1__Report *check = site_report_read(&run, 0);
    if (check == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "plan '%s' has not been checked since its last change",
                        in->plan);
    run.state->accepted = check->differences;
    run.state->n_accepted = check->n_differences;
    for (size_t i = 0; i < run.state->n_history; i++)
        if (run.state->history[i]->until > run.state->accepted_until)
            pb_recovery_state_set_accepted_until(run.state, run.state->history[i]->until);
    return site_run_save(&run, err);
}

static enum atl_code list_runs(struct atl_oneshot *call, const Atoll__Recovery__V1__PlanRequest *in,
                               struct atl_error *err)
{
    SITE_RUN_AT_EXIT struct site_run run = {0};
    ATL_TRY(site_run_open(&run, call, in->plan, err));
    auto list = pb_recovery_run_list_new(call->arena);
    for (uint32_t i = 0; i <= SITE_REPORTS_KEPT && i <= run.state->last_run; i++) {
        const Atoll__Recovery__V1__Report *report =
            site_report_read(&run, i > 0 ? run.state->last_run + 1 - i : 0);
        if (report != NULL)
            pb_recovery_run_list_add_entry(list, call->arena, NULL, report->head);
    }
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code get_report(struct atl_oneshot *call, const Atoll__Recovery__V1__ReportRequest *in,
                                struct atl_error *err)
{
    SITE_RUN_AT_EXIT struct site_run run = {0};
    ATL_TRY(site_run_open(&run, call, in->plan, err));
    const Atoll__Recovery__V1__Report *report =
        site_report_read(&run, in->has_run ? in->run : run.state->last_run);
    if (report == NULL)
        return atl_fail(err, ATL_E_ABSENT, "run", "plan '%s' has no such report", in->plan);
    call->output = &report->base;
    return ATL_OK;
}

ATL_ONESHOT(recovery_v1_Plans_List) = {.answer_any = show_plans};
ATL_ONESHOT(recovery_v1_Plans_Get) = {.answer_any = show_plans};
ATL_ONESHOT(recovery_v1_Plans_Create) = {.answer_any = change_plan};
ATL_ONESHOT(recovery_v1_Plans_Update) = {.answer_any = change_plan};
ATL_ONESHOT(recovery_v1_Plans_Delete) = {.answer_any = change_plan};
ATL_ONESHOT(recovery_v1_Plans_DeletePreview) = {.answer_any = change_plan};
ATL_ONESHOT(recovery_v1_Plans_Accept) = {.answer = accept_plan};
ATL_ONESHOT(recovery_v1_Plans_ListRuns) = {.answer = list_runs};
ATL_ONESHOT(recovery_v1_Plans_GetReport) = {.answer = get_report};
