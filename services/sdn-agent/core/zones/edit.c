/* Creates, changes and removes sections; see edit.h. */
#include "core/zones/edit.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/sdn/v1/config.msg.h"
#include "atoll/sdn/v1/routing.atl.h"
#include "core/zones/check.h"
#include "pure/array.h"
#include "pure/number.h"

enum { SEQ_STEP = 5, LIST_ITEMS_MAX = 512 };

enum sdn_verb sdn_verb_of(const struct atl_rpc *rpc)
{
    if (rpc->verb == ATL_POST)
        return SDN_CREATE;
    return rpc->verb == ATL_PUT ? SDN_UPDATE : SDN_DELETE;
}

static const char *text_of(const struct sdn_edit *edit, const char *name, struct atl_arena *arena)
{
    return atl_message_text(edit->table, edit->request, name, arena);
}

ProtobufCMessage *sdn_message_convert(const struct atl_message *from_table, const ProtobufCMessage *from,
                                      const struct atl_message *table, struct atl_arena *arena)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    size_t kept = 0;
    atl_params_encode(from_table, from, arena, &params, &count);
    for (size_t i = 0; i < count; i++)
        if (atl_message_field(table, params[i].name) != NULL && params[i].value[0] != '\0')
            params[kept++] = params[i];
    ProtobufCMessage *message = NULL;
    return atl_params_decode(table, params, kept, arena, &message, NULL) == ATL_OK ? message : NULL;
}

static const char *subnet_name(const struct sdn_config *config, const char *vnet_name, const char *subnet,
                               struct atl_arena *arena)
{
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(config, vnet_name);
    const struct sdn_address network = sdn_address_of(subnet);
    return vnet != NULL && vnet->zone != NULL && network.text[0] != '\0'
               ? sdn_subnet_id(vnet->zone, &network, arena)
               : subnet;
}

const char *sdn_request_section(const struct sdn_config *config, enum sdn_config_file file,
                                const struct atl_message *table, const ProtobufCMessage *request,
                                struct atl_arena *arena)
{
    const struct sdn_edit edit = {.table = table, .request = request};
    if (file == SDN_SUBNETS)
        return subnet_name(config, text_of(&edit, "vnet", arena), text_of(&edit, "subnet", arena), arena);
    if (file == SDN_ROUTE_RULES)
        return atl_arena_format(arena, "%s_%s", text_of(&edit, "route-map-id", arena),
                                text_of(&edit, "order", arena));
    if (file == SDN_FABRICS && atl_message_field(table, "node_id") != NULL)
        return atl_arena_format(arena, "%s_%s", text_of(&edit, "fabric_id", arena),
                                text_of(&edit, "node_id", arena));
    return text_of(&edit, atl_message_field(table, "id") != NULL ? "id" : sdn_file_kinds[file].word, arena);
}

/* Returns NULL if the request does not tell the type. */
static const char *type_of(const struct sdn_edit *edit, const char *name, struct atl_arena *arena)
{
    const char *const *types = atl_message_field(sdn_file_kinds[edit->file].table, "type")->values;
    const char *protocol = text_of(edit, "protocol", arena);
    if (protocol != NULL)
        return atl_arena_format(arena, "%s_%s", protocol, strchr(name, '_') != NULL ? "node" : "fabric");
    return types[1] == NULL ? types[0] : text_of(edit, "type", arena);
}

static ProtobufCMessage *new_section(const struct atl_message *table, const char *name, const char *type,
                                     struct atl_arena *arena)
{
    const struct atl_param header[] = {{"id", name}, {"type", type}};
    ProtobufCMessage *message = NULL;
    enum atl_code code = atl_params_decode(table, header, ATL_COUNT(header), arena, &message, NULL);
    atl_assert(code == ATL_OK);
    return message;
}

enum atl_code sdn_edit_settings(const struct sdn_edit *edit, const struct atl_message *table,
                                ProtobufCMessage *message, struct atl_arena *arena, struct atl_error *err)
{
    ProtobufCMessage *given = sdn_message_convert(edit->table, edit->request, table, arena);
    if (given == NULL)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the request has too many values");
    (void)atl_message_clear(table, given, "id");
    for (const char *const *key = sdn_list_split(text_of(edit, "delete", arena), arena); *key != NULL;
         key++) {
        if (atl_message_field(table, *key) == NULL || sdn_list_has("id type", *key))
            return atl_fail(err, ATL_E_INVALID, "delete", "'%s' is not a setting that can be deleted", *key);
        if (atl_message_given(table, given, *key))
            return atl_fail(err, ATL_E_INVALID, "delete", "cannot set and delete '%s' at once", *key);
        (void)atl_message_clear(table, message, *key);
    }
    struct atl_param *params = NULL;
    size_t count = 0;
    atl_params_encode(edit->table, edit->request, arena, &params, &count);
    for (size_t i = 0; i < count; i++)
        if (params[i].value[0] == '\0')
            (void)atl_message_clear(table, message, params[i].name);
    atl_message_merge(table, message, given, arena);
    return ATL_OK;
}

static int by_seq(const void *a, const void *b)
{
    const Atoll__Sdn__V1__PrefixRule *left = *(Atoll__Sdn__V1__PrefixRule *const *)a;
    const Atoll__Sdn__V1__PrefixRule *right = *(Atoll__Sdn__V1__PrefixRule *const *)b;
    return ATL_COMPARE(left->seq, right->seq);
}

static void number_entries(Atoll__Sdn__V1__PrefixListSettings *list)
{
    uint32_t last = 0;
    for (size_t i = 0; i < list->n_entries; i++) {
        if (!list->entries[i]->has_seq)
            pb_sdn_prefix_rule_set_seq(list->entries[i],
                                       last <= UINT32_MAX - SEQ_STEP ? last + SEQ_STEP : UINT32_MAX);
        last = list->entries[i]->seq > last ? list->entries[i]->seq : last;
    }
    if (list->n_entries > 0)
        qsort(list->entries, list->n_entries, sizeof(void *), by_seq);
}

static void fill_defaults(const struct sdn_edit *edit, void *message, struct atl_arena *arena)
{
    if (edit->file == SDN_PREFIX_LISTS)
        number_entries(((Atoll__Sdn__V1__PrefixList *)message)->settings);
    if (edit->file != SDN_ZONES)
        return;
    Atoll__Sdn__V1__Zone *zone = message;
    uint8_t mac[SDN_MAC_BYTES];
    memcpy(mac, edit->random, sizeof mac);
    mac[0] = 0x02; /* locally administered, unicast */
    if (zone->settings->mac == NULL && (sdn_zone_is(zone, "evpn") || zone->settings->local_gateway))
        pb_sdn_zone_settings_set_mac(zone->settings, sdn_mac_to_text(mac, arena));
}

/* Makes `after` the configuration, unless the change of this section has made it faulty. */
static enum atl_code accept_change(struct sdn_config *config, const struct sdn_config *after,
                                   enum sdn_config_file file, const char *name, struct atl_error *err)
{
    const struct atl_section *section = sdn_config_find(after, file, name);
    if (section != NULL)
        ATL_TRY(sdn_section_check(after, file, section, err));
    enum atl_code code = sdn_config_check(after, false, err);
    if (code != ATL_OK && sdn_config_check(config, false, NULL) == ATL_OK)
        return code;
    *config = *after;
    return ATL_OK;
}

static enum atl_code remove_section(struct sdn_config *config, enum sdn_config_file file, const char *name,
                                    struct atl_arena *arena, struct atl_error *err)
{
    struct sdn_config after = *config;
    sdn_config_put(&after, file, name, NULL, arena);
    const bool is_rule = file == SDN_ROUTE_RULES;
    const struct sdn_reference gone = {
        .file = file,
        .name = is_rule ? atl_arena_strndup(arena, name, (size_t)(strrchr(name, '_') - name)) : name};
    const char *users =
        sdn_reference_holds(&after, &gone) ? NULL : sdn_config_users(&after, file, gone.name, arena);
    if (users != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s '%s' is in use by %s",
                        is_rule ? "route map" : sdn_file_kinds[file].word, gone.name, users);
    *config = after;
    return ATL_OK;
}

static enum atl_code find_target(const struct sdn_config *config, const struct sdn_edit *edit,
                                 const char *name, struct atl_arena *arena, struct atl_error *err)
{
    const struct sdn_file_kind *kind = &sdn_file_kinds[edit->file];
    const struct atl_section *old = sdn_config_find(config, edit->file, name);
    if (config->fault != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", config->fault);
    if (old != NULL && edit->verb == SDN_CREATE)
        return atl_fail(err, ATL_E_EXISTS, NULL, "%s '%s' already exists", kind->word, name);
    if (old == NULL && edit->verb != SDN_CREATE)
        return atl_fail(err, ATL_E_ABSENT, NULL, "%s '%s' does not exist", kind->word, name);
    return atl_digest_check(config->files[edit->file].digest, text_of(edit, "digest", arena), err);
}

enum atl_code sdn_config_edit(struct sdn_config *config, const struct sdn_edit *edit, struct atl_arena *arena,
                              struct atl_error *err)
{
    const struct atl_message *table = sdn_file_kinds[edit->file].table;
    const char *name = sdn_request_section(config, edit->file, edit->table, edit->request, arena);
    ATL_TRY(find_target(config, edit, name, arena, err));
    if (edit->verb == SDN_DELETE)
        return remove_section(config, edit->file, name, arena, err);
    const struct atl_section *old = sdn_config_find(config, edit->file, name);
    const char *asked = type_of(edit, name, arena);
    const char *type = old != NULL ? atl_message_text(table, old->message, "type", arena) : asked;
    if (asked != NULL && strcmp(asked, type) != 0)
        return atl_fail(err, ATL_E_INVALID, "protocol", "the protocol of '%s' cannot change", name);
    ProtobufCMessage *message = new_section(table, name, type, arena);
    if (old != NULL)
        atl_message_merge(table, message, old->message, arena);
    if (edit->file == SDN_PREFIX_LISTS) /* number_entries() changes the entries */
        message = sdn_message_convert(table, message, table, arena);
    if (message == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "'%s' has a faulty entry; delete the list", name);
    ATL_TRY(sdn_edit_settings(edit, table, message, arena, err));
    fill_defaults(edit, message, arena);
    struct sdn_config after = *config;
    sdn_config_put(&after, edit->file, name, message, arena);
    return accept_change(config, &after, edit->file, name, err);
}

static enum atl_code edit_entries(Atoll__Sdn__V1__PrefixListSettings *list, const struct sdn_edit *edit,
                                  struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_message *table = &atl_msg_sdn_v1_PrefixRule;
    if (edit->verb == SDN_CREATE && list->n_entries >= LIST_ITEMS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "a prefix list has at most %d entries", LIST_ITEMS_MAX);
    if (edit->verb == SDN_CREATE) {
        pb_sdn_prefix_list_settings_add_entries(
            list, arena, NULL, (void *)sdn_message_convert(edit->table, edit->request, table, arena));
        return ATL_OK;
    }
    uint64_t seq = 0;
    size_t at = 0;
    (void)atl_uint_from_text(text_of(edit, "url_seq", arena), &seq); /* the contract has checked it */
    while (at < list->n_entries && list->entries[at]->seq != seq)
        at++;
    if (at == list->n_entries)
        return atl_fail(err, ATL_E_ABSENT, "url_seq", "the prefix list has no entry %" PRIu64, seq);
    if (edit->verb == SDN_DELETE) {
        list->entries[at] = list->entries[--list->n_entries];
        return ATL_OK;
    }
    const struct atl_message *open = &atl_msg_sdn_v1_PrefixRuleSettings; /* it requires no field */
    ProtobufCMessage *rule = sdn_message_convert(table, &list->entries[at]->base, open, arena);
    enum atl_code code = sdn_edit_settings(edit, open, rule, arena, err);
    list->entries[at] = (void *)sdn_message_convert(open, rule, table, arena);
    if (code == ATL_OK && list->entries[at] == NULL)
        return atl_fail(err, ATL_E_INVALID, "delete", "an entry needs an action and a prefix");
    return code;
}

enum atl_code sdn_config_edit_prefix(struct sdn_config *config, const struct sdn_edit *edit,
                                     struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_message *table = &atl_msg_sdn_v1_PrefixList;
    const char *name = text_of(edit, "id", arena);
    struct sdn_edit of_list = *edit;
    of_list.verb = SDN_UPDATE;
    ATL_TRY(find_target(config, &of_list, name, arena, err));
    Atoll__Sdn__V1__PrefixList *list = (void *)sdn_message_convert(
        table, sdn_config_find(config, SDN_PREFIX_LISTS, name)->message, table, arena);
    if (list == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "'%s' has a faulty entry; delete the list", name);
    ATL_TRY(edit_entries(list->settings, edit, arena, err));
    number_entries(list->settings);
    struct sdn_config after = *config;
    sdn_config_put(&after, SDN_PREFIX_LISTS, name, &list->base, arena);
    return accept_change(config, &after, SDN_PREFIX_LISTS, name, err);
}
