/* Lists and shows options, rules, aliases, sets and groups. */
#include <string.h>

#include "addresses/state.h"
#include "atoll/firewall/v1/firewall.msg.h"
#include "atoll/firewall/v1/objects.atl.h"
#include "atoll/firewall/v1/rules.atl.h"
#include "firewall/state.h"
#include "pure/access/acl.h"
#include "pure/base/text.h"
#include "tree/cache_text.h"
#include "zones/state.h"

constexpr int PARAMS_MAX = 32;

struct row {
    struct atl_param params[PARAMS_MAX];
    size_t count;
};

static void put(struct row *row, const char *name, const char *value)
{
    if (value != NULL && row->count < PARAMS_MAX)
        row->params[row->count++] = (struct atl_param){.name = name, .value = value};
}

static void put_fault(struct sdn_fw_request *opened, struct row *row, struct atl_fw_fault fault)
{
    if (fault.text == NULL)
        return;
    struct atl_error said;
    (void)atl_fail(&said, ATL_E_INVALID, NULL, ATL_CODED("line-fault", "'%.64s': %s"), fault.word,
                   fault.text);
    atl_coded_texts_add(&opened->faults, said.text, said.coding, opened->context.arena);
    put(row, "fault", atl_arena_strdup(opened->context.arena, said.text));
}

static void describe_rule(struct sdn_fw_request *opened, const struct atl_fw_section *section, size_t at,
                          struct row *row)
{
    struct atl_arena *arena = opened->context.arena;
    const struct atl_fw_entry *entry = &section->entries[at];
    const struct atl_fw_fault fault = sdn_fw_rule_check(&opened->context, opened->file, section->part, entry);
    const uint32_t version = fault.text == NULL ? sdn_fw_rule_version(&opened->context, entry) : 0;
    put(row, "pos", atl_arena_format(arena, "%zu", at));
    put(row, "id", entry->name);
    put(row, "enable", entry->is_off ? "0" : "1");
    for (enum atl_fw_key key = 0; key < ATL_FW_KEYS; key++)
        put(row, atl_fw_keys[key], entry->rule[key]);
    put(row, "ipversion", version != 0 ? atl_arena_format(arena, "%" PRIu32, version) : NULL);
    put_fault(opened, row, fault);
}

static void describe_address(struct sdn_fw_request *opened, const struct atl_fw_entry *entry, struct row *row)
{
    struct atl_arena *arena = opened->context.arena;
    struct atl_ip_range range;
    const bool is_plain = entry->value != NULL && atl_ip_range_from_text(entry->value, &range);
    put(row, "cidr", entry->value ?: "");
    if (opened->params->subject == SDN_FW_OF_ALIAS) {
        put(row, "name", entry->name);
        put_fault(opened, row, entry->fault);
        if (is_plain)
            put(row, "ipversion", range.family == ATL_IPV4 ? "4" : "6");
        return;
    }
    put(row, "nomatch", entry->is_off ? "1" : NULL);
    if (!is_plain && !sdn_fw_address_find(&opened->context, entry->value, sdn_fw_set_new(NULL, arena), false))
        put(row, "fault", "expected an address, a network, a range or a valid alias");
}

/* The decoder does not validate, so a faulty line is shown as it is. */
static ProtobufCMessage *make_message(const struct sdn_fw_request *opened, const struct atl_message *table,
                                      struct row *row)
{
    ProtobufCMessage *message = NULL;
    put(row, "digest", opened->file->digest);
    const enum atl_code code =
        atl_params_decode(table, row->params, row->count, opened->context.arena, &message, NULL);
    atl_assert(code == ATL_OK);
    return message;
}

static ProtobufCMessage *make_entry(struct sdn_fw_request *opened, const struct atl_fw_section *section,
                                    size_t at, const struct atl_message *rule_table)
{
    struct row row = {0};
    put(&row, "comment", section->entries[at].comment);
    if (opened->params->subject == SDN_FW_OF_RULE) {
        describe_rule(opened, section, at, &row);
        return make_message(opened, rule_table, &row);
    }
    describe_address(opened, &section->entries[at], &row);
    return make_message(opened,
                        opened->params->subject == SDN_FW_OF_ALIAS ? &atl_msg_firewall_v1_AliasRow
                                                                   : &atl_msg_firewall_v1_EntryRow,
                        &row);
}

static ProtobufCMessage *make_options(const struct sdn_fw_request *opened,
                                      const struct atl_fw_section *section, const struct atl_message *table)
{
    struct row row = {0};
    for (size_t i = 0; section != NULL && i < section->count; i++)
        if (atl_fw_entry_find(section, section->entries[i].name) == &section->entries[i])
            put(&row, section->entries[i].name, section->entries[i].value);
    return make_message(opened, table, &row);
}

static ProtobufCMessage *list_sections(const struct sdn_fw_request *opened, const struct atl_message *table)
{
    const bool is_set = opened->params->subject == SDN_FW_OF_SET;
    ProtobufCMessage **rows =
        atl_arena_array(opened->context.arena, ProtobufCMessage *, opened->file->count + 1);
    size_t count = 0;
    for (size_t i = 0; i < opened->file->count; i++) {
        const struct atl_fw_section *section = opened->file->sections[i];
        struct row row = {0};
        put(&row, is_set ? "name" : "group", section->header.name);
        put(&row, "comment", section->header.comment);
        if (section->part == (is_set ? ATL_FW_SET : ATL_FW_GROUP))
            rows[count++] = make_message(
                opened, is_set ? &atl_msg_firewall_v1_SetRow : &atl_msg_firewall_v1_GroupRow, &row);
    }
    return sdn_make_list(table, rows, count, opened->context.arena);
}

/* Answers with the warnings about the file. Every user may list the groups, so that answer has none. */
static enum atl_code reply(struct atl_request *request, const struct sdn_fw_request *opened,
                           const ProtobufCMessage *answer)
{
    struct atl_warnings warnings = {.arena = opened->context.arena};
    if (opened->params->subject != SDN_FW_OF_GROUP)
        sdn_fw_file_check(opened->context.input, opened->file, &warnings);
    atl_request_warn_all(request, &warnings);
    for (size_t i = 0; i < opened->faults.count; i++)
        atl_request_explain(request, opened->faults.items[i].text, opened->faults.items[i].coding);
    if (opened->params->subject == SDN_FW_OF_OPTIONS)
        sdn_fw_warn_of_options(request, opened);
    return atl_request_reply(request, answer);
}

enum atl_code sdn_fw_rpc_list(struct sdn_firewall *firewall, struct atl_request *request,
                              const struct sdn_fw_params *params, struct atl_error *err)
{
    const struct atl_message *table = atl_request_rpc(request)->output;
    struct sdn_fw_request opened;
    ATL_TRY(sdn_fw_request_open(firewall, request, params, &opened, err));
    if (params->subject == SDN_FW_OF_SET || params->subject == SDN_FW_OF_GROUP)
        return reply(request, &opened, list_sections(&opened, table));

    struct atl_fw_section *section = NULL;
    ATL_TRY(sdn_fw_request_section(&opened, &section, err));
    const size_t count = section != NULL ? section->count : 0;
    ProtobufCMessage **rows = atl_arena_array(opened.context.arena, ProtobufCMessage *, count + 1);
    for (size_t i = 0; i < count; i++)
        rows[i] = make_entry(&opened, section, i, &atl_msg_firewall_v1_RuleRow);
    return reply(request, &opened, sdn_make_list(table, rows, count, opened.context.arena));
}

enum atl_code sdn_fw_rpc_get(struct sdn_firewall *firewall, struct atl_request *request,
                             const struct sdn_fw_params *params, struct atl_error *err)
{
    struct sdn_fw_request opened;
    struct atl_fw_section *section = NULL;
    ATL_TRY(sdn_fw_request_open(firewall, request, params, &opened, err));
    ATL_TRY(sdn_fw_request_section(&opened, &section, err));
    if (params->subject == SDN_FW_OF_OPTIONS)
        return reply(request, &opened, make_options(&opened, section, atl_request_rpc(request)->output));

    size_t at = 0;
    ATL_TRY(sdn_fw_request_entry(&opened, section, &at, err));
    return reply(request, &opened, make_entry(&opened, section, at, &atl_msg_firewall_v1_SingleRule));
}

/* --- references --- */

struct refs {
    struct sdn *sdn;
    struct atl_request *request;
    struct atl_arena *arena;
    const char *type; /* NULL: both */
    Atoll__Firewall__V1__RefList list;
    size_t capacity;
};

static void add_ref(struct refs *refs, bool is_set, const char *scope, const char *name, const char *comment)
{
    auto row = pb_firewall_ref_row_new(refs->arena);
    const bool is_stored = strcmp(scope, "dc") == 0 || strcmp(scope, "guest") == 0;
    row->ref = is_stored ? atl_arena_format(refs->arena, "%s%s", is_set ? "+" : "", name)
                         : atl_arena_format(refs->arena, "+%s/%s", scope, name);
    pb_firewall_ref_row_set_type(row, is_set ? "ipset" : "alias");
    pb_firewall_ref_row_set_scope(row, scope);
    pb_firewall_ref_row_set_name(row, name);
    pb_firewall_ref_row_set_comment(row, comment);
    if (refs->type == NULL || strcmp(refs->type, row->type) == 0)
        pb_firewall_ref_list_add_entry(&refs->list, refs->arena, &refs->capacity, row);
}

static void add_file_refs(struct refs *refs, const struct atl_fw_file *file, const char *scope)
{
    for (size_t i = 0; file != NULL && i < file->count; i++) {
        const struct atl_fw_section *section = file->sections[i];
        if (section->part == ATL_FW_SET)
            add_ref(refs, true, scope, section->header.name, section->header.comment);
        for (size_t k = 0; section->part == ATL_FW_ALIASES && k < section->count; k++)
            if (section->entries[k].fault.text == NULL)
                add_ref(refs, false, scope, section->entries[k].name, section->entries[k].comment);
    }
}

const char *sdn_fw_set_lack(struct sdn *sdn, struct atl_request *request, const char *ref)
{
    static const char *const may_modify[] = {"Sys.Modify", NULL};
    static const char *const may_use[] = {"SDN.Use", "SDN.Audit", "SDN.Allocate", NULL};
    static const char *const may_see_pool[] = {"Pool.Audit", "VM.Audit", NULL};
    static const char *const may_see_guest[] = {"VM.Audit", NULL};
    struct atl_arena *arena = atl_request_arena(request);
    const char *pool = atl_text_after(ref, "pool/");
    const char *guest = atl_text_after(ref, "sdn/guest-ipam-");
    const char *vnet = atl_text_after(ref, "sdn/");
    if ((pool == NULL && vnet == NULL) || sdn_request_may(sdn, request, "/", may_modify))
        return NULL;
    if (pool != NULL)
        return sdn_request_may(sdn, request, atl_arena_format(arena, "/pool/%s", pool), may_see_pool)
                   ? NULL
                   : "Pool.Audit or VM.Audit on the pool";
    if (guest != NULL)
        return sdn_request_may(sdn, request, atl_arena_format(arena, "/vms/%s", guest), may_see_guest)
                   ? NULL
                   : "VM.Audit on the guest";
    const struct sdn_config *zones = sdn_zones_running(sdn);
    const struct atl_section *section =
        sdn_config_find(zones, SDN_VNETS, atl_arena_strndup(arena, vnet, strcspn(vnet, "-")));
    const char *path =
        section != NULL ? sdn_section_acl_path(zones, SDN_VNETS, section, arena) : "/sdn/zones";
    return sdn_request_may(sdn, request, path, may_use) ? NULL : "SDN.Use or SDN.Audit on the vnet";
}

static void add_visible_ref(struct refs *refs, const char *scope, const char *name)
{
    if (sdn_fw_set_lack(refs->sdn, refs->request, atl_arena_format(refs->arena, "%s/%s", scope, name)) ==
        NULL)
        add_ref(refs, true, scope, name, NULL);
}

static void add_automatic_refs(struct refs *refs, const struct sdn_config *zones)
{
    static const char *const kinds[] = {"all", "gateway", "no-gateway", "dhcp"};
    const struct atl_acl *acl = atl_authorizer_acl(refs->sdn->authorizer);
    const struct sdn_reservations *all = sdn_addresses_reservations(refs->sdn->addresses);
    struct atl_list guests = {0};
    for (size_t i = 0; i < zones->files[SDN_VNETS].count; i++)
        for (size_t k = 0; k < ATL_COUNT(kinds); k++)
            add_visible_ref(
                refs, "sdn",
                atl_arena_format(refs->arena, "%s-%s", zones->files[SDN_VNETS].items[i].name, kinds[k]));
    for (size_t i = 0; i < all->count; i++)
        if (all->items[i].vmid != 0)
            atl_list_append(&guests, atl_arena_format(refs->arena, "guest-ipam-%" PRIu32, all->items[i].vmid),
                            refs->arena);
    atl_list_sort(&guests);
    for (size_t i = 0; i < guests.count; i++)
        if (i == 0 || strcmp(guests.items[i - 1], guests.items[i]) != 0)
            add_visible_ref(refs, "sdn", guests.items[i]);
    for (size_t i = 0; i < acl->pool_count; i++)
        add_visible_ref(refs, "pool", acl->pools[i].id);
}

enum atl_code sdn_fw_rpc_list_refs(struct sdn_firewall *firewall, struct atl_request *request,
                                   const struct sdn_fw_params *params, struct atl_error *err)
{
    struct sdn_fw_request opened;
    ATL_TRY(sdn_fw_request_open(firewall, request, params, &opened, err));

    struct refs refs = {.sdn = firewall->sdn,
                        .request = request,
                        .arena = opened.context.arena,
                        .type = params->ref_type,
                        .list = pb_firewall_ref_list()};
    add_file_refs(&refs, opened.context.guest, "guest");
    add_file_refs(&refs, opened.context.input->cluster, "dc");
    add_automatic_refs(&refs, opened.context.input->zones);
    return atl_request_reply(request, &refs.list.base);
}
