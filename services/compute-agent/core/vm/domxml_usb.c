/* The USB controllers and the input devices of a domain. */
#include "core/vm/domxml.h"

#include <stdlib.h>
#include <string.h>

#include "core/vm/config.h"
#include "pure/base/text.h"

constexpr int NEC_PORTS_DEFAULT = 4;

bool compute_has_old_usb(const Atoll__Qemu__V1__Config *config)
{
    const uint32_t release = atl_hardware_release(config->machine != NULL ? config->machine->type : NULL);
    if (!compute_has_hardware_3(config))
        return false;
    return !compute_list_has("l26,win8,win10,win11", config->ostype ?: "other") ||
           (release != 0 && release < ATL_QEMU_RELEASE(7, 1));
}

bool compute_domain_takes_usb(const struct atl_xml *domain, const Atoll__Qemu__V1__Config *config,
                              const Atoll__Qemu__V1__Usb *usb)
{
    const char *old_model = usb->usb3 ? "nec-xhci" : "ich9-ehci1";
    return atl_xml_find_by(domain, "controller", "model",
                           compute_has_old_usb(config) ? old_model : "qemu-xhci") != NULL;
}

void compute_xml_usb_address(const Atoll__Qemu__V1__Config *config, const char *name, struct compute_xml *xml)
{
    const unsigned long index = strtoul(name + strlen("usb"), NULL, 10);
    for (size_t i = 0; compute_has_old_usb(config) && i < config->n_usb; i++)
        if (config->usb[i]->index == index && config->usb[i]->value != NULL && config->usb[i]->value->usb3)
            compute_xml_empty(xml, "address", "type", "usb", "bus", "2", NULL);
}

static void begin_usb_controller(const char *bus, const char *model, struct compute_xml *xml)
{
    compute_xml_begin(xml, "controller");
    compute_xml_attr(xml, "type", "usb");
    compute_xml_attr(xml, "index", bus);
    compute_xml_attr(xml, "model", model);
}

static void end_on_root_bus(const char *slot, const char *function, struct compute_xml *xml)
{
    compute_xml_empty(xml, "address", "type", "pci", "bus", "0", "slot", slot, "function", function,
                      "multifunction", strcmp(function, "0") == 0 ? "on" : NULL, NULL);
    compute_xml_end(xml);
}

static void write_piix3(struct compute_xml *xml)
{
    begin_usb_controller("1", "piix3-uhci", xml);
    end_on_root_bus("0x01", "2", xml);
}

static void write_ehci(const char *bus, struct compute_xml *xml)
{
    static const struct {
        const char *model, *first_port, *function;
    } companions[] = {{"ich9-uhci1", "0", "0"}, {"ich9-uhci2", "2", "1"}, {"ich9-uhci3", "4", "2"}};
    begin_usb_controller(bus, "ich9-ehci1", xml);
    end_on_root_bus("0x1d", "7", xml);
    for (size_t i = 0; i < ATL_COUNT(companions); i++) {
        begin_usb_controller(bus, companions[i].model, xml);
        compute_xml_empty(xml, "master", "startport", companions[i].first_port, NULL);
        end_on_root_bus("0x1d", companions[i].function, xml);
    }
}

/* bus NULL: the first free port. */
static void write_tablet(const char *bus, struct compute_xml *xml)
{
    compute_xml_begin(xml, "input");
    compute_xml_attr(xml, "type", "tablet");
    compute_xml_attr(xml, "bus", "usb");
    if (bus != NULL)
        compute_xml_empty(xml, "address", "type", "usb", "bus", bus, "port", "1", NULL);
    compute_xml_end(xml);
}

/* Bus 0 is the EHCI, bus 1 the UHCI of i440fx, and bus 2 the controller for usb3=1. */
static void write_old_usb(const Atoll__Qemu__V1__Config *config, bool has_tablet, struct compute_xml *xml)
{
    size_t fast_count = 0;
    for (size_t i = 0; i < config->n_usb; i++)
        fast_count += config->usb[i]->value != NULL && config->usb[i]->value->usb3;
    if (has_tablet)
        write_tablet(compute_is_q35(config) ? "0" : "1", xml);
    write_ehci("0", xml);
    if (!compute_is_q35(config))
        write_piix3(xml);
    if (fast_count == 0 && !compute_args_need_bus(config, "xhci"))
        return;
    begin_usb_controller("2", "nec-xhci", xml);
    compute_xml_attr(xml, "ports", fast_count > NEC_PORTS_DEFAULT ? "15" : NULL);
    compute_xml_pci_address(config, COMPUTE_PCI_XHCI, 0, xml);
    compute_xml_end(xml);
}

static void write_first_controller(const Atoll__Qemu__V1__Config *config, bool has_xhci, bool is_used,
                                   struct compute_xml *xml)
{
    const char *model = has_xhci ? "qemu-xhci" : "piix3-uhci";
    begin_usb_controller("0", is_used ? model : "none", xml);
    compute_xml_attr(xml, "ports", config->n_usb > 0 ? "15" : NULL);
    if (is_used && has_xhci)
        compute_xml_pci_address(config, COMPUTE_PCI_XHCI, 0, xml);
    compute_xml_end(xml);
}

void compute_xml_usb_controllers(const Atoll__Qemu__V1__Config *config, bool has_screen,
                                 struct compute_xml *xml)
{
    const bool tablet = (!config->has_tablet || config->tablet) && has_screen;
    const bool keyboard = compute_is_arm(config) && has_screen; /* the machine has no PS/2 ports */
    const bool has_xhci = compute_has_pcie(config) || config->n_usb > 0;
    /* Older guests have no driver for xHCI. A tablet that is off can be plugged in. */
    const bool moves_tablet =
        has_screen && has_xhci && compute_has_pve_hardware(config) && !compute_is_arm(config);
    const bool has_chipset =
        moves_tablet || (compute_is_q35(config) && compute_args_need_bus(config, "ehci"));
    if (has_xhci && compute_has_old_usb(config)) {
        write_old_usb(config, tablet, xml);
        return;
    }
    if (tablet)
        write_tablet(moves_tablet ? "1" : NULL, xml);
    if (keyboard)
        compute_xml_empty(xml, "input", "type", "keyboard", "bus", "usb", NULL);
    write_first_controller(config, has_xhci, tablet || keyboard || has_chipset || config->n_usb > 0, xml);
    if (has_chipset && compute_is_q35(config))
        write_ehci("1", xml);
    else if (has_chipset)
        write_piix3(xml);
}
