/* Forwards the methods about the nodes' own Ceph cluster to ceph-agent. */
#include "atoll/bus/v1/oneshot.msg.h"
#include "ceph/ceph.h"
#include "workers.atl.h"

static bool has_privilege(const struct storage_agent *agent, const struct atl_request *request,
                          const char *path, const char *privilege)
{
    const char *const any[] = {privilege, NULL};
    return request != NULL && atl_authorizer_require(agent->authorizer, atl_request_principal(request), path,
                                                     any, NULL) == ATL_OK;
}

static void grant(const struct atl_request *request, Atoll__Bus__V1__OneshotCall *call, void *user)
{
    pb_bus_oneshot_call_set_privileged(call, has_privilege(user, request, "/", "Sys.Modify"));
    pb_bus_oneshot_call_set_edits_storages(call,
                                           has_privilege(user, request, "/storage", "Datastore.Allocate"));
}

static enum atl_code start_ceph_task(struct atl_request *request, const struct atl_task_start *start,
                                     void *user, struct atl_error *)
{
    atl_assert(request != NULL); /* the upkeep has no task */
    storage_task_reply(user, request, start->type, start->id, start->spec);
    return ATL_OK;
}

struct atl_forwarder *storage_ceph_forwarder_new(struct storage_agent *agent)
{
    return atl_forwarder_new(&(const struct atl_forwarder_options){.worker = &atl_worker_ceph_agent,
                                                                   .loop = agent->loop,
                                                                   .bus = agent->bus,
                                                                   .node = agent->node,
                                                                   .run_dir = agent->program->run_dir,
                                                                   .state_dir = agent->program->state_dir,
                                                                   .grant = grant,
                                                                   .start_task = start_ceph_task,
                                                                   .user = agent});
}
