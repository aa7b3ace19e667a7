/* Section files: `type: id`, then indented `key value` lines. */
#include <string.h>

#include "pure/base/array.h"
#include "pure/codec/codec_text.h"

struct sections_reader {
    struct atl_codec_text_reader *text;
    const char *type_field;
    const char *id_field;
    struct atl_line *early; /* lines before the first section: they go into it */
    size_t early_count;
    size_t early_capacity;
    const char *last_type;
    bool after_gap;  /* no setting since the last empty line or the start of the file */
    bool headless;   /* the last header was not understood; its settings belong to no section */
    bool separators; /* the author writes `key = value`, so free text does not begin with that '=' */
};

static void preserve_line(struct sections_reader *file, const char *key, const char *value)
{
    if (file->text->count > 0) {
        atl_codec_text_unknown(file->text, key, value);
        return;
    }
    ATL_APPEND(file->text->arena, file->early, file->early_count, &file->early_capacity,
               (struct atl_line){.key = key, .value = value});
}

static bool is_setting(const struct sections_reader *file, const struct atl_field *field)
{
    return field != NULL && strcmp(field->name, file->type_field) != 0 &&
           strcmp(field->name, file->id_field) != 0;
}

/* Returns the id if the line is a header, else NULL. An unusual form needs a second sign that it is one. */
static const char *header_id(struct sections_reader *file, const struct atl_codec_pair *pair, bool indented)
{
    struct atl_codec_text_reader *text = file->text;
    char *copy = atl_arena_strdup(text->arena, pair->value);
    (void)atl_text_cut_comment(copy);
    char *rest = atl_text_unquote(copy);
    const char *id = atl_text_item(&rest, "");
    if (id == NULL || *rest != '\0' || pair->key[0] == '\0' ||
        pair->key[strspn(pair->key, "abcdefghijklmnopqrstuvwxyz0123456789_-")] != '\0')
        return NULL;
    if (!indented && pair->separator == ':')
        return id;
    bool known = strcmp(pair->key, file->last_type) == 0 ||
                 atl_codec_in_set(atl_message_field(text->table, file->type_field), pair->key);
    bool likely = pair->separator == ' ' ? known && !indented : known || file->after_gap;
    return likely && atl_codec_text_fault(text, file->id_field, id) == NULL ? id : NULL;
}

static void set_header_field(struct atl_codec_text_reader *text, const char *name, const char *value)
{
    struct atl_codec_target target;
    bool known = atl_codec_find(text->table, atl_codec_text_last(text)->message, name, &target);
    atl_assert(known && target.field->kind == ATL_KIND_STRING);
    *(char **)atl_codec_add(target.holder, target.field, text->arena) = atl_arena_strdup(text->arena, value);
    const char *fault = text->warnings != NULL ? atl_codec_text_fault(text, name, value) : NULL;
    if (fault != NULL)
        atl_warnings_add(text->warnings, text->lines.number, value, "%s", fault);
}

/*
 * Moves the lines before the first header into its section. There, a line that begins with the type would
 * read as a header. In that case all these lines become comments.
 */
static void move_early_lines(const struct sections_reader *file, const char *type)
{
    bool as_comments = false;
    for (size_t i = 0; i < file->early_count && !as_comments; i++)
        as_comments = file->early[i].key[0] == '\0' &&
                      strcmp(atl_codec_text_pair(file->text, file->early[i].value, NULL).key, type) == 0;
    for (size_t i = 0; i < file->early_count; i++)
        atl_codec_text_unknown(file->text, as_comments ? "#" : file->early[i].key, file->early[i].value);
}

static void parse_header(struct sections_reader *file, const struct atl_codec_pair *pair, const char *id)
{
    struct atl_codec_text_reader *text = file->text;
    atl_codec_text_section(text, id);
    set_header_field(text, file->type_field, pair->key);
    set_header_field(text, file->id_field, id);
    move_early_lines(file, pair->key);
    const char *comment = atl_text_cut_comment(atl_arena_strdup(text->arena, pair->value));
    if (comment != NULL)
        atl_codec_text_unknown(text, "#", comment);
    file->early_count = 0;
    file->last_type = pair->key;
    file->headless = false;
}

/* A flag without a value is on. */
static const char *complete_flag(const char *value, bool separated, struct atl_arena *arena)
{
    if (value[0] != '\0' && value[0] != '#')
        return value;
    if (separated)
        return "\"\""; /* `shared =` is not a flag, and must not be written back as one */
    return value[0] == '#' ? atl_arena_format(arena, "1 %s", value) : "1";
}

static void parse_property(struct sections_reader *file, struct atl_codec_pair *pair)
{
    struct atl_codec_text_reader *text = file->text;
    bool separated = pair->separator == '=' || pair->separator == ':';
    if (file->headless || text->count == 0) { /* it must not become a property of another section */
        atl_codec_text_warn(text, pair->line,
                            "no valid 'type: id' line comes before this setting; the line is ignored");
        preserve_line(file, file->headless ? "" : "#",
                      atl_arena_format(text->arena, "%c%s", file->headless ? '\t' : ' ', pair->line));
    } else if (pair->field == NULL) {
        atl_codec_text_warn_unknown(text, pair);
        atl_codec_text_unknown(text, pair->word,
                               pair->word[0] != '\0' ? pair->value
                                                     : atl_arena_format(text->arena, "\t%s", pair->line));
    } else {
        if (pair->field->kind == ATL_KIND_BOOL)
            pair->value = complete_flag(pair->value, separated, text->arena);
        file->separators = file->separators || (separated && !atl_codec_is_free_text(pair->field));
        atl_codec_text_setting(text, pair);
    }
}

/* A line at the left margin that is neither a header nor a setting. */
static void handle_stray_line(struct sections_reader *file, const struct atl_codec_pair *pair)
{
    bool two_words = pair->separator == ' ' && strpbrk(pair->value, ATL_CODEC_BLANKS) == NULL;
    bool like_header = two_words || pair->separator == ':' || pair->line[0] == '[';
    bool comment = pair->line[0] == ';' || pair->line[0] == '/';
    atl_errors_add(file->text->errors, "", "line %u is not understood", file->text->lines.number);
    atl_codec_text_warn(file->text, pair->line, "expected 'type: id' or a setting; the line is ignored");
    if (file->after_gap)
        preserve_line(file, "", "");
    preserve_line(file, "", pair->line);
    file->headless = file->headless || (!comment && (like_header || file->after_gap));
}

static void parse_line(struct sections_reader *file, const char *line)
{
    const char *word = line + atl_text_blanks(line);
    if (*word == '\0') {
        file->after_gap = true;
        return;
    }
    if (*word == '#') {
        preserve_line(file, "#", word + 1);
        return;
    }
    struct atl_codec_pair pair = atl_codec_text_pair(file->text, line, file->separators ? NULL : " ");
    /* Short types resemble keys by chance: rbd and krbd. */
    bool setting =
        is_setting(file, pair.field) ||
        (strlen(pair.key) > 4 && is_setting(file, atl_codec_text_similar(file->text->table, pair.key)));
    const char *id = setting ? NULL : header_id(file, &pair, word > line);
    if (id != NULL)
        parse_header(file, &pair, id);
    else if (setting || word > line)
        parse_property(file, &pair);
    else
        handle_stray_line(file, &pair);
    file->after_gap = false;
}

enum atl_code atl_codec_sections_read(struct atl_codec_text_reader *text, const struct atl_message *table,
                                      const char *type_field, const char *id_field, const char *bytes,
                                      size_t length)
{
    struct sections_reader file = {
        .text = text, .type_field = type_field, .id_field = id_field, .last_type = "", .after_gap = true};
    ATL_TRY(atl_codec_text_begin(text, table, bytes, length));
    for (const char *line; (line = atl_lines_next(&text->lines)) != NULL;)
        parse_line(&file, line);
    atl_codec_text_end(text);
    return ATL_OK;
}

/* NOLINTNEXTLINE(readability-function-size): all nine parameters are needed */
enum atl_code atl_sections_decode(const struct atl_message *table, const char *type_field,
                                  const char *id_field, const char *text, size_t length,
                                  struct atl_arena *arena, struct atl_section **ret_sections,
                                  size_t *ret_count, struct atl_errors *errors)
{
    struct atl_codec_text_reader reader = {.arena = arena, .errors = errors};
    ATL_TRY(atl_codec_sections_read(&reader, table, type_field, id_field, text, length));
    *ret_sections = reader.sections;
    *ret_count = reader.count;
    return ATL_OK;
}

/* Writes a field of the header, which must not contain blanks. */
static void write_word(const struct atl_message *table, const ProtobufCMessage *message, const char *name,
                       struct atl_buf *out)
{
    struct atl_codec_target target;
    bool known = atl_codec_find(table, message, name, &target);
    atl_assert(known);
    atl_assert(target.holder != NULL);
    atl_assert(atl_codec_count(target.holder, target.field) > 0);
    size_t from = out->length;
    atl_codec_field_to_text(target.holder, target.field, out);
    for (size_t i = from; i < out->length; i++)
        if (strchr(ATL_CODEC_BLANKS, out->data[i]) != NULL)
            out->data[i] = '_';
}

void atl_sections_encode(const struct atl_message *table, const char *type_field, const char *id_field,
                         const struct atl_section *sections, size_t count, struct atl_buf *out)
{
    struct atl_codec_text_writer writer = {
        .out = out, .before = "\t", .between = " ", .skip = {type_field, id_field}};
    (void)atl_buf_reserve(out, 0);
    for (size_t i = 0; i < count; i++) {
        if (out->length > 0)
            atl_buf_char(out, '\n');
        write_word(table, sections[i].message, type_field, out);
        atl_buf_text(out, ": ");
        write_word(table, sections[i].message, id_field, out);
        atl_buf_char(out, '\n');
        writer.section = &sections[i];
        atl_codec_text_write_fields(&writer, table, sections[i].message);
        atl_codec_text_write_unknown(&writer, table);
    }
    out->data[out->length] = '\0';
}
