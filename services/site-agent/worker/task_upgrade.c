/* Runs the rolling upgrade of one site after the other. Each site drives its own nodes. */
#include "atoll/node/v1/care.msg.h"
#include "core/settings.h"
#include "pure/base/text.h"
#include "task/wait.h"
#include "worker/api.h"

constexpr atl_ns RESTART_PATIENCE = ATL_HOUR; /* the node that the link uses restarts too */

static enum atl_code check_upgrade(struct atl_oneshot *call, const Atoll__Site__V1__UpgradeRequest *in,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    for (size_t i = 0; i < in->n_sites; i++) {
        const struct site_api api = site_api_of(call, &scratch, in->sites[i]);
        const Atoll__Site__V1__SiteRow *link = NULL;
        ATL_TRY(site_api_require_admin(&api, err));
        if (api.site == NULL && i + 1 < in->n_sites)
            return atl_fail(err, ATL_E_INVALID, "sites",
                            "'" SITE_LOCAL "' must come last, because its restart ends this task");
        if (api.site == NULL)
            break;

        ATL_TRY(site_api_read_link(&api, &link, err));
        if (!atl_text_is(link->type, "atoll"))
            return atl_fail(err, ATL_E_INVALID, "sites",
                            "site '%s' runs Proxmox VE, which has no rolling upgrade", api.site);
        if (atl_text_is(link->status, "away"))
            return atl_fail(err, ATL_E_STATE, NULL, "site '%s' is away: %s", api.site, link->error ?: "");
    }
    return ATL_OK;
}

static enum atl_code read_upgrade(const struct site_api *api, struct site_progress *ret_progress,
                                  struct atl_error *err)
{
    const Atoll__Node__V1__UpgradeRun *nodes = NULL;
    ATL_TRY(ATL_CALL(site_client(api), node_v1_NodeUpgrades_GetUpgrade,
                     pb_node_get_upgrade_request_new(api->scratch), &nodes, err));
    const size_t count = nodes->n_entry;
    if (count == 0)
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the upgrade was cancelled there");

    size_t done = 0;
    while (done < count && atl_text_is(nodes->entry[done]->step, "done"))
        done++;
    if (done == count) {
        *ret_progress = (struct site_progress){true, 1, ""};
        return ATL_OK;
    }

    const Atoll__Node__V1__UpgradeNode *node = nodes->entry[done];
    if (node->error != NULL && node->error[0] != '\0')
        return atl_fail(err, ATL_E_STATE, NULL, "node %s: %s", node->node ?: "", node->error);
    *ret_progress = (struct site_progress){false, (double)done / (double)count,
                                           atl_arena_format(api->scratch, "site %s, node %s: %s", api->site,
                                                            node->node ?: "", node->step ?: "")};
    return ATL_OK;
}

static enum atl_code upgrade_site(struct atl_oneshot *call, const Atoll__Site__V1__UpgradeRequest *in,
                                  size_t index, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct site_api api = site_api_of(call, &scratch, in->sites[index]);
    api.patience = RESTART_PATIENCE;
    auto request = pb_node_upgrade_request();
    pb_node_upgrade_request_set_all(&request, true);
    request.restart = in->restart;
    ATL_TRY(ATL_CALL(site_client(&api), node_v1_NodeUpgrades_Upgrade, &request, NULL, err));
    atl_task_log(call->task, "site '%s': the upgrade has begun", in->sites[index]);
    if (api.site == NULL)
        return ATL_OK;

    for (; !atl_task_stopped(call->task); atl_task_pause(call->task, 2 * ATL_SECOND)) {
        struct site_progress progress = {.text = ""};
        atl_arena_done(&scratch);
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
