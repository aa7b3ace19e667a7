/* The devices of a domain that come from the host: PCI, USB, shared folders and parallel ports. */
#include "core/vm/domxml.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "pure/formats/lines.h"

const char *compute_machine_device(const struct compute_machine *machine, const char *name)
{
    for (size_t i = 0; i < machine->device_count; i++)
        if (strcmp(machine->devices[i].name, name) == 0)
            return machine->devices[i].source;
    return NULL;
}

static const char *slot_name(const struct compute_guest *guest, const char *prefix, uint32_t index)
{
    return atl_arena_format(guest->arena, "%s%" PRIu32, prefix, index);
}

static void write_boot_order(const struct compute_guest *guest, const char *name, struct compute_xml *xml)
{
    const char *names[COMPUTE_BOOT_MAX];
    size_t count = compute_boot_order(guest->config, guest->arena, names);
    for (size_t i = 0; i < count; i++)
        if (strcmp(names[i], name) == 0)
            compute_xml_empty(xml, "boot", "order", atl_arena_format(guest->arena, "%zu", i + 1), NULL);
}

/* --- PCI --- */

const char *compute_mdev_uuid(uint32_t vmid, uint32_t index, struct atl_arena *arena)
{
    return atl_arena_format(arena, "a7011000-%04" PRIu32 "-4000-8001-%012" PRIu32, index, vmid);
}

static void pci_address(const struct compute_guest *guest, char *address, struct compute_xml *xml)
{
    static const char *const parts[] = {"domain", "bus", "slot", "function"};
    compute_xml_begin(xml, "address");
    for (size_t i = 0; i < ATL_COUNT(parts); i++) {
        const char *part = atl_text_item(&address, ":.");
        compute_xml_attr(xml, parts[i], atl_arena_format(guest->arena, "0x%s", part ?: "0"));
    }
    compute_xml_end(xml);
}

/* The ROM, the boot order and the overrides apply to the first function. */
static void pci_function(const struct compute_guest *guest, const Atoll__Qemu__V1__HostpciSlot *slot,
                         char *address, unsigned int number, bool has_more, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Hostpci *pci = slot->value;
    const char *name = slot_name(guest, "hostpci", slot->index);
    bool hides_rom = pci->has_rombar && !pci->rombar;
    compute_xml_begin(xml, "hostdev");
    compute_xml_attr(xml, "mode", "subsystem");
    compute_xml_attr(xml, "type", pci->mdev != NULL ? "mdev" : "pci");
    compute_xml_attr(xml, "managed", "no"); /* or each stop would give the device back to the node */
    compute_xml_attr(xml, "model", pci->mdev != NULL ? "vfio-pci" : NULL);
    if (pci->mdev == NULL)
        compute_xml_empty(xml, "driver", "name", "vfio", NULL);
    compute_xml_begin(xml, "source");
    if (pci->mdev != NULL)
        compute_xml_empty(xml, "address", "uuid", compute_mdev_uuid(guest->vmid, slot->index, guest->arena),
                          NULL);
    else
        pci_address(guest, address, xml);
    compute_xml_end(xml);
    if (number == 0)
        write_boot_order(guest, name, xml);
    if (number == 0 && pci->mdev == NULL && (hides_rom || pci->romfile != NULL))
        compute_xml_empty(
            xml, "rom", "bar", hides_rom ? "off" : "on", "file",
            pci->romfile != NULL ? atl_arena_format(guest->arena, "/usr/share/kvm/%s", pci->romfile) : NULL,
            NULL);
    compute_xml_empty(xml, "alias", "name",
                      number == 0 ? atl_arena_format(guest->arena, "ua-%s", name)
                                  : atl_arena_format(guest->arena, "ua-%s-%u", name, number),
                      NULL);
    compute_xml_hostpci_address(guest->config, slot, number, has_more, xml);
    compute_xml_end(xml);
}

static void pci_device(const struct compute_guest *guest, const Atoll__Qemu__V1__HostpciSlot *slot,
                       struct compute_xml *xml)
{
    const char *source = compute_machine_device(guest->machine, slot_name(guest, "hostpci", slot->index));
    if (source == NULL || slot->value == NULL)
        return;
    char *at = atl_arena_strdup(guest->arena, source);
    unsigned int number = 0;
    for (char *address = NULL; (address = atl_text_item(&at, ",")) != NULL;)
        pci_function(guest, slot, address, number++, strchr(source, ',') != NULL, xml);
}

/* --- USB --- */

bool compute_usb_is_spice(const Atoll__Qemu__V1__Usb *usb)
{
    return usb != NULL && usb->host != NULL && strcasecmp(usb->host, "spice") == 0;
}

void compute_usb_xml(const struct compute_guest *guest, const char *name, struct compute_xml *xml)
{
    const char *source = compute_machine_device(guest->machine, name);
    const char *slash = source != NULL ? strchr(source, '/') : NULL;
    if (slash == NULL)
        return;
    compute_xml_begin(xml, "hostdev");
    compute_xml_attr(xml, "mode", "subsystem");
    compute_xml_attr(xml, "type", "usb");
    compute_xml_begin(xml, "source");
    compute_xml_empty(xml, "address", "bus",
                      atl_arena_strndup(guest->arena, source, (size_t)(slash - source)), "device", slash + 1,
                      NULL);
    compute_xml_end(xml);
    write_boot_order(guest, name, xml);
    compute_xml_empty(xml, "alias", "name", atl_arena_format(guest->arena, "ua-%s", name), NULL);
    compute_xml_usb_address(guest->config, name, xml);
    compute_xml_end(xml);
}

static void usb_device(const struct compute_guest *guest, const Atoll__Qemu__V1__UsbSlot *slot,
                       struct compute_xml *xml)
{
    const char *name = slot_name(guest, "usb", slot->index);
    if (!compute_usb_is_spice(slot->value)) {
        compute_usb_xml(guest, name, xml);
    } else if (compute_has_spice(guest->config)) {
        compute_xml_begin(xml, "redirdev");
        compute_xml_attr(xml, "bus", "usb");
        compute_xml_attr(xml, "type", "spicevmc");
        compute_xml_empty(xml, "alias", "name", atl_arena_format(guest->arena, "ua-%s", name), NULL);
        compute_xml_usb_address(guest->config, name, xml);
        compute_xml_end(xml);
    }
}

/* --- folders and ports --- */

static void shared_folder(const struct compute_guest *guest, const Atoll__Qemu__V1__VirtiofsSlot *slot,
                          struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Virtiofs *share = slot->value;
    const char *path = compute_machine_device(guest->machine, slot_name(guest, "virtiofs", slot->index));
    if (share == NULL || path == NULL)
        return;
    const char *cache = share->cache ?: "auto";
    compute_xml_begin(xml, "filesystem");
    compute_xml_attr(xml, "type", "mount");
    compute_xml_attr(xml, "accessmode", "passthrough");
    compute_xml_empty(xml, "driver", "type", "virtiofs", NULL);
    compute_xml_begin(xml, "binary");
    compute_xml_attr(xml, "xattr", share->expose_xattr || share->expose_acl ? "on" : "off");
    if (strcmp(cache, "always") == 0 || strcmp(cache, "never") == 0)
        compute_xml_empty(xml, "cache", "mode", strcmp(cache, "never") == 0 ? "none" : cache, NULL);
    compute_xml_end(xml);
    compute_xml_empty(xml, "source", "dir", path, NULL);
    compute_xml_empty(xml, "target", "dir", share->dirid, NULL);
    compute_xml_pci_address(guest->config, COMPUTE_PCI_FOLDER, slot->index, xml);
    compute_xml_end(xml);
}

void compute_xml_host_devices(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    for (size_t i = 0; i < config->n_hostpci; i++)
        pci_device(guest, config->hostpci[i], xml);
    for (size_t i = 0; i < config->n_usb; i++)
        usb_device(guest, config->usb[i], xml);
    for (size_t i = 0; i < config->n_virtiofs; i++)
        shared_folder(guest, config->virtiofs[i], xml);
    for (size_t i = 0; i < config->n_parallel; i++) {
        compute_xml_begin(xml, "parallel");
        compute_xml_attr(xml, "type", "dev");
        compute_xml_empty(xml, "source", "path", config->parallel[i]->value, NULL);
        compute_xml_empty(xml, "target", "port", slot_name(guest, "", config->parallel[i]->index), NULL);
        compute_xml_end(xml);
    }
}

/* --- properties of QEMU's devices that libvirt has no element for --- */

struct property {
    const char *name;
    const char *type;
    const char *value; /* NULL: not set */
};

/* Returns whether the device has a property. Only counts if xml is NULL. */
static bool override_device(const char *alias, const struct property *properties, size_t count,
                            struct compute_xml *xml)
{
    bool any = false;
    for (size_t i = 0; i < count; i++)
        any = any || properties[i].value != NULL;
    if (!any || xml == NULL)
        return any;
    compute_xml_begin(xml, "qemu:device");
    compute_xml_attr(xml, "alias", alias);
    compute_xml_begin(xml, "qemu:frontend");
    for (size_t i = 0; i < count; i++)
        if (properties[i].value != NULL)
            compute_xml_empty(xml, "qemu:property", "name", properties[i].name, "type", properties[i].type,
                              "value", properties[i].value, NULL);
    compute_xml_end(xml);
    compute_xml_end(xml);
    return true;
}

static const char *to_decimal(const char *hex, struct atl_arena *arena)
{
    return hex != NULL ? atl_arena_format(arena, "%lu", strtoul(hex, NULL, 16)) : NULL;
}

static bool override_devices(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    bool any = false;
    for (size_t i = 0; i < config->n_hostpci; i++) {
        const Atoll__Qemu__V1__Hostpci *pci = config->hostpci[i]->value;
        if (pci == NULL)
            continue;
        const struct property properties[] = {
            {"x-pci-vendor-id", "unsigned", to_decimal(pci->vendor_id, guest->arena)},
            {"x-pci-device-id", "unsigned", to_decimal(pci->device_id, guest->arena)},
            {"x-pci-sub-vendor-id", "unsigned", to_decimal(pci->sub_vendor_id, guest->arena)},
            {"x-pci-sub-device-id", "unsigned", to_decimal(pci->sub_device_id, guest->arena)},
            {"x-vga", "bool", pci->x_vga && !compute_uses_ovmf(config) ? "true" : NULL},
            {"x-igd-opregion", "bool", pci->legacy_igd ? "true" : NULL},
        };
        const char *alias = slot_name(guest, "ua-hostpci", config->hostpci[i]->index);
        any = override_device(alias, properties, ATL_COUNT(properties), xml) || any;
    }
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = config->net[i]->value;
        const struct property tunnel = {"host_tunnel", "bool",
                                        net != NULL && net->host_tunnel ? "true" : NULL};
        any = override_device(slot_name(guest, "ua-net", config->net[i]->index), &tunnel, 1, xml) || any;
    }
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(config, guest->arena, &count);
    for (size_t i = 0; i < count; i++) {
        if (drives[i].drive->model == NULL || drives[i].bus > COMPUTE_SATA)
            continue;
        const struct property model = {"model", "string",
                                       compute_url_decode(drives[i].drive->model, guest->arena)};
        any = override_device(atl_arena_format(guest->arena, "ua-%s", drives[i].name), &model, 1, xml) || any;
    }
    return any;
}

bool compute_needs_overrides(const struct compute_guest *guest)
{
    return override_devices(guest, NULL);
}

void compute_xml_overrides(const struct compute_guest *guest, struct compute_xml *xml)
{
    if (!compute_needs_overrides(guest))
        return;
    compute_xml_begin(xml, "qemu:override");
    (void)override_devices(guest, xml);
    compute_xml_end(xml);
}
