/* Forwards the methods about the host to node-agent. */
#include "host/module.h"

#include "atoll/bus/v1/oneshot.msg.h"
#include "atoll/certificate/v1/certificate.atl.h"
#include "atoll/node/v1/apt.atl.h"
#include "atoll/node/v1/host.atl.h"
#include "atoll/notification/v1/notification.atl.h"
#include "bus/index.h"
#include "service/forward.h"
#include "workers.atl.h"

/* The same privileges as the methods that change a target with an address. */
static bool may_change_targets(const struct compute_agent *compute, const struct atl_request *request)
{
    static const char *const modify[] = {"Mapping.Modify", NULL};
    static const char *const reach[] = {"Sys.Modify", "Sys.AccessNetwork", NULL};
    static const struct compute_need needs[] = {
        {.path = "/mapping/notifications", .any = modify}, {.path = "/", .any = reach}, {0}};
    return request == NULL || compute_check_needs(compute, request, needs, NULL) == ATL_OK;
}

static void grant(const struct atl_request *request, Atoll__Bus__V1__OneshotCall *call, void *user)
{
    const struct compute_agent *compute = user;
    pb_bus_oneshot_call_set_privileged(call, request == NULL || compute_may_modify_host(compute, request));
    pb_bus_oneshot_call_set_changes_targets(call, may_change_targets(compute, request));
}

static enum atl_code start_task(struct atl_request *request, const struct atl_task_start *start, void *user,
                                struct atl_error *err)
{
    struct compute_agent *compute = user;
    if (request == NULL)
        return compute_task_begin_internal(compute, start->type, start->id, start->spec, NULL, err);
    compute_task_reply(compute, request, start->type, start->id, start->spec);
    return ATL_OK;
}

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    *ret_self =
        atl_forwarder_new(&(const struct atl_forwarder_options){.worker = &atl_worker_node_agent,
                                                                .loop = compute->loop,
                                                                .bus = compute->bus,
                                                                .node = compute->options.node,
                                                                .run_dir = compute->options.run_dir,
                                                                .state_dir = compute->options.state_dir,
                                                                .grant = grant,
                                                                .start_task = start_task,
                                                                .user = compute});
    atl_bus_serve_indexes(compute->bus, &atl_svc_notification_v1_NotificationIndex);
    atl_bus_serve_indexes(compute->bus, &atl_svc_certificate_v1_CertificateIndex);
    atl_bus_serve_indexes(compute->bus, &atl_svc_node_v1_NodeIndex);
    return ATL_OK;
}

static void module_close(void *self)
{
    struct atl_forwarder *forwarder = self;
    atl_forwarder_free(&forwarder);
}

const struct compute_module compute_host_module = {
    .name = "host", .open = module_open, .close = module_close};
