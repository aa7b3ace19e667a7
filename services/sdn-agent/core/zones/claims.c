/* Finds two sections that claim the same name, tag, network or node. */
#include <stdlib.h>
#include <string.h>

#include "core/zones/check.h"
#include "core/zones/wireguard.h"
#include "pure/base/array.h"

/* Claims with equal texts clash, unless both have networks that do not overlap. */
struct claim {
    const char *what;
    struct atl_cidr network;
    enum sdn_config_file file;
    const struct atl_section *section;
    const char *setting;
};

struct claims {
    const struct sdn_config *config;
    struct atl_arena *arena;
    struct claim *items;
    size_t count;
    size_t capacity;
    enum sdn_config_file file; /* of the section that adds its claims */
    const struct atl_section *section;
};

static struct claim *add_claim(struct claims *claims, const char *setting, const char *what)
{
    claims->items =
        atl_arena_grow(claims->arena, claims->items, claims->count, &claims->capacity, sizeof *claims->items);
    claims->items[claims->count] =
        (struct claim){.what = what, .file = claims->file, .section = claims->section, .setting = setting};
    return &claims->items[claims->count++];
}

static void claim_vlan(struct claims *claims, const Atoll__Sdn__V1__ZoneSettings *zone, uint32_t tag)
{
    const bool is_service = zone->vlan_protocol != NULL && strcmp(zone->vlan_protocol, "802.1ad") == 0;
    (void)add_claim(claims, "tag",
                    atl_arena_format(claims->arena, "%sVLAN %" PRIu32 " on bridge %s",
                                     is_service ? "802.1ad " : "", tag, zone->bridge));
}

static void claim_vni(struct claims *claims, const char *setting, uint32_t vni)
{
    (void)add_claim(claims, setting, atl_arena_format(claims->arena, "VXLAN id %" PRIu32, vni));
}

static void claim_for_zone(struct claims *claims, const Atoll__Sdn__V1__Zone *zone)
{
    if (sdn_zone_is(zone, "qinq"))
        claim_vlan(claims, zone->settings, zone->settings->tag);
    if (sdn_zone_is(zone, "evpn"))
        claim_vni(claims, "vrf-vxlan", zone->settings->vrf_vxlan);
}

static void claim_for_vnet(struct claims *claims, const Atoll__Sdn__V1__Vnet *vnet)
{
    const Atoll__Sdn__V1__Zone *zone = sdn_config_zone(claims->config, vnet->zone);
    const uint32_t tag = vnet->settings->tag;
    if (sdn_zone_is(zone, "vlan"))
        claim_vlan(claims, zone->settings, tag);
    else if (sdn_zone_is(zone, "qinq") && tag == 0)
        (void)add_claim(claims, "tag",
                        atl_arena_format(claims->arena, "the outer VLAN of zone %s", zone->id));
    else if (sdn_zone_is(zone, "qinq"))
        (void)add_claim(claims, "tag",
                        atl_arena_format(claims->arena, "VLAN %" PRIu32 " in zone %s", tag, zone->id));
    else if (!sdn_zone_is(zone, "simple"))
        claim_vni(claims, "tag", tag);
}

static void claim_for_subnet(struct claims *claims, const Atoll__Sdn__V1__Subnet *subnet)
{
    const char *zone = sdn_config_vnet(claims->config, subnet->vnet)->zone;
    struct claim *claim =
        add_claim(claims, "subnet", atl_arena_format(claims->arena, "these addresses in zone %s", zone));
    (void)sdn_subnet_network(subnet->id, &claim->network);
}

static void claim_for_controller(struct claims *claims, const Atoll__Sdn__V1__Controller *controller)
{
    const Atoll__Sdn__V1__ControllerSettings *settings = controller->settings;
    const char *group = settings->peer_group_name ?: "VTEP";
    if (strcmp(controller->type, "evpn") == 0)
        (void)add_claim(claims, "peer-group-name", atl_arena_format(claims->arena, "peer group %s", group));
    else
        (void)add_claim(claims, "node",
                        atl_arena_format(claims->arena, "%s on node %s", controller->type, settings->node));
}

static void claim_for_fabric(struct claims *claims, const Atoll__Sdn__V1__Fabric *fabric)
{
    const Atoll__Sdn__V1__MemberSettings *member = fabric->member;
    const struct {
        const char *setting;
        const char *value;
        const char *what;
    } addresses[] = {{"ip_prefix", fabric->settings->ip_prefix, "these addresses"},
                     {"ip6_prefix", fabric->settings->ip6_prefix, "these addresses"},
                     {"ip", member->ip, "this address"},
                     {"ip6", member->ip6, "this address"}};
    for (size_t i = 0; i < ATL_COUNT(addresses); i++)
        if (addresses[i].value != NULL)
            add_claim(claims, addresses[i].setting, addresses[i].what)->network =
                atl_cidr_of(addresses[i].value);
    for (size_t i = 0; i < member->n_interfaces; i++)
        (void)add_claim(claims, "interfaces",
                        atl_arena_format(claims->arena, "interface %s of node %s",
                                         member->interfaces[i]->name, strchr(fabric->id, '_') + 1));
}

static void claim_for_wireguard(struct claims *claims, const Atoll__Sdn__V1__Fabric *section)
{
    struct atl_arena *arena = claims->arena;
    const Atoll__Sdn__V1__MemberSettings *member = section->member;
    const size_t length = strcspn(section->id, "_");
    const Atoll__Sdn__V1__Fabric *fabric =
        sdn_config_fabric(claims->config, atl_arena_strndup(arena, section->id, length));
    for (size_t i = 0; i < member->n_allowed_ips; i++)
        add_claim(claims, "allowed_ips", "these addresses")->network =
            sdn_wireguard_network(member->allowed_ips[i]);
    if (member->public_key != NULL)
        (void)add_claim(claims, "public_key",
                        atl_arena_format(arena, "key %s in fabric %s", member->public_key, fabric->id));

    const unsigned int port = sdn_wireguard_port(fabric, member);
    if (section->settings->all_nodes)
        (void)add_claim(claims, "listen_port", atl_arena_format(arena, "UDP port %u", port));
    else if (section != fabric && !sdn_wireguard_is_external(member))
        (void)add_claim(claims, "interfaces",
                        atl_arena_format(arena, "UDP port %u of node %s", port, section->id + length + 1));
}

static void claim_for_section(struct claims *claims)
{
    const void *message = claims->section->message;
    (void)add_claim(claims, NULL,
                    atl_arena_format(claims->arena, "the name %s in sdn/%s", claims->section->name,
                                     atl_path_name(sdn_file_kinds[claims->file].path)));
    if (claims->file == SDN_ZONES)
        claim_for_zone(claims, message);
    if (claims->file == SDN_VNETS)
        claim_for_vnet(claims, message);
    if (claims->file == SDN_SUBNETS)
        claim_for_subnet(claims, message);
    if (claims->file == SDN_CONTROLLERS)
        claim_for_controller(claims, message);
    if (claims->file == SDN_FABRICS)
        claim_for_fabric(claims, message);
    if (claims->file == SDN_FABRICS && sdn_fabric_is_wireguard(message))
        claim_for_wireguard(claims, message);
}

static int by_position(const struct claim *left, const struct claim *right)
{
    if (left->file != right->file)
        return left->file < right->file ? -1 : 1;
    return ATL_COMPARE(left->section, right->section);
}

static int by_claim(const void *a, const void *b)
{
    const struct claim *left = a;
    const struct claim *right = b;
    int order = strcmp(left->what, right->what);
    if (order == 0)
        order = atl_cidr_order(&left->network, &right->network);
    return order != 0 ? order : by_position(left, right);
}

static const char *describe_owner(const struct claim *claim, struct atl_arena *arena)
{
    const char *name = claim->section->name;
    const char *separator = claim->file == SDN_FABRICS ? strchr(name, '_') : NULL;
    if (separator == NULL)
        return atl_arena_format(arena, "%s '%s'", sdn_file_kinds[claim->file].noun, name);
    return atl_arena_format(arena, "node %s of fabric '%.*s'", separator + 1, (int)(separator - name), name);
}

bool sdn_config_find_clash(const struct sdn_config *config, struct atl_arena *arena,
                           struct sdn_clash *ret_clash)
{
    struct claims claims = {.config = config, .arena = arena};
    for (claims.file = 0; claims.file < SDN_CONFIG_FILES; claims.file++) {
        for (size_t i = 0; i < config->files[claims.file].count; i++) {
            claims.section = &config->files[claims.file].items[i];
            claim_for_section(&claims);
        }
    }
    if (claims.count > 0)
        qsort(claims.items, claims.count, sizeof *claims.items, by_claim);
    for (size_t i = 1; i < claims.count; i++) {
        const struct claim *one = &claims.items[i - 1];
        const struct claim *other = &claims.items[i];
        if (strcmp(one->what, other->what) != 0 || !atl_cidr_overlaps(&one->network, &other->network))
            continue;
        const struct claim *later = by_position(one, other) > 0 ? one : other;
        const struct claim *earlier = later == one ? other : one;
        *ret_clash =
            (struct sdn_clash){.file = later->file,
                               .section = later->section,
                               .setting = later->setting,
                               .text = atl_arena_format(arena, "%s already uses %s",
                                                        describe_owner(earlier, arena), later->what)};
        return true;
    }
    return false;
}
