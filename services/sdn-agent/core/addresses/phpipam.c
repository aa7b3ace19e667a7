/* The REST API of phpIPAM, with the static token of an app. */
#include <string.h>

#include "core/addresses/ipam_driver.h"
#include "pure/codec/json_write.h"

/* A search without a result has status 404, or status 200 without success. *ret_answer may stay NULL. */
static enum atl_code call(const struct sdn_api *api, struct sdn_api_request request, json_object **ret_answer,
                          struct atl_error *err)
{
    struct atl_error error = {0};
    const bool is_search = strcmp(request.method, "GET") == 0;
    const enum atl_code code = sdn_api_call(api, request, ret_answer, &error);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT && is_search ? ATL_OK
                                                 : atl_fail_as(err, code, NULL, error.text, error.coding);
    json_object *body = atl_json_get(*ret_answer, "body");
    if (atl_json_get(body, "success") == NULL || (!is_search && atl_json_number(body, "success") == 0))
        return atl_fail(err, ATL_E_STATE, NULL, "%s %s had no success: %.200s", request.method, request.path,
                        atl_json_text(body, "message"));
    return ATL_OK;
}

static json_object *data_of(json_object *answer)
{
    return atl_json_get(atl_json_get(answer, "body"), "data");
}

static enum atl_code find_subnet(struct sdn_ipam_subnet *subnet, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    struct atl_arena *arena = subnet->api->arena;
    const char *path = atl_arena_format(arena, "subnets/cidr/%s/", atl_cidr_to_text(&subnet->network, arena));
    const enum atl_code code = call(subnet->api, (struct sdn_api_request){"GET", path, NULL}, &answer, err);
    subnet->id = atl_json_number(atl_json_find(data_of(answer), "sectionId",
                                               atl_arena_format(arena, "%" PRIu32, subnet->api->section)),
                                 "id");
    return code;
}

static enum atl_code add_subnet(struct sdn_ipam_subnet *subnet, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    const char *body =
        atl_json_format(subnet->api->arena, "{'subnet':'%s','mask':%u,'sectionId':%" PRIu32 "}",
                        subnet->network.text, subnet->network.prefix, subnet->api->section);
    const enum atl_code code =
        call(subnet->api, (struct sdn_api_request){"POST", "subnets/", body}, &answer, err);
    subnet->id = atl_json_number(atl_json_get(answer, "body"), "id");
    return code;
}

static enum atl_code find_entry(const struct sdn_ipam_subnet *subnet, struct sdn_ipam_entry *entry,
                                struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    struct atl_arena *arena = subnet->api->arena;
    const char *path = atl_arena_format(arena, "addresses/search/%s/", entry->address.text);
    const enum atl_code code = call(subnet->api, (struct sdn_api_request){"GET", path, NULL}, &answer, err);
    json_object *found =
        atl_json_find(data_of(answer), "subnetId", atl_arena_format(arena, "%" PRId64, subnet->id));
    entry->id = atl_json_number(found, "id");
    entry->description = atl_arena_strdup(arena, atl_json_text(found, "description"));
    return code;
}

static const char *path_of(const struct sdn_ipam_subnet *subnet, int64_t id)
{
    return atl_arena_format(subnet->api->arena, "addresses/%" PRId64 "/", id);
}

/* An update must not name the address or the subnet. */
static enum atl_code put_entry(const struct sdn_ipam_subnet *subnet, const struct sdn_ipam_entry *entry,
                               struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    struct atl_arena *arena = subnet->api->arena;
    const char *details =
        atl_json_format(arena, "'hostname':'%s','description':'%s'", entry->hostname, entry->description);
    const char *mac = entry->mac[0] != '\0' ? atl_json_format(arena, ",'mac':'%s'", entry->mac) : "";
    struct sdn_api_request request = {
        "POST", "addresses/",
        atl_json_format(arena, "{'ip':'%s','subnetId':%" PRId64 ",'is_gateway':%d,%s%s}", entry->address.text,
                        subnet->id, entry->is_gateway, details, mac)};
    if (entry->id != 0)
        request = (struct sdn_api_request){"PATCH", path_of(subnet, entry->id),
                                           atl_arena_format(arena, "{%s}", details)};
    return call(subnet->api, request, &answer, err);
}

static enum atl_code remove_entry(const struct sdn_ipam_subnet *subnet, int64_t id, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    return call(subnet->api, (struct sdn_api_request){"DELETE", path_of(subnet, id), NULL}, &answer, err);
}

static enum atl_code list_entries(const struct sdn_ipam_subnet *subnet, struct sdn_reservations *used,
                                  struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    const char *path = atl_arena_format(subnet->api->arena, "subnets/%" PRId64 "/addresses/", subnet->id);
    const enum atl_code code = call(subnet->api, (struct sdn_api_request){"GET", path, NULL}, &answer, err);
    for (size_t i = 0; i < atl_json_length(data_of(answer)); i++)
        sdn_ipam_add_used(subnet, atl_json_text(atl_json_at(data_of(answer), i), "ip"), used);
    return code;
}

const struct sdn_ipam_driver sdn_phpipam_driver = {.find_subnet = find_subnet,
                                                   .add_subnet = add_subnet,
                                                   .find = find_entry,
                                                   .put = put_entry,
                                                   .remove = remove_entry,
                                                   .list = list_entries};
