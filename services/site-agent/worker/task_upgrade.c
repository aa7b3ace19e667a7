/* Runs the rolling upgrade of one site after the other. Each site drives its own nodes. */
#include "core/settings.h"
#include "pure/text.h"
#include "task/wait.h"
#include "worker/api.h"

#define RESTART_PATIENCE ATL_HOUR /* the node that the link uses restarts too */

static enum atl_code check_upgrade(struct atl_oneshot *call, const Atoll__Site__V1__UpgradeRequest *in,
                                   struct atl_error *err)
{
    SITE_SCRATCH_AT_EXIT struct site_scratch scratch = {0};
    const struct site_api here = site_api_of(call, &scratch, NULL);
    for (size_t i = 0; i < in->n_sites; i++) {
        const struct site_api api = site_api_of(call, &scratch, in->sites[i]);
        json_object *link = NULL;
        ATL_TRY(site_api_require_admin(&api, err));
        if (api.site == NULL && i + 1 < in->n_sites)
            return atl_fail(err, ATL_E_INVALID, "sites",
                            "'" SITE_LOCAL "' must come last, because its restart ends this task");
        if (api.site == NULL)
            break;

        ATL_TRY(site_api_call(&here, "GET /sites/{site}", SITE_PARAMS({"site", api.site}), &link, err));
        if (strcmp(atl_json_text(link, "type"), "atoll") != 0)
            return atl_fail(err, ATL_E_INVALID, "sites",
                            "site '%s' runs Proxmox VE, which has no rolling upgrade", api.site);
        if (strcmp(atl_json_text(link, "status"), "away") == 0)
            return atl_fail(err, ATL_E_STATE, NULL, "site '%s' is away: %s", api.site,
                            atl_json_text(link, "error"));
    }
    return ATL_OK;
}

static enum atl_code read_upgrade(const struct site_api *api, struct site_progress *ret_progress,
                                  struct atl_error *err)
{
    json_object *nodes = NULL;
    ATL_TRY(site_api_call(api, "GET /cluster/upgrade", NULL, &nodes, err));
    const size_t count = atl_json_length(nodes);
    if (count == 0)
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the upgrade was cancelled there");

    size_t done = 0;
    while (strcmp(atl_json_text(atl_json_at(nodes, done), "step"), "done") == 0)
        done++;
    json_object *node = atl_json_at(nodes, done);
    if (atl_json_text(node, "error")[0] != '\0')
        return atl_fail(err, ATL_E_STATE, NULL, "node %s: %s", atl_json_text(node, "node"),
                        atl_json_text(node, "error"));
    *ret_progress =
        (struct site_progress){done == count, (double)done / (double)count,
                               atl_arena_format(&api->scratch->arena, "site %s, node %s: %s", api->site,
                                                atl_json_text(node, "node"), atl_json_text(node, "step"))};
    return ATL_OK;
}

static enum atl_code upgrade_site(struct atl_oneshot *call, const Atoll__Site__V1__UpgradeRequest *in,
                                  size_t index, struct atl_error *err)
{
    SITE_SCRATCH_AT_EXIT struct site_scratch scratch = {0};
    struct site_api api = site_api_of(call, &scratch, in->sites[index]);
    api.patience = RESTART_PATIENCE;
    ATL_TRY(site_api_call(&api, "POST /cluster/upgrade", SITE_PARAMS({"all", "1"}, {"restart", in->restart}),
                          NULL, err));
    atl_task_log(call->task, "site '%s': the upgrade has begun", in->sites[index]);
    if (api.site == NULL)
        return ATL_OK;

    for (; !atl_task_stopped(call->task); atl_task_pause(call->task, 2 * ATL_SECOND)) {
        struct site_progress progress = {.text = ""};
        site_scratch_done(&scratch);
        ATL_TRY(read_upgrade(&api, &progress, err));
        if (progress.has_ended) {
            atl_task_log(call->task, "site '%s': all nodes are upgraded", api.site);
            return ATL_OK;
        }
        atl_task_progress(call->task, ((double)index + progress.done) / (double)in->n_sites, "%s",
                          progress.text);
    }
    return atl_fail(err, ATL_E_CANCELLED, NULL, "its upgrade goes on, but no further site begins");
}

static enum atl_code run_upgrade(struct atl_oneshot *call, const Atoll__Site__V1__UpgradeRequest *in,
                                 struct atl_error *err)
{
    for (size_t i = 0; i < in->n_sites; i++)
        if (upgrade_site(call, in, i, err) != ATL_OK)
            return atl_fail_from(err, err, "site '%s': %s", in->sites[i], err->text);
    return ATL_OK;
}

ATL_ONESHOT(site_v1_Sites_Upgrade) = {.answer = check_upgrade, .work = run_upgrade};
