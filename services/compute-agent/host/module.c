/* Forwards the methods about the host to node-agent, and calls its periodic methods. */
#include "host/module.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/bus/v1/oneshot.msg.h"
#include "atoll/certificate/v1/certificate.atl.h"
#include "atoll/cluster/v1/proof.atl.h"
#include "atoll/node/v1/apt.msg.h"
#include "atoll/node/v1/care.atl.h"
#include "atoll/node/v1/host.msg.h"
#include "atoll/node/v1/periodic.atl.h"
#include "atoll/notification/v1/notification.atl.h"
#include "atoll/recovery/v1/recovery.atl.h"
#include "bus/index.h"
#include "core/vm/config.h"
#include "io/log.h"
#include "io/scheduler.h"
#include "service/forward.h"

enum { PERIOD_S = 60 };

static const struct atl_service *const services[] = {
    &atl_svc_node_v1_NodeSettings,
    &atl_svc_node_v1_NodeServices,
    &atl_svc_node_v1_NodePackages,
    &atl_svc_certificate_v1_Certificates,
    &atl_svc_certificate_v1_Acme,
    &atl_svc_notification_v1_Notifications,
    &atl_svc_notification_v1_Outbox,
    &atl_svc_node_v1_NodeChecks,
    &atl_svc_node_v1_NodeUpgrades,
    &atl_svc_cluster_v1_Proofs,
    &atl_svc_cluster_v1_ProofNodes,
    &atl_svc_recovery_v1_Stage,
    NULL,
};

static const char task_types[] = "srvstart,srvstop,srvrestart,srvreload,aptupdate,aptupgrade,acmeregister,"
                                 "acmeupdate,acmedeactivate,acmenewcert,acmerenew,acmerevoke,nodeupgrade,"
                                 "prove,provecleanup";

/* Methods that the agent calls by itself. Each decides whether work is due. */
static const struct periodic {
    const struct atl_rpc *const *rpc;
    int64_t period_s;
} periodic[] = {
    {&atl_rpc_node_v1_HostChores_RefreshPackages_ptr, 3600},
    {&atl_rpc_node_v1_HostChores_DeliverNotifications_ptr, 0},
    {&atl_rpc_node_v1_HostChores_UpdateWarnings_ptr, 270},
    {&atl_rpc_node_v1_NodeUpgrades_Resume_ptr, 0},
    {&atl_rpc_cluster_v1_Proofs_Tidy_ptr, 0},
    {&atl_rpc_node_v1_HostChores_RenewCertificate_ptr, 3600},
};

struct host_module {
    struct compute_agent *compute;
    struct atl_forwarder *forwarder;
    struct atl_scheduler *passes;
    struct atl_timer *soon;
    struct run {
        struct host_module *module;
        const struct atl_rpc *rpc;
        int64_t asked_at; /* by the schedule */
        bool is_asked;    /* since its last start */
        bool is_running;
    } runs[ATL_COUNT(periodic)];
};

static void start_asked_methods(void *user);

static void start_soon(struct host_module *module)
{
    if (module->soon == NULL)
        module->soon = atl_loop_timer(module->compute->loop, ATL_MS, 0, start_asked_methods, module);
}

static void on_next_method(const char *name, void *user)
{
    struct host_module *module = user;
    for (struct run *run = module->runs; run < module->runs + ATL_COUNT(periodic); run++)
        run->is_asked = run->is_asked || strcmp(run->rpc->name, name) == 0;
    start_soon(module);
}

static void on_run_ended(const ProtobufCMessage *output, const struct atl_error *error, void *user)
{
    struct run *run = user;
    (void)output;
    run->is_running = false;
    if (error->code != ATL_OK)
        atl_log(ATL_WARNING, "host-call-failed", "%s: %s", run->rpc->name, error->text);
    if (run->is_asked)
        start_soon(run->module);
}

static void start_asked_methods(void *user)
{
    struct host_module *module = user;
    Atoll__Node__V1__HostRequest input = pb_node_host_request();
    pb_node_host_request_set_node(&input, module->compute->options.node);
    module->soon = NULL;

    for (struct run *run = module->runs; run < module->runs + ATL_COUNT(periodic); run++) {
        if (!run->is_asked || run->is_running)
            continue;
        run->is_asked = false;
        run->is_running = true;
        atl_forwarder_call(module->forwarder, run->rpc, &input.base, on_run_ended, run);
    }
}

static int64_t ask_for_due_methods(int64_t now, void *user)
{
    struct host_module *module = user;
    for (size_t i = 0; i < ATL_COUNT(periodic); i++) {
        struct run *run = &module->runs[i];
        if (now >= run->asked_at && now - run->asked_at < periodic[i].period_s)
            continue;
        run->asked_at = now;
        run->is_asked = true;
    }
    start_soon(module);
    return 0;
}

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
    const struct compute_agent *compute = ((const struct host_module *)user)->compute;
    pb_bus_oneshot_call_set_privileged(call, request == NULL || compute_may_modify_host(compute, request));
    pb_bus_oneshot_call_set_changes_targets(call, may_change_targets(compute, request));
}

static enum atl_code start_task(struct atl_request *request, const struct atl_task_start *start, void *user,
                                struct atl_error *err)
{
    struct compute_agent *compute = ((struct host_module *)user)->compute;
    if (request == NULL)
        return compute_task_begin_internal(compute, start->type, start->id, start->spec, NULL, err);
    compute_task_reply(compute, request, start->type, start->id, start->spec);
    return ATL_OK;
}

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *err)
{
    (void)err;
    struct host_module *module = atl_new0(struct host_module);
    module->compute = compute;
    for (size_t i = 0; i < ATL_COUNT(periodic); i++) {
        module->runs[i] = (struct run){.module = module, .rpc = *periodic[i].rpc};
        if (module->runs[i].rpc == &atl_rpc_node_v1_HostChores_UpdateWarnings)
            module->runs[i].asked_at =
                atl_clock_wall_seconds(); /* a node that has just started needs time to settle */
    }

    module->forwarder =
        atl_forwarder_new(&(const struct atl_forwarder_options){.program = "atoll-node-agent",
                                                                .loop = compute->loop,
                                                                .bus = compute->bus,
                                                                .node = compute->options.node,
                                                                .run_dir = compute->options.run_dir,
                                                                .state_dir = compute->options.state_dir,
                                                                .services = services,
                                                                .grant = grant,
                                                                .start_task = start_task,
                                                                .on_next_method = on_next_method,
                                                                .user = module});
    module->passes = atl_scheduler_new(compute->loop, PERIOD_S, ask_for_due_methods, module);
    atl_bus_serve_indexes(compute->bus, &atl_svc_notification_v1_NotificationIndex);
    atl_bus_serve_indexes(compute->bus, &atl_svc_certificate_v1_CertificateIndex);
    atl_bus_serve_indexes(compute->bus, &atl_svc_node_v1_NodeIndex);
    *ret_self = module;
    return ATL_OK;
}

static void module_close(void *self)
{
    struct host_module *module = self;
    atl_forwarder_free(&module->forwarder);
    atl_scheduler_free(&module->passes);
    atl_timer_free(module->soon);
    free(module);
}

static const char *choose_program(const char *type, void *self)
{
    const struct host_module *module = self;
    return compute_list_has(task_types, type) ? atl_forwarder_program(module->forwarder) : NULL;
}

const struct compute_module compute_host_module = {
    .name = "host", .open = module_open, .close = module_close, .program = choose_program};
