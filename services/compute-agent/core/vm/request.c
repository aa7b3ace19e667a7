/* The settings of a request; see request.h. */
#include "core/vm/request.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/hardware/catalog.h"
#include "core/vm/domxml.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/ssh_keys.h"
#include "pure/storage/volid.h"

/* "local:1G" is neither a volume nor the size of a new one. */
static void check_size_unit(const struct compute_drive *item, struct atl_errors *errors)
{
    static const char units[] = "KMGT";
    static const double gib[] = {1.0 / (1024 * 1024), 1.0 / 1024, 1, 1024};
    char storage[101];
    if (!compute_volume_storage(item->drive->file, storage, sizeof storage))
        return;
    const char *size = strchr(item->drive->file, ':') + 1;
    const char *end = size + strspn(size, "0123456789.");
    const char *unit = end > size && *end != '\0' ? strchr(units, toupper((unsigned char)*end)) : NULL;
    if (unit != NULL && end[1 + strspn(end + 1, "iBb")] == '\0')
        atl_errors_add(errors, item->name,
                       ATL_CODED("size-unit", "give the size of a new disk in GiB, without a unit: %s:%.10g"),
                       storage, strtod(size, NULL) * gib[unit - units]);
}

static void check_drive(const struct compute_drive *item, uint32_t vmid, struct atl_errors *errors)
{
    check_size_unit(item, errors);
    uint32_t owner = compute_drive_is_cloudinit(item->drive) ? atl_volid_owner(item->drive->file) : 0;
    if (owner != 0 && owner != vmid) /* every start would overwrite it */
        atl_errors_add(errors, item->name,
                       "this cloud-init drive belongs to guest %" PRIu32 "; use STORAGE:cloudinit", owner);
}

static void check_keys(const char *keys, const char *stored, struct atl_errors *errors)
{
    struct atl_error error = {0};
    if (keys != NULL && !atl_text_is(stored, keys) &&
        atl_ssh_keys_check("sshkeys", keys, true, &error) != ATL_OK)
        atl_errors_add_as(errors, "sshkeys", error.text, error.coding);
}

static void check_snippet(const char *name, const char *volid, struct atl_errors *errors)
{
    if (volid != NULL && strstr(volid, ":snippets/") == NULL)
        atl_errors_add(errors, name, "'%s' is not a snippet; write STORAGE:snippets/NAME", volid);
}

/* A missing efitype means 2m in stored configurations, so the new default is written out. */
static void choose_efi_type(Atoll__Qemu__V1__Efidisk0 *disk, struct atl_arena *arena)
{
    if (disk == NULL || disk->efitype != NULL || disk->import_from != NULL)
        return;
    auto drive = pb_qemu_drive();
    struct compute_new_volume volume;
    drive.file = disk->file;
    if (compute_drive_is_new(&drive, &volume))
        disk->efitype = atl_arena_strdup(arena, "4m");
}

void compute_request_normalize(Atoll__Qemu__V1__Config *set, struct atl_arena *arena)
{
    if (set == NULL)
        return;
    choose_efi_type(set->efidisk0, arena);
    if (set->cdrom == NULL || compute_setting_given(set, "ide2"))
        return;
    set->cdrom->media = atl_arena_strdup(arena, "cdrom");
    if (compute_setting_set(set, "ide2", compute_setting_get(set, "cdrom", arena), arena, NULL) == ATL_OK)
        set->cdrom = NULL;
}

void compute_request_check(const Atoll__Qemu__V1__Config *set, const Atoll__Qemu__V1__Config *current,
                           uint32_t vmid, struct atl_errors *errors)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(set, &arena, &count);
    for (size_t i = 0; i < count; i++)
        check_drive(&drives[i], vmid, errors);
    if (set->cdrom != NULL)
        atl_errors_add(errors, "cdrom", "is another name for ide2; give only one of them");
    check_snippet("hookscript", set->hookscript, errors);
    if (set->cicustom != NULL) {
        check_snippet("cicustom", set->cicustom->user, errors);
        check_snippet("cicustom", set->cicustom->network, errors);
        check_snippet("cicustom", set->cicustom->meta, errors);
        check_snippet("cicustom", set->cicustom->vendor, errors);
    }
    check_keys(set->sshkeys, current != NULL ? current->sshkeys : NULL, errors);
    for (size_t i = 0; i < set->n_unused; i++) {
        const char *name = atl_arena_format(&arena, "unused%" PRIu32, set->unused[i]->index);
        const char *stored = current != NULL ? compute_setting_get(current, name, &arena) : NULL;
        /* Clients may send back a configuration as they read it. */
        if (stored == NULL || !atl_text_is(compute_setting_get(set, name, &arena), stored))
            atl_errors_add(errors, name, "cannot be set; a volume becomes unused when its drive is deleted");
    }
}

/* --- settings without effect --- */

struct warnings {
    struct atl_arena *arena;
    const char **items;
    size_t count;
    size_t capacity;
};

static void append_warning(struct warnings *warnings, const char *text)
{
    ATL_PUSH(warnings->arena, warnings, text);
}

static void warn_if(struct warnings *warnings, bool applies, const char *name, const char *text)
{
    if (applies)
        append_warning(warnings, atl_arena_format(warnings->arena, "%s: %s", name, text));
}

static void warn_about_drives(struct warnings *warnings, const Atoll__Qemu__V1__Config *set,
                              const Atoll__Qemu__V1__Config *whole)
{
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(set, warnings->arena, &count);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Qemu__V1__Drive *drive = drives[i].drive;
        bool ata = drives[i].bus == COMPUTE_IDE || drives[i].bus == COMPUTE_SATA;
        bool shares_controller =
            drives[i].bus == COMPUTE_SCSI && !atl_text_is(whole->scsihw, "virtio-scsi-single");
        warn_if(warnings, shares_controller && (drive->iothread || drive->has_queues), drives[i].name,
                "iothread and queues have no effect without scsihw=virtio-scsi-single");
        const bool has_overlay = compute_drive_has_overlay(whole, &drives[i]);
        warn_if(warnings, has_overlay, drives[i].name,
                "the volume is not a guest disk, so the guest's writes are lost when it stops");
        warn_if(warnings,
                !has_overlay && compute_drive_is_content(drive) && !compute_drive_is_cdrom(drive) &&
                    !drive->ro,
                drives[i].name,
                ata ? "the volume is not a guest disk, so the guest sees it as a CD"
                    : "the volume is not a guest disk, so it is attached read-only");
    }
}

static bool writes_volume(const Atoll__Qemu__V1__Drive *drive)
{
    return drive->file != NULL && atl_volid_owner(drive->file) != 0 && !compute_drive_is_cdrom(drive) &&
           !drive->ro;
}

static void warn_about_twins(struct warnings *warnings, const Atoll__Qemu__V1__Config *set,
                             const Atoll__Qemu__V1__Config *whole)
{
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(whole, warnings->arena, &count);
    for (const struct compute_drive *one = drives; one < drives + count; one++)
        for (const struct compute_drive *other = drives; other < one; other++)
            if (writes_volume(one->drive) && writes_volume(other->drive) &&
                atl_volid_same(one->drive->file, other->drive->file) &&
                (compute_setting_given(set, one->name) || compute_setting_given(set, other->name)))
                append_warning(warnings, atl_arena_format(warnings->arena,
                                                          "%s: %s has the same volume, and QEMU does not "
                                                          "open an image twice; delete one of the drives",
                                                          one->name, other->name));
}

static void warn_about_nets(struct warnings *warnings, const Atoll__Qemu__V1__Config *set)
{
    for (size_t i = 0; i < set->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = set->net[i]->value;
        if (net == NULL)
            continue;
        const char *name = atl_arena_format(warnings->arena, "net%" PRIu32, set->net[i]->index);
        warn_if(warnings, net->firewall && net->bridge == NULL, name,
                "firewall=1 has no effect without a bridge");
        warn_if(warnings, (net->has_tag || net->trunks != NULL) && net->bridge == NULL, name,
                "VLANs have no effect without a bridge");
        warn_if(warnings, net->has_mtu && !atl_text_is(net->model, "virtio"), name,
                "mtu has no effect without the model virtio");
        warn_if(warnings, net->rate > 0 && net->bridge == NULL, name, "rate has no effect without a bridge");
    }
}

static void warn_about_addresses(struct warnings *warnings, const Atoll__Qemu__V1__Config *set,
                                 const Atoll__Qemu__V1__Config *whole)
{
    warn_if(warnings,
            atl_text_is(whole->citype, "ovf") && whole->n_ipconfig > 0 &&
                (set->citype != NULL || set->n_ipconfig > 0),
            "citype",
            "ipconfig has no effect with ovf; give the appliance's properties in the snippet for meta");
    for (size_t i = 0; i < set->n_ipconfig; i++) {
        const uint32_t index = set->ipconfig[i]->index;
        bool has_interface = false;
        for (size_t k = 0; k < whole->n_net; k++)
            has_interface = has_interface || whole->net[k]->index == index;
        warn_if(warnings, set->ipconfig[i]->value != NULL && !has_interface,
                atl_arena_format(warnings->arena, "ipconfig%" PRIu32, index),
                atl_arena_format(warnings->arena, "has no effect without net%" PRIu32, index));
    }
}

static void warn_about_options(struct warnings *warnings, const Atoll__Qemu__V1__Config *set,
                               const Atoll__Qemu__V1__Config *whole)
{
    const bool shrinks = compute_balloon_minimum_mib(whole) > 0;
    const Atoll__Qemu__V1__Cpu *cpu = set->cpu;
    bool hyperv = cpu != NULL &&
                  (cpu->hv_vendor_id != NULL || (cpu->flags != NULL && strstr(cpu->flags, "+hv-") != NULL));
    warn_if(warnings, set->balloon > 0 && (uint64_t)set->balloon < compute_memory_mib(whole) && !shrinks,
            "balloon", "has no effect: the memory of a VM with hostpci, hugepages or amd-sev cannot shrink");
    warn_if(warnings, set->shares > 0 && set->shares != 1000 && !shrinks, "shares",
            "has no effect unless balloon is below memory");
    warn_if(warnings, compute_hotplug_has(set, "memory") && !compute_can_hotplug_memory(whole), "hotplug",
            "memory has no effect without numa=1, or with explicit NUMA nodes");
    warn_if(warnings, set->agent != NULL && set->agent->fstrim_cloned_disks, "agent",
            "fstrim_cloned_disks has no effect: disks are not trimmed after a migration");
    warn_if(warnings, hyperv && !compute_is_windows(whole), "cpu",
            "Hyper-V settings have no effect unless ostype is a Windows version");
    warn_if(warnings, set->n_numa_node > 0 && !whole->numa, "numa",
            "the NUMA nodes have no effect without numa=1");
    warn_if(warnings, set->smp > 1 && whole->has_sockets, "smp", "has no effect because sockets is set");
    warn_if(warnings, set->bootdisk != NULL && whole->boot != NULL && whole->boot->order != NULL, "bootdisk",
            "has no effect because boot has an order");
    warn_if(warnings, atl_text_is(set->scsihw, "lsi53c810"), "scsihw",
            "lsi53c810 is not available; the guest gets lsi");
    warn_if(warnings, set->watchdog != NULL && atl_text_is(set->watchdog->action, "debug"), "watchdog",
            "action=debug works like action=none");
}

static void warn_about_devices(struct warnings *warnings, const Atoll__Qemu__V1__Config *set,
                               const Atoll__Qemu__V1__Config *whole)
{
    const Atoll__Qemu__V1__Efidisk0 *efi = set->efidisk0;
    if (efi != NULL) {
        warn_if(warnings, !compute_uses_ovmf(whole), "efidisk0", "has no effect without bios=ovmf");
        warn_if(warnings, efi->pre_enrolled_keys && !compute_can_secure_boot(whole), "efidisk0",
                "pre-enrolled-keys has no effect: secure boot needs bios=ovmf, machine=q35 and efitype=4m");
        warn_if(
            warnings, efi->ms_cert != NULL && !atl_text_is(efi->ms_cert, "2011"), "efidisk0",
            "ms-cert has no effect: it records the certificates that 'atoll vm efi-key enroll' has added");
    }
    warn_if(warnings, set->spice_enhancements != NULL && !compute_has_spice(whole), "spice_enhancements",
            "has no effect without a SPICE display");
    warn_if(warnings, set->keephugepages, "keephugepages", "has no effect: huge pages always stay reserved");
    warn_if(warnings,
            set->audio0 != NULL && !atl_text_is(set->audio0->driver, "none") && !compute_has_spice(whole),
            "audio0", "the sound is discarded, because the VM has no SPICE display");
    for (size_t i = 0; i < set->n_usb; i++)
        warn_if(warnings, compute_usb_is_spice(set->usb[i]->value) && !compute_has_spice(whole),
                atl_arena_format(warnings->arena, "usb%" PRIu32, set->usb[i]->index),
                "has no effect without a SPICE display");
    for (size_t i = 0; i < set->n_virtiofs; i++) {
        const Atoll__Qemu__V1__Virtiofs *share = set->virtiofs[i]->value;
        warn_if(warnings,
                share != NULL &&
                    (share->direct_io || share->expose_acl || atl_text_is(share->cache, "metadata")),
                atl_arena_format(warnings->arena, "virtiofs%" PRIu32, set->virtiofs[i]->index),
                "direct-io, expose-acl and cache=metadata have no effect: libvirt does not offer them");
    }
}

/* Debian's OVMF has drivers only for the VirtIO models. */
static void warn_about_boot_disk(struct warnings *warnings, const Atoll__Qemu__V1__Config *set,
                                 const Atoll__Qemu__V1__Config *whole)
{
    const char *model = whole->scsihw ?: "lsi";
    if (!atl_text_is(whole->bios, "ovmf") || compute_is_arm(whole) || atl_text_begins(model, "virtio") ||
        (set->bios == NULL && set->scsihw == NULL && set->boot == NULL))
        return;
    const Atoll__Qemu__V1__Drive *disk = compute_main_disk(whole, warnings->arena);
    for (size_t i = 0; disk != NULL && i < whole->n_scsi; i++)
        warn_if(warnings, whole->scsi[i]->value == disk, "scsihw",
                atl_arena_format(
                    warnings->arena,
                    "UEFI cannot boot from %s; choose virtio-scsi-single, or attach the disk as SATA",
                    model));
}

static void warn_about_cpu(struct warnings *warnings, const Atoll__Qemu__V1__Cpu *cpu)
{
    if (cpu == NULL || compute_cpu_is_custom(cpu))
        return;
    warn_if(warnings, cpu->reported_model != NULL, "cpu",
            "reported-model has no effect without a custom model");
    warn_if(warnings, atl_text_is(cpu->phys_bits, "host") && !atl_text_is(cpu->cputype, "host"), "cpu",
            "phys-bits=host has no effect unless the model is host");
}

const char *const *compute_request_ignored(const Atoll__Qemu__V1__Config *set,
                                           const Atoll__Qemu__V1__Config *whole, struct atl_arena *arena)
{
    struct warnings warnings = {.arena = arena};
    if (set != NULL) {
        warn_about_nets(&warnings, set);
        warn_about_addresses(&warnings, set, whole);
        warn_about_drives(&warnings, set, whole);
        warn_about_twins(&warnings, set, whole);
        warn_about_options(&warnings, set, whole);
        warn_about_devices(&warnings, set, whole);
        warn_about_boot_disk(&warnings, set, whole);
        warn_about_cpu(&warnings, set->cpu);
    }
    append_warning(&warnings, NULL);
    return warnings.items;
}
