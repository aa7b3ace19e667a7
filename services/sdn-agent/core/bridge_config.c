/* Parses bridge settings, guest ports and leases, and generates nftables and dnsmasq texts; see plan.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/plan.h"
#include "core/zones/network.h"
#include "pure/base/array.h"
#include "pure/base/big_endian.h"

static uint32_t ipv4_number(const struct atl_cidr *address)
{
    return (uint32_t)atl_big_endian_get(atl_cidr_bytes(address), 4);
}

static uint32_t mask_of(const struct atl_cidr *address)
{
    return address->prefix == 0 ? 0 : UINT32_MAX << (32 - address->prefix);
}

static const char *format_ipv4(uint32_t address, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%u.%u.%u.%u", address >> 24, address >> 16 & 255, address >> 8 & 255,
                            address & 255);
}

const struct atl_cidr *sdn_first_ipv4(const struct sdn_bridge_config *bridge_config)
{
    for (size_t i = 0; i < bridge_config->address_count; i++) {
        if (bridge_config->addresses[i].family == ATL_IPV4)
            return &bridge_config->addresses[i];
    }
    return NULL;
}

static void warn_about_option(struct sdn_bridge_configs *bridge_configs, const struct sdn_option *option,
                              const char *reason)
{
    if (option == NULL || option->invalid)
        return;
    bridge_configs->warnings.file = option->file;
    atl_warnings_add(&bridge_configs->warnings, option->line, option->value, "%s %s", option->key, reason);
}

static void read_address(const struct sdn_option *option, const char *netmask,
                         struct sdn_bridge_config *bridge_config, struct sdn_bridge_configs *bridge_configs)
{
    struct atl_cidr address;
    if (sdn_address_parse(option->value, netmask, &address, NULL) != ATL_OK) {
        warn_about_option(bridge_configs, option, "is not used, because its netmask is invalid");
        return;
    }
    if (bridge_config->may_create && netmask == NULL && strchr(option->value, '/') == NULL)
        warn_about_option(bridge_configs, option,
                          "has no prefix length such as /24, so its network has no addresses for guests");
    if (bridge_config->address_count < SDN_ADDRESSES_MAX)
        bridge_config->addresses[bridge_config->address_count++] = address;
    else if (bridge_config->may_create)
        warn_about_option(bridge_configs, option,
                          atl_arena_format(bridge_configs->warnings.arena,
                                           "is not used: Atoll sets at most %d on a bridge",
                                           SDN_ADDRESSES_MAX));
}

static void read_addresses(const struct sdn_iface *iface, struct sdn_bridge_config *bridge_config,
                           struct sdn_bridge_configs *bridge_configs)
{
    for (size_t i = 0; i < iface->stanza_count; i++) {
        const struct sdn_stanza *stanza = &iface->stanzas[i];
        for (size_t k = 0; k < stanza->option_count; k++) {
            if (strcmp(stanza->options[k].key, "address") == 0)
                read_address(&stanza->options[k], sdn_stanza_get(stanza, "netmask"), bridge_config,
                             bridge_configs);
        }
    }
}

static bool range_ok(const struct sdn_bridge_config *bridge_config, const struct atl_cidr *own)
{
    uint32_t net = ipv4_number(own) & mask_of(own);
    uint32_t last = net | ~mask_of(own);
    uint32_t from = ipv4_number(&bridge_config->dhcp_first);
    uint32_t to = ipv4_number(&bridge_config->dhcp_last);
    bool holds_own = from <= ipv4_number(own) && ipv4_number(own) <= to;
    return from <= to && from > net && to < last && !holds_own;
}

static void read_dhcp(const struct sdn_iface *iface, struct atl_arena *arena,
                      struct sdn_bridge_config *bridge_config, struct sdn_bridge_configs *bridge_configs)
{
    const char *range = sdn_iface_get(iface, "atoll-dhcp-range");
    const char *lease = sdn_iface_get(iface, "atoll-dhcp-lease");
    const struct atl_cidr *own = sdn_first_ipv4(bridge_config);
    if (range == NULL)
        return;
    size_t length = strcspn(range, " -");
    const char *first = atl_arena_strndup(arena, range, length);
    const char *last = range + length + strspn(range + length, " -");
    bool good = own != NULL && strpbrk(last, " \t,/") == NULL && strchr(first, '/') == NULL &&
                sdn_address_parse(first, NULL, &bridge_config->dhcp_first, NULL) == ATL_OK &&
                sdn_address_parse(last, NULL, &bridge_config->dhcp_last, NULL) == ATL_OK &&
                bridge_config->dhcp_first.family == ATL_IPV4 && bridge_config->dhcp_last.family == ATL_IPV4 &&
                range_ok(bridge_config, own);
    if (!good) {
        warn_about_option(
            bridge_configs, sdn_iface_option(iface, "atoll-dhcp-range"),
            "must be two addresses of the bridge's network, first and last; the range must exclude the "
            "bridge's address");
        return;
    }
    char *end = NULL;
    unsigned long seconds = lease != NULL ? strtoul(lease, &end, 10) : 3600;
    if (lease != NULL && (*end != '\0' || seconds < 120 || seconds > 365UL * 86400)) {
        warn_about_option(bridge_configs, sdn_iface_option(iface, "atoll-dhcp-lease"),
                          "must be 120 to 31536000 seconds");
        seconds = 3600;
    }
    bridge_config->dhcp = true;
    bridge_config->lease_seconds = (uint32_t)seconds;
}

static void read_bridge_config(const struct sdn_iface *iface, const char *ports, struct atl_arena *arena,
                               struct sdn_bridge_configs *bridge_configs)
{
    struct sdn_bridge_config *bridge_config = &bridge_configs->items[bridge_configs->count];
    const struct sdn_option *mtu = sdn_iface_option(iface, "mtu");
    const char *nat = sdn_iface_get(iface, "atoll-nat");
    const char *aware = sdn_iface_get(iface, "bridge-vlan-aware");
    *bridge_config = (struct sdn_bridge_config){.is_vlan_aware = aware != NULL && sdn_word_is_yes(aware)};
    (void)atl_copy(bridge_config->name, sizeof bridge_config->name, iface->name);
    const bool has_ports = ports[0] != '\0' && strcmp(ports, "none") != 0;
    bridge_config->may_create = iface->autostart && !has_ports;
    read_addresses(iface, bridge_config, bridge_configs);
    bridge_config->is_private =
        !has_ports && bridge_config->address_count > 0 && sdn_iface_get(iface, "gateway") == NULL;
    unsigned long bytes = mtu != NULL && !mtu->invalid ? strtoul(mtu->value, NULL, 10) : 0;
    if (mtu != NULL && (bytes < 576 || bytes > 65535))
        warn_about_option(bridge_configs, mtu, "must be 576 to 65535");
    else
        bridge_config->mtu = (uint32_t)bytes;
    bridge_config->nat = nat != NULL && sdn_word_is_yes(nat);
    if (bridge_config->nat && sdn_first_ipv4(bridge_config) == NULL) {
        warn_about_option(bridge_configs, sdn_iface_option(iface, "atoll-nat"),
                          "needs an IPv4 address of the bridge");
        bridge_config->nat = false;
    }
    read_dhcp(iface, arena, bridge_config, bridge_configs);
    bridge_configs->count++;
}

static void check_other(const struct sdn_iface *iface, struct sdn_bridge_configs *bridge_configs)
{
    static const char reason[] = "works only on a bridge, and this interface has no bridge-ports line";
    warn_about_option(bridge_configs, sdn_iface_option(iface, "atoll-nat"), reason);
    warn_about_option(bridge_configs, sdn_iface_option(iface, "atoll-dhcp-range"), reason);
    bridge_configs->warnings.file = iface->file;
    if (!iface->described && strcmp(iface->name, "lo") != 0)
        atl_warnings_add(&bridge_configs->warnings, iface->line, iface->name,
                         "no inet or inet6 stanza describes this interface");
}

void sdn_bridge_configs_read(const struct sdn_file *file, struct atl_arena *arena,
                             struct sdn_bridge_configs *ret_bridge_configs)
{
    ret_bridge_configs->count = 0;
    ret_bridge_configs->warnings = file->warnings;
    for (size_t i = 0; i < file->count; i++) {
        const struct sdn_option *ports = sdn_iface_option(&file->ifaces[i], "bridge-ports");
        if (ports == NULL)
            check_other(&file->ifaces[i], ret_bridge_configs);
        else if (ret_bridge_configs->count < SDN_BRIDGE_CONFIGS_MAX)
            read_bridge_config(&file->ifaces[i], ports->value, arena, ret_bridge_configs);
        else
            warn_about_option(ret_bridge_configs, ports,
                              atl_arena_format(arena, "is not used: Atoll sets up at most %d bridges",
                                               SDN_BRIDGE_CONFIGS_MAX));
    }
}

/* --- texts --- */

const char *sdn_private_bridges(const struct sdn_bridge_configs *bridge_configs, struct atl_arena *arena)
{
    const char *list = "";
    for (size_t i = 0; i < bridge_configs->count; i++)
        if (bridge_configs->items[i].is_private)
            list = atl_arena_format(arena, "%s%s\"%s\"", list, list[0] != '\0' ? ", " : "",
                                    bridge_configs->items[i].name);
    return list;
}

const struct atl_cidr *sdn_nat_network(const struct sdn_bridge_config *bridge_config)
{
    return bridge_config->nat ? sdn_first_ipv4(bridge_config) : NULL;
}

const char *sdn_nat_text(const struct sdn_bridge_configs *bridge_configs, struct atl_arena *arena)
{
    const char *rules = "";
    for (size_t i = 0; i < bridge_configs->count; i++) {
        const struct sdn_bridge_config *bridge_config = &bridge_configs->items[i];
        const struct atl_cidr *own = sdn_nat_network(bridge_config);
        if (own == NULL)
            continue;
        const char *net = format_ipv4(ipv4_number(own) & mask_of(own), arena);
        rules = atl_arena_format(arena, "%s\t\tip saddr %s/%u oifname != \"%s\" masquerade\n", rules, net,
                                 own->prefix, bridge_config->name);
    }
    if (*rules == '\0')
        return NULL;
    for (size_t i = 0; i < bridge_configs->count; i++)
        if (bridge_configs->items[i].is_private)
            rules = atl_arena_format(arena, "\t\toifname \"%s\" accept\n%s", bridge_configs->items[i].name,
                                     rules);
    rules = atl_arena_format(arena, "\t\toifgroup %d accept\n%s", SDN_GROUP_OWN, rules);
    return atl_arena_format(arena,
                            "table ip atoll_nat {\n\tchain postrouting {\n"
                            "\t\ttype nat hook postrouting priority srcnat; policy accept;\n%s\t}\n}\n",
                            rules);
}

const char *sdn_dhcp_text(const struct sdn_bridge_config *bridge_config, int link,
                          const struct sdn_dhcp_paths *paths, struct atl_arena *arena)
{
    const struct atl_cidr *own = sdn_first_ipv4(bridge_config);
    atl_assert(own != NULL);
    return atl_arena_format(arena,
                            "# made by atoll-sdn-agent for bridge %s, link %d, version 2\n"
                            "interface=%s\n"
                            "bind-interfaces\n"
                            "except-interface=lo\n"
                            "listen-address=%s\n"
                            "pid-file=%s/dnsmasq-%s.pid\n"
                            "addn-hosts=%s/dnsmasq-%s.names\n"
                            "dhcp-leasefile=%s/dnsmasq-%s.leases\n"
                            "dhcp-range=%s,%s,%s,%u\n"
                            "dhcp-authoritative\n"
                            "dhcp-option=option:router,%s\n"
                            "no-hosts\n"
                            "domain-needed\n"
                            "bogus-priv\n",
                            bridge_config->name, link, bridge_config->name, own->text, paths->run,
                            bridge_config->name, paths->run, bridge_config->name, paths->state,
                            bridge_config->name, bridge_config->dhcp_first.text,
                            bridge_config->dhcp_last.text, format_ipv4(mask_of(own), arena),
                            bridge_config->lease_seconds, own->text);
}

/* --- leases --- */

static bool parse_lease(const char *line, struct sdn_lease *ret_lease)
{
    struct sdn_lease lease = {0};
    long long expires = 0;
    if (sscanf(line, "%18lld %17s %15s %63s", &expires, lease.mac, lease.address, lease.hostname) != 4 ||
        strlen(lease.mac) != 17 || strchr(lease.address, ':') != NULL || !atl_ip_is_valid(lease.address) ||
        expires < 0)
        return false;
    for (char *at = lease.mac; *at != '\0'; at++) {
        bool upper = *at >= 'A' && *at <= 'F';
        if (upper)
            *at = (char)(*at - 'A' + 'a');
        if (strchr("0123456789abcdef:", *at) == NULL)
            return false;
    }
    if (strcmp(lease.hostname, "*") == 0)
        lease.hostname[0] = '\0';
    for (char *at = lease.hostname; *at != '\0'; at++) {
        if ((unsigned char)*at < 0x21 || (unsigned char)*at > 0x7e)
            *at = '?'; /* the guest chooses its name, so it is untrusted */
    }
    lease.expires = expires;
    *ret_lease = lease;
    return true;
}

static int by_address(const void *a, const void *b)
{
    const struct atl_cidr left = atl_cidr_of(((const struct sdn_lease *)a)->address);
    const struct atl_cidr right = atl_cidr_of(((const struct sdn_lease *)b)->address);
    return atl_cidr_order(&left, &right);
}

void sdn_leases_read(const char *text, size_t length, int64_t now, struct atl_arena *arena,
                     struct sdn_lease **ret_leases, size_t *ret_count)
{
    struct sdn_lease *leases = NULL;
    size_t count = 0;
    size_t capacity = 0;
    const char *end = text + length;
    for (const char *at = text; at < end;) {
        const char *stop = memchr(at, '\n', (size_t)(end - at));
        size_t size = stop != NULL ? (size_t)(stop - at) : (size_t)(end - at);
        struct sdn_lease lease;
        char line[256];
        if (size < sizeof line) {
            memcpy(line, at, size);
            line[size] = '\0';
            bool alive = parse_lease(line, &lease) && (now == 0 || lease.expires == 0 || lease.expires > now);
            if (alive && count < 65536) {
                ATL_APPEND(arena, leases, count, &capacity, lease);
            }
        }
        at += size + 1;
    }
    if (count > 1)
        qsort(leases, count, sizeof *leases, by_address);
    *ret_leases = leases;
    *ret_count = count;
}
