/* Inspects a running domain: finds its devices, and checks whether a change would affect it. */
#include "core/vm/domxml.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/guest/ports.h"
#include "core/vm/disk_source.h"
#include "pure/base/text.h"

constexpr int NETS_MAX = 32;

static void describe_port(const Atoll__Network__V1__PortsRequest *ports, struct atl_buf *out)
{
    const Atoll__Network__V1__Nic *nic = ports->n_nic > 0 ? ports->nic[0] : NULL;
    if (nic != NULL)
        atl_buf_printf(out, "%s %" PRIu32 " %s %.9g %" PRIu32 " %d %d %d\n", nic->bridge, nic->tag,
                       nic->trunks ?: "", nic->rate, nic->mtu > 1 ? nic->mtu : 0, nic->link_down,
                       nic->firewall, nic->has_firewall);
}

/* A plain search is enough: libvirt escapes '<' in all text that comes from users. */
static const char *find_alias(const char *xml, const char *name)
{
    char alias[64];
    (void)snprintf(alias, sizeof alias, "<alias name='ua-%.20s'", name);
    return strstr(xml, alias);
}

bool compute_domain_has_usb(const char *xml, const char *name, const char *address)
{
    const char *alias = find_alias(xml, name);
    const char *begin = alias;
    const char *slash = strchr(address, '/');
    while (begin != NULL && begin > xml && !atl_text_begins(begin, "<hostdev "))
        begin--;
    if (begin == NULL || slash == NULL)
        return false;
    ATL_FREE_AT_EXIT char *source =
        atl_format("<address bus='%.*s' device='%s'/>", (int)(slash - address), address, slash + 1);
    return memmem(begin, (size_t)(alias - begin), source, strlen(source)) != NULL;
}

static bool is_block_device(const char *domain, const char *name)
{
    const char *at = domain != NULL ? find_alias(domain, name) : NULL;
    while (at != NULL && at > domain && !atl_text_begins(at, "<disk "))
        at--;
    return at != NULL && atl_text_begins(at, "<disk type='block'");
}

/* Returns a medium that gives a disk without `aio` the one that its node has chosen, or else `threads`. */
static enum compute_disk_medium find_chosen_medium(const Atoll__Qemu__V1__Config *now, const char *domain,
                                                   const char *name, struct atl_arena *arena)
{
    const Atoll__Qemu__V1__Drive *drive = compute_drive_find(now, name);
    const char *aio = domain != NULL && drive != NULL && drive->aio == NULL
                          ? compute_domain_driver_value(domain, name, "io", arena)
                          : NULL;
    if (atl_text_is(aio, "io_uring"))
        return COMPUTE_SPARSE_FILE;
    return atl_text_is(aio, "native") ? COMPUTE_SLOW_DEVICE : COMPUTE_NETWORK_DISK;
}

/* The domain on an imagined node where every setting has an effect, and the defaults are those of the running
 * VM. */
static void build_reference_xml(const Atoll__Qemu__V1__Config *config, const Atoll__Qemu__V1__Config *now,
                                const char *domain, struct compute_xml *xml)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_machine machine = {.accel = "kvm",
                                      .emulator = "",
                                      .run_dir = "",
                                      .ovmf_code = "",
                                      .ovmf_vars = "",
                                      .qemu = {.io_uring_is_safe = true}};
    const struct compute_drive *drives = compute_drives(config, &arena, &machine.volume_count);
    struct compute_volume *volumes = atl_arena_array(&arena, struct compute_volume, machine.volume_count + 1);
    struct compute_bridge *bridges = atl_arena_array(&arena, struct compute_bridge, config->n_net + 1);
    for (size_t i = 0; i < machine.volume_count; i++) {
        const Atoll__Qemu__V1__Drive *drive = drives[i].drive;
        bool format_counts = drive->format != NULL && !compute_drive_has_volume(drive);
        volumes[i] =
            (struct compute_volume){.path = drive->file,
                                    .format = format_counts ? drive->format : "raw",
                                    .block = is_block_device(domain, drives[i].name),
                                    .medium = find_chosen_medium(now, domain, drives[i].name, &arena)};
        (void)atl_copy(volumes[i].name, sizeof volumes[i].name, drives[i].name);
    }
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL && config->net[i]->value->bridge != NULL)
            bridges[machine.bridge_count++] = (struct compute_bridge){config->net[i]->value->bridge, 1};
    machine.volumes = volumes;
    machine.bridges = bridges;
    compute_domain_xml(&(const struct compute_guest){.config = config, .machine = &machine, .arena = &arena},
                       xml);
    for (uint32_t index = 0; index < NETS_MAX; index++) /* the domain does not have the settings of ports */
        describe_port(compute_vm_ports(config, 0, atl_arena_format(&arena, "net%" PRIu32, index), &arena),
                      &xml->out);
    atl_buf_printf(&xml->out, "%d\n", config->freeze);        /* an argument of the start */
    atl_buf_printf(&xml->out, "%d\n", config->has_allow_ksm); /* its default depends on the VM's pool */
}

bool compute_domain_same(const Atoll__Qemu__V1__Config *left, const Atoll__Qemu__V1__Config *right,
                         const char *domain)
{
    COMPUTE_XML_AT_EXIT struct compute_xml one = {0};
    COMPUTE_XML_AT_EXIT struct compute_xml other = {0};
    build_reference_xml(left, left, domain, &one);
    build_reference_xml(right, left, domain, &other);
    return strcmp(one.out.data, other.out.data) == 0;
}

bool compute_domain_has(const char *xml, const char *name)
{
    return find_alias(xml, name) != NULL;
}

uint32_t compute_domain_boot(const char *xml, const char *name)
{
    static const char boot[] = "<boot order='";
    /* libvirt prints the boot order of a device before its alias. */
    for (const char *at = find_alias(xml, name); at != NULL && at > xml; at--) {
        if (atl_text_begins(at, boot))
            return (uint32_t)strtoul(at + strlen(boot), NULL, 10);
        if (atl_text_begins(at, "<disk ") || atl_text_begins(at, "<interface "))
            break;
    }
    return 0;
}

uint32_t compute_domain_iothreads(const char *xml)
{
    const char *at = strstr(xml, "<iothreads>");
    return at != NULL ? (uint32_t)strtoul(at + strlen("<iothreads>"), NULL, 10) : 0;
}

uint32_t compute_domain_free_iothread(const char *xml)
{
    char attribute[32];
    for (uint32_t id = 1;; id++) {
        (void)snprintf(attribute, sizeof attribute, " iothread='%" PRIu32 "'", id);
        if (strstr(xml, attribute) == NULL)
            return id;
    }
}

/* libvirt prints a controller of another model for a gap in the numbers. */
static const char *find_controller(const char *xml, uint32_t index)
{
    char element[80];
    (void)snprintf(element, sizeof element, "<controller type='scsi' index='%" PRIu32 "' model='virtio-scsi'",
                   index);
    return strstr(xml, element);
}

bool compute_domain_has_controller(const char *xml, uint32_t index)
{
    return find_controller(xml, index) != NULL;
}

/* Returns the value of an attribute between `begin` and `end`, or 0. */
static uint64_t number_in(const char *begin, const char *end, const char *attribute)
{
    const char *at = strstr(begin, attribute);
    return at != NULL && at < end ? strtoull(at + strlen(attribute), NULL, 10) : 0;
}

bool compute_domain_controller_fits(const char *xml, uint32_t index, bool has_iothread, uint64_t queues)
{
    const char *begin = find_controller(xml, index);
    const char *end = begin != NULL ? strstr(begin, "</controller>") : NULL;
    return end != NULL && (number_in(begin, end, " iothread='") > 0) == has_iothread &&
           number_in(begin, end, " queues='") == queues;
}

uint64_t compute_domain_memory_mib(const char *xml)
{
    static const char element[] = "<memory unit='KiB'>";
    const char *at = strstr(xml, element);
    return at != NULL ? strtoull(at + strlen(element), NULL, 10) >> 10 : 0;
}

uint64_t compute_domain_top_dimm(const char *xml)
{
    static const char alias[] = "<alias name='ua-dimm";
    uint64_t top = 0;
    for (const char *at = strstr(xml, alias); at != NULL; at = strstr(at + 1, alias)) {
        uint64_t start = strtoull(at + strlen(alias), NULL, 10);
        top = start > top ? start : top;
    }
    return top;
}

uint64_t compute_domain_vcpus(const char *xml)
{
    static const char attribute[] = " current='";
    const char *at = strstr(xml, "<vcpu ");
    const char *end = at != NULL ? strchr(at, '>') : NULL;
    if (end == NULL)
        return 0;
    const char *current = strstr(at, attribute);
    return strtoull(current != NULL && current < end ? current + strlen(attribute) : end + 1, NULL, 10);
}

char *compute_domain_net_mtus(const char *xml, struct atl_arena *arena)
{
    static const char alias[] = "<alias name='ua-net";
    static const char size[] = "<mtu size='";
    char *list = NULL;
    for (const char *at = strstr(xml, "<interface "); at != NULL; at = strstr(at + 1, "<interface ")) {
        const char *end = strstr(at, "</interface>");
        const char *element = atl_arena_strndup(arena, at, end != NULL ? (size_t)(end - at) : 0);
        const char *name = strstr(element, alias);
        const char *mtu = strstr(element, size);
        if (name != NULL && strstr(element, "<model type='virtio'") != NULL)
            list = atl_arena_format(arena, "%s%snet%lu=%lu", list ?: "", list != NULL ? "," : "",
                                    strtoul(name + strlen(alias), NULL, 10),
                                    mtu != NULL ? strtoul(mtu + strlen(size), NULL, 10) : 0);
    }
    return list;
}

/* Returns the text without the first part that reaches from `opening` to the end of `closing`. */
static const char *remove_part(const char *text, const char *opening, const char *closing,
                               struct atl_arena *arena)
{
    const char *begin = strstr(text, opening);
    const char *end = begin != NULL ? strstr(begin, closing) : NULL;
    if (end == NULL)
        return text;
    return atl_arena_format(arena, "%.*s%s", (int)(begin - text), text, end + strlen(closing));
}

const char *compute_domain_net(const char *xml, const char *name, struct atl_arena *arena)
{
    static const char closing[] = "</interface>";
    const char *begin = find_alias(xml, name);
    const char *end = begin != NULL ? strstr(begin, closing) : NULL;
    if (end == NULL)
        return NULL;
    while (begin > xml && !atl_text_begins(begin, "<interface "))
        begin--;
    return atl_arena_strndup(arena, begin, (size_t)(end - begin) + strlen(closing));
}

const char *compute_net_with_link(const char *element, bool is_up, struct atl_arena *arena)
{
    const char *rest = remove_part(element, "<link ", "/>", arena);
    const char *end = strstr(rest, "</interface>");
    atl_assert(end != NULL);
    return atl_arena_format(arena, "%.*s<link state='%s'/>%s", (int)(end - rest), rest, is_up ? "up" : "down",
                            end);
}

uint64_t compute_net_guest_mtu(const char *element)
{
    const bool is_virtio = strstr(element, "<model type='virtio'") != NULL;
    return is_virtio ? number_in(element, element + strlen(element), "<mtu size='") : 0;
}

const char *compute_domain_without_bridges(const char *xml, struct atl_arena *arena)
{
    static const char opening[] = "<interface type='bridge'";
    for (;;) {
        const char *begin = strstr(xml, opening);
        const char *end = begin != NULL ? strstr(begin, "</interface>") : NULL;
        if (end == NULL)
            return xml;
        const char *inside = begin + strlen(opening);
        inside =
            remove_part(atl_arena_strndup(arena, inside, (size_t)(end - inside)), "<source ", "/>", arena);
        inside = remove_part(inside, "<bandwidth>", "</bandwidth>", arena);
        xml = atl_arena_format(arena, "%.*s<interface type='ethernet'%s%s", (int)(begin - xml), xml, inside,
                               end);
    }
}

/* Text of users cannot contain the pattern, because libvirt escapes each '<' in it. */
const char *compute_domain_agent_socket(const char *xml, struct atl_arena *arena)
{
    static const char head[] = "<source mode='bind' path='";
    static const char tail[] = "/" COMPUTE_AGENT_SOCKET;
    for (const char *at = strstr(xml, head); at != NULL; at = strstr(at, head)) {
        at += strlen(head);
        size_t length = strcspn(at, "'");
        if (length > strlen(tail) && atl_text_begins(at + length - strlen(tail), tail))
            return atl_arena_strndup(arena, at, length);
    }
    return NULL;
}

const char *compute_domain_move_firmware(const char *xml, const char *path, struct atl_arena *arena)
{
    const char *name = path != NULL ? strrchr(path, '/') : NULL;
    const char *element = strstr(xml, "<loader ");
    const char *tag_end = element != NULL ? strchr(element, '>') : NULL;
    const char *end = tag_end != NULL ? strstr(tag_end, "</loader>") : NULL;
    if (name == NULL || end == NULL)
        return xml;
    size_t length = strlen(name);
    if ((size_t)(end - tag_end) <= length || strncmp(end - length, name, length) != 0)
        return xml;
    COMPUTE_XML_AT_EXIT struct compute_xml escaped = {0};
    compute_xml_element(&escaped, "loader", path);
    const char *text = escaped.out.data + strlen("<loader>");
    return atl_arena_format(arena, "%.*s%.*s%s", (int)(tag_end + 1 - xml), xml, (int)strcspn(text, "<"), text,
                            end);
}

const char *compute_domain_missing_package(const char *xml, const char *capabilities, bool has_virtiofsd)
{
    if (strstr(xml, "<graphics type='spice'") != NULL && capabilities != NULL &&
        (strstr(capabilities, "<value>spice</value>") == NULL ||
         strstr(capabilities, "<value>qxl</value>") == NULL))
        return "vga=qxl needs the Debian package qemu-system-modules-spice on this node";
    if (strstr(xml, "<driver type='virtiofs'") != NULL && !has_virtiofsd)
        return "virtiofs needs the Debian package virtiofsd on this node";
    return NULL;
}
