/* Reads the files of the firewall onto sheets. The key of a rule is its id. */
#include <string.h>

#include "core/changes/sheets.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

struct firewall_reader {
    struct config_sheets *sheets;
    const char *owner; /* NULL: the cluster, whose sets, groups and aliases are objects of their own */
};

static const char *add_comment_to(const char *text, const char *comment, struct atl_arena *arena)
{
    return comment != NULL ? atl_arena_format(arena, "%s # %s", text, comment) : text;
}

const char *config_rule_line(const struct atl_fw_entry *rule, struct atl_arena *arena)
{
    const char *mark = rule->is_off && rule->fault.text == NULL ? "|" : "";
    return add_comment_to(atl_arena_format(arena, "%s%s", mark, atl_fw_rule_to_text(rule, arena)),
                          rule->comment, arena);
}

/* --- rules --- */

/* Returns the rules of a section that the other version has too, in their order. */
static struct config_value **list_kept(const struct config_sheet *sheet, const struct atl_fw_section *section,
                                       size_t *ret_count)
{
    struct config_value **kept = atl_arena_array(sheet->arena, struct config_value *, section->count + 1);
    *ret_count = 0;
    for (size_t i = 0; i < section->count; i++) {
        struct config_value *value = atl_map_get(&sheet->values, section->entries[i].name);
        if (value != NULL && value->lines[CONFIG_BEFORE].count > 0 && value->lines[CONFIG_AFTER].count > 0)
            kept[(*ret_count)++] = value;
    }
    return kept;
}

/* A rule that moves shifts those that it passes. They do not count as moved. */
static void mark_moved(const struct config_sheet *sheet, const struct atl_fw_section *const *sections)
{
    size_t end = 0;
    size_t new_count = 0;
    size_t first = 0;
    struct config_value **old = list_kept(sheet, sections[CONFIG_BEFORE], &end);
    struct config_value **new = list_kept(sheet, sections[CONFIG_AFTER], &new_count);
    if (new_count != end)
        return;
    while (first < end && old[first] == new[first])
        first++;
    while (end > first && old[end - 1] == new[end - 1])
        end--;
    if (first == end)
        return;

    const size_t passed_bytes = (end - first - 1) * sizeof *old;
    if (memcmp(old + first + 1, new + first, passed_bytes) == 0)
        old[first]->has_moved = true;
    else if (memcmp(old + first, new + first + 1, passed_bytes) == 0)
        new[first]->has_moved = true;
    else
        for (size_t i = first; i < end; i++)
            old[i]->has_moved = old[i] != new[i];
}

/* A rule from an editor has an id that depends on its text. It is the same rule if it keeps its place. */
static void follow_new_ids(const struct atl_fw_section *const *sections, struct atl_arena *arena)
{
    struct atl_map ids[CONFIG_SIDES] = {0};
    struct atl_fw_entry *old = sections[CONFIG_BEFORE]->entries;
    const struct atl_fw_entry *new = sections[CONFIG_AFTER]->entries;
    for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++)
        for (size_t i = 0; i < sections[side]->count; i++)
            atl_map_put(&ids[side], sections[side]->entries[i].name, &sections[side]->entries[i], arena);
    for (size_t i = 0; i < sections[CONFIG_BEFORE]->count && i < sections[CONFIG_AFTER]->count; i++)
        if (atl_map_get(&ids[CONFIG_AFTER], old[i].name) == NULL &&
            atl_map_get(&ids[CONFIG_BEFORE], new[i].name) == NULL)
            old[i].name = new[i].name;
}

static void write_rules(struct config_sheet *sheet, const struct atl_fw_section *const *sections)
{
    follow_new_ids(sections, sheet->arena);
    for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++) {
        for (size_t i = 0; i < sections[side]->count; i++) {
            const struct atl_fw_entry *rule = &sections[side]->entries[i];
            struct config_value *value =
                config_sheet_put(sheet, side, rule->name, config_rule_line(rule, sheet->arena));
            value->is_rule = true;
            value->position[side] = (uint32_t)i;
            if (side == CONFIG_BEFORE && i > 0)
                value->follows = rule[-1].name;
        }
    }
    mark_moved(sheet, sections);
}

/* --- the other sections --- */

/* A set may have 200,000 entries, so the equal ones at both ends are skipped. */
static void write_members(struct config_sheet *sheet, const struct atl_fw_section *const *sections)
{
    const struct atl_fw_entry *old = sections[CONFIG_BEFORE]->entries;
    const struct atl_fw_entry *new = sections[CONFIG_AFTER]->entries;
    size_t ends[CONFIG_SIDES] = {sections[CONFIG_BEFORE]->count, sections[CONFIG_AFTER]->count};
    size_t first = 0;
    while (first < ends[0] && first < ends[1] && strcmp(old[first].raw, new[first].raw) == 0)
        first++;
    while (ends[0] > first && ends[1] > first && strcmp(old[ends[0] - 1].raw, new[ends[1] - 1].raw) == 0) {
        ends[0]--;
        ends[1]--;
    }

    for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++) {
        for (size_t i = first; i < ends[side]; i++) {
            const struct atl_fw_entry *entry = &sections[side]->entries[i];
            (void)config_sheet_put(
                sheet, side, entry->value,
                add_comment_to(entry->is_off ? "excluded" : "member", entry->comment, sheet->arena));
        }
    }
}

static const char *named_object(const char *kind, const char *name, struct atl_arena *arena)
{
    return atl_text_lower(atl_arena_format(arena, "%s/%.255s", kind, name ?: ""));
}

static void write_pair(const struct firewall_reader *reader, enum atl_fw_part part, enum config_side side,
                       const struct atl_fw_entry *entry)
{
    struct config_sheets *sheets = reader->sheets;
    const char *owner = reader->owner ?: "firewall/cluster";
    if (part == ATL_FW_UNKNOWN || entry->name == NULL || entry->value == NULL || entry->fault.text != NULL) {
        config_sheet_put(config_sheet_of(sheets, owner, CONFIG_PART_OPTIONS), side, CONFIG_OTHER_LINES,
                         entry->raw)
            ->is_secret = true;
        return;
    }

    const char *value = add_comment_to(entry->value, entry->comment, sheets->arena);
    if (part == ATL_FW_OPTIONS || reader->owner != NULL) {
        const char *name = part == ATL_FW_OPTIONS ? CONFIG_PART_OPTIONS : "firewall/aliases";
        (void)config_sheet_put(config_sheet_of(sheets, owner, name), side, entry->name, value);
        return;
    }
    struct config_sheet *alias =
        config_sheet_of(sheets, named_object("alias", entry->name, sheets->arena), NULL);
    alias->exists[side] = true;
    (void)config_sheet_put(alias, side, "cidr", value);
}

/* Returns the sheet of a set or a security group. */
static struct config_sheet *write_header_of(const struct firewall_reader *reader,
                                            const struct atl_fw_section *any,
                                            const struct atl_fw_section *const *sections)
{
    struct atl_arena *arena = reader->sheets->arena;
    const char *name =
        named_object(any->part == ATL_FW_SET ? "ipset" : "security-group", any->header.name, arena);
    struct config_sheet *sheet =
        reader->owner != NULL
            ? config_sheet_of(reader->sheets, reader->owner, atl_arena_format(arena, "firewall/%s", name))
            : config_sheet_of(reader->sheets, name, NULL);
    for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++) {
        const struct atl_fw_entry *header = &sections[side]->header;
        sheet->exists[side] = header->name != NULL;
        if (header->name != NULL)
            (void)config_sheet_put(sheet, side, "name", header->name);
        if (header->comment != NULL)
            (void)config_sheet_put(sheet, side, "comment", header->comment);
    }
    return sheet;
}

/* One of the two sections may be NULL. */
static void write_both(const struct firewall_reader *reader, const struct atl_fw_section *old,
                       const struct atl_fw_section *new)
{
    static const struct atl_fw_section none;
    const struct atl_fw_section *any = new ?: old;
    const struct atl_fw_section *const sections[CONFIG_SIDES] = {old ?: &none, new ?: &none};
    if (any->part == ATL_FW_SET) {
        write_members(write_header_of(reader, any, sections), sections);
    } else if (any->part == ATL_FW_GROUP) {
        struct config_sheet *group = write_header_of(reader, any, sections);
        write_rules(config_sheet_of(reader->sheets, group->object, group->part ?: CONFIG_PART_RULES),
                    sections);
    } else if (any->part == ATL_FW_RULES) {
        write_rules(config_sheet_of(reader->sheets, reader->owner ?: "firewall/cluster", CONFIG_PART_RULES),
                    sections);
    } else {
        for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++)
            for (size_t i = 0; i < sections[side]->count; i++)
                write_pair(reader, any->part, side, &sections[side]->entries[i]);
    }
}

static const char *section_key(const struct atl_fw_section *section, size_t at, struct atl_arena *arena)
{
    if (section->part == ATL_FW_UNKNOWN)
        return atl_arena_format(arena, "%zu", at);
    return atl_text_lower(atl_arena_format(arena, "%d %s", (int)section->part, section->header.name ?: ""));
}

bool config_read_firewall(struct config_sheets *sheets, const struct config_changed_file *file)
{
    struct atl_arena *arena = sheets->arena;
    const struct firewall_reader reader = {sheets, config_changes_owner(file->path, arena)};
    const struct atl_fw_file *files[CONFIG_SIDES];
    struct atl_map old = {0};
    if (atl_fw_scope_of(file->path) == ATL_FW_SCOPES)
        return false;
    for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++)
        files[side] = atl_fw_file_read(file->path, file->at[side].bytes ?: "", file->at[side].size, arena);
    if (files[CONFIG_BEFORE]->is_unreadable || files[CONFIG_AFTER]->is_unreadable)
        return false;

    for (size_t i = 0; i < files[CONFIG_BEFORE]->count; i++)
        atl_map_put(&old, section_key(files[CONFIG_BEFORE]->sections[i], i, arena),
                    files[CONFIG_BEFORE]->sections[i], arena);
    for (size_t i = 0; i < files[CONFIG_AFTER]->count; i++) {
        const char *key = section_key(files[CONFIG_AFTER]->sections[i], i, arena);
        write_both(&reader, atl_map_get(&old, key), files[CONFIG_AFTER]->sections[i]);
        atl_map_put(&old, key, NULL, arena);
    }
    for (size_t i = 0; i < old.count; i++)
        if (old.items[i].value != NULL)
            write_both(&reader, old.items[i].value, NULL);
    return true;
}
