/* Parses text into fields. Shared by parameters, property strings and configuration text. */
#include <string.h>

#include "pure/base/array.h"
#include "pure/codec/codec_fields.h"
#include "pure/formats/lines.h"

/* A required number or boolean has no sign of presence in memory. */
static bool needs_mark(const ProtobufCMessage *message, const struct atl_field *field)
{
    const ProtobufCFieldDescriptor *fd = atl_codec_fd(message, field);
    return fd->label == PROTOBUF_C_LABEL_REQUIRED && fd->type != PROTOBUF_C_TYPE_STRING &&
           fd->type != PROTOBUF_C_TYPE_MESSAGE;
}

static bool is_marked(const struct atl_codec_reader *reader, const ProtobufCMessage *message,
                      const struct atl_field *field)
{
    for (size_t i = reader->seen_count; i > 0; i--)
        if (reader->seen[i - 1].field == field && reader->seen[i - 1].message == message)
            return true;
    return false;
}

static bool is_given(const struct atl_codec_reader *reader, const ProtobufCMessage *message,
                     const struct atl_field *field)
{
    return needs_mark(message, field) ? is_marked(reader, message, field)
                                      : atl_codec_count(message, field) > 0;
}

static void mark_given(struct atl_codec_reader *reader, const ProtobufCMessage *message,
                       const struct atl_field *field)
{
    ATL_APPEND(reader->arena, reader->seen, reader->seen_count, &reader->seen_capacity,
               (struct atl_codec_seen){.message = message, .field = field});
}

static ProtobufCMessage *parse_property(struct atl_codec_reader *reader, const struct atl_field *field,
                                        const char *name, const char *text)
{
    struct atl_codec_reader inner = {
        .arena = reader->arena,
        .faults = {.errors = reader->faults.errors,
                   .outer = reader->faults.outer == NULL ? name : reader->faults.outer},
        .in_property = true,
        .lenient = reader->lenient,
    };
    ProtobufCMessage *message = atl_codec_property_read(&inner, field->sub, text);
    reader->faults.count += inner.faults.count;
    return inner.faults.count == 0 ? message : NULL;
}

static void parse_value(struct atl_codec_reader *reader, ProtobufCMessage *message,
                        const struct atl_field *field, const char *name, const char *text)
{
    const ProtobufCFieldDescriptor *fd = atl_codec_fd(message, field);
    if (field->sub != NULL && field->sub->style == ATL_STYLE_PROPERTY) {
        ProtobufCMessage *value = parse_property(reader, field, name, text);
        if (value != NULL)
            *(ProtobufCMessage **)atl_codec_add(message, field, reader->arena) = value;
        return;
    }
    union {
        int64_t whole;
        double number;
        char *text;
        ProtobufCBinaryData bytes;
    } value;
    const bool is_mebibytes = (field->flags & ATL_F_MEBIBYTES) != 0;
    uint64_t count = 0;
    if (reader->lenient)
        text = atl_codec_lenient_value(field, text, reader->arena);
    else if (is_mebibytes && atl_text_size(text, 1 << 20, &count))
        text = atl_arena_format(reader->arena, "%" PRIu64, count);
    const char *wrong = atl_codec_value_from_text(fd, text, reader->arena, &value);
    if (wrong != NULL) {
        if (is_mebibytes && text[strspn(text, "-0123456789")] != '\0')
            wrong = "must be a whole number of MiB, or a size such as 2G";
        atl_codec_fault(&reader->faults, name, ATL_CODED("wrong-type", "%s - got %s"), wrong,
                        atl_codec_quoted(field, text).text);
        return;
    }
    size_t size = fd->type == PROTOBUF_C_TYPE_BYTES ? sizeof value.bytes : 8;
    void *target = atl_codec_add(message, field, reader->arena);
    if (atl_codec_value_is_small(fd))
        size = 4;
    memcpy(target, &value, size);
    if (needs_mark(message, field))
        mark_given(reader, message, field);
}

static void parse_list(struct atl_codec_reader *reader, ProtobufCMessage *message,
                       const struct atl_field *field, const char *name, const char *text)
{
    char *copy = atl_arena_strdup(reader->arena, text);
    for (char *at = copy; *at != '\0';) {
        if (atl_codec_count(message, field) == ATL_CODEC_ITEMS_MAX) {
            atl_codec_fault(&reader->faults, name, ATL_CODED("items-max", "the list has more than %d items"),
                            ATL_CODEC_ITEMS_MAX);
            return;
        }
        char *item = at;
        while (*at != '\0' && !atl_codec_is_separator(*at))
            at++;
        bool more = *at != '\0';
        *at = '\0';
        if (reader->lenient)
            item = atl_text_trim(item);
        if (item[0] != '\0')
            parse_value(reader, message, field, name, item);
        at += more;
    }
}

static void parse_slot(struct atl_codec_reader *reader, const struct atl_codec_target *target,
                       const char *name, const char *text)
{
    const struct atl_field *numbered = target->field;
    if (atl_codec_slot_find(target->holder, numbered, target->slot) != NULL) {
        atl_codec_fault(&reader->faults, name, ATL_CODED("repeated", "duplicate parameter"));
        return;
    }
    ProtobufCMessage *slot = atl_codec_new(numbered->sub, reader->arena);
    const struct atl_field *index = atl_codec_slot_index_field(numbered);
    void *number = atl_codec_add(slot, index, reader->arena);
    if (atl_codec_value_is_small(atl_codec_fd(slot, index)))
        *(uint32_t *)number = target->slot;
    else
        *(uint64_t *)number = target->slot;
    size_t faults = reader->faults.count;
    parse_value(reader, slot, atl_codec_slot_value_field(numbered), name, text);
    if (reader->faults.count == faults)
        atl_codec_slot_insert(target->holder, numbered, slot, reader->arena);
}

void atl_codec_parse_field(struct atl_codec_reader *reader, const struct atl_codec_target *target,
                           const char *name, const char *text)
{
    const struct atl_field *field = target->field;
    atl_assert(target->holder != NULL);
    if ((field->flags & ATL_F_NUMBERED) != 0)
        parse_slot(reader, target, name, text);
    else if (!atl_codec_is_list(field) && is_given(reader, target->holder, field))
        atl_codec_fault(&reader->faults, name, ATL_CODED("repeated", "duplicate parameter"));
    else if (atl_codec_is_list(field) && field->separator != '\0')
        parse_list(reader, target->holder, field, name, text);
    else
        parse_value(reader, target->holder, field, name, text);
}

void atl_codec_check_required(struct atl_codec_reader *reader, const struct atl_message *table,
                              const ProtobufCMessage *message)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if ((field->flags & ATL_F_INLINE) != 0 && !atl_codec_is_list(field)) {
            const ProtobufCMessage *inner = atl_codec_inlined(message, field);
            if (inner != NULL)
                atl_codec_check_required(reader, field->sub, inner);
        } else if ((field->flags & ATL_F_REQUIRED) != 0 && !is_given(reader, message, field)) {
            atl_codec_fault(&reader->faults, field->name,
                            ATL_CODED("missing", "property is missing and it is not optional"));
        }
    }
}

/* --- property strings --- */

static bool find_default_key(const struct atl_message *table, const ProtobufCMessage *message,
                             struct atl_codec_target *ret_target)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if ((field->flags & ATL_F_INLINE) != 0) {
            const ProtobufCMessage *inner = atl_codec_inlined(message, field);
            if (inner != NULL && find_default_key(field->sub, inner, ret_target))
                return true;
        } else if ((field->flags & ATL_F_DEFAULT_KEY) != 0) {
            *ret_target = (struct atl_codec_target){.field = field, .holder = atl_codec_at(message, 0)};
            return true;
        }
    }
    return false;
}

bool atl_codec_in_set(const struct atl_field *field, const char *value)
{
    for (const char *const *known = field->values; known != NULL && *known != NULL; known++)
        if (strcmp(*known, value) == 0)
            return true;
    return false;
}

/* `virtio=BC:24:11:00:00:01`: the key is a value of one field, the value belongs to another. */
static bool parse_key_alias(struct atl_codec_reader *reader, const struct atl_message *table,
                            const ProtobufCMessage *message, const char *key, const char *value)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        struct atl_codec_target other;
        if (field->key_alias == NULL || !atl_codec_in_set(field, key) ||
            !atl_codec_find(table, message, field->key_alias, &other))
            continue;
        struct atl_codec_target target = {.field = field, .holder = atl_codec_at(message, 0)};
        atl_codec_parse_field(reader, &target, field->name, key);
        atl_codec_parse_field(reader, &other, other.field->name, value);
        return true;
    }
    return false;
}

/* Blanks around a part or a value would be lost at the end of a line. In files, that includes Unicode blanks.
 */
static char *trim_blanks(const struct atl_codec_reader *reader, char *text)
{
    if (reader->lenient)
        return atl_text_trim(text);
    text += strspn(text, ATL_CODEC_BLANKS);
    size_t length = strlen(text);
    while (length > 0 && atl_codec_is_blank(text[length - 1]))
        length--;
    text[length] = '\0';
    return text;
}

/* Returns the key; a bare value has an empty one. */
static const char *parse_part(struct atl_codec_reader *reader, const struct atl_message *table,
                              const ProtobufCMessage *message, char *part)
{
    struct atl_codec_target target;
    char *equals = strchr(part, '=');
    const char *key = "";
    if (equals != NULL) {
        *equals = '\0';
        key = trim_blanks(reader, part);
        if (reader->lenient)
            key = atl_codec_lenient_key(table, key, reader->arena);
        const char *value = trim_blanks(reader, equals + 1);
        if (atl_codec_find(table, message, key, &target))
            atl_codec_parse_field(reader, &target, key, value);
        else if (!parse_key_alias(reader, table, message, key, value))
            atl_codec_fault(
                &reader->faults, atl_codec_quoted(NULL, key).text,
                ATL_CODED(
                    "unknown-parameter",
                    "property is not defined in schema and the schema does not allow additional properties"));
    } else if (find_default_key(table, message, &target)) {
        atl_codec_parse_field(reader, &target, target.field->name, part);
    } else {
        atl_codec_fault(
            &reader->faults, "",
            ATL_CODED("key-missing", "value without key, but schema does not define a default key"));
    }
    return key;
}

ProtobufCMessage *atl_codec_property_read(struct atl_codec_reader *reader, const struct atl_message *table,
                                          const char *text)
{
    ProtobufCMessage *message = atl_codec_new(table, reader->arena);
    char *part = atl_arena_strdup(reader->arena, text);
    ATL_BUF_AT_EXIT struct atl_buf keys = {0};
    for (size_t parts = 0; part != NULL; parts++) {
        if (parts == ATL_CODEC_PARTS_MAX) {
            atl_codec_fault(&reader->faults, "", ATL_CODED("parts-max", "there are more than %d parts"),
                            ATL_CODEC_PARTS_MAX);
            break;
        }
        char *comma = strchr(part, ',');
        if (comma != NULL)
            *comma = '\0';
        part = trim_blanks(reader, part);
        const char *key = part[0] != '\0' ? parse_part(reader, table, message, part) : NULL;
        if (key != NULL && table->key_order != 0) {
            atl_buf_text(&keys, key);
            atl_buf_char(&keys, ',');
        }
        part = comma == NULL ? NULL : comma + 1;
    }
    atl_codec_check_required(reader, table, message);
    if (keys.length > 1 && reader->faults.count == 0)
        atl_codec_key_order_set(table, message, keys.data, reader->arena);
    return message;
}

enum atl_code atl_property_decode(const struct atl_message *table, const char *text, const char *field,
                                  struct atl_arena *arena, ProtobufCMessage **ret_message,
                                  struct atl_errors *errors)
{
    struct atl_codec_reader reader = {
        .arena = arena, .faults = {.errors = errors, .outer = field}, .in_property = true};
    ProtobufCMessage *message = atl_codec_property_read(&reader, table, text);
    if (reader.faults.count > 0)
        return ATL_E_INVALID;
    *ret_message = message;
    return ATL_OK;
}
