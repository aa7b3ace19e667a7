/* Finds the devices and sizes of a domain; see domain.h. */
#include "core/vm/domain.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/vm/domxml.h"
#include "pure/base/text.h"

/* --- devices --- */

struct atl_xml *compute_domain_device(const struct atl_xml *domain, const char *name)
{
    ATL_XML_EACH (alias, domain, "alias")
        if (atl_text_is(atl_text_after(atl_xml_attribute(alias, "name"), "ua-"), name))
            return alias->parent;
    return NULL;
}

bool compute_domain_has(const struct atl_xml *domain, const char *name)
{
    return compute_domain_device(domain, name) != NULL;
}

uint32_t compute_domain_boot(const struct atl_xml *domain, const char *name)
{
    return (uint32_t)atl_xml_number(atl_xml_child(compute_domain_device(domain, name), "boot"), "order");
}

bool compute_domain_has_usb(const struct atl_xml *domain, const char *name, const char *address)
{
    const struct atl_xml *found =
        atl_xml_child(atl_xml_child(compute_domain_device(domain, name), "source"), "address");
    ATL_FREE_AT_EXIT char *present =
        atl_format("%s/%s", atl_xml_attribute(found, "bus"), atl_xml_attribute(found, "device"));
    return found != NULL && strcmp(present, address) == 0;
}

const struct atl_xml *compute_domain_controller(const struct atl_xml *domain, const char *type,
                                                uint32_t index)
{
    ATL_XML_EACH (controller, domain, "controller")
        if (atl_xml_has(controller, "type", type) && atl_xml_number(controller, "index") == index)
            return controller;
    return NULL;
}

bool compute_domain_names_path(const struct atl_xml *top, const char *path)
{
    ATL_XML_EACH (element, top, NULL)
        for (const struct atl_xml_attribute *attribute = element->attributes; attribute != NULL;
             attribute = attribute->next)
            if (atl_text_is(path, attribute->value))
                return true;
    return false;
}

const char *compute_domain_agent_socket(const struct atl_xml *domain)
{
    ATL_XML_EACH (source, domain, "source")
        if (atl_xml_has(source, "mode", "bind") &&
            atl_text_ends(atl_xml_attribute(source, "path"), "/" COMPUTE_AGENT_SOCKET))
            return atl_xml_attribute(source, "path");
    return NULL;
}

/* --- I/O threads and SCSI controllers --- */

static uint64_t child_number(const struct atl_xml *element, const char *name)
{
    const struct atl_xml *child = atl_xml_child(element, name);
    return child != NULL ? strtoull(child->text, NULL, 10) : 0;
}

uint32_t compute_domain_iothreads(const struct atl_xml *domain)
{
    return (uint32_t)child_number(domain, "iothreads");
}

uint32_t compute_domain_free_iothread(const struct atl_xml *domain)
{
    for (uint32_t id = 1;; id++) {
        char text[16];
        (void)snprintf(text, sizeof text, "%" PRIu32, id);
        if (atl_xml_find_by(domain, NULL, "iothread", text) == NULL)
            return id;
    }
}

/* libvirt describes a controller of another model for a gap in the numbers. */
bool compute_domain_has_controller(const struct atl_xml *domain, uint32_t index)
{
    return atl_xml_has(compute_domain_controller(domain, "scsi", index), "model", "virtio-scsi");
}

bool compute_domain_controller_fits(const struct atl_xml *domain, uint32_t index, bool has_iothread,
                                    uint64_t queues)
{
    const struct atl_xml *driver = atl_xml_child(compute_domain_controller(domain, "scsi", index), "driver");
    return compute_domain_has_controller(domain, index) &&
           (atl_xml_number(driver, "iothread") > 0) == has_iothread &&
           atl_xml_number(driver, "queues") == queues;
}

/* --- memory and processors --- */

/* libvirt always answers in KiB. */
uint64_t compute_domain_memory_mib(const struct atl_xml *domain)
{
    return child_number(domain, "memory") >> 10;
}

uint64_t compute_domain_top_dimm(const struct atl_xml *domain)
{
    uint64_t top = 0;
    ATL_XML_EACH (alias, domain, "alias") {
        const uint64_t start =
            strtoull(atl_text_after(atl_xml_attribute(alias, "name"), "ua-dimm") ?: "", NULL, 10);
        top = start > top ? start : top;
    }
    return top;
}

uint64_t compute_domain_vcpus(const struct atl_xml *domain)
{
    return atl_xml_number(atl_xml_child(domain, "vcpu"), "current") ?: child_number(domain, "vcpu");
}

/* --- interfaces --- */

static bool is_virtio(const struct atl_xml *interface)
{
    return atl_xml_has(atl_xml_child(interface, "model"), "type", "virtio");
}

uint64_t compute_net_guest_mtu(const struct atl_xml *interface)
{
    return is_virtio(interface) ? atl_xml_number(atl_xml_child(interface, "mtu"), "size") : 0;
}

char *compute_domain_net_mtus(const struct atl_xml *domain, struct atl_arena *arena)
{
    char *list = NULL;
    ATL_XML_EACH (interface, domain, "interface") {
        const char *name =
            atl_text_after(atl_xml_attribute(atl_xml_child(interface, "alias"), "name"), "ua-");
        if (name != NULL && is_virtio(interface))
            list = atl_arena_format(arena, "%s%s%s=%" PRIu64, list ?: "", list != NULL ? "," : "", name,
                                    compute_net_guest_mtu(interface));
    }
    return list;
}

bool compute_net_is_up(const struct atl_xml *interface)
{
    return !atl_xml_has(atl_xml_child(interface, "link"), "state", "down");
}

const char *compute_net_set_link(struct atl_xml *interface, bool is_up, struct atl_arena *arena)
{
    atl_xml_set(atl_xml_child(interface, "link") ?: atl_xml_add(interface, "link", arena), "state",
                is_up ? "up" : "down", arena);
    return atl_xml_write(interface, arena);
}

/* --- a domain from another node --- */

void compute_domain_drop_bridges(struct atl_xml *domain, struct atl_arena *arena)
{
    ATL_XML_EACH (interface, domain, "interface") {
        if (!atl_xml_has(interface, "type", "bridge"))
            continue;
        atl_xml_set(interface, "type", "ethernet", arena);
        atl_xml_remove(atl_xml_child(interface, "source"));
        atl_xml_remove(atl_xml_child(interface, "bandwidth"));
    }
}

void compute_domain_move_firmware(struct atl_xml *domain, const char *path)
{
    const char *name = path != NULL ? strrchr(path, '/') : NULL;
    struct atl_xml *loader = atl_xml_child(atl_xml_child(domain, "os"), "loader");
    if (name != NULL && loader != NULL && atl_text_ends(loader->text, name))
        loader->text = path;
}

static bool has_value(const struct atl_xml *capabilities, const char *text)
{
    ATL_XML_EACH (value, capabilities, "value")
        if (strcmp(value->text, text) == 0)
            return true;
    return false;
}

const char *compute_domain_missing_package(const struct atl_xml *domain, const struct atl_xml *capabilities,
                                           bool has_virtiofsd)
{
    if (atl_xml_find_by(domain, "graphics", "type", "spice") != NULL && capabilities != NULL &&
        !(has_value(capabilities, "spice") && has_value(capabilities, "qxl")))
        return "vga=qxl needs the Debian package qemu-system-modules-spice on this node";
    if (atl_xml_find_by(domain, "driver", "type", "virtiofs") != NULL && !has_virtiofsd)
        return "virtiofs needs the Debian package virtiofsd on this node";
    return NULL;
}
