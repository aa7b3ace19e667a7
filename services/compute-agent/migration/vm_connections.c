/* Carries the firewall's open connections of a VM to the target. A failure never stops the migration. */
#include "atoll/network/v1/port.msg.h"
#include "migration/move.h"

/* This is short, because the guest is paused meanwhile. */
static const atl_ns answer_within = ATL_SECOND;

static Atoll__Network__V1__Connections *call_tracking(struct compute_vm_task *worker,
                                                      const struct atl_rpc *rpc,
                                                      Atoll__Network__V1__Connections *given)
{
    auto request = pb_network_connections_request();
    const ProtobufCMessage *output = NULL;
    struct atl_error error = {0};
    request.vmid = worker->spec->vmid;
    request.connections = given;
    if (atl_task_call(worker->task, rpc, &request.base, answer_within, &worker->arena, &output, &error) !=
        ATL_OK) {
        atl_task_warn(worker->task, "the firewall may drop open connections of the guest: %s", error.text);
        return NULL;
    }

    Atoll__Network__V1__Connections *reply = atl_arena_copy(&worker->arena, output, sizeof *reply);
    if (reply->left_out > 0)
        atl_task_warn(worker->task, "the firewall of the target does not know %" PRIu32 " open connections",
                      reply->left_out);
    return reply;
}

Atoll__Network__V1__Connections *compute_move_read_connections(struct compute_vm_task *worker)
{
    const Atoll__Network__V1__PortsRequest *ports =
        compute_vm_task_ports(worker, worker->file.main->config, NULL);
    for (size_t i = 0; i < ports->n_nic; i++)
        if (ports->nic[i]->firewall || !ports->nic[i]->has_firewall)
            return call_tracking(worker, &atl_rpc_network_v1_Tracking_List, NULL);
    return NULL;
}

void compute_move_accept_connections(struct compute_vm_task *worker,
                                     Atoll__Network__V1__Connections *connections)
{
    if (connections == NULL || connections->n_connection == 0)
        return;
    const Atoll__Network__V1__Connections *reply =
        call_tracking(worker, &atl_rpc_network_v1_Tracking_Add, connections);
    if (reply != NULL)
        atl_task_log(worker->task, "the firewall has taken over %zu open connections",
                     connections->n_connection - reply->left_out);
}
