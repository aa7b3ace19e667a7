/* Connects the network interfaces of a running VM. */
#include <string.h>

#include "pure/base/array.h"
#include "vm/task.h"

Atoll__Network__V1__PortsRequest *compute_vm_task_ports(struct compute_vm_task *worker,
                                                        const Atoll__Qemu__V1__Config *config,
                                                        const char *only)
{
    return compute_vm_ports(config, worker->spec->vmid, worker->driver->is_fake ? "" : only, &worker->arena);
}

static enum atl_code send_device(struct compute_vm_task *worker, enum compute_device_action action,
                                 const char *xml, struct atl_error *err)
{
    ATL_TRY(compute_guest_renew_lock(&worker->guest, err));
    return worker->driver->device(worker->hypervisor, worker->spec->vmid, action, xml, err);
}

enum atl_code compute_vm_connect_net(struct compute_vm_task *worker, const char *name,
                                     struct atl_xml *element, struct atl_error *err)
{
    const Atoll__Network__V1__PortsRequest *ports =
        compute_vm_task_ports(worker, worker->file.main->config, name);
    atl_assert(ports->n_nic == 1);
    const bool is_up = !ports->nic[0]->link_down;
    ATL_TRY(compute_ports_plug(worker->task, ports, err));
    if (is_up == compute_net_is_up(element))
        return ATL_OK;
    return send_device(worker, COMPUTE_CHANGE, compute_net_set_link(element, is_up, &worker->arena), err);
}

void compute_vm_warn_of_mtus(struct compute_vm_task *worker, const struct atl_xml *domain,
                             const struct compute_machine *machine, const char *only)
{
    constexpr int ETHERNET_MTU = 1500;
    const Atoll__Qemu__V1__Config *config = worker->file.main->config;
    for (size_t i = 0; compute_has_hardware_3(config) && i < config->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = config->net[i]->value;
        const char *name = atl_arena_format(&worker->arena, "net%" PRIu32, config->net[i]->index);
        const struct atl_xml *element = compute_domain_device(domain, name);
        if (net == NULL || net->bridge == NULL || net->mtu > 1 || element == NULL ||
            !atl_text_is(net->model ?: "virtio", "virtio") || !atl_text_is(only ?: name, name))
            continue;
        const struct compute_bridge *bridge =
            ATL_FIND(machine->bridges, machine->bridge_count, name, net->bridge);
        const uint64_t mtu = compute_net_guest_mtu(element) ?: ETHERNET_MTU;
        if (bridge != NULL && bridge->mtu != 0 && bridge->mtu < mtu)
            atl_task_warn(worker->task,
                          "%s: the guest keeps the MTU %" PRIu64
                          " until its next start, but %s has only %" PRIu32,
                          name, mtu, bridge->name, bridge->mtu);
    }
}

enum atl_code compute_vm_add_net(struct compute_vm_task *worker, const char *name, struct atl_xml *element,
                                 struct atl_error *err)
{
    const char *unplugged = compute_net_set_link(element, false, &worker->arena);
    ATL_TRY(send_device(worker, COMPUTE_ATTACH, unplugged, err));
    enum atl_code code = compute_vm_connect_net(worker, name, element, err);
    if (code != ATL_OK) /* if the guest keeps the device, its port stays closed */
        (void)send_device(worker, COMPUTE_DETACH_ALIAS, atl_arena_format(&worker->arena, "ua-%s", name),
                          NULL);
    return code;
}
