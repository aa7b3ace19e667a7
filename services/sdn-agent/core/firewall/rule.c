/* Turns the rules of a file into lines; see chain.h. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "core/firewall/chain.h"
#include "core/firewall/facts.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

constexpr int LINES_MAX = 20000;

const char *const sdn_fw_directions[SDN_FW_DIRECTIONS] = {"in", "out", "forward"};
const char *const sdn_fw_verdicts[SDN_FW_VERDICTS] = {"ACCEPT", "DROP", "REJECT"};

static const struct atl_fw_fault no_fault;

static struct atl_fw_fault fault_at(const char *word, const char *text)
{
    return (struct atl_fw_fault){.word = word, .text = text};
}

void sdn_fw_chain_add(struct sdn_fw_chain *chain, const struct sdn_fw_line *line, struct atl_arena *arena)
{
    ATL_APPEND(arena, chain->lines, chain->count, &chain->capacity, *line);
}

static struct atl_fw_fault read_ports(const struct sdn_fw_context *context, const char *text, int protocol,
                                      struct sdn_fw_ranges *ports)
{
    if (text != NULL && !sdn_fw_has_ports(protocol))
        return fault_at(text, "a port needs a protocol that has ports, such as tcp or udp");
    if (text != NULL && !sdn_fw_ports_read(&context->input->names, text, ports, context->arena))
        return fault_at(text, "expected ports, names of services or ranges FIRST:LAST");
    return no_fault;
}

/* Some files of Proxmox VE give the ICMP type as the port. */
static struct atl_fw_fault read_service(const struct sdn_fw_context *context, const char *const *rule,
                                        struct sdn_fw_line *line)
{
    const struct sdn_fw_names *names = &context->input->names;
    const char *dport = rule[ATL_FW_DPORT];
    const char *type = rule[ATL_FW_ICMP_TYPE];
    if (rule[ATL_FW_PROTO] != NULL &&
        (line->protocol = sdn_fw_protocol_read(names, rule[ATL_FW_PROTO])) == SDN_FW_ANY)
        return fault_at(rule[ATL_FW_PROTO], "unknown protocol");
    if (line->protocol == SDN_FW_ICMP || line->protocol == SDN_FW_ICMP6) {
        line->family = line->protocol == SDN_FW_ICMP ? ATL_IPV4 : ATL_IPV6;
        type = type == NULL ? ATL_STEAL(dport) : type;
        if (type != NULL && !sdn_fw_icmp_read(line->protocol, type, &line->icmp))
            return fault_at(type, "unknown ICMP type");
    } else if (type != NULL) {
        return fault_at(type, "an ICMP type needs the protocol icmp or icmpv6");
    }
    const struct atl_fw_fault fault = read_ports(context, dport, line->protocol, &line->dports);
    return fault.text != NULL ? fault
                              : read_ports(context, rule[ATL_FW_SPORT], line->protocol, &line->sports);
}

static bool has_same_ports(const struct sdn_fw_ranges *one, const struct sdn_fw_ranges *other)
{
    for (size_t i = 0; i < one->count && i < other->count; i++)
        if (one->items[i].first != other->items[i].first || one->items[i].last != other->items[i].last)
            return false;
    return one->count == other->count;
}

static bool has_same_service(const struct sdn_fw_line *one, const struct sdn_fw_line *other)
{
    return one->protocol == other->protocol && one->icmp.type == other->icmp.type &&
           one->icmp.code == other->icmp.code && has_same_ports(&one->dports, &other->dports) &&
           has_same_ports(&one->sports, &other->sports);
}

/* Reads a row of a macro. The rule, which may be NULL, can repeat its values and add those that it lacks. */
static struct atl_fw_fault read_row(const struct sdn_fw_context *context, char *row, const char *const *rule,
                                    struct sdn_fw_line *line)
{
    const struct sdn_fw_line model = *line;
    const char *parts[ATL_FW_KEYS] = {0};
    parts[ATL_FW_PROTO] = strsep(&row, "/");
    parts[atl_text_begins(parts[ATL_FW_PROTO], "icmp") ? ATL_FW_ICMP_TYPE : ATL_FW_DPORT] = strsep(&row, "/");
    parts[ATL_FW_SPORT] = row;
    const struct atl_fw_fault own = read_service(context, parts, line);
    atl_assert(own.text == NULL);

    for (enum atl_fw_key key = ATL_FW_PROTO; key <= ATL_FW_ICMP_TYPE && rule != NULL; key++) {
        if (rule[key] == NULL)
            continue;
        const bool is_fixed = parts[key] != NULL;
        struct sdn_fw_line changed = model;
        parts[key] = rule[key];
        const struct atl_fw_fault fault = read_service(context, parts, &changed);
        if (is_fixed && (fault.text != NULL || !has_same_service(line, &changed)))
            return fault_at(rule[key], "the macro already has another value");
        if (fault.text != NULL)
            return fault;
        *line = changed;
    }
    return no_fault;
}

/* Only checks the rows if `chain` is NULL. */
static struct atl_fw_fault add_macro(struct sdn_fw_chain *chain, const struct sdn_fw_context *context,
                                     const char *rows, const char *const *rule,
                                     const struct sdn_fw_line *model)
{
    char *rest = atl_arena_strdup(context->arena, rows);
    for (char *row; (row = strsep(&rest, " ")) != NULL;) {
        struct sdn_fw_line line = *model;
        const struct atl_fw_fault fault = read_row(context, row, rule, &line);
        if (fault.text != NULL)
            return fault;
        if (chain != NULL)
            sdn_fw_chain_add(chain, &line, context->arena);
    }
    return no_fault;
}

void sdn_fw_chain_add_rows(struct sdn_fw_chain *chain, const struct sdn_fw_context *context, const char *rows,
                           const struct sdn_fw_line *model)
{
    (void)add_macro(chain, context, rows, NULL, model); /* only a rule can cause a fault */
}

static bool may_have(const struct sdn_fw_set *set, int family)
{
    return set == NULL || set->name != NULL || set->of[family].count > 0;
}

static bool may_match(const struct sdn_fw_line *line, int family)
{
    return (line->family == SDN_FW_ANY || line->family == family) && may_have(line->source, family) &&
           may_have(line->dest, family);
}

/* A set that lacks an entry still serves an ACCEPT. */
static struct atl_fw_fault read_addresses(struct sdn_fw_context *context, const char *text,
                                          enum sdn_fw_verdict verdict, struct sdn_fw_set **ret_set)
{
    struct atl_fw_fault fault = no_fault;
    struct sdn_fw_set *set = *ret_set = text != NULL ? sdn_fw_addresses_find(context, text, &fault) : NULL;
    return set != NULL && set->fault.text != NULL && (verdict != SDN_FW_ACCEPT || set->exceeds)
               ? fault_at(text, set->fault.text)
               : fault;
}

static struct atl_fw_fault read_line(struct sdn_fw_context *context, const char *const *rule,
                                     struct sdn_fw_line *line)
{
    while (line->verdict < SDN_FW_VERDICTS &&
           strcmp(rule[ATL_FW_ACTION], sdn_fw_verdicts[line->verdict]) != 0)
        line->verdict++;
    if (line->verdict == SDN_FW_VERDICTS)
        return fault_at(rule[ATL_FW_ACTION], "expected ACCEPT, DROP or REJECT");
    line->level = sdn_fw_level_read(rule[ATL_FW_LOG]);
    if (rule[ATL_FW_LOG] != NULL && line->level == SDN_FW_ANY && strcmp(rule[ATL_FW_LOG], "nolog") != 0)
        return fault_at(rule[ATL_FW_LOG], "unknown log level");
    const struct sdn_fw_macro *macro =
        rule[ATL_FW_MACRO] != NULL ? sdn_fw_macro_find(rule[ATL_FW_MACRO]) : NULL;
    if (rule[ATL_FW_MACRO] != NULL && macro == NULL)
        return fault_at(rule[ATL_FW_MACRO], "unknown macro");
    struct atl_fw_fault fault =
        macro != NULL ? add_macro(NULL, context, macro->rows, rule, line) : read_service(context, rule, line);
    if (fault.text == NULL)
        fault = read_addresses(context, rule[ATL_FW_SOURCE], line->verdict, &line->source);
    if (fault.text == NULL)
        fault = read_addresses(context, rule[ATL_FW_DEST], line->verdict, &line->dest);
    if (fault.text == NULL && !may_match(line, ATL_IPV4) && !may_match(line, ATL_IPV6))
        return fault_at(rule[line->dest != NULL ? ATL_FW_DEST : ATL_FW_SOURCE],
                        "the rule mixes IPv4 and IPv6, so it matches nothing");
    return fault;
}

static struct atl_fw_fault check_iface(enum atl_fw_scope scope, enum atl_fw_part part, const char *iface)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    uint64_t number = 0;
    if (iface == NULL)
        return no_fault;
    if (part == ATL_FW_GROUP || scope == ATL_FW_VNET)
        return fault_at(iface, "a rule of a group or vnet cannot name an interface");
    if (scope == ATL_FW_GUEST)
        return atl_text_begins(iface, "net") && strspn(iface + 3, "0123456789") == strlen(iface + 3) &&
                       atl_uint_from_text(iface + 3, &number) && (iface[3] != '0' || iface[4] == '\0')
                   ? no_fault
                   : fault_at(iface, "expected an interface of the guest, such as net0");
    return iface[0] != '\0' && strlen(iface) < SDN_NAME_MAX && iface[strspn(iface, letters)] == '\0'
               ? no_fault
               : fault_at(iface, "expected the name of an interface");
}

static bool is_group(const struct atl_fw_entry *entry)
{
    return strcmp(entry->rule[ATL_FW_TYPE], "group") == 0;
}

/* Checks what depends on the place of the rule. */
static struct atl_fw_fault check_place(const struct sdn_fw_context *context, enum atl_fw_scope scope,
                                       enum atl_fw_part part, const struct atl_fw_entry *entry)
{
    const char *const *rule = entry->rule;
    const bool forwards = strcmp(rule[ATL_FW_TYPE], "forward") == 0;
    if (entry->fault.text != NULL)
        return entry->fault;
    if (!is_group(entry) && scope == (forwards ? ATL_FW_GUEST : ATL_FW_VNET))
        return fault_at(rule[ATL_FW_TYPE],
                        forwards ? "a guest has only IN and OUT rules" : "a vnet has only FORWARD rules");
    if (is_group(entry) && part == ATL_FW_GROUP)
        return fault_at(rule[ATL_FW_TYPE], "a group cannot contain a group");
    if (is_group(entry) &&
        atl_fw_section_find(context->input->cluster, ATL_FW_GROUP, rule[ATL_FW_ACTION]) == NULL)
        return fault_at(rule[ATL_FW_ACTION], "there is no such group");
    for (enum atl_fw_key key = ATL_FW_MACRO; key < ATL_FW_LOG && is_group(entry); key++)
        if (rule[key] != NULL && key != ATL_FW_IFACE)
            return fault_at(rule[key], "a GROUP rule has only an interface");
    return check_iface(scope, part, rule[ATL_FW_IFACE]);
}

struct atl_fw_fault sdn_fw_rule_check(struct sdn_fw_context *context, const struct atl_fw_file *file,
                                      enum atl_fw_part part, const struct atl_fw_entry *entry)
{
    struct sdn_fw_line line = SDN_FW_LINE;
    const struct atl_fw_fault fault = check_place(context, file->scope, part, entry);
    return fault.text != NULL || is_group(entry) ? fault : read_line(context, entry->rule, &line);
}

uint32_t sdn_fw_rule_version(struct sdn_fw_context *context, const struct atl_fw_entry *entry)
{
    struct sdn_fw_line line = SDN_FW_LINE;
    if (is_group(entry) || read_line(context, entry->rule, &line).text != NULL ||
        may_match(&line, ATL_IPV4) == may_match(&line, ATL_IPV6))
        return 0;
    return may_match(&line, ATL_IPV4) ? 4 : 6;
}

static void break_chain(struct sdn_fw_chain *chain, const char *path, uint32_t line,
                        struct atl_fw_fault fault, struct atl_arena *arena)
{
    if (chain->fault == NULL)
        chain->fault =
            atl_arena_format(arena, "%s:%" PRIu32 ": '%.64s': %s", path, line, fault.word, fault.text);
}

/* The rules of one section, on their way into a chain. */
struct source {
    struct sdn_fw_context *context;
    const struct atl_fw_file *file;
    const struct atl_fw_section *section;
    const char *iface; /* of the GROUP rule */
    const char *nic;
};

static bool concerns(const struct sdn_fw_chain *chain, const struct source *source,
                     const struct atl_fw_entry *entry)
{
    const char *type = entry->rule[ATL_FW_TYPE];
    const char *iface = entry->rule[ATL_FW_IFACE];
    if (entry->is_off ||
        (sdn_list_has("in out forward", type) && strcmp(type, sdn_fw_directions[chain->direction]) != 0))
        return false;
    return source->nic == NULL || iface == NULL || strcmp(iface, source->nic) == 0 ||
           check_iface(ATL_FW_GUEST, source->section->part, iface).text != NULL;
}

/* A rule for a card also applies to the bridge that has replaced the card. */
static void add_lines(struct sdn_fw_chain *chain, const struct sdn_fw_context *context,
                      const char *const *rule, struct sdn_fw_line line)
{
    const struct atl_list bridges =
        line.iface != NULL ? sdn_fw_facts_values(context->input->facts, "moved", line.iface, context->arena)
                           : (struct atl_list){0};
    for (size_t i = 0; i <= bridges.count; i++) {
        if (i > 0)
            line.iface = bridges.items[i - 1];
        if (rule[ATL_FW_MACRO] != NULL) /* read_line() has checked it */
            (void)add_macro(chain, context, sdn_fw_macro_find(rule[ATL_FW_MACRO])->rows, rule, &line);
        else
            sdn_fw_chain_add(chain, &line, context->arena);
    }
}

/* Returns the group that a valid GROUP rule names, or NULL. */
static const struct atl_fw_section *add_rule(struct sdn_fw_chain *chain, const struct source *source,
                                             size_t at)
{
    struct sdn_fw_context *context = source->context;
    const struct atl_fw_entry *entry = &source->section->entries[at];
    const char *const *rule = entry->rule;
    struct sdn_fw_line line = SDN_FW_LINE;
    if (!concerns(chain, source, entry) || chain->fault != NULL)
        return NULL;
    struct atl_fw_fault fault = check_place(context, source->file->scope, source->section->part, entry);
    if (fault.text == NULL && is_group(entry))
        return atl_fw_section_find(context->input->cluster, ATL_FW_GROUP, rule[ATL_FW_ACTION]);
    if (fault.text == NULL)
        fault = read_line(context, rule, &line);
    if (chain->count > LINES_MAX)
        break_chain(chain, source->file->path, entry->line,
                    fault_at(rule[ATL_FW_TYPE], "there are too many rules"), context->arena);
    if (fault.text != NULL &&
        (is_group(entry) || rule[ATL_FW_ACTION] == NULL || strcmp(rule[ATL_FW_ACTION], "ACCEPT") != 0))
        break_chain(chain, source->file->path, entry->line, fault, context->arena);
    if (fault.text != NULL)
        return NULL;
    line.origin = (struct sdn_fw_origin){.id = entry->name,
                                         .path = source->file->path,
                                         .group = source->section->header.name,
                                         .entry = entry,
                                         .position = at};
    if (source->nic == NULL)
        line.iface = source->iface ?: rule[ATL_FW_IFACE];
    add_lines(chain, context, rule, line);
    return NULL;
}

/* A mistyped header leaves rules in another section. */
static bool is_stray_refusal(const struct atl_fw_entry *entry)
{
    const char *text = entry->raw != NULL ? entry->raw + strspn(entry->raw, " \t") : "";
    const bool has_direction = strncasecmp(text, "in ", 3) == 0 || strncasecmp(text, "out ", 4) == 0 ||
                               strncasecmp(text, "forward ", 8) == 0;
    return entry->rule == NULL &&
           (has_direction
                ? strcasestr(text, "DROP") != NULL || strcasestr(text, "REJECT") != NULL
                : strncasecmp(text, "group ", 6) == 0 && (entry->value == NULL || entry->fault.text != NULL));
}

static void check_readable(struct sdn_fw_chain *chain, const struct atl_fw_file *file,
                           struct atl_arena *arena)
{
    if (file->is_unreadable)
        break_chain(chain, file->path, 1, fault_at("", "the file is not text, or has too many lines"), arena);
}

/* A group sees only the cluster's names, so the owner of a guest cannot change what it means. */
void sdn_fw_chain_add_rules(struct sdn_fw_chain *chain, struct sdn_fw_context *context,
                            const struct atl_fw_file *file, const char *nic)
{
    const struct source own = {.context = context,
                               .file = file,
                               .section = atl_fw_section_find(file, ATL_FW_RULES, NULL),
                               .nic = nic};
    struct sdn_fw_context shared = {.input = context->input, .arena = context->arena};
    check_readable(chain, file, context->arena);
    check_readable(chain, context->input->cluster, context->arena);
    for (size_t i = 0; i < file->count; i++)
        for (size_t k = 0; k < file->sections[i]->count; k++)
            if (is_stray_refusal(&file->sections[i]->entries[k]))
                break_chain(chain, file->path, file->sections[i]->entries[k].line,
                            fault_at(file->sections[i]->entries[k].raw, "the rule is outside [RULES]"),
                            context->arena);
    for (size_t i = 0; own.section != NULL && i < own.section->count; i++) {
        const struct source group = {.context = &shared,
                                     .file = context->input->cluster,
                                     .section = add_rule(chain, &own, i),
                                     .iface = own.section->entries[i].rule[ATL_FW_IFACE],
                                     .nic = nic};
        for (size_t k = 0; group.section != NULL && k < group.section->count; k++)
            (void)add_rule(chain, &group, k);
    }
}

static struct atl_fw_fault check_entry(struct sdn_fw_context *context, const struct atl_fw_file *file,
                                       enum atl_fw_part part, const struct atl_fw_entry *entry,
                                       struct sdn_fw_set *scratch)
{
    scratch->of[ATL_IPV4].count = scratch->of[ATL_IPV6].count = 0;
    if (part == ATL_FW_SET && !sdn_fw_address_find(context, entry->value, scratch, false))
        return fault_at(entry->value, "expected an address, a network, a range or a valid alias");
    return entry->rule != NULL ? sdn_fw_rule_check(context, file, part, entry) : entry->fault;
}

void sdn_fw_file_check(struct sdn_fw_input *input, const struct atl_fw_file *file,
                       struct atl_warnings *warnings)
{
    struct sdn_fw_context context = {
        .input = input, .guest = file->scope == ATL_FW_GUEST ? file : NULL, .arena = warnings->arena};
    struct sdn_fw_set *scratch = sdn_fw_set_new(NULL, warnings->arena);
    warnings->file = file->path;
    if (file->is_unreadable)
        atl_warnings_add(warnings, 0, NULL, "the file is not text, or has too many lines");
    for (size_t i = 0; i < file->count; i++) {
        const struct atl_fw_section *section = file->sections[i];
        if (section->header.fault.text != NULL)
            atl_warnings_add(warnings, section->header.line, section->header.fault.word, "%s",
                             section->header.fault.text);
        for (size_t k = 0; k < section->count; k++) {
            const struct atl_fw_fault fault =
                check_entry(&context, file, section->part, &section->entries[k], scratch);
            if (fault.text != NULL)
                atl_warnings_add(warnings, section->entries[k].line, fault.word, "%s", fault.text);
        }
    }
}
