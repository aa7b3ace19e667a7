/* Network files inside a container, for ifupdown, systemd-networkd, ifcfg, NetworkManager and wicked. */
#include <stdlib.h>
#include <string.h>

#include "core/ct/setup.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/ip.h"

enum family { FAMILY_NONE, FAMILY_IFUPDOWN, FAMILY_NETWORKD, FAMILY_IFCFG, FAMILY_KEYFILE, FAMILY_WICKED };
constexpr int FAMILIES = FAMILY_WICKED + 1;
constexpr int CHOICES = 3;

static const struct {
    const char *name;
    const char *program; /* the service is installed if the guest has this file */
    const char *folder;
    uint32_t mode;
} families[FAMILIES] = {
    [FAMILY_IFUPDOWN] = {"ifupdown", "/sbin/ifup", "/etc/network", 0644},
    [FAMILY_NETWORKD] = {"networkd", "/lib/systemd/systemd-networkd", "/etc/systemd/network", 0644},
    [FAMILY_IFCFG] = {"ifcfg", "/etc/sysconfig/network-scripts/ifup-eth", "/etc/sysconfig/network-scripts",
                      0644},
    [FAMILY_KEYFILE] = {"keyfile", "/usr/sbin/NetworkManager", "/etc/NetworkManager/system-connections",
                        0600},
    [FAMILY_WICKED] = {"wicked", "/usr/sbin/wicked", "/etc/sysconfig/network", 0644},
};

static const struct system {
    const char *ostype;
    enum family usual;
    enum family choices[CHOICES]; /* in order of preference */
} systems[] = {
    {"debian", FAMILY_IFUPDOWN, {FAMILY_IFUPDOWN, FAMILY_NETWORKD}},
    {"devuan", FAMILY_IFUPDOWN, {FAMILY_IFUPDOWN}},
    {"ubuntu", FAMILY_NETWORKD, {FAMILY_IFUPDOWN, FAMILY_NETWORKD}},
    {"alpine", FAMILY_IFUPDOWN, {FAMILY_IFUPDOWN}},
    {"fedora", FAMILY_NETWORKD, {FAMILY_NETWORKD, FAMILY_KEYFILE}},
    {"centos", FAMILY_IFCFG, {FAMILY_IFCFG, FAMILY_KEYFILE, FAMILY_NETWORKD}},
    {"archlinux", FAMILY_NETWORKD, {FAMILY_NETWORKD}},
    {"opensuse", FAMILY_WICKED, {FAMILY_WICKED, FAMILY_KEYFILE, FAMILY_NETWORKD}},
};

static const char preset_path[] = "/etc/systemd/system-preset/00-atoll.preset";

static const struct system *find_system(const char *ostype)
{
    for (size_t i = 0; i < ATL_COUNT(systems); i++)
        if (strcmp(ostype, systems[i].ostype) == 0)
            return &systems[i];
    return NULL;
}

static enum family family_of(const Atoll__Lxc__V1__Setup *setup)
{
    const struct system *system = find_system(setup->ostype);
    if (system == NULL)
        return FAMILY_NONE;
    for (int i = FAMILY_IFUPDOWN; setup->network != NULL && i < FAMILIES; i++)
        if (strcmp(setup->network, families[i].name) == 0)
            return (enum family)i;
    return system->usual;
}

const char *compute_ct_setup_network(const char *ostype, bool (*exists)(const char *path))
{
    const struct system *system = find_system(ostype);
    for (size_t i = 0; system != NULL && i < CHOICES && system->choices[i] != FAMILY_NONE; i++)
        if (exists(families[system->choices[i]].program))
            return families[system->choices[i]].name;
    return NULL;
}

bool compute_ct_setup_writes_net(const char *ostype)
{
    return find_system(ostype) != NULL;
}

static bool is_static_address(const char *ip)
{
    return ip != NULL && !atl_text_is(ip, "dhcp") && !atl_text_is(ip, "auto") && !atl_text_is(ip, "manual");
}

/* True if gw is in net ("10.0.0.5/24"). Invalid addresses count as inside; the guest reports the error. */
static bool is_in_subnet(const char *net, const char *gw)
{
    struct atl_ip gateway;
    struct atl_ip_network network;
    if (strchr(net, '/') == NULL || !atl_ip_network_from_text(net, strlen(net), &network) ||
        !atl_ip_from_text(gw, strlen(gw), &gateway))
        return true;
    return atl_ip_is_v4(&gateway) != atl_ip_is_v4(&network.address) || atl_ip_network_has(&network, &gateway);
}

static bool is_dynamic_address(const char *ip)
{
    return atl_text_is(ip, "dhcp") || atl_text_is(ip, "auto");
}

/* True if the gateway needs its own route. Every link has the link-local addresses. */
static bool is_off_link(const char *ip, const char *gw)
{
    if (!is_static_address(ip) || gw == NULL || is_in_subnet(ip, gw))
        return false;
    return strchr(gw, ':') == NULL || !is_in_subnet("fe80::/64", gw);
}

static char *move_to_arena(struct atl_arena *arena, struct atl_buf *text)
{
    char *copy = atl_arena_strdup(arena, text->data ?: "");
    atl_buf_done(text);
    return copy;
}

/* --- ifupdown ----------------------------------------------------------------------------------------------
 */

/* An interfaces file, split into what Atoll writes anew and what it keeps. */
struct interfaces {
    const Atoll__Lxc__V1__Setup *setup;
    struct atl_arena *arena;
    struct atl_buf *options; /* the lines of the managed stanzas; see options_index() */
    struct atl_buf foreign;
};

/* Returns the index in setup->net, n_net for "lo", or SIZE_MAX for an interface that Atoll does not manage.
 */
static size_t find_interface(const Atoll__Lxc__V1__Setup *setup, const char *name)
{
    for (size_t i = 0; i < setup->n_net; i++)
        if (strcmp(setup->net[i]->name, name) == 0)
            return i;
    return strcmp(name, "lo") == 0 ? setup->n_net : SIZE_MAX;
}

static size_t options_index(size_t interface, bool is_v6)
{
    return 2 * interface + is_v6;
}

static const char *next_word(char **rest)
{
    *rest += strspn(*rest, " \t\r");
    const char *word = *rest;
    *rest += strcspn(*rest, " \t\r");
    if (**rest != '\0')
        *(*rest)++ = '\0';
    return word;
}

static bool is_one_of(const char *word, const char *const *words)
{
    for (; *words != NULL; words++)
        if (strcmp(word, *words) == 0)
            return true;
    return false;
}

static void keep_foreign(struct interfaces *file, const char *line)
{
    const struct atl_buf *out = &file->foreign;
    if (line[0] != '\0' || (out->length > 1 && out->data[out->length - 2] != '\n'))
        atl_buf_printf(&file->foreign, "%s\n", line);
}

/* Copies "auto eth0 br0" without the managed names. */
static void keep_foreign_names(struct interfaces *file, const char *keyword, char *rest)
{
    bool has_any = false;
    for (const char *name; *(name = next_word(&rest)) != '\0';) {
        if (find_interface(file->setup, name) != SIZE_MAX)
            continue;
        atl_buf_printf(&file->foreign, "%s %s", has_any ? "" : keyword, name);
        has_any = true;
    }
    if (has_any)
        atl_buf_char(&file->foreign, '\n');
}

static void read_interfaces(struct interfaces *file, const char *old)
{
    static const char *const heads[] = {"mapping",    "source", "source-directory", "rename", "no-auto-down",
                                        "no-scripts", NULL};
    static const char *const ours[] = {"address", "netmask", "network", "broadcast", "gateway", "", NULL};
    struct atl_buf *options = NULL; /* of the managed stanza that is open */
    char *text = atl_arena_strdup(file->arena, old);
    for (const char *line; (line = strsep(&text, "\n")) != NULL;) {
        char *rest = atl_arena_strdup(file->arena, line);
        const char *keyword = next_word(&rest);
        if (strcmp(keyword, "auto") == 0 || atl_text_begins(keyword, "allow-")) {
            options = NULL;
            keep_foreign_names(file, keyword, rest);
            continue;
        }
        if (strcmp(keyword, "iface") == 0) {
            const size_t interface = find_interface(file->setup, next_word(&rest));
            const bool is_v6 = strcmp(next_word(&rest), "inet6") == 0;
            options = interface != SIZE_MAX ? &file->options[options_index(interface, is_v6)] : NULL;
            if (options != NULL)
                continue;
        }
        if (is_one_of(keyword, heads))
            options = NULL;
        if (options == NULL || line[0] == '#')
            keep_foreign(file, line);
        else if (!is_one_of(keyword, ours))
            atl_buf_printf(options, "\t%s\n", line + strspn(line, " \t"));
    }
}

/* A gateway off the link needs its own route. */
static const char *route_lines(const char *gw, const char *name, struct atl_arena *arena)
{
    return atl_arena_format(
        arena,
        "\tpost-up ip route add %s dev %s\n\tpost-up ip route add default via %s dev %s\n"
        "\tpre-down ip route del default via %s dev %s\n\tpre-down ip route del %s dev %s\n",
        gw, name, gw, name, gw, name, gw, name);
}

/* Returns the user's options of a stanza: all except the routes of an earlier start. */
static const char *own_options(const struct interfaces *file, size_t interface, bool is_v6)
{
    static const char head[] = "\tpost-up ip route add default via ";
    const char *options = file->options[options_index(interface, is_v6)].data;
    const char *route = options != NULL ? strstr(options, head) : NULL;
    if (route == NULL || interface == file->setup->n_net)
        return options ?: "";
    const char *gw =
        atl_arena_strndup(file->arena, route + strlen(head), strcspn(route + strlen(head), " \n"));
    const char *lines = route_lines(gw, file->setup->net[interface]->name, file->arena);
    const char *found = strstr(options, lines);
    if (found == NULL)
        return options;
    return atl_arena_format(file->arena, "%.*s%s", (int)(found - options), options, found + strlen(lines));
}

/* Alpine has BusyBox's ifup or ifupdown-ng, and both know less than Debian's ifupdown. */
static bool has_small_ifup(const struct interfaces *file)
{
    return atl_text_is(file->setup->ostype, "alpine");
}

/* BusyBox takes no prefix length in `address`. */
static void ifupdown_address(struct atl_buf *out, const struct interfaces *file, const char *ip)
{
    struct atl_cidr address;
    if (!has_small_ifup(file) || !atl_cidr_from_text(ip, NULL, &address)) {
        atl_buf_printf(out, "\taddress %s\n", ip);
        return;
    }
    atl_buf_printf(out, "\taddress %.*s\n", (int)strcspn(ip, "/"), ip);
    if (address.family == ATL_IPV6) {
        atl_buf_printf(out, "\tnetmask %u\n", address.prefix);
        return;
    }
    const uint32_t mask = (uint32_t)(UINT64_MAX << (32 - address.prefix));
    atl_buf_printf(out, "\tnetmask %u.%u.%u.%u\n", mask >> 24, (mask >> 16) & 255, (mask >> 8) & 255,
                   mask & 255);
}

static void ifupdown_v4(struct atl_buf *out, const struct interfaces *file, size_t interface)
{
    const Atoll__Lxc__V1__SetupNet *net = file->setup->net[interface];
    const bool is_static = is_static_address(net->ip);
    const char *dynamic = atl_text_is(net->ip, "dhcp") ? "dhcp" : "manual";
    atl_buf_printf(out, "iface %s inet %s\n", net->name, is_static ? "static" : dynamic);
    if (is_static)
        ifupdown_address(out, file, net->ip);
    if (is_off_link(net->ip, net->gw))
        atl_buf_text(out, route_lines(net->gw, net->name, file->arena));
    else if (is_static && net->gw != NULL)
        atl_buf_printf(out, "\tgateway %s\n", net->gw);
    atl_buf_printf(out, "%s\n", own_options(file, interface, false));
}

static void ifupdown_gateway6(struct atl_buf *out, const struct interfaces *file,
                              const Atoll__Lxc__V1__SetupNet *net)
{
    const bool needs_route = is_off_link(net->ip6, net->gw6);
    if (needs_route && has_small_ifup(file)) {
        atl_buf_text(out, route_lines(net->gw6, net->name, file->arena));
        return;
    }
    /* Debian's ifupdown ignores router advertisements only if the stanza has `gateway`. */
    atl_buf_printf(out, "\tgateway %s\n", net->gw6);
    if (!needs_route)
        return;
    /* ifupdown-ng does not treat the gateway as on the link. */
    const char *lines =
        atl_arena_format(file->arena, "\tpre-up ip link set %s up\n\tpre-up ip -6 route replace %s dev %s\n",
                         net->name, net->gw6, net->name);
    atl_buf_text(out, compute_ct_setup_with_section(lines, NULL, file->arena));
}

static void ifupdown_v6(struct atl_buf *out, const struct interfaces *file, size_t interface)
{
    const Atoll__Lxc__V1__SetupNet *net = file->setup->net[interface];
    const char *options = own_options(file, interface, true);
    if (is_static_address(net->ip6)) {
        atl_buf_printf(out, "iface %s inet6 static\n", net->name);
        ifupdown_address(out, file, net->ip6);
    } else if (is_dynamic_address(net->ip6)) {
        /* BusyBox rejects a file with these methods. With `manual`, the kernel follows the router. */
        atl_buf_printf(out, "iface %s inet6 %s\n", net->name, has_small_ifup(file) ? "manual" : net->ip6);
    } else if (options[0] != '\0') {
        atl_buf_printf(out, "iface %s inet6 manual\n", net->name);
    } else {
        return;
    }
    if (is_static_address(net->ip6) && net->gw6 != NULL)
        ifupdown_gateway6(out, file, net);
    atl_buf_printf(out, "%s\n", options);
}

static const char *ifupdown_text(const Atoll__Lxc__V1__Setup *setup, const char *old, struct atl_arena *arena)
{
    struct interfaces file = {
        .setup = setup,
        .arena = arena,
        .options = atl_arena_array(arena, struct atl_buf, options_index(setup->n_net + 1, false))};
    struct atl_buf text = {0};
    read_interfaces(&file, compute_ct_setup_without_sections(old ?: "", arena));
    atl_buf_printf(&text, "auto lo\niface lo inet loopback\n%s", own_options(&file, setup->n_net, false));
    const char *options6 = own_options(&file, setup->n_net, true);
    if (!has_small_ifup(&file) || options6[0] != '\0') /* BusyBox fails, because the kernel has added ::1 */
        atl_buf_printf(&text, "iface lo inet6 loopback\n%s", options6);
    atl_buf_char(&text, '\n');
    for (size_t i = 0; i < setup->n_net; i++) {
        atl_buf_printf(&text, "auto %s\n", setup->net[i]->name);
        ifupdown_v4(&text, &file, i);
        ifupdown_v6(&text, &file, i);
    }
    atl_buf_text(&text, move_to_arena(arena, &file.foreign));
    for (size_t i = 0; i < options_index(setup->n_net + 1, false); i++)
        atl_buf_done(&file.options[i]);
    while (text.length > 1 && text.data[text.length - 2] == '\n')
        text.data[--text.length] = '\0';
    return move_to_arena(arena, &text);
}

/* --- systemd-networkd --------------------------------------------------------------------------------------
 */

static const char *networkd_text(const Atoll__Lxc__V1__SetupNet *net, struct atl_arena *arena)
{
    struct atl_buf text = {0};
    bool v4 = atl_text_is(net->ip, "dhcp");
    bool v6 = atl_text_is(net->ip6, "dhcp");
    atl_buf_printf(&text, "[Match]\nName = %s\n\n[Network]\nDescription = Interface %s, by Atoll\n",
                   net->name, net->name);
    atl_buf_printf(&text, "DHCP = %s\n", v4 && v6 ? "yes" : v4 ? "ipv4" : v6 ? "ipv6" : "no");
    atl_buf_printf(&text, "IPv6AcceptRA = %s\n", atl_text_is(net->ip6, "auto") || v6 ? "true" : "false");
    if (is_static_address(net->ip))
        atl_buf_printf(&text, "Address = %s\n", net->ip);
    if (is_static_address(net->ip6))
        atl_buf_printf(&text, "Address = %s\n", net->ip6);
    if (is_static_address(net->ip) && net->gw != NULL)
        atl_buf_printf(&text, "\n[Route]\nGateway = %s\n%s", net->gw,
                       is_in_subnet(net->ip, net->gw) ? "" : "GatewayOnLink = true\n");
    if (is_static_address(net->ip6) && net->gw6 != NULL)
        atl_buf_printf(&text, "\n[Route]\nGateway = %s\n%s", net->gw6,
                       is_in_subnet(net->ip6, net->gw6) ? "" : "GatewayOnLink = true\n");
    return move_to_arena(arena, &text);
}

/* --- ifcfg -------------------------------------------------------------------------------------------------
 */

static const char *ifcfg_text(const Atoll__Lxc__V1__SetupNet *net, struct atl_arena *arena)
{
    struct atl_buf text = {0};
    atl_buf_printf(&text, "DEVICE=%s\nONBOOT=yes\n", net->name);
    if (is_static_address(net->ip)) {
        size_t address = strcspn(net->ip, "/");
        atl_buf_printf(&text, "BOOTPROTO=none\nIPADDR=%.*s\nPREFIX=%s\n", (int)address, net->ip,
                       net->ip[address] == '/' ? net->ip + address + 1 : "32");
        if (net->gw != NULL)
            atl_buf_printf(&text, "GATEWAY=%s\n", net->gw);
    } else {
        atl_buf_printf(&text, "BOOTPROTO=%s\n", atl_text_is(net->ip, "dhcp") ? "dhcp" : "none");
    }
    if (atl_text_is(net->ip6, "auto"))
        atl_buf_text(&text, "IPV6INIT=yes\nIPV6_AUTOCONF=yes\n");
    else if (atl_text_is(net->ip6, "dhcp"))
        atl_buf_text(&text, "IPV6INIT=yes\nDHCPV6C=yes\n");
    else if (is_static_address(net->ip6))
        atl_buf_printf(&text, "IPV6INIT=yes\nIPV6ADDR=%s\n", net->ip6);
    if (is_static_address(net->ip6) && net->gw6 != NULL)
        atl_buf_printf(&text, "IPV6_DEFAULTGW=%s\n", net->gw6);
    return move_to_arena(arena, &text);
}

/* network-scripts runs a file with ADDRESS0=... as a script, so no other form of route can join it. */
static bool has_numbered_routes(const char *text)
{
    for (const char *line = text ?: ""; *line != '\0'; line = atl_text_next_line(line))
        if (atl_text_begins(line + strspn(line, " \t"), "ADDRESS"))
            return true;
    return false;
}

static const char *ifcfg_routes_text(const char *name, const char *ip, const char *gw, const char *old,
                                     struct atl_arena *arena)
{
    const char *rest = compute_ct_setup_without_sections(old, arena);
    if (!is_off_link(ip, gw) || has_numbered_routes(rest))
        return rest;
    const char *lines = atl_arena_format(arena, "%s dev %s\ndefault via %s dev %s\n", gw, name, gw, name);
    return compute_ct_setup_with_section(lines, rest, arena);
}

/* --- NetworkManager --- */

static void keyfile_address(struct atl_buf *out, const char *ip, const char *gw)
{
    if (is_static_address(ip))
        atl_buf_printf(out, "method=manual\naddress1=%s\n", ip);
    else if (is_dynamic_address(ip))
        atl_buf_text(out, "method=auto\n");
    else
        atl_buf_text(out, "method=disabled\n");
    if (is_static_address(ip) && gw != NULL)
        atl_buf_printf(out, "gateway=%s\n", gw);
}

/* NetworkManager rewrites resolv.conf, so the profile names the resolver too. */
static void keyfile_resolver(struct atl_buf *out, const Atoll__Lxc__V1__Setup *setup, bool v6)
{
    const char *key = "dns=";
    for (size_t i = 0; i < setup->n_nameserver; i++) {
        if ((strchr(setup->nameserver[i], ':') != NULL) != v6)
            continue;
        atl_buf_printf(out, "%s%s;", key, setup->nameserver[i]);
        key = "";
    }
    if (key[0] == '\0')
        atl_buf_char(out, '\n');
    if (setup->searchdomain == NULL)
        return;
    atl_buf_text(out, "dns-search=");
    for (const char *at = setup->searchdomain; *at != '\0'; at += strspn(at, " ,;")) {
        size_t length = strcspn(at, " ,;");
        atl_buf_printf(out, "%.*s;", (int)length, at);
        at += length;
    }
    atl_buf_char(out, '\n');
}

static const char *keyfile_text(const Atoll__Lxc__V1__Setup *setup, const Atoll__Lxc__V1__SetupNet *net,
                                struct atl_arena *arena)
{
    struct atl_buf text = {0};
    atl_buf_printf(&text, "[connection]\nid=%s\ntype=ethernet\ninterface-name=%s\nautoconnect-priority=100\n",
                   net->name, net->name);
    atl_buf_text(&text, "\n[ipv4]\n");
    keyfile_address(&text, net->ip, net->gw);
    if (is_static_address(net->ip) || is_dynamic_address(net->ip))
        keyfile_resolver(&text, setup, false);
    atl_buf_text(&text, "\n[ipv6]\n");
    keyfile_address(&text, net->ip6, net->gw6);
    if (is_static_address(net->ip6) || is_dynamic_address(net->ip6))
        keyfile_resolver(&text, setup, true);
    return move_to_arena(arena, &text);
}

/* --- wicked --- */

static const char *wicked_text(const Atoll__Lxc__V1__SetupNet *net, struct atl_arena *arena)
{
    struct atl_buf text = {0};
    bool v4 = atl_text_is(net->ip, "dhcp");
    bool v6 = atl_text_is(net->ip6, "dhcp");
    const char *dhcp = v4 && v6 ? "dhcp" : v4 ? "dhcp4" : "dhcp6";
    atl_buf_printf(&text, "STARTMODE=auto\nBOOTPROTO=%s\n", v4 || v6 ? dhcp : "static");
    if (is_static_address(net->ip))
        atl_buf_printf(&text, "IPADDR=%s\n", net->ip);
    if (is_static_address(net->ip6))
        atl_buf_printf(&text, "IPADDR_6=%s\n", net->ip6);
    return move_to_arena(arena, &text);
}

static void wicked_route(struct atl_buf *out, const char *name, const char *ip, const char *gw,
                         unsigned int bits)
{
    if (!is_static_address(ip) || gw == NULL)
        return;
    if (!is_in_subnet(ip, gw))
        atl_buf_printf(out, "%s/%u - - %s\n", gw, bits, name);
    atl_buf_printf(out, "default %s - %s\n", gw, name);
}

static const char *wicked_routes_text(const Atoll__Lxc__V1__SetupNet *net, struct atl_arena *arena)
{
    struct atl_buf text = {0};
    wicked_route(&text, net->name, net->ip, net->gw, 32);
    wicked_route(&text, net->name, net->ip6, net->gw6, 128);
    return move_to_arena(arena, &text);
}

/* --- file selection --- */

static const char *path_of(const Atoll__Lxc__V1__Setup *setup, const char *name, struct atl_arena *arena)
{
    enum family family = family_of(setup);
    const char *folder = families[family].folder;
    /* networkd uses the first file that matches. On Debian and Ubuntu, ours must precede those of netplan. */
    bool may_have_netplan = atl_text_is(setup->ostype, "ubuntu") || atl_text_is(setup->ostype, "debian");
    if (family == FAMILY_NETWORKD)
        return atl_arena_format(arena, "%s/%s%s.network", folder, may_have_netplan ? "00-atoll-" : "", name);
    if (family == FAMILY_KEYFILE)
        return atl_arena_format(arena, "%s/%s.nmconnection", folder, name);
    return atl_arena_format(arena, "%s/ifcfg-%s", folder, name);
}

static const char *routes_path(enum family family, bool is_v6, const char *name, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%sroute%s-%s", families[family].folder,
                            family == FAMILY_WICKED ? "if" : "", is_v6 ? "6" : "", name);
}

size_t compute_ct_setup_net_files(const Atoll__Lxc__V1__Setup *setup, struct atl_arena *arena,
                                  struct compute_ct_file *files, size_t capacity)
{
    enum family family = family_of(setup);
    struct compute_ct_file file = {.folder = families[family].folder, .mode = families[family].mode};
    size_t count = 0;
    const bool has_preset = family == FAMILY_NETWORKD || (family == FAMILY_IFUPDOWN && setup->systemd);
    if (has_preset && setup->first) /* systemd applies presets at the first boot */
        files[count++] = (struct compute_ct_file){
            .path = preset_path, .folder = "/etc/systemd/system-preset", .mode = 0644};
    if (family == FAMILY_NONE || setup->n_net == 0)
        return count;
    if (family == FAMILY_IFUPDOWN) {
        file.path = "/etc/network/interfaces";
        files[count] = file;
        return count + 1;
    }
    for (size_t i = 0; i < setup->n_net && count + 3 <= capacity; i++) {
        file.path = path_of(setup, setup->net[i]->name, arena);
        files[count++] = file;
        file.path = routes_path(family, false, setup->net[i]->name, arena);
        if (family == FAMILY_WICKED || family == FAMILY_IFCFG)
            files[count++] = file;
        file.path = routes_path(family, true, setup->net[i]->name, arena);
        if (family == FAMILY_IFCFG)
            files[count++] = file;
    }
    return count;
}

static const char *interface_text(const Atoll__Lxc__V1__Setup *setup, const Atoll__Lxc__V1__SetupNet *net,
                                  struct atl_arena *arena)
{
    enum family family = family_of(setup);
    if (family == FAMILY_NETWORKD)
        return networkd_text(net, arena);
    if (family == FAMILY_KEYFILE)
        return keyfile_text(setup, net, arena);
    return family == FAMILY_WICKED ? wicked_text(net, arena) : ifcfg_text(net, arena);
}

const char *compute_ct_setup_net_text(const Atoll__Lxc__V1__Setup *setup, const char *path, const char *old,
                                      struct atl_arena *arena)
{
    enum family family = family_of(setup);
    if (strcmp(path, preset_path) ==
        0) /* without an interface, networkd would delay all that waits for the network */
        return family == FAMILY_NETWORKD ? "enable systemd-networkd.service\n"
                                         : "disable systemd-networkd*\n";
    if (family == FAMILY_IFUPDOWN)
        return ifupdown_text(setup, old, arena);
    for (size_t i = 0; family != FAMILY_NONE && i < setup->n_net; i++) {
        const Atoll__Lxc__V1__SetupNet *net = setup->net[i];
        if (strcmp(path, path_of(setup, net->name, arena)) == 0)
            return interface_text(setup, net, arena);
        if (strcmp(path, routes_path(family, true, net->name, arena)) == 0)
            return ifcfg_routes_text(net->name, net->ip6, net->gw6, old, arena);
        if (strcmp(path, routes_path(family, false, net->name, arena)) == 0)
            return family == FAMILY_WICKED ? wicked_routes_text(net, arena)
                                           : ifcfg_routes_text(net->name, net->ip, net->gw, old, arena);
    }
    return NULL;
}
