/* Lists and shows the sections of all files. */
#include <string.h>

#include "atoll/sdn/v1/config.atl.h"
#include "atoll/sdn/v1/routing.msg.h"
#include "core/zones/check.h"
#include "pure/base/text.h"
#include "tree/cache_text.h"
#include "zones/sections.h"

static struct sdn_view view_of(const struct sdn_section_request *query)
{
    const struct sdn_config *files = sdn_zones_pending(query->sdn);
    return (struct sdn_view){.shown = query->is_pending || query->is_running ? sdn_zones_running(query->sdn)
                                                                             : files,
                             .waiting = query->is_pending ? files : NULL,
                             .file = query->file,
                             .table = query->row};
}

const char *sdn_sections_name(const struct sdn_section_request *query, const struct sdn_config *config)
{
    return query->file == SDN_SUBNETS ? sdn_subnet_name(config, query->vnet, query->name, query->arena)
                                      : query->name;
}

static bool has_owner(const char *name, const char *owner)
{
    return owner == NULL || (atl_text_begins(name, owner) && strrchr(name, '_') == name + strlen(owner));
}

bool sdn_sections_match(const struct sdn_section_request *query, const struct atl_section *section)
{
    const void *message = section->message;
    if (query->file == SDN_SUBNETS)
        return query->vnet == NULL ||
               atl_text_is(((const Atoll__Sdn__V1__Subnet *)message)->vnet, query->vnet);
    if (query->file == SDN_FABRICS && sdn_fabric_is_member(message) != query->is_member)
        return false;
    return has_owner(section->name, query->owner) &&
           (query->type == NULL ||
            atl_text_is(query->type,
                        atl_message_text(sdn_file_kinds[query->file].table, message, "type", query->arena)));
}

static bool may_see(const struct sdn_section_request *query, const struct sdn_view *view,
                    const struct atl_section *section)
{
    static const char *const node_audit[] = {"Sys.Audit", "Sys.Modify", NULL};
    const bool is_applied = section == sdn_config_find(view->shown, view->file, section->name);
    const char *path =
        sdn_section_acl_path(is_applied ? view->shown : view->waiting, view->file, section, query->arena);
    return sdn_request_may(query->sdn, query->request, path, sdn_may_read) &&
           (!query->is_member ||
            sdn_request_may(query->sdn, query->request,
                            atl_arena_format(query->arena, "/nodes/%s", strchr(section->name, '_') + 1),
                            node_audit));
}

void sdn_sections_warn(struct atl_request *request, const struct sdn_config *config,
                       enum sdn_config_file file, const struct atl_section *section)
{
    if (section == NULL || sdn_section_check(config, file, section, NULL) != ATL_OK)
        return;
    for (const char *const *text =
             sdn_section_idle_settings(config, file, section, atl_request_arena(request));
         *text != NULL; text++)
        atl_request_warn(request, "%s", *text);
}

static void warn_of_row(const struct sdn_section_request *query, const struct sdn_view *view,
                        const char *name)
{
    const struct sdn_config *newest = view->waiting ?: view->shown;
    sdn_sections_warn(query->request, newest, view->file, sdn_config_find(newest, view->file, name));
}

/* Returns an array of the rows that the caller may see. */
static void *collect_rows(const struct sdn_section_request *query, size_t *ret_count)
{
    const struct sdn_view view = view_of(query);
    ProtobufCMessage **rows = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (const char *const *name = sdn_view_names(&view, query->arena); *name != NULL; name++) {
        const struct atl_section *section = sdn_view_section(&view, *name);
        if (!sdn_sections_match(query, section) || !may_see(query, &view, section))
            continue;
        rows = atl_arena_grow(query->arena, rows, count, &capacity, sizeof(void *));
        rows[count] = sdn_view_row(&view, *name, query->arena);
        count += rows[count] != NULL;
        warn_of_row(query, &view, *name);
    }

    if (sdn_request_may(query->sdn, query->request, "/sdn", sdn_may_read))
        atl_tree_cache_warn(atl_tree_cache_get(query->sdn->tree_cache, sdn_file_kinds[view.file].path),
                            query->request);
    *ret_count = count;
    return rows;
}

/* Checks the permission that depends on the zone of a vnet. The contract checks all others. */
static enum atl_code require_reader(const struct sdn_section_request *query, struct atl_error *err)
{
    return query->vnet != NULL
               ? sdn_require_on_vnet(query->sdn, query->request, query->vnet, sdn_may_read, err)
               : ATL_OK;
}

enum atl_code sdn_sections_list(const struct sdn_section_request *query, struct atl_error *err)
{
    ATL_TRY(require_reader(query, err));
    size_t count = 0;
    void *rows = collect_rows(query, &count);
    return atl_request_reply(
        query->request, sdn_make_list(atl_request_rpc(query->request)->output, rows, count, query->arena));
}

static enum atl_code find_row(const struct sdn_section_request *query, const ProtobufCMessage **ret_row,
                              struct atl_error *err)
{
    ATL_TRY(require_reader(query, err));
    const struct sdn_view view = view_of(query);
    const char *name = sdn_sections_name(query, view.waiting ?: view.shown);
    const struct atl_section *section = sdn_view_section(&view, name);
    const ProtobufCMessage *row = section != NULL && sdn_sections_match(query, section)
                                      ? sdn_view_row(&view, name, query->arena)
                                      : NULL;
    if (row == NULL) {
        (void)atl_fail(err, ATL_E_ABSENT, NULL, ATL_CODED("object-absent", "%s '%s' does not exist"),
                       sdn_file_kinds[view.file].noun, name);
        return ATL_E_ABSENT;
    }
    warn_of_row(query, &view, name);
    *ret_row = row;
    return ATL_OK;
}

enum atl_code sdn_sections_get(const struct sdn_section_request *query, struct atl_error *err)
{
    const ProtobufCMessage *row = NULL;
    ATL_TRY(find_row(query, &row, err));
    return atl_request_reply(query->request, row);
}

enum atl_code sdn_sections_list_fabrics(const struct sdn_section_request *query, struct atl_error *)
{
    struct sdn_section_request members = *query;
    members.is_member = true;
    members.row = &atl_msg_sdn_v1_MemberRow;

    auto reply = pb_sdn_fabrics_and_nodes();
    reply.fabrics = collect_rows(query, &reply.n_fabrics);
    reply.nodes = collect_rows(&members, &reply.n_nodes);
    return atl_request_reply(query->request, &reply.base);
}

enum atl_code sdn_sections_list_route_maps(const struct sdn_section_request *query, struct atl_error *)
{
    auto reply = pb_sdn_route_map_list();
    size_t count = 0;
    size_t capacity = 0;
    Atoll__Sdn__V1__RouteRuleRow **rules = collect_rows(query, &count);
    for (size_t i = 0; i < count; i++) {
        size_t k = reply.n_entry;
        while (k > 0 && strcmp(reply.entry[k - 1]->id, rules[i]->route_map_id) != 0)
            k--;
        if (k > 0)
            continue;
        auto row = pb_sdn_route_map_row_new(query->arena);
        row->id = rules[i]->route_map_id;
        pb_sdn_route_map_list_add_entry(&reply, query->arena, &capacity, row);
    }
    return atl_request_reply(query->request, &reply.base);
}

/* --- the entries of a prefix list --- */

static enum atl_code collect_entries(const struct sdn_section_request *query,
                                     Atoll__Sdn__V1__PrefixRuleList *entries, struct atl_error *err)
{
    const ProtobufCMessage *row = NULL;
    ATL_TRY(find_row(query, &row, err));

    const Atoll__Sdn__V1__PrefixListSettings *list = ((const Atoll__Sdn__V1__PrefixListRow *)row)->settings;
    size_t capacity = 0;
    for (size_t i = 0; i < list->n_entries; i++)
        pb_sdn_prefix_rule_list_add_entry(entries, query->arena, &capacity,
                                          atl_message_convert(&atl_msg_sdn_v1_PrefixRule,
                                                              &list->entries[i]->base,
                                                              &atl_msg_sdn_v1_PrefixRuleRow, query->arena));
    return ATL_OK;
}

enum atl_code sdn_sections_list_entries(const struct sdn_section_request *query, struct atl_error *err)
{
    auto entries = pb_sdn_prefix_rule_list();
    ATL_TRY(collect_entries(query, &entries, err));
    return atl_request_reply(query->request, &entries.base);
}

enum atl_code sdn_sections_get_entry(const struct sdn_section_request *query, struct atl_error *err)
{
    auto entries = pb_sdn_prefix_rule_list();
    ATL_TRY(collect_entries(query, &entries, err));
    for (size_t i = 0; i < entries.n_entry; i++)
        if (entries.entry[i]->settings->seq == query->entry.seq)
            return atl_request_reply(query->request, &entries.entry[i]->base);
    return atl_fail(err, ATL_E_ABSENT, "url_seq", "the prefix list has no entry %" PRIu32, query->entry.seq);
}

ProtobufCMessage *sdn_make_list(const struct atl_message *table, void *rows, size_t count,
                                struct atl_arena *arena)
{
    const ProtobufCMessageDescriptor *list = table->descriptor;
    char *reply = atl_arena_alloc(arena, list->sizeof_message);
    protobuf_c_message_init(list, reply);
    memcpy(reply + list->fields[0].offset, &rows, sizeof rows);
    memcpy(reply + list->fields[0].quantifier_offset, &count, sizeof count);
    return (void *)reply;
}
