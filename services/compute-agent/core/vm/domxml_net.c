/* Network interfaces, consoles and displays in a domain. */
#include "core/vm/domxml.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"

static uint32_t bridge_mtu(const struct compute_machine *machine, const char *name)
{
    for (size_t i = 0; i < machine->bridge_count; i++)
        if (strcmp(machine->bridges[i].name, name) == 0)
            return machine->bridges[i].mtu;
    return 0;
}

static const char *net_model(const char *model)
{
    if (model == NULL || strcmp(model, "virtio") == 0)
        return "virtio";
    if (strcmp(model, "e1000-82540em") == 0)
        return "e1000"; /* QEMU's own name for that chip */
    return model;
}

static void net_mtu(const struct compute_guest *guest, const Atoll__Qemu__V1__Net *net,
                    struct compute_xml *xml)
{
    constexpr int ETHERNET_MTU = 1500;
    if (strcmp(net_model(net->model), "virtio") != 0)
        return;
    const bool inherits = !net->has_mtu && compute_has_hardware_3(guest->config);
    uint64_t mtu = net->has_mtu && net->mtu > 0 ? (uint64_t)net->mtu : 0;
    if (mtu == 1 || inherits) /* use the MTU of the bridge */
        mtu = net->bridge != NULL ? bridge_mtu(guest->machine, net->bridge) : 0;
    if (mtu == 0 || (inherits && mtu == ETHERNET_MTU))
        return;
    compute_xml_begin(xml, "mtu");
    compute_xml_attr_uint(xml, "size", mtu);
    compute_xml_end(xml);
}

static void net_backend(const struct compute_guest *guest, const Atoll__Qemu__V1__NetSlot *slot,
                        struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Net *net = slot->value;
    char tap[16];
    compute_tap_name(guest->vmid, slot->index, tap);
    if (net->bridge != NULL) /* sdn-agent connects it */
        compute_xml_empty(xml, "target", "dev", tap, NULL);
    compute_xml_empty(xml, "mac", "address", net->macaddr, NULL);
    compute_xml_empty(xml, "model", "type", net_model(net->model), NULL);
    if (net->has_queues && net->queues > 1 && strcmp(net_model(net->model), "virtio") == 0) {
        compute_xml_begin(xml, "driver");
        compute_xml_attr_uint(xml, "queues", (uint64_t)net->queues);
        compute_xml_end(xml);
    }
}

void compute_net_xml(const struct compute_guest *guest, const Atoll__Qemu__V1__NetSlot *slot, uint32_t boot,
                     struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Net *net = slot->value;
    char alias[20];
    (void)snprintf(alias, sizeof alias, "ua-net%u", (unsigned int)(slot->index % 100));
    compute_xml_begin(xml, "interface");
    compute_xml_attr(xml, "type", net->bridge != NULL ? "ethernet" : "user");
    net_backend(guest, slot, xml);
    net_mtu(guest, net, xml);
    if (net->has_link_down && net->link_down)
        compute_xml_empty(xml, "link", "state", "down", NULL);
    if (boot > 0) {
        compute_xml_begin(xml, "boot");
        compute_xml_attr_uint(xml, "order", boot);
        compute_xml_end(xml);
    } else {
        compute_xml_empty(xml, "rom", "enabled", "no",
                          NULL); /* without an option ROM, the firmware boots faster */
    }
    compute_xml_empty(xml, "alias", "name", alias, NULL);
    compute_xml_pci_address(guest->config, COMPUTE_PCI_NET, slot->index, xml);
    compute_xml_end(xml);
}

static int net_order(const void *a, const void *b)
{
    const Atoll__Qemu__V1__NetSlot *const *left = a;
    const Atoll__Qemu__V1__NetSlot *const *right = b;
    return ATL_COMPARE((*left)->index, (*right)->index);
}

void compute_xml_nets(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    const char *names[COMPUTE_BOOT_MAX];
    size_t boot_count = compute_boot_order(config, guest->arena, names);
    size_t count = 0;
    Atoll__Qemu__V1__NetSlot **nets =
        atl_arena_array(guest->arena, Atoll__Qemu__V1__NetSlot *, config->n_net + 1);
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL)
            nets[count++] = config->net[i];
    qsort(nets, count, sizeof *nets, net_order);
    for (size_t i = 0; i < count; i++) {
        char name[16];
        uint32_t boot = 0;
        (void)snprintf(name, sizeof name, "net%" PRIu32, nets[i]->index);
        for (size_t k = 0; k < boot_count; k++)
            if (strcmp(names[k], name) == 0)
                boot = (uint32_t)k + 1;
        compute_net_xml(guest, nets[i], boot, xml);
    }
}

enum atl_code compute_set_net_mtus(Atoll__Qemu__V1__Config *config, const char *list, struct atl_error *err)
{
    static const char field[] = "nets-host-mtu";
    for (const char *at = strstr(list, "net"); at != NULL; at = strstr(at + 1, "net")) {
        char *end = NULL;
        unsigned long index = strtoul(at + 3, &end, 10);
        unsigned long mtu = *end == '=' ? strtoul(end + 1, NULL, 10) : 0;
        Atoll__Qemu__V1__Net *net = NULL;
        for (size_t i = 0; i < config->n_net; i++)
            net = config->net[i]->index == index ? config->net[i]->value : net;
        if (net == NULL || strcmp(net_model(net->model), "virtio") != 0)
            return atl_fail(err, ATL_E_INVALID, field, "%s: net%lu is not a virtio interface", field, index);
        if (mtu != 0 && (mtu < 576 || mtu > 65520))
            return atl_fail(err, ATL_E_INVALID, field, "%s: an MTU must be 0 or between 576 and 65520",
                            field);
        net->has_mtu = mtu != 0 || compute_has_hardware_3(config); /* or it would get that of the bridge */
        net->mtu = (int64_t)mtu;
    }
    return ATL_OK;
}

/* --- consoles ---------------------------------------------------------------------------------------------
 */

bool compute_agent_uses_isa(const Atoll__Qemu__V1__Config *config)
{
    const Atoll__Qemu__V1__AgentOptions *agent = config->agent;
    return agent != NULL && agent->enabled && agent->type != NULL && strcmp(agent->type, "isa") == 0;
}

uint32_t compute_free_serial_port(const Atoll__Qemu__V1__Config *config)
{
    uint32_t used = 0;
    uint32_t port = 0;
    for (size_t i = 0; i < config->n_serial; i++)
        used |= 1U << config->serial[i]->index % COMPUTE_SERIAL_PORTS;
    while ((used >> port & 1) != 0)
        port++;
    return port;
}

static void write_serial(uint32_t port, const char *path, bool socket, struct compute_xml *xml)
{
    compute_xml_begin(xml, "serial");
    compute_xml_attr(xml, "type", socket ? "unix" : "dev");
    compute_xml_begin(xml, "source");
    compute_xml_attr(xml, "mode", socket ? "bind" : NULL);
    compute_xml_attr(xml, "path", path);
    compute_xml_end(xml);
    compute_xml_begin(xml, "target");
    compute_xml_attr_uint(xml, "port", port);
    compute_xml_end(xml);
    compute_xml_end(xml);
}

static void serial_port(const struct compute_guest *guest, uint32_t port, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    const char *folder = guest->machine->run_dir;
    if (compute_agent_uses_isa(config) && port == compute_free_serial_port(config))
        write_serial(port, atl_arena_format(guest->arena, "%s/" COMPUTE_AGENT_SOCKET, folder), true, xml);
    for (size_t i = 0; i < config->n_serial; i++) {
        const char *path = config->serial[i]->value;
        bool socket = path == NULL || strcmp(path, "socket") == 0;
        if (config->serial[i]->index != port)
            continue;
        if (socket)
            path = atl_arena_format(guest->arena, "%s/serial%" PRIu32 ".sock", folder, port);
        write_serial(port, path, socket, xml);
    }
}

static const struct {
    const char *type;
    const char *model;
    unsigned int heads;
} video_models[] = {
    {"std", "vga", 0},       {"cirrus", "cirrus", 0},    {"qxl", "qxl", 1},
    {"qxl2", "qxl", 2},      {"qxl3", "qxl", 3},         {"qxl4", "qxl", 4},
    {"virtio", "virtio", 0}, {"virtio-gl", "virtio", 0}, {"vmware", "vmvga", 0},
};

/* libvirt wants a power of two. QXL keeps its frame buffer in `ram`, which must be at least twice as large.
 */
static void video_memory(int64_t desired_mib, bool qxl, struct compute_xml *xml)
{
    constexpr int MAX_MIB = 512;
    constexpr int QXL_RAM_DEFAULT_MIB = 64;
    uint64_t mib = 1;
    while ((int64_t)mib < desired_mib && mib < MAX_MIB)
        mib *= 2;
    if (qxl && 2 * mib > QXL_RAM_DEFAULT_MIB)
        compute_xml_attr_uint(xml, "ram", 2 * mib * 1024);
    compute_xml_attr_uint(xml, qxl ? "vgamem" : "vram", mib * 1024);
}

uint32_t compute_display_cards(const Atoll__Qemu__V1__Config *config)
{
    if (!compute_has_hardware_3(config) || !compute_is_windows(config) || !compute_has_spice(config))
        return 1;
    const char last = config->vga->type[strlen("qxl")];
    return last >= '2' && last <= '4' ? (uint32_t)(last - '0') : 1;
}

/* Linux drives all monitors with one card, and uses those that the client shows. */
static unsigned int qxl_heads(const Atoll__Qemu__V1__Config *config, unsigned int monitors)
{
    if (!compute_has_hardware_3(config) || atl_text_is(config->ostype, "solaris"))
        return monitors;
    return compute_is_windows(config) ? 1 : 4;
}

static void write_video(const Atoll__Qemu__V1__Config *config, uint32_t card, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Vga *vga = config->vga;
    const char *type = compute_is_arm(config) ? "virtio" : "std";
    if (vga != NULL && vga->type != NULL)
        type = vga->type;
    const char *model = "none"; /* also for serialN, where the display is the serial port */
    unsigned int heads = 0;
    for (size_t i = 0; i < ATL_COUNT(video_models); i++) {
        if (strcmp(video_models[i].type, type) == 0) {
            model = video_models[i].model;
            heads = video_models[i].heads;
        }
    }
    bool vram = vga != NULL && vga->has_memory && vga->memory > 0;
    compute_xml_begin(xml, "video");
    compute_xml_begin(xml, "model");
    compute_xml_attr(xml, "type", model);
    if (vram && strcmp(model, "none") != 0)
        video_memory(vga->memory, heads > 0, xml);
    if (heads > 0)
        compute_xml_attr_uint(xml, "heads", qxl_heads(config, heads));
    if (strcmp(type, "virtio-gl") == 0)
        compute_xml_empty(xml, "acceleration", "accel3d", "yes", NULL);
    compute_xml_end(xml);
    if (card > 0)
        compute_xml_pci_address(config, COMPUTE_PCI_DISPLAY, card - 1, xml);
    compute_xml_end(xml);
}

static bool has_screen(const Atoll__Qemu__V1__Config *config)
{
    const char *type = config->vga != NULL ? config->vga->type : NULL;
    return type == NULL || (strcmp(type, "none") != 0 && !atl_text_begins(type, "serial"));
}

bool compute_has_spice_controller(const Atoll__Qemu__V1__Config *config)
{
    return compute_has_hardware_3(config) && compute_has_fixed_pci(config) && has_screen(config) &&
           (compute_has_spice(config) || (config->vga != NULL && config->vga->clipboard != NULL));
}

uint32_t compute_spice_controller(const Atoll__Qemu__V1__Config *config)
{
    return config->agent != NULL && config->agent->enabled && !compute_agent_uses_isa(config) ? 1 : 0;
}

static void end_spice_channel(const Atoll__Qemu__V1__Config *config, const char *name, const char *port,
                              struct compute_xml *xml)
{
    compute_xml_empty(xml, "target", "type", "virtio", "name", name, NULL);
    if (compute_has_spice_controller(config))
        compute_xml_empty(xml, "address", "type", "virtio-serial", "controller",
                          compute_spice_controller(config) > 0 ? "1" : "0", "bus", "0", "port", port, NULL);
    compute_xml_end(xml);
}

/* The password has expired, so nobody can connect until a console session sets a new one. */
static void write_spice(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__SpiceEnhancements *extras = guest->config->spice_enhancements;
    if (!compute_has_spice(guest->config))
        return;
    compute_xml_begin(xml, "graphics");
    compute_xml_attr(xml, "type", "spice");
    compute_xml_attr(xml, "passwd", "expired");
    compute_xml_attr(xml, "passwdValidTo", "1970-01-01T00:00:01");
    compute_xml_empty(xml, "listen", "type", "socket", "socket",
                      atl_arena_format(guest->arena, "%s/spice.sock", guest->machine->run_dir), NULL);
    if (extras != NULL && extras->videostreaming != NULL)
        compute_xml_empty(xml, "streaming", "mode", extras->videostreaming, NULL);
    compute_xml_end(xml);
    if (extras == NULL || !extras->foldersharing)
        return;
    compute_xml_begin(xml, "channel");
    compute_xml_attr(xml, "type", "spiceport");
    compute_xml_empty(xml, "source", "channel", "org.spice-space.webdav.0", NULL);
    end_spice_channel(guest->config, "org.spice-space.webdav.0", "2", xml);
}

/* The guest's SPICE agent talks to the SPICE client or, with clipboard=vnc, to QEMU's VNC server. */
static void write_agent_channel(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    bool for_vnc = config->vga != NULL && config->vga->clipboard != NULL;
    if (!for_vnc && !compute_has_spice(config))
        return;
    compute_xml_begin(xml, "channel");
    compute_xml_attr(xml, "type", for_vnc ? "qemu-vdagent" : "spicevmc");
    if (for_vnc) {
        compute_xml_begin(xml, "source");
        compute_xml_empty(xml, "clipboard", "copypaste", "yes", NULL);
        compute_xml_end(xml);
    }
    end_spice_channel(config, "com.redhat.spice.0", "1", xml);
}

void compute_xml_consoles(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    for (uint32_t index = 0; index < COMPUTE_SERIAL_PORTS; index++)
        serial_port(guest, index, xml);
    if (has_screen(config)) {
        compute_xml_begin(xml, "graphics");
        compute_xml_attr(xml, "type", "vnc");
        compute_xml_attr(xml, "socket",
                         atl_arena_format(guest->arena, "%s/vnc.sock", guest->machine->run_dir));
        compute_xml_attr(xml, "keymap", config->keyboard);
        compute_xml_end(xml);
        if (config->vga != NULL && config->vga->type != NULL && strcmp(config->vga->type, "virtio-gl") == 0)
            compute_xml_empty(xml, "graphics", "type", "egl-headless", NULL);
        write_spice(guest, xml);
        write_agent_channel(config, xml);
    }
    compute_xml_usb_controllers(config, has_screen(config), xml);
    for (uint32_t card = 0; card < compute_display_cards(config); card++)
        write_video(config, card, xml);
}
