/* Validates messages against the limits of the contract. */
#include <stdio.h>
#include <string.h>

#include "pure/base/number.h"
#include "pure/codec/codec_fields.h"
#include "pure/formats/format.h"
#include "pure/formats/pattern.h"
#include "pure/formats/pattern_words.h"
#include "pure/formats/utf8.h"

struct checker {
    struct atl_codec_faults *faults;
    const struct atl_message *root;
    const ProtobufCMessage *message;
    size_t *not_implemented;
    bool in_property;
};

static void check_message(const struct checker *checker, const struct atl_message *table,
                          const ProtobufCMessage *message);

static void check_range(const struct checker *checker, const struct atl_field *field, const char *name,
                        double value)
{
    bool has_min = (field->flags & ATL_F_HAS_MIN) != 0;
    bool has_max = (field->flags & ATL_F_HAS_MAX) != 0;
    if ((!has_min || value >= field->min) && (!has_max || value <= field->max))
        return;
    char min[ATL_NUMBER_MAX];
    char max[ATL_NUMBER_MAX];
    char got[ATL_NUMBER_MAX];
    (void)atl_double_to_text(field->min, min);
    (void)atl_double_to_text(field->max, max);
    (void)atl_double_to_text(value, got);
    if ((field->flags & ATL_F_SECRET) != 0)
        (void)snprintf(got, sizeof got, "a secret value");
    if (has_min && has_max)
        atl_codec_fault(checker->faults, name, ATL_CODED("range", "must be between %s and %s, got %s"), min,
                        max, got);
    else if (has_min)
        atl_codec_fault(checker->faults, name,
                        ATL_CODED("minimum", "value must have a minimum value of %s, got %s"), min, got);
    else
        atl_codec_fault(checker->faults, name,
                        ATL_CODED("maximum", "value must have a maximum value of %s, got %s"), max, got);
}

static void report_letters(const struct checker *checker, const struct atl_pattern_letters *letters,
                           const char *name, size_t length, const char *got)
{
    if (length < letters->min_length)
        atl_codec_fault(checker->faults, name,
                        ATL_CODED("too-short", "value must be at least %u characters long, got %zu"),
                        (unsigned int)letters->min_length, length);
    else if (length > letters->max_length)
        atl_codec_fault(checker->faults, name,
                        ATL_CODED("too-long", "value may only be %u characters long, got %zu"),
                        (unsigned int)letters->max_length, length);
    else if (letters->count == 1)
        atl_codec_fault(checker->faults, name, ATL_CODED("letters", "may contain only (%s), got %s"),
                        letters->lists[0], got);
    else if (letters->count == 2)
        atl_codec_fault(
            checker->faults, name,
            ATL_CODED("letters-first", "must begin with one of (%s), and then contain only (%s), got %s"),
            letters->lists[0], letters->lists[1], got);
    else
        atl_codec_fault(
            checker->faults, name,
            ATL_CODED(
                "letters-ends",
                "must begin with one of (%s), then contain only (%s), and end with one of (%s), got %s"),
            letters->lists[0], letters->lists[1], letters->lists[2], got);
}

/* Few users can read a pattern. If it has no words, the help of the parameter describes the value. */
static void report_mismatch(const struct checker *checker, const struct atl_field *field, const char *name,
                            const char *value)
{
    auto got = atl_codec_quoted(field, value);
    const char *phrase = atl_pattern_phrase(field->pattern);
    struct atl_pattern_letters letters;
    if (phrase != NULL)
        atl_codec_fault(checker->faults, name,
                        ATL_CODED("format", "invalid format - value does not look like %s, got %s"), phrase,
                        got.text);
    else if (atl_pattern_read_letters(field->pattern, &letters))
        report_letters(checker, &letters, name, atl_utf8_length(value, strlen(value)), got.text);
    else if (field->summary != NULL)
        atl_codec_fault(checker->faults, name,
                        ATL_CODED("pattern-summary", "value does not have the required form, got %s. %s"),
                        got.text, field->summary);
    else
        atl_codec_fault(checker->faults, name,
                        ATL_CODED("no-match", "value does not have the required form, got %s"), got.text);
}

static void report_not_in_set(const struct checker *checker, const struct atl_field *field, const char *name,
                              const char *value)
{
    char list[256] = "";
    size_t used = 0;
    for (const char *const *known = field->values; *known != NULL && used < sizeof list - 1; known++) {
        int length = snprintf(list + used, sizeof list - used, "%s%s", used == 0 ? "" : ", ", *known);
        used += length < 0 ? 0 : (size_t)length;
    }
    atl_codec_fault(checker->faults, name,
                    ATL_CODED("enumeration", "value %s does not have a value in the enumeration '%s'"),
                    atl_codec_quoted(field, value).text, list);
}

static void check_length(const struct checker *checker, const struct atl_field *field, const char *name,
                         const char *value, size_t bytes)
{
    if (field->min_length == 0 && (field->max_length == 0 || bytes <= field->max_length))
        return;
    size_t length = atl_utf8_length(value, bytes);
    if (length < field->min_length)
        atl_codec_fault(checker->faults, name,
                        ATL_CODED("too-short", "value must be at least %u characters long, got %zu"),
                        field->min_length, length);
    else if (field->max_length != 0 && length > field->max_length)
        atl_codec_fault(checker->faults, name,
                        ATL_CODED("too-long", "value may only be %u characters long, got %zu"),
                        field->max_length, length);
}

static bool contains_separator(const char *value)
{
    for (; *value != '\0'; value++)
        if (atl_codec_is_separator(*value))
            return true;
    return false;
}

static void check_text(const struct checker *checker, const struct atl_field *field, const char *name,
                       const char *value)
{
    size_t length = strlen(value);
    const char *expected = NULL;
    if (length > ATL_CODEC_VALUE_MAX)
        atl_codec_fault(checker->faults, name, ATL_CODED("value-bytes", "value is longer than %d bytes"),
                        ATL_CODEC_VALUE_MAX);
    else if (!atl_utf8_valid(value, length))
        atl_codec_fault(checker->faults, name, ATL_CODED("not-utf8", "value is not valid UTF-8"));
    else if (field->separator != '\0' && (length == 0 || contains_separator(value)))
        atl_codec_fault(
            checker->faults, name,
            ATL_CODED("list-item", "an item of this list must not be empty or contain ',', ';' or a blank"));
    else if (checker->in_property && memchr(value, ',', length) != NULL)
        atl_codec_fault(checker->faults, name,
                        ATL_CODED("comma", "a value in a property string must not contain ','"));
    else if (field->values != NULL && !atl_codec_in_set(field, value))
        report_not_in_set(checker, field, name, value);
    else if (field->format != NULL && !atl_format_matches(field->format, value, length, &expected))
        atl_codec_fault(checker->faults, name,
                        ATL_CODED("format", "invalid format - value does not look like %s, got %s"), expected,
                        atl_codec_quoted(field, value).text);
    else if (field->pattern != NULL && !atl_pattern_matches(field->pattern, value, length))
        report_mismatch(checker, field, name, value);
    else
        check_length(checker, field, name, value, length);
}

static void check_scalar(const struct checker *checker, const struct atl_field *field,
                         const ProtobufCFieldDescriptor *fd, const char *name, const void *value)
{
    switch (field->kind) {
    case ATL_KIND_INT:
        check_range(checker, field, name, (double)atl_codec_as_int(fd, value));
        break;
    case ATL_KIND_UINT:
        check_range(checker, field, name, (double)atl_codec_as_uint(fd, value));
        break;
    case ATL_KIND_DOUBLE:
        check_range(checker, field, name, atl_codec_as_double(fd, value));
        break;
    case ATL_KIND_STRING:
        check_text(checker, field, name, *(char *const *)value);
        break;
    default:
        break;
    }
}

/* A nested message is a separate scope for `requires`. Its faults are reported under the outer name. */
static void check_nested(const struct checker *checker, const struct atl_field *field,
                         const ProtobufCMessage *value, const char *name)
{
    struct atl_codec_faults faults = {
        .errors = checker->faults->errors,
        .outer = checker->faults->outer == NULL ? name : checker->faults->outer,
    };
    struct checker inner = {
        .faults = &faults,
        .root = field->sub,
        .message = value,
        .not_implemented = checker->not_implemented,
        .in_property = checker->in_property || field->sub->style == ATL_STYLE_PROPERTY,
    };
    check_message(&inner, field->sub, value);
    checker->faults->count += faults.count;
}

/* The limits of a list or a numbered field apply to each of its values. */
static void check_value(const struct checker *checker, const struct atl_field *field,
                        const ProtobufCMessage *message, size_t i, const char *name)
{
    if (field->kind == ATL_KIND_MESSAGE)
        check_nested(checker, field, atl_codec_sub(message, field, i), name);
    else
        check_scalar(checker, field, atl_codec_fd(message, field), name, atl_codec_item(message, field, i));
}

static void check_implemented(const struct checker *checker, const struct atl_field *field,
                              const ProtobufCMessage *message, const char *name)
{
    if ((field->flags & ATL_F_NOT_IMPLEMENTED) == 0 || checker->not_implemented == NULL)
        return;
    struct atl_buf text = {0};
    (void)atl_buf_reserve(&text, 0);
    if ((field->flags & ATL_F_NUMBERED) == 0)
        atl_codec_field_to_text(message, field, &text);
    text.data[text.length] = '\0';
    bool truth = false;
    bool same = field->fallback != NULL && strcmp(text.data, field->fallback) == 0;
    if (field->kind == ATL_KIND_BOOL && field->fallback != NULL &&
        atl_bool_from_text(field->fallback, &truth))
        same = text.data[0] == (truth ? '1' : '0');
    atl_buf_done(&text);
    if (same)
        return;
    (*checker->not_implemented)++;
    size_t count = checker->faults->count;
    atl_codec_fault(checker->faults, name,
                    ATL_CODED("not-implemented", "this parameter is known but not implemented"));
    checker->faults->count = count; /* counted separately */
}

static void check_slots(const struct checker *checker, const struct atl_field *field,
                        const ProtobufCMessage *message)
{
    size_t count = atl_codec_count(message, field);
    for (size_t i = 0; i < count; i++) {
        const ProtobufCMessage *slot = atl_codec_sub(message, field, i);
        const struct atl_field *value = atl_codec_slot_value_field(field);
        uint64_t index = atl_codec_slot_index(field, slot);
        char name[ATL_CODEC_NAME_MAX];
        size_t length = strnlen(field->name, sizeof name - ATL_NUMBER_MAX);
        (void)atl_uint_to_text(index, (char *)memcpy(name, field->name, length) + length);
        if (index > field->max_index)
            atl_codec_fault(checker->faults, name,
                            ATL_CODED("index-range", "the number must be between 0 and %u"),
                            field->max_index);
        else if (atl_codec_slot_find(message, field, index) != slot)
            atl_codec_fault(checker->faults, name, ATL_CODED("repeated", "duplicate parameter"));
        else if (atl_codec_count(slot, value) == 0)
            atl_codec_fault(checker->faults, name,
                            ATL_CODED("missing", "property is missing and it is not optional"));
        else {
            check_implemented(checker, field, message, name);
            check_value(checker, value, slot, 0, name);
            if (value->kind != ATL_KIND_MESSAGE) {
                struct atl_field limits = *field; /* the numbered field's limits apply to its values */
                limits.kind = value->kind;
                check_scalar(checker, &limits, atl_codec_fd(slot, value), name,
                             atl_codec_item(slot, value, 0));
            }
        }
    }
}

static void check_needs(const struct checker *checker, const struct atl_field *field)
{
    struct atl_codec_target other;
    if (field->needs == NULL || !atl_codec_find(checker->root, checker->message, field->needs, &other))
        return;
    if (other.holder == NULL || atl_codec_count(other.holder, other.field) == 0)
        atl_codec_fault(checker->faults, field->needs,
                        ATL_CODED("required-by", "missing property - '%s' requires this property"),
                        field->name);
}

static void check_field(const struct checker *checker, const struct atl_field *field,
                        const ProtobufCMessage *message)
{
    size_t count = atl_codec_count(message, field);
    if (count == 0) {
        if ((field->flags & ATL_F_REQUIRED) != 0)
            atl_codec_fault(checker->faults, field->name,
                            ATL_CODED("missing", "property is missing and it is not optional"));
        return;
    }
    check_needs(checker, field);
    if ((field->flags & ATL_F_NUMBERED) != 0) {
        check_slots(checker, field, message);
        return;
    }
    check_implemented(checker, field, message, field->name);
    for (size_t i = 0; i < count; i++)
        check_value(checker, field, message, i, field->name);
}

static void check_message(const struct checker *checker, const struct atl_message *table,
                          const ProtobufCMessage *message)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if ((field->flags & ATL_F_INLINE) == 0 || atl_codec_is_list(field))
            check_field(checker, field, message);
        else if (atl_codec_inlined(message, field) != NULL)
            check_message(checker, field->sub, atl_codec_inlined(message, field));
    }
}

void atl_codec_validate(const struct atl_message *table, const ProtobufCMessage *message,
                        struct atl_codec_faults *faults, size_t *ret_not_implemented)
{
    struct checker checker = {
        .faults = faults,
        .root = table,
        .message = message,
        .not_implemented = ret_not_implemented,
        .in_property = table->style == ATL_STYLE_PROPERTY,
    };
    check_message(&checker, table, message);
}

bool atl_codec_text_is_valid(const struct atl_field *field, const char *text)
{
    struct atl_codec_faults faults = {0};
    const struct checker checker = {.faults = &faults};
    check_text(&checker, field, field->name, text);
    return faults.count == 0;
}

void atl_codec_validate_field(const struct atl_codec_target *target, struct atl_codec_faults *faults)
{
    const struct checker checker = {.faults = faults};
    if ((target->field->flags & ATL_F_NUMBERED) != 0) {
        check_slots(&checker, target->field, target->holder);
        return;
    }
    for (size_t i = 0; i < atl_codec_count(target->holder, target->field); i++)
        check_value(&checker, target->field, target->holder, i, target->field->name);
}

enum atl_code atl_validate(const struct atl_message *table, const ProtobufCMessage *message,
                           struct atl_errors *errors)
{
    struct atl_codec_faults faults = {.errors = errors};
    size_t not_implemented = 0;
    atl_codec_validate(table, message, &faults, &not_implemented);
    if (faults.count > 0)
        return ATL_E_INVALID;
    return not_implemented > 0 ? ATL_E_UNIMPLEMENTED : ATL_OK;
}
