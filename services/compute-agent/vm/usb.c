/*
 * Notices when the USB devices of the node change, and starts the task "qmusb" for each running VM that lacks
 * one of its own. It compares states and not events, so it also finds what changed while the agent was down.
 */
#include <stdlib.h>

#include "guest/guest.h"
#include "io/log.h"
#include "io/xml_read.h"
#include "vm/hardware/hardware.h"
#include "vm/hardware/host.h"
#include "vm/vm.h"

constexpr atl_ns PERIOD = 2 * ATL_SECOND;

struct compute_vm_usb {
    struct compute_job job; /* must be first: callbacks cast the job */
    struct compute_vm_module *qemu;
    struct atl_timer *timer;
    bool is_reading;
    uint64_t devices; /* their hash when the job began */
    char *domain;     /* result of the job */
};

/* An operation or a start may be changing the devices. The next round looks again. */
static bool is_busy(const struct compute_vm_module *qemu, uint32_t vmid)
{
    const struct compute_guest_info *info = compute_guest_info_find(qemu->infos, vmid);
    return info == NULL || info->lock != NULL || compute_guest_has_active_task(qemu->compute, vmid);
}

static void attach_arrivals(struct compute_vm_module *qemu, uint32_t vmid, const char *xml)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error error = {0};
    struct compute_file file;
    const struct compute_catalog mappings = compute_catalog_load(qemu->compute, COMPUTE_USB, &arena);
    if (compute_vm_load_config(qemu, vmid, &arena, &file, NULL, NULL) != ATL_OK ||
        compute_host_list_usb_arrivals(file.main->config, &mappings, qemu->compute->options.node,
                                       atl_xml_of(xml, &arena))
                ->name == NULL)
        return;

    const char *id = atl_arena_format(&arena, "%" PRIu32, vmid);
    Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(qemu, NULL, vmid, &arena);
    if (compute_task_begin_internal(qemu->compute, "qmusb", id, &spec->base, NULL, &error) != ATL_OK)
        atl_log(ATL_WARNING, "usb-not-attached", "cannot attach a USB device to VM %s: %s", id, error.text);
}

static void read_usb_domain(struct compute_job *job, const struct compute_driver *driver, void *handle)
{
    job->code = driver->domain(handle, job->guest, &((struct compute_vm_usb *)job)->domain, &job->error);
}

static void end_reading(struct compute_job *job)
{
    struct compute_vm_usb *usb = (struct compute_vm_usb *)job;
    free(ATL_STEAL(usb->domain));
    usb->is_reading = false;
}

static void compare_next(void *user);

static void on_usb_domain_read(struct compute_job *job)
{
    struct compute_vm_usb *usb = (struct compute_vm_usb *)job;
    struct compute_vm_guest *vm = compute_vm_guest_edit(usb->qemu, job->guest);
    const bool is_compared = job->code == ATL_OK && vm != NULL && !is_busy(usb->qemu, job->guest);
    if (is_compared) {
        vm->kept.usb_devices = usb->devices;
        attach_arrivals(usb->qemu, job->guest, usb->domain);
    }
    end_reading(job);
    if (is_compared)
        compare_next(usb);
}

static void compare_next(void *user)
{
    struct compute_vm_usb *usb = user;
    const struct compute_vm_module *qemu = usb->qemu;
    uint64_t devices = 0;
    for (size_t i = 0; i < qemu->vm_count && qemu->up && !usb->is_reading; i++) {
        const struct compute_vm_guest *vm = &qemu->vms[i];
        const struct compute_guest_info *info = compute_guest_info_find(qemu->infos, vm->sample.vmid);
        if (info == NULL || !info->has_usb || vm->sample.unresponsive)
            continue;
        devices = devices ?: compute_host_hash_usb();
        if (vm->kept.usb_devices == devices || is_busy(qemu, vm->sample.vmid))
            continue;
        usb->devices = devices;
        usb->job = (struct compute_job){.run = read_usb_domain,
                                        .done = on_usb_domain_read,
                                        .drop = end_reading,
                                        .guest = vm->sample.vmid};
        usb->is_reading = compute_hypervisor_call(qemu->hypervisor, &usb->job, NULL) == ATL_OK;
    }
}

struct compute_vm_usb *compute_vm_usb_open(struct compute_vm_module *qemu)
{
    if (qemu->driver->domain == NULL)
        return NULL;
    struct compute_vm_usb *usb = atl_new0(struct compute_vm_usb);
    usb->qemu = qemu;
    usb->timer = atl_loop_timer(qemu->compute->loop, PERIOD, PERIOD, compare_next, usb);
    return usb;
}

void compute_vm_usb_close(struct compute_vm_usb **pointer)
{
    struct compute_vm_usb *usb = ATL_STEAL(*pointer);
    if (usb == NULL)
        return;
    atl_timer_free(usb->timer);
    if (!usb->is_reading) /* otherwise a thread hangs in QEMU and still uses it; the process exits */
        free(usb);
}
