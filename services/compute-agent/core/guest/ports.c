/* Builds the requests for the ports of a guest; see ports.h. */
#include "core/guest/ports.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/network/v1/port.msg.h"

constexpr int VLAN_MAX = 4094;

static Atoll__Network__V1__PortsRequest *new_request(uint32_t vmid, char *hostname, struct atl_arena *arena)
{
    auto request = pb_network_ports_request_new(arena);
    request->vmid = vmid;
    request->hostname = hostname != NULL && strlen(hostname) <= 255 ? hostname : NULL;
    return request;
}

/* Returns NULL if `only` names another setting. */
static Atoll__Network__V1__Nic *add_nic(Atoll__Network__V1__PortsRequest *request, uint32_t index,
                                        const char *only, struct atl_arena *arena)
{
    if (only != NULL && strcmp(only, atl_arena_format(arena, "net%" PRIu32, index)) != 0)
        return NULL;
    auto nic = pb_network_nic_new(arena);
    nic->index = index;
    nic->has_tag = nic->has_mtu = nic->has_rate = nic->has_link_down = true;
    pb_network_ports_request_add_nic(request, arena, NULL, nic);
    return nic;
}

Atoll__Network__V1__PortsRequest *compute_vm_ports(const Atoll__Qemu__V1__Config *config, uint32_t vmid,
                                                   const char *only, struct atl_arena *arena)
{
    Atoll__Network__V1__PortsRequest *request = new_request(vmid, config->name, arena);
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = config->net[i]->value;
        Atoll__Network__V1__Nic *nic =
            net != NULL && net->bridge != NULL ? add_nic(request, config->net[i]->index, only, arena) : NULL;
        if (nic == NULL)
            continue;
        nic->bridge = net->bridge;
        nic->mac = net->macaddr;
        nic->tag = (uint32_t)net->tag;
        nic->trunks = net->trunks;
        nic->mtu = net->model == NULL || strcmp(net->model, "virtio") == 0 ? (uint32_t)net->mtu : 0;
        nic->rate = net->rate;
        nic->link_down = net->link_down;
        nic->has_firewall = net->has_firewall;
        nic->firewall = net->firewall;
    }
    return request;
}

Atoll__Network__V1__PortsRequest *compute_ct_ports(const Atoll__Lxc__V1__Config *config, uint32_t vmid,
                                                   const char *only, struct atl_arena *arena)
{
    Atoll__Network__V1__PortsRequest *request = new_request(vmid, config->hostname, arena);
    pb_network_ports_request_set_container(request, true);
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Lxc__V1__Net *net = config->net[i]->value;
        Atoll__Network__V1__Nic *nic =
            net != NULL ? add_nic(request, config->net[i]->index, only, arena) : NULL;
        if (nic == NULL)
            continue;
        nic->ip = net->ip;
        nic->ip6 = net->ip6;
        nic->mac = net->hwaddr;
        nic->bridge = net->bridge;
        nic->link_down = net->link_down;
        nic->has_firewall = net->has_firewall;
        nic->firewall = net->firewall;
        nic->rate = net->rate;
        nic->mtu = (uint32_t)net->mtu;
        nic->trunks = net->trunks;
        nic->tag = (uint32_t)net->tag;
    }
    return request;
}

bool compute_trunks_next(const char **at, uint32_t *ret_first, uint32_t *ret_last)
{
    char *end = NULL;
    if (**at < '1' || **at > '9')
        return false;
    const unsigned long first = strtoul(*at, &end, 10);
    const unsigned long last = *end == '-' && end[1] != '0' ? strtoul(end + 1, &end, 10) : first;
    if (last < first || last > VLAN_MAX)
        return false;
    *at = end + (*end == ';');
    *ret_first = (uint32_t)first;
    *ret_last = (uint32_t)last;
    return true;
}

bool compute_trunks_ok(const char *trunks)
{
    uint32_t first = 0;
    uint32_t last = 0;
    while (trunks != NULL && *trunks != '\0') {
        if (!compute_trunks_next(&trunks, &first, &last))
            return false;
    }
    return true;
}
