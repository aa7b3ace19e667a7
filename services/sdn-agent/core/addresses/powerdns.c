/*
 * The HTTP API of PowerDNS. A comment on each set of records names its guest, so that no guest can take the
 * name of another guest or host.
 */
#include <string.h>

#include "core/addresses/api.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"

#define ACCOUNT "atoll"

struct rrset {
    const struct sdn_api *api;
    const char *zone; /* it and the name end with a dot */
    const char *name;
    const char *type;
    const char *content;
    const char *owner;
};

/* Collects the other records of the set. `is_foreign` tells whether others have records of this name. */
struct found {
    struct atl_buf others;
    bool has_content;
    bool is_foreign;
};

static void read_rrset(const struct rrset *own, json_object *rrset, struct found *found)
{
    json_object *comment = atl_json_find(atl_json_get(rrset, "comments"), "account", ACCOUNT);
    json_object *record = NULL;
    if (strcmp(atl_json_text(rrset, "name"), own->name) != 0 || atl_json_item(rrset, "records", 0) == NULL)
        return;
    const bool is_foreign = strcmp(atl_json_text(comment, "content"), own->owner) != 0;
    found->is_foreign = found->is_foreign || is_foreign;
    if (is_foreign || strcmp(atl_json_text(rrset, "type"), own->type) != 0)
        return;
    for (size_t i = 0; (record = atl_json_item(rrset, "records", i)) != NULL; i++) {
        const char *content = atl_json_text(record, "content");
        if (strcmp(content, own->content) == 0) {
            found->has_content = true;
            continue;
        }
        atl_buf_text(&found->others, found->others.length > 0 ? ",{\"content\":" : "{\"content\":");
        atl_json_string(&found->others, content, strlen(content));
        atl_buf_text(&found->others, ",\"disabled\":false}");
    }
}

static enum atl_code write_rrset(const struct rrset *own, const struct atl_buf *records,
                                 struct atl_error *err)
{
    struct atl_arena *arena = own->api->arena;
    const char *change =
        records->length == 0
            ? "\"DELETE\""
            : atl_json_format(arena,
                              "'REPLACE','ttl':%" PRIu32
                              ",'records':[%s],'comments':[{'content':'%s','account':'" ACCOUNT "'}]",
                              own->api->ttl, records->data, own->owner);
    const struct sdn_api_request request = {
        "PATCH", atl_arena_format(arena, "zones/%s", own->zone),
        atl_json_format(arena, "{'rrsets':[{'name':'%s','type':'%s','changetype':%s}]}", own->name, own->type,
                        change)};
    return sdn_api_call(own->api, request, NULL, err);
}

static enum atl_code put_record(const struct rrset *own, bool is_present, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    struct found found = {0};
    const char *path = atl_arena_format(own->api->arena, "zones/%s?rrset_name=%s", own->zone, own->name);
    ATL_TRY(sdn_api_call(own->api, (struct sdn_api_request){"GET", path, NULL}, &answer, err));
    json_object *rrsets = atl_json_member(atl_json_get(answer, "body"), "rrsets", json_type_array);
    if (rrsets == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "GET %s answered without rrsets; check url", path);
    for (size_t i = 0; i < atl_json_length(rrsets); i++)
        read_rrset(own, atl_json_at(rrsets, i), &found);
    if (is_present)
        atl_json_add(&found.others, "%s{'content':'%s','disabled':false}", found.others.length > 0 ? "," : "",
                     own->content);
    enum atl_code code = ATL_OK;
    if (is_present && found.is_foreign && !found.has_content)
        code = atl_fail(err, ATL_E_STATE, NULL, "another guest or host has the name %s", own->name);
    else if (is_present != found.has_content)
        code = write_rrset(own, &found.others, err);
    atl_buf_done(&found.others);
    return code;
}

/* Returns the length of the name's last labels if they are the zone, otherwise 0. */
static size_t match_zone(const char *name, const char *zone)
{
    const size_t length = strlen(zone);
    const size_t rest = strlen(name) - length;
    return length < strlen(name) && name[rest - 1] == '.' && strcmp(name + rest, zone) == 0 ? length : 0;
}

/* Puts the record into the zone `exact`, or with NULL into the longest zone that covers its name. */
static enum atl_code put_into_zone(struct rrset *own, const char *exact, bool is_present,
                                   struct atl_error *err)
{
    atl_assert(own->name != NULL);
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    const char *path = exact != NULL ? atl_arena_format(own->api->arena, "zones?dnssec=false&zone=%s", exact)
                                     : "zones?dnssec=false";
    const enum atl_code code =
        sdn_api_call(own->api, (struct sdn_api_request){"GET", path, NULL}, &answer, err);
    json_object *zones = atl_json_member(answer, "body", json_type_array);
    size_t longest = 0;
    if (code != ATL_OK || zones == NULL)
        return code != ATL_OK
                   ? code
                   : atl_fail(err, ATL_E_STATE, NULL, "GET %s answered without zones; check url", path);
    for (size_t i = 0; i < atl_json_length(zones); i++) {
        const size_t length = match_zone(own->name, atl_json_text(atl_json_at(zones, i), "name"));
        longest = length > longest ? length : longest;
    }
    if (longest == 0)
        return is_present ? atl_fail(err, ATL_E_STATE, NULL, "it has no zone %s %s",
                                     exact != NULL ? "named" : "for", exact ?: own->name)
                          : ATL_OK;
    own->zone = own->name + strlen(own->name) - longest;
    return put_record(own, is_present, err);
}

static const char *owner_of(const struct sdn_reservation *reservation, struct atl_arena *arena)
{
    return atl_arena_format(arena, "guest %" PRIu32, reservation->vmid);
}

enum atl_code sdn_dns_put_name(const struct sdn_api *api, const struct sdn_reservation *reservation,
                               bool is_present, struct atl_error *err)
{
    struct rrset own = {.api = api,
                        .name = atl_arena_format(api->arena, "%s.", reservation->name),
                        .type = reservation->address.family == ATL_IPV4 ? "A" : "AAAA",
                        .content = reservation->address.text,
                        .owner = owner_of(reservation, api->arena)};
    return put_into_zone(&own, atl_arena_format(api->arena, "%s.", reservation->domain), is_present, err);
}

static const char *reverse_name(const struct atl_cidr *address, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf name = {0};
    const uint8_t *bytes = atl_cidr_bytes(address);
    if (address->family == ATL_IPV4)
        return atl_arena_format(arena, "%u.%u.%u.%u.in-addr.arpa.", bytes[3], bytes[2], bytes[1], bytes[0]);
    for (size_t i = atl_cidr_size(address); i > 0; i--)
        atl_buf_printf(&name, "%x.%x.", bytes[i - 1] & 0xfU, (unsigned int)bytes[i - 1] >> 4);
    return atl_arena_format(arena, "%sip6.arpa.", name.data);
}

enum atl_code sdn_dns_put_pointer(const struct sdn_api *api, const struct sdn_reservation *reservation,
                                  bool is_present, struct atl_error *err)
{
    struct rrset own = {.api = api,
                        .name = reverse_name(&reservation->address, api->arena),
                        .type = "PTR",
                        .content = atl_arena_format(api->arena, "%s.", reservation->name),
                        .owner = owner_of(reservation, api->arena)};
    const bool is_fixed =
        reservation->address.family == ATL_IPV6 && api->reverse_prefix != 0 && api->reverse_prefix < 128;
    return put_into_zone(&own, is_fixed ? own.name + (size_t)2 * (32 - api->reverse_prefix / 4) : NULL,
                         is_present, err);
}
