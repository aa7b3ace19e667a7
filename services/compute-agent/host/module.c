/* Hands the methods about the host to atoll-node-agent, one process for each call, and starts the tasks that it
 * asks for. */
#include "host/module.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/certificate/v1/certificate.atl.h"
#include "atoll/node/v1/apt.msg.h"
#include "atoll/node/v1/care.atl.h"
#include "atoll/node/v1/chores.atl.h"
#include "atoll/node/v1/host.msg.h"
#include "atoll/notification/v1/notification.atl.h"
#include "core/vm/config.h"
#include "io/log.h"
#include "io/process.h"
#include "io/scheduler.h"
#include "pure/codec.h"

/* Users cannot take the slots that notifications and chores need. */
enum { CALLS_MAX = 32, USER_CALLS_MAX = 24, PERIOD_S = 60 };

static const struct atl_service *const services[] = {
    &atl_svc_node_v1_NodeSettings,   &atl_svc_node_v1_NodeServices,
    &atl_svc_node_v1_NodePackages,   &atl_svc_certificate_v1_Certificates,
    &atl_svc_certificate_v1_Acme,    &atl_svc_notification_v1_Notifications,
    &atl_svc_notification_v1_Outbox, &atl_svc_node_v1_NodeChecks,
    &atl_svc_node_v1_NodeUpgrades,
};

static const char task_types[] = "srvstart,srvstop,srvrestart,srvreload,aptupdate,aptupgrade,acmeregister,"
                                 "acmeupdate,acmedeactivate,acmenewcert,acmerenew,acmerevoke,nodeupgrade";

/* Methods that the agent calls by itself. Each decides whether work is due. */
static const struct chore {
    const struct atl_rpc *const *rpc;
    int64_t period_s;
} chores[] = {
    {&atl_rpc_node_v1_HostChores_RefreshPackages_ptr, 3600},
    {&atl_rpc_node_v1_HostChores_DeliverNotifications_ptr, 0},
    {&atl_rpc_node_v1_HostChores_UpdateWarnings_ptr, 270},
    {&atl_rpc_node_v1_NodeUpgrades_Resume_ptr, 0},
    {&atl_rpc_node_v1_HostChores_RenewCertificate_ptr, 3600},
};

struct call {
    struct host_module *module;
    struct atl_process *process; /* NULL: the slot is free */
    struct atl_request *request; /* NULL: a chore */
    const struct atl_rpc *rpc;
    struct atl_arena arena;
    Atoll__Node__V1__HostCall message;
};

struct host_module {
    struct compute_agent *compute;
    struct atl_arena arena;
    const char *program;
    struct atl_scheduler *passes;
    int64_t last_runs[ATL_COUNT(chores)];
    bool is_asked[ATL_COUNT(chores)]; /* by an answer, since its last start */
    struct atl_timer *soon;
    struct call calls[CALLS_MAX];
};

static enum atl_code start_task(const struct call *call, const Atoll__Node__V1__HostAnswer *answer,
                                struct atl_error *err)
{
    const char *id = answer->task_id ?: "";
    if (call->request == NULL)
        return compute_task_begin_internal(call->module->compute, answer->task_type, id, &call->message.base,
                                           NULL, err);
    compute_task_reply(call->module->compute, call->request, answer->task_type, id, &call->message.base);
    return ATL_OK;
}

static void run_asked_chores(void *user);

static void plan_asked_chores(struct host_module *module, const char *next_chore)
{
    for (size_t i = 0; next_chore != NULL && i < ATL_COUNT(chores); i++)
        module->is_asked[i] = module->is_asked[i] || strcmp((*chores[i].rpc)->name, next_chore) == 0;
    if (module->soon == NULL)
        module->soon = atl_loop_timer(module->compute->loop, ATL_MS, 0, run_asked_chores, module);
}

/* Answers the request, unless it returns an error. */
static enum atl_code use_answer(struct call *call, const struct atl_process_end *end, struct atl_error *err)
{
    if (end->timed_out)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "atoll-node-agent did not answer in time");
    const Atoll__Node__V1__HostAnswer *answer =
        (const void *)atl_unpack(&atl_msg_node_v1_HostAnswer, end->output, end->output_size, &call->arena);
    if (end->exit_status != 0 || end->truncated || answer == NULL || answer->code >= ATL_CODES) {
        atl_log(ATL_ERROR, "host-call-failed", "atoll-node-agent failed in %s: %s", call->rpc->name, end->errors);
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-node-agent failed; see the log of compute-agent");
    }
    for (size_t i = 0; call->request != NULL && i < answer->n_warning; i++)
        atl_request_warn(call->request, "%s", answer->warning[i]);
    plan_asked_chores(call->module, answer->next_chore);
    if (answer->code != ATL_OK)
        return atl_fail(err, (enum atl_code)answer->code, answer->field, "%s", answer->text);
    if (answer->task_type != NULL)
        return start_task(call, answer, err);
    if (call->request == NULL)
        return ATL_OK;
    const ProtobufCMessage *output =
        atl_unpack(call->rpc->output, answer->output.data, answer->output.len, &call->arena);
    if (output == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-node-agent gave an invalid answer");
    atl_request_reply(call->request, output);
    return ATL_OK;
}

static void report_failure(struct atl_request *request, const struct atl_rpc *rpc,
                           const struct atl_error *error)
{
    if (request != NULL)
        atl_request_fail(request, error, NULL);
    else
        atl_log(ATL_WARNING, "host-call-failed", "%s: %s", rpc->name, error->text);
}

static void on_ended(const struct atl_process_end *end, void *user)
{
    struct call *call = user;
    struct atl_error error = {0};
    if (use_answer(call, end, &error) != ATL_OK)
        report_failure(call->request, call->rpc, &error);
    atl_arena_done(&call->arena);
    *call = (struct call){0};
}

static ProtobufCBinaryData pack(const ProtobufCMessage *message, struct atl_arena *arena)
{
    uint8_t *bytes = atl_arena_alloc(arena, protobuf_c_message_get_packed_size(message) + 1);
    return (ProtobufCBinaryData){.len = protobuf_c_message_pack(message, bytes), .data = bytes};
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

static enum atl_code start_call(struct host_module *module, struct atl_request *request,
                                const struct atl_rpc *rpc, const ProtobufCMessage *input,
                                struct atl_error *err)
{
    const struct compute_agent *compute = module->compute;
    struct call *call = module->calls;
    while (call < module->calls + CALLS_MAX && call->process != NULL)
        call++;
    bool is_of_user = request != NULL && atl_request_principal(request)->user != NULL;
    if (call >= module->calls + (is_of_user ? USER_CALLS_MAX : CALLS_MAX))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "the node handles too many requests about its host; try again");
    *call = (struct call){.module = module, .request = request, .rpc = rpc, .message = pb_node_host_call()};
    pb_node_host_call_set_method(&call->message, rpc->name);
    pb_node_host_call_set_node(&call->message, compute->options.node);
    pb_node_host_call_set_run_dir(&call->message, compute->options.run_dir);
    pb_node_host_call_set_state_dir(&call->message, compute->options.state_dir);
    pb_node_host_call_set_privileged(&call->message,
                                     request == NULL || compute_may_modify_host(compute, request));
    pb_node_host_call_set_changes_targets(&call->message, may_change_targets(compute, request));
    call->message.input = pack(input, &call->arena);
    const ProtobufCBinaryData packed = pack(&call->message.base, &call->arena);
    const struct atl_process_options options = {.argv = (const char *const[]){module->program, NULL},
                                                .input = (const char *)packed.data,
                                                .input_size = packed.len,
                                                .capture = ATL_PROCESS_CAPTURE_MAX,
                                                .timeout = rpc->deadline_ms * ATL_MS};
    enum atl_code code = atl_process_start(compute->loop, &options, on_ended, call, &call->process, err);
    if (code != ATL_OK)
        atl_arena_done(&call->arena);
    return code;
}

static void forward(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct atl_rpc *rpc = atl_request_rpc(request);
    struct atl_error error = {0};
    if (start_call(user, request, rpc, input, &error) != ATL_OK)
        report_failure(request, rpc, &error);
}

static bool is_running(const struct host_module *module, const struct atl_rpc *rpc)
{
    for (size_t i = 0; i < CALLS_MAX; i++)
        if (module->calls[i].process != NULL && module->calls[i].rpc == rpc)
            return true;
    return false;
}

static void run_asked_chores(void *user)
{
    struct host_module *module = user;
    Atoll__Node__V1__HostRequest input = pb_node_host_request();
    pb_node_host_request_set_node(&input, module->compute->options.node);
    module->soon = NULL;
    for (size_t i = 0; i < ATL_COUNT(chores); i++) {
        struct atl_error error = {0};
        if (!module->is_asked[i] || is_running(module, *chores[i].rpc))
            continue;
        module->is_asked[i] = false;
        if (start_call(module, NULL, *chores[i].rpc, &input.base, &error) != ATL_OK)
            report_failure(NULL, *chores[i].rpc, &error);
    }
}

static int64_t run_chores(int64_t now, void *user)
{
    struct host_module *module = user;
    for (size_t i = 0; i < ATL_COUNT(chores); i++) {
        int64_t age = now - module->last_runs[i];
        if (age >= 0 && age < chores[i].period_s)
            continue;
        module->last_runs[i] = now;
        plan_asked_chores(module, (*chores[i].rpc)->name);
    }
    return 0;
}

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *err)
{
    (void)err;
    struct host_module *module = atl_new0(struct host_module);
    module->compute = compute;
    module->program = atl_process_sibling("atoll-node-agent", &module->arena);
    for (size_t i = 0; i < ATL_COUNT(chores); i++) /* a node that has just started needs time to settle */
        module->last_runs[i] =
            *chores[i].rpc == &atl_rpc_node_v1_HostChores_UpdateWarnings ? atl_clock_wall_seconds() : 0;
    module->passes = atl_scheduler_new(compute->loop, PERIOD_S, run_chores, module);
    for (size_t i = 0; i < ATL_COUNT(services); i++)
        atl_bus_serve_all(compute->bus, services[i], forward, module);
    compute_host_serve_indexes(compute->bus);
    *ret_self = module;
    return ATL_OK;
}

static void module_close(void *self)
{
    struct host_module *module = self;
    for (size_t i = 0; i < CALLS_MAX; i++) {
        atl_process_free(module->calls[i].process);
        atl_arena_done(&module->calls[i].arena);
    }
    atl_scheduler_free(&module->passes);
    atl_timer_free(module->soon);
    atl_arena_done(&module->arena);
    free(module);
}

static const char *choose_program(const char *type, void *self)
{
    const struct host_module *module = self;
    return compute_list_has(task_types, type) ? module->program : NULL;
}

const struct compute_module compute_host_module = {
    .name = "host", .open = module_open, .close = module_close, .program = choose_program};
