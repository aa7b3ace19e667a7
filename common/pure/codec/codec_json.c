/* JSON read with json-c: parameters, and answers back into messages. */
#include <json-c/json.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/base/nul_list.h"
#include "pure/base/number.h"
#include "pure/codec/codec_fields.h"
#include "pure/formats/json_read.h"
#include "pure/formats/json_strict.h"
#include "pure/formats/utf8.h"

static void release_json(json_object **object)
{
    (void)json_object_put(*object);
}

#define JSON_AT_EXIT ATL_CLEANUP(release_json)

/* --- a token scan, for the checks and the duplicate keys that json-c lacks --- */

struct token_walk {
    const char *at;
    const char *end;
    const char *key; /* the last string, with its quotes */
    size_t key_length;
    int depth;
    const char *wrong; /* an error that json-c would accept */
};

/* True if the string at the current position is the value of a list that NUL separates. */
static bool is_at_nul_list(const struct token_walk *walk)
{
    char name[ATL_FIELD_MAX];
    if (walk->key_length < 2 || walk->key_length > sizeof name)
        return false;
    const char *gap = walk->key + walk->key_length;
    size_t gap_length = (size_t)(walk->at - gap);
    memcpy(name, walk->key + 1, walk->key_length - 2);
    name[walk->key_length - 2] = '\0';
    return atl_is_nul_list(name) && memchr(gap, ':', gap_length) != NULL &&
           memchr(gap, ',', gap_length) == NULL;
}

/* Returns the text of a JSON string. Only a list that NUL separates can hold a NUL. */
static const char *string_text(json_object *string, struct atl_arena *arena)
{
    const char *text = json_object_get_string(string);
    size_t length = (size_t)json_object_get_string_len(string);
    return strlen(text) == length ? text : atl_nul_list_to_text(text, length, arena);
}

static void walk_string(struct token_walk *walk)
{
    bool allows_nul = is_at_nul_list(walk);
    const char *start = walk->at++;
    while (walk->at < walk->end && *walk->at != '"') {
        size_t remaining = (size_t)(walk->end - walk->at);
        if (!allows_nul && remaining >= 6 && memcmp(walk->at, "\\u0000", 6) == 0)
            walk->wrong = "a string contains a NUL";
        walk->at += *walk->at == '\\' && remaining >= 2 ? 2 : 1;
    }
    walk->at += walk->at < walk->end;
    walk->key = start;
    walk->key_length = (size_t)(walk->at - start);
}

/* Advances past the next key of the outermost object. */
static bool next_key(struct token_walk *walk)
{
    while (walk->at < walk->end) {
        char c = *walk->at;
        if (c == '"') {
            walk_string(walk);
            continue;
        }
        walk->at++;
        if (c == '{' || c == '[')
            walk->depth++;
        else if (c == '}' || c == ']')
            walk->depth--;
        else if (c == ':' && walk->depth == 1)
            return true;
        else if (strchr(":, \t\r\n0123456789+-.eEtrufalsn", c) == NULL)
            walk->wrong = "unexpected character"; /* single quotes, comments, NaN */
    }
    return false;
}

/* Parses a complete JSON text. Returns NULL on success, or the error. */
static const char *parse_json(const char *text, size_t length, json_object **ret_object)
{
    if (length > ATL_CODEC_ANSWER_MAX)
        return "the JSON text is too long";
    if (memchr(text, '\0', length) != NULL)
        return "the JSON text contains a NUL";
    if (!atl_utf8_valid(text, length))
        return "the JSON text is not valid UTF-8";
    struct token_walk walk = {.at = text, .end = text + length};
    while (next_key(&walk)) { /* scan the whole text */
    }
    if (walk.wrong != NULL)
        return walk.wrong;
    struct json_tokener *tokener = json_tokener_new_ex(ATL_CODEC_DEPTH_MAX);
    atl_assert(tokener != NULL);
    const struct atl_json_parsed parsed = atl_json_parse_strict(tokener, 0, text, length);
    json_object *object = parsed.object;
    enum json_tokener_error error = parsed.error;
    if (error == json_tokener_continue) { /* a bare number ends only where the text does */
        object = json_tokener_parse_ex(tokener, "\0", 1);
        error = json_tokener_get_error(tokener);
    }
    json_tokener_free(tokener);
    if (error != json_tokener_success) {
        (void)json_object_put(object);
        return json_tokener_error_desc(error);
    }
    *ret_object = object;
    return NULL;
}

/* --- parameters --- */

struct collector {
    struct atl_arena *arena;
    struct atl_param *params;
    size_t count;
    size_t capacity;
    struct atl_error *err;
};

/* json-c clamps a number that is out of range. */
static bool is_saturated(const json_object *value)
{
    return json_object_get_uint64(value) == UINT64_MAX || json_object_get_int64(value) == INT64_MIN;
}

static enum atl_code collect_value(struct collector *to, const char *name, json_object *value)
{
    const char *text = NULL;
    if (to->count == ATL_CODEC_PARAMS_MAX)
        return atl_fail(to->err, ATL_E_LIMIT, NULL,
                        ATL_CODED("parameters-max", "there are more than %d parameters"),
                        ATL_CODEC_PARAMS_MAX);
    if (value != NULL) {
        bool is_string = json_object_is_type(value, json_type_string);
        if (json_object_is_type(value, json_type_int) && is_saturated(value))
            return atl_fail(to->err, ATL_E_INVALID, name,
                            ATL_CODED("number-too-large", "the number is too large"));
        text = is_string ? string_text(value, to->arena) : json_object_to_json_string(value);
        if (strlen(text) > ATL_CODEC_VALUE_MAX)
            return atl_fail(to->err, ATL_E_LIMIT, name,
                            ATL_CODED("value-bytes", "value is longer than %d bytes"), ATL_CODEC_VALUE_MAX);
        text = atl_arena_strdup(to->arena, text);
    }
    ATL_APPEND(to->arena, to->params, to->count, &to->capacity,
               (struct atl_param){.name = atl_arena_strdup(to->arena, name), .value = text});
    return ATL_OK;
}

static bool is_scalar(const json_object *value)
{
    return !json_object_is_type(value, json_type_object) && !json_object_is_type(value, json_type_array);
}

static enum atl_code collect_member(struct collector *to, const char *name, json_object *value)
{
    if (json_object_is_type(value, json_type_object))
        return atl_fail(to->err, ATL_E_INVALID, name,
                        "value is a JSON object, expected a text, number or list");
    if (!json_object_is_type(value, json_type_array))
        return collect_value(to, name, value);
    size_t count = json_object_array_length(value);
    if (count == 0) {
        ATL_TRY(collect_value(to, name, NULL));
        to->params[to->count - 1].value = atl_codec_empty_array;
        return ATL_OK;
    }
    for (size_t i = 0; i < count; i++) {
        json_object *item = json_object_array_get_idx(value, i);
        if (item == NULL || !is_scalar(item))
            return atl_fail(to->err, ATL_E_INVALID, name, "the list may contain only texts and numbers");
        ATL_TRY(collect_value(to, name, item));
    }
    return ATL_OK;
}

/*
 * json-c keeps only the last of two members with the same name. Report both, so that decoding rejects them.
 */
static enum atl_code collect_duplicates(struct collector *to, const char *text, size_t length,
                                        json_object *object)
{
    struct token_walk walk = {.at = text, .end = text + length};
    while (next_key(&walk)) {
        JSON_AT_EXIT json_object *key = NULL;
        json_object *value = NULL;
        if (parse_json(walk.key, walk.key_length, &key) != NULL || key == NULL)
            return atl_fail(to->err, ATL_E_INVALID, NULL, "the JSON text has an invalid key");
        const char *name = json_object_get_string(key);
        if (!json_object_object_get_ex(object, name, &value))
            return atl_fail(to->err, ATL_E_INVALID, NULL, "the JSON text has an invalid key");
        ATL_TRY(collect_member(to, name, value));
    }
    return ATL_OK;
}

enum atl_code atl_json_params(const char *text, size_t length, struct atl_arena *arena,
                              struct atl_param **ret_params, size_t *ret_count, struct atl_error *err)
{
    JSON_AT_EXIT json_object *object = NULL;
    struct collector to = {.arena = arena, .err = err};
    enum atl_code code = ATL_OK;
    const char *wrong = parse_json(text, length, &object);
    if (wrong != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot read the JSON body: %s", wrong);
    if (!json_object_is_type(object, json_type_object))
        return atl_fail(err, ATL_E_INVALID, NULL, "the JSON body is not an object");
    struct token_walk walk = {.at = text, .end = text + length};
    size_t keys = 0;
    while (next_key(&walk))
        keys++;
    if (keys == (size_t)json_object_object_length(object)) {
        json_object_object_foreach(object, name, value)
        {
            if (code == ATL_OK)
                code = collect_member(&to, name, value);
        }
    } else {
        code = collect_duplicates(&to, text, length, object);
    }
    if (code != ATL_OK)
        return code;
    *ret_params = to.params;
    *ret_count = to.count;
    return ATL_OK;
}

/* --- answers --- */

static ProtobufCMessage *read_message(struct atl_codec_reader *reader, const struct atl_message *table,
                                      json_object *json, const char *name);

static const char *text_of(const struct atl_field *field, json_object *json, struct atl_arena *arena)
{
    if ((field->flags & ATL_F_RAW_JSON) == 0 && json_object_is_type(json, json_type_string))
        return string_text(json, arena);
    return json_object_to_json_string_ext(json, JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE);
}

/* Perl writes false as "", true as any number, and a whole number with a fraction or an exponent. */
static const char *adapt_remote_text(const struct atl_field *field, const char *text, struct atl_arena *arena)
{
    double number = 0;
    if (field->kind == ATL_KIND_BOOL && (text[0] == '\0' || atl_double_from_text(text, &number)))
        return number != 0 ? "1" : "0";
    if (field->kind != ATL_KIND_INT && field->kind != ATL_KIND_UINT)
        return text;
    if (strcmp(text, "true") == 0 || strcmp(text, "false") == 0)
        return text[0] == 't' ? "1" : "0";
    if (strpbrk(text, ".eE") != NULL && atl_double_from_text(text, &number) && number > -9e18 &&
        number < 9e18)
        return atl_arena_format(arena, "%" PRId64, (int64_t)number);
    return text;
}

static void read_value(struct atl_codec_reader *reader, ProtobufCMessage *message,
                       const struct atl_field *field, json_object *json, const char *name)
{
    if (field->kind == ATL_KIND_MESSAGE) {
        ProtobufCMessage *value = read_message(reader, field->sub, json, name);
        if (value != NULL)
            *(ProtobufCMessage **)atl_codec_add(message, field, reader->arena) = value;
        return;
    }
    if ((field->flags & ATL_F_RAW_JSON) == 0 && (json == NULL || !is_scalar(json))) {
        atl_codec_fault(&reader->faults, name,
                        "expected a plain value in the answer, not an object, a list or null");
        return;
    }
    struct atl_codec_target target = {.field = field, .holder = message};
    const char *text = text_of(field, json, reader->arena);
    atl_codec_parse_field(reader, &target, name,
                          reader->is_remote ? adapt_remote_text(field, text, reader->arena) : text);
}

static void read_list(struct atl_codec_reader *reader, ProtobufCMessage *message,
                      const struct atl_field *field, json_object *json, const char *name)
{
    if (!json_object_is_type(json, json_type_array)) {
        if (field->separator != '\0' && json != NULL && is_scalar(json))
            read_value(reader, message, field, json, name);
        else
            atl_codec_fault(&reader->faults, name, "expected a list in the answer");
        return;
    }
    size_t count = json_object_array_length(json);
    for (size_t i = 0; i < count; i++)
        read_value(reader, message, field, json_object_array_get_idx(json, i), name);
}

static void read_slot(struct atl_codec_reader *reader, const struct atl_codec_target *target,
                      json_object *json, const char *name)
{
    if (atl_codec_slot_find(target->holder, target->field, target->slot) != NULL)
        return; /* its canonical name or an alias came before */
    ProtobufCMessage *slot = atl_codec_new(target->field->sub, reader->arena);
    const struct atl_field *index = atl_codec_slot_index_field(target->field);
    void *number = atl_codec_add(slot, index, reader->arena);
    if (atl_codec_value_is_small(atl_codec_fd(slot, index)))
        *(uint32_t *)number = target->slot;
    else
        *(uint64_t *)number = target->slot;
    read_value(reader, slot, atl_codec_slot_value_field(target->field), json, name);
    atl_codec_slot_insert(target->holder, target->field, slot, reader->arena);
}

static void read_target(struct atl_codec_reader *reader, const struct atl_codec_target *target,
                        json_object *json, const char *name)
{
    const struct atl_field *field = target->field;
    if (json == NULL && (field->flags & ATL_F_RAW_JSON) == 0)
        return;
    if ((field->flags & ATL_F_NUMBERED) != 0)
        read_slot(reader, target, json, name);
    else if (atl_codec_is_list(field))
        read_list(reader, target->holder, field, json, name);
    else if (atl_codec_count(target->holder, field) == 0 ||
             atl_codec_fd(target->holder, field)->label == PROTOBUF_C_LABEL_REQUIRED)
        read_value(reader, target->holder, field, json, name);
}

static void read_entry(struct atl_codec_reader *reader, const struct atl_message *table,
                       ProtobufCMessage *message, const char *name, json_object *json)
{
    const struct atl_field *entries = &table->fields[0];
    ProtobufCMessage *entry = atl_codec_new(entries->sub, reader->arena);
    struct atl_codec_target key;
    struct atl_codec_target value;
    if (!atl_codec_find(entries->sub, entry, "key", &key) ||
        !atl_codec_find(entries->sub, entry, "value", &value))
        return;
    atl_codec_parse_field(reader, &key, name, name);
    read_target(reader, &value, json, name);
    *(ProtobufCMessage **)atl_codec_add(message, entries, reader->arena) = entry;
}

/* Returns the inlined map that receives the members without a matching field, or NULL. */
static const struct atl_field *inlined_map(const struct atl_message *table)
{
    for (uint32_t i = 0; i < table->count; i++)
        if ((table->fields[i].flags & ATL_F_INLINE) != 0 && table->fields[i].sub->style == ATL_STYLE_MAP)
            return &table->fields[i];
    return NULL;
}

/* A number may have a raw field with the same name, for a text such as "N/A". */
static bool find_member(const struct atl_message *table, ProtobufCMessage *message, const char *name,
                        const json_object *value, struct atl_codec_target *ret_target)
{
    if (!atl_codec_find(table, message, name, ret_target))
        return false;
    if (ret_target->field->kind > ATL_KIND_DOUBLE || !json_object_is_type(value, json_type_string))
        return true;
    for (const struct atl_field *field = table->fields; field < table->fields + table->count; field++)
        if ((field->flags & ATL_F_RAW_JSON) != 0 && strcmp(field->name, name) == 0)
            *ret_target = (struct atl_codec_target){.field = field, .holder = message};
    return true;
}

/* Returns false if the message has no place for the member. */
static bool read_member(struct atl_codec_reader *reader, const struct atl_message *table,
                        ProtobufCMessage *message, const char *name, json_object *value)
{
    struct atl_codec_target target;
    if (table->style == ATL_STYLE_MAP) {
        read_entry(reader, table, message, name, value);
        return true;
    }
    if (find_member(table, message, name, value, &target)) {
        read_target(reader, &target, value, name);
        return true;
    }
    const struct atl_field *map = inlined_map(table);
    if (map != NULL)
        read_entry(reader, map->sub, atl_codec_inlined(message, map), name, value);
    return map != NULL;
}

/* A fault in the member stays in a reader of its own. */
static void read_remote_member(struct atl_arena *arena, const struct atl_message *table,
                               ProtobufCMessage *message, const char *name, json_object *value)
{
    struct atl_codec_reader reader = {.arena = arena, .is_remote = true};
    if (value != NULL && (!read_member(&reader, table, message, name, value) || reader.faults.count > 0))
        atl_codec_keep_unread(message, name, text_of(&(const struct atl_field){0}, value, arena), arena);
}

static void read_members(struct atl_codec_reader *reader, const struct atl_message *table,
                         ProtobufCMessage *message, json_object *json, const char *name)
{
    if (!json_object_is_type(json, json_type_object)) {
        atl_codec_fault(&reader->faults, name, "expected an object in the answer");
        return;
    }
    json_object_object_foreach(json, member, value)
    {
        if (reader->is_remote)
            read_remote_member(reader->arena, table, message, member, value);
        else
            (void)read_member(reader, table, message, member, value);
    }
}

static ProtobufCMessage *read_message(struct atl_codec_reader *reader, const struct atl_message *table,
                                      json_object *json, const char *name)
{
    ProtobufCMessage *message = atl_codec_new(table, reader->arena);
    struct atl_codec_target data = {.holder = message};
    switch (table->style) {
    case ATL_STYLE_NOTHING:
        break;
    case ATL_STYLE_PROPERTY:
        if (!json_object_is_type(json, json_type_string) &&
            !(reader->is_remote && json_object_is_type(json, json_type_int))) {
            atl_codec_fault(&reader->faults, name, "expected a property string in the answer");
            return NULL;
        }
        return atl_codec_property_read(reader, table, json_object_get_string(json));
    case ATL_STYLE_VALUE:
    case ATL_STYLE_LIST:
        data.field = atl_codec_data_field(table);
        read_target(reader, &data, json, name);
        break;
    default:
        read_members(reader, table, message, json, name);
        break;
    }
    return message;
}

enum atl_code atl_json_decode(const struct atl_message *table, const char *text, size_t length,
                              struct atl_arena *arena, ProtobufCMessage **ret_message, struct atl_error *err)
{
    JSON_AT_EXIT json_object *json = NULL;
    const char *wrong = parse_json(text, length, &json);
    if (wrong != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot read the JSON answer: %s", wrong);
    struct atl_errors errors = {0};
    struct atl_codec_reader reader = {.arena = arena, .faults = {.errors = &errors}};
    ProtobufCMessage *message = read_message(&reader, table, json, "data");
    if (reader.faults.count > 0)
        return atl_fail_as(err, ATL_E_INVALID, errors.items[0].field, errors.items[0].text,
                           errors.items[0].coding);
    *ret_message = message;
    return ATL_OK;
}

ProtobufCMessage *atl_codec_read_remote(const struct atl_message *table, json_object *answer,
                                        struct atl_arena *arena, struct atl_error *err)
{
    struct atl_errors errors = {0};
    struct atl_codec_reader reader = {.arena = arena, .faults = {.errors = &errors}, .is_remote = true};
    ProtobufCMessage *message = read_message(&reader, table, atl_json_get(answer, "data"), "data");
    if (reader.faults.count > 0) {
        (void)atl_fail(err, ATL_E_STATE, NULL, "%s", errors.items[0].text);
        return NULL;
    }
    for (uint32_t i = 0; table->style == ATL_STYLE_LIST && i < table->count; i++) {
        const char *name = table->fields[i].name;
        if (&table->fields[i] != atl_codec_data_field(table))
            read_remote_member(arena, table, message, name, atl_json_get(answer, name));
    }
    return message;
}
