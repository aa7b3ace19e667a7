/* Reads the JSON of vtysh. FRR 8 and 10 differ in the names of some keys. */
#include <string.h>

#include "atoll/sdn/v1/status.msg.h"
#include "core/zones/frr.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

/* Returns a copy of the first of the two members that is a text, or "". */
static char *copy_text(json_object *object, const char *key, const char *other_key, struct atl_arena *arena)
{
    const char *text = atl_json_text(object, key);
    return atl_arena_strdup(arena, text[0] != '\0' ? text : atl_json_text(object, other_key));
}

static bool has_interface(const Atoll__Sdn__V1__MemberSettings *member, const char *name)
{
    const size_t length = strcspn(name, ":"); /* OSPF appends the address */
    for (size_t i = 0; i < member->n_interfaces; i++)
        if (strlen(member->interfaces[i]->name) == length &&
            strncmp(member->interfaces[i]->name, name, length) == 0)
            return true;
    return false;
}

void sdn_frr_read_zone_routes(const char *json, struct atl_arena *arena, Atoll__Sdn__V1__ZoneRouteList *list)
{
    ATL_JSON_AT_EXIT json_object *table = atl_json_parse(json, strlen(json));
    size_t capacity = list->n_entry;
    if (table == NULL)
        return;
    json_object_object_foreach(table, prefix, routes)
    {
        json_object *route = atl_json_find(routes, "selected", "true");
        route = route ?: atl_json_at(routes, 0);
        if (route == NULL || atl_text_begins(prefix, "fe80:"))
            continue;
        auto row = pb_sdn_zone_route_new(arena);
        row->ip = atl_arena_strdup(arena, prefix);
        row->protocol = copy_text(route, "protocol", "protocol", arena);
        row->metric = (uint32_t)atl_json_number(route, "metric");
        json_object *hop = NULL;
        for (size_t i = 0; (hop = atl_json_item(route, "nexthops", i)) != NULL; i++) {
            const char *via = copy_text(hop, "ip", "interfaceName", arena);
            pb_sdn_zone_route_add_nexthops(row, arena, NULL, via[0] != '\0' ? via : "unreachable");
        }
        pb_sdn_zone_route_list_add_entry(list, arena, &capacity, row);
    }
}

void sdn_frr_read_hosts(const char *json, const char *local, struct atl_arena *arena,
                        Atoll__Sdn__V1__VnetHostList *list)
{
    ATL_JSON_AT_EXIT json_object *table = atl_json_parse(json, strlen(json));
    size_t capacity = list->n_entry;
    if (table == NULL)
        return;
    json_object_object_foreach(table, address, host)
    {
        if (atl_json_text(host, "mac")[0] == '\0')
            continue;
        const char *remote = atl_json_text(host, "remoteVtep");
        auto row = pb_sdn_vnet_host_new(arena);
        row->ip = atl_arena_strdup(arena, address);
        row->mac = copy_text(host, "mac", "mac", arena);
        row->nexthop = atl_arena_strdup(arena, remote[0] != '\0' ? remote : local);
        pb_sdn_vnet_host_list_add_entry(list, arena, &capacity, row);
    }
}

static void read_ospf_neighbors(json_object *neighbors, const Atoll__Sdn__V1__MemberSettings *member,
                                struct atl_arena *arena, Atoll__Sdn__V1__NeighborList *list)
{
    size_t capacity = list->n_entry;
    json_object_object_foreach(neighbors, id, links)
    {
        json_object *link = NULL;
        for (size_t i = 0; (link = atl_json_at(links, i)) != NULL; i++) {
            if (!has_interface(member, atl_json_text(link, "ifaceName")))
                continue;
            auto row = pb_sdn_neighbor_new(arena);
            row->neighbor = atl_arena_strdup(arena, id);
            row->status = copy_text(link, "nbrState", "state", arena);
            row->uptime = copy_text(link, "upTime", "upTime", arena);
            pb_sdn_neighbor_list_add_entry(list, arena, &capacity, row);
        }
    }
}

static void read_circuits(json_object *area, const Atoll__Sdn__V1__MemberSettings *member,
                          struct atl_arena *arena, Atoll__Sdn__V1__NeighborList *list)
{
    size_t capacity = list->n_entry;
    json_object *circuit = NULL;
    for (size_t i = 0; (circuit = atl_json_item(area, "circuits", i)) != NULL; i++) {
        json_object *link = atl_json_member(circuit, "interface", json_type_object);
        if (!has_interface(member, atl_json_text(link, "name")))
            continue;
        auto row = pb_sdn_neighbor_new(arena);
        row->neighbor = copy_text(circuit, "adj", "adj", arena);
        row->status = copy_text(link, "state", "state", arena);
        row->uptime = copy_text(link, "last-ago", "last-ago", arena);
        pb_sdn_neighbor_list_add_entry(list, arena, &capacity, row);
    }
}

void sdn_frr_read_neighbors(const char *json, const Atoll__Sdn__V1__MemberSettings *member,
                            struct atl_arena *arena, Atoll__Sdn__V1__NeighborList *list)
{
    ATL_JSON_AT_EXIT json_object *answer = atl_json_parse(json, strlen(json));
    json_object *neighbors = atl_json_member(answer, "neighbors", json_type_object);
    json_object *area = NULL;
    if (neighbors != NULL)
        read_ospf_neighbors(neighbors, member, arena, list);
    for (size_t i = 0; (area = atl_json_item(answer, "areas", i)) != NULL; i++)
        read_circuits(area, member, arena, list);
}

void sdn_frr_read_fabric_routes(const char *json, const Atoll__Sdn__V1__MemberSettings *member,
                                struct atl_arena *arena, Atoll__Sdn__V1__FabricRouteList *list)
{
    ATL_JSON_AT_EXIT json_object *table = atl_json_parse(json, strlen(json));
    size_t capacity = list->n_entry;
    if (table == NULL)
        return;
    json_object_object_foreach(table, prefix, routes)
    {
        auto row = pb_sdn_fabric_route_new(arena);
        json_object *hop = NULL;
        row->route = atl_arena_strdup(arena, prefix);
        for (size_t i = 0; (hop = atl_json_item(atl_json_at(routes, 0), "nexthops", i)) != NULL; i++)
            if (has_interface(member, atl_json_text(hop, "interfaceName")) &&
                atl_json_text(hop, "ip")[0] != '\0')
                pb_sdn_fabric_route_add_via(row, arena, NULL, copy_text(hop, "ip", "ip", arena));
        if (row->n_via > 0)
            pb_sdn_fabric_route_list_add_entry(list, arena, &capacity, row);
    }
}
