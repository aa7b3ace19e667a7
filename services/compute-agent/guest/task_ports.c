/* Calls the service Ports; see task_ports.h. */
#include "guest/task_ports.h"

#include "atoll/network/v1/port.atl.h"

constexpr atl_ns RESTART_WITHIN = 20 * ATL_SECOND;

static enum atl_code call_ports(struct atl_task *task, const struct atl_rpc *rpc,
                                const Atoll__Network__V1__PortsRequest *ports, struct atl_arena *arena,
                                const ProtobufCMessage **ret_output, struct atl_error *err)
{
    const struct atl_task_call call = {.rpc = rpc, .input = &ports->base, .patience = RESTART_WITHIN};
    const atl_ns until = atl_clock_monotonic() + RESTART_WITHIN;
    enum atl_code code = ATL_OK;
    for (int tries = 0; ports->n_nic > 0 && tries < 3; tries++) { /* the agent may die during the call */
        code = atl_task_call_at(task, &call, arena, ret_output, err);
        if (code != ATL_E_UNAVAILABLE || atl_clock_monotonic() >= until)
            break;
    }
    return code;
}

enum atl_code compute_ports_check(struct atl_task *task, const Atoll__Network__V1__PortsRequest *ports,
                                  struct atl_arena *arena, const uint32_t **ret_bridge_mtus,
                                  struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    ATL_TRY(call_ports(task, &atl_rpc_network_v1_Ports_Check, ports, arena, &output, err));
    const Atoll__Network__V1__PortsReply *reply = (const void *)output;
    if (reply == NULL || ret_bridge_mtus == NULL)
        return ATL_OK;
    if (reply->n_bridge_mtu != ports->n_nic)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "invalid reply of sdn-agent");
    *ret_bridge_mtus = reply->bridge_mtu;
    return ATL_OK;
}

enum atl_code compute_ports_plug(struct atl_task *task, const Atoll__Network__V1__PortsRequest *ports,
                                 struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const ProtobufCMessage *output = NULL;
    ATL_TRY(call_ports(task, &atl_rpc_network_v1_Ports_Plug, ports, &arena, &output, err));
    const Atoll__Network__V1__PortsReply *reply = (const void *)output;
    for (size_t i = 0; reply != NULL && i < reply->n_warning; i++)
        atl_task_warn(task, "%s", reply->warning[i]);
    return ATL_OK;
}

void compute_ports_unplug(struct atl_task *task, const Atoll__Network__V1__PortsRequest *ports)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const ProtobufCMessage *output = NULL;
    if (ports->n_nic > 0)
        (void)atl_task_call(task, &atl_rpc_network_v1_Ports_Unplug, &ports->base, 2 * ATL_SECOND, &arena,
                            &output, NULL);
}
