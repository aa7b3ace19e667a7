/* Lists, shows, creates, changes and removes the sections of all files. */
#include <string.h>

#include "atoll/sdn/v1/config.atl.h"
#include "atoll/sdn/v1/routing.msg.h"
#include "atoll/sdn/v1/zone.atl.h"
#include "atoll/task/v1/common.msg.h"
#include "core/zones/edit.h"
#include "io/random.h"
#include "pure/text.h"
#include "tree/cache_text.h"
#include "zones/state.h"

static const struct subject {
    const struct atl_service *service;
    const struct atl_message *row;
    enum sdn_config_file file;
} subjects[] = {
    {&atl_svc_sdn_v1_Fabrics, &atl_msg_sdn_v1_FabricRow, SDN_FABRICS},
    {&atl_svc_sdn_v1_Members, &atl_msg_sdn_v1_MemberRow, SDN_FABRICS},
    {&atl_svc_sdn_v1_Zones, &atl_msg_sdn_v1_ZoneRow, SDN_ZONES},
    {&atl_svc_sdn_v1_Vnets, &atl_msg_sdn_v1_VnetRow, SDN_VNETS},
    {&atl_svc_sdn_v1_Subnets, &atl_msg_sdn_v1_SubnetRow, SDN_SUBNETS},
    {&atl_svc_sdn_v1_Controllers, &atl_msg_sdn_v1_ControllerRow, SDN_CONTROLLERS},
    {&atl_svc_sdn_v1_PrefixLists, &atl_msg_sdn_v1_PrefixListRow, SDN_PREFIX_LISTS},
    {&atl_svc_sdn_v1_PrefixRules, &atl_msg_sdn_v1_PrefixListRow, SDN_PREFIX_LISTS},
    {&atl_svc_sdn_v1_RouteRules, &atl_msg_sdn_v1_RouteRuleRow, SDN_ROUTE_RULES},
};
static const struct subject *const fabrics = &subjects[0];
static const struct subject *const members = &subjects[1];

/* One request. */
struct query {
    struct sdn *sdn;
    struct atl_request *request;
    const ProtobufCMessage *input;
    struct atl_arena *arena;
    const struct subject *subject;
};

static struct query query_of(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct sdn_zones *zones = user;
    const struct subject *subject = subjects;
    while (subject->service != atl_request_rpc(request)->service)
        subject++;
    return (struct query){.sdn = zones->sdn,
                          .request = request,
                          .input = input,
                          .arena = atl_request_arena(request),
                          .subject = subject};
}

static const char *param_of(const struct query *query, const char *name)
{
    return atl_message_text(atl_request_rpc(query->request)->input, query->input, name, query->arena);
}

static bool is_set(const struct query *query, const char *name)
{
    const char *value = param_of(query, name);
    return value != NULL && strcmp(value, "1") == 0;
}

static struct sdn_view view_of(const struct query *query)
{
    const bool is_pending = is_set(query, "pending");
    const struct sdn_config *files = sdn_zones_pending(query->sdn);
    return (struct sdn_view){.shown = is_pending || is_set(query, "running") ? sdn_zones_running(query->sdn)
                                                                             : files,
                             .waiting = is_pending ? files : NULL,
                             .file = query->subject->file,
                             .table = query->subject->row};
}

static bool has_owner(const char *name, const char *owner)
{
    return owner == NULL || (atl_text_begins(name, owner) && strrchr(name, '_') == name + strlen(owner));
}

/* True if the section belongs to the type, the vnet, the fabric and the route map that the request names. */
static bool is_asked_for(const struct query *query, const struct atl_section *section)
{
    const enum sdn_config_file file = query->subject->file;
    const char *key = file == SDN_SUBNETS ? "vnet" : "type";
    const char *asked = param_of(query, key);
    const char *own = atl_message_text(sdn_file_kinds[file].table, section->message, key, query->arena);
    if (file == SDN_FABRICS &&
        sdn_fabric_is_member((const void *)section->message) != (query->subject == members))
        return false;
    return (asked == NULL || (own != NULL && strcmp(own, asked) == 0)) &&
           has_owner(section->name, param_of(query, "fabric_id")) &&
           has_owner(section->name, param_of(query, "route-map-id"));
}

static bool may_see(const struct query *query, const struct sdn_view *view, const struct atl_section *section)
{
    static const char *const node_audit[] = {"Sys.Audit", "Sys.Modify", NULL};
    const bool is_applied = section == sdn_config_find(view->shown, view->file, section->name);
    const char *path =
        sdn_section_acl_path(is_applied ? view->shown : view->waiting, view->file, section, query->arena);
    return sdn_request_may(query->sdn, query->request, path, sdn_may_read) &&
           (query->subject != members ||
            sdn_request_may(query->sdn, query->request,
                            atl_arena_format(query->arena, "/nodes/%s", strchr(section->name, '_') + 1),
                            node_audit));
}

/* Returns an array of messages of the subject's row. */
static void *collect_rows(const struct query *query, size_t *ret_count)
{
    const struct sdn_view view = view_of(query);
    ProtobufCMessage **rows = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (const char *const *name = sdn_view_names(&view, query->arena); *name != NULL; name++) {
        const struct atl_section *section = sdn_view_section(&view, *name);
        if (!is_asked_for(query, section) || !may_see(query, &view, section))
            continue;
        rows = atl_arena_grow(query->arena, rows, count, &capacity, sizeof(void *));
        rows[count] = sdn_view_row(&view, *name, query->arena);
        count += rows[count] != NULL;
    }
    if (sdn_request_may(query->sdn, query->request, "/sdn", sdn_may_read))
        atl_tree_cache_warn(atl_tree_cache_get(query->sdn->tree_cache,
                                               sdn_file_path(SDN_FILES_FOLDER, view.file, query->arena)),
                            query->request);
    *ret_count = count;
    return rows;
}

/* The contract checks all permissions except those that depend on the zone of a vnet. */
static enum atl_code require_on_vnet(const struct query *query, const char *const *any, struct atl_error *err)
{
    const char *vnet = param_of(query, "vnet");
    return vnet != NULL ? sdn_require_on_vnet(query->sdn, query->request, vnet, any, err) : ATL_OK;
}

static void rpc_list(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct query query = query_of(request, input, user);
    const ProtobufCMessageDescriptor *list = atl_request_rpc(request)->output->descriptor;
    struct atl_error err = {0};
    if (require_on_vnet(&query, sdn_may_read, &err) != ATL_OK) {
        atl_request_fail(request, &err, NULL);
        return;
    }
    size_t count = 0;
    void *rows = collect_rows(&query, &count);
    char *reply = atl_arena_alloc(query.arena, list->sizeof_message);
    protobuf_c_message_init(list, reply);
    memcpy(reply + list->fields[0].offset, &rows, sizeof rows);
    memcpy(reply + list->fields[0].quantifier_offset, &count, sizeof count);
    atl_request_reply(request, (const void *)reply);
}

static const char *section_name(const struct query *query, const struct sdn_config *config)
{
    return sdn_request_section(config, query->subject->file, atl_request_rpc(query->request)->input,
                               query->input, query->arena);
}

/* Returns NULL after it has answered with an error. */
static const ProtobufCMessage *find_row(const struct query *query)
{
    const struct sdn_view view = view_of(query);
    const char *name = section_name(query, view.waiting ?: view.shown);
    const struct atl_section *section = sdn_view_section(&view, name);
    const ProtobufCMessage *row =
        section != NULL && is_asked_for(query, section) ? sdn_view_row(&view, name, query->arena) : NULL;
    struct atl_error err = {0};
    if (require_on_vnet(query, sdn_may_read, &err) == ATL_OK && row == NULL)
        (void)atl_fail(&err, ATL_E_ABSENT, NULL, "%s '%s' does not exist", sdn_file_kinds[view.file].word,
                       name);
    if (err.code == ATL_OK)
        return row;
    atl_request_fail(query->request, &err, NULL);
    return NULL;
}

static void rpc_get(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct query query = query_of(request, input, user);
    const ProtobufCMessage *row = find_row(&query);
    if (row != NULL)
        atl_request_reply(request, row);
}

static enum atl_code guard_vnet(const struct query *query, enum sdn_verb verb, struct atl_error *err)
{
    const char *name = param_of(query, "vnet");
    const char *zone = param_of(query, "zone");
    if (verb == SDN_CREATE)
        return sdn_check_vnet_name(query->sdn, query->request, name, "vnet", err);
    ATL_TRY(require_on_vnet(query, sdn_may_change, err));
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(sdn_zones_pending(query->sdn), name);
    if (zone != NULL && vnet != NULL && (vnet->zone == NULL || strcmp(zone, vnet->zone) != 0))
        return atl_authorizer_require(query->sdn->authorizer, atl_request_principal(query->request),
                                      atl_arena_format(query->arena, "/sdn/zones/%s", zone), sdn_may_change,
                                      err);
    if (verb != SDN_DELETE)
        return ATL_OK;
    const struct sdn_guest_nics nics = sdn_zones_all_nics(query->sdn, query->arena);
    return sdn_check_vnet_unused(&nics, name, err);
}

static enum atl_code guard_subnet(const struct query *query, enum sdn_verb verb, struct atl_error *err)
{
    const struct sdn_config *config = sdn_zones_pending(query->sdn);
    const struct atl_section *section = sdn_config_find(config, SDN_SUBNETS, section_name(query, config));
    enum atl_code code = require_on_vnet(query, sdn_may_change, err);
    if (code == ATL_OK && verb != SDN_CREATE && section != NULL && !is_asked_for(query, section))
        return atl_fail(err, ATL_E_ABSENT, "subnet", "subnet '%s' does not exist", section->name);
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(config, param_of(query, "vnet"));
    if (code != ATL_OK || verb == SDN_CREATE || section == NULL || vnet == NULL || vnet->zone == NULL)
        return code;
    return sdn_addresses_check_subnet(query->sdn->addresses, vnet->zone, section->name, verb == SDN_DELETE,
                                      param_of(query, "gateway"), err);
}

static enum atl_code make_change(struct atl_request *request, const ProtobufCMessage *input,
                                 struct atl_txn *txn, void *user, struct atl_errors *errors,
                                 struct atl_error *err)
{
    const struct query query = query_of(request, input, user);
    const struct atl_rpc *rpc = atl_request_rpc(request);
    struct sdn_config config = *sdn_zones_pending(query.sdn);
    struct sdn_edit edit = {
        .verb = sdn_verb_of(rpc), .file = query.subject->file, .table = rpc->input, .request = input};
    (void)errors;
    atl_random_bytes_or_abort(edit.random, sizeof edit.random);
    enum atl_code code = edit.file == SDN_VNETS ? guard_vnet(&query, edit.verb, err) : ATL_OK;
    if (edit.file == SDN_ZONES)
        code = sdn_addresses_check_zone(query.sdn->addresses, request, input, txn, err);
    if (edit.file == SDN_SUBNETS)
        code = guard_subnet(&query, edit.verb, err);
    if (code == ATL_OK)
        code = sdn_files_check_lock(user, param_of(&query, "lock-token"), txn, err);
    if (code == ATL_OK)
        code = rpc->service == &atl_svc_sdn_v1_PrefixRules
                   ? sdn_config_edit_prefix(&config, &edit, query.arena, err)
                   : sdn_config_edit(&config, &edit, query.arena, err);
    if (code == ATL_OK && edit.file == SDN_SUBNETS)
        code = sdn_check_gateway(query.sdn, &config, section_name(&query, &config),
                                 edit.verb == SDN_CREATE ? "subnet" : "gateway", err);
    if (code != ATL_OK)
        return code;
    sdn_files_compare(user, SDN_FILES_FOLDER, txn);
    return sdn_file_put(&config, SDN_FILES_FOLDER, edit.file, txn, err);
}

static void rpc_change(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct sdn_zones *zones = user;
    const struct atl_edit edit = {.request = request,
                                  .input = input,
                                  .output = &pb_task_nothing_new(atl_request_arena(request))->base,
                                  .make = make_change,
                                  .user = user};
    atl_edit_begin(zones->sdn->edits, &edit);
}

static void rpc_list_fabrics_and_nodes(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct query query = query_of(request, input, user);
    Atoll__Sdn__V1__FabricsAndNodes reply = pb_sdn_fabrics_and_nodes();
    reply.fabrics = collect_rows(&query, &reply.n_fabrics);
    query.subject = members;
    reply.nodes = collect_rows(&query, &reply.n_nodes);
    atl_request_reply(request, &reply.base);
}

static void rpc_list_route_maps(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct query query = query_of(request, input, user);
    Atoll__Sdn__V1__RouteMapList reply = pb_sdn_route_map_list();
    size_t count = 0;
    size_t capacity = 0;
    Atoll__Sdn__V1__RouteRuleRow **rules = collect_rows(&query, &count);
    for (size_t i = 0; i < count; i++) {
        size_t k = reply.n_entry;
        while (k > 0 && strcmp(reply.entry[k - 1]->id, rules[i]->route_map_id) != 0)
            k--;
        if (k > 0)
            continue;
        Atoll__Sdn__V1__RouteMapRow *row = pb_sdn_route_map_row_new(query.arena);
        row->id = rules[i]->route_map_id;
        pb_sdn_route_map_list_add_entry(&reply, query.arena, &capacity, row);
    }
    atl_request_reply(request, &reply.base);
}

/* Answers with all entries of a prefix list, or with the one that url_seq names. */
static void rpc_read_prefix_rules(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct query query = query_of(request, input, user);
    const Atoll__Sdn__V1__PrefixListRow *list = (const void *)find_row(&query);
    if (list == NULL)
        return;
    const bool wants_one = param_of(&query, "url_seq") != NULL;
    Atoll__Sdn__V1__PrefixRuleList reply = pb_sdn_prefix_rule_list();
    size_t capacity = 0;
    for (size_t i = 0; i < list->settings->n_entries; i++) {
        const Atoll__Sdn__V1__PrefixRule *rule = list->settings->entries[i];
        if (!wants_one || rule->seq == ((const Atoll__Sdn__V1__GetPrefixRuleRequest *)input)->url_seq)
            pb_sdn_prefix_rule_list_add_entry(
                &reply, query.arena, &capacity,
                (void *)sdn_message_convert(&atl_msg_sdn_v1_PrefixRule, &rule->base,
                                            &atl_msg_sdn_v1_PrefixRuleRow, query.arena));
    }
    if (!wants_one || reply.n_entry > 0) {
        atl_request_reply(request, wants_one ? &reply.entry[0]->base : &reply.base);
        return;
    }
    struct atl_error err = {0};
    (void)atl_fail(&err, ATL_E_ABSENT, "url_seq", "the prefix list has no entry %s",
                   param_of(&query, "url_seq"));
    atl_request_fail(request, &err, NULL);
}

static bool has_method(const struct atl_service *service, const char *method)
{
    return protobuf_c_service_descriptor_get_method_by_name(service->descriptor, method) != NULL;
}

void sdn_serve_sections(struct sdn_zones *zones)
{
    for (size_t i = 0; i < ATL_COUNT(subjects); i++) {
        const struct atl_service *service = subjects[i].service;
        const bool is_entry = service == &atl_svc_sdn_v1_PrefixRules;
        const struct atl_handler all[] = {
            {"List", is_entry ? rpc_read_prefix_rules : rpc_list},
            {"Get", is_entry ? rpc_read_prefix_rules : rpc_get},
            {"Create", rpc_change},
            {"Update", rpc_change},
            {"Delete", rpc_change},
            {"ListAll", &subjects[i] == fabrics ? rpc_list_fabrics_and_nodes : rpc_list},
            {"ListMaps", rpc_list_route_maps}};
        struct atl_handler handlers[ATL_COUNT(all)];
        size_t count = 0;
        for (size_t k = 0; k < ATL_COUNT(all); k++)
            if (has_method(service, all[k].method))
                handlers[count++] = all[k];
        atl_bus_serve(zones->sdn->bus, service, handlers, count, zones);
    }
}
