/* Reads, writes and searches the files of the software-defined network. */
#include "core/zones/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/sdn/v1/config.atl.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int ID_MAX = 96;

const struct atl_collection sdn_file_kinds[SDN_CONFIG_FILES] = {
    [SDN_ZONES] = {"sdn/zones.cfg", &atl_msg_sdn_v1_Zone, "zone", .drops_empty = true},
    [SDN_VNETS] = {"sdn/vnets.cfg", &atl_msg_sdn_v1_Vnet, "vnet", .drops_empty = true},
    [SDN_SUBNETS] = {"sdn/subnets.cfg", &atl_msg_sdn_v1_Subnet, "subnet", .drops_empty = true},
    [SDN_CONTROLLERS] = {"sdn/controllers.cfg", &atl_msg_sdn_v1_Controller, "controller",
                         .drops_empty = true},
    [SDN_FABRICS] = {"sdn/fabrics.cfg", &atl_msg_sdn_v1_Fabric, "fabric", .drops_empty = true},
    [SDN_PREFIX_LISTS] = {"sdn/prefix-lists.cfg", &atl_msg_sdn_v1_PrefixList, "prefix list",
                          .drops_empty = true},
    [SDN_ROUTE_RULES] = {"sdn/route-maps.cfg", &atl_msg_sdn_v1_RouteRule, "route map entry",
                         .drops_empty = true},
};

static int by_name(const void *a, const void *b)
{
    const struct atl_section *left = *(const struct atl_section *const *)a;
    const struct atl_section *right = *(const struct atl_section *const *)b;
    int order = strcmp(left->name, right->name);
    return order != 0 ? order : ATL_COMPARE(left, right);
}

struct atl_objects sdn_config_open(const struct sdn_config *config, enum sdn_config_file file,
                                   struct atl_arena *arena)
{
    struct atl_objects objects = config->files[file];
    objects.collection = &sdn_file_kinds[file];
    objects.arena = arena;
    return objects;
}

void sdn_config_put(struct sdn_config *config, enum sdn_config_file file, const struct atl_objects *objects)
{
    const struct atl_section **sorted =
        atl_arena_array(objects->arena, const struct atl_section *, objects->count + 1);
    for (size_t i = 0; i < objects->count; i++)
        sorted[i] = &objects->items[i];
    qsort(sorted, objects->count, sizeof(void *), by_name);
    config->files[file] = *objects;
    config->by_name[file] = sorted;
}

void sdn_config_read(struct sdn_config *config, enum sdn_config_file file, const char *bytes, size_t size,
                     struct atl_arena *arena)
{
    struct atl_objects objects = sdn_config_open(config, file, arena);
    struct atl_error error;
    if (atl_objects_read(&objects, bytes, size, &error) != ATL_OK)
        config->fault = atl_arena_strdup(arena, error.text);
    sdn_config_put(config, file, &objects);
}

void sdn_config_write(const struct sdn_config *config, enum sdn_config_file file, struct atl_buf *out)
{
    const struct atl_objects objects = sdn_config_open(config, file, NULL);
    atl_objects_write(&objects, out);
}

/* Returns the position of the first name that is not less than this one. */
static size_t lower_bound(const struct sdn_config *config, enum sdn_config_file file, const char *name)
{
    return ATL_SEEK(at, config->files[file].count, strcmp(config->by_name[file][at]->name, name) < 0);
}

const struct atl_section *sdn_config_find(const struct sdn_config *config, enum sdn_config_file file,
                                          const char *name)
{
    if (name == NULL)
        return NULL;
    const size_t at = lower_bound(config, file, name);
    const struct atl_section *section = at < config->files[file].count ? config->by_name[file][at] : NULL;
    return section != NULL && strcmp(section->name, name) == 0 ? section : NULL;
}

static const void *find_message(const struct sdn_config *config, enum sdn_config_file file, const char *name)
{
    const struct atl_section *section = sdn_config_find(config, file, name);
    return section != NULL ? section->message : NULL;
}

const Atoll__Sdn__V1__Zone *sdn_config_zone(const struct sdn_config *config, const char *name)
{
    return find_message(config, SDN_ZONES, name);
}

const Atoll__Sdn__V1__Vnet *sdn_config_vnet(const struct sdn_config *config, const char *name)
{
    return find_message(config, SDN_VNETS, name);
}

const Atoll__Sdn__V1__Controller *sdn_config_controller(const struct sdn_config *config, const char *name)
{
    return find_message(config, SDN_CONTROLLERS, name);
}

const Atoll__Sdn__V1__Fabric *sdn_config_fabric(const struct sdn_config *config, const char *name)
{
    return find_message(config, SDN_FABRICS, name);
}

const Atoll__Sdn__V1__Fabric *sdn_config_member(const struct sdn_config *config, const char *fabric,
                                                const char *node)
{
    char id[ID_MAX];
    (void)snprintf(id, sizeof id, "%s_%s", fabric, node);
    return find_message(config, SDN_FABRICS, id);
}

static struct sdn_range find_range(const struct sdn_config *config, enum sdn_config_file file,
                                   const char *owner, char separator)
{
    char prefix[ID_MAX];
    (void)snprintf(prefix, sizeof prefix, "%s%c", owner, separator);
    size_t first = lower_bound(config, file, prefix);
    size_t end = first;
    while (end < config->files[file].count && atl_text_begins(config->by_name[file][end]->name, prefix))
        end++;
    if (end <= first)
        return (struct sdn_range){0};
    return (struct sdn_range){.items = config->by_name[file] + first, .count = end - first};
}

struct sdn_range sdn_config_subnets(const struct sdn_config *config, const char *zone)
{
    return find_range(config, SDN_SUBNETS, zone, '-');
}

struct sdn_range sdn_config_members(const struct sdn_config *config, const char *fabric)
{
    return find_range(config, SDN_FABRICS, fabric, '_');
}

bool sdn_config_has_route_map(const struct sdn_config *config, const char *name)
{
    const struct sdn_range range = find_range(config, SDN_ROUTE_RULES, name, '_');
    for (size_t i = 0; i < range.count; i++)
        if (strchr(range.items[i]->name + strlen(name) + 1, '_') == NULL)
            return true;
    return false;
}

bool sdn_subnet_network(const char *id, struct atl_cidr *ret_network)
{
    char text[ID_MAX];
    const char *first = strchr(id, '-');
    if (first == NULL || !atl_copy(text, sizeof text, first + 1))
        return false;
    char *last = strrchr(text, '-');
    if (last == NULL)
        return false;
    *last = '/';
    return sdn_address_parse(text, NULL, ret_network, NULL) == ATL_OK;
}

const char *sdn_subnet_id(const char *zone, const struct atl_cidr *network, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s-%s-%u", zone, network->text, network->prefix);
}

bool sdn_subnet_is_routed_host(const struct atl_cidr *network, const char *gateway)
{
    const struct atl_cidr address = atl_cidr_of(gateway);
    return network->family == ATL_IPV4 && network->prefix == 32 && address.text[0] != '\0' &&
           address.family == ATL_IPV4 && atl_cidr_order(&address, network) != 0;
}

bool sdn_zone_is(const Atoll__Sdn__V1__Zone *zone, const char *type)
{
    return strcmp(zone->type, type) == 0;
}

bool sdn_zone_has_node(const Atoll__Sdn__V1__Zone *zone, const char *node)
{
    return zone->settings->nodes == NULL || sdn_list_has(zone->settings->nodes, node);
}

bool sdn_zone_holds_gateways(const Atoll__Sdn__V1__Zone *zone)
{
    return sdn_zone_is(zone, "simple") || sdn_zone_is(zone, "evpn") || zone->settings->local_gateway;
}

bool sdn_zone_has_vrf(const struct sdn_config *config, const Atoll__Sdn__V1__Zone *zone)
{
    if (!sdn_zone_is(zone, "evpn"))
        return false;
    const struct sdn_range subnets = sdn_config_subnets(config, zone->id);
    for (size_t i = 0; i < subnets.count; i++) {
        const Atoll__Sdn__V1__Subnet *subnet = (const void *)subnets.items[i]->message;
        if (subnet->settings->gateway != NULL)
            return true;
    }
    return zone->settings->exitnodes != NULL;
}

bool sdn_zone_exits_at(const Atoll__Sdn__V1__Zone *zone, const char *node)
{
    return sdn_list_has(zone->settings->exitnodes, node);
}

bool sdn_fabric_is_member(const Atoll__Sdn__V1__Fabric *section)
{
    return strchr(section->id, '_') != NULL;
}

const char *sdn_fabric_protocol(const Atoll__Sdn__V1__Fabric *section)
{
    if (sdn_fabric_is_wireguard(section))
        return "wireguard";
    return atl_text_begins(section->type, "ospf") ? "ospf" : "openfabric";
}

bool sdn_fabric_is_wireguard(const Atoll__Sdn__V1__Fabric *section)
{
    return section != NULL && atl_text_begins(section->type, "wireguard");
}

bool sdn_fabric_has_node(const struct sdn_config *config, const Atoll__Sdn__V1__Fabric *fabric,
                         const char *node)
{
    const Atoll__Sdn__V1__Fabric *own = sdn_config_member(config, fabric->id, node);
    return fabric->settings->all_nodes || (own != NULL && !atl_text_is(own->member->role, "external"));
}

const Atoll__Sdn__V1__Fabric *sdn_zone_fabric(const struct sdn_config *config,
                                              const Atoll__Sdn__V1__Zone *zone)
{
    const Atoll__Sdn__V1__Controller *controller = sdn_config_controller(config, zone->settings->controller);
    return sdn_config_fabric(config,
                             controller != NULL ? controller->settings->fabric : zone->settings->fabric);
}
