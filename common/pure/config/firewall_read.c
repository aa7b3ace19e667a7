/* Reads a file of the firewall; see firewall_file.h. */
#include <string.h>
#include <strings.h>

#include "pure/base/fnv.h"
#include "pure/base/map.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/config/firewall_file.h"
#include "pure/formats/ip.h"
#include "pure/formats/lines.h"

constexpr int ID_LENGTH = 8;
constexpr int SECTIONS_MAX = 2000;
constexpr int RULES_MAX = 5000;

struct reader {
    struct atl_fw_file *file;
    struct atl_fw_section *section;
    struct atl_arena *arena;
    struct atl_arena *scratch;
    struct atl_map ids; /* of the rules so far, each with the line of its section's header */
};

static void set_fault(struct atl_fw_entry *entry, const char *word, const char *text)
{
    if (entry->fault.text == NULL)
        entry->fault = (struct atl_fw_fault){.word = word, .text = text};
}

static char *to_upper(char *text)
{
    for (char *c = text; *c != '\0'; c++)
        if (*c >= 'a' && *c <= 'z')
            *c = (char)(*c - 'a' + 'A');
    return text;
}

static bool is_one_of(const char *words, const char *word)
{
    const size_t length = strlen(word);
    for (const char *at = words; *at != '\0'; at += strspn(at, " ")) {
        if (strcspn(at, " ") == length && strncmp(at, word, length) == 0)
            return true;
        at += strcspn(at, " ");
    }
    return false;
}

static bool is_name(const char *name)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
    return name != NULL && strlen(name) >= 2 && strlen(name) <= 64 && name[strspn(name, letters)] == '\0' &&
           strchr("0123456789-_", name[0]) == NULL;
}

static enum atl_fw_part part_of(enum atl_fw_scope scope, const char *word, const char *name)
{
    static const char *const words[] = {"", "options", "aliases", "ipset", "rules", "group"};
    static const char *const allowed[] = {"options aliases ipset rules group", "options rules",
                                          "options aliases ipset rules", "options rules"};
    for (enum atl_fw_part part = ATL_FW_OPTIONS; part <= ATL_FW_GROUP && word != NULL; part++)
        if (strcasecmp(word, words[part]) == 0 && is_one_of(allowed[scope], words[part]))
            return (part == ATL_FW_SET || part == ATL_FW_GROUP ? is_name(name) : name == NULL)
                       ? part
                       : ATL_FW_UNKNOWN;
    return ATL_FW_UNKNOWN;
}

/* A repeated section continues the first one. */
static void read_header(struct reader *reader, char *text, struct atl_fw_entry *entry)
{
    const char *whole = atl_arena_strdup(reader->arena, text);
    const bool is_closed = text[strlen(text) - 1] == ']';
    const char *word = atl_text_item(&text, "[]");
    entry->name = atl_text_item(&text, "[]");
    const enum atl_fw_part part = is_closed && atl_text_item(&text, "[]") == NULL
                                      ? part_of(reader->file->scope, word, entry->name)
                                      : ATL_FW_UNKNOWN;
    if (part == ATL_FW_UNKNOWN)
        set_fault(entry, whole, "this file has no such section");
    const size_t count = reader->file->count;
    reader->section = atl_fw_section_add(reader->file, part, entry->name, reader->arena);
    if (reader->file->count > count)
        reader->section->header = *entry;
}

static const char *decode_option(const struct atl_message *table, const char *name, const char *value,
                                 struct atl_arena *arena)
{
    const struct atl_param param = {.name = name, .value = value};
    ProtobufCMessage *message = NULL;
    return atl_params_decode(table, &param, 1, arena, &message, NULL) == ATL_OK &&
                   atl_validate(table, message, NULL) == ATL_OK
               ? atl_message_text(table, message, name, arena)
               : NULL;
}

static void read_option(const struct reader *reader, char *text, struct atl_fw_entry *entry)
{
    const struct atl_message *table = atl_fw_options_table(reader->file->scope);
    char *name = NULL;
    char *value = NULL;
    bool is_on = false;
    (void)atl_text_pair(text, &name, &value);
    entry->name = atl_text_lower(name);
    value = atl_text_unquote(value);
    if (atl_message_field(table, name) == NULL) {
        set_fault(entry, name, "unknown option");
        return;
    }
    if (strcmp(name, "enable") == 0 && atl_bool_from_text(value, &is_on))
        entry->value = is_on ? "1" : "0";
    else
        entry->value = decode_option(
            table, name, atl_text_begins(name, "policy_") ? to_upper(value) : atl_text_lower(value),
            reader->arena);
    if (entry->value != NULL)
        return;
    if (is_one_of("enable macfilter ipfilter", name))
        entry->value = "1";
    else if (atl_text_begins(name, "policy_"))
        entry->value = "DROP";
    set_fault(entry, value,
              atl_arena_format(reader->arena, "invalid value of %s; %s applies", name,
                               entry->value ?: "the default"));
}

static void read_alias(const struct reader *reader, char *text, struct atl_fw_entry *entry)
{
    struct atl_ip_range range;
    entry->name = atl_text_item(&text, "");
    entry->value = atl_text_item(&text, "");
    const char *more = atl_text_item(&text, "");
    if (!is_name(entry->name))
        set_fault(entry, entry->name, "expected a name and an address");
    else if (entry->value == NULL || more != NULL || !atl_ip_range_from_text(entry->value, &range))
        set_fault(entry, entry->value == NULL ? entry->name : (more ?: entry->value),
                  "expected one address or network");
    else if (atl_fw_entry_find(reader->section, entry->name) != NULL)
        set_fault(entry, entry->name, "the alias is already defined");
}

static void read_action(char *word, struct atl_fw_entry *entry)
{
    char *open = strchr(word, '(');
    if (open != NULL && word[strlen(word) - 1] == ')') {
        word[strlen(word) - 1] = '\0';
        *open = '\0';
        entry->rule[ATL_FW_MACRO] = word;
        word = open + 1;
    }
    entry->rule[ATL_FW_ACTION] = strcmp(entry->rule[ATL_FW_TYPE], "group") == 0 ? word : to_upper(word);
}

static enum atl_fw_key key_of(const char *word)
{
    const char *name = word + strspn(word, "-");
    enum atl_fw_key key = ATL_FW_IFACE;
    if (name == word || name - word > 2)
        return ATL_FW_KEYS;
    if (strcasecmp(name, "i") == 0 || strcasecmp(name, "p") == 0)
        return strcasecmp(name, "i") == 0 ? ATL_FW_IFACE : ATL_FW_PROTO;
    while (key < ATL_FW_KEYS && strcasecmp(name, atl_fw_keys[key]) != 0)
        key++;
    return key;
}

/* People put blanks after the commas of a list. */
static void join_lists(char *text)
{
    char *end = text;
    for (const char *c = text; *c != '\0'; c += *c == ',' ? 1 + atl_text_blanks(c + 1) : 1)
        *end++ = *c;
    *end = '\0';
}

static void read_parts(char *text, struct atl_fw_entry *entry)
{
    join_lists(text);
    char *type = atl_text_item(&text, "");
    char *action = atl_text_item(&text, "");
    entry->rule[ATL_FW_TYPE] = type != NULL ? atl_text_lower(type) : "";
    if (!is_one_of("in out forward group", entry->rule[ATL_FW_TYPE]))
        set_fault(entry, entry->rule[ATL_FW_TYPE], "expected IN, OUT, FORWARD or GROUP");
    if (action == NULL)
        set_fault(entry, entry->rule[ATL_FW_TYPE], "the action is missing");
    else
        read_action(action, entry);
    for (const char *word; (word = atl_text_item(&text, "")) != NULL;) {
        const enum atl_fw_key key = key_of(word);
        char *value = atl_text_item(&text, "");
        if (key == ATL_FW_KEYS || value == NULL)
            set_fault(entry, word, key == ATL_FW_KEYS ? "unknown option" : "the value is missing");
        else if (entry->rule[key] != NULL)
            set_fault(entry, word, "the option is repeated");
        else
            entry->rule[key] = key == ATL_FW_LOG ? atl_text_lower(value) : atl_text_unquote(value);
    }
}

/* Returns false if another rule of the section has the id. */
static bool claim_id(struct reader *reader, const char *id)
{
    const size_t count = reader->ids.count;
    const char *key = atl_arena_format(reader->scratch, "%" PRIu32 "%s", reader->section->header.line, id);
    atl_map_put(&reader->ids, key, reader->section, reader->scratch);
    return reader->ids.count > count;
}

/* A search of the section for each rule would take quadratic time, so only a repeated id causes one. */
static const char *choose_id(struct reader *reader, uint32_t seed)
{
    static const struct atl_fw_section empty;
    const char *id = atl_fw_new_id(&empty, seed, reader->arena);
    if (claim_id(reader, id))
        return id;
    id = atl_fw_new_id(reader->section, seed, reader->arena);
    (void)claim_id(reader, id);
    return id;
}

/* A rule without an id gets one from its text. The first change of the rule stores that id. */
static void read_rule(struct reader *reader, char *text, char *comment, struct atl_fw_entry *entry)
{
    const size_t marked = strlen("[id=]") + ID_LENGTH;
    char *mark = comment != NULL && strlen(comment) >= marked ? comment + strlen(comment) - marked : NULL;
    uint32_t seed = atl_fnv32_text(ATL_FNV32_INIT, text);
    if (mark != NULL && atl_text_begins(mark, "[id=r") &&
        strspn(mark + 5, "0123456789abcdef") == ID_LENGTH - 1 && mark[marked - 1] == ']') {
        seed = 0;
        for (size_t i = 5; i < marked - 1; i++)
            seed = seed << 4 | (uint32_t)atl_hex_value(mark[i]);
        *mark = '\0';
        entry->comment = *atl_text_trim(comment) != '\0' ? comment : NULL;
    }
    entry->name = choose_id(reader, seed);
    entry->is_off = *text == '|';
    entry->rule = atl_arena_array(reader->arena, const char *, ATL_FW_KEYS);
    read_parts(text + entry->is_off, entry);
}

static void read_entry(struct reader *reader, char *text, char *comment, struct atl_fw_entry *entry)
{
    if (reader->section == NULL) {
        reader->section = atl_fw_section_add(reader->file, ATL_FW_UNKNOWN, NULL, reader->arena);
        reader->section->header = (struct atl_fw_entry){.line = entry->line};
        set_fault(&reader->section->header, atl_arena_strdup(reader->arena, text),
                  "the line is outside a section");
    }
    switch (reader->section->part) {
    case ATL_FW_OPTIONS:
        read_option(reader, text, entry);
        break;
    case ATL_FW_ALIASES:
        read_alias(reader, text, entry);
        break;
    case ATL_FW_SET:
        entry->is_off = *text == '!';
        entry->value = atl_text_trim(text + entry->is_off);
        break;
    case ATL_FW_RULES:
    case ATL_FW_GROUP:
        read_rule(reader, text, comment, entry);
        break;
    case ATL_FW_UNKNOWN:
        break;
    }
    (void)atl_fw_entry_insert(reader->section, reader->section->count, entry, reader->arena);
}

/* Names are searched one by one. */
static bool is_too_large(const struct reader *reader)
{
    const struct atl_fw_section *section = reader->section;
    return reader->file->count > SECTIONS_MAX ||
           (section != NULL && section->part != ATL_FW_SET && section->count > RULES_MAX);
}

struct atl_fw_file *atl_fw_file_read(const char *path, const char *bytes, size_t size,
                                     struct atl_arena *arena)
{
    struct atl_fw_file *file = atl_arena_new(arena, struct atl_fw_file);
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct reader reader = {.file = file, .arena = arena, .scratch = &scratch};
    ATL_BUF_AT_EXIT struct atl_buf before = {0};
    struct atl_lines lines;
    *file = (struct atl_fw_file){.scope = atl_fw_scope_of(path), .path = atl_arena_strdup(arena, path)};
    atl_digest(bytes, size, file->digest);
    file->is_unreadable = atl_lines_init(&lines, bytes, size, arena, NULL) != ATL_OK;
    for (char *line; !file->is_unreadable && (line = atl_lines_next(&lines)) != NULL;) {
        struct atl_fw_entry entry = {.raw = atl_arena_strdup(arena, line), .line = lines.number};
        char *comment = strchr(line, '#');
        if (comment != NULL)
            *comment++ = '\0';
        char *text = atl_text_trim(line);
        if (*text == '\0') {
            atl_buf_printf(&before, "%s\n", entry.raw);
            continue;
        }
        comment = comment != NULL ? atl_text_trim(comment) : NULL;
        entry.comment = comment != NULL && *comment != '\0' ? comment : NULL;
        entry.before = before.length > 0 ? atl_arena_strdup(arena, before.data) : NULL;
        atl_buf_reset(&before);
        if (*text == '[')
            read_header(&reader, text, &entry);
        else
            read_entry(&reader, text, comment, &entry);
        file->is_unreadable = is_too_large(&reader);
    }
    file->after = before.length > 0 ? atl_arena_strdup(arena, before.data) : NULL;
    return file;
}
