/* Hands the open connections of a guest from the source of a migration to its target. */
#include "bus/handlers.h"
#include "drivers/conntrack.h"
#include "firewall/state.h"

static void find_owners(const struct sdn_firewall *firewall, uint32_t vmid, struct sdn_conntrack_guest *guest)
{
    for (const struct sdn_fw_port *port = firewall->ports; port != NULL && guest->count < SDN_NICS_MAX;
         port = port->next)
        if (port->port.vmid == vmid && port->objects.count > 0 &&
            sdn_fw_owner_of(&port->port, &guest->owners[guest->count]))
            guest->nics[guest->count++] = port->port.nic;
}

static enum atl_code rpc_list(struct sdn_firewall *firewall, struct atl_request *request,
                              const Atoll__Network__V1__ConnectionsRequest *params, struct atl_error *err)
{
    auto reply = pb_network_connections();
    struct sdn_conntrack_guest guest = {0};
    find_owners(firewall, params->vmid, &guest);
    if (guest.count > 0 && sdn_conntrack_list(&guest, atl_request_arena(request), &reply, err) != ATL_OK)
        return err->code;
    return atl_request_reply(request, &reply.base);
}

static enum atl_code rpc_add(struct sdn_firewall *firewall, struct atl_request *request,
                             const Atoll__Network__V1__ConnectionsRequest *params, struct atl_error *err)
{
    auto reply = pb_network_connections();
    struct sdn_conntrack_guest guest = {0};
    find_owners(firewall, params->vmid, &guest);
    reply.has_left_out = true;
    if (guest.count > 0 && params->connections != NULL &&
        sdn_conntrack_add(&guest, params->connections, &reply.left_out, err) != ATL_OK)
        return err->code;
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(network_v1_Tracking, struct sdn_firewall, .List_try = rpc_list, .Add_try = rpc_add);

void sdn_fw_serve_connections(struct sdn_firewall *firewall)
{
    ATL_SERVE(firewall->sdn->bus, network_v1_Tracking, firewall);
}
