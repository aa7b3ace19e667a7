/* Tries the settings of a site before they are stored. */
#include <stdlib.h>

#include "agent.h"
#include "atoll/site/v1/site.atl.h"
#include "pure/codec/pack.h"

struct probe_op {
    struct atl_pool_job job;
    struct atl_request *request;
    struct site_link *link;
    struct atl_arena arena;
    Atoll__Site__V1__Site *site;
    struct atl_error error;
};

static void run_probe(struct atl_pool_job *job)
{
    struct probe_op *op = (struct probe_op *)job;
    op->error.code = site_link_probe(op->link, op->site, &op->arena, &op->error);
}

static void on_probe_done(struct atl_pool_job *job)
{
    struct probe_op *op = (struct probe_op *)job;
    if (job->dropped)
        (void)atl_fail(&op->error, ATL_E_UNAVAILABLE, NULL, "site-agent is stopping");
    if (op->error.code == ATL_OK)
        (void)atl_request_reply(op->request, &op->site->base);
    else
        atl_request_fail(op->request, &op->error, NULL);
    site_link_release(op->link);
    atl_arena_done(&op->arena);
    free(op);
}

static void on_probe_late(struct atl_request *, bool, void *link)
{
    atomic_store(&((struct site_link *)link)->is_closed, true);
}

enum atl_code site_rpc_probe(struct site_agent *agent, struct atl_request *request,
                             const Atoll__Site__V1__ProbeRequest *in, struct atl_error *err)
{
    if (in->site->site == NULL)
        return atl_fail(err, ATL_E_INVALID, "site", "the site has no name");
    struct probe_op *op = atl_new0(struct probe_op);
    *op = (struct probe_op){.job = {.run = run_probe, .done = on_probe_done},
                            .request = request,
                            .link = site_link_new(in->site, in->token)};
    op->site = atl_repack(&in->site->base, &atl_msg_site_v1_Site, &op->arena);

    /* Many silent addresses would outlast the request, and hide the cause. */
    atl_request_hold(request, 20 * ATL_SECOND, on_probe_late, op->link);
    if (atl_pool_add(agent->calls, &op->job, &op->error) != ATL_OK)
        on_probe_done(&op->job);
    return ATL_OK;
}
