/* The warnings about other sites and about recovery plans. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "atoll/site/v1/view.msg.h"
#include "core/check_table.h"
#include "health/checks.h"
#include "pure/site_proof.h"
#include "pure/text.h"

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

enum atl_code node_check_plans(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    struct atl_file file;
    const void *output = NULL;
    ATL_TRY(atl_oneshot_read(call, ATL_PLANS_FILE, &file, err));
    if (file.size == 0 || (!checks->leads && !checks->is_thorough))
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
    }
    return ATL_OK;
}
