/* Runs atoll-fleet-agent; see fleets.h. */
#include "fleets/fleets.h"

#include <stdlib.h>

#include "atoll/desktop/v1/desktop.atl.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "atoll/kubernetes/v1/kubernetes.atl.h"
#include "io/log.h"
#include "pure/text.h"
#include "service/forward.h"
#include "sites/sites.h"

const char *const config_fleet_task_types[] = {"fleetcreate", "fleetscale", "fleetupdate", "fleetresume",
                                               "fleetdelete", "kubecreate", "kubescale",   "kubeupgrade",
                                               "kubevolumes", "kubedelete", NULL};
const char *const config_member_task_types[] = {"fleetmember", NULL};

struct config_fleets {
    struct config_service *config;
    struct atl_forwarder *agent;
    struct atl_timer *timer;
    bool is_leading;
};

static void on_leader_ended(ATL_UNUSED const ProtobufCMessage *output, const struct atl_error *error,
                            void *user)
{
    struct config_fleets *fleets = user;
    fleets->is_leading = false;
    if (error->code != ATL_OK)
        atl_log(ATL_WARNING, "fleets-not-led", "the leader of the fleets has failed: %s", error->text);
}

static void on_fleets_tick(void *user)
{
    struct config_fleets *fleets = user;
    if (fleets->is_leading || !config_sites_have(fleets->config, "fleets.cfg") ||
        !config_leads_jobs(fleets->config))
        return;
    const Atoll__Fleet__V1__ListRequest input = pb_fleet_list_request();
    fleets->is_leading = true;
    atl_forwarder_call(fleets->agent, &atl_rpc_fleet_v1_Fleets_Lead, &input.base, on_leader_ended, fleets);
}

struct config_fleets *config_fleets_new(struct config_service *config,
                                        const struct config_service_options *options)
{
    static const struct atl_service *const services[] = {
        &atl_svc_fleet_v1_Fleets, &atl_svc_desktop_v1_Desktops, &atl_svc_kubernetes_v1_Clusters, NULL};
    struct config_fleets *fleets = atl_new0(struct config_fleets);
    fleets->config = config;
    fleets->agent = config_worker_new(config, options, "atoll-fleet-agent", services);
    fleets->timer = atl_loop_timer(config->loop, ATL_SECOND, ATL_SECOND, on_fleets_tick, fleets);
    return fleets;
}

void config_fleets_free(struct config_fleets **fleets)
{
    if (*fleets == NULL)
        return;
    atl_timer_free((*fleets)->timer);
    atl_forwarder_free(&(*fleets)->agent);
    free(ATL_STEAL(*fleets));
}

const char *config_fleets_program(const struct config_fleets *fleets, const char *type)
{
    return atl_text_begins(type, "fleet") || atl_text_begins(type, "kube")
               ? atl_forwarder_program(fleets->agent)
               : NULL;
}
