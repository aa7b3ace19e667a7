/*
 * The PCI buses of a domain, and the addresses of `pci-layout: fixed`. They are those that a guest has under
 * Proxmox VE, so its interfaces keep their names and Windows finds its devices.
 */
#include "core/vm/domxml.h"

#include <string.h>

#include "pure/base/text.h"

constexpr int SPARE_PORTS = 6;
constexpr int PORTS_MAX = 200;
/* The conventional buses. MAIN is the root bus of i440fx, and a bridge on q35. */
enum bus { MAIN, NETS, DISKS, SINGLE, SPARE };
/* Controllers of q35: the root, four root ports, the bridge to conventional PCI, then the buses above. */
constexpr int Q35_PORTS = 4;
constexpr int Q35_BRIDGE = 5;
constexpr int Q35_MAIN = 6;
constexpr int LSI_DRIVES_ON_MAIN = 14;
constexpr int FUNCTIONS = 8;
constexpr int HOST_DEVICES = 16;
constexpr int FIRST_PORT_SLOT = 0x10;

/* The devices of a kind from `first` on take the slots from `slot` on. The last row that fits applies. */
static const struct range {
    enum compute_pci_kind kind;
    uint32_t first;
    enum bus bus;
    uint32_t slot;
} ranges[] = {
    {COMPUTE_PCI_BALLOON, 0, MAIN, 0x03},  {COMPUTE_PCI_WATCHDOG, 0, MAIN, 0x04},
    {COMPUTE_PCI_SCSI, 0, MAIN, 0x05},     {COMPUTE_PCI_SCSI, 2, SPARE, 0x01},
    {COMPUTE_PCI_SINGLE, 0, SINGLE, 0x01}, {COMPUTE_PCI_SATA, 0, MAIN, 0x07},
    {COMPUTE_PCI_CHANNELS, 0, MAIN, 0x08}, {COMPUTE_PCI_VIRTIO, 0, MAIN, 0x0a},
    {COMPUTE_PCI_VIRTIO, 6, DISKS, 0x01},  {COMPUTE_PCI_HOST, 0, MAIN, 0x10},
    {COMPUTE_PCI_HOST, 2, MAIN, 0x1b},     {COMPUTE_PCI_HOST, 4, DISKS, 0x0d},
    {COMPUTE_PCI_NET, 0, MAIN, 0x12},      {COMPUTE_PCI_NET, 6, NETS, 0x01},
    {COMPUTE_PCI_XHCI, 0, NETS, 0x1b},     {COMPUTE_PCI_RNG, 0, NETS, 0x1d},
    {COMPUTE_PCI_SHMEM, 0, DISKS, 0x0b},   {COMPUTE_PCI_SOUND, 0, DISKS, 0x0c},
    {COMPUTE_PCI_FOLDER, 0, SPARE, 0x04},  {COMPUTE_PCI_SPICE, 0, MAIN, 0x09},
    {COMPUTE_PCI_DISPLAY, 0, MAIN, 0x18},
};

struct address {
    uint32_t controller;
    uint32_t slot;
    uint32_t function;
    bool is_multifunction;
};

bool compute_has_fixed_pci(const Atoll__Qemu__V1__Config *config)
{
    return config->pci_layout != NULL && strcmp(config->pci_layout, "fixed") == 0 && !compute_is_arm(config);
}

static bool needs_spare_bus(const Atoll__Qemu__V1__Config *config)
{
    const bool is_lsi = config->scsihw == NULL || atl_text_begins(config->scsihw, "lsi");
    for (size_t i = 0; is_lsi && i < config->n_scsi; i++)
        if (config->scsi[i]->index >= LSI_DRIVES_ON_MAIN)
            return true;
    return config->n_virtiofs > 0;
}

/* libvirt fills gaps in the numbers with controllers of its own, so there are none. */
static uint32_t controller_of(const Atoll__Qemu__V1__Config *config, enum bus bus)
{
    if (compute_is_q35(config))
        return Q35_MAIN + bus;
    return bus == SPARE && !compute_scsi_is_single(config) ? SINGLE : bus;
}

static void write_address(struct address address, struct compute_xml *xml)
{
    compute_xml_begin(xml, "address");
    compute_xml_attr(xml, "type", "pci");
    compute_xml_attr_uint(xml, "bus", address.controller);
    compute_xml_attr_uint(xml, "slot", address.slot);
    compute_xml_attr_uint(xml, "function", address.function);
    compute_xml_attr(xml, "multifunction", address.is_multifunction ? "on" : NULL);
    compute_xml_end(xml);
}

static struct address address_of(const Atoll__Qemu__V1__Config *config, enum compute_pci_kind kind,
                                 uint32_t index)
{
    struct address address = {0};
    for (const struct range *range = ranges; range < ranges + ATL_COUNT(ranges); range++)
        if (range->kind == kind && range->first <= index)
            address = (struct address){.controller = controller_of(config, range->bus),
                                       .slot = range->slot + index - range->first};
    return address;
}

void compute_xml_pci_address(const Atoll__Qemu__V1__Config *config, enum compute_pci_kind kind,
                             uint32_t index, struct compute_xml *xml)
{
    if (compute_has_fixed_pci(config))
        write_address(address_of(config, kind, index), xml);
}

const char *compute_pci_address_to_json(const Atoll__Qemu__V1__Config *config, enum compute_pci_kind kind,
                                        uint32_t index, struct atl_arena *arena)
{
    const struct address address = address_of(config, kind, index);
    return atl_arena_format(arena, "\"bus\":\"pci.%" PRIu32 "\",\"addr\":\"0x%" PRIx32 "\"",
                            address.controller, address.slot);
}

/* --- devices of the host --- */

static bool is_express(const Atoll__Qemu__V1__Config *config, const Atoll__Qemu__V1__HostpciSlot *slot)
{
    return compute_is_q35(config) && slot->value != NULL && slot->value->pcie;
}

static bool has_legacy_graphics(const Atoll__Qemu__V1__Config *config)
{
    for (size_t i = 0; i < config->n_hostpci; i++)
        if (config->hostpci[i]->value != NULL && config->hostpci[i]->value->legacy_igd)
            return !compute_is_q35(config);
    return false;
}

/* Takes hostpci4 or a later one. Since version 3, eight ports are the functions of one slot. */
static struct address port_address(const Atoll__Qemu__V1__Config *config, uint32_t index)
{
    if (!compute_has_hardware_3(config))
        return (struct address){.slot = index};
    const uint32_t function = (index - Q35_PORTS) % FUNCTIONS;
    return (struct address){.slot = FIRST_PORT_SLOT + (index - Q35_PORTS) / FUNCTIONS,
                            .function = function,
                            .is_multifunction = function == 0};
}

/* A guest looks at the other functions of a slot only if function 0 is there. */
static bool has_port(const Atoll__Qemu__V1__Config *config, uint32_t index)
{
    const struct address port = port_address(config, index);
    for (size_t i = 0; i < config->n_hostpci; i++) {
        const uint32_t used = config->hostpci[i]->index;
        if (used >= Q35_PORTS && is_express(config, config->hostpci[i]) &&
            (used == index || (port.function == 0 && port_address(config, used).slot == port.slot)))
            return true;
    }
    return false;
}

/* hostpci0 to 3 have their root ports always. The ports of the others follow the last bridge. */
static uint32_t port_of(const Atoll__Qemu__V1__Config *config, uint32_t index)
{
    if (index < Q35_PORTS)
        return 1 + index;
    uint32_t port = Q35_MAIN + SPARE + needs_spare_bus(config);
    for (uint32_t lower = Q35_PORTS; lower < index && lower < HOST_DEVICES; lower++)
        port += has_port(config, lower);
    return port;
}

void compute_xml_hostpci_address(const Atoll__Qemu__V1__Config *config,
                                 const Atoll__Qemu__V1__HostpciSlot *slot, uint32_t function, bool has_more,
                                 struct compute_xml *xml)
{
    if (!compute_has_fixed_pci(config) || function >= FUNCTIONS)
        return;
    struct address address = address_of(config, COMPUTE_PCI_HOST, slot->index);
    if (is_express(config, slot))
        address = (struct address){.controller = port_of(config, slot->index)};
    else if (slot->value->legacy_igd && has_legacy_graphics(config))
        address = (struct address){.slot = 0x02};
    address.function = function;
    address.is_multifunction = function == 0 && has_more;
    write_address(address, xml);
}

/* --- buses --- */

static void write_controller(uint32_t index, const char *model, const struct address *address,
                             struct compute_xml *xml)
{
    compute_xml_begin(xml, "controller");
    compute_xml_attr(xml, "type", "pci");
    compute_xml_attr_uint(xml, "index", index);
    compute_xml_attr(xml, "model", model);
    if (address != NULL)
        write_address(*address, xml);
    compute_xml_end(xml);
}

static void write_bridge(const Atoll__Qemu__V1__Config *config, enum bus bus, uint32_t parent, uint32_t slot,
                         struct compute_xml *xml)
{
    write_controller(controller_of(config, bus), "pci-bridge",
                     &(struct address){.controller = parent, .slot = slot}, xml);
}

static void write_i440fx_buses(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    write_controller(0, "pci-root", NULL, xml);
    write_bridge(config, NETS, MAIN, 0x1e, xml);
    if (has_legacy_graphics(config)) /* QEMU puts the ISA bridge of Intel's graphics into slot 0x1f */
        write_bridge(config, DISKS, NETS, 0x1e, xml);
    else
        write_bridge(config, DISKS, MAIN, 0x1f, xml);
    if (compute_scsi_is_single(config))
        write_bridge(config, SINGLE, MAIN, 0x05, xml);
}

static void write_q35_buses(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    write_controller(0, "pcie-root", NULL, xml);
    for (uint32_t i = 0; i < Q35_PORTS; i++)
        write_controller(1 + i, "pcie-root-port",
                         &(struct address){.slot = 0x1c, .function = i, .is_multifunction = i == 0}, xml);
    write_controller(Q35_BRIDGE, "dmi-to-pci-bridge", &(struct address){.slot = 0x1e}, xml);
    for (enum bus bus = MAIN; bus < SPARE; bus++)
        write_bridge(config, bus, Q35_BRIDGE, 1 + bus, xml);
    for (uint32_t index = Q35_PORTS; index < HOST_DEVICES; index++) {
        const struct address address = port_address(config, index);
        if (has_port(config, index))
            write_controller(port_of(config, index), "pcie-root-port", &address, xml);
    }
}

/* libvirt gives each device the next free port. */
static void write_automatic_ports(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    if (!compute_has_pcie(config))
        return;
    bool hotplug = compute_hotplug_has(config, "disk") || compute_hotplug_has(config, "network");
    /* Each configured device needs a port. Controllers, console channel, balloon etc. need five more. */
    size_t count = config->n_virtio + config->n_net + config->n_scsi + config->n_hostpci +
                   config->n_virtiofs + 5 + (hotplug ? SPARE_PORTS : 0);
    write_controller(0, "pcie-root", NULL, xml);
    for (uint32_t i = 1; i <= count && i < PORTS_MAX; i++)
        write_controller(i, "pcie-root-port", NULL, xml);
}

void compute_xml_pci_buses(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    if (!compute_has_fixed_pci(config)) {
        write_automatic_ports(config, xml);
        return;
    }
    (compute_is_q35(config) ? write_q35_buses : write_i440fx_buses)(config, xml);
    if (needs_spare_bus(config))
        write_bridge(config, SPARE, controller_of(config, NETS), 0x1c, xml);
}

/* Takes a slot of i440fx that only devices of version 3 use. */
static bool is_gap_taken(const Atoll__Qemu__V1__Config *config, uint32_t slot)
{
    if (slot == 0x1d)
        return compute_has_old_usb(config) && config->n_usb > 0;
    if (slot == 0x09)
        return compute_has_spice_controller(config);
    return slot - address_of(config, COMPUTE_PCI_DISPLAY, 0).slot + 1 < compute_display_cards(config);
}

static uint32_t find_gap(const Atoll__Qemu__V1__Config *config, uint32_t number)
{
    static const uint32_t gaps[] = {0x19, 0x18, 0x1a, 0x1d, 0x09};
    for (size_t i = 0; i < ATL_COUNT(gaps); i++)
        if (!is_gap_taken(config, gaps[i]) && number-- == 0)
            return gaps[i];
    return 0;
}

uint32_t compute_pci_free_slot(const Atoll__Qemu__V1__Config *config, uint32_t number)
{
    /* q35 has its own devices above this slot, and libvirt counts up. */
    constexpr int HIGHEST = 0x19;
    constexpr int LOWEST = 0x03;
    if (compute_has_fixed_pci(config) && !compute_is_q35(config))
        return find_gap(config, number);
    const uint32_t lowest =
        compute_has_fixed_pci(config) ? FIRST_PORT_SLOT + (compute_has_hardware_3(config) ? 2 : 0) : LOWEST;
    return number <= HIGHEST - lowest ? HIGHEST - number : 0;
}
