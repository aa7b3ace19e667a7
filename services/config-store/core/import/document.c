/* Reads, changes and writes the entries of a file; see document.h. */
#include "core/import/document.h"

#include <fnmatch.h>
#include <strings.h>

#include "atoll/access/v1/realms.atl.h"
#include "core/tree/faults.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/codec_text.h"
#include "pure/config/files.h"

struct config_doc_kind {
    const char *path;
    const struct atl_message *table; /* NULL: the codec does not read it */
    const char *id_field;
    bool is_indented; /* `type: id` and indented lines, not `[name]` and `key: value` */
};

/* The files that an import takes line by line, although they have a table or are not indented. */
static const struct config_doc_kind kinds[] = {
    {"pools.cfg", NULL, NULL, true},
    {"pool-names.cfg", NULL, NULL, true},
    {"priv/acme/plugins.cfg", NULL, NULL, true},
    {"*.fw", NULL, NULL, false},
    {"ceph.conf", NULL, NULL, false},
};

static const struct config_doc_kind *kind_of(const char *path, struct atl_arena *arena)
{
    for (size_t i = 0; i < ATL_COUNT(kinds); i++)
        if (fnmatch(kinds[i].path, path, 0) == 0)
            return &kinds[i];
    struct config_doc_kind *kind = atl_arena_new(arena, struct config_doc_kind);
    kind->table = atl_file_table(path, &kind->id_field);
    kind->is_indented = kind->table == NULL || kind->id_field != NULL;
    return kind;
}

static bool has_word(const char *words, const char *word, size_t length)
{
    for (const char *at = words; *at != '\0'; at += *at == ' ') {
        const size_t size = strcspn(at, " ");
        if (size == length && strncmp(at, word, length) == 0)
            return true;
        at += size;
    }
    return false;
}

bool config_words_have(const char *words, const char *word)
{
    return has_word(words, word, strlen(word));
}

bool config_words_have_slot(const char *words, const char *key)
{
    const size_t length = strcspn(key, "0123456789");
    return key[length] != '\0' && key[length + strspn(key + length, "0123456789")] == '\0' &&
           has_word(words, key, length);
}

/* --- entries --- */

void config_entry_add(struct config_entry *entry, const char *text)
{
    struct atl_arena *arena = entry->doc->arena;
    struct config_doc_line line = {.key = "", .value = "", .text = text};
    char *copy = atl_text_trim(atl_arena_strdup(arena, text));
    if (copy[0] != '#' && copy[0] != '\0') {
        char *key = NULL;
        char *value = NULL;
        if (entry->doc->kind->table == NULL && !entry->doc->kind->is_indented)
            (void)atl_text_cut_comment(copy);
        (void)atl_text_pair(copy, &key, &value);
        line.key = atl_text_lower(key);
        line.value = value;
    }
    ATL_APPEND(arena, entry->lines, entry->count, &entry->capacity, line);
}

const char *config_entry_get(const struct config_entry *entry, const char *key)
{
    for (size_t i = 0; entry != NULL && i < entry->count; i++)
        if (strcmp(entry->lines[i].key, key) == 0)
            return entry->lines[i].value;
    return NULL;
}

bool config_entry_is_on(const struct config_entry *entry, const char *key)
{
    const char *text = config_entry_get(entry, key);
    bool value = true; /* also for a flag without a value, and for a number above 1 */
    return text != NULL && (!atl_bool_from_text(text, &value) || value);
}

uint32_t config_entry_number(const struct config_entry *entry, const char *key)
{
    constexpr int SEARCHED_LINES_MAX = 4096;
    if (entry == NULL)
        return 0;
    for (uint32_t i = entry->number + 1;
         key != NULL && i <= entry->end_number && i - entry->number < SEARCHED_LINES_MAX; i++) {
        const char *line = entry->doc->original[i] + atl_text_blanks(entry->doc->original[i]);
        if (strncasecmp(line, key, strlen(key)) == 0 && strchr(":= \t", line[strlen(key)]) != NULL)
            return i;
    }
    return entry->number;
}

void config_entry_change(const struct config_entry *entry, struct config_doc_line *line, const char *value)
{
    if (atl_text_is(line->value, value))
        return;
    line->value = value;
    line->text = atl_arena_format(entry->doc->arena, entry->doc->kind->is_indented ? "\t%s %s" : "%s: %s",
                                  line->key, value);
}

/* The line goes first, because the codec ignores the settings after a damaged header. */
void config_entry_set(struct config_entry *entry, const char *key, const char *value)
{
    size_t kept = 0;
    for (size_t i = 0; i < entry->count; i++)
        if (strcmp(entry->lines[i].key, key) != 0)
            entry->lines[kept++] = entry->lines[i];
    entry->count = kept;
    if (value == NULL)
        return;
    entry->lines =
        atl_arena_grow(entry->doc->arena, entry->lines, entry->count, &entry->capacity, sizeof *entry->lines);
    memmove(entry->lines + 1, entry->lines, entry->count++ * sizeof *entry->lines);
    entry->lines[0] = (struct config_doc_line){.key = key};
    config_entry_change(entry, entry->lines, value);
}

void config_entry_rename(struct config_entry *entry, const char *id)
{
    entry->id = id;
    entry->header = atl_arena_format(entry->doc->arena, "%s: %s", entry->type, id);
}

struct config_entry *config_entry_copy(const struct config_entry *entry)
{
    struct atl_arena *arena = entry->doc->arena;
    struct config_entry *copy = atl_arena_copy(arena, entry, sizeof *entry);
    copy->capacity = entry->count;
    if (entry->count > 0)
        copy->lines = atl_arena_copy(arena, entry->lines, entry->count * sizeof *entry->lines);
    return copy;
}

static uint64_t hash_entry(const struct config_entry *entry)
{
    const uint64_t weight = entry->doc->kind->is_indented ? 1 : 31;
    uint64_t sum = atl_fnv64_text(ATL_FNV64_INIT, entry->type);
    for (size_t i = 0; i < entry->count; i++) {
        const struct config_doc_line *line = &entry->lines[i];
        if (line->key[0] != '\0' || line->value[0] != '\0')
            sum = sum * weight +
                  atl_fnv64_text(atl_fnv64(ATL_FNV64_INIT, line->value, strlen(line->value) + 1), line->key);
    }
    return sum;
}

bool config_entry_same(const struct config_entry *one, const struct config_entry *other)
{
    return hash_entry(one) == hash_entry(other);
}

/* --- reading --- */

struct config_entry *config_doc_find(const struct config_doc *doc, const char *id)
{
    return atl_map_get(&doc->by_id, id);
}

void config_doc_add(struct config_doc *doc, struct config_entry *entry)
{
    ATL_APPEND(doc->arena, doc->entries, doc->count, &doc->capacity, entry);
    if (config_doc_find(doc, entry->id) == NULL)
        atl_map_put(&doc->by_id, entry->id, entry, doc->arena);
}

static struct config_entry *begin_entry(struct config_doc *doc, const char *header, const char *id,
                                        uint32_t number)
{
    struct config_entry *entry = atl_arena_new(doc->arena, struct config_entry);
    *entry = (struct config_entry){.doc = doc,
                                   .header = header,
                                   .type = "",
                                   .id = id,
                                   .number = number,
                                   .end_number = doc->original_count};
    if (header != NULL && doc->kind->is_indented && strchr(header, ':') != NULL)
        entry->type = atl_arena_strndup(doc->arena, header, strcspn(header, ":"));
    if (doc->count > 0 && number > 0)
        doc->entries[doc->count - 1]->end_number = number - 1;
    config_doc_add(doc, entry);
    return entry;
}

/* Returns NULL if the line is not a header. The names in brackets ignore case. */
static const char *read_plain_header(const struct config_doc *doc, const char *line)
{
    const char *word = line + atl_text_blanks(line);
    if (doc->kind->is_indented) {
        const char *colon = strchr(line, ':');
        return word > line || *word == '#'
                   ? NULL
                   : atl_text_trim(atl_arena_strdup(doc->arena, colon != NULL ? colon + 1 : line));
    }
    if (*word != '[')
        return NULL;
    char *rest = atl_text_lower(atl_arena_strndup(doc->arena, word + 1, strcspn(word + 1, "]")));
    const char *first = atl_text_item(&rest, "");
    return atl_text_trim(atl_arena_format(doc->arena, "%s %s", first ?: "?", atl_text_trim(rest)));
}

static void read_plain(struct config_doc *doc)
{
    struct config_entry *entry = NULL;
    for (uint32_t i = 1; i <= doc->original_count; i++) {
        const char *line = doc->original[i];
        if (line[atl_text_blanks(line)] == '\0')
            continue;
        const char *id = read_plain_header(doc, line);
        if (id != NULL) {
            entry = begin_entry(doc, line, id, i);
            continue;
        }
        if (entry == NULL)
            entry = begin_entry(doc, NULL, "", 0);
        config_entry_add(entry, line);
    }
}

static bool decode(const struct config_doc_kind *kind, const void *bytes, size_t size,
                   struct atl_codec_text_reader *reader)
{
    return (kind->is_indented
                ? atl_codec_sections_read(reader, kind->table, "type", kind->id_field, bytes, size)
                : atl_codec_guest_read(reader, kind->table, bytes, size)) == ATL_OK;
}

static char *encode(const struct config_doc *doc, const struct atl_section *sections, size_t count)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    if (doc->kind->is_indented)
        atl_sections_encode(doc->kind->table, "type", doc->kind->id_field, sections, count, &out);
    else
        atl_guest_encode(doc->kind->table, sections, count, &out);
    return atl_arena_strdup(doc->arena, out.data);
}

static void read_section(struct config_doc *doc, const struct atl_section *section)
{
    char *rest = encode(doc, section, 1);
    const char *header = doc->kind->is_indented || section->name[0] != '\0' ? strsep(&rest, "\n") : NULL;
    struct config_entry *entry =
        begin_entry(doc, header, atl_arena_strdup(doc->arena, section->name), section->line);
    bool is_ignored = false;
    while (rest != NULL && *rest != '\0') {
        config_entry_add(entry, strsep(&rest, "\n"));
        struct config_doc_line *line = &entry->lines[entry->count - 1];
        is_ignored = is_ignored || (doc->kind->is_indented && line->text[0] != '\t' && line->text[0] != '#');
        if (is_ignored)
            line->key = line->value = "";
        const bool has_comment = section->commented_count > 0 && strchr(line->value, '#') != NULL;
        const char *value =
            has_comment ? atl_message_text(doc->kind->table, section->message, line->key, doc->arena) : NULL;
        if (value != NULL)
            line->value = atl_arena_strdup(doc->arena, value);
    }
}

struct config_doc *config_doc_read(const char *path, const void *bytes, size_t size, struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct atl_codec_text_reader reader = {.arena = &scratch};
    struct config_doc *doc = atl_arena_new(arena, struct config_doc);
    struct atl_lines lines;
    size_t capacity = 0;
    const bool is_too_large = size > CONFIG_DOC_BYTES_MAX;
    if (is_too_large)
        size = 0;
    *doc = (struct config_doc){.path = path, .kind = kind_of(path, arena), .arena = arena};
    doc->is_unreadable = atl_lines_init(&lines, bytes, size, arena, NULL) != ATL_OK || is_too_large;
    doc->original = atl_arena_grow(arena, NULL, 0, &capacity, sizeof(char *));
    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        doc->original = atl_arena_grow(arena, doc->original, doc->original_count + 1, &capacity, sizeof line);
        doc->original[++doc->original_count] = line;
    }
    if (doc->kind->table == NULL) {
        read_plain(doc);
        return doc;
    }
    doc->is_unreadable = is_too_large || !decode(doc->kind, bytes, size, &reader);
    for (size_t i = 0; !doc->is_unreadable && i < reader.count; i++)
        read_section(doc, &reader.sections[i]);
    if (doc->count == 0 && !doc->kind->is_indented)
        (void)begin_entry(doc, NULL, "", 0);
    return doc;
}

struct config_doc *config_doc_load(const struct config_tree *tree, const char *path, struct atl_arena *arena)
{
    const struct config_file *file = config_tree_get(tree, path);
    return file != NULL ? config_doc_read(path, file->bytes, file->size, arena)
                        : config_doc_read(path, "", 0, arena);
}

bool config_doc_has_keys(const struct config_doc *doc)
{
    return doc->kind->table != NULL && !doc->kind->is_indented;
}

char *config_doc_write(const struct config_doc *doc)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct atl_codec_text_reader reader = {.arena = &scratch};
    atl_buf_text(&out, "");
    for (size_t i = 0; i < doc->count; i++) {
        const struct config_entry *entry = doc->entries[i];
        if (entry != NULL && entry->header != NULL)
            atl_buf_printf(&out, "%s%s\n", out.length > 0 ? "\n" : "", entry->header);
        for (size_t k = 0; entry != NULL && k < entry->count; k++)
            atl_buf_printf(&out, "%s\n", entry->lines[k].text);
    }
    if (doc->kind->table != NULL && decode(doc->kind, out.data, out.length, &reader))
        return encode(doc, reader.sections, reader.count);
    return atl_arena_strdup(doc->arena, out.data);
}

/* --- checks --- */

static void check_entry(const struct config_entry *entry, struct atl_warnings *warnings)
{
    const struct config_doc *doc = entry->doc;
    for (size_t i = 0; i < entry->count; i++) {
        const struct config_doc_line *line = &entry->lines[i];
        const struct atl_field *field = atl_message_field(doc->kind->table, line->key);
        if (field == NULL)
            continue;
        const uint32_t number = config_entry_number(entry, line->key);
        if ((field->flags & ATL_F_NOT_IMPLEMENTED) != 0 && !atl_text_is(field->fallback, line->value))
            atl_warnings_add(warnings, number, line->key, "Atoll does not implement this setting");
        if (doc->kind->is_indented && number > entry->number && atl_text_blanks(doc->original[number]) == 0)
            atl_warnings_add(warnings, number, line->key,
                             "the line is not indented; Proxmox VE ignores it, but Atoll uses it");
    }
}

/* Two services read jobs.cfg. Each table gets only its own entries, on their original lines. */
static void check_jobs(const struct config_doc *doc, bool are_syncs, struct atl_warnings *warnings)
{
    const struct config_doc_kind syncs = {
        .table = &atl_msg_access_v1_SyncJob, .id_field = "id", .is_indented = true};
    struct atl_codec_text_reader reader = {.arena = doc->arena, .warnings = warnings};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    bool is_sync = false;
    size_t next = 0;
    for (uint32_t i = 1; i <= doc->original_count; i++) {
        if (next < doc->count && doc->entries[next]->number == i)
            is_sync = strcmp(doc->entries[next++]->type, "realm-sync") == 0;
        atl_buf_printf(&text, "%s\n", is_sync == are_syncs ? doc->original[i] : "");
    }
    if (text.length > 0)
        (void)decode(are_syncs ? &syncs : doc->kind, text.data, text.length, &reader);
}

void config_doc_check(const struct config_doc *doc, const void *bytes, size_t size,
                      struct atl_warnings *warnings)
{
    struct atl_codec_text_reader reader = {.arena = doc->arena, .warnings = warnings};
    if (strcmp(doc->path, "jobs.cfg") == 0) {
        check_jobs(doc, false, warnings);
        check_jobs(doc, true, warnings);
    } else if (!config_file_check(doc->path, bytes, size, warnings) && doc->kind->table != NULL) {
        (void)decode(doc->kind, bytes, size, &reader);
    }
    for (size_t i = 0; doc->kind->table != NULL && i < doc->count; i++)
        check_entry(doc->entries[i], warnings);
}

/* --- property strings --- */

static const char *find_property(const char *text, const char *keys)
{
    for (const char *at = text; at != NULL && *at != '\0'; at += *at == ',') {
        at += strspn(at, " ");
        const size_t length = strcspn(at, "=,");
        if (at[length] == '=' ? has_word(keys, at, length) : config_words_have(keys, "*"))
            return at[length] == '=' ? at + length + 1 : at;
        at += strcspn(at, ",");
    }
    return NULL;
}

const char *config_property_get(const char *text, const char *keys, struct atl_arena *arena)
{
    const char *value = find_property(text, keys);
    return value != NULL ? atl_arena_strndup(arena, value, strcspn(value, ",")) : NULL;
}

const char *config_property_replace(const char *text, const char *keys, const char *value,
                                    struct atl_arena *arena)
{
    const char *old = find_property(text, keys);
    atl_assert(old != NULL);
    return atl_arena_format(arena, "%.*s%s%s", (int)(old - text), text, value, old + strcspn(old, ","));
}
