/* Changes options, rules, aliases, sets and groups. */
#include "core/firewall/edit.h"

#include <string.h>
#include <strings.h>

#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/config/collection.h"
#include "pure/formats/lines.h"
#include "pure/formats/stored_format.h"

const char *sdn_fw_trim(const struct sdn_fw_request *request, const char *text)
{
    text = text != NULL ? atl_text_trim(atl_arena_strdup(request->context.arena, text)) : NULL;
    return text != NULL && text[0] != '\0' ? text : NULL;
}

const char *sdn_fw_given_part(const struct sdn_fw_params *params, enum atl_fw_key key)
{
    const Atoll__Firewall__V1__Rule *rule = params->rule;
    if (rule == NULL)
        return NULL;
    const char *const parts[ATL_FW_KEYS] = {
        [ATL_FW_TYPE] = rule->type,           [ATL_FW_ACTION] = rule->action, [ATL_FW_MACRO] = rule->macro,
        [ATL_FW_IFACE] = rule->iface,         [ATL_FW_SOURCE] = rule->source, [ATL_FW_DEST] = rule->dest,
        [ATL_FW_PROTO] = rule->proto,         [ATL_FW_DPORT] = rule->dport,   [ATL_FW_SPORT] = rule->sport,
        [ATL_FW_ICMP_TYPE] = rule->icmp_type, [ATL_FW_LOG] = rule->log};
    return parts[key];
}

bool sdn_fw_new_rule_is_on(const struct sdn_fw_params *params, uint32_t format)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Firewall__V1__Rule *rule = params->rule;
    if (rule == NULL || rule->has_enable)
        return rule != NULL && rule->enable != 0;
    const char *action = atl_text_trim(atl_arena_strdup(&arena, rule->action ?: ""));
    return format >= ATL_STORED_FORMAT_SEPARATION && !atl_text_is(rule->type, "group") &&
           (strcasecmp(action, "DROP") == 0 || strcasecmp(action, "REJECT") == 0);
}

static enum atl_fw_part part_of(const struct sdn_fw_request *request)
{
    static const enum atl_fw_part parts[] = {ATL_FW_OPTIONS, ATL_FW_RULES, ATL_FW_ALIASES,
                                             ATL_FW_SET,     ATL_FW_SET,   ATL_FW_GROUP};
    return request->params->group != NULL ? ATL_FW_GROUP : parts[request->params->subject];
}

/* The parameter that names the section, or NULL. */
static const char *name_key(enum atl_fw_part part)
{
    if (part == ATL_FW_SET)
        return "name";
    return part == ATL_FW_GROUP ? "group" : NULL;
}

/* Returns the name of the request's set or group, or NULL. */
static const char *section_name(const struct sdn_fw_request *request)
{
    return sdn_fw_trim(request,
                       part_of(request) == ATL_FW_SET ? request->params->name : request->params->group);
}

static const char *word_of(enum atl_fw_part part)
{
    return part == ATL_FW_SET ? "IP set" : "security group";
}

enum atl_code sdn_fw_request_section(const struct sdn_fw_request *request,
                                     struct atl_fw_section **ret_section, struct atl_error *err)
{
    const enum atl_fw_part part = part_of(request);
    const char *name = section_name(request);
    *ret_section = atl_fw_section_find(request->file, part, name);
    return *ret_section != NULL || name == NULL
               ? ATL_OK
               : atl_fail(err, ATL_E_ABSENT, name_key(part), "no such %s '%s'",
                          part == ATL_FW_SET ? "IPSet" : word_of(part), name);
}

static bool is_same_entry(const char *one, const char *other)
{
    struct atl_ip_range left;
    struct atl_ip_range right;
    if (!atl_ip_range_from_text(one, &left) || !atl_ip_range_from_text(other, &right))
        return strcasecmp(one, other) == 0;
    return left.family == right.family && left.first == right.first && left.last == right.last;
}

/* Clients look for the words of these errors. */
enum atl_code sdn_fw_request_entry(const struct sdn_fw_request *request, const struct atl_fw_section *section,
                                   size_t *ret_at, struct atl_error *err)
{
    static const char *const keys[SDN_FW_SUBJECTS] = {
        [SDN_FW_OF_RULE] = "pos", [SDN_FW_OF_ALIAS] = "name", [SDN_FW_OF_ENTRY] = "cidr"};
    static const char *const texts[SDN_FW_SUBJECTS] = {[SDN_FW_OF_RULE] = "no rule at position",
                                                       [SDN_FW_OF_ALIAS] = "no such alias",
                                                       [SDN_FW_OF_ENTRY] = "no such IP/Network"};
    const char *const values[SDN_FW_SUBJECTS] = {[SDN_FW_OF_RULE] = request->params->pos,
                                                 [SDN_FW_OF_ALIAS] = request->params->name,
                                                 [SDN_FW_OF_ENTRY] = request->params->cidr};
    const char *key = sdn_fw_trim(request, values[request->params->subject]);
    const size_t count = section != NULL ? section->count : 0;
    uint64_t at = 0;
    if (request->params->subject != SDN_FW_OF_RULE || !atl_uint_from_text(key, &at))
        while (at < count && (request->params->subject == SDN_FW_OF_ENTRY
                                  ? !is_same_entry(section->entries[at].value, key)
                                  : strcasecmp(section->entries[at].name, key) != 0))
            at++;
    *ret_at = at;
    return at < count ? ATL_OK
                      : atl_fail(err, ATL_E_ABSENT, keys[request->params->subject], "%s %s",
                                 texts[request->params->subject], key);
}

static enum atl_code edit_options(const struct sdn_fw_request *request, struct atl_fw_section *section,
                                  struct atl_error *err)
{
    const struct atl_message *table = atl_fw_options_table(request->file->scope);
    struct atl_arena *arena = request->context.arena;
    struct atl_param *params = NULL;
    size_t count = 0;
    for (const char *const *name = sdn_list_split(request->params->deleted, arena); *name != NULL; name++) {
        const bool is_known =
            atl_message_field(table, *name) != NULL || atl_fw_entry_find(section, *name) != NULL;
        ATL_TRY(atl_deletion_check((struct atl_deletion){.name = *name, .is_known = is_known}, err));
        for (const struct atl_fw_entry *old; (old = atl_fw_entry_find(section, *name)) != NULL;)
            atl_fw_entry_remove(section, (size_t)(old - section->entries), arena);
    }

    if (request->params->options != NULL) {
        atl_assert(request->params->options->descriptor == table->descriptor);
        atl_params_encode(table, request->params->options, arena, &params, &count);
    }
    for (size_t i = 0; i < count; i++) {
        struct atl_fw_entry *entry = atl_fw_entry_find(section, params[i].name);
        if (entry == NULL)
            entry = atl_fw_entry_insert(section, section->count,
                                        &(const struct atl_fw_entry){.name = params[i].name}, arena);
        *entry = (struct atl_fw_entry){.before = entry->before,
                                       .name = entry->name,
                                       .value = params[i].value,
                                       .comment = entry->comment};
    }
    return ATL_OK;
}

/* --- rules --- */

static enum atl_code delete_parts(const struct sdn_fw_request *request, struct atl_fw_entry *entry,
                                  struct atl_error *err)
{
    for (const char *const *name = sdn_list_split(request->params->deleted, request->context.arena);
         *name != NULL; name++) {
        enum atl_fw_key key = ATL_FW_MACRO;
        while (key < ATL_FW_KEYS && strcmp(atl_fw_keys[key], *name) != 0)
            key++;
        if (key < ATL_FW_KEYS)
            entry->rule[key] = NULL;
        else if (strcmp(*name, "comment") == 0)
            entry->comment = NULL;
        else if (strcmp(*name, "enable") == 0)
            entry->is_off = true;
        else
            return atl_deletion_check(
                (struct atl_deletion){.name = *name, .is_required = sdn_list_has("type action", *name)}, err);
    }
    return ATL_OK;
}

static bool is_word(const char *text)
{
    for (const char *c = text; *c != '\0'; c++)
        if (*c <= ' ' || *c > '~' || strchr("#\"'()", *c) != NULL)
            return false;
    return true;
}

static enum atl_code set_parts(const struct sdn_fw_request *request, struct atl_fw_entry *entry,
                               struct atl_error *err)
{
    const Atoll__Firewall__V1__Rule *rule = request->params->rule;
    for (enum atl_fw_key key = 0; key < ATL_FW_KEYS; key++) {
        const char *given = sdn_fw_given_part(request->params, key);
        const char *value = sdn_fw_trim(request, given);
        if (value != NULL && !is_word(value))
            return atl_fail(
                err, ATL_E_INVALID, atl_fw_keys[key],
                ATL_CODED("one-word",
                          "the value must be one word; separate the items of a list with commas"));
        if (given != NULL)
            entry->rule[key] = value;
        if (key <= ATL_FW_ACTION && entry->rule[key] == NULL)
            return atl_fail(err, ATL_E_INVALID, atl_fw_keys[key],
                            ATL_CODED("missing", "property is missing and it is not optional"));
    }
    if (entry->rule[ATL_FW_MACRO] != NULL && sdn_fw_macro_find(entry->rule[ATL_FW_MACRO]) != NULL)
        entry->rule[ATL_FW_MACRO] = sdn_fw_macro_find(entry->rule[ATL_FW_MACRO])->name;
    if (rule != NULL && rule->comment != NULL)
        entry->comment = sdn_fw_trim(request, rule->comment);
    if (rule != NULL && rule->has_enable)
        entry->is_off = rule->enable == 0;
    entry->raw = NULL;
    return delete_parts(request, entry, err);
}

static enum atl_code check_rule(struct sdn_fw_request *request, enum atl_fw_part part,
                                const struct atl_fw_entry *entry, struct atl_error *err)
{
    const struct atl_fw_fault fault = sdn_fw_rule_check(&request->context, request->file, part, entry);
    const char *field = NULL;
    if (fault.text == NULL)
        return ATL_OK;
    for (enum atl_fw_key key = 0; key < ATL_FW_KEYS; key++)
        if (entry->rule[key] == fault.word ||
            (field == NULL && (key == ATL_FW_SOURCE || key == ATL_FW_DEST) &&
             sdn_list_has(entry->rule[key], fault.word)))
            field = atl_fw_keys[key];
    return atl_fail(err, ATL_E_INVALID, field, ATL_CODED("line-fault", "'%s': %s"), fault.word, fault.text);
}

/* Proxmox VE ignores a number, and its clients move the rule from the top afterwards. */
static size_t find_new_position(const struct sdn_fw_request *request, size_t count)
{
    const char *position = sdn_fw_trim(request, request->params->pos);
    uint64_t at = 0;
    if (position == NULL || (!request->is_command && atl_uint_from_text(position, &at)))
        return 0;
    const char *number = atl_text_after(position, "at:");
    return atl_uint_from_text(number ?: position, &at) && at < count ? at : count;
}

static enum atl_code create_rule(struct sdn_fw_request *request, struct atl_fw_section *section,
                                 uint32_t random, struct atl_error *err)
{
    struct atl_arena *arena = request->context.arena;
    struct atl_fw_entry entry = {.name = atl_fw_new_id(section, random, arena),
                                 .rule = atl_arena_array(arena, const char *, ATL_FW_KEYS),
                                 .is_off =
                                     !sdn_fw_new_rule_is_on(request->params, request->context.input->format)};
    const size_t at = find_new_position(request, section->count);
    ATL_TRY(set_parts(request, &entry, err));
    return check_rule(request, section->part, atl_fw_entry_insert(section, at, &entry, arena), err);
}

static enum atl_code update_rule(struct sdn_fw_request *request, struct atl_fw_section *section, size_t at,
                                 struct atl_error *err)
{
    struct atl_fw_entry *entry = &section->entries[at];
    if (request->params->moves) {
        const struct atl_fw_entry moved = *entry;
        const size_t to =
            request->params->move_to < section->count ? request->params->move_to : section->count;
        entry->before = NULL;
        atl_fw_entry_remove(section, at, request->context.arena);
        (void)atl_fw_entry_insert(section, to > at ? to - 1 : to, &moved, request->context.arena);
        return ATL_OK;
    }
    /* Without the word that was not understood, the rule could match more than its author meant. */
    if (entry->fault.text != NULL)
        return atl_fail(err, ATL_E_STATE, "pos",
                        "the rule cannot be read ('%.64s': %s); remove it and add it again",
                        entry->fault.word, entry->fault.text);
    const bool was_faulty =
        sdn_fw_rule_check(&request->context, request->file, section->part, entry).text != NULL;
    ATL_TRY(set_parts(request, entry, err));
    return (was_faulty && entry->is_off) ? ATL_OK : check_rule(request, section->part, entry, err);
}

/* --- aliases, sets and groups --- */

static enum atl_code put_alias(const struct sdn_fw_request *request, struct atl_fw_section *section,
                               size_t at, struct sdn_fw_renaming *renaming, struct atl_error *err)
{
    const char *rename = sdn_fw_trim(request, request->params->rename);
    struct atl_fw_entry entry = {.name = rename ?: sdn_fw_trim(request, request->params->name),
                                 .value = sdn_fw_trim(request, request->params->cidr),
                                 .comment = sdn_fw_trim(request, request->params->comment)};
    const struct atl_fw_entry *other = atl_fw_entry_find(section, entry.name);
    if (other != NULL && (at == section->count || strcasecmp(other->name, section->entries[at].name) != 0))
        return atl_fail(err, ATL_E_EXISTS, rename != NULL ? "rename" : "name",
                        ATL_CODED("alias-exists", "alias '%s' already exists"), entry.name);
    if (at == section->count) {
        (void)atl_fw_entry_insert(section, at, &entry, request->context.arena);
        return ATL_OK;
    }
    if (other == NULL)
        renaming->old_name = section->entries[at].name;
    renaming->new_name = entry.name;
    entry.before = section->entries[at].before;
    section->entries[at] = entry;
    return ATL_OK;
}

/* Clears the host bits of a network. Any other entry stays as it was written. */
static const char *clear_host_bits(const char *value, struct atl_arena *arena)
{
    struct atl_cidr given;
    if (strchr(value, '/') == NULL || !atl_cidr_from_text(value, NULL, &given))
        return value;
    const struct atl_cidr network = atl_cidr_first(&given, 0);
    return atl_cidr_order(&network, &given) != 0 ? atl_cidr_to_text(&network, arena) : value;
}

static enum atl_code put_address(const struct sdn_fw_request *request, struct atl_fw_section *section,
                                 size_t at, struct atl_error *err)
{
    struct atl_fw_entry entry = {.value = sdn_fw_trim(request, request->params->cidr),
                                 .comment = sdn_fw_trim(request, request->params->comment),
                                 .is_off = request->params->is_nomatch};
    size_t other = 0;
    if (!sdn_fw_address_find(&request->context, entry.value, sdn_fw_set_new(NULL, request->context.arena),
                             false))
        return atl_fail(err, ATL_E_INVALID, "cidr",
                        ATL_CODED("not-an-address", "'%s' is neither an address, a network nor an alias"),
                        entry.value);
    if (at == section->count && sdn_fw_request_entry(request, section, &other, NULL) == ATL_OK)
        return atl_fail(err, ATL_E_EXISTS, "cidr", ATL_CODED("address-exists", "address '%s' already exists"),
                        entry.value);
    entry.value = at == section->count ? clear_host_bits(entry.value, request->context.arena)
                                       : section->entries[at].value;
    if (at == section->count)
        (void)atl_fw_entry_insert(section, at, &entry, request->context.arena);
    entry.before = section->entries[at].before;
    section->entries[at] = entry;
    return ATL_OK;
}

/* Here `rename` is the old name. */
static enum atl_code put_section(const struct sdn_fw_request *request, struct sdn_fw_renaming *renaming,
                                 struct atl_error *err)
{
    const enum atl_fw_part part = part_of(request);
    const char *name = section_name(request);
    const char *rename = sdn_fw_trim(request, request->params->rename);
    struct atl_fw_section *other = atl_fw_section_find(request->file, part, name);
    struct atl_fw_section *section = rename != NULL ? atl_fw_section_find(request->file, part, rename) : NULL;
    if (rename != NULL && section == NULL)
        return atl_fail(err, ATL_E_ABSENT, "rename", ATL_CODED("object-absent", "%s '%s' does not exist"),
                        word_of(part), rename);
    if (other != NULL && other != section)
        return atl_fail(err, ATL_E_EXISTS, name_key(part),
                        ATL_CODED("object-exists", "%s '%s' already exists"), word_of(part), name);
    if (section == NULL)
        section = atl_fw_section_add(request->file, part, name, request->context.arena);
    else if (other == NULL)
        renaming->old_name = section->header.name;
    renaming->new_name = section->header.name = name;
    if (request->params->comment != NULL)
        section->header.comment = sdn_fw_trim(request, request->params->comment);
    section->header.raw = NULL;
    return ATL_OK;
}

static enum atl_code delete_section(const struct sdn_fw_request *request,
                                    const struct atl_fw_section *section, struct sdn_fw_renaming *renaming,
                                    struct atl_error *err)
{
    struct atl_fw_file *file = request->file;
    size_t at = 0;
    if (section->count > 0 && !request->params->removes_entries)
        return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("object-not-empty", "%s '%s' is not empty"),
                        word_of(section->part), section->header.name);
    while (file->sections[at] != section)
        at++;
    memmove(file->sections + at, file->sections + at + 1, (--file->count - at) * sizeof(void *));
    renaming->may_be_in_use = section->part == ATL_FW_SET && section->count == 0;
    renaming->old_name = section->header.name;
    return ATL_OK;
}

static enum atl_code edit_entry(struct sdn_fw_request *request, enum atl_verb verb, uint32_t random,
                                struct atl_fw_section *section, struct sdn_fw_renaming *renaming,
                                struct atl_error *err)
{
    size_t at = section->count;
    if (verb != ATL_POST)
        ATL_TRY(sdn_fw_request_entry(request, section, &at, err));
    if (verb == ATL_DELETE) {
        renaming->old_name = request->params->subject == SDN_FW_OF_ALIAS ? section->entries[at].name : NULL;
        atl_fw_entry_remove(section, at, request->context.arena);
        return ATL_OK;
    }
    if (request->params->subject == SDN_FW_OF_RULE)
        return verb == ATL_POST ? create_rule(request, section, random, err)
                                : update_rule(request, section, at, err);
    return request->params->subject == SDN_FW_OF_ALIAS ? put_alias(request, section, at, renaming, err)
                                                       : put_address(request, section, at, err);
}

enum atl_code sdn_fw_edit(struct sdn_fw_request *request, enum atl_verb verb, uint32_t random,
                          struct sdn_fw_renaming *ret_renaming, struct atl_error *err)
{
    const bool is_of_section =
        request->params->subject == SDN_FW_OF_SET || request->params->subject == SDN_FW_OF_GROUP;
    struct atl_fw_section *section = NULL;
    *ret_renaming = (struct sdn_fw_renaming){.part = part_of(request), .scope = request->file->scope};
    if (request->file->is_unreadable)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%s is not text, or has too many lines; repair it with atoll store edit",
                        request->file->path);
    ATL_TRY(atl_digest_check(request->file->digest, sdn_fw_trim(request, request->params->digest), err));
    if (is_of_section && verb == ATL_POST)
        return put_section(request, ret_renaming, err);
    ATL_TRY(sdn_fw_request_section(request, &section, err));
    if (section == NULL)
        section = atl_fw_section_add(request->file, part_of(request), NULL, request->context.arena);
    if (is_of_section)
        return delete_section(request, section, ret_renaming, err);
    return request->params->subject == SDN_FW_OF_OPTIONS
               ? edit_options(request, section, err)
               : edit_entry(request, verb, random, section, ret_renaming, err);
}
