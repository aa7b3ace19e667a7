/* The task "qmusb": gives a running VM its USB devices that have appeared or returned. */
#include <stdlib.h>

#include "task/wait.h"
#include "vm/hardware/host.h"
#include "vm/task.h"

constexpr int ATTACH_WITHIN_S = 5;

/* A device that returns has a new number, so the domain still has it with the old one. */
static enum atl_code attach_usb(struct compute_vm_task *worker, const struct compute_usb_arrival *arrival,
                                const struct atl_xml *domain, struct atl_error *err)
{
    const uint32_t vmid = worker->spec->vmid;
    const struct compute_host_device device = {arrival->name, arrival->address};
    const struct compute_machine machine = {.devices = &device, .device_count = 1};
    const struct compute_guest guest = {
        .vmid = vmid, .config = worker->file.main->config, .machine = &machine, .arena = &worker->arena};
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    compute_usb_xml(&guest, arrival->name, &xml);
    if (compute_domain_has(domain, arrival->name))
        ATL_TRY(worker->driver->device(worker->hypervisor, vmid, COMPUTE_DETACH_ALIAS,
                                       atl_arena_format(&worker->arena, "ua-%s", arrival->name), err));

    /* libvirt removes the old device a moment later, and udev may still be setting the new one up. */
    struct atl_wait wait = atl_task_wait(worker->task, ATTACH_WITHIN_S * ATL_SECOND, 500 * ATL_MS);
    enum atl_code code = ATL_OK;
    do
        code = worker->driver->device(worker->hypervisor, vmid, COMPUTE_ATTACH, xml.out.data, err);
    while (code != ATL_OK && atl_wait_pause(&wait));
    return code;
}

enum atl_code compute_vm_task_usb(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    struct atl_xml *domain = NULL;
    struct compute_catalog mappings;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    ATL_TRY(compute_vm_lock_guest(&worker, err));
    ATL_TRY(compute_vm_read_catalog(&worker, COMPUTE_USB, &mappings, err));
    ATL_TRY(compute_vm_read_domain(&worker, &domain, err));

    enum atl_code result = ATL_OK;
    const struct compute_usb_arrival *arrival =
        compute_host_list_usb_arrivals(worker.file.main->config, &mappings, worker.spec->node, domain);
    for (; arrival->name != NULL; arrival++) {
        struct atl_error cause = {0};
        if (compute_list_has(worker.file.pending_delete, arrival->name))
            continue;
        if (attach_usb(&worker, arrival, domain, &cause) == ATL_OK)
            atl_task_log(task, "%s: attached the device %s", arrival->name, arrival->address);
        else
            result = atl_fail_from(err, &cause, "%s: cannot attach the device %s: %s", arrival->name,
                                   arrival->address, cause.text);
    }
    return result;
}
