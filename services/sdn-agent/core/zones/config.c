/* Reads, writes and searches the files of the software-defined network; see config.h. */
#include "core/zones/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/sdn/v1/config.atl.h"
#include "pure/array.h"
#include "pure/text.h"

enum { ID_MAX = 96 };

const struct sdn_file_kind sdn_file_kinds[SDN_CONFIG_FILES] = {
    [SDN_ZONES] = {"zones.cfg", "zone", &atl_msg_sdn_v1_Zone},
    [SDN_VNETS] = {"vnets.cfg", "vnet", &atl_msg_sdn_v1_Vnet},
    [SDN_SUBNETS] = {"subnets.cfg", "subnet", &atl_msg_sdn_v1_Subnet},
    [SDN_CONTROLLERS] = {"controllers.cfg", "controller", &atl_msg_sdn_v1_Controller},
    [SDN_FABRICS] = {"fabrics.cfg", "fabric", &atl_msg_sdn_v1_Fabric},
    [SDN_PREFIX_LISTS] = {"prefix-lists.cfg", "prefix list", &atl_msg_sdn_v1_PrefixList},
    [SDN_ROUTE_RULES] = {"route-maps.cfg", "route map entry", &atl_msg_sdn_v1_RouteRule},
};

static int by_name(const void *a, const void *b)
{
    const struct atl_section *left = *(const struct atl_section *const *)a;
    const struct atl_section *right = *(const struct atl_section *const *)b;
    int order = strcmp(left->name, right->name);
    return order != 0 ? order : (left > right) - (left < right);
}

static void index_sections(struct sdn_sections *sections, struct atl_arena *arena)
{
    sections->by_name = atl_arena_array(arena, const struct atl_section *, sections->count + 1);
    for (size_t i = 0; i < sections->count; i++)
        sections->by_name[i] = &sections->items[i];
    qsort(sections->by_name, sections->count, sizeof(void *), by_name);
}

void sdn_config_read(struct sdn_config *config, enum sdn_config_file file, const char *bytes, size_t size,
                     struct atl_arena *arena)
{
    struct sdn_sections *sections = &config->files[file];
    *sections = (struct sdn_sections){0};
    atl_digest(bytes, size, sections->digest);
    if (atl_sections_decode(sdn_file_kinds[file].table, "type", "id", bytes, size, arena, &sections->items,
                            &sections->count, NULL) != ATL_OK)
        config->fault =
            atl_arena_format(arena, "sdn/%s is not a text file, or is too long", sdn_file_kinds[file].name);
    index_sections(sections, arena);
}

void sdn_config_write(const struct sdn_config *config, enum sdn_config_file file, struct atl_buf *out)
{
    atl_sections_encode(sdn_file_kinds[file].table, "type", "id", config->files[file].items,
                        config->files[file].count, out);
}

void sdn_config_put(struct sdn_config *config, enum sdn_config_file file, const char *name,
                    ProtobufCMessage *message, struct atl_arena *arena)
{
    struct sdn_sections *sections = &config->files[file];
    const struct atl_section *old = sdn_config_find(config, file, name);
    struct atl_section *items = atl_arena_array(arena, struct atl_section, sections->count + 1);
    size_t count = 0;
    atl_assert(sections->count == 0 || sections->items != NULL);
    for (size_t i = 0; i < sections->count; i++) {
        if (&sections->items[i] == old && message == NULL)
            continue;
        items[count++] = sections->items[i];
        if (&sections->items[i] == old)
            items[count - 1].message = message;
    }
    if (old == NULL && message != NULL)
        items[count++] = (struct atl_section){.name = name, .message = message};
    sections->items = items;
    sections->count = count;
    index_sections(sections, arena);
}

/* The position of the first name that is not less than this one. */
static size_t lower_bound(const struct sdn_sections *sections, const char *name)
{
    return ATL_SEEK(at, sections->count, strcmp(sections->by_name[at]->name, name) < 0);
}

const struct atl_section *sdn_config_find(const struct sdn_config *config, enum sdn_config_file file,
                                          const char *name)
{
    const struct sdn_sections *sections = &config->files[file];
    if (name == NULL)
        return NULL;
    size_t at = lower_bound(sections, name);
    return at < sections->count && strcmp(sections->by_name[at]->name, name) == 0 ? sections->by_name[at]
                                                                                  : NULL;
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

static struct sdn_range find_range(const struct sdn_sections *sections, const char *owner, char separator)
{
    char prefix[ID_MAX];
    (void)snprintf(prefix, sizeof prefix, "%s%c", owner, separator);
    size_t first = lower_bound(sections, prefix);
    size_t end = first;
    while (end < sections->count && atl_text_begins(sections->by_name[end]->name, prefix))
        end++;
    if (end <= first)
        return (struct sdn_range){0};
    return (struct sdn_range){.items = sections->by_name + first, .count = end - first};
}

struct sdn_range sdn_config_subnets(const struct sdn_config *config, const char *zone)
{
    return find_range(&config->files[SDN_SUBNETS], zone, '-');
}

struct sdn_range sdn_config_members(const struct sdn_config *config, const char *fabric)
{
    return find_range(&config->files[SDN_FABRICS], fabric, '_');
}

bool sdn_config_has_route_map(const struct sdn_config *config, const char *name)
{
    const struct sdn_range range = find_range(&config->files[SDN_ROUTE_RULES], name, '_');
    for (size_t i = 0; i < range.count; i++)
        if (strchr(range.items[i]->name + strlen(name) + 1, '_') == NULL)
            return true;
    return false;
}

bool sdn_subnet_network(const char *id, struct sdn_address *ret_network)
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

const char *sdn_subnet_id(const char *zone, const struct sdn_address *network, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s-%s-%u", zone, network->text, network->prefix);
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
    return atl_text_begins(section->type, "ospf") ? "ospf" : "openfabric";
}
