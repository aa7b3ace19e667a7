/* Creates, changes and removes sections. */
#include "core/zones/edit.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/sdn/v1/config.msg.h"
#include "atoll/sdn/v1/routing.msg.h"
#include "core/zones/check.h"
#include "pure/base/array.h"

constexpr int SEQ_STEP = 5;
constexpr int LIST_ITEMS_MAX = 512;

const char *sdn_subnet_name(const struct sdn_config *config, const char *vnet_name, const char *subnet,
                            struct atl_arena *arena)
{
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(config, vnet_name);
    const struct atl_cidr network = atl_cidr_of(subnet);
    return vnet != NULL && vnet->zone != NULL && network.text[0] != '\0'
               ? sdn_subnet_id(vnet->zone, &network, arena)
               : subnet;
}

/* Returns the type that the request asks for, or NULL. */
static const char *type_of(const struct sdn_edit *edit, struct atl_arena *arena)
{
    if (edit->protocol != NULL)
        return atl_arena_format(arena, "%s_%s", edit->protocol,
                                strchr(edit->name, '_') != NULL ? "node" : "fabric");
    return edit->type;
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

/* Finds the sections that name a removed one. A route map is in use only once its last entry is gone. */
static enum atl_code check_unused(const struct sdn_config *after, enum sdn_config_file file, const char *name,
                                  struct atl_arena *arena, struct atl_error *err)
{
    const bool is_rule = file == SDN_ROUTE_RULES;
    const struct sdn_reference gone = {
        .file = file,
        .name = is_rule ? atl_arena_strndup(arena, name, (size_t)(strrchr(name, '_') - name)) : name};
    const char *users =
        sdn_reference_holds(after, &gone) ? NULL : sdn_config_users(after, file, gone.name, arena);
    if (users != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("object-in-use", "%s '%s' is in use by %s"),
                        is_rule ? "route map" : sdn_file_kinds[file].noun, gone.name, users);
    return ATL_OK;
}

/* Gives a changed prefix list entries of its own, which may be changed in place. */
static enum atl_code copy_entries(struct atl_change *change, struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_message *table = sdn_file_kinds[SDN_PREFIX_LISTS].table;
    change->after = change->section->message = atl_message_convert(table, change->after, table, arena);
    if (change->after == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "'%s' has a faulty entry; delete the list", change->id);
    return ATL_OK;
}

/* Applies the change to `after`, which is a copy of the configuration. */
static enum atl_code change_file(struct sdn_config *after, enum sdn_config_file file,
                                 struct atl_change *change, struct atl_arena *arena, struct atl_error *err)
{
    struct atl_objects objects = sdn_config_open(after, file, arena);
    if (after->fault != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", after->fault);
    ATL_TRY(atl_objects_change(&objects, change, err));
    if (file == SDN_PREFIX_LISTS && change->after != NULL)
        ATL_TRY(copy_entries(change, arena, err));
    sdn_config_put(after, file, &objects);
    return ATL_OK;
}

enum atl_code sdn_config_edit(struct sdn_config *config, const struct sdn_edit *edit, struct atl_arena *arena,
                              struct atl_error *err)
{
    const char *name = edit->name;
    const char *asked = type_of(edit, arena);
    struct atl_change change = {
        .verb = edit->verb, .table = edit->table, .input = edit->request, .id = name, .type = asked};
    struct sdn_config after = *config;
    ATL_TRY(change_file(&after, edit->file, &change, arena, err));
    if (edit->verb == ATL_DELETE) {
        ATL_TRY(check_unused(&after, edit->file, name, arena, err));
        *config = after;
        return ATL_OK;
    }

    const char *type = atl_message_text(sdn_file_kinds[edit->file].table, change.after, "type", arena);
    if (asked != NULL && strcmp(asked, type) != 0)
        return atl_fail(err, ATL_E_INVALID, "protocol", "the protocol of '%s' cannot change", name);
    fill_defaults(edit, change.after, arena);
    return accept_change(config, &after, edit->file, name, err);
}

/* --- the entries of a prefix list --- */

/* Removes the deleted settings from an entry, and sets the given ones. */
static enum atl_code change_entry(Atoll__Sdn__V1__PrefixRule **entry, const struct sdn_prefix_edit *edit,
                                  struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_message *table = &atl_msg_sdn_v1_PrefixRuleSettings; /* it requires no field */
    const Atoll__Sdn__V1__PrefixRuleSettings *given =
        edit->settings ?: pb_sdn_prefix_rule_settings_new(arena);
    ProtobufCMessage *rule =
        *entry != NULL ? atl_message_convert(&atl_msg_sdn_v1_PrefixRule, &(*entry)->base, table, arena)
                       : &pb_sdn_prefix_rule_settings_new(arena)->base;
    atl_assert(rule != NULL);

    for (const char *const *name = sdn_list_split(edit->deleted, arena); *name != NULL; name++) {
        const struct atl_deletion deletion = {.name = *name,
                                              .is_known = atl_message_field(table, *name) != NULL,
                                              .is_required = sdn_list_has("action prefix", *name),
                                              .is_set = atl_message_given(table, &given->base, *name)};
        ATL_TRY(atl_deletion_check(deletion, err));
        (void)atl_message_clear(table, rule, *name);
    }

    atl_message_merge(table, rule, &given->base, arena);
    *entry = atl_message_convert(table, rule, &atl_msg_sdn_v1_PrefixRule, arena);
    return *entry != NULL ? ATL_OK
                          : atl_fail(err, ATL_E_INVALID, "prefix", "an entry needs an action and a prefix");
}

static enum atl_code edit_entries(Atoll__Sdn__V1__PrefixListSettings *list,
                                  const struct sdn_prefix_edit *edit, struct atl_arena *arena,
                                  struct atl_error *err)
{
    if (edit->verb == ATL_POST && list->n_entries >= LIST_ITEMS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "a prefix list has at most %d entries", LIST_ITEMS_MAX);
    if (edit->verb == ATL_POST) {
        Atoll__Sdn__V1__PrefixRule *entry = NULL;
        ATL_TRY(change_entry(&entry, edit, arena, err));
        pb_sdn_prefix_list_settings_add_entries(list, arena, NULL, entry);
        return ATL_OK;
    }

    size_t at = 0;
    while (at < list->n_entries && list->entries[at]->seq != edit->seq)
        at++;
    if (at == list->n_entries)
        return atl_fail(err, ATL_E_ABSENT, "url_seq", "the prefix list has no entry %" PRIu32, edit->seq);
    if (edit->verb == ATL_PUT)
        return change_entry(&list->entries[at], edit, arena, err);
    list->entries[at] = list->entries[--list->n_entries];
    return ATL_OK;
}

enum atl_code sdn_config_edit_prefix(struct sdn_config *config, const struct sdn_prefix_edit *edit,
                                     struct atl_arena *arena, struct atl_error *err)
{
    /* The list itself gets an update without settings, which finds it and checks the digest. */
    auto update = pb_sdn_update_prefix_list_request();
    pb_sdn_update_prefix_list_request_set_id(&update, edit->list);
    pb_sdn_update_prefix_list_request_set_digest(&update, edit->digest);
    struct atl_change change = {
        .verb = ATL_PUT, .table = &atl_msg_sdn_v1_UpdatePrefixListRequest, .input = &update.base};
    struct sdn_config after = *config;
    ATL_TRY(change_file(&after, SDN_PREFIX_LISTS, &change, arena, err));

    Atoll__Sdn__V1__PrefixList *list = change.after;
    ATL_TRY(edit_entries(list->settings, edit, arena, err));
    number_entries(list->settings);
    return accept_change(config, &after, SDN_PREFIX_LISTS, edit->list, err);
}
