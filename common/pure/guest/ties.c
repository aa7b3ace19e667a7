/* Finds the settings that tie a guest to nodes; see ties.h. */
#include "pure/guest/ties.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/ha.atl.h"
#include "atoll/ha/v1/ha.pb-c.h"
#include "atoll/sdn/v1/config.atl.h"
#include "atoll/sdn/v1/config.pb-c.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/formats/lines.h"

/* --- the files of the cluster --- */

static size_t read_sections(const struct atl_message *table, const char *id_field, const char *text,
                            struct atl_arena *arena, struct atl_section **ret_sections)
{
    size_t count = 0;
    if (text == NULL || atl_sections_decode(table, "type", id_field, text, strlen(text), arena, ret_sections,
                                            &count, NULL) != ATL_OK)
        return 0;
    return count;
}

static int by_vnet(const void *a, const void *b)
{
    return strcmp(((const struct atl_vnet_tie *)a)->vnet, ((const struct atl_vnet_tie *)b)->vnet);
}

static const struct atl_vnet_tie *find_tie(const struct atl_ties *ties, const char *name)
{
    const struct atl_vnet_tie key = {.vnet = name};
    if (name == NULL || ties->vnet_count == 0)
        return NULL;
    return bsearch(&key, ties->vnets, ties->vnet_count, sizeof key, by_vnet);
}

/* Each entry has the name of a zone in place of a vnet. */
static struct atl_ties read_limited_zones(const char *text, struct atl_arena *arena)
{
    struct atl_section *sections = NULL;
    const size_t count = read_sections(&atl_msg_sdn_v1_Zone, "id", text, arena, &sections);
    struct atl_ties zones = {.vnets = atl_arena_array(arena, struct atl_vnet_tie, count + 1)};
    for (size_t i = 0; i < count; i++) {
        const Atoll__Sdn__V1__Zone *zone = (const void *)sections[i].message;
        if (zone->id != NULL && zone->settings != NULL && zone->settings->nodes != NULL)
            zones.vnets[zones.vnet_count++] = (struct atl_vnet_tie){
                .vnet = zone->id, .nodes = atl_list_from_text(zone->settings->nodes, arena)};
    }
    qsort(zones.vnets, zones.vnet_count, sizeof *zones.vnets, by_vnet);
    return zones;
}

static struct atl_ties read_vnets(const struct atl_ties *zones, const char *text, struct atl_arena *arena)
{
    struct atl_section *sections = NULL;
    const size_t count =
        zones->vnet_count > 0 ? read_sections(&atl_msg_sdn_v1_Vnet, "id", text, arena, &sections) : 0;
    struct atl_ties ties = {.vnets = atl_arena_array(arena, struct atl_vnet_tie, count + 1)};
    for (size_t i = 0; i < count; i++) {
        const Atoll__Sdn__V1__Vnet *vnet = (const void *)sections[i].message;
        const struct atl_vnet_tie *zone = find_tie(zones, vnet->zone);
        if (vnet->id != NULL && zone != NULL)
            ties.vnets[ties.vnet_count++] = (struct atl_vnet_tie){.vnet = vnet->id, .nodes = zone->nodes};
    }
    qsort(ties.vnets, ties.vnet_count, sizeof *ties.vnets, by_vnet);
    return ties;
}

static bool is_one_node(const char *nodes, struct atl_arena *arena)
{
    return atl_list_from_text(nodes, arena).count == 1;
}

/* Fills in ties->pinned. Returns all resources that have a node rule. */
static struct atl_list read_node_rules(const char *text, struct atl_ties *ties, struct atl_arena *arena)
{
    struct atl_section *sections = NULL;
    const size_t count = read_sections(&atl_msg_ha_v1_Rule, "rule", text, arena, &sections);
    struct atl_list ruled = {0};
    for (size_t i = 0; i < count; i++) {
        const Atoll__Ha__V1__Rule *rule = (const void *)sections[i].message;
        if (rule->disable || rule->nodes == NULL)
            continue;
        const bool pins = rule->strict && is_one_node(rule->nodes, arena);
        const struct atl_list resources = atl_list_from_text(rule->resources, arena);
        for (size_t k = 0; k < resources.count; k++) {
            atl_list_append(&ruled, resources.items[k], arena);
            if (pins)
                atl_list_append(&ties->pinned, resources.items[k], arena);
        }
    }
    atl_list_sort(&ties->pinned);
    atl_list_sort(&ruled);
    return ruled;
}

static struct atl_list read_groups_of_one_node(const char *text, struct atl_arena *arena)
{
    struct atl_section *sections = NULL;
    const size_t count = read_sections(&atl_msg_ha_v1_Group, "group", text, arena, &sections);
    struct atl_list groups = {0};
    for (size_t i = 0; i < count; i++) {
        const Atoll__Ha__V1__Group *group = (const void *)sections[i].message;
        if (group->group != NULL && group->restricted && is_one_node(group->nodes, arena))
            atl_list_append(&groups, group->group, arena);
    }
    atl_list_sort(&groups);
    return groups;
}

/* The manager ignores the group of a resource that has a node rule. */
static struct atl_list read_restricted(const struct atl_ties_files *files, const struct atl_list *ruled,
                                       struct atl_arena *arena)
{
    const struct atl_list groups = read_groups_of_one_node(files->groups, arena);
    struct atl_list restricted = {0};
    if (groups.count == 0)
        return restricted;
    struct atl_section *sections = NULL;
    const size_t count = read_sections(&atl_msg_ha_v1_Resource, "sid", files->resources, arena, &sections);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Ha__V1__Resource *resource = (const void *)sections[i].message;
        if (resource->type == NULL || resource->sid == NULL || resource->group == NULL ||
            !atl_list_has(&groups, resource->group))
            continue;
        const char *sid = atl_arena_format(arena, "%s:%s", resource->type, resource->sid);
        if (!atl_list_has(ruled, sid))
            atl_list_append(&restricted, sid, arena);
    }
    atl_list_sort(&restricted);
    return restricted;
}

struct atl_ties atl_ties_read(const struct atl_ties_files *files, struct atl_arena *arena)
{
    const struct atl_ties limited = read_limited_zones(files->zones, arena);
    struct atl_ties ties = read_vnets(&limited, files->vnets, arena);
    const struct atl_list ruled = read_node_rules(files->rules, &ties, arena);
    ties.restricted = read_restricted(files, &ruled, arena);
    return ties;
}

/* --- the file of a guest --- */

static bool is_numbered_key(const char *line, size_t length, const char *const *names)
{
    for (; *names != NULL; names++) {
        size_t name = strlen(*names);
        if (length > name && strncmp(line, *names, name) == 0 &&
            strspn(line + name, "0123456789") == length - name)
            return true;
    }
    return false;
}

/* Returns the first line from `line` on that has such a key, or NULL. Sections are snapshots. */
static const char *find_line(const char *line, const char *const *names)
{
    while (*line != '\0' && *line != '[') {
        const size_t key = strcspn(line, ":\n");
        if (line[key] == ':' && is_numbered_key(line, key, names))
            return line;
        line += strcspn(line, "\n");
        line += *line == '\n';
    }
    return NULL;
}

static const char *bridge_of(const char *value, struct atl_arena *arena)
{
    char *rest = atl_arena_strndup(arena, value, strcspn(value, "\n"));
    for (char *part; (part = atl_text_item(&rest, ",")) != NULL;)
        if (atl_text_begins(part, "bridge="))
            return part + strlen("bridge=");
    return NULL;
}

const struct atl_vnet_tie *atl_ties_find_vnets(const struct atl_ties *ties, const char *config,
                                               struct atl_arena *arena)
{
    static const char *const names[] = {"net", NULL};
    static const struct atl_vnet_tie none;
    struct atl_vnet_tie *found = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (const char *line = config; ties->vnet_count > 0 && (line = find_line(line, names)) != NULL;
         line += strcspn(line, "\n")) {
        const size_t key = strcspn(line, ":");
        const struct atl_vnet_tie *tie = find_tie(ties, bridge_of(line + key + 1, arena));
        if (tie == NULL)
            continue;
        found = atl_arena_grow(arena, found, count, &capacity, sizeof *found);
        found[count] = *tie;
        found[count++].key = atl_arena_strndup(arena, line, key);
    }
    if (count == 0)
        return &none;
    found = atl_arena_grow(arena, found, count, &capacity, sizeof *found);
    found[count] = none;
    return found;
}

static const char *find_host_device(const char *config)
{
    static const char *const names[] = {"hostpci", "usb", "dev", NULL};
    for (const char *line = config; (line = find_line(line, names)) != NULL; line += strcspn(line, "\n")) {
        const char *value = strchr(line, ':') + 1;
        if (!atl_text_begins(value + strspn(value, " "), "spice"))
            return line;
    }
    return NULL;
}

bool atl_ties_has_host_device(const char *config)
{
    return find_host_device(config) != NULL;
}

struct atl_coded_text atl_ties_describe(const struct atl_ties *ties, const char *sid, const char *config,
                                        const char *node, struct atl_arena *arena)
{
    const char *device = find_host_device(config);
    if (device != NULL)
        return atl_coded_format(arena, ATL_CODED("tie-device", "%.*s is a device of the host"),
                                (int)strcspn(device, ":"), device);
    for (const struct atl_vnet_tie *tie = atl_ties_find_vnets(ties, config, arena); tie->key != NULL; tie++)
        if (tie->nodes.count == 1 && atl_list_has(&tie->nodes, node))
            return atl_coded_format(arena,
                                    ATL_CODED("tie-vnet", "%s is on vnet '%s', which no other node has"),
                                    tie->key, tie->vnet);
    if (atl_list_has(&ties->pinned, sid))
        return atl_coded_format(arena, ATL_CODED("tie-rule", "a strict rule allows only one node"));
    if (atl_list_has(&ties->restricted, sid))
        return atl_coded_format(arena, ATL_CODED("tie-group", "its restricted group allows only one node"));
    return (struct atl_coded_text){0};
}
