/* Lists, starts and stops the services of the node. */
#include <unistd.h>

#include "atoll/node/v1/host.msg.h"
#include "core/services.h"
#include "system/system.h"
#include "system/units.h"

static const struct node_supervisor *find_supervisor(struct node_agent *host, const char *unit)
{
    return access(atl_arena_format(host->arena, "%s/sv/%s", host->run_dir, unit), F_OK) == 0 ? &node_runit
                                                                                             : &node_systemd;
}

enum atl_code node_control_unit(struct node_agent *host, const char *unit, const char *method,
                                struct atl_error *err)
{
    return find_supervisor(host, unit)->control(host, unit, method, err);
}

static Atoll__Node__V1__Service *describe(struct node_agent *host, const struct node_service *service)
{
    const struct node_service *own = node_resolve_service(service);
    Atoll__Node__V1__Service *row = pb_node_service_new(host->arena);
    row->service = row->name = atl_arena_strdup(host->arena, service->name);
    row->desc = atl_arena_strdup(host->arena, own->description);
    row->state = row->active_state = row->unit_state = atl_arena_strdup(host->arena, "unknown");
    row->alias_of = own != service ? atl_arena_strdup(host->arena, own->name) : NULL;
    pb_node_service_set_essential(row, own->is_essential);
    find_supervisor(host, service->unit)->describe(host, service->unit, row);
    return row;
}

Atoll__Node__V1__ServiceList *node_list_services(struct node_agent *host)
{
    Atoll__Node__V1__ServiceList *list = pb_node_service_list_new(host->arena);
    for (const struct node_service *service = node_services; service->name != NULL; service++)
        pb_node_service_list_add_entry(list, host->arena, NULL, describe(host, service));
    return list;
}

static enum atl_code list_services(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    (void)err;
    host->output = &node_list_services(host)->base;
    return ATL_OK;
}

static enum atl_code get_service(struct node_agent *host, const void *input, struct atl_error *err)
{
    const Atoll__Node__V1__ServiceRequest *in = input;
    const struct node_service *service = node_find_service(in->service);
    if (service == NULL)
        return atl_fail(err, ATL_E_INVALID, "service",
                        "there is no service '%s'; 'atoll node services' lists them", in->service);
    host->output = &describe(host, service)->base;
    return ATL_OK;
}

static enum atl_code check_control(struct node_agent *host, const void *input, struct atl_error *err)
{
    ATL_TRY(get_service(host, input, err));
    const Atoll__Node__V1__Service *row = (const void *)ATL_STEAL(host->output);
    if (strcmp(row->unit_state, "not-found") == 0)
        return atl_fail(err, ATL_E_ABSENT, "service", "%s is not installed on this node", row->service);
    if (row->essential && host->rpc == &atl_rpc_node_v1_NodeServices_StopService)
        return atl_fail(
            err, ATL_E_INVALID, "service",
            "the API could not start %s again; restart it instead, or stop it in a shell on the node",
            row->service);
    host->answer.task_id = row->service;
    return ATL_OK;
}

static enum atl_code control(struct node_agent *host, const void *input, struct atl_error *err)
{
    const Atoll__Node__V1__ServiceRequest *in = input;
    const struct node_service *service = node_find_service(in->service);
    const char *method = "ReloadOrRestartUnit";
    if (service == NULL)
        return atl_fail(err, ATL_E_INVALID, "service", "there is no service '%s'", in->service);
    if (host->rpc == &atl_rpc_node_v1_NodeServices_StartService)
        method = "StartUnit";
    else if (host->rpc == &atl_rpc_node_v1_NodeServices_StopService)
        method = "StopUnit";
    else if (host->rpc == &atl_rpc_node_v1_NodeServices_RestartService)
        method = "RestartUnit";
    atl_task_log(host->task, "waiting for %s", service->unit);
    return node_control_unit(host, service->unit, method, err);
}

const struct node_method node_service_methods[] = {
    {.rpc = &atl_rpc_node_v1_NodeServices_ListServices_ptr, .answer = list_services},
    {.rpc = &atl_rpc_node_v1_NodeServices_GetService_ptr, .answer = get_service},
    {&atl_rpc_node_v1_NodeServices_StartService_ptr, check_control, "srvstart", control},
    {&atl_rpc_node_v1_NodeServices_StopService_ptr, check_control, "srvstop", control},
    {&atl_rpc_node_v1_NodeServices_RestartService_ptr, check_control, "srvrestart", control},
    {&atl_rpc_node_v1_NodeServices_ReloadService_ptr, check_control, "srvreload", control},
    {0},
};
