/* Network interfaces of containers as settings for liblxc. */
#include <string.h>

#include "core/ct/build.h"
#include "core/guest/ports.h"

static void add_net_key(struct compute_ct_build *build, uint32_t index, const char *name, const char *value)
{
    compute_ct_add(build, atl_arena_format(build->arena, "lxc.net.%" PRIu32 ".%s", index, name), value);
}

static bool is_address(const char *ip)
{
    return ip != NULL && strcmp(ip, "dhcp") != 0 && strcmp(ip, "auto") != 0 && strcmp(ip, "manual") != 0;
}

/* liblxc sets the addresses of host-managed interfaces and unmanaged guests, which get no network files. */
static enum atl_code add_addresses(struct compute_ct_build *build, uint32_t index,
                                   const Atoll__Lxc__V1__Net *net)
{
    bool managed = net->has_host_managed && net->host_managed;
    if (!managed && !compute_ct_unmanaged(build->config))
        return ATL_OK;
    /* With ip6=auto, the kernel configures the interface. */
    if (managed && net->ip6 != NULL && strcmp(net->ip6, "dhcp") == 0)
        build->plan.dhcp6[build->plan.dhcp6_count++] = net->name;
    if (managed && net->ip != NULL && strcmp(net->ip, "dhcp") == 0)
        build->plan.dhcp[build->plan.dhcp_count++] = net->name;
    if (is_address(net->ip)) {
        add_net_key(build, index, "ipv4.address", net->ip);
        if (net->gw != NULL)
            add_net_key(build, index, "ipv4.gateway", net->gw);
    }
    if (is_address(net->ip6)) {
        add_net_key(build, index, "ipv6.address", net->ip6);
        if (net->gw6 != NULL)
            add_net_key(build, index, "ipv6.gateway", net->gw6);
    }
    return ATL_OK;
}

/* liblxc gets no bridge, because sdn-agent connects the port. */
static enum atl_code add_net(struct compute_ct_build *build, uint32_t index, const Atoll__Lxc__V1__Net *net)
{
    const char *field = atl_arena_format(build->arena, "net%" PRIu32, index);
    if (net->rate != 0 && !(net->rate >= 0.001 && net->rate <= 1e6))
        return atl_fail(build->err, ATL_E_INVALID, field,
                        ATL_CODED("rate-range", "rate: give 0, or 0.001 to 1000000 MB/s"));
    if (!compute_trunks_ok(net->trunks))
        return atl_fail(build->err, ATL_E_INVALID, field,
                        ATL_CODED("ct-trunks-range", "trunks: give VLANs from 1 to 4094"));
    add_net_key(build, index, "type", "veth");
    add_net_key(build, index, "flags", "up");
    add_net_key(build, index, "veth.pair", compute_ct_veth(build->host_info->vmid, index, build->arena));
    if (net->hwaddr != NULL)
        add_net_key(build, index, "hwaddr", net->hwaddr);
    add_net_key(build, index, "name", net->name);
    if (net->has_mtu)
        add_net_key(build, index, "mtu", atl_arena_format(build->arena, "%" PRId64, net->mtu));
    return add_addresses(build, index, net);
}

enum atl_code compute_ct_build_net(struct compute_ct_build *build)
{
    const Atoll__Lxc__V1__Config *config = build->config;
    build->plan.dhcp = atl_arena_array(build->arena, char *, config->n_net + 1);
    build->plan.dhcp6 = atl_arena_array(build->arena, char *, config->n_net + 1);
    if (config->n_net == 0)
        compute_ct_add(build, "lxc.net.0.type", "empty");
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Lxc__V1__NetSlot *slot = config->net[i];
        if (slot->value == NULL)
            continue;
        const char *field = atl_arena_format(build->arena, "net%" PRIu32, slot->index);
        if (slot->value->name == NULL)
            return atl_fail(build->err, ATL_E_INVALID, field,
                            ATL_CODED("nic-name-missing", "name: a value such as eth0 is required"));
        for (size_t other = 0; other < i; other++)
            if (config->net[other]->value != NULL &&
                strcmp(config->net[other]->value->name, slot->value->name) == 0)
                return atl_fail(build->err, ATL_E_INVALID, field,
                                ATL_CODED("nic-name-used", "name: '%s' is used by net%" PRIu32 " too"),
                                slot->value->name, config->net[other]->index);
        ATL_TRY(add_net(build, slot->index, slot->value));
    }
    return ATL_OK;
}
