/* The REST API of NetBox. Atoll uses the global table, outside all VRFs. */
#include "core/addresses/ipam_driver.h"

#include "pure/base/array.h"
#include "pure/codec/json_write.h"

constexpr int PAGE_SIZE = 250;
constexpr int PAGES_MAX = 64;

/* *ret_results is borrowed from *ret_answer. */
static enum atl_code search(const struct sdn_api *api, const char *query, json_object **ret_answer,
                            json_object **ret_results, struct atl_error *err)
{
    const char *path = atl_arena_format(api->arena, "ipam/%s&vrf_id=null", query);
    ATL_TRY(sdn_api_call(api, (struct sdn_api_request){"GET", path, NULL}, ret_answer, err));
    *ret_results = atl_json_member(atl_json_get(*ret_answer, "body"), "results", json_type_array);
    return *ret_results != NULL
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "GET %s answered without results; check url", path);
}

static enum atl_code find_subnet(struct sdn_ipam_subnet *subnet, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    struct atl_arena *arena = subnet->api->arena;
    json_object *results = NULL;
    const enum atl_code code =
        search(subnet->api,
               atl_arena_format(arena, "prefixes/?prefix=%s", atl_cidr_to_text(&subnet->network, arena)),
               &answer, &results, err);
    subnet->id = atl_json_number(atl_json_at(results, 0), "id");
    return code;
}

static enum atl_code add_subnet(struct sdn_ipam_subnet *subnet, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    struct atl_arena *arena = subnet->api->arena;
    const char *body = atl_json_format(arena, "{'prefix':'%s'}", atl_cidr_to_text(&subnet->network, arena));
    const enum atl_code code =
        sdn_api_call(subnet->api, (struct sdn_api_request){"POST", "ipam/prefixes/", body}, &answer, err);
    subnet->id = atl_json_number(atl_json_get(answer, "body"), "id");
    return code;
}

static enum atl_code find_entry(const struct sdn_ipam_subnet *subnet, struct sdn_ipam_entry *entry,
                                struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    struct atl_arena *arena = subnet->api->arena;
    json_object *results = NULL;
    const enum atl_code code =
        search(subnet->api, atl_arena_format(arena, "ip-addresses/?address=%s", entry->address.text), &answer,
               &results, err);
    entry->id = atl_json_number(atl_json_at(results, 0), "id");
    entry->description = atl_arena_strdup(arena, atl_json_text(atl_json_at(results, 0), "description"));
    return code;
}

static const char *path_of(const struct sdn_ipam_subnet *subnet, int64_t id)
{
    return atl_arena_format(subnet->api->arena, "ipam/ip-addresses/%" PRId64 "/", id);
}

static enum atl_code put_entry(const struct sdn_ipam_subnet *subnet, const struct sdn_ipam_entry *entry,
                               struct atl_error *err)
{
    struct sdn_api_request request = {
        "POST", "ipam/ip-addresses/",
        atl_json_format(subnet->api->arena, "{'address':'%s/%u','dns_name':'%s','description':'%s'}",
                        entry->address.text, subnet->network.prefix, entry->hostname, entry->description)};
    if (entry->id != 0)
        request = (struct sdn_api_request){"PATCH", path_of(subnet, entry->id), request.body};
    return sdn_api_call(subnet->api, request, NULL, err);
}

static enum atl_code remove_entry(const struct sdn_ipam_subnet *subnet, int64_t id, struct atl_error *err)
{
    return sdn_api_call(subnet->api, (struct sdn_api_request){"DELETE", path_of(subnet, id), NULL}, NULL,
                        err);
}

typedef void row_fn(const struct sdn_ipam_subnet *subnet, json_object *row, void *user);

static enum atl_code list_table(const struct sdn_ipam_subnet *subnet, const char *table, row_fn *add,
                                void *user, struct atl_error *err)
{
    struct atl_arena *arena = subnet->api->arena;
    size_t offset = 0;
    for (size_t page = 0; page < PAGES_MAX; page++) {
        ATL_JSON_AT_EXIT json_object *answer = NULL;
        json_object *results = NULL;
        const char *query = atl_arena_format(arena, "%s/?parent=%s&limit=%d&offset=%zu", table,
                                             atl_cidr_to_text(&subnet->network, arena), PAGE_SIZE, offset);
        const enum atl_code code = search(subnet->api, query, &answer, &results, err);
        for (size_t i = 0; i < atl_json_length(results) && i < PAGE_SIZE; i++, offset++)
            add(subnet, atl_json_at(results, i), user);
        if (code != ATL_OK || atl_json_text(atl_json_get(answer, "body"), "next")[0] == '\0')
            return code;
    }
    return ATL_OK;
}

static void add_used_address(const struct sdn_ipam_subnet *subnet, json_object *row, void *used)
{
    sdn_ipam_add_used(subnet, atl_json_text(row, "address"), used);
}

static enum atl_code list_entries(const struct sdn_ipam_subnet *subnet, struct sdn_reservations *used,
                                  struct atl_error *err)
{
    return list_table(subnet, "ip-addresses", add_used_address, used, err);
}

static bool has_mark(json_object *row, const char *name)
{
    return json_object_get_boolean(atl_json_member(row, name, json_type_boolean));
}

/* A range without a mark may be one that Proxmox VE has made for dhcp-range. */
static void add_marked_range(const struct sdn_ipam_subnet *subnet, json_object *row, void *user)
{
    struct sdn_ipam_ranges *ranges = user;
    const struct sdn_ipam_range range = {.first = atl_cidr_of(atl_json_text(row, "start_address")),
                                         .last = atl_cidr_of(atl_json_text(row, "end_address"))};
    if ((has_mark(row, "mark_populated") || has_mark(row, "mark_utilized")) && range.first.text[0] != '\0' &&
        range.last.text[0] != '\0')
        ATL_PUSH(subnet->api->arena, ranges, range);
}

static enum atl_code list_ranges(const struct sdn_ipam_subnet *subnet, struct sdn_ipam_ranges *ranges,
                                 struct atl_error *err)
{
    return list_table(subnet, "ip-ranges", add_marked_range, ranges, err);
}

const struct sdn_ipam_driver sdn_netbox_driver = {.find_subnet = find_subnet,
                                                  .add_subnet = add_subnet,
                                                  .find = find_entry,
                                                  .put = put_entry,
                                                  .remove = remove_entry,
                                                  .list = list_entries,
                                                  .list_ranges = list_ranges};
