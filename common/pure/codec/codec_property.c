/* Writes property strings. */
#include <string.h>

#include "pure/codec/codec_fields.h"
#include "pure/codec/codec_text.h"

struct writer {
    struct atl_buf *out;
    const struct atl_message *root;
    const ProtobufCMessage *message;
    size_t start;
    bool secrets;
    uint64_t written; /* the fields of root that were written in their given order, a bit each */
};

static void next_part(const struct writer *writer)
{
    if (writer->out->length > writer->start)
        atl_buf_char(writer->out, ',');
}

/* A comma would start a new part. Validation rejects such values; escaping is a second safeguard. */
static void escape_commas(struct atl_buf *out, size_t from)
{
    size_t commas = 0;
    for (size_t i = from; i < out->length; i++)
        commas += out->data[i] == ',';
    if (commas == 0)
        return;
    (void)atl_buf_reserve(out, commas * 2);
    size_t to = out->length + commas * 2;
    for (size_t i = out->length; i > from; i--) {
        if (out->data[i - 1] == ',') {
            to -= 3;
            memcpy(out->data + to, "%2C", 3);
        } else {
            out->data[--to] = out->data[i - 1];
        }
    }
    out->length += commas * 2;
    out->data[out->length] = '\0';
}

static void write_value(const struct writer *writer, const ProtobufCMessage *message,
                        const struct atl_field *field)
{
    size_t from = writer->out->length;
    size_t count = atl_codec_count(message, field);
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            atl_buf_char(writer->out,
                         field->separator == ',' || field->separator == '\0' ? ';' : field->separator);
        atl_codec_value_to_text(atl_codec_fd(message, field), atl_codec_item(message, field, i), writer->out);
    }
    escape_commas(writer->out, from);
}

static const char *string_of(const ProtobufCMessage *message, const struct atl_field *field)
{
    if (atl_codec_fd(message, field)->type != PROTOBUF_C_TYPE_STRING || atl_codec_is_list(field))
        return NULL;
    return *(char *const *)atl_codec_item(message, field, 0);
}

/* Finds the partner of a key alias, if both are given and the key cannot be mistaken for a field name. */
static bool key_alias_partner(const struct writer *writer, const ProtobufCMessage *message,
                              const struct atl_field *field, struct atl_codec_target *ret_partner)
{
    struct atl_codec_target shadow;
    if (field->key_alias == NULL || atl_codec_count(message, field) == 0)
        return false;
    const char *key = string_of(message, field);
    return key != NULL && atl_codec_in_set(field, key) &&
           atl_codec_find(writer->root, writer->message, field->key_alias, ret_partner) &&
           ret_partner->holder != NULL && atl_codec_count(ret_partner->holder, ret_partner->field) > 0 &&
           !atl_codec_find(writer->root, writer->message, key, &shadow);
}

/* A blank value needs its key to be read back. One that is not valid anyway is meant to be shown blank. */
static bool can_omit_key(const struct atl_field *field, const char *text)
{
    if (text[strspn(text, ATL_CODEC_BLANKS)] == '\0')
        return text[0] != '\0' && !atl_codec_text_is_valid(field, text);
    return strchr(text, '=') == NULL;
}

static void write_field(const struct writer *writer, const ProtobufCMessage *message,
                        const struct atl_field *field)
{
    struct atl_codec_target partner;
    next_part(writer);
    size_t start = writer->out->length;
    if (key_alias_partner(writer, message, field, &partner)) {
        write_value(writer, message, field);
        atl_buf_char(writer->out, '=');
        write_value(writer, partner.holder, partner.field);
        return;
    }
    atl_buf_text(writer->out, field->name);
    atl_buf_char(writer->out, '=');
    size_t value = writer->out->length;
    write_value(writer, message, field);
    if ((field->flags & ATL_F_DEFAULT_KEY) != 0 && can_omit_key(field, writer->out->data + value)) {
        size_t length = writer->out->length - value;
        memmove(writer->out->data + start, writer->out->data + value, length + 1);
        writer->out->length = start + length;
    }
}

/* Whether another field's key alias writes this one. */
static bool is_partner(const struct writer *writer, const struct atl_message *table,
                       const ProtobufCMessage *message, const struct atl_field *field)
{
    for (uint32_t i = 0; i < table->count; i++) {
        struct atl_codec_target partner;
        if (table->fields[i].key_alias != NULL &&
            key_alias_partner(writer, message, &table->fields[i], &partner) && partner.field == field)
            return true;
    }
    return false;
}

static bool is_written(const struct writer *writer, uint32_t index)
{
    return index < 64 && (writer->written >> index & 1) != 0;
}

static void write_fields(const struct writer *writer, const struct atl_message *table,
                         const ProtobufCMessage *message, bool default_key)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if (default_key && (field->flags & (ATL_F_DEFAULT_KEY | ATL_F_INLINE)) == 0)
            continue;
        if (atl_codec_count(message, field) == 0 || (table == writer->root && is_written(writer, i)))
            continue;
        if ((field->flags & ATL_F_INLINE) != 0) {
            write_fields(writer, field->sub, atl_codec_inlined(message, field), default_key);
            continue;
        }
        bool first = (field->flags & ATL_F_DEFAULT_KEY) != 0;
        if (first != default_key || field->kind == ATL_KIND_MESSAGE ||
            (!writer->secrets && (field->flags & ATL_F_SECRET) != 0) ||
            is_partner(writer, table, message, field))
            continue;
        write_field(writer, message, field);
    }
}

char **atl_codec_key_order(const struct atl_message *table, const ProtobufCMessage *message)
{
    if (table->key_order == 0)
        return NULL;
    return atl_codec_at(message,
                        protobuf_c_message_descriptor_get_field(table->descriptor, table->key_order)->offset);
}

/* The key comes from outside. Only the name of a field that is set has an effect, and only once. */
static void write_by_key(struct writer *writer, const char *key, size_t length)
{
    for (uint32_t i = 0; i < writer->root->count && i < 64; i++) {
        const struct atl_field *field = &writer->root->fields[i];
        bool meant = length == 0 ? (field->flags & ATL_F_DEFAULT_KEY) != 0
                                 : atl_codec_field_is_called(field, key, length);
        if (!meant || is_written(writer, i) || atl_codec_count(writer->message, field) == 0 ||
            field->kind == ATL_KIND_MESSAGE || (field->flags & ATL_F_SECRET) != 0)
            continue;
        writer->written |= (uint64_t)1 << i;
        if (length == 0) {
            write_field(writer, writer->message, field);
        } else {
            next_part(writer);
            atl_buf_add(writer->out, key, length);
            atl_buf_char(writer->out, '=');
            write_value(writer, writer->message, field);
        }
    }
}

void atl_codec_key_order_set(const struct atl_message *table, ProtobufCMessage *message, const char *keys,
                             struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf canonical = {0};
    ATL_BUF_AT_EXIT struct atl_buf given = {0};
    char **order = atl_codec_key_order(table, message);
    atl_assert(order != NULL);
    atl_codec_property_write(table, message, true, &canonical);
    *order = atl_arena_strdup(arena, keys);
    atl_codec_property_write(table, message, true, &given);
    if (strcmp(canonical.data, given.data) == 0)
        *order = NULL;
}

void atl_codec_property_write(const struct atl_message *table, const ProtobufCMessage *message, bool secrets,
                              struct atl_buf *out)
{
    struct writer writer = {
        .out = out, .root = table, .message = message, .start = out->length, .secrets = secrets};
    (void)atl_buf_reserve(out, 0);
    char *const *order = atl_codec_key_order(table, message);
    for (const char *key = order != NULL ? *order : NULL; key != NULL && *key != '\0';) {
        size_t length = strcspn(key, ",");
        write_by_key(&writer, key, length);
        key += length + (key[length] == ',');
    }
    write_fields(&writer, table, message, true);
    write_fields(&writer, table, message, false);
    out->data[out->length] = '\0';
}

void atl_property_encode(const struct atl_message *table, const ProtobufCMessage *message,
                         struct atl_buf *out)
{
    atl_codec_property_write(table, message, true, out);
}

void atl_codec_field_to_text(const ProtobufCMessage *message, const struct atl_field *field,
                             struct atl_buf *out)
{
    size_t count = atl_codec_count(message, field);
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            atl_buf_char(out, field->separator == '\0' ? ',' : field->separator);
        if (field->kind == ATL_KIND_MESSAGE)
            atl_codec_property_write(field->sub, atl_codec_sub(message, field, i), true, out);
        else
            atl_codec_value_to_text(atl_codec_fd(message, field), atl_codec_item(message, field, i), out);
    }
}
