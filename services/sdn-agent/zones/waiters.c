/* Collects the problems of the node, and answers the tasks that wait for a version. */
#include <string.h>

#include "atoll/sdn/v1/status.msg.h"
#include "zones/state.h"

constexpr int PROBLEMS_NAMED = 100;

static bool needs_frr(const struct sdn_config *config, const Atoll__Sdn__V1__Zone *zone)
{
    const Atoll__Sdn__V1__Fabric *fabric = sdn_zone_fabric(config, zone);
    return sdn_zone_is(zone, "evpn") || (fabric != NULL && !sdn_fabric_is_wireguard(fabric));
}

/* The error of a fabric is also one of the zones that it carries. */
static void add_problem(const struct sdn_config *config, const char *node, const struct sdn_problem *problem,
                        struct sdn_problems *all, struct atl_arena *arena)
{
    sdn_problems_add(all, problem, arena);
    if (!problem->is_error || !sdn_fabric_is_wireguard(sdn_config_fabric(config, problem->purpose.fabric)))
        return;
    const char *text = atl_arena_format(arena, "its fabric %s does not work", problem->purpose.fabric);
    for (size_t i = 0; i < config->files[SDN_ZONES].count; i++) {
        const Atoll__Sdn__V1__Zone *zone = sdn_config_at(config, SDN_ZONES, i);
        if (sdn_zone_has_node(zone, node) &&
            sdn_zone_fabric(config, zone) == sdn_config_fabric(config, problem->purpose.fabric))
            sdn_problems_add(
                all, &(const struct sdn_problem){.purpose.zone = zone->id, .text = text, .is_error = true},
                arena);
    }
}

struct sdn_problems sdn_current_problems(const struct sdn_zones *zones, struct atl_arena *arena)
{
    struct sdn_problems all = {0};
    if (zones->last == NULL)
        return all;
    const struct sdn_config *config = &zones->last->snapshot->config;
    for (size_t i = 0; i < zones->last->wanted.problems.count; i++)
        add_problem(config, zones->sdn->node, &zones->last->wanted.problems.items[i], &all, arena);
    for (enum sdn_root_job_kind kind = 0; kind < SDN_ROOT_JOBS; kind++) {
        struct sdn_problem problem = {.text = zones->jobs[kind].error.text, .is_error = true};
        const size_t before = all.count;
        for (size_t i = 0; i < config->files[SDN_ZONES].count && zones->jobs[kind].error.code != ATL_OK;
             i++) {
            const Atoll__Sdn__V1__Zone *zone = sdn_config_at(config, SDN_ZONES, i);
            const struct sdn_device *bridge =
                zone->settings->bridge != NULL
                    ? sdn_network_device(&zones->last->kernel, zone->settings->bridge)
                    : NULL;
            problem.purpose.zone = zone->id;
            if (kind == SDN_ROUTING_JOB ? needs_frr(config, zone)
                                        : bridge != NULL && bridge->kind == SDN_KIND_SWITCH)
                sdn_problems_add(&all, &problem, arena);
        }
        problem.purpose.zone = NULL;
        problem.purpose.fabric = NULL;
        problem.is_outside_zones = true;
        if (zones->jobs[kind].error.code != ATL_OK && all.count == before)
            sdn_problems_add(&all, &problem, arena);
    }
    return all;
}

bool sdn_zones_have_version(const struct sdn_zones *zones, uint64_t version)
{
    return zones->last != NULL && zones->last->snapshot->version >= version && !zones->last->awaits_keys &&
           !sdn_root_jobs_are_busy(zones);
}

static void answer(const struct sdn_zones *zones, struct atl_request *request)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct sdn_problems problems = sdn_current_problems(zones, arena);
    auto reply = pb_sdn_sync_reply();
    for (size_t i = 0; i < problems.count; i++) {
        const char *text = sdn_problem_to_text(&problems.items[i], arena);
        if (problems.items[i].is_error && reply.n_error < PROBLEMS_NAMED)
            pb_sdn_sync_reply_add_error(&reply, arena, NULL, text);
        if (!problems.items[i].is_error && reply.n_warning < PROBLEMS_NAMED)
            pb_sdn_sync_reply_add_warning(&reply, arena, NULL, text);
    }
    (void)atl_request_reply(request, &reply.base);
}

void sdn_waiters_answer(struct sdn_zones *zones)
{
    for (size_t i = 0; i < SDN_WAITERS_MAX; i++)
        if (zones->waiters[i].request != NULL && sdn_zones_have_version(zones, zones->waiters[i].version))
            answer(zones, ATL_STEAL(zones->waiters[i].request));
}

static void refuse(struct atl_request *request, const char *reason)
{
    struct atl_error err = {0};
    (void)atl_fail(&err, ATL_E_UNAVAILABLE, NULL, "%s", reason);
    atl_request_fail(request, &err, NULL);
}

void sdn_waiters_refuse(struct sdn_zones *zones)
{
    for (size_t i = 0; i < SDN_WAITERS_MAX; i++)
        if (zones->waiters[i].request != NULL)
            refuse(ATL_STEAL(zones->waiters[i].request), "sdn-agent is restarting");
}

static void on_timeout(struct atl_request *request, bool, void *user)
{
    struct sdn_waiter *waiter = user;
    waiter->request = NULL;
    refuse(request, "the node is still applying them");
}

void sdn_rpc_sync(struct sdn_zones *zones, struct atl_request *request, const Atoll__Sdn__V1__SyncRequest *in)
{
    size_t i = 0;
    while (i < SDN_WAITERS_MAX && zones->waiters[i].request != NULL)
        i++;
    if (i == SDN_WAITERS_MAX) {
        refuse(request, "too many tasks wait for this node");
        return;
    }
    zones->waiters[i] = (struct sdn_waiter){.request = request, .version = in->version};
    atl_request_hold(request, atl_request_remaining(request), on_timeout, &zones->waiters[i]);
    sdn_waiters_answer(zones);
}
