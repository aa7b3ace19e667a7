/* The warnings about other sites and about recovery plans. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "atoll/site/v1/view.msg.h"
#include "core/check_table.h"
#include "health/checks.h"
#include "pure/access/site_proof.h"
#include "pure/base/text.h"

enum atl_code node_check_sites(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    const void *output = NULL;
    if (!checks->leads && !checks->is_thorough)
        return ATL_OK;
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_site_v1_View_List, &pb_site_list_request_new(call->arena)->base,
                             &output, err));
    const Atoll__Site__V1__SiteList *sites = output;
    for (size_t i = 0; i < sites->n_entry; i++)
        if (!atl_text_is(sites->entry[i]->status, "online"))
            node_add_finding(&checks->cluster, &(struct node_finding){.check = &node_site_away,
                                                                      .subject = sites->entry[i]->site,
                                                                      .words = {sites->entry[i]->site}});
    return ATL_OK;
}

static void add_plan_finding(struct node_checks *checks, const struct node_check *check, const char *plan,
                             const char *detail)
{
    const char *subject =
        atl_arena_format(checks->cluster.arena, "%s/%s", plan, atl_text_after(check->code, "plan-"));
    node_add_finding(&checks->cluster, &(struct node_finding){.check = check,
                                                              .subject = subject,
                                                              .words = {plan, detail},
                                                              .is_error = check == &node_plan_failing});
}

static enum atl_code check_claims(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    const void *output = NULL;
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_recovery_v1_Plans_ListClaims,
                             &pb_recovery_list_request_new(call->arena)->base, &output, err));
    const Atoll__Recovery__V1__ClaimList *claims = output;
    for (size_t i = 0; i < claims->n_entry; i++) {
        const Atoll__Recovery__V1__ClaimRow *row = claims->entry[i];
        const bool is_twice = atl_text_is(row->state, "twice");
        const char *vmid = atl_arena_format(call->arena, "%" PRIu32, row->vmid);
        if (is_twice || atl_text_is(row->state, "unlocked") ||
            (row->plan == NULL && atl_text_is(row->state, "unfenced")))
            node_add_finding(
                &checks->cluster,
                &(struct node_finding){
                    .check = is_twice ? &node_guest_runs_twice : &node_old_guest_unlocked,
                    .subject = vmid,
                    .words = {vmid, atl_arena_format(call->arena, "%" PRIu32, row->old_vmid), row->site},
                    .is_error = is_twice});
    }
    return ATL_OK;
}

enum atl_code node_check_plans(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    struct atl_file file;
    struct atl_file claims;
    const void *output = NULL;
    ATL_TRY(atl_oneshot_read(call, ATL_PLANS_FILE, &file, err));
    ATL_TRY(atl_oneshot_read(call, ATL_CLAIMS_FILE, &claims, err));
    if (file.size + claims.size == 0 || (!checks->leads && !checks->is_thorough))
        return ATL_OK;
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_recovery_v1_Plans_List,
                             &pb_recovery_list_request_new(call->arena)->base, &output, err));

    const Atoll__Recovery__V1__PlanList *plans = output;
    for (size_t i = 0; i < plans->n_entry; i++) {
        const Atoll__Recovery__V1__PlanRow *row = plans->entry[i];
        if (row->problem != NULL)
            add_plan_finding(checks, &node_plan_failing, row->plan, row->problem);
        if (atl_text_is(row->status, "stale"))
            add_plan_finding(checks, &node_plan_stale, row->plan, NULL);
        if (row->rehearsal_error != NULL)
            add_plan_finding(checks, &node_plan_rehearsal_failed, row->plan, row->rehearsal_error);
        if (row->unfenced > 0)
            add_plan_finding(checks, &node_plan_unfenced, row->plan, row->site);
        if (row->difference != NULL)
            add_plan_finding(checks, &node_plan_degraded, row->plan, row->difference);
        if (row->left != NULL)
            add_plan_finding(checks, &node_plan_shrunk, row->plan, row->left);
    }
    return check_claims(call, checks, err);
}
