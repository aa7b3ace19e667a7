/* Fields of messages by table: presence, memory, lookup, single values. */
#include "pure/codec/codec_fields.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pure/base/number.h"
#include "pure/formats/utf8.h"

/* True if another error for this parameter would be dropped, so that its text need not be formatted. */
static bool is_error_dropped(struct atl_errors *errors, const char *field)
{
    if (errors == NULL)
        return true;
    for (size_t i = 0; i < errors->count; i++)
        if (strncmp(errors->items[i].field, field, ATL_FIELD_MAX - 1) == 0)
            return true;
    if (errors->count < ATL_ERRORS_MAX)
        return false;
    errors->dropped++;
    return true;
}

void atl_codec_fault(struct atl_codec_faults *faults, const char *name, const char *format, ...)
{
    char text[ATL_TEXT_MAX];
    char coding[ATL_CODING_MAX];
    faults->count++;
    if (is_error_dropped(faults->errors, faults->outer == NULL ? name : faults->outer))
        return;
    va_list args;
    va_start(args, format);
    atl_coded_vformat(text, sizeof text, coding, format, args);
    va_end(args);
    if (faults->outer == NULL) {
        atl_errors_add_as(faults->errors, name, text, coding);
        return;
    }

    static const char start[] = "invalid format - ";
    char whole[2 * ATL_TEXT_MAX];
    (void)snprintf(whole, sizeof whole, "%s%s%s%s", start, name, name[0] != '\0' ? ": " : "", text);
    atl_coding_keep(coding, whole, strlen(start), text, coding);
    atl_errors_add_as(faults->errors, faults->outer, whole, coding);
}

struct atl_codec_quote atl_codec_quoted(const struct atl_field *field, const char *text)
{
    struct atl_codec_quote quote;
    if (field != NULL && (field->flags & ATL_F_SECRET) != 0)
        (void)snprintf(quote.text, sizeof quote.text, "a secret value");
    else if (strstr(text, "://") != NULL && strchr(text, '@') != NULL)
        (void)snprintf(quote.text, sizeof quote.text, "a URL with credentials");
    else if (strlen(text) > 64)
        (void)snprintf(quote.text, sizeof quote.text, "'%.60s...'", text);
    else
        (void)snprintf(quote.text, sizeof quote.text, "'%s'", text);
    return quote;
}

/* --- memory --- */

ProtobufCMessage *atl_codec_new(const struct atl_message *table, struct atl_arena *arena)
{
    ProtobufCMessage *message = atl_arena_alloc(arena, table->descriptor->sizeof_message);
    protobuf_c_message_init(table->descriptor, message);
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if ((field->flags & ATL_F_INLINE) != 0 && !atl_codec_is_list(field))
            *(ProtobufCMessage **)atl_codec_at(message, atl_codec_fd(message, field)->offset) =
                atl_codec_new(field->sub, arena);
    }
    return message;
}

/* The codec's arrays have a capacity of 4, 8, 16 ... values, so the length shows when one is full. */
static bool is_full(size_t count)
{
    return count == 0 || (count >= 4 && (count & (count - 1)) == 0);
}

void *atl_codec_add(ProtobufCMessage *message, const struct atl_field *field, struct atl_arena *arena)
{
    const ProtobufCFieldDescriptor *fd = atl_codec_fd(message, field);
    void *member = atl_codec_at(message, fd->offset);
    if (fd->label != PROTOBUF_C_LABEL_REPEATED) {
        if (fd->label == PROTOBUF_C_LABEL_OPTIONAL && !atl_codec_is_pointer(fd))
            *(protobuf_c_boolean *)atl_codec_at(message, fd->quantifier_offset) = 1;
        return member;
    }
    size_t *count = atl_codec_at(message, fd->quantifier_offset);
    size_t size = atl_codec_value_size(fd);
    unsigned char **array = member;
    if (is_full(*count)) {
        unsigned char *larger = atl_arena_alloc(arena, (*count == 0 ? 4 : *count * 2) * size);
        if (*count > 0)
            memcpy(larger, *array, *count * size);
        *array = larger;
    }
    return *array + (*count)++ * size;
}

void atl_codec_clear(ProtobufCMessage *message, const struct atl_field *field)
{
    const ProtobufCFieldDescriptor *fd = atl_codec_fd(message, field);
    void *member = atl_codec_at(message, fd->offset);
    if (fd->label == PROTOBUF_C_LABEL_REPEATED) {
        *(size_t *)atl_codec_at(message, fd->quantifier_offset) = 0;
        *(void **)member = NULL;
        return;
    }
    memset(member, 0, atl_codec_value_size(fd));
    if (fd->label == PROTOBUF_C_LABEL_OPTIONAL && !atl_codec_is_pointer(fd))
        *(protobuf_c_boolean *)atl_codec_at(message, fd->quantifier_offset) = 0;
}

/* --- slots --- */

static const struct atl_field *slot_field(const struct atl_field *numbered, const char *name)
{
    const struct atl_field *found = NULL;
    for (uint32_t i = 0; i < numbered->sub->count; i++)
        if (numbered->sub->fields[i].name[0] == name[0]) /* a slot has only "index" and "value" */
            found = &numbered->sub->fields[i];
    atl_assert(found != NULL && numbered->sub->count == 2);
    return found;
}

const struct atl_field *atl_codec_slot_index_field(const struct atl_field *numbered)
{
    return slot_field(numbered, "index");
}

const struct atl_field *atl_codec_slot_value_field(const struct atl_field *numbered)
{
    return slot_field(numbered, "value");
}

uint64_t atl_codec_slot_index(const struct atl_field *numbered, const ProtobufCMessage *slot)
{
    const struct atl_field *field = atl_codec_slot_index_field(numbered);
    return atl_codec_as_uint(atl_codec_fd(slot, field), atl_codec_item(slot, field, 0));
}

ProtobufCMessage *atl_codec_slot_find(const ProtobufCMessage *message, const struct atl_field *numbered,
                                      uint64_t index)
{
    size_t count = atl_codec_count(message, numbered);
    for (size_t i = 0; i < count; i++) {
        ProtobufCMessage *slot = atl_codec_sub(message, numbered, i);
        if (atl_codec_slot_index(numbered, slot) == index)
            return slot;
    }
    return NULL;
}

void atl_codec_slot_insert(ProtobufCMessage *message, const struct atl_field *numbered,
                           ProtobufCMessage *slot, struct atl_arena *arena)
{
    const ProtobufCFieldDescriptor *fd = atl_codec_fd(message, numbered);
    size_t *count = atl_codec_at(message, fd->quantifier_offset);
    ProtobufCMessage ***array = atl_codec_at(message, fd->offset);
    uint64_t index = atl_codec_slot_index(numbered, slot);
    ProtobufCMessage **larger = atl_arena_array(arena, ProtobufCMessage *, *count + 1);
    size_t at = 0;
    while (at < *count && atl_codec_slot_index(numbered, (*array)[at]) < index)
        at++;
    for (size_t i = 0; i < *count; i++)
        larger[i + (i >= at)] = (*array)[i];
    larger[at] = slot;
    *array = larger;
    (*count)++;
}

/* --- lookup --- */

static bool same_name(const char *known, const char *name, size_t length)
{
    return known[0] == name[0] && strncmp(known, name, length) == 0 && known[length] == '\0';
}

bool atl_codec_field_is_called(const struct atl_field *field, const char *name, size_t length)
{
    if (length == 0)
        return false;
    if (same_name(field->name, name, length))
        return true;
    for (const char *const *alias = field->aliases; alias != NULL && *alias != NULL; alias++)
        if (same_name(*alias, name, length))
            return true;
    return false;
}

bool atl_codec_split_number(const char *name, size_t *ret_base_length, uint32_t *ret_number)
{
    size_t length = strlen(name);
    size_t base = length;
    while (base > 0 && name[base - 1] >= '0' && name[base - 1] <= '9')
        base--;
    size_t digits = length - base;
    if (base == 0 || digits == 0 || digits > 6 || (digits > 1 && name[base] == '0'))
        return false;
    *ret_base_length = base;
    *ret_number = (uint32_t)strtoul(name + base, NULL, 10);
    return true;
}

struct lookup {
    const char *name;
    size_t length;
    size_t base_length; /* 0: no number at the end */
    uint32_t number;
};

static bool matches_lookup(const struct atl_field *field, const struct lookup *lookup)
{
    if ((field->flags & ATL_F_NUMBERED) == 0)
        return atl_codec_field_is_called(field, lookup->name, lookup->length);
    return lookup->base_length > 0 && lookup->number <= field->max_index &&
           atl_codec_field_is_called(field, lookup->name, lookup->base_length);
}

static bool find_in(const struct atl_message *table, const ProtobufCMessage *message,
                    const struct lookup *lookup, struct atl_codec_target *ret_target)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if ((field->flags & ATL_F_INLINE) != 0) {
            const ProtobufCMessage *inner = message == NULL ? NULL : atl_codec_inlined(message, field);
            if (find_in(field->sub, inner, lookup, ret_target))
                return true;
        } else if ((field->name[0] == lookup->name[0] || field->aliases != NULL) &&
                   matches_lookup(field, lookup)) {
            *ret_target = (struct atl_codec_target){
                .field = field, .holder = atl_codec_at(message, 0), .slot = lookup->number};
            return true;
        }
    }
    return false;
}

bool atl_codec_find(const struct atl_message *table, const ProtobufCMessage *message, const char *name,
                    struct atl_codec_target *ret_target)
{
    struct lookup lookup = {.name = name, .length = strlen(name)};
    (void)atl_codec_split_number(name, &lookup.base_length, &lookup.number);
    return find_in(table, message, &lookup, ret_target);
}

const struct atl_field *atl_message_field(const struct atl_message *message, const char *name)
{
    size_t length = strlen(name);
    struct atl_codec_target target;
    for (uint32_t i = 0; i < message->count; i++) {
        const struct atl_field *field = &message->fields[i];
        if ((field->flags & ATL_F_INLINE) != 0) {
            const struct atl_field *inner = atl_message_field(field->sub, name);
            if (inner != NULL)
                return inner;
        } else if (atl_codec_field_is_called(field, name, length)) {
            return field;
        }
    }
    return atl_codec_find(message, NULL, name, &target) ? target.field : NULL;
}

/* --- single values --- */

int64_t atl_codec_as_int(const ProtobufCFieldDescriptor *fd, const void *value)
{
    switch (fd->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
        return *(const int64_t *)value;
    default:
        return *(const int32_t *)value;
    }
}

uint64_t atl_codec_as_uint(const ProtobufCFieldDescriptor *fd, const void *value)
{
    switch (fd->type) {
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        return *(const uint64_t *)value;
    default:
        return *(const uint32_t *)value;
    }
}

double atl_codec_as_double(const ProtobufCFieldDescriptor *fd, const void *value)
{
    if (fd->type == PROTOBUF_C_TYPE_FLOAT)
        return (double)*(const float *)value;
    return *(const double *)value;
}

static const char *const not_integer = "must be a whole number";

static const char *int_from_text(const ProtobufCFieldDescriptor *fd, const char *text, void *ret_value)
{
    int64_t value = 0;
    if (!atl_int_from_text(text, &value))
        return not_integer;
    if (atl_codec_value_size(fd) == 8)
        *(int64_t *)ret_value = value;
    else if (value < INT32_MIN || value > INT32_MAX)
        return "value must be between -2147483648 and 2147483647";
    else
        *(int32_t *)ret_value = (int32_t)value;
    return NULL;
}

static const char *uint_from_text(const ProtobufCFieldDescriptor *fd, const char *text, void *ret_value)
{
    uint64_t value = 0;
    int64_t negative = 0;
    if (!atl_uint_from_text(text, &value))
        return atl_int_from_text(text, &negative) ? "value must have a minimum value of 0" : not_integer;
    if (atl_codec_value_size(fd) == 8)
        *(uint64_t *)ret_value = value;
    else if (value > UINT32_MAX)
        return "value must have a maximum value of 4294967295";
    else
        *(uint32_t *)ret_value = (uint32_t)value;
    return NULL;
}

static const char *double_from_text(const ProtobufCFieldDescriptor *fd, const char *text, void *ret_value)
{
    double value = 0;
    if (!atl_double_from_text(text, &value))
        return "must be a number";
    if (fd->type == PROTOBUF_C_TYPE_FLOAT)
        *(float *)ret_value = (float)value;
    else
        *(double *)ret_value = value;
    return NULL;
}

static int hex_digit(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    if (c >= 'a' && c <= 'f')
        return c - 'a' + 10;
    return -1;
}

/* The API has no text format for bytes, so the codec uses hexadecimal. */
static const char *bytes_from_text(const char *text, struct atl_arena *arena, ProtobufCBinaryData *ret_value)
{
    size_t length = strlen(text);
    if (length % 2 != 0)
        return "must be pairs of hexadecimal digits";
    unsigned char *bytes = atl_arena_alloc(arena, length / 2 + 1);
    for (size_t i = 0; i < length; i += 2) {
        int high = hex_digit(text[i]);
        int low = hex_digit(text[i + 1]);
        if (high < 0 || low < 0)
            return "must be pairs of hexadecimal digits";
        bytes[i / 2] = (unsigned char)(high * 16 + low);
    }
    *ret_value = (ProtobufCBinaryData){.len = length / 2, .data = bytes};
    return NULL;
}

const char *atl_codec_value_from_text(const ProtobufCFieldDescriptor *fd, const char *text,
                                      struct atl_arena *arena, void *ret_value)
{
    bool truth = false;
    switch (fd->type) {
    case PROTOBUF_C_TYPE_BOOL:
        if (!atl_bool_from_text(text, &truth))
            return "must be 0 or 1";
        *(protobuf_c_boolean *)ret_value = truth;
        return NULL;
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
        return int_from_text(fd, text, ret_value);
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        return uint_from_text(fd, text, ret_value);
    case PROTOBUF_C_TYPE_FLOAT:
    case PROTOBUF_C_TYPE_DOUBLE:
        return double_from_text(fd, text, ret_value);
    case PROTOBUF_C_TYPE_STRING:
        if (!atl_utf8_valid(text, strlen(text)))
            return "value is not valid UTF-8";
        *(char **)ret_value = atl_arena_strdup(arena, text);
        return NULL;
    case PROTOBUF_C_TYPE_BYTES:
        return bytes_from_text(text, arena, ret_value);
    default:
        return "this parameter is an object and does not accept a text";
    }
}

static void bytes_to_text(const ProtobufCBinaryData *value, struct atl_buf *out)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < value->len; i++) {
        atl_buf_char(out, digits[value->data[i] >> 4]);
        atl_buf_char(out, digits[value->data[i] & 15]);
    }
}

static void add_int(struct atl_buf *out, int64_t value)
{
    char number[ATL_NUMBER_MAX];
    if (value < 0)
        atl_buf_char(out, '-');
    atl_buf_add(out, number, atl_uint_to_text(value < 0 ? 0 - (uint64_t)value : (uint64_t)value, number));
}

void atl_codec_value_to_text(const ProtobufCFieldDescriptor *fd, const void *value, struct atl_buf *out)
{
    char number[ATL_NUMBER_MAX];
    switch (fd->type) {
    case PROTOBUF_C_TYPE_BOOL:
        atl_buf_char(out, *(const protobuf_c_boolean *)value ? '1' : '0');
        break;
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
        add_int(out, atl_codec_as_int(fd, value));
        break;
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        atl_buf_add(out, number, atl_uint_to_text(atl_codec_as_uint(fd, value), number));
        break;
    case PROTOBUF_C_TYPE_FLOAT:
    case PROTOBUF_C_TYPE_DOUBLE:
        atl_buf_add(out, number, atl_double_to_text(atl_codec_as_double(fd, value), number));
        break;
    case PROTOBUF_C_TYPE_STRING:
        atl_buf_text(out, *(char *const *)value);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        bytes_to_text(value, out);
        break;
    default:
        break;
    }
}

bool atl_codec_is_separator(char c)
{
    return c == ',' || c == ';' || atl_codec_is_blank(c);
}
