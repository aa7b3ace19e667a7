/* Methods that list the PCI and USB devices of the node. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/hardware/v1/hardware.msg.h"
#include "core/hardware/names.h"
#include "core/vm/config.h"
#include "io/fs.h"
#include "pure/formats/lines.h"
#include "vm/hardware/hardware.h"
#include "vm/hardware/host.h"

constexpr int PCI_IDS_MAX = 8 << 20;

/* --- PCI --- */

/* Returns the digits of "0x8086". */
static const char *hex_digits(const char *id)
{
    return id != NULL && strlen(id) > 2 ? id + 2 : "";
}

static void add_pci_details(Atoll__Hardware__V1__PciDevice *device, const char *database,
                            struct atl_arena *arena)
{
    device->subsystem_vendor = compute_host_read(COMPUTE_PCI_DEVICES, device->id, "subsystem_vendor", arena);
    device->subsystem_device = compute_host_read(COMPUTE_PCI_DEVICES, device->id, "subsystem_device", arena);
    device->vendor_name = compute_pci_name(database, hex_digits(device->vendor), NULL, arena);
    device->device_name =
        compute_pci_name(database, hex_digits(device->vendor), hex_digits(device->device), arena);
    device->subsystem_vendor_name =
        compute_pci_name(database, hex_digits(device->subsystem_vendor), NULL, arena);
}

static Atoll__Hardware__V1__PciDevice *read_pci(const char *address, struct atl_arena *arena)
{
    auto device = pb_hardware_pci_device_new(arena);
    pb_hardware_pci_device_set_id(device, address);
    device->pci_class = compute_host_read(COMPUTE_PCI_DEVICES, address, "class", arena);
    device->vendor = compute_host_read(COMPUTE_PCI_DEVICES, address, "vendor", arena);
    device->device = compute_host_read(COMPUTE_PCI_DEVICES, address, "device", arena);
    device->iommugroup = compute_host_iommu_group(address);
    device->has_mdev = device->mdev =
        access(atl_arena_format(arena, COMPUTE_PCI_DEVICES "/%s/mdev_supported_types", address), F_OK) == 0;
    return device->pci_class != NULL && device->vendor != NULL && device->device != NULL ? device : NULL;
}

void compute_hardware_pci(struct compute_hardware *, struct atl_request *request,
                          const Atoll__Hardware__V1__PciRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    const char *hidden = atl_text_lower(atl_arena_strdup(arena, in->pci_class_blacklist ?: "05;06;0b"));
    bool verbose = !in->has_verbose || in->verbose;
    auto reply = pb_hardware_pci_reply();
    ATL_BUF_AT_EXIT struct atl_buf database = {0};
    size_t capacity = 0;
    if (verbose) /* without the package pci.ids the devices have no names */
        (void)atl_fs_read("/usr/share/misc/pci.ids", PCI_IDS_MAX, NULL, &database, NULL);
    for (const char **address = compute_host_list(COMPUTE_PCI_DEVICES, arena); *address != NULL; address++) {
        Atoll__Hardware__V1__PciDevice *device = read_pci(*address, arena);
        if (device == NULL ||
            compute_list_has(hidden, atl_arena_format(arena, "%.2s", hex_digits(device->pci_class))))
            continue;
        if (verbose)
            add_pci_details(device, database.data ?: "", arena);
        pb_hardware_pci_reply_add_entry(&reply, arena, &capacity, device);
    }
    (void)atl_request_reply(request, &reply.base);
}

/* Adds the types of one device. The devices of a mapping add up. */
static void add_mdev_types(Atoll__Hardware__V1__MdevReply *reply, const char *addresses,
                           struct atl_arena *arena)
{
    const char *folder = atl_arena_format(arena, COMPUTE_PCI_DEVICES "/%s/mdev_supported_types",
                                          compute_host_pci_first(addresses, arena));
    for (const char **name = compute_host_list(folder, arena); *name != NULL; name++) {
        size_t at = 0;
        while (at < reply->n_entry && strcmp(reply->entry[at]->type, *name) != 0)
            at++;
        if (at == reply->n_entry) {
            auto type = pb_hardware_mdev_type_new(arena);
            const char *description = compute_host_read(folder, *name, "description", arena);
            pb_hardware_mdev_type_set_type(type, *name);
            pb_hardware_mdev_type_set_description(type, description ?: "");
            type->name = compute_host_read(folder, *name, "name", arena);
            pb_hardware_mdev_reply_add_entry(reply, arena, NULL, type);
        }
        reply->entry[at]->available += compute_host_number(folder, *name, "available_instances");
    }
}

enum atl_code compute_hardware_mdev(struct compute_hardware *hardware, struct atl_request *request,
                                    const Atoll__Hardware__V1__PciDeviceRequest *in, struct atl_error *err)
{
    const char *device = in->device;
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_hardware_mdev_reply();
    const char *found = NULL;
    if (strchr(device, ':') == NULL) {
        const struct compute_catalog catalog = compute_catalog_load(hardware->compute, COMPUTE_PCI, arena);
        const struct compute_catalog_entry *entry = compute_catalog_find(&catalog, device, err);
        size_t count = 0;
        const struct compute_place *places =
            entry != NULL ? compute_catalog_places(&catalog, entry, hardware->compute->options.node, &count)
                          : NULL;
        for (size_t i = 0; i < count; i++)
            add_mdev_types(&reply, places[i].path, arena);
    } else if (compute_host_find_pci(device, arena, &found, err) == ATL_OK) {
        add_mdev_types(&reply, found, arena);
    }
    if (err->code == ATL_OK)
        (void)atl_request_reply(request, &reply.base);
    else
        return err->code;
    return ATL_OK;
}

/* --- USB --- */

/* name: "usb1" for a root hub, or "1-2.3". Returns NULL for an interface. */
static Atoll__Hardware__V1__UsbDevice *read_usb(const char *name, struct atl_arena *arena)
{
    auto device = pb_hardware_usb_device_new(arena);
    const char *class_code = compute_host_read(COMPUTE_USB_DEVICES, name, "bDeviceClass", arena);
    const char *ports = strchr(name, '-');
    device->vendid = compute_host_read(COMPUTE_USB_DEVICES, name, "idVendor", arena);
    device->prodid = compute_host_read(COMPUTE_USB_DEVICES, name, "idProduct", arena);
    device->speed = compute_host_read(COMPUTE_USB_DEVICES, name, "speed", arena);
    if (class_code == NULL || device->vendid == NULL || device->prodid == NULL || device->speed == NULL)
        return NULL;
    device->usb_class = strtol(class_code, NULL, 16);
    device->busnum = compute_host_number(COMPUTE_USB_DEVICES, name, "busnum");
    device->devnum = compute_host_number(COMPUTE_USB_DEVICES, name, "devnum");
    device->manufacturer = compute_host_read(COMPUTE_USB_DEVICES, name, "manufacturer", arena);
    device->product = compute_host_read(COMPUTE_USB_DEVICES, name, "product", arena);
    device->serial = compute_host_read(COMPUTE_USB_DEVICES, name, "serial", arena);
    pb_hardware_usb_device_set_usbpath(device, ports != NULL ? ports + 1 : NULL);
    for (; ports != NULL; ports = strchr(ports + 1, '.')) {
        device->level++;
        device->port = strtol(ports + 1, NULL, 10) - 1;
    }
    return device;
}

void compute_hardware_usb(struct compute_hardware *, struct atl_request *request,
                          const Atoll__Hardware__V1__NodeRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_hardware_usb_reply();
    size_t capacity = 0;
    for (const char **name = compute_host_list(COMPUTE_USB_DEVICES, arena); *name != NULL; name++) {
        Atoll__Hardware__V1__UsbDevice *device = read_usb(*name, arena);
        if (device != NULL)
            pb_hardware_usb_reply_add_entry(&reply, arena, &capacity, device);
    }
    (void)atl_request_reply(request, &reply.base);
}
