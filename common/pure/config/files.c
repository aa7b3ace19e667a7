/* Reads and checks the files of the tree by their rows in file_kinds.c. */
#include "pure/config/files.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/options.atl.h"
#include "atoll/ha/v1/ha.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/storage/v1/storage.atl.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec_text.h"
#include "pure/config/cluster_options.h"
#include "pure/formats/format.h"
#include "pure/guest/lxc_keys.h"
#include "pure/storage/storage_types.h"

/* Returns the row of a file that every service checks, or NULL. */
static const struct atl_file_kind *kind_of(const char *path)
{
    const struct atl_file_kind *kind = atl_file_kind_of(path);
    return kind != NULL && kind->check == ATL_CHECK_CODEC ? kind : NULL;
}

const struct atl_message *atl_file_table(const char *path, const char **ret_id_field)
{
    const struct atl_file_kind *kind = atl_file_kind_of(path);
    if (kind == NULL || kind->form == ATL_FORM_CATALOG)
        return NULL;
    *ret_id_field = kind->id_field;
    return kind->table;
}

static enum atl_code read_file(const struct atl_file_kind *kind, const void *bytes, size_t size,
                               struct atl_codec_text_reader *text)
{
    return kind->id_field == NULL
               ? atl_codec_guest_read(text, kind->table, bytes, size)
               : atl_codec_sections_read(text, kind->table, "type", kind->id_field, bytes, size);
}

static int by_name_and_line(const void *a, const void *b)
{
    const struct atl_section *left = a;
    const struct atl_section *right = b;
    int order = strcmp(left->name, right->name);
    return order != 0 ? order : ATL_COMPARE(left->line, right->line);
}

/* The table of storage.cfg leaves the type open. The request that creates a storage lists all types. */
static void check_storage(const struct atl_section *section, struct atl_warnings *warnings)
{
    const Atoll__Storage__V1__Entry *entry = (const void *)section->message;
    if (!atl_codec_text_is_valid(atl_message_field(&atl_msg_storage_v1_CreateRequest, "type"), entry->type))
        atl_warnings_add(warnings, section->line, entry->type, "unknown storage type");
    else if (atl_storage_type_of(entry->type)->kind == ATL_STORAGE_FOLDER && entry->config->path == NULL)
        atl_warnings_add(warnings, section->line, section->name, "the storage has no path");
}

static void check_rule(const struct atl_section *section, struct atl_warnings *warnings)
{
    const Atoll__Ha__V1__Rule *rule = (const void *)section->message;
    const char *missing = rule->resources == NULL ? "resources" : NULL;
    if (strcmp(rule->type, "node-affinity") == 0 && rule->nodes == NULL)
        missing = "nodes";
    if (strcmp(rule->type, "resource-affinity") == 0 && rule->affinity == NULL)
        missing = "affinity";
    if (missing != NULL)
        atl_warnings_add(warnings, section->line, section->name, "the rule has no '%s' line", missing);
}

static void check_raw_keys(const struct atl_section *section, struct atl_warnings *warnings)
{
    for (size_t i = 0; i < section->unknown_count; i++) {
        const char *key = section->unknown[i].key;
        if (atl_text_begins(key, "lxc.") && !atl_lxc_key_is_allowed(key))
            atl_warnings_add(warnings, 0, key,
                             "this raw setting is not allowed, so the container does not start");
    }
}

static void check_header(const struct atl_file_kind *kind, const struct atl_section *section,
                         struct atl_warnings *warnings)
{
    const char *name = section->name;
    const char *expected = NULL;
    if (kind->id_field == NULL && kind->form != ATL_FORM_GUEST && name[0] != '\0')
        atl_warnings_add(warnings, section->line, name,
                         "this file has no sections; the lines below are ignored");
    if (kind->id_format != NULL && !atl_format_matches(kind->id_format, name, strlen(name), &expected))
        atl_warnings_add(warnings, section->line, name, "expected %s", expected);
    if (kind->table == &atl_msg_storage_v1_Entry)
        check_storage(section, warnings);
    if (kind->table == &atl_msg_ha_v1_Rule)
        check_rule(section, warnings);
    if (kind->table == &atl_msg_lxc_v1_File)
        check_raw_keys(section, warnings);
    if (kind->table == &atl_msg_cluster_v1_Datacenter && name[0] == '\0')
        atl_cluster_options_warn_refused((const void *)section->message, warnings);
}

static void check_sections(const struct atl_file_kind *kind, const struct atl_codec_text_reader *text)
{
    if (text->warnings == NULL || text->count == 0)
        return;
    for (size_t i = 0; i < text->count; i++)
        check_header(kind, &text->sections[i], text->warnings);
    struct atl_section *sorted = atl_arena_copy(text->arena, text->sections, text->count * sizeof *sorted);
    qsort(sorted, text->count, sizeof *sorted, by_name_and_line);
    for (size_t i = 1; i < text->count; i++)
        if (strcmp(sorted[i - 1].name, sorted[i].name) == 0)
            atl_warnings_add(text->warnings, sorted[i].line, sorted[i].name,
                             "line %u already starts a section of this name", sorted[i - 1].line);
}

static void check_with_codec(const struct atl_file_kind *kind, const void *bytes, size_t size,
                             struct atl_warnings *warnings)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_codec_text_reader text = {.arena = &arena, .warnings = warnings};
    if (read_file(kind, bytes, size, &text) == ATL_OK)
        check_sections(kind, &text);
}

/* Two services read jobs.cfg. Each table gets only its own sections, on their original lines. */
static void check_jobs(const struct atl_file_kind *kind, const void *bytes, size_t size,
                       struct atl_warnings *warnings)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf backups = {0};
    ATL_BUF_AT_EXIT struct atl_buf syncs = {0};
    struct atl_codec_text_reader all = {.arena = &arena};
    struct atl_lines lines;
    if (read_file(kind, bytes, size, &all) != ATL_OK || all.count == 0 ||
        atl_lines_init(&lines, bytes, size, &arena, warnings) != ATL_OK) {
        check_with_codec(kind, bytes, size, warnings);
        return;
    }

    bool is_sync = false;
    size_t next = 0;
    for (const char *line; (line = atl_lines_next(&lines)) != NULL;) {
        if (next < all.count && all.sections[next].line == lines.number)
            is_sync = atl_text_is(atl_message_text(kind->table, all.sections[next++].message, "type", &arena),
                                  "realm-sync");
        atl_buf_printf(&backups, "%s\n", is_sync ? "" : line);
        atl_buf_printf(&syncs, "%s\n", is_sync ? line : "");
    }
    const struct atl_file_kind of_syncs = {.table = kind->second_table, .id_field = kind->id_field};
    check_with_codec(kind, backups.data, backups.length, warnings);
    check_with_codec(&of_syncs, syncs.data, syncs.length, warnings);
}

/* Returns why compute-agent ignores a setting of a mapping or a CPU model, or NULL. */
static const char *catalog_fault(const struct atl_file_kind *kind, const struct atl_param *setting,
                                 struct atl_arena *arena)
{
    struct atl_errors errors = {0};
    ProtobufCMessage *message = NULL;
    if (atl_message_field(kind->second_table, setting->name) == NULL)
        return "unknown key";
    const bool is_valid =
        strcmp(setting->name, "map") == 0
            ? atl_property_decode(kind->table, setting->value, "map", arena, &message, &errors) == ATL_OK &&
                  atl_validate(kind->table, message, &errors) == ATL_OK
            : atl_params_decode(kind->second_table, setting, 1, arena, &message, &errors) == ATL_OK;
    return is_valid ? NULL : atl_arena_format(arena, "%s: %s", errors.items[0].field, errors.items[0].text);
}

static void check_catalog(const struct atl_file_kind *kind, const void *bytes, size_t size,
                          struct atl_warnings *warnings)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_lines lines;
    bool has_id = false;
    if (atl_lines_init(&lines, bytes, size, &arena, warnings) != ATL_OK)
        return;
    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        const bool is_indented = line[0] == ' ' || line[0] == '\t';
        line = atl_text_trim(line);
        if (line[0] == '\0' || line[0] == '#')
            continue;
        has_id = has_id || !is_indented;
        if (!is_indented)
            continue;
        const size_t length = strcspn(line, " \t");
        const struct atl_param setting = {atl_arena_strndup(&arena, line, length),
                                          atl_text_trim(line + length)};
        const char *fault =
            has_id ? catalog_fault(kind, &setting, &arena) : "no name comes before this setting";
        if (fault != NULL)
            atl_warnings_add(warnings, lines.number, setting.name, "%s; the line is ignored", fault);
    }
}

void atl_file_check_as(const struct atl_file_kind *kind, const void *bytes, size_t size,
                       struct atl_warnings *warnings)
{
    atl_assert(kind->table != NULL || kind->form == ATL_FORM_CATALOG);
    if (kind->form == ATL_FORM_JOBS)
        check_jobs(kind, bytes, size, warnings);
    else if (kind->form == ATL_FORM_CATALOG)
        check_catalog(kind, bytes, size, warnings);
    else
        check_with_codec(kind, bytes, size, warnings);
}

void atl_file_check(const char *path, const void *bytes, size_t size, struct atl_warnings *warnings)
{
    const struct atl_file_kind *kind = kind_of(path);
    if (kind != NULL)
        atl_file_check_as(kind, bytes, size, warnings);
}

static bool is_unread_device(const struct atl_file_kind *kind, const struct atl_section *section,
                             const char *key)
{
    const struct atl_field *field = kind->form == ATL_FORM_GUEST ? atl_message_field(kind->table, key) : NULL;
    return field != NULL && field->sub != NULL && field->sub->count > 1 &&
           !atl_message_given(kind->table, section->message, key);
}

char *atl_file_plain(const char *path, const void *bytes, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *applied = atl_text_after(path, ATL_APPLIED_SDN);
    return atl_file_read(applied != NULL ? atl_arena_format(&arena, "sdn/%s", applied) : path, bytes, size,
                         NULL);
}

char *atl_file_read(const char *path, const void *bytes, size_t size, struct atl_warnings *warnings)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_buf out = {0};
    struct atl_codec_text_reader text = {.arena = &arena, .warnings = warnings};
    const struct atl_file_kind *kind = kind_of(path);
    if (kind == NULL || read_file(kind, bytes, size, &text) != ATL_OK)
        return atl_strdup("");
    check_sections(kind, &text);
    for (size_t i = 0; i < text.count; i++) {
        struct atl_section *section = &text.sections[i];
        size_t kept = 0;
        for (size_t k = 0; k < section->unknown_count; k++)
            if (is_unread_device(kind, section, section->unknown[k].key))
                section->unknown[kept++] = section->unknown[k];
        section->unknown_count = kept;
        section->commented_count = 0;
    }
    if (kind->id_field != NULL)
        atl_sections_encode(kind->table, "type", kind->id_field, text.sections, text.count, &out);
    else
        atl_guest_encode(kind->table, text.sections, kind->form == ATL_FORM_GUEST ? text.count : 1, &out);
    return atl_buf_steal(&out);
}

bool atl_file_has_lock(const char *plain, const char *lock)
{
    for (const char *line = plain; line[0] != '\0' && line[0] != '[';) {
        const char *end = strchrnul(line, '\n');
        const char *value = atl_text_after(line, "lock: ");
        if (value != NULL)
            return atl_text_after(value, lock) == end;
        line = end + (end[0] == '\n');
    }
    return false;
}
