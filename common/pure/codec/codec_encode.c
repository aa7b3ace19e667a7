/* JSON answers, written straight from messages. */
#include <string.h>

#include "pure/base/nul_list.h"
#include "pure/base/number.h"
#include "pure/codec/codec_fields.h"
#include "pure/codec/codec_rows.h"
#include "pure/formats/utf8.h"

/*
 * 0: no escape; 'u': \u00XX; otherwise the letter after the backslash. Bytes from 0x80 are handled
 * separately.
 */
static const char escapes[128] = {
    'u', 'u', 'u', 'u', 'u', 'u', 'u', 'u', 'b',         't',           'n',         'u',
    'f', 'r', 'u', 'u', 'u', 'u', 'u', 'u', 'u',         'u',           'u',         'u',
    'u', 'u', 'u', 'u', 'u', 'u', 'u', 'u', ['"'] = '"', ['\\'] = '\\', [127] = 'u',
};

static size_t plain_run(const unsigned char *bytes, size_t length)
{
    size_t run = 0;
    while (run < length && bytes[run] < 0x80 && escapes[bytes[run]] == 0)
        run++;
    return run;
}

static void add_escaped(struct atl_buf *out, unsigned char c)
{
    static const char digits[] = "0123456789abcdef";
    char text[6] = {'\\', escapes[c], '0', '0', digits[c >> 4], digits[c & 15]};
    atl_buf_add(out, text, text[1] == 'u' ? 6 : 2);
}

static void add_text(struct atl_buf *out, const char *text, size_t length)
{
    const unsigned char *bytes = (const unsigned char *)text;
    for (size_t at = 0; at < length;) {
        size_t run = plain_run(bytes + at, length - at);
        if (run > 0) {
            atl_buf_add(out, text + at, run);
            at += run;
            continue;
        }
        if (bytes[at] < 0x80) {
            add_escaped(out, bytes[at++]);
            continue;
        }
        size_t step = atl_utf8_step(text + at, length - at);
        atl_buf_add(out, step == 0 ? "\xef\xbf\xbd" : text + at, step == 0 ? 3 : step);
        at += step == 0 ? 1 : step;
    }
}

void atl_json_string(struct atl_buf *out, const char *text, size_t length)
{
    if (plain_run((const unsigned char *)text, length) == length) { /* nearly always: one copy */
        char *end = atl_buf_reserve(out, length + 2);
        end[0] = '"';
        if (length > 0)
            memcpy(end + 1, text, length);
        end[length + 1] = '"';
        end[length + 2] = '\0';
        out->length += length + 2;
        return;
    }
    atl_buf_char(out, '"');
    add_text(out, text, length);
    atl_buf_char(out, '"');
}

/* Escapes the raw text from offset `from` in place, and appends the closing quote. */
static void close_string(struct atl_buf *out, size_t from)
{
    size_t length = out->length - from;
    if (plain_run((const unsigned char *)out->data + from, length) < length) {
        (void)atl_buf_reserve(out, length * 6); /* so that the text does not move while it is read */
        add_text(out, out->data + from, length);
        size_t escaped = out->length - from - length;
        memmove(out->data + from, out->data + from + length, escaped);
        out->length = from + escaped;
    }
    atl_buf_char(out, '"');
}

static void encode_message(const struct atl_message *table, const ProtobufCMessage *message,
                           struct atl_buf *out, struct atl_buf *siblings);

static void encode_property(const struct atl_message *table, const ProtobufCMessage *message,
                            struct atl_buf *out)
{
    atl_buf_char(out, '"');
    size_t from = out->length;
    atl_codec_property_write(table, message, false, out);
    close_string(out, from);
}

static void encode_bool(const struct atl_field *field, bool value, struct atl_buf *out)
{
    if ((field->flags & ATL_F_JSON_BOOL) != 0)
        atl_buf_text(out, value ? "true" : "false");
    else
        atl_buf_char(out, value ? '1' : '0');
}

static void encode_value(const struct atl_field *field, const ProtobufCFieldDescriptor *fd, const void *value,
                         struct atl_buf *out)
{
    if (field->kind == ATL_KIND_MESSAGE) {
        encode_message(field->sub, *(ProtobufCMessage *const *)value, out, NULL);
        return;
    }
    if (field->kind == ATL_KIND_STRING && (field->flags & ATL_F_RAW_JSON) == 0) {
        const char *text = *(char *const *)value;
        ATL_BUF_AT_EXIT struct atl_buf list = {0};
        if (atl_is_nul_list(field->name))
            atl_nul_list_from_text(text, &list);
        atl_json_string(out, list.length > 0 ? list.data : text,
                        list.length > 0 ? list.length : strlen(text));
        return;
    }
    bool quotes = (field->flags & ATL_F_AS_STRING) != 0 || field->kind == ATL_KIND_BYTES;
    if (quotes)
        atl_buf_char(out, '"');
    if (field->kind == ATL_KIND_BOOL)
        encode_bool(field, *(const protobuf_c_boolean *)value != 0, out);
    else
        atl_codec_value_to_text(fd, value, out);
    if (quotes)
        atl_buf_char(out, '"');
}

static void encode_array(const ProtobufCMessage *message, const struct atl_field *field, struct atl_buf *out)
{
    size_t count = atl_codec_count(message, field);
    const ProtobufCFieldDescriptor *fd = atl_codec_fd(message, field);
    atl_buf_char(out, '[');
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            atl_buf_char(out, ',');
        encode_value(field, fd, atl_codec_item(message, field, i), out);
    }
    atl_buf_char(out, ']');
}

static void encode_joined(const ProtobufCMessage *message, const struct atl_field *field, struct atl_buf *out)
{
    atl_buf_char(out, '"');
    size_t from = out->length;
    atl_codec_field_to_text(message, field, out);
    close_string(out, from);
}

/* The value of a field that is given, in whichever form it has. */
static void encode_field_value(const ProtobufCMessage *message, const struct atl_field *field,
                               struct atl_buf *out)
{
    if (!atl_codec_is_list(field))
        encode_value(field, atl_codec_fd(message, field), atl_codec_item(message, field, 0), out);
    else if (field->separator != '\0' && field->kind != ATL_KIND_MESSAGE)
        encode_joined(message, field, out);
    else
        encode_array(message, field, out);
}

/* Pass this as `start` to get a comma before the first member too. */
#define ALWAYS_COMMA SIZE_MAX

static void open_member(struct atl_buf *out, size_t start, const char *name, size_t length)
{
    char *end = atl_buf_reserve(out, length + 4);
    size_t comma = out->length != start;
    end[0] = ',';
    end += comma;
    end[0] = '"';
    memcpy(end + 1, name, length);
    end[length + 1] = '"';
    end[length + 2] = ':';
    end[length + 3] = '\0';
    out->length += length + 3 + comma;
}

static void encode_slots(const ProtobufCMessage *message, const struct atl_field *field, size_t start,
                         struct atl_buf *out)
{
    size_t count = atl_codec_count(message, field);
    for (size_t i = 0; i < count; i++) {
        const ProtobufCMessage *slot = atl_codec_sub(message, field, i);
        const struct atl_field *value = atl_codec_slot_value_field(field);
        if (atl_codec_count(slot, value) == 0 || (value->flags & (ATL_F_SECRET | ATL_F_ONLY_IN)) != 0)
            continue;
        open_member(out, start, field->name, strlen(field->name));
        out->length -= 2; /* the number goes before the closing quote */
        atl_buf_uint(out, atl_codec_slot_index(field, slot));
        atl_buf_add(out, "\":", 2);
        encode_field_value(slot, value, out);
    }
}

/* {key, value} entries as members with free names. */
static void encode_entries(const struct atl_message *table, const ProtobufCMessage *message, size_t start,
                           struct atl_buf *out)
{
    atl_assert(table->count >= 1);
    const struct atl_field *entries = &table->fields[0];
    size_t count = atl_codec_count(message, entries);
    for (size_t i = 0; i < count; i++) {
        const ProtobufCMessage *entry = atl_codec_sub(message, entries, i);
        struct atl_codec_target key;
        struct atl_codec_target value;
        if (!atl_codec_find(entries->sub, entry, "key", &key) ||
            !atl_codec_find(entries->sub, entry, "value", &value) || atl_codec_count(entry, key.field) == 0)
            continue;
        if (out->length != start)
            atl_buf_char(out, ',');
        const char *name = *(char *const *)atl_codec_item(entry, key.field, 0);
        atl_json_string(out, name, strlen(name));
        atl_buf_char(out, ':');
        if (atl_codec_count(entry, value.field) == 0 && !atl_codec_is_list(value.field))
            atl_buf_text(out, "null");
        else
            encode_field_value(entry, value.field, out);
    }
}

static void encode_member(const ProtobufCMessage *message, const struct atl_field *field, size_t start,
                          struct atl_buf *out);

static const char *text_of(const ProtobufCMessage *message, const struct atl_field *field)
{
    if (field->kind != ATL_KIND_STRING || atl_codec_is_list(field) || atl_codec_count(message, field) == 0)
        return "";
    return *(char *const *)atl_codec_item(message, field, 0);
}

/* A row about one setting carries its values as text. Writes one as a number if the setting is a number. */
static bool encode_as_setting(const struct atl_message *table, const ProtobufCMessage *message,
                              const struct atl_field *field, size_t start, struct atl_buf *out)
{
    struct atl_codec_target setting;
    int64_t whole = 0;
    double number = 0;
    char digits[ATL_NUMBER_MAX];
    const char *text = text_of(message, field);
    if (!atl_double_from_text(text, &number) ||
        !atl_codec_find(table->settings, NULL, text_of(message, &table->fields[0]), &setting) ||
        setting.field->kind > ATL_KIND_DOUBLE || (setting.field->flags & ATL_F_AS_STRING) != 0)
        return false;
    open_member(out, start, field->name, strlen(field->name));
    if (atl_int_from_text(text, &whole))
        atl_buf_int(out, whole);
    else
        atl_buf_add(out, digits, atl_double_to_text(number, digits));
    return true;
}

/* A list that requires another field is shown whenever that field is given, even if the list is empty. */
static bool is_shown_when_empty(const struct atl_message *table, const ProtobufCMessage *message,
                                const struct atl_field *field)
{
    return field->needs != NULL && atl_codec_is_list(field) && (field->flags & ATL_F_NUMBERED) == 0 &&
           atl_codec_count(message, field) == 0 && atl_message_given(table, message, field->needs);
}

static void encode_members(const struct atl_message *table, const ProtobufCMessage *message, size_t start,
                           struct atl_buf *out)
{
    if (table->style == ATL_STYLE_MAP) {
        encode_entries(table, message, start, out);
        return;
    }
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if (!atl_codec_is_list(field) && atl_codec_count(message, field) == 0) /* most fields of a row */
            continue;
        if (is_shown_when_empty(table, message, field)) {
            open_member(out, start, field->name, strlen(field->name));
            encode_field_value(message, field, out);
        } else if (table->settings == NULL || !encode_as_setting(table, message, field, start, out)) {
            encode_member(message, field, start, out);
        }
    }
}

static void encode_member(const ProtobufCMessage *message, const struct atl_field *field, size_t start,
                          struct atl_buf *out)
{
    if ((field->flags & (ATL_F_SECRET | ATL_F_ONLY_IN)) != 0 &&
        strcmp(text_of(message, field), ATL_SECRET_MASK) != 0)
        return;
    size_t count = atl_codec_count(message, field);
    /* a required list is shown even when it is empty */
    if (count == 0 && !(atl_codec_is_list(field) && (field->flags & ATL_F_REQUIRED) != 0))
        return;
    if ((field->flags & ATL_F_INLINE) != 0 && !atl_codec_is_list(field)) {
        encode_members(field->sub, atl_codec_inlined(message, field), start, out);
    } else if ((field->flags & ATL_F_NUMBERED) != 0) {
        encode_slots(message, field, start, out);
    } else {
        open_member(out, start, field->name, strlen(field->name));
        encode_field_value(message, field, out);
    }
}

/* The field that is the data of a LIST (its repeated one) or of a VALUE (its first one). */
const struct atl_field *atl_codec_data_field(const struct atl_message *table)
{
    const struct atl_field *data = NULL;
    for (uint32_t i = 0; i < table->count && data == NULL; i++)
        if (table->style != ATL_STYLE_LIST || atl_codec_is_list(&table->fields[i]))
            data = &table->fields[i];
    atl_assert(data != NULL);
    return data;
}

static void encode_siblings(const struct atl_message *table, const ProtobufCMessage *message,
                            const struct atl_field *data, struct atl_buf *siblings)
{
    for (uint32_t i = 0; siblings != NULL && i < table->count; i++)
        if (&table->fields[i] != data)
            encode_member(message, &table->fields[i], ALWAYS_COMMA, siblings);
}

static void encode_message(const struct atl_message *table, const ProtobufCMessage *message,
                           struct atl_buf *out, struct atl_buf *siblings)
{
    const struct atl_field *data = NULL;
    switch (table->style) {
    case ATL_STYLE_NOTHING:
        atl_buf_text(out, "null");
        break;
    case ATL_STYLE_PROPERTY:
        encode_property(table, message, out);
        break;
    case ATL_STYLE_VALUE:
        data = atl_codec_data_field(table);
        if (atl_codec_count(message, data) == 0 && !atl_codec_is_list(data))
            atl_buf_text(out, "null");
        else
            encode_field_value(message, data, out);
        break;
    case ATL_STYLE_LIST:
        data = atl_codec_data_field(table);
        if ((data->flags & ATL_F_NULL_IF_EMPTY) != 0 && atl_codec_count(message, data) == 0)
            atl_buf_text(out, "null");
        else
            encode_array(message, data, out);
        encode_siblings(table, message, data, siblings);
        break;
    default:
        atl_buf_char(out, '{');
        encode_members(table, message, out->length, out);
        atl_buf_char(out, '}');
        break;
    }
}

void atl_json_encode(const struct atl_message *table, const ProtobufCMessage *message, struct atl_buf *out,
                     struct atl_buf *siblings)
{
    if (!atl_rows_to_json(table, message, out))
        encode_message(table, message, out, siblings);
}
