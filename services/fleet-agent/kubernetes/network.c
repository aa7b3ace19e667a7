/* The vnet of a cluster, and its addresses in the IPAM. */
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "kubernetes/cluster.h"
#include "pure/text.h"

#define DEFAULT_NETWORK "kube"
#define DEFAULT_SUBNET  "10.243.0.0/22"

enum { PROPOSALS = 32 };

struct subnet {
    const char *cidr;
    const char *gateway;
    const char *zone;
    bool has_dhcp;
    json_object *ranges;
    json_object *entries; /* of its IPAM */
};

static enum atl_code read_subnet(const struct fleet_kube *kube, struct subnet *subnet, struct atl_error *err)
{
    const struct fleet_api root = {kube->call, NULL};
    json_object *subnets = NULL;
    json_object *zone = NULL;
    ATL_TRY(fleet_call(root, "GET /cluster/sdn/subnets", FLEET_PARAMS({"running", "1"}), &subnets, err));
    for (size_t i = 0; i < atl_json_length(subnets); i++) {
        json_object *row = atl_json_at(subnets, i);
        *subnet = (struct subnet){.cidr = atl_json_text(row, "cidr"),
                                  .gateway = atl_json_text(row, "gateway"),
                                  .zone = atl_json_text(row, "zone"),
                                  .ranges = atl_json_get(row, "dhcp-range")};
        if (!atl_text_is(atl_json_text(row, "vnet"), kube->cluster->network) ||
            strchr(subnet->gateway, '.') == NULL || atl_json_length(subnet->ranges) == 0)
            continue;
        ATL_TRY(fleet_call(root, "GET /cluster/sdn/zones/{zone}",
                           FLEET_PARAMS({"zone", subnet->zone}, {"running", "1"}), &zone, err));
        subnet->has_dhcp = atl_json_get(zone, "dhcp") != NULL;
        return fleet_call(root, "GET /cluster/sdn/ipams/{ipam}/status",
                          FLEET_PARAMS({"ipam", atl_json_trimmed(zone, "ipam", kube->call->arena) ?: "pve"}),
                          &subnet->entries, err);
    }
    (void)atl_fail(err, ATL_E_INVALID, "network",
                   "'%s' is no vnet with an IPv4 subnet that has a gateway and a dhcp-range; 'atoll network "
                   "create' makes one",
                   kube->cluster->network);
    return ATL_E_INVALID;
}

static json_object *find_entry(const struct subnet *subnet, const char *key, const char *value)
{
    for (size_t i = 0; i < atl_json_length(subnet->entries); i++) {
        json_object *entry = atl_json_at(subnet->entries, i);
        if (atl_text_is(atl_json_text(entry, "zone"), subnet->zone) &&
            atl_text_is(atl_json_text(entry, "subnet"), subnet->cidr) &&
            atl_text_is(json_object_get_string(atl_json_get(entry, key)), value))
            return entry;
    }
    return NULL;
}

enum atl_code fleet_kube_choose_network(struct fleet_kube *kube, struct atl_error *err)
{
    const bool is_default = kube->cluster->network == NULL;
    struct subnet subnet;
    json_object *upid = NULL;
    pb_kubernetes_cluster_set_network(kube->cluster, kube->cluster->network ?: DEFAULT_NETWORK);
    const enum atl_code code = read_subnet(kube, &subnet, err);
    if (code == ATL_OK)
        return fleet_kube_check_ranges(kube->cluster, subnet.cidr, err);
    if (code != ATL_E_INVALID || !is_default)
        return code;

    ATL_TRY(fleet_kube_check_ranges(kube->cluster, DEFAULT_SUBNET, err));
    if (fleet_call(kube->owner, "POST /cluster/sdn/networks",
                   FLEET_PARAMS({"name", DEFAULT_NETWORK}, {"cidr", DEFAULT_SUBNET}), &upid, err) != ATL_OK)
        return atl_fail_from(err, err, "cannot create the network " DEFAULT_NETWORK ", so name another: %s",
                             err->text);
    return fleet_task_wait(kube->call, json_object_get_string(upid), err);
}

static bool is_free(const struct fleet_kube *kube, const struct subnet *subnet, const char *address)
{
    for (size_t i = 0; i < kube->clusters.count; i++) {
        const Atoll__Kubernetes__V1__Cluster *other = (const void *)kube->clusters.items[i].message;
        if (other != NULL && other != kube->cluster && atl_text_is(other->network, kube->cluster->network) &&
            fleet_kube_addresses_clash(other->address ?: "", address))
            return false;
    }
    const struct atl_cidr network = atl_cidr_of(subnet->cidr);
    const struct atl_cidr wanted = atl_cidr_of(address);
    return atl_cidr_contains(&network, &wanted) && !atl_text_ends(address, ".0") &&
           find_entry(subnet, "ip", address) == NULL;
}

enum atl_code fleet_kube_reserve_address(struct fleet_kube *kube, struct atl_error *err)
{
    Atoll__Kubernetes__V1__Cluster *cluster = kube->cluster;
    struct subnet subnet;
    ATL_TRY(read_subnet(kube, &subnet, err));
    const struct atl_cidr network = atl_cidr_of(subnet.cidr);
    for (uint8_t offset = 1; cluster->address == NULL && offset < UINT8_MAX; offset++) {
        const struct atl_cidr address = atl_cidr_last(&network, offset);
        if (is_free(kube, &subnet, address.text))
            pb_kubernetes_cluster_copy_address(cluster, kube->call->arena, address.text);
    }
    if (cluster->address == NULL || !is_free(kube, &subnet, cluster->address))
        return atl_fail(
            err, ATL_E_INVALID, "address",
            "name a free address in %s; its last number must differ from 0 and from those of other clusters",
            subnet.cidr);
    return fleet_call(
        kube->owner, "POST /cluster/sdn/vnets/{vnet}/ips",
        FLEET_PARAMS({"vnet", cluster->network}, {"zone", subnet.zone}, {"ip", cluster->address}), NULL, err);
}

enum atl_code fleet_kube_release_address(const struct fleet_kube *kube, struct atl_error *err)
{
    struct subnet subnet;
    const enum atl_code code = read_subnet(kube, &subnet, err);
    if (code != ATL_OK)
        return code == ATL_E_INVALID ? ATL_OK : code;
    json_object *entry = find_entry(&subnet, "ip", kube->cluster->address);
    if (entry == NULL || atl_json_get(entry, "mac") != NULL) /* an earlier attempt has released it */
        return ATL_OK;
    return fleet_call(
        kube->owner, "DELETE /cluster/sdn/vnets/{vnet}/ips",
        FLEET_PARAMS({"vnet", kube->cluster->network}, {"zone", subnet.zone}, {"ip", kube->cluster->address}),
        NULL, err);
}

/* Guests that are created at once should choose different ones. Returns NULL if the ranges are full. */
static const char *propose_address(const struct subnet *subnet, uint32_t vmid, struct atl_arena *arena)
{
    const char *free_ones[PROPOSALS];
    size_t count = 0;
    for (size_t i = 0; i < atl_json_length(subnet->ranges); i++) {
        const struct atl_cidr last =
            atl_cidr_of(atl_json_text(atl_json_at(subnet->ranges, i), "end-address"));
        struct atl_cidr address = atl_cidr_of(atl_json_text(atl_json_at(subnet->ranges, i), "start-address"));
        for (; count < PROPOSALS && atl_cidr_order(&address, &last) <= 0; address = atl_cidr_next(&address))
            if (find_entry(subnet, "ip", address.text) == NULL)
                free_ones[count++] = atl_arena_strdup(arena, address.text);
    }
    return count > 0 ? free_ones[vmid % count] : NULL;
}

/* The IPAM reserves a fixed address for the first guest that has it. The next job sees whether that was this
 * one. */
enum atl_code fleet_kube_pin_address(const struct fleet_kube *kube, const struct fleet_guest *guest,
                                     struct atl_error *err)
{
    struct atl_arena *arena = kube->call->arena;
    struct subnet subnet;
    ATL_TRY(read_subnet(kube, &subnet, err));
    if (subnet.has_dhcp)
        return ATL_OK;
    json_object *entry = find_entry(&subnet, "vmid", fleet_number(kube->call, guest->vmid));
    const char *address =
        entry != NULL ? atl_json_text(entry, "ip") : propose_address(&subnet, guest->vmid, arena);
    if (address == NULL)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%s has no free address; extend its dhcp-range", subnet.cidr);
    const char *setting =
        atl_arena_format(arena, "ip=%s/%s,gw=%s", address, atl_path_name(subnet.cidr), subnet.gateway);
    ATL_TRY(
        fleet_guest_call(kube->owner, guest, "PUT /config", FLEET_PARAMS({"ipconfig0", setting}), NULL, err));
    if (entry == NULL || atl_text_is(atl_json_text(entry, "state"), "claimed"))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "it waits until the IPAM has reserved %s", address);
    return ATL_OK;
}
