/* The task that changes the configuration of a VM and hotplugs its devices. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/vm/disk_source.h"
#include "core/vm/disks.h"
#include "core/vm/request.h"
#include "guest/crash.h"
#include "guest/preview.h"
#include "guest/task_bin.h"
#include "guest/task_volumes.h"
#include "io/xml_read.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"
#include "task/wait.h"
#include "vm/task.h"

/* libvirt waits 5 s for each device. A slow guest gets the rest of this time, counted for the whole change.
 */
constexpr atl_ns RELEASE_WITHIN = 8 * ATL_SECOND;

void compute_vm_log_without_effect(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *set)
{
    const Atoll__Qemu__V1__Config *whole = compute_config_next(&worker->file, &worker->arena);
    for (const char *const *text = compute_request_ignored(set, whole, &worker->arena); *text != NULL; text++)
        compute_guest_notice(&worker->guest, "%s", *text);
}

void compute_vm_log_ignored(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *set)
{
    compute_vm_log_without_effect(worker, set);
    for (const struct compute_disk *disk = compute_disks(worker->file.main->config, &worker->arena);
         set != NULL && set->has_template_ && !set->template_ && disk->name != NULL; disk++)
        if (compute_volume_is_base(disk->volid))
            atl_task_warn(worker->task,
                          "%s stays a read-only base volume, so the VM cannot start; make a full clone",
                          disk->name);
    const char *missing = compute_vm_missing_model(worker, set);
    if (missing != NULL)
        atl_task_warn(worker->task, "%s", missing);
}

/* --- the running guest --- */

struct hot {
    struct compute_vm_task *worker;
    const struct compute_file *before; /* configuration of the running guest */
    struct compute_guest guest;        /* with the new configuration */
    struct compute_machine machine;
    const char *done;       /* settings already applied */
    struct atl_xml *domain; /* before the change; NULL: the driver has none */
    atl_ns release_by;
};

/* A detach succeeds even if the guest keeps the device. libvirt takes the device out of the domain when it
 * reports DEVICE_REMOVED. */
static enum atl_code await_release(const struct hot *hot, const char *name, struct atl_error *err)
{
    struct atl_wait wait =
        atl_task_wait(hot->worker->task, hot->release_by - atl_clock_monotonic(), 100 * ATL_MS);
    for (;;) {
        struct atl_xml *domain = NULL;
        ATL_TRY(compute_vm_read_domain(hot->worker, &domain, err));
        if (!compute_domain_has(domain, name))
            return ATL_OK;
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_DEADLINE, name, "the guest has not released it");
    }
}

static const Atoll__Qemu__V1__NetSlot *find_net(const Atoll__Qemu__V1__Config *config, const char *name)
{
    unsigned long index = strtoul(name + 3, NULL, 10);
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->index == index)
            return config->net[i];
    return NULL;
}

static bool device_xml(struct hot *hot, const Atoll__Qemu__V1__Config *config, const char *name,
                       struct compute_xml *xml)
{
    struct compute_guest guest = hot->guest;
    guest.config = config;
    /* libvirt refuses a change unless the boot order is the one that the device was started with. */
    uint32_t boot = hot->domain != NULL ? compute_domain_boot(hot->domain, name) : 0;
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(config, &hot->worker->arena, &count);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(drives[i].name, name) != 0)
            continue;
        compute_disk_xml(&guest, &drives[i], boot, xml);
        return true;
    }
    const Atoll__Qemu__V1__NetSlot *slot = atl_text_begins(name, "net") ? find_net(config, name) : NULL;
    if (slot == NULL)
        return false;
    compute_net_xml(&guest, slot, boot, xml);
    return true;
}

static enum atl_code apply_cpu_limits(const struct hot *hot, struct atl_error *err)
{
    const Atoll__Qemu__V1__Config *config = hot->guest.config;
    uint64_t percent =
        config->has_cpulimit && config->cpulimit > 0 ? (uint64_t)(config->cpulimit * 100.0) : 0;
    uint64_t units = 0;
    if (config->has_cpuunits)
        units = config->cpuunits > 2 ? (uint64_t)config->cpuunits : 2;
    else if (hot->before->main->config->has_cpuunits)
        units = hot->machine.cgroup2 ? 100 : 1024; /* back to the kernel's default */
    if (hot->machine.cgroup2 && units > 10000)
        units = 10000;
    return hot->worker->driver->cpu_limits(hot->worker->hypervisor, hot->guest.vmid, percent, units, err);
}

/* Looks up the volume or bridge of this setting only, so that a broken device does not block the others. */
static enum atl_code look_up_device(struct hot *hot, const Atoll__Qemu__V1__Config *config, const char *name,
                                    struct atl_error *err)
{
    struct atl_arena *arena = &hot->worker->arena;
    auto only = pb_qemu_config();
    const char *value = compute_setting_get(config, name, arena);
    if (value != NULL)
        ATL_TRY(compute_setting_set(&only, name, value, arena, err));
    return compute_vm_machine(hot->worker, &only, &hot->machine, err);
}

static enum atl_code send_device(const struct hot *hot, enum compute_device_action action, const char *xml,
                                 struct atl_error *err)
{
    ATL_TRY(compute_guest_renew_lock(&hot->worker->guest, err));
    return hot->worker->driver->device(hot->worker->hypervisor, hot->guest.vmid, action, xml, err);
}

static enum atl_code unplug_by_name(const struct hot *hot, const char *name, struct atl_error *err)
{
    ATL_TRY(
        send_device(hot, COMPUTE_DETACH_ALIAS, atl_arena_format(&hot->worker->arena, "ua-%s", name), err));
    return await_release(hot, name, err);
}

static enum atl_code plug_usb(struct hot *hot, const char *name, struct atl_error *err)
{
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    ATL_TRY(look_up_device(hot, hot->guest.config, name, err));
    compute_usb_xml(&hot->guest, name, &xml);
    return send_device(hot, COMPUTE_ATTACH, xml.out.data, err);
}

static enum atl_code change_vcpus(const struct hot *hot, struct atl_error *err)
{
    uint32_t count = compute_vcpus_now(hot->guest.config);
    /* Without KVM, QEMU 7.2 crashes after a processor was unplugged. */
    if (count < compute_vcpus_now(hot->before->main->config) && hot->domain != NULL &&
        !atl_xml_has(hot->domain, "type", "kvm"))
        return atl_fail(err, ATL_E_STATE, "vcpus", "processors cannot be unplugged without KVM");
    return hot->worker->driver->set_vcpus(hot->worker->hypervisor, hot->guest.vmid, count, err);
}

/* Each increase adds one module. A decrease removes whole modules, the newest first. */
static enum atl_code change_memory(const struct hot *hot, struct atl_error *err)
{
    constexpr int BLOCK_MIB = 128; /* Linux adds memory in blocks of this size */
    struct atl_xml *domain = hot->domain;
    uint64_t wanted = compute_memory_mib(hot->guest.config);
    uint64_t present =
        domain != NULL ? compute_domain_memory_mib(domain) : compute_memory_mib(hot->before->main->config);
    if (wanted > present) {
        COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
        if ((wanted - present) % BLOCK_MIB != 0)
            return atl_fail(err, ATL_E_STATE, "memory", "memory grows in steps of %d MiB", BLOCK_MIB);
        compute_dimm_xml(present, wanted - present, &xml);
        return send_device(hot, COMPUTE_ATTACH, xml.out.data, err);
    }
    while (present > wanted) {
        if (domain == NULL ||
            !compute_domain_has(domain, atl_arena_format(&hot->worker->arena, "dimm%" PRIu64, wanted)))
            return atl_fail(err, ATL_E_STATE, "memory",
                            "memory shrinks only to a size that it had since the start");
        present = compute_domain_top_dimm(domain);
        ATL_TRY(unplug_by_name(hot, atl_arena_format(&hot->worker->arena, "dimm%" PRIu64, present), err));
        ATL_TRY(compute_vm_read_domain(hot->worker, &domain, err));
    }
    return ATL_OK;
}

/* A running guest must see the medium leave, or it keeps the old content in its cache. */
static enum atl_code regenerate_cloudinit(struct hot *hot, struct atl_error *err)
{
    const struct compute_drive *drive = compute_cloudinit_drive(hot->guest.config, &hot->worker->arena);
    COMPUTE_XML_AT_EXIT struct compute_xml empty = {0};
    COMPUTE_XML_AT_EXIT struct compute_xml loaded = {0};
    struct atl_error error = {0};
    ATL_TRY(look_up_device(hot, hot->guest.config, drive->name, err));
    if (hot->domain == NULL || !compute_domain_has(hot->domain, drive->name) ||
        !compute_drive_is_cdrom(drive->drive))
        return compute_vm_write_cloudinit(hot->worker, &hot->machine, err);
    (void)device_xml(hot, hot->guest.config, drive->name, &loaded);
    size_t volume_count = hot->machine.volume_count;
    hot->machine.volume_count = 0;
    (void)device_xml(hot, hot->guest.config, drive->name, &empty);
    hot->machine.volume_count = volume_count;
    ATL_TRY(send_device(hot, COMPUTE_CHANGE, empty.out.data, err));
    enum atl_code written = compute_vm_write_cloudinit(hot->worker, &hot->machine, &error);
    enum atl_code code = send_device(hot, COMPUTE_CHANGE, loaded.out.data, err);
    return written == ATL_OK ? code : atl_fail_as(err, written, NULL, error.text, error.coding);
}

static const struct compute_drive *find_drive(const struct hot *hot, const char *name)
{
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(hot->guest.config, &hot->worker->arena, &count);
    return ATL_FIND(drives, count, name, name);
}

/* Sets hot->guest.iothread to a thread that no device of the running guest uses. */
static enum atl_code provide_iothread(struct hot *hot, struct atl_xml *domain, struct atl_error *err)
{
    hot->guest.iothread = compute_domain_free_iothread(domain);
    if (hot->guest.iothread <= compute_domain_iothreads(domain))
        return ATL_OK;
    return hot->worker->driver->add_iothread(hot->worker->hypervisor, hot->guest.vmid, hot->guest.iothread,
                                             err);
}

static const char *scsi_name(const struct hot *hot, uint32_t index)
{
    return atl_arena_format(&hot->worker->arena, "scsi%" PRIu32, index);
}

/* A guest overlooks the request while it still adds the controller. *ret_domain is the domain afterwards. */
static enum atl_code unplug_controller(const struct hot *hot, uint32_t index, struct atl_xml **ret_domain,
                                       struct atl_error *err)
{
    const char *xml =
        atl_arena_format(&hot->worker->arena, "<controller type='scsi' index='%" PRIu32 "'/>", index);
    struct atl_wait wait = atl_task_wait(hot->worker->task, 2 * RELEASE_WITHIN, 500 * ATL_MS);
    do {
        (void)send_device(hot, COMPUTE_DETACH, xml, NULL); /* it fails while an earlier request is open */
        ATL_TRY(compute_vm_read_domain(hot->worker, ret_domain, err));
        if (!compute_domain_has_controller(*ret_domain, index))
            return ATL_OK;
    } while (atl_wait_pause(&wait));
    return atl_fail(err, ATL_E_DEADLINE, NULL, "the guest has not released the SCSI controller");
}

/* drive: the disk that the controller is for; NULL: it only fills a gap. */
static enum atl_code plug_controller(struct hot *hot, uint32_t index, const struct compute_drive *drive,
                                     struct atl_error *err)
{
    const bool has_iothread = drive != NULL && compute_drive_wants_iothread(hot->guest.config, drive);
    const int64_t queues = drive != NULL && drive->drive->queues > 0 ? drive->drive->queues : 0;
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    struct atl_xml *domain = NULL;
    ATL_TRY(compute_vm_read_domain(hot->worker, &domain, err));
    if (compute_domain_has_controller(domain, index)) {
        if (drive == NULL || compute_domain_controller_fits(domain, index, has_iothread, (uint64_t)queues))
            return ATL_OK;
        ATL_TRY(unplug_controller(hot, index, &domain, err));
    }
    if (has_iothread)
        ATL_TRY(provide_iothread(hot, domain, err));
    compute_scsi_controller_xml(&hot->guest, index, &xml);
    return send_device(hot, COMPUTE_ATTACH, xml.out.data, err);
}

/* Removes the unused controllers above the last disk. One that the guest keeps does no harm. */
static void unplug_idle_controllers(const struct hot *hot)
{
    constexpr int CONTROLLERS = 31;
    struct atl_xml *domain = NULL;
    enum atl_code code = compute_vm_read_domain(hot->worker, &domain, NULL);
    for (uint32_t index = CONTROLLERS; code == ATL_OK && index-- > 0;) {
        if (compute_domain_has(domain, scsi_name(hot, index)))
            return;
        if (compute_domain_has_controller(domain, index))
            code = unplug_controller(hot, index, &domain, NULL);
    }
}

/*
 * Adds the I/O thread and the controller of a new disk. The lower controllers come too, because libvirt would
 * add them on the target of a migration. I/O threads stay until the guest stops, for later disks.
 */
static enum atl_code prepare_disk(struct hot *hot, const struct compute_drive *drive, struct atl_error *err)
{
    struct atl_xml *domain = NULL;
    if (hot->domain == NULL || drive == NULL)
        return ATL_OK;
    if (drive->bus == COMPUTE_SCSI && compute_scsi_is_single(hot->guest.config)) {
        for (uint32_t index = 0; index < drive->index; index++) {
            const struct compute_drive *lower = find_drive(hot, scsi_name(hot, index));
            ATL_TRY(plug_controller(
                hot, index, compute_domain_has(hot->domain, scsi_name(hot, index)) ? NULL : lower, err));
        }
        return plug_controller(hot, drive->index, drive, err);
    }
    if (!compute_drive_wants_iothread(hot->guest.config, drive))
        return ATL_OK;
    ATL_TRY(compute_vm_read_domain(hot->worker, &domain, err));
    return provide_iothread(hot, domain, err);
}

static enum atl_code change_disk_limits(const struct hot *hot, const char *name, struct atl_error *err)
{
    const struct compute_drive *drive = find_drive(hot, name);
    struct compute_disk_limit limits[COMPUTE_DISK_LIMITS];
    char target[8];
    if (hot->worker->driver->disk_limits == NULL || drive == NULL)
        return ATL_OK;
    compute_disk_limits(drive->drive, limits);
    compute_disk_target(hot->guest.config, drive->bus, drive->index, target);
    return hot->worker->driver->disk_limits(hot->worker->hypervisor, hot->guest.vmid, target, limits, err);
}

static enum atl_code change_tablet(const struct hot *hot, struct atl_error *err)
{
    const bool is_wanted = !hot->guest.config->has_tablet || hot->guest.config->tablet;
    if (hot->domain == NULL || is_wanted == (atl_xml_find_by(hot->domain, "input", "type", "tablet") != NULL))
        return ATL_OK;
    const bool is_on_chipset = is_wanted && compute_has_pve_hardware(hot->before->main->config) &&
                               compute_domain_controller(hot->domain, "usb", 1) != NULL;
    return send_device(hot, is_wanted ? COMPUTE_ATTACH : COMPUTE_DETACH,
                       is_on_chipset
                           ? "<input type='tablet' bus='usb'><address type='usb' bus='1' port='1'/></input>"
                           : "<input type='tablet' bus='usb'/>",
                       err);
}

static enum atl_code hotplug_drive_or_net(struct hot *hot, enum compute_hot_kind kind, const char *name,
                                          struct atl_error *err)
{
    enum compute_device_action action = COMPUTE_CHANGE;
    const Atoll__Qemu__V1__Config *config = hot->guest.config;
    ATL_TRY(look_up_device(hot, config, name, err));
    if (kind == COMPUTE_HOT_DISK_ADD)
        ATL_TRY(prepare_disk(hot, find_drive(hot, name), err));
    if (kind == COMPUTE_HOT_CPU_LIMITS)
        return apply_cpu_limits(hot, err);
    if (kind == COMPUTE_HOT_DISK_ADD || kind == COMPUTE_HOT_NET_ADD)
        action = COMPUTE_ATTACH;
    if (kind == COMPUTE_HOT_DISK_REMOVE || kind == COMPUTE_HOT_NET_REMOVE) {
        action = COMPUTE_DETACH;
        config = hot->before->main->config;
        (void)look_up_device(hot, config, name, NULL); /* its volume or bridge may no longer exist */
    }
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    if (!device_xml(hot, config, name, &xml))
        return atl_fail(err, ATL_E_INTERNAL, name, "the device is not configured");
    if (action != COMPUTE_DETACH) /* does nothing unless this is the cloud-init drive */
        ATL_TRY(compute_vm_write_cloudinit(hot->worker, &hot->machine, err));
    ATL_TRY(send_device(hot, action, xml.out.data, err));
    if (action != COMPUTE_DETACH)
        return ATL_OK;
    ATL_TRY(await_release(hot, name, err));
    if (atl_text_begins(name, "scsi") && compute_scsi_is_single(config))
        unplug_idle_controllers(hot);
    return ATL_OK;
}

static enum atl_code remove_port(const struct hot *hot, const char *name, struct atl_error *err)
{
    ATL_TRY(unplug_by_name(hot, name, err));
    compute_ports_unplug(hot->worker->task,
                         compute_vm_task_ports(hot->worker, hot->before->main->config, name));
    return ATL_OK;
}

/* Such an interface stays in the guest when its bridge changes. */
static bool inherits_mtu(const struct hot *hot, const char *name)
{
    const Atoll__Qemu__V1__NetSlot *before = find_net(hot->before->main->config, name);
    return compute_has_hardware_3(hot->guest.config) && before != NULL && !before->value->has_mtu &&
           !find_net(hot->guest.config, name)->value->has_mtu;
}

/* A guest reads the MTU only when it finds the device. */
static enum atl_code hotplug_net(struct hot *hot, enum compute_hot_kind kind, const char *name,
                                 struct atl_error *err)
{
    struct compute_vm_task *worker = hot->worker;
    const bool removes = kind == COMPUTE_HOT_NET_REMOVE;
    const Atoll__Qemu__V1__Config *config = removes ? hot->before->main->config : hot->guest.config;
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    if (hot->domain == NULL || compute_vm_task_ports(worker, config, name)->n_nic == 0)
        return hotplug_drive_or_net(hot, kind, name, err);
    if (removes)
        return remove_port(hot, name, err);
    ATL_TRY(look_up_device(hot, config, name, err));
    (void)device_xml(hot, config, name, &xml); /* it has a port, so it is configured */
    struct atl_xml *present = compute_domain_device(hot->domain, name);
    struct atl_xml *wanted = NULL;
    ATL_TRY(atl_xml_read(xml.out.data, xml.out.length, &worker->arena, &wanted, err));
    if (kind == COMPUTE_HOT_NET_CHANGE && present != NULL &&
        (compute_net_guest_mtu(present) == compute_net_guest_mtu(wanted) || inherits_mtu(hot, name))) {
        compute_vm_warn_of_mtus(worker, hot->domain, &hot->machine, name);
        return compute_vm_connect_net(worker, name, present, err);
    }
    if (present != NULL)
        ATL_TRY(remove_port(hot, name, err));
    return compute_vm_add_net(worker, name, wanted, err);
}

static enum atl_code hotplug_setting(struct hot *hot, enum compute_hot_kind kind, const char *name,
                                     struct atl_error *err)
{
    switch (kind) {
    case COMPUTE_HOT_NET_ADD:
    case COMPUTE_HOT_NET_CHANGE:
    case COMPUTE_HOT_NET_REMOVE:
        return hotplug_net(hot, kind, name, err);
    case COMPUTE_HOT_USB_ADD:
        return plug_usb(hot, name, err);
    case COMPUTE_HOT_USB_REMOVE: /* the VM may have started while the device was absent */
        return hot->domain == NULL || compute_domain_has(hot->domain, name) ? unplug_by_name(hot, name, err)
                                                                            : ATL_OK;
    case COMPUTE_HOT_VCPUS:
        return change_vcpus(hot, err);
    case COMPUTE_HOT_MEMORY:
        return change_memory(hot, err);
    case COMPUTE_HOT_CLOUDINIT:
        return regenerate_cloudinit(hot, err);
    case COMPUTE_HOT_DISK_LIMITS:
        return change_disk_limits(hot, name, err);
    case COMPUTE_HOT_TABLET:
        return change_tablet(hot, err);
    default:
        return hotplug_drive_or_net(hot, kind, name, err);
    }
}

/* Applies the plan to the running guest. *ret_failed names the first setting that fails. */
static enum atl_code hotplug_all(struct hot *hot, const struct compute_update_plan *plan,
                                 const char **ret_failed, struct atl_error *err)
{
    struct compute_vm_task *worker = hot->worker;
    if (plan->hot_count == 0)
        return ATL_OK;
    hot->guest = (struct compute_guest){.vmid = worker->spec->vmid,
                                        .config = worker->file.main->config,
                                        .machine = &hot->machine,
                                        .arena = &worker->arena};
    for (size_t i = 0; i < plan->hot_count; i++) {
        if (compute_list_has(hot->done, plan->hot[i].name))
            continue;
        enum atl_code code = hotplug_setting(hot, plan->hot[i].kind, plan->hot[i].name, err);
        if (code != ATL_OK) {
            *ret_failed = plan->hot[i].name;
            return code;
        }
        atl_task_log(worker->task, "%s: %s", plan->hot[i].name, compute_hot_to_text(plan->hot[i].kind));
        hot->done = compute_list_add(hot->done, plan->hot[i].name, &worker->arena);
    }
    return ATL_OK;
}

/* --- the configuration --- */

static enum atl_code update_file(struct compute_vm_task *worker, struct compute_change *change,
                                 struct compute_update_plan *plan, struct atl_error *err)
{
    struct atl_errors *errors = atl_arena_new(&worker->arena, struct atl_errors);
    enum atl_code code = compute_file_read(worker->guest.file.bytes, worker->guest.file.size, &worker->arena,
                                           &worker->file, err);
    if (code == ATL_OK)
        code = compute_update(&worker->file, change, plan, errors, err);
    if (code != ATL_OK && errors->count > 0)
        return atl_fail_at(err, code, errors->items[0].field, errors->items[0].field, errors->items[0].text,
                           errors->items[0].coding);
    return code;
}

/* The guest must not get a device for which its pool has no room. */
static enum atl_code check_pool(struct compute_vm_task *worker, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_file_write(&worker->file, &text);
    return compute_guest_check_file(&worker->guest, &text, err);
}

/* Logs a setting that the running guest rejected. The first one becomes the task's error. */
static void log_refusal(struct compute_vm_task *worker, const char *name, const char *reason,
                        struct atl_error *first)
{
    if (!compute_list_has("cpulimit,cpuunits,vcpus,memory,cloudinit,tablet", name) &&
        !compute_setting_given(worker->file.main->config, name))
        reason = atl_arena_format(&worker->arena, "error on hot-unplugging device '%s' - %s", name, reason);
    const char *text =
        atl_arena_format(&worker->arena, "hotplug problem - %s; the change is pending", reason);
    atl_task_log(worker->task, "%s: %s", name, text);
    atl_task_refuse_parameter(worker->task, name, text);
    if (first->code == ATL_OK)
        (void)atl_fail_for(first, ATL_REASON_HOTPLUG_REFUSED, name, "%s: %s", name, text);
}

/* Logs the state of devices that earlier changes tried to unplug. */
static void log_earlier_unplugs(const struct hot *hot)
{
    struct compute_vm_task *worker = hot->worker;
    char *rest = NULL;
    char *names =
        atl_arena_strdup(&worker->arena, hot->domain != NULL ? compute_unplugging(hot->before) : "");
    for (char *name = strtok_r(names, ",", &rest); name != NULL; name = strtok_r(NULL, ",", &rest)) {
        if (!compute_domain_has(hot->domain, name))
            atl_task_log(worker->task, "%s: the guest has released the device", name);
        else if (compute_setting_given(worker->file.main->config, name) &&
                 !compute_list_has(worker->file.pending_delete, name))
            atl_task_warn(worker->task,
                          "%s: the guest may still release the device; if it does, set it again", name);
    }
}

/* Applies the change; settings the running guest refuses stay pending, and the first refusal is the answer
 * once everything else is written. */
static enum atl_code apply_change(struct compute_vm_task *worker, struct compute_change *change,
                                  struct compute_vm_created_volumes *created, struct atl_error *err)
{
    struct compute_file before;
    struct compute_update_plan plan = {0};
    struct atl_error refusal = {0};
    struct hot hot = {.worker = worker,
                      .before = &before,
                      .done = "",
                      .release_by = atl_clock_monotonic() + RELEASE_WITHIN};
    enum atl_code code =
        compute_file_read(worker->guest.file.bytes, worker->guest.file.size, &worker->arena, &before, err);
    if (code == ATL_OK && change->running)
        code = compute_vm_read_domain(worker, &hot.domain, err);
    change->domain = hot.domain;
    while (code == ATL_OK) {
        const char *failed = "";
        struct atl_error error = {0};
        code = update_file(worker, change, &plan, err);
        if (code == ATL_OK && plan.hot_count > 0 && hot.done[0] == '\0')
            code = check_pool(worker, err);
        if (code != ATL_OK || hotplug_all(&hot, &plan, &failed, &error) == ATL_OK)
            break;
        change->cold = compute_list_add(change->cold ?: "", failed, &worker->arena);
        log_refusal(worker, failed, error.text, &refusal);
    }
    created->in_use = hot.done[0] != '\0';
    if (code != ATL_OK)
        return code;
    compute_vm_note_loose_volumes(worker, created, plan.freed, plan.freed_count);
    const struct compute_bin_drop drop = {
        .volumes = plan.freed, .volume_count = plan.freed_count, .before = worker->guest.file.bytes};
    struct atl_bin entries = {0};
    ATL_TRY(compute_bin_announce(&worker->guest, &drop, &entries, err));
    compute_crash_at_step(worker->task, "vm-config-plugged");
    code = compute_vm_write_config(worker, err);
    created->in_use = created->in_use || compute_guest_may_be_written(code);
    if (code != ATL_OK)
        return code;
    compute_crash_at_step(worker->task, "vm-config-written");
    log_earlier_unplugs(&hot);
    compute_vm_log_ignored(worker, change->set);
    compute_guest_free_volumes(&worker->guest, plan.freed, plan.freed_count);
    compute_bin_collect(&worker->guest, &entries);
    return refusal.code == ATL_OK ? ATL_OK
                                  : atl_fail_for(err, refusal.reason, refusal.field, "%s", refusal.text);
}

/* A volume that the running guest already has becomes an unused disk, because it may hold data. */
static enum atl_code settle_volumes(struct compute_vm_task *worker, struct atl_error *err)
{
    const char *note = atl_task_read_note(worker->task, worker->spec->upid, "loose", &worker->arena);
    char *rest = atl_arena_strdup(&worker->arena, note);
    enum compute_state state = COMPUTE_STOPPED;
    struct atl_xml *domain = NULL;
    bool is_changed = false;
    if (rest[0] == '\0')
        return ATL_OK;
    enum atl_code code = compute_guest_stop_volume_jobs(&worker->guest, err);
    if (code == ATL_OK)
        code = worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err);
    if (code == ATL_OK && state != COMPUTE_STOPPED)
        code = compute_vm_read_domain(worker, &domain, err);
    for (const char *volid = strsep(&rest, "\n"); code == ATL_OK && rest != NULL;
         volid = strsep(&rest, "\n")) {
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        if (atl_volid_named(worker->guest.file.bytes, worker->guest.file.size, volid))
            continue;
        if (domain != NULL && compute_vm_volume_info(worker, volid, &info, NULL) == ATL_OK &&
            compute_domain_names_volume(domain, volid, info->path)) {
            atl_task_warn(worker->task, "the running guest has '%s'; it stays as an unused disk", volid);
            compute_unused_add(worker->file.main->config, volid, &worker->arena);
            is_changed = true;
        } else {
            compute_guest_free_volumes(&worker->guest, &volid, 1);
        }
    }
    return is_changed ? compute_vm_write_config(worker, err) : code;
}

static struct compute_change requested_change(const Atoll__Qemu__V1__Work *spec, enum compute_state state)
{
    return (struct compute_change){.vmid = spec->vmid,
                                   .set = spec->config,
                                   .remove = spec->remove,
                                   .revert = spec->revert,
                                   .cold = spec->defer,
                                   .lock = spec->lock,
                                   .running = state != COMPUTE_STOPPED,
                                   .regenerate = spec->regenerate,
                                   .force = spec->has_force && spec->force};
}

/* It assumes that the running guest releases each device. */
enum atl_code compute_vm_preview_config(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    struct compute_update_plan plan = {0};
    enum compute_state state = COMPUTE_STOPPED;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    ATL_TRY(compute_vm_lock_for_change(&worker, err));
    ATL_TRY(worker.driver->state(worker.hypervisor, worker.spec->vmid, &state, err));
    struct compute_change change = requested_change(worker.spec, state);
    struct atl_xml *domain = NULL;
    if (change.running)
        ATL_TRY(compute_vm_read_domain(&worker, &domain, err));
    change.domain = domain;
    ATL_TRY(update_file(&worker, &change, &plan, err));
    const struct compute_preview_loss loss = {
        .deletion = {.volumes = plan.freed, .volume_count = plan.freed_count}, .runs = change.running};
    return compute_preview_add_drop(&worker.guest, &loss, err);
}

enum atl_code compute_vm_task_config(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    struct compute_vm_created_volumes created = {.is_noted = true};
    enum compute_state state = COMPUTE_STOPPED;
    enum atl_code code = compute_vm_task_init(&worker, task, err);
    if (code == ATL_OK)
        code = compute_vm_lock_for_change(&worker, err);
    if (code == ATL_OK && worker.spec->upid != NULL)
        return settle_volumes(&worker, err);
    if (code == ATL_OK && worker.spec->config != NULL &&
        !compute_list_has(worker.spec->remove ?: "", "machine"))
        compute_vm_pin_machine(&worker, worker.spec->config,
                               compute_config_next(&worker.file, &worker.arena));
    if (code == ATL_OK && worker.spec->config != NULL)
        code = compute_vm_create_volumes(&worker, worker.spec->config, &created, err);
    if (code == ATL_OK)
        code = worker.driver->state(worker.hypervisor, worker.spec->vmid, &state, err);
    if (code == ATL_OK) {
        struct compute_change change = requested_change(worker.spec, state);
        code = apply_change(&worker, &change, &created, err);
    }
    if (code != ATL_OK && !created.in_use)
        compute_guest_free_volumes(&worker.guest, created.volumes, created.count);
    return code;
}
