/* Adds and removes the sections of a private network; see private.h. */
#include "core/zones/private.h"

#include <string.h>

#include "atoll/sdn/v1/routing.atl.h"
#include "atoll/sdn/v1/zone.atl.h"
#include "core/zones/check.h"
#include "core/zones/edit.h"

#define FABRIC "private" /* carries all encrypted networks */

constexpr int FIRST_VNI = 100000;
constexpr int STATIC_ADDRESSES = 10;
constexpr int FABRIC_RANGES = 64;

static enum atl_code check_range(const struct sdn_private_edit *edit, const struct atl_cidr *network,
                                 struct atl_error *err)
{
    const struct atl_cidr first = atl_cidr_first(network, 0);
    if (network->prefix > (network->family == ATL_IPV4 ? 29 : 120))
        return atl_fail(err, ATL_E_INVALID, "cidr",
                        ATL_CODED("network-too-small", "the network is too small; use /29 or /120 at least"));
    if (atl_cidr_order(&first, network) != 0)
        return atl_fail(err, ATL_E_INVALID, "cidr",
                        ATL_CODED("host-address", "%s is the address of a host; the network is %s"),
                        atl_cidr_to_text(network, edit->arena), atl_cidr_to_text(&first, edit->arena));
    for (size_t k = 0; k < ATL_COUNT(edit->configs); k++) {
        for (size_t i = 0; i < edit->configs[k]->files[SDN_SUBNETS].count; i++) {
            const Atoll__Sdn__V1__Subnet *subnet = sdn_config_at(edit->configs[k], SDN_SUBNETS, i);
            struct atl_cidr other;
            if (sdn_subnet_network(subnet->id, &other) && atl_cidr_overlaps(network, &other))
                return atl_fail(err, ATL_E_INVALID, "cidr",
                                ATL_CODED("overlaps-subnet", "the network overlaps subnet %s"), subnet->id);
        }
    }
    for (size_t i = 0; i < edit->taken_count; i++)
        if (atl_cidr_overlaps(network, &edit->taken[i]))
            return atl_fail(err, ATL_E_INVALID, "cidr",
                            ATL_CODED("overlaps-node", "the network overlaps %s, an address of a node"),
                            atl_cidr_to_text(&edit->taken[i], edit->arena));
    return ATL_OK;
}

static uint32_t after(uint32_t vni, uint32_t used)
{
    return used >= vni && used < 2 * FIRST_VNI ? used + 1 : vni;
}

static uint32_t find_vni(const struct sdn_private_edit *edit)
{
    uint32_t vni = FIRST_VNI;
    for (size_t k = 0; k < ATL_COUNT(edit->configs); k++) {
        const struct sdn_config *config = edit->configs[k];
        for (size_t i = 0; i < config->files[SDN_VNETS].count; i++)
            vni = after(vni,
                        ((const Atoll__Sdn__V1__Vnet *)sdn_config_at(config, SDN_VNETS, i))->settings->tag);
        for (size_t i = 0; i < config->files[SDN_ZONES].count; i++)
            vni = after(
                vni,
                ((const Atoll__Sdn__V1__Zone *)sdn_config_at(config, SDN_ZONES, i))->settings->vrf_vxlan);
    }
    return vni;
}

/* The parameters end with one that has no name. Those without a value are left out. */
static enum atl_code create_section(const struct sdn_private_edit *edit, struct sdn_edit change,
                                    const struct atl_param *params, struct atl_error *err)
{
    size_t count = 0;
    while (params[count].name != NULL)
        count++;
    ProtobufCMessage *request = NULL;
    enum atl_code code = atl_params_decode(change.table, params, count, edit->arena, &request, NULL);
    atl_assert(code == ATL_OK);
    change.verb = ATL_POST;
    change.request = request;
    memcpy(change.random, edit->random, sizeof change.random);
    for (size_t k = 0; k < ATL_COUNT(edit->configs) && code == ATL_OK; k++)
        code = sdn_config_edit(edit->configs[k], &change, edit->arena, err);
    return code;
}

static bool is_private_fabric(const Atoll__Sdn__V1__Fabric *fabric)
{
    return sdn_fabric_is_wireguard(fabric) && fabric->settings->all_nodes;
}

static enum atl_code create_fabric_in(const struct sdn_private_edit *edit, const char *range,
                                      struct atl_error *err)
{
    /* The usual port, 51820, is often taken by a VPN of the host. */
    const struct atl_param params[] = {{"id", FABRIC},     {"protocol", "wireguard"}, {"ip_prefix", range},
                                       {"all_nodes", "1"}, {"listen_port", "51830"},  {NULL, NULL}};
    const struct sdn_edit fabric = {.file = SDN_FABRICS,
                                    .name = FABRIC,
                                    .protocol = "wireguard",
                                    .table = &atl_msg_sdn_v1_CreateFabricRequest};
    return create_section(edit, fabric, params, err);
}

/* The nodes get addresses from the range for benchmarks (RFC 2544), which no real network should use. */
static enum atl_code provide_fabric(const struct sdn_private_edit *edit, const struct atl_cidr *network,
                                    struct atl_error *err)
{
    const Atoll__Sdn__V1__Fabric *pending = sdn_config_fabric(edit->configs[0], FABRIC);
    const Atoll__Sdn__V1__Fabric *running = sdn_config_fabric(edit->configs[1], FABRIC);
    if (is_private_fabric(pending) && is_private_fabric(running))
        return ATL_OK;
    if (pending != NULL || running != NULL)
        return atl_fail(
            err, ATL_E_STATE, "encrypt",
            ATL_CODED("private-fabric",
                      "fabric '%s' must be an applied WireGuard fabric with all_nodes, or not exist"),
            FABRIC);

    for (unsigned int i = 0; i < FABRIC_RANGES; i++) {
        const char *text = atl_arena_format(edit->arena, "198.19.%u.0/22", 4 * i);
        const struct atl_cidr range = atl_cidr_of(text);
        if (!atl_cidr_overlaps(&range, network) && check_range(edit, &range, NULL) == ATL_OK)
            return create_fabric_in(edit, text, err);
    }
    return atl_fail(err, ATL_E_STATE, "encrypt",
                    ATL_CODED("private-fabric-range",
                              "198.19.0.0/16 is in use; first create and apply the WireGuard "
                              "fabric '%s' with all_nodes and another range"),
                    FABRIC);
}

enum atl_code sdn_private_create(const struct sdn_private_edit *edit,
                                 const Atoll__Sdn__V1__CreateNetworkRequest *request, struct atl_error *err)
{
    struct atl_arena *arena = edit->arena;
    const struct atl_cidr network = atl_cidr_of(request->cidr);
    const bool has_dhcp = !request->has_dhcp || request->dhcp;
    const bool is_small = network.family == ATL_IPV4 && network.prefix > 26;
    const struct atl_cidr gateway = atl_cidr_first(&network, 1);
    const struct atl_cidr start = atl_cidr_first(&network, is_small ? 2 : STATIC_ADDRESSES);
    const struct atl_cidr end = atl_cidr_last(&network, 1);
    const struct atl_param zone[] = {
        {"zone", request->name},
        {"type", "vxlan"},
        {"local-gateway", "1"},
        {"ipam", "pve"},
        {"fabric", request->encrypt ? FABRIC : NULL},
        {"dhcp", has_dhcp ? "dnsmasq" : NULL},
        {"mtu", request->has_mtu ? atl_arena_format(arena, "%" PRIu32, request->mtu) : NULL},
        {NULL, NULL}};
    const struct atl_param vnet[] = {{"vnet", request->name},
                                     {"zone", request->name},
                                     {"tag", atl_arena_format(arena, "%" PRIu32, find_vni(edit))},
                                     {NULL, NULL}};
    const struct atl_param subnet[] = {
        {"vnet", request->name},
        {"subnet", request->cidr},
        {"gateway", gateway.text},
        {"snat", !request->has_snat || request->snat ? "1" : NULL},
        {"dhcp-range",
         has_dhcp ? atl_arena_format(arena, "start-address=%s,end-address=%s", start.text, end.text) : NULL},
        {NULL, NULL}};
    const struct sdn_config *files = edit->configs[0];
    if (sdn_config_zone(files, request->name) != NULL || sdn_config_vnet(files, request->name) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "name",
                        ATL_CODED("network-exists", "a zone or vnet '%s' already exists"), request->name);
    ATL_TRY(check_range(edit, &network, err));
    if (request->encrypt)
        ATL_TRY(provide_fabric(edit, &network, err));

    const char *name = request->name;
    const struct sdn_edit new_zone = {
        .file = SDN_ZONES, .name = name, .type = "vxlan", .table = &atl_msg_sdn_v1_CreateZoneRequest};
    const struct sdn_edit new_vnet = {
        .file = SDN_VNETS, .name = name, .table = &atl_msg_sdn_v1_CreateVnetRequest};
    const struct sdn_edit new_subnet = {.file = SDN_SUBNETS,
                                        .name = sdn_subnet_id(name, &network, arena),
                                        .table = &atl_msg_sdn_v1_CreateSubnetRequest};
    ATL_TRY(create_section(edit, new_zone, zone, err));
    ATL_TRY(create_section(edit, new_vnet, vnet, err));
    return create_section(edit, new_subnet, subnet, err);
}

static void remove_section(struct sdn_config *config, enum sdn_config_file file, const char *name,
                           struct atl_arena *arena)
{
    struct atl_objects objects = sdn_config_open(config, file, arena);
    const struct atl_section *section = sdn_config_find(config, file, name);
    if (section == NULL)
        return;
    atl_objects_remove(&objects, section);
    sdn_config_put(config, file, &objects);
}

static enum atl_code remove_network(struct sdn_config *config, const char *name, struct atl_arena *arena,
                                    struct atl_error *err)
{
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(config, name);
    if (vnet != NULL && vnet->zone != NULL && strcmp(vnet->zone, name) == 0)
        remove_section(config, SDN_VNETS, name, arena);
    const char *users = sdn_config_users(config, SDN_ZONES, name, arena);
    if (users != NULL)
        return atl_fail(err, ATL_E_STATE, "name", ATL_CODED("zone-in-use", "zone '%s' is in use by %s"), name,
                        users);
    const struct sdn_range subnets = sdn_config_subnets(config, name);
    for (size_t i = 0; i < subnets.count; i++)
        remove_section(config, SDN_SUBNETS, subnets.items[i]->name, arena);
    remove_section(config, SDN_ZONES, name, arena);
    return ATL_OK;
}

enum atl_code sdn_private_destroy(const struct sdn_private_edit *edit, const char *name,
                                  struct atl_error *err)
{
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(edit->configs[1], name);
    if (vnet == NULL || strcmp(vnet->zone, name) != 0)
        return atl_fail(err, ATL_E_ABSENT, "name", "private network '%s' does not exist", name);
    bool is_last = atl_text_is(sdn_config_zone(edit->configs[1], name)->settings->fabric, FABRIC);
    for (size_t i = 0; i < ATL_COUNT(edit->configs); i++) {
        ATL_TRY(remove_network(edit->configs[i], name, edit->arena, err));
        is_last = is_last && is_private_fabric(sdn_config_fabric(edit->configs[i], FABRIC)) &&
                  sdn_config_users(edit->configs[i], SDN_FABRICS, FABRIC, edit->arena) == NULL;
    }
    for (size_t i = 0; i < ATL_COUNT(edit->configs) && is_last; i++)
        remove_section(edit->configs[i], SDN_FABRICS, FABRIC, edit->arena);
    return ATL_OK;
}
