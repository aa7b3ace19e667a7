/* The vnet of a cluster, and its addresses in the IPAM. */
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "atoll/sdn/v1/address.msg.h"
#include "atoll/sdn/v1/sdn.msg.h"
#include "atoll/sdn/v1/zone.msg.h"
#include "kubernetes/cluster.h"
#include "pure/base/text.h"

#define DEFAULT_NETWORK "kube"
#define DEFAULT_SUBNET  "10.243.0.0/22"

constexpr int PROPOSALS = 32;

struct subnet {
    const char *cidr;
    const char *gateway;
    const char *zone;
    bool has_dhcp;
    const Atoll__Sdn__V1__SubnetRow *row;
    const Atoll__Sdn__V1__AddressList *addresses; /* of its IPAM */
};

static enum atl_code read_zone(const struct atl_client *root, struct subnet *subnet, struct atl_error *err)
{
    auto request = pb_sdn_get_zone_request();
    const Atoll__Sdn__V1__ZoneRow *zone = NULL;
    pb_sdn_get_zone_request_set_zone(&request, subnet->zone);
    pb_sdn_get_zone_request_set_running(&request, true);
    ATL_TRY(ATL_CALL(root, sdn_v1_Zones_Get, &request, &zone, err));
    subnet->has_dhcp = zone->settings != NULL && zone->settings->dhcp != NULL;

    const char *name = zone->settings != NULL ? zone->settings->ipam : NULL;
    auto ipam = pb_sdn_get_ipam_request();
    pb_sdn_get_ipam_request_set_ipam(&ipam, name != NULL && name[0] != '\0' ? name : "pve");
    return ATL_CALL(root, sdn_v1_Ipams_Status, &ipam, &subnet->addresses, err);
}

static enum atl_code read_subnet(const struct fleet_kube *kube, struct subnet *subnet, struct atl_error *err)
{
    const struct atl_client *root = fleet_root(kube->call);
    auto request = pb_sdn_list_vnets_request();
    const Atoll__Sdn__V1__SubnetList *subnets = NULL;
    pb_sdn_list_vnets_request_set_running(&request, true);
    ATL_TRY(ATL_CALL(root, sdn_v1_Subnets_ListAll, &request, &subnets, err));
    for (size_t i = 0; i < subnets->n_entry; i++) {
        const Atoll__Sdn__V1__SubnetRow *row = subnets->entry[i];
        *subnet = (struct subnet){
            .cidr = row->cidr ?: "", .gateway = row->gateway ?: "", .zone = row->zone ?: "", .row = row};
        if (atl_text_is(row->vnet ?: "", kube->cluster->network) && strchr(subnet->gateway, '.') != NULL &&
            row->n_dhcp_range > 0)
            return read_zone(root, subnet, err);
    }
    (void)atl_fail(err, ATL_E_INVALID, "network",
                   "'%s' is no vnet with an IPv4 subnet that has a gateway and a dhcp-range; 'atoll network "
                   "create' makes one",
                   kube->cluster->network);
    return ATL_E_INVALID;
}

static bool is_in_subnet(const Atoll__Sdn__V1__AddressRow *entry, const struct subnet *subnet)
{
    return atl_text_is(entry->zone, subnet->zone) && atl_text_is(entry->subnet, subnet->cidr);
}

static const Atoll__Sdn__V1__AddressRow *find_address(const struct subnet *subnet, const char *ip)
{
    for (size_t i = 0; i < subnet->addresses->n_entry; i++) {
        const Atoll__Sdn__V1__AddressRow *entry = subnet->addresses->entry[i];
        if (is_in_subnet(entry, subnet) && ip != NULL && atl_text_is(entry->ip, ip))
            return entry;
    }
    return NULL;
}

static const Atoll__Sdn__V1__AddressRow *find_address_of_guest(const struct subnet *subnet, uint32_t vmid)
{
    for (size_t i = 0; i < subnet->addresses->n_entry; i++) {
        const Atoll__Sdn__V1__AddressRow *entry = subnet->addresses->entry[i];
        if (is_in_subnet(entry, subnet) && entry->has_vmid && entry->vmid == vmid)
            return entry;
    }
    return NULL;
}

/* rpc creates or deletes the address of the cluster's API. */
static enum atl_code change_address(const struct fleet_kube *kube, const struct subnet *subnet,
                                    const struct atl_rpc *rpc, struct atl_error *err)
{
    auto request = pb_sdn_address_request();
    request.vnet = kube->cluster->network;
    request.ip = kube->cluster->address;
    pb_sdn_address_request_set_zone(&request, subnet->zone);
    return atl_client_call(fleet_client(kube->owner), rpc, &request.base, NULL, err);
}

enum atl_code fleet_kube_choose_network(struct fleet_kube *kube, struct atl_error *err)
{
    const bool is_default = kube->cluster->network == NULL;
    struct subnet subnet;
    const char *upid = NULL;
    pb_kubernetes_cluster_set_network(kube->cluster, kube->cluster->network ?: DEFAULT_NETWORK);
    const enum atl_code code = read_subnet(kube, &subnet, err);
    if (code == ATL_OK)
        return fleet_kube_check_ranges(kube->cluster, subnet.cidr, err);
    if (code != ATL_E_INVALID || !is_default)
        return code;

    ATL_TRY(fleet_kube_check_ranges(kube->cluster, DEFAULT_SUBNET, err));
    auto request = pb_sdn_create_network_request();
    pb_sdn_create_network_request_set_name(&request, DEFAULT_NETWORK);
    pb_sdn_create_network_request_set_cidr(&request, DEFAULT_SUBNET);
    if (atl_client_start_task(fleet_client(kube->owner), ATL_REQUEST(sdn_v1_Sdn_CreateNetwork, &request),
                              &upid, err) != ATL_OK)
        return atl_fail_from(err, err, "cannot create the network " DEFAULT_NETWORK ", so name another: %s",
                             err->text);
    return fleet_task_wait(kube->call, upid, err);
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
           find_address(subnet, address) == NULL;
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
    return change_address(kube, &subnet, &atl_rpc_sdn_v1_Addresses_Create, err);
}

enum atl_code fleet_kube_release_address(const struct fleet_kube *kube, struct atl_error *err)
{
    struct subnet subnet;
    const enum atl_code code = read_subnet(kube, &subnet, err);
    if (code != ATL_OK)
        return code == ATL_E_INVALID ? ATL_OK : code;
    const Atoll__Sdn__V1__AddressRow *entry = find_address(&subnet, kube->cluster->address);
    if (entry == NULL || entry->mac != NULL) /* an earlier attempt has released it */
        return ATL_OK;
    return change_address(kube, &subnet, &atl_rpc_sdn_v1_Addresses_Delete, err);
}

/* Guests that are created at once should choose different ones. Returns NULL if the ranges are full. */
static const char *propose_address(const struct subnet *subnet, uint32_t vmid, struct atl_arena *arena)
{
    const char *free_ones[PROPOSALS];
    size_t count = 0;
    for (size_t i = 0; i < subnet->row->n_dhcp_range; i++) {
        const struct atl_cidr last = atl_cidr_of(subnet->row->dhcp_range[i]->end_address ?: "");
        struct atl_cidr address = atl_cidr_of(subnet->row->dhcp_range[i]->start_address ?: "");
        for (; count < PROPOSALS && atl_cidr_order(&address, &last) <= 0; address = atl_cidr_next(&address))
            if (find_address(subnet, address.text) == NULL)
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
    const Atoll__Sdn__V1__AddressRow *entry = find_address_of_guest(&subnet, guest->vmid);
    const char *address = entry != NULL ? entry->ip : propose_address(&subnet, guest->vmid, arena);
    if (address == NULL)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%s has no free address; extend its dhcp-range", subnet.cidr);
    const char *setting =
        atl_arena_format(arena, "ip=%s/%s,gw=%s", address, atl_path_name(subnet.cidr), subnet.gateway);
    struct atl_errors errors = {0};
    ProtobufCMessage *ipconfig = NULL; /* read from a text, it keeps this order of the keys */
    if (atl_property_decode(&atl_msg_qemu_v1_Ipconfig, setting, "ipconfig0", arena, &ipconfig, &errors) !=
        ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "%s: %s", errors.items[0].field, errors.items[0].text);
    ATL_TRY(atl_guest_configure(fleet_client(kube->owner), fleet_guest_ref(guest),
                                (struct atl_guest_settings){.vm_ipconfig0 = (const void *)ipconfig}, NULL,
                                err));
    if (entry == NULL || atl_text_is(entry->state, "claimed"))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "it waits until the IPAM has reserved %s", address);
    return ATL_OK;
}
