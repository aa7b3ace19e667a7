/* Sends the state of FRR and Open vSwitch to atoll-network-apply whenever it changes. */
#include "apply/client.h"
#include "atoll/network/v1/root.msg.h"
#include "core/zones/frr.h"
#include "io/log.h"
#include "pure/base/fnv.h"
#include "pure/codec/pack.h"
#include "zones/state.h"

constexpr atl_ns JOB_TIMEOUT = 150 * ATL_SECOND;

static void on_done(const struct atl_error *error, const ProtobufCMessage *, void *user)
{
    struct sdn_root_job *job = user;
    job->op = NULL;
    if (error->code != ATL_OK && job->error.code == ATL_OK && job->was_needed)
        atl_log(ATL_WARNING, "zones-problem", "%s", error->text);
    job->error = job->was_needed ? *error : (struct atl_error){0};
    sdn_root_jobs_update(job->zones, false);
    sdn_waiters_answer(job->zones);
}

static uint64_t hash_of(const ProtobufCMessage *message)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const ProtobufCBinaryData bytes = atl_pack(message, &arena);
    return atl_fnv64(ATL_FNV64_INIT, bytes.data, bytes.len);
}

static void update_job(struct sdn_zones *zones, struct sdn_root_job *job,
                       const Atoll__Network__V1__RootRequest *request, bool retries)
{
    /*
     * Each apply repeats the request, because the administrator may have changed frr.conf.local. So does a
     * new link, because FRR has dropped the lines for it.
     */
    const uint64_t links = request->routing != NULL ? zones->last->wanted.routing_links : 0;
    const uint64_t hash =
        hash_of(&request->base) + (job->was_needed ? zones->last->snapshot->version + links : 0);
    if (job->op != NULL || (hash == job->hash && (job->error.code == ATL_OK || !retries)))
        return;
    const struct sdn_apply_options options = {
        .run_dir = zones->sdn->program->run_dir, .request = request, .timeout = JOB_TIMEOUT, .user = job};
    job->zones = zones;
    job->hash = hash;
    job->op = sdn_apply_start(zones->sdn->loop, &options, on_done);
}

void sdn_root_jobs_update(struct sdn_zones *zones, bool retries)
{
    const struct sdn_wanted *wanted = &zones->last->wanted;
    /* Before the first apply, there is nothing to set up and nothing to remove. */
    if (wanted->routing == NULL || zones->last->snapshot->version == 0)
        return;
    auto routing = pb_network_root_request();
    auto uplinks = pb_network_root_request();
    routing.routing = wanted->routing;
    uplinks.switch_uplinks = wanted->switch_uplinks;
    zones->jobs[SDN_ROUTING_JOB].was_needed |= sdn_routing_is_needed(wanted->routing);
    zones->jobs[SDN_SWITCH_JOB].was_needed |= wanted->switch_uplinks->n_port > 0;
    update_job(zones, &zones->jobs[SDN_ROUTING_JOB], &routing, retries);
    update_job(zones, &zones->jobs[SDN_SWITCH_JOB], &uplinks, retries);
}

bool sdn_root_jobs_are_busy(const struct sdn_zones *zones)
{
    for (size_t i = 0; i < SDN_ROOT_JOBS; i++)
        if (zones->jobs[i].op != NULL && zones->jobs[i].was_needed)
            return true;
    return false;
}

void sdn_root_jobs_cancel(struct sdn_zones *zones)
{
    for (size_t i = 0; i < SDN_ROOT_JOBS; i++)
        sdn_apply_cancel(ATL_STEAL(zones->jobs[i].op));
}
