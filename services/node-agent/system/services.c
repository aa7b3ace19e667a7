/* Lists, starts and stops the services of the node. */
#include <unistd.h>

#include "atoll/node/v1/host.msg.h"
#include "core/services.h"
#include "pure/base/text.h"
#include "system/system.h"
#include "task/wait.h"

constexpr atl_ns JOB_TIMEOUT = 10 * ATL_MINUTE;

/* Returns the unit's folder if runit supervises it, as on a node of the quickstart. Otherwise NULL. */
static const char *find_runit_folder(struct atl_oneshot *call, const char *unit)
{
    const char *folder = atl_arena_format(call->arena, "%s/sv/%s", call->run_dir, unit);
    return access(folder, F_OK) == 0 ? folder : NULL;
}

static struct atl_unit_states read_states(struct atl_oneshot *call, const char *unit)
{
    const char *folder = find_runit_folder(call, unit);
    if (folder == NULL)
        return atl_unit_read_states(unit, call->arena);

    const char *state = node_read_optional(call, atl_arena_format(call->arena, "%s/supervise/stat", folder));
    const bool is_running = atl_text_begins(state, "run");
    return (struct atl_unit_states){.active =
                                        atl_arena_strdup(call->arena, is_running ? "active" : "inactive"),
                                    .detail = atl_arena_strdup(call->arena, is_running ? "running" : "dead"),
                                    .file = atl_arena_strdup(call->arena, "enabled")};
}

/* Sets the three states of the row. A state that the supervisor does not report stays as it is. */
static void fill_states(struct atl_oneshot *call, const char *unit, Atoll__Node__V1__Service *row)
{
    const struct atl_unit_states states = read_states(call, unit);
    row->state = states.detail ?: row->state;
    row->active_state = states.active ?: row->active_state;
    row->unit_state = states.file ?: row->unit_state;
}

enum atl_code node_control_unit(struct atl_oneshot *call, const char *unit, enum atl_unit_action action,
                                struct atl_error *err)
{
    const char *folder = find_runit_folder(call, unit);
    if (folder == NULL) {
        const struct atl_wait wait = call->task != NULL ? atl_task_wait(call->task, JOB_TIMEOUT, 0)
                                                        : atl_wait_begin(20 * ATL_SECOND, 0);
        return atl_unit_run_job(action, unit, &wait, err);
    }

    enum atl_runit_action step = ATL_RUNIT_RESTART;
    if (action == ATL_UNIT_START)
        step = ATL_RUNIT_START;
    else if (action == ATL_UNIT_STOP)
        step = ATL_RUNIT_STOP;
    struct atl_tool tool = atl_runit_control(step, folder, 60, call->arena);
    tool.timeout = 2 * ATL_MINUTE;
    return atl_tool_run(&tool, call->arena, NULL, err);
}

static Atoll__Node__V1__Service *describe(struct atl_oneshot *call, const struct node_service *service)
{
    const struct node_service *own = node_resolve_service(service);
    auto row = pb_node_service_new(call->arena);
    row->service = row->name = atl_arena_strdup(call->arena, service->name);
    row->desc = atl_arena_strdup(call->arena, own->description);
    row->state = row->active_state = row->unit_state = atl_arena_strdup(call->arena, "unknown");
    row->alias_of = own != service ? atl_arena_strdup(call->arena, own->name) : NULL;
    pb_node_service_set_essential(row, own->is_essential);
    fill_states(call, service->unit, row);
    return row;
}

Atoll__Node__V1__ServiceList *node_list_services(struct atl_oneshot *call)
{
    auto list = pb_node_service_list_new(call->arena);
    for (const struct node_service *service = node_services; service->name != NULL; service++)
        pb_node_service_list_add_entry(list, call->arena, NULL, describe(call, service));
    return list;
}

static enum atl_code list_services(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                                   struct atl_error *)
{
    call->output = &node_list_services(call)->base;
    return ATL_OK;
}

static enum atl_code get_service(struct atl_oneshot *call, const Atoll__Node__V1__ServiceRequest *in,
                                 struct atl_error *err)
{
    const struct node_service *service = node_find_service(in->service);
    if (service == NULL)
        return atl_fail(err, ATL_E_INVALID, "service",
                        "there is no service '%s'; 'atoll node service list' lists them", in->service);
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
    enum atl_unit_action action = ATL_UNIT_RELOAD_OR_RESTART;
    if (service == NULL)
        return atl_fail(err, ATL_E_INVALID, "service", "there is no service '%s'", in->service);

    if (call->rpc == &atl_rpc_node_v1_NodeServices_StartService)
        action = ATL_UNIT_START;
    else if (call->rpc == &atl_rpc_node_v1_NodeServices_StopService)
        action = ATL_UNIT_STOP;
    else if (call->rpc == &atl_rpc_node_v1_NodeServices_RestartService)
        action = ATL_UNIT_RESTART;
    atl_task_log(call->task, "waiting for %s", service->unit);
    return node_control_unit(call, service->unit, action, err);
}

ATL_ONESHOT(node_v1_NodeServices_ListServices) = {.answer = list_services};
ATL_ONESHOT(node_v1_NodeServices_GetService) = {.answer = get_service};
ATL_ONESHOT(node_v1_NodeServices_StartService) = {.answer = check_control, .work = control};
ATL_ONESHOT(node_v1_NodeServices_StopService) = {.answer = check_control, .work = control};
ATL_ONESHOT(node_v1_NodeServices_RestartService) = {.answer = check_control, .work = control};
ATL_ONESHOT(node_v1_NodeServices_ReloadService) = {.answer = check_control, .work = control};
