/* Writes the files of dnsmasq for a vnet; see dnsmasq.h. */
#include "core/addresses/dnsmasq.h"

#include <stdio.h>
#include <string.h>

#include "pure/access/acl.h"
#include "pure/base/text.h"

#define HEADER "# made by atoll-sdn-agent for vnet "
constexpr int SLAAC_PREFIX = 64;
constexpr int MAC_LENGTH = 17;

bool sdn_dnsmasq_is_of_vnet(const char *conf)
{
    return atl_text_begins(conf, HEADER);
}

static void write_ipv4(const struct sdn_subnet *subnet, size_t tag, struct atl_buf *out)
{
    struct atl_cidr ones = atl_cidr_of("255.255.255.255");
    ones.prefix = subnet->network.prefix;
    const struct atl_cidr mask = atl_cidr_first(&ones, 0);
    const struct atl_cidr name_server = atl_cidr_of(subnet->settings->dhcp_dns_server);
    atl_buf_printf(out, "dhcp-range=set:s%zu,%s,static,%s,%d\ndhcp-option=tag:s%zu,option:router,%s\n", tag,
                   subnet->network.text, mask.text, SDN_LEASE_SECONDS, tag, subnet->settings->gateway);
    if (name_server.text[0] != '\0' && name_server.family == ATL_IPV4)
        atl_buf_printf(out, "dhcp-option=tag:s%zu,option:dns-server,%s\n", tag, name_server.text);
}

static void write_ipv6(const struct sdn_subnet *subnet, size_t tag, struct atl_buf *out)
{
    const struct atl_cidr name_server = atl_cidr_of(subnet->settings->dhcp_dns_server);
    const bool is_stateless = subnet->settings->n_dhcp_range == 0 && subnet->network.prefix == SLAAC_PREFIX;
    atl_buf_printf(out, "enable-ra\ndhcp-range=set:s%zu,%s,%s,%u,%d\n", tag, subnet->network.text,
                   is_stateless ? "ra-stateless" : "static", subnet->network.prefix, SDN_LEASE_SECONDS);
    if (name_server.text[0] != '\0' && name_server.family == ATL_IPV6)
        atl_buf_printf(out, "dhcp-option=tag:s%zu,option6:dns-server,[%s]\n", tag, name_server.text);
}

const char *sdn_dnsmasq_conf(const struct sdn_dnsmasq *dnsmasq, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf ranges = {0};
    const char *vnet = dnsmasq->link->name;
    struct sdn_subnet subnet;
    bool is_needed = false;
    for (size_t at = 0; sdn_subnet_next(dnsmasq->config, vnet, &at, &subnet);) {
        if (!sdn_subnet_has_dhcp(&subnet))
            continue;
        const char *domain = sdn_subnet_domain(&subnet, arena);
        is_needed =
            is_needed || subnet.network.family == ATL_IPV6 ||
            sdn_reservations_within(dnsmasq->reservations, subnet.zone->id, &subnet.network).count > 0;
        (subnet.network.family == ATL_IPV4 ? write_ipv4 : write_ipv6)(&subnet, ranges.length, &ranges);
        if (domain != NULL)
            atl_buf_printf(&ranges, "domain=%s,%s\n", domain, atl_cidr_to_text(&subnet.network, arena));
    }
    if (!is_needed)
        return NULL;
    const char *run = atl_arena_format(arena, "%s/dnsmasq-%s", dnsmasq->paths->run, vnet);
    return atl_arena_format(arena,
                            HEADER "%s, link %d\ninterface=%s\nexcept-interface=lo\nbind-dynamic\n"
                                   "pid-file=%s.pid\ndhcp-hostsfile=%s.ethers\naddn-hosts=%s.names\n"
                                   "dhcp-leasefile=%s/dnsmasq-%s.leases\ndhcp-lease-max=65536\n"
                                   "dhcp-authoritative\ndhcp-ignore-clid\ndhcp-ignore-names\n"
                                   "no-hosts\ndomain-needed\nbogus-priv\nquiet-ra\n"
                                   "dhcp-option-force=option:mtu,%" PRIu32 "\n%s",
                            vnet, dnsmasq->link->index, vnet, run, run, run, dnsmasq->paths->state, vnet,
                            dnsmasq->link->mtu, ranges.data);
}

static void write_aliases(const struct sdn_reservation *own, const struct atl_map *aliases,
                          struct atl_buf *names)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%" PRIu32, own->vmid);
    const struct atl_list *list = atl_map_get(aliases, id);
    for (size_t i = 0; list != NULL && i < list->count; i++)
        atl_buf_printf(names, "%s %s\n", own->address.text, list->items[i]);
}

static void write_host(const struct sdn_reservation *own, const struct atl_map *aliases,
                       struct atl_buf *ethers, struct atl_buf *names)
{
    if (own->mac[0] != '\0')
        atl_buf_printf(ethers, own->address.family == ATL_IPV4 ? "%s,%s\n" : "%s,[%s]\n", own->mac,
                       own->address.text);
    if (own->hostname[0] != '\0')
        atl_buf_printf(names, "%s %s %s\n", own->address.text, own->name, own->hostname);
    write_aliases(own, aliases, names);
}

struct sdn_dnsmasq_hosts sdn_dnsmasq_hosts(const struct sdn_dnsmasq *dnsmasq, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf ethers = {0};
    ATL_BUF_AT_EXIT struct atl_buf names = {0};
    struct sdn_subnet subnet;
    atl_buf_printf(&ethers, HEADER "%s\n", dnsmasq->link->name);
    atl_buf_text(&names, ethers.data);
    for (size_t at = 0; sdn_subnet_next(dnsmasq->config, dnsmasq->link->name, &at, &subnet);) {
        const struct sdn_reservation_range range =
            sdn_reservations_within(dnsmasq->reservations, subnet.zone->id, &subnet.network);
        for (size_t i = 0; i < range.count; i++)
            if (sdn_reservation_is_usable(&range.items[i]) && strcmp(range.items[i].vnet, subnet.vnet) == 0)
                write_host(&range.items[i], &dnsmasq->aliases, &ethers, &names);
    }
    return (struct sdn_dnsmasq_hosts){.ethers = atl_arena_strdup(arena, ethers.data),
                                      .names = atl_arena_strdup(arena, names.data)};
}

/* Returns the MAC address of the line with this address, or NULL. */
static const char *find_holder(const char *ethers, const char *address)
{
    char ending[64];
    (void)snprintf(ending, sizeof ending, strchr(address, ':') != NULL ? ",[%.45s]\n" : ",%.45s\n", address);
    const char *found = strstr(ethers, ending);
    return found != NULL && found - ethers >= MAC_LENGTH ? found - MAC_LENGTH : NULL;
}

/* A lease of IPv6 does not show the MAC address, so it blocks every new holder. */
static bool is_blocking(const char *lease, const char *old_ethers, const char *ethers)
{
    char client[32];
    char address[46];
    uint8_t leased[SDN_MAC_BYTES];
    uint8_t wanted[SDN_MAC_BYTES];
    const char *holder =
        sscanf(lease, "%*s %31s %45s", client, address) == 2 ? find_holder(ethers, address) : NULL;
    if (holder == NULL || !sdn_mac_from_text(holder, wanted))
        return false;
    if (sdn_mac_from_text(client, leased))
        return memcmp(leased, wanted, sizeof wanted) != 0;
    const char *former = find_holder(old_ethers, address);
    return former == NULL || strncmp(former, holder, MAC_LENGTH) != 0;
}

const char *sdn_dnsmasq_prune(const char *leases, const char *old_ethers, const char *ethers,
                              struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf kept = {0};
    bool is_pruned = false;
    for (const char *at = leases; *at != '\0'; at += strcspn(at, "\n"), at += *at == '\n') {
        const char *lease = atl_arena_strndup(arena, at, strcspn(at, "\n"));
        if (is_blocking(lease, old_ethers, ethers))
            is_pruned = true;
        else
            atl_buf_printf(&kept, "%s\n", lease);
    }
    return is_pruned ? atl_arena_strdup(arena, kept.length > 0 ? kept.data : "") : NULL;
}
