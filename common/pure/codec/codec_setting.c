/* Interprets one line of a guest file or a section file, and warns if it is unclear. */
#include <string.h>

#include "atoll/cluster/v1/options.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec_text.h"

struct atl_codec_pair atl_codec_text_pair(struct atl_codec_text_reader *text, const char *line,
                                          const char *between)
{
    char *word = NULL;
    char *value = NULL;
    struct atl_codec_target target;
    struct atl_codec_pair pair = {.line = line + atl_text_blanks(line)};
    pair.separator = atl_text_pair(atl_arena_strdup(text->arena, pair.line), &word, &value);
    pair.word = word;
    pair.value = value;
    pair.key = atl_codec_lenient_key(text->table, word, text->arena);
    if (!atl_codec_find(text->table, NULL, pair.key, &target))
        return pair;
    pair.field = target.field;
    const char *rest = pair.line + strlen(word);
    if (between == NULL || !atl_text_begins(rest, between))
        return pair;
    rest += strlen(between);
    rest += strspn(rest, ATL_CODEC_BLANKS);
    if (strcmp(rest, value) != 0 &&
        (atl_codec_is_free_text(pair.field) || atl_codec_text_fault(text, pair.key, rest) == NULL))
        pair.value = rest;
    return pair;
}

void atl_codec_text_warn(struct atl_codec_text_reader *text, const char *line, const char *reason)
{
    if (text->warnings == NULL)
        return;
    size_t length = line[0] == '\0' ? 0 : 1 + strcspn(line + 1, ATL_CODEC_BLANKS ":=,;$\"'");
    atl_warnings_add(text->warnings, text->lines.number, atl_arena_strndup(text->arena, line, length), "%s",
                     reason);
}

const struct atl_field *atl_codec_text_similar(const struct atl_message *table, const char *word)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if ((field->flags & ATL_F_INLINE) != 0)
            field = atl_codec_text_similar(field->sub, word);
        if (field != NULL && (field->flags & ATL_F_NUMBERED) == 0 && atl_text_resembles(word, field->name))
            return field;
    }
    return NULL;
}

void atl_codec_text_warn_unknown(struct atl_codec_text_reader *text, const struct atl_codec_pair *pair)
{
    bool shown = text->warnings != NULL && text->warnings->count < ATL_FILE_WARNINGS_MAX;
    const struct atl_field *similar = shown ? atl_codec_text_similar(text->table, pair->key) : NULL;
    atl_codec_text_warn(text, pair->line,
                        similar == NULL
                            ? "unknown key; the line is ignored"
                            : atl_arena_format(text->arena,
                                               "unknown key (did you mean '%s'?); the line is ignored",
                                               similar->name));
}

/* Reads the value into an empty message and counts its faults. */
static size_t try_value(struct atl_codec_text_reader *text, struct atl_codec_target target, const char *value,
                        struct atl_errors *errors)
{
    const ProtobufCMessageDescriptor *descriptor = target.holder->descriptor;
    struct atl_codec_reader reader = {.arena = &text->scratch, .faults = {.errors = errors}, .lenient = true};
    target.holder = atl_arena_alloc(&text->scratch, descriptor->sizeof_message);
    protobuf_c_message_init(descriptor, target.holder);
    atl_codec_parse_field(&reader, &target, target.field->name, value);
    if (reader.faults.count == 0)
        atl_codec_validate_field(&target, &reader.faults);
    return reader.faults.count;
}

const char *atl_codec_text_fault(struct atl_codec_text_reader *text, const char *key, const char *value)
{
    struct atl_codec_target target;
    struct atl_errors errors;
    errors.count = errors.dropped = 0;
    atl_arena_reset(&text->scratch);
    const ProtobufCMessage *message =
        text->count > 0 ? atl_codec_text_last(text)->message : atl_codec_new(text->table, &text->scratch);
    bool known = atl_codec_find(text->table, message, key, &target);
    atl_assert(known);
    return try_value(text, target, value, &errors) == 0
               ? NULL
               : atl_arena_strdup(&text->scratch, errors.items[0].text);
}

/*
 * A wrong number or choice gives way to the default. Other settings that can be read stay in force even if a
 * check fails: without the line, a guest would lose a disk or its lock, and a storage its list of nodes.
 */
static bool falls_back(const struct atl_field *field)
{
    if (field->sub != NULL)
        return field->sub->count == 1 && falls_back(&field->sub->fields[0]);
    return field->kind != ATL_KIND_STRING || (field->values != NULL && strcmp(field->name, "lock") != 0);
}

static bool is_prose(const struct atl_field *field)
{
    static const char *const names[] = {"author",       "comment",  "consent-text",  "description",
                                        "display-name", "location", "notes-template"};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        if (strcmp(field->name, names[i]) == 0)
            return true;
    return false;
}

static void preserve_unused(struct atl_codec_text_reader *text, const struct atl_codec_pair *pair,
                            const char *reason)
{
    atl_errors_add(text->errors, pair->key, "%s", reason);
    atl_warnings_add(text->warnings, text->lines.number, pair->word, "%s; the line is ignored", reason);
    atl_codec_text_unknown(text, pair->key, pair->value);
    struct atl_section *section = atl_codec_text_last(text);
    section->unknown[section->unknown_count - 1].setting = "";
}

static void preserve_comment(struct atl_codec_text_reader *text, const struct atl_codec_pair *pair)
{
    struct atl_section *section = atl_codec_text_last(text);
    if (atl_codec_is_list(atl_codec_value_field(pair->field)))
        return;
    const char *setting = atl_message_text(text->table, section->message, pair->key, text->arena);
    atl_assert(setting != NULL);
    ATL_APPEND(text->arena, section->commented, section->commented_count, &text->commented_capacity,
               (struct atl_line){.key = pair->key, .value = pair->value, .setting = setting});
}

static bool has_comment_or_quote_char(const char *value)
{
    return strpbrk(value, "#\"'\xe2") != NULL; /* 0xe2 begins the typographic quotes */
}

static bool is_ambiguous_list(const struct atl_codec_pair *pair)
{
    return atl_codec_is_list(atl_codec_value_field(pair->field)) && has_comment_or_quote_char(pair->value);
}

/* `file=#1` has the canonical form `#1`, which would read as a comment. Such a line stays as written. */
static bool canonical_form_is_ambiguous(struct atl_codec_text_reader *text, const struct atl_codec_pair *pair)
{
    if (!has_comment_or_quote_char(pair->value) || is_prose(pair->field) || is_ambiguous_list(pair))
        return false;
    const char *setting =
        atl_message_text(text->table, atl_codec_text_last(text)->message, pair->key, text->arena);
    if (setting == NULL || strcmp(setting, pair->value) == 0)
        return false;
    char *copy = atl_arena_strdup(text->arena, setting);
    return atl_text_cut_comment(copy) != NULL || atl_text_unquote(copy) != copy;
}

/* For an interface, a key that resembles a known one counts too, because it must not lose a misspelt `tag`.
 */
static bool is_property_of(const struct atl_field *field, const char *word, struct atl_arena *arena)
{
    const struct atl_message *table = atl_codec_value_field(field)->sub;
    struct atl_codec_target target;
    const char *key = atl_codec_lenient_key(table, word, arena);
    for (uint32_t i = 0; i < table->count; i++)
        if (table->fields[i].key_alias != NULL && atl_codec_in_set(&table->fields[i], key))
            return true;
    return atl_codec_find(table, NULL, key, &target) ||
           (strcmp(field->name, "net") == 0 && atl_codec_text_similar(table, key) != NULL);
}

/*
 * Reads the line of a guest without the properties that the table lacks, because Proxmox VE adds some in each
 * release. The line stays as it is written until the setting changes. Returns false if that does not help.
 */
static bool set_known_properties(struct atl_codec_text_reader *text, const struct atl_codec_pair *pair)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf known = {0};
    const char *unknown = NULL;
    for (char *rest = atl_arena_strdup(&arena, pair->value), *part; (part = strsep(&rest, ",")) != NULL;) {
        char *key = atl_text_trim(atl_arena_strndup(&arena, part, strcspn(part, "=")));
        if (strchr(part, '=') != NULL && !is_property_of(pair->field, key, &arena))
            unknown = key;
        else
            atl_buf_printf(&known, "%s%s", known.length > 0 ? "," : "", part);
    }
    if (unknown == NULL || known.length == 0 || atl_codec_text_fault(text, pair->key, known.data) != NULL ||
        !atl_codec_text_set_field(text, pair->key, atl_arena_strdup(text->arena, known.data)))
        return false;
    atl_warnings_add(text->warnings, text->lines.number, pair->word,
                     "the unknown property '%.40s' is ignored", unknown);
    preserve_comment(text, pair);
    return true;
}

/* Other files keep the whole line out: without one of its keys, a retention would delete more backups. */
static bool may_skip_properties(const struct atl_codec_text_reader *text, const struct atl_codec_pair *pair)
{
    const struct atl_message *table = atl_codec_value_field(pair->field)->sub;
    return table != NULL && table->style == ATL_STYLE_PROPERTY && !has_comment_or_quote_char(pair->value) &&
           (text->table == &atl_msg_qemu_v1_File || text->table == &atl_msg_lxc_v1_File);
}

/* A value that is valid with its '#' or its quotes may have come through the API, so it stays whole. */
static void set_whole_value(struct atl_codec_text_reader *text, const struct atl_codec_pair *pair)
{
    char *copy = atl_arena_strdup(text->arena, pair->value);
    bool commented = atl_text_cut_comment(copy) != NULL;
    const char *bare = atl_text_unquote(copy);
    bool decorated = (commented || bare != copy) && !is_prose(pair->field);
    bool has_defaults = text->table == &atl_msg_cluster_v1_Datacenter; /* a safe one for every option */
    bool strict = decorated || has_defaults || falls_back(pair->field) || is_ambiguous_list(pair);
    const char *value = pair->value;
    const char *fault =
        strict || text->warnings != NULL ? atl_codec_text_fault(text, pair->key, value) : NULL;
    if (decorated && (fault != NULL ||
                      (!commented && !atl_codec_is_free_text(pair->field) && pair->field->pattern == NULL))) {
        value = bare;
        fault = atl_codec_text_fault(text, pair->key, value);
    }
    if ((fault != NULL && strict) || !atl_codec_text_set_field(text, pair->key, value)) {
        preserve_unused(text, pair, fault ?: "an earlier line sets this key");
        return;
    }
    if (fault != NULL)
        atl_warnings_add(text->warnings, text->lines.number, pair->word, "%s; the value is used as written",
                         fault);
    else if (decorated && value == pair->value)
        atl_codec_text_warn(
            text, pair->line,
            commented
                ? "the '#' and the text after it are part of this value; put a comment on a line of its own"
                : "the quotes are part of this value");
    if ((commented && value != pair->value) || canonical_form_is_ambiguous(text, pair))
        preserve_comment(text, pair);
}

void atl_codec_text_setting(struct atl_codec_text_reader *text, const struct atl_codec_pair *pair)
{
    if (!may_skip_properties(text, pair) || !set_known_properties(text, pair))
        set_whole_value(text, pair);
}
