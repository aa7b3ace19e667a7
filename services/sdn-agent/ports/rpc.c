/* The methods of the service Ports. */
#include "atoll/network/v1/port.msg.h"
#include "bus/handlers.h"
#include "ports/keeper.h"

static void begin_job(struct sdn_port_keeper *keeper, enum sdn_port_job job, struct atl_request *request,
                      const ProtobufCMessage *input)
{
    const Atoll__Network__V1__PortsRequest *params = (const void *)input;
    struct atl_arena *arena = atl_request_arena(request);
    struct sdn_ports ports = {.count = params->n_nic};
    struct atl_error cause = {0};
    struct atl_error error = {0};
    if (ports.count == 0 || ports.count > SDN_NICS_MAX) {
        (void)atl_fail(&error, ATL_E_INVALID, "nic", "give 1 to %d interfaces", SDN_NICS_MAX);
        atl_request_fail(request, &error, NULL);
        return;
    }
    ports.ports = atl_arena_array(arena, struct sdn_port, ports.count);
    for (size_t i = 0; i < ports.count; i++) {
        if (sdn_port_from_request(params, i, &ports.ports[i], &cause) == ATL_OK)
            continue;
        const char *field = atl_arena_format(arena, "net%" PRIu32, params->nic[i]->index);
        (void)atl_fail_at(&error, cause.code, field, field, cause.text, cause.coding);
        atl_request_fail(request, &error, NULL);
        return;
    }
    sdn_port_op_begin(keeper, job, &ports, request);
}

static void rpc_check(struct sdn_port_keeper *keeper, struct atl_request *request,
                      const Atoll__Network__V1__PortsRequest *in)
{
    begin_job(keeper, SDN_JOB_CHECK, request, &in->base);
}

static void rpc_plug(struct sdn_port_keeper *keeper, struct atl_request *request,
                     const Atoll__Network__V1__PortsRequest *in)
{
    begin_job(keeper, SDN_JOB_PLUG, request, &in->base);
}

static void rpc_unplug(struct sdn_port_keeper *keeper, struct atl_request *request,
                       const Atoll__Network__V1__PortsRequest *in)
{
    begin_job(keeper, SDN_JOB_UNPLUG, request, &in->base);
}

ATL_HANDLERS(network_v1_Ports, struct sdn_port_keeper, .Check = rpc_check, .Plug = rpc_plug,
             .Unplug = rpc_unplug);

void sdn_ports_serve(struct sdn_port_keeper *keeper)
{
    ATL_SERVE(keeper->sdn->bus, network_v1_Ports, keeper);
}
