/* Lines of configuration text: the part that guest files and section files share. */
#include "pure/codec/codec_text.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"

enum atl_code atl_codec_text_begin(struct atl_codec_text_reader *text, const struct atl_message *table,
                                   const char *bytes, size_t length)
{
    text->table = table;
    if (length > ATL_CODEC_TEXT_MAX) {
        atl_errors_add(text->errors, "", "the file is longer than %d bytes", ATL_CODEC_TEXT_MAX);
        atl_warnings_add(text->warnings, 0, NULL, "the file is longer than %d bytes", ATL_CODEC_TEXT_MAX);
        return ATL_E_LIMIT;
    }
    enum atl_code code = atl_lines_init(&text->lines, bytes, length, text->arena, text->warnings);
    if (code != ATL_OK)
        atl_errors_add(text->errors, "", "the file holds a NUL or is not text");
    return code;
}

static const char *setting_of(const struct atl_message *table, const struct atl_section *section,
                              const char *key, struct atl_arena *arena)
{
    const char *value = atl_message_text(table, section->message, key, arena);
    return value ?: "";
}

/* Ties each unused line to the value that its setting ended up with. Each tie copies that value. */
void atl_codec_text_end(struct atl_codec_text_reader *text)
{
    constexpr int TIES_MAX = 16;
    for (size_t i = 0; i < text->count; i++) {
        const struct atl_section *section = &text->sections[i];
        for (size_t k = 0, ties = 0; k < section->unknown_count; k++) {
            struct atl_line *line = &section->unknown[k];
            if (line->setting != NULL)
                line->setting =
                    ties++ < TIES_MAX ? setting_of(text->table, section, line->key, text->arena) : NULL;
        }
    }
    atl_arena_done(&text->scratch);
}

void atl_codec_text_section(struct atl_codec_text_reader *text, const char *name)
{
    ATL_APPEND(text->arena, text->sections, text->count, &text->capacity,
               (struct atl_section){.name = name,
                                    .message = atl_codec_new(text->table, text->arena),
                                    .line = text->lines.number});
    text->reader =
        (struct atl_codec_reader){.arena = text->arena, .faults = {.errors = text->errors}, .lenient = true};
    text->commented_capacity = 0;
    text->unknown_capacity = 0;
}

struct atl_section *atl_codec_text_last(struct atl_codec_text_reader *text)
{
    atl_assert(text->count > 0);
    return &text->sections[text->count - 1];
}

void atl_codec_text_unknown(struct atl_codec_text_reader *text, const char *key, const char *value)
{
    struct atl_section *section = atl_codec_text_last(text);
    ATL_APPEND(text->arena, section->unknown, section->unknown_count, &text->unknown_capacity,
               (struct atl_line){.key = key, .value = value});
}

bool atl_codec_text_set_field(struct atl_codec_text_reader *text, const char *key, const char *value)
{
    struct atl_codec_target target;
    if (!atl_codec_find(text->table, atl_codec_text_last(text)->message, key, &target))
        return false;
    size_t faults = text->reader.faults.count;
    bool joined = atl_codec_is_list(target.field) && target.field->separator != '\0';
    if (joined && atl_codec_count(target.holder, target.field) > 0) {
        atl_errors_add(text->errors, key, "duplicate line; the second is kept but not used");
        return false;
    }
    atl_codec_parse_field(&text->reader, &target, key, value);
    if (text->reader.faults.count == faults)
        return true;
    if (joined) /* the items before the one that is wrong */
        atl_codec_clear(target.holder, target.field);
    return false;
}

/* --- writing --- */

/* A line break in a value would start a new line. Validation rejects it; escaping is the last safeguard. */
static void escape_line_breaks(struct atl_buf *out, size_t from)
{
    for (size_t i = from; i < out->length; i++) {
        if (out->data[i] != '\n' && out->data[i] != '\r')
            continue;
        char escape[3] = {'%', '0', out->data[i] == '\n' ? 'A' : 'D'};
        (void)atl_buf_reserve(out, 2);
        memmove(out->data + i + 3, out->data + i + 1, out->length - i);
        memcpy(out->data + i, escape, 3);
        out->length += 2;
        i += 2;
    }
}

/* Blanks at the ends are lost when the line is read; so they are not written. */
static void trim_value(struct atl_buf *out, size_t from)
{
    size_t start = from;
    while (out->length > start && atl_codec_is_blank(out->data[out->length - 1]))
        out->length--;
    while (start < out->length && atl_codec_is_blank(out->data[start]))
        start++;
    memmove(out->data + from, out->data + start, out->length - start);
    out->length -= start - from;
    out->data[out->length] = '\0';
}

/* The line up to `from` is the key, the rest is the value. An unchanged value gets its comment back. */
static void restore_comment(const struct atl_codec_text_writer *writer, size_t from)
{
    struct atl_buf *out = writer->out;
    if (writer->section->commented_count == 0)
        return;
    const char *key = out->data + from;
    while (key > out->data && key[-1] != '\n')
        key--;
    key += strlen(writer->before);
    for (size_t i = 0; i < writer->section->commented_count; i++) {
        const struct atl_line *line = &writer->section->commented[i];
        size_t length = strlen(line->key);
        if (strncmp(key, line->key, length) == 0 && key[length] == writer->between[0] &&
            strcmp(out->data + from, line->setting) == 0) {
            out->length = from;
            atl_buf_text(out, line->value);
            return;
        }
    }
}

/* After a blank alone, a value that begins with '=' or ':' would look like a separator. */
static void add_explicit_separator(const struct atl_codec_text_writer *writer, size_t from)
{
    struct atl_buf *out = writer->out;
    const char *value = out->data + from + atl_text_blanks(out->data + from);
    if (writer->between[0] != ' ' || (*value != '=' && *value != ':') || atl_text_begins(value, "::"))
        return;
    atl_buf_char(out, ' ');
    memmove(out->data + from, out->data + from - 1, out->length - from);
    out->data[from - 1] = ':';
}

static void write_value(const struct atl_codec_text_writer *writer, const ProtobufCMessage *message,
                        const struct atl_field *field, size_t i)
{
    size_t from = writer->out->length;
    if (field->separator != '\0' && atl_codec_is_list(field))
        atl_codec_field_to_text(message, field, writer->out);
    else if (field->kind == ATL_KIND_MESSAGE)
        atl_property_encode(field->sub, atl_codec_sub(message, field, i), writer->out);
    else
        atl_codec_value_to_text(atl_codec_fd(message, field), atl_codec_item(message, field, i), writer->out);
    escape_line_breaks(writer->out, from);
    trim_value(writer->out, from);
    restore_comment(writer, from);
    add_explicit_separator(writer, from);
    size_t between = strlen(writer->between);
    if (writer->out->length == from && writer->between[between - 1] == ' ')
        writer->out->length--; /* no blank at the end of a line */
    atl_buf_char(writer->out, '\n');
}

static void write_slots(const struct atl_codec_text_writer *writer, const ProtobufCMessage *message,
                        const struct atl_field *field)
{
    size_t count = atl_codec_count(message, field);
    for (size_t i = 0; i < count; i++) {
        const ProtobufCMessage *slot = atl_codec_sub(message, field, i);
        const struct atl_field *value = atl_codec_slot_value_field(field);
        if (atl_codec_count(slot, value) == 0)
            continue;
        atl_buf_text(writer->out, writer->before);
        atl_buf_text(writer->out, field->name);
        atl_buf_uint(writer->out, atl_codec_slot_index(field, slot));
        atl_buf_text(writer->out, writer->between);
        write_value(writer, slot, value, 0);
    }
}

static bool is_skipped(const struct atl_codec_text_writer *writer, const struct atl_field *field)
{
    for (size_t i = 0; i < ATL_COUNT(writer->skip); i++)
        if (writer->skip[i] != NULL && strcmp(writer->skip[i], field->name) == 0)
            return true;
    return false;
}

static void write_field(const struct atl_codec_text_writer *writer, const ProtobufCMessage *message,
                        const struct atl_field *field)
{
    size_t count = atl_codec_count(message, field);
    if (field->separator != '\0' && atl_codec_is_list(field))
        count = count > 0;
    for (size_t i = 0; i < count; i++) {
        atl_buf_text(writer->out, writer->before);
        atl_buf_text(writer->out, field->name);
        atl_buf_text(writer->out, writer->between);
        write_value(writer, message, field, i);
    }
}

void atl_codec_text_write_fields(const struct atl_codec_text_writer *writer, const struct atl_message *table,
                                 const ProtobufCMessage *message)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if (atl_codec_count(message, field) == 0 || is_skipped(writer, field))
            continue;
        if ((field->flags & ATL_F_INLINE) != 0 && !atl_codec_is_list(field))
            atl_codec_text_write_fields(writer, field->sub, atl_codec_inlined(message, field));
        else if ((field->flags & ATL_F_NUMBERED) != 0)
            write_slots(writer, message, field);
        else if (field->sub == NULL || field->sub->style == ATL_STYLE_PROPERTY)
            write_field(writer, message, field);
    }
}

void atl_codec_text_write_unknown(const struct atl_codec_text_writer *writer, const struct atl_message *table)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_section *section = writer->section;
    for (size_t i = 0; i < section->unknown_count; i++) {
        const struct atl_line *line = &section->unknown[i];
        if (line->setting != NULL &&
            strcmp(line->setting, setting_of(table, section, line->key, &arena)) != 0)
            continue; /* a change of the setting has replaced the line */
        size_t from = writer->out->length;
        if (line->key[0] == '\0' || strcmp(line->key, "#") == 0) {
            atl_buf_text(writer->out, line->key);
            atl_buf_text(writer->out, line->value);
        } else {
            atl_buf_text(writer->out, writer->before);
            atl_buf_text(writer->out, line->key);
            atl_buf_text(writer->out, writer->between);
            atl_buf_text(writer->out, line->value);
            add_explicit_separator(writer, writer->out->length - strlen(line->value));
            if (line->value[0] == '\0' && writer->out->data[writer->out->length - 1] == ' ')
                writer->out->length--;
        }
        escape_line_breaks(writer->out, from);
        atl_buf_char(writer->out, '\n');
    }
}
