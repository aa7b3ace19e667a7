/* Lists, starts and stops the services of the node. */
#include <unistd.h>

#include "atoll/node/v1/host.msg.h"
#include "core/services.h"
#include "system/system.h"
#include "system/units.h"

static const struct node_supervisor *find_supervisor(struct atl_oneshot *call, const char *unit)
{
    return access(atl_arena_format(call->arena, "%s/sv/%s", call->run_dir, unit), F_OK) == 0 ? &node_runit
                                                                                             : &node_systemd;
}

enum atl_code node_control_unit(struct atl_oneshot *call, const char *unit, const char *method,
                                struct atl_error *err)
{
    return find_supervisor(call, unit)->control(call, unit, method, err);
}

static Atoll__Node__V1__Service *describe(struct atl_oneshot *call, const struct node_service *service)
{
    const struct node_service *own = node_resolve_service(service);
    Atoll__Node__V1__Service *row = pb_node_service_new(call->arena);
    row->service = row->name = atl_arena_strdup(call->arena, service->name);
    row->desc = atl_arena_strdup(call->arena, own->description);
    row->state = row->active_state = row->unit_state = atl_arena_strdup(call->arena, "unknown");
    row->alias_of = own != service ? atl_arena_strdup(call->arena, own->name) : NULL;
    pb_node_service_set_essential(row, own->is_essential);
    find_supervisor(call, service->unit)->describe(call, service->unit, row);
    return row;
}

Atoll__Node__V1__ServiceList *node_list_services(struct atl_oneshot *call)
{
    Atoll__Node__V1__ServiceList *list = pb_node_service_list_new(call->arena);
    for (const struct node_service *service = node_services; service->name != NULL; service++)
        pb_node_service_list_add_entry(list, call->arena, NULL, describe(call, service));
    return list;
}

static enum atl_code list_services(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *in,
                                   struct atl_error *err)
{
    (void)in;
    (void)err;
    call->output = &node_list_services(call)->base;
    return ATL_OK;
}

static enum atl_code get_service(struct atl_oneshot *call, const Atoll__Node__V1__ServiceRequest *in,
                                 struct atl_error *err)
{
    const struct node_service *service = node_find_service(in->service);
    if (service == NULL)
        return atl_fail(err, ATL_E_INVALID, "service",
                        "there is no service '%s'; 'atoll node services' lists them", in->service);
    call->output = &describe(call, service)->base;
    return ATL_OK;
}

static enum atl_code check_control(struct atl_oneshot *call, const Atoll__Node__V1__ServiceRequest *in,
                                   struct atl_error *err)
{
    ATL_TRY(get_service(call, in, err));
    const Atoll__Node__V1__Service *row = (const void *)ATL_STEAL(call->output);
    if (strcmp(row->unit_state, "not-found") == 0)
        return atl_fail(err, ATL_E_ABSENT, "service", "%s is not installed on this node", row->service);
    if (row->essential && call->rpc == &atl_rpc_node_v1_NodeServices_StopService)
        return atl_fail(
            err, ATL_E_INVALID, "service",
            "the API could not start %s again; restart it instead, or stop it in a shell on the node",
            row->service);
    call->task_id = row->service;
    return ATL_OK;
}

static enum atl_code control(struct atl_oneshot *call, const Atoll__Node__V1__ServiceRequest *in,
                             struct atl_error *err)
{
    const struct node_service *service = node_find_service(in->service);
    const char *method = "ReloadOrRestartUnit";
    if (service == NULL)
        return atl_fail(err, ATL_E_INVALID, "service", "there is no service '%s'", in->service);
    if (call->rpc == &atl_rpc_node_v1_NodeServices_StartService)
        method = "StartUnit";
    else if (call->rpc == &atl_rpc_node_v1_NodeServices_StopService)
        method = "StopUnit";
    else if (call->rpc == &atl_rpc_node_v1_NodeServices_RestartService)
        method = "RestartUnit";
    atl_task_log(call->task, "waiting for %s", service->unit);
    return node_control_unit(call, service->unit, method, err);
}

ATL_ONESHOT(node_v1_NodeServices_ListServices) = {.answer = list_services};
ATL_ONESHOT(node_v1_NodeServices_GetService) = {.answer = get_service};
ATL_ONESHOT(node_v1_NodeServices_StartService) = {
    .answer = check_control, .task_type = "srvstart", .work = control};
ATL_ONESHOT(node_v1_NodeServices_StopService) = {
    .answer = check_control, .task_type = "srvstop", .work = control};
ATL_ONESHOT(node_v1_NodeServices_RestartService) = {
    .answer = check_control, .task_type = "srvrestart", .work = control};
ATL_ONESHOT(node_v1_NodeServices_ReloadService) = {
    .answer = check_control, .task_type = "srvreload", .work = control};
