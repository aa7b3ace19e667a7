/* Finds, changes and writes the parts of a file; see firewall_file.h. */
#include "pure/config/firewall_file.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "atoll/firewall/v1/common.atl.h"
#include "pure/base/array.h"

const char *const atl_fw_keys[ATL_FW_KEYS] = {"type",  "action", "macro", "iface",     "source", "dest",
                                              "proto", "dport",  "sport", "icmp-type", "log"};

const char *atl_fw_path(enum atl_fw_scope scope, const char *owner, struct atl_arena *arena)
{
    if (scope == ATL_FW_CLUSTER)
        return ATL_FW_CLUSTER_PATH;
    if (scope == ATL_FW_NODE)
        return atl_arena_format(arena, "nodes/%s/host.fw", owner);
    return atl_arena_format(arena, "%sfirewall/%s.fw", scope == ATL_FW_VNET ? "sdn/" : "", owner);
}

enum atl_fw_scope atl_fw_scope_of(const char *path)
{
    static const char *const patterns[] = {ATL_FW_CLUSTER_PATH, "nodes/*/host.fw", "firewall/[1-9]*.fw",
                                           "sdn/firewall/*.fw"};
    enum atl_fw_scope scope = 0;
    while (scope < ATL_FW_SCOPES && fnmatch(patterns[scope], path, FNM_PATHNAME) != 0)
        scope++;
    return scope;
}

const struct atl_message *atl_fw_options_table(enum atl_fw_scope scope)
{
    static const struct atl_message *const tables[] = {
        &atl_msg_firewall_v1_ClusterOptions, &atl_msg_firewall_v1_NodeOptions,
        &atl_msg_firewall_v1_GuestOptions, &atl_msg_firewall_v1_VnetOptions};
    return tables[scope];
}

struct atl_fw_section *atl_fw_section_find(const struct atl_fw_file *file, enum atl_fw_part part,
                                           const char *name)
{
    for (size_t i = 0; i < file->count; i++) {
        struct atl_fw_section *section = file->sections[i];
        if (section->part == part && (name == NULL || strcasecmp(section->header.name, name) == 0))
            return section;
    }
    return NULL;
}

struct atl_fw_section *atl_fw_section_add(struct atl_fw_file *file, enum atl_fw_part part, const char *name,
                                          struct atl_arena *arena)
{
    struct atl_fw_section *section = part != ATL_FW_UNKNOWN ? atl_fw_section_find(file, part, name) : NULL;
    if (section != NULL)
        return section;
    section = atl_arena_new(arena, struct atl_fw_section);
    *section = (struct atl_fw_section){.part = part,
                                       .header = {.name = name, .before = file->count > 0 ? "\n" : NULL}};
    ATL_APPEND(arena, file->sections, file->count, &file->capacity, section);
    return section;
}

struct atl_fw_entry *atl_fw_entry_find(const struct atl_fw_section *section, const char *name)
{
    for (size_t i = section != NULL ? section->count : 0; i > 0; i--)
        if (section->entries[i - 1].name != NULL && strcasecmp(section->entries[i - 1].name, name) == 0)
            return &section->entries[i - 1];
    return NULL;
}

struct atl_fw_entry *atl_fw_entry_insert(struct atl_fw_section *section, size_t at,
                                         const struct atl_fw_entry *entry, struct atl_arena *arena)
{
    section->entries =
        atl_arena_grow(arena, section->entries, section->count, &section->capacity, sizeof *entry);
    memmove(section->entries + at + 1, section->entries + at, (section->count++ - at) * sizeof *entry);
    section->entries[at] = *entry;
    return &section->entries[at];
}

void atl_fw_entry_remove(struct atl_fw_section *section, size_t at, struct atl_arena *arena)
{
    struct atl_fw_entry *entry = &section->entries[at];
    if (entry->before != NULL && at + 1 < section->count)
        entry[1].before = atl_arena_format(arena, "%s%s", entry->before, entry[1].before ?: "");
    memmove(entry, entry + 1, (--section->count - at) * sizeof *entry);
}

/* Equal rules have equal seeds, so one pass finds the next free id. */
const char *atl_fw_new_id(const struct atl_fw_section *section, uint32_t seed, struct atl_arena *arena)
{
    constexpr int ID_MASK = 0xfffffff;
    const char *id = atl_arena_format(arena, "r%07" PRIx32, seed & ID_MASK);
    if (atl_fw_entry_find(section, id) == NULL)
        return id;
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    bool *is_taken = atl_arena_array(&scratch, bool, section->count + 1);
    for (size_t i = 0; i < section->count; i++) {
        const char *name = section->entries[i].name;
        const size_t distance = name != NULL ? (strtoul(name + 1, NULL, 16) - seed) & ID_MASK : SIZE_MAX;
        if (distance < section->count)
            is_taken[distance] = true;
    }
    uint32_t distance = 0;
    while (is_taken[distance])
        distance++;
    return atl_arena_format(arena, "r%07" PRIx32, (seed + distance) & ID_MASK);
}

const char *atl_fw_option(const struct atl_fw_file *file, const char *name)
{
    const struct atl_fw_entry *entry =
        atl_fw_entry_find(atl_fw_section_find(file, ATL_FW_OPTIONS, NULL), name);
    if (entry != NULL && entry->value != NULL)
        return entry->value;
    if (file->is_unreadable && strcmp(name, "enable") == 0)
        return "1";
    const struct atl_field *field = atl_message_field(atl_fw_options_table(file->scope), name);
    return field != NULL ? field->fallback : NULL;
}

bool atl_fw_is_on(const struct atl_fw_file *file, const char *name)
{
    const char *value = atl_fw_option(file, name);
    return value != NULL && strcmp(value, "0") != 0;
}

static void write_rule(const struct atl_fw_entry *entry, struct atl_buf *out)
{
    static const char *const options[ATL_FW_KEYS] = {[ATL_FW_IFACE] = "i", [ATL_FW_PROTO] = "p"};
    const char *const *rule = entry->rule;
    for (const char *c = rule[ATL_FW_TYPE]; *c != '\0'; c++)
        atl_buf_char(out, (char)(*c - 'a' + 'A'));
    if (rule[ATL_FW_MACRO] != NULL)
        atl_buf_printf(out, " %s(%s)", rule[ATL_FW_MACRO], rule[ATL_FW_ACTION]);
    else
        atl_buf_printf(out, " %s", rule[ATL_FW_ACTION]);
    for (enum atl_fw_key key = ATL_FW_IFACE; key < ATL_FW_KEYS; key++)
        if (rule[key] != NULL)
            atl_buf_printf(out, " -%s %s", options[key] ?: atl_fw_keys[key], rule[key]);
}

const char *atl_fw_rule_to_text(const struct atl_fw_entry *entry, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (entry->fault.text != NULL)
        return atl_arena_strndup(arena, entry->raw, strcspn(entry->raw, "#"));
    write_rule(entry, &text);
    return atl_arena_strdup(arena, text.data);
}

static void write_header(const struct atl_fw_section *section, struct atl_buf *out)
{
    static const char *const words[] = {"", "OPTIONS", "ALIASES", "IPSET ", "RULES", "group "};
    atl_buf_printf(out, "[%s%s]", words[section->part], section->header.name ?: "");
}

/* The id is part of the comment, so that other programs can still read the file. */
static void write_line(const struct atl_fw_section *section, const struct atl_fw_entry *entry,
                       struct atl_buf *out)
{
    if (entry == &section->header) {
        write_header(section, out);
    } else if (entry->rule != NULL) {
        atl_buf_text(out, entry->is_off ? "|" : "");
        write_rule(entry, out);
    } else if (section->part == ATL_FW_SET) {
        atl_buf_printf(out, "%s%s", entry->is_off ? "!" : "", entry->value);
    } else {
        atl_buf_printf(out, "%s%s %s", entry->name, section->part == ATL_FW_OPTIONS ? ":" : "", entry->value);
    }
    if (entry->comment != NULL)
        atl_buf_printf(out, " # %s", entry->comment);
    if (entry->rule != NULL)
        atl_buf_printf(out, "%s [id=%s]", entry->comment == NULL ? " #" : "", entry->name);
}

static void write_entry(const struct atl_fw_section *section, const struct atl_fw_entry *entry,
                        struct atl_buf *out)
{
    if (entry->before != NULL)
        atl_buf_text(out, entry->before);
    if (entry->raw != NULL)
        atl_buf_text(out, entry->raw);
    else
        write_line(section, entry, out);
    atl_buf_char(out, '\n');
}

void atl_fw_file_write(const struct atl_fw_file *file, struct atl_buf *out)
{
    atl_buf_text(out, "");
    for (size_t i = 0; i < file->count; i++) {
        const struct atl_fw_section *section = file->sections[i];
        if (section->part != ATL_FW_UNKNOWN || section->header.raw != NULL)
            write_entry(section, &section->header, out);
        for (size_t k = 0; k < section->count; k++)
            write_entry(section, &section->entries[k], out);
    }
    if (file->after != NULL)
        atl_buf_text(out, file->after);
}
