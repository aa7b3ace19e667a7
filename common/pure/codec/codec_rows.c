/* Fast paths for long lists. A reader fills the cells of one row, and a writer appends them. */
#include "pure/codec/codec_rows.h"

#include <string.h>

#include "pure/base/nul_list.h"
#include "pure/base/number.h"
#include "pure/codec/codec_fields.h"

constexpr int COLUMNS_MAX = 64;
constexpr int NUMBERS_MAX = 128;
constexpr int KEY_SIZE = 32;
constexpr int ROWS_MIN = 16;
constexpr int VARINT_MAX = 10;
constexpr int ROWS_AHEAD = 4;
constexpr int SAMPLE_BYTES_MAX = 512 * ROWS_MIN;
enum wire { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2 };
enum type { OTHER, FLAG, INT32, UINT32, INT64, UINT64, DOUBLE, TEXT };

struct column {
    char key[KEY_SIZE]; /* ,"name": */
    const struct atl_field *field;
    uint32_t offset;
    uint32_t flag_offset; /* 0: the field is required */
    uint16_t tag;
    uint8_t key_length;
    uint8_t type;
    bool is_quoted;
    bool is_inline;
};

struct layout {
    const struct atl_field *list;
    uint32_t tag;        /* of a row */
    uint32_t inline_tag; /* of the inline message of a row; 0: none */
    uint32_t count;
    uint64_t required; /* one bit for each column */
    uint64_t texts;
    uint8_t by_number[2][NUMBERS_MAX]; /* for the row and for its inline message */
    struct column columns[COLUMNS_MAX];
};

struct row {
    uint64_t given; /* one bit for each column */
    size_t text_bytes;
    uint64_t values[COLUMNS_MAX]; /* as on the wire; the length of a text */
    const char *texts[COLUMNS_MAX];
};

/* --- the layout --- */

static enum type type_of(const struct atl_field *field, const ProtobufCFieldDescriptor *fd)
{
    static const uint8_t types[PROTOBUF_C_TYPE_MESSAGE + 1] = {
        [PROTOBUF_C_TYPE_BOOL] = FLAG,   [PROTOBUF_C_TYPE_INT32] = INT32,   [PROTOBUF_C_TYPE_UINT32] = UINT32,
        [PROTOBUF_C_TYPE_INT64] = INT64, [PROTOBUF_C_TYPE_UINT64] = UINT64, [PROTOBUF_C_TYPE_DOUBLE] = DOUBLE,
        [PROTOBUF_C_TYPE_STRING] = TEXT};
    const uint32_t special = ATL_F_REPEATED | ATL_F_SECRET | ATL_F_ONLY_IN | ATL_F_RAW_JSON | ATL_F_JSON_BOOL;
    if ((field->flags & special) != 0 || fd->default_value != NULL || fd->flags != 0 ||
        fd->id >= NUMBERS_MAX || strlen(field->name) + 4 > KEY_SIZE || atl_is_nul_list(field->name))
        return OTHER;
    return types[fd->type];
}

static void add_column(struct layout *layout, const struct atl_field *field,
                       const ProtobufCFieldDescriptor *fd, bool is_inline)
{
    static const uint8_t wires[TEXT + 1] = {[DOUBLE] = WIRE_FIXED64, [TEXT] = WIRE_BYTES};
    struct column *column = &layout->columns[layout->count];
    *column = (struct column){.key = ",\"", .type = (uint8_t)type_of(field, fd)};
    column->field = field; /* clang's path analysis loses it in the initializer */
    layout->texts |= (uint64_t)(column->type == TEXT) << layout->count;
    layout->required |= (uint64_t)(fd->label == PROTOBUF_C_LABEL_REQUIRED) << layout->count++;
    if (column->type == OTHER)
        return;
    size_t length = strlen(field->name);
    memcpy(column->key + 2, field->name, length);
    column->key[length + 2] = '"';
    column->key[length + 3] = ':';
    column->key_length = (uint8_t)(length + 4);
    column->offset = fd->offset;
    column->flag_offset = fd->quantifier_offset;
    column->tag = (uint16_t)(fd->id << 3 | wires[column->type]);
    column->is_quoted = column->type == TEXT || (field->flags & ATL_F_AS_STRING) != 0;
    column->is_inline = is_inline;
    layout->by_number[is_inline][fd->id] = (uint8_t)(layout->count - 1);
}

static bool begins_with_rows(const struct atl_message *table)
{
    return table->style == ATL_STYLE_LIST && table->fields[0].kind == ATL_KIND_MESSAGE &&
           atl_codec_is_list(&table->fields[0]) && (table->fields[0].flags & ATL_F_NULL_IF_EMPTY) == 0;
}

static bool is_bare_list(const struct atl_message *table)
{
    return begins_with_rows(table) && table->descriptor->n_fields == 1;
}

/* Adds the first `count` fields. */
static bool add_columns(struct layout *layout, const struct atl_message *row, uint32_t count, bool is_inline)
{
    if (row->style != ATL_STYLE_OBJECT || row->settings != NULL || layout->count + count > COLUMNS_MAX ||
        row->count != row->descriptor->n_fields)
        return false;
    for (const struct atl_field *field = row->fields; field < row->fields + count; field++) {
        if (atl_codec_is_list(field) && (field->needs != NULL || (field->flags & ATL_F_REQUIRED) != 0))
            return false; /* JSON shows it even when it is empty */
        add_column(layout, field, &row->descriptor->fields[field->index], is_inline);
    }
    return true;
}

static uint32_t tag_of(const struct atl_message *table, const struct atl_field *field)
{
    return table->descriptor->fields[field->index].id << 3 | WIRE_BYTES;
}

static bool ends_with_inline(const struct atl_message *row)
{
    if (row->count == 0)
        return false;
    const struct atl_field *last = &row->fields[row->count - 1];
    const ProtobufCFieldDescriptor *fd = &row->descriptor->fields[last->index];
    return last->flags == ATL_F_INLINE && fd->label == PROTOBUF_C_LABEL_OPTIONAL && fd->flags == 0;
}

/* Only the reader of packed rows enters an inline message. */
static bool build_layout(const struct atl_message *table, bool is_packed, struct layout *layout)
{
    const struct atl_message *row = table->fields[0].sub;
    *layout = (struct layout){.list = &table->fields[0], .tag = tag_of(table, &table->fields[0])};
    if (!is_packed || !ends_with_inline(row))
        return add_columns(layout, row, row->count, false);
    const struct atl_field *last = &row->fields[row->count - 1];
    layout->inline_tag = tag_of(row, last);
    return add_columns(layout, row, row->count - 1, false) &&
           add_columns(layout, last->sub, last->sub->count, true);
}

/* --- readers --- */

static inline uint64_t narrow_value(enum type type, uint64_t value)
{
    if (type == FLAG)
        return value != 0;
    if (type == INT32)
        return (uint64_t)(int64_t)(int32_t)value;
    return type == UINT32 ? (uint32_t)value : value;
}

static inline uint64_t load_number(enum type type, const void *member)
{
    uint64_t value = 0;
    if (type < INT64)
        return narrow_value(type, *(const uint32_t *)member);
    memcpy(&value, member, sizeof value);
    return value;
}

static bool read_message(const struct layout *layout, const ProtobufCMessage *message, struct row *row)
{
    uint64_t given = 0;
    size_t text_bytes = 0;
    for (uint32_t i = 0; i < layout->count; i++) {
        const struct column *column = &layout->columns[i];
        const void *member = atl_codec_at(message, column->offset);
        if (column->type == TEXT) {
            row->texts[i] = *(const char *const *)member;
            if (row->texts[i] == NULL)
                continue;
            row->values[i] = strlen(row->texts[i]);
            text_bytes += row->values[i];
        } else if (column->type == OTHER) {
            if (atl_codec_count(message, column->field) > 0)
                return false;
            continue;
        } else if (column->flag_offset == 0 ||
                   *(const protobuf_c_boolean *)atl_codec_at(message, column->flag_offset)) {
            row->values[i] = load_number(column->type, member);
        } else {
            continue;
        }
        given |= (uint64_t)1 << i;
    }
    row->given = given;
    row->text_bytes = text_bytes;
    return message->n_unknown_fields == 0 && (given & layout->required) == layout->required;
}

struct input {
    const uint8_t *at;
    const uint8_t *end;
};

/* Accepts only the shortest spelling of a number. */
static inline bool read_varint(struct input *input, uint64_t *ret_value)
{
    uint64_t value = 0;
    for (unsigned int shift = 0; shift < 64 && input->at < input->end; shift += 7) {
        uint8_t byte = *input->at++;
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *ret_value = value;
            return shift == 0 || (byte != 0 && (shift < 63 || byte == 1));
        }
    }
    return false;
}

static inline bool read_cell(struct input *input, enum type type, uint64_t *value, const char **text)
{
    if (type == DOUBLE) {
        if (input->end - input->at < 8)
            return false;
        memcpy(value, input->at, 8);
        input->at += 8;
        return true;
    }
    if (!read_varint(input, value))
        return false;
    if (type != TEXT) {
        *value = narrow_value(type, *value);
        return type != OTHER;
    }
    if (*value > (size_t)(input->end - input->at))
        return false;
    *text = (const char *)input->at;
    input->at += *value;
    return true;
}

/* Consumes the tag only if a row follows. */
static bool read_row_tag(const struct layout *layout, struct input *list)
{
    struct input ahead = *list;
    uint64_t tag = 0;
    if (!read_varint(&ahead, &tag) || tag != layout->tag)
        return false;
    *list = ahead;
    return true;
}

static bool read_packed(const struct layout *layout, struct input *list, struct row *row)
{
    uint64_t tag = 0;
    uint64_t size = 0;
    uint64_t given = 0;
    const char *start = NULL;
    bool is_inline = false;
    if (!read_cell(list, TEXT, &size, &start))
        return false;
    for (struct input input = {(const uint8_t *)start, list->at}; input.at < input.end;) {
        if (!read_varint(&input, &tag) || tag >> 3 >= NUMBERS_MAX)
            return false;
        if (tag == layout->inline_tag && !is_inline) { /* it must fill the rest of the row */
            uint64_t rest = 0;
            if (tag == 0 || !read_varint(&input, &rest) || rest != (size_t)(input.end - input.at))
                return false;
            is_inline = true;
            continue;
        }
        unsigned int i = layout->by_number[is_inline][tag >> 3];
        if (layout->columns[i].tag != tag || layout->columns[i].is_inline != is_inline ||
            !read_cell(&input, layout->columns[i].type, &row->values[i], &row->texts[i]))
            return false;
        given |= (uint64_t)1 << i;
    }
    row->given = given;
    row->text_bytes = size;
    return (given & layout->required) == layout->required;
}

/* --- writers --- */

static inline char *put_varint(char *to, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        *to++ = (char)(value | 0x80);
    *to++ = (char)value;
    return to;
}

static void write_packed(const struct layout *layout, const struct row *row, struct atl_buf *out)
{
    char *head = put_varint(
        atl_buf_reserve(out, row->text_bytes + (size_t)(layout->count + 2) * 2 * VARINT_MAX), layout->tag);
    char *start = head + VARINT_MAX; /* the length comes first, but is known last */
    char *to = start;
    for (uint64_t rest = row->given; rest != 0; rest &= rest - 1) {
        int i = __builtin_ctzll(rest);
        const enum type type = layout->columns[i].type;
        const uint64_t value = row->values[i];
        to = put_varint(to, layout->columns[i].tag);
        to = type == DOUBLE ? (char *)memcpy(to, &value, 8) + 8 : put_varint(to, value);
        if (type == TEXT)
            to = (char *)memcpy(to, row->texts[i], value) + value;
    }
    size_t size = (size_t)(to - start);
    head = memmove(put_varint(head, size), start, size);
    head[size] = '\0';
    out->length = (size_t)(head - out->data) + size;
}

static char *put_escaped(char *to, const char *text, size_t length)
{
    ATL_BUF_AT_EXIT struct atl_buf quoted = {0};
    atl_json_string(&quoted, text, strnlen(text, length));
    return (char *)memcpy(to, quoted.data + 1, quoted.length - 2) + quoted.length - 2;
}

static inline char *put_text(char *to, const char *text, size_t length)
{
    for (size_t i = 0; i < length; i++) {
        unsigned char c = (unsigned char)text[i];
        if (c < ' ' || c > '~' || c == '"' || c == '\\')
            return put_escaped(to, text, length);
        to[i] = (char)c;
    }
    return to + length;
}

static inline char *put_number(char *to, enum type type, uint64_t value)
{
    if (type == DOUBLE && value != 0) {
        double fraction = 0;
        memcpy(&fraction, &value, sizeof fraction);
        return to + atl_double_to_text(fraction, to);
    }
    if (value < 10) {
        *to = (char)('0' + value);
        return to + 1;
    }
    if (type != UINT64 && (int64_t)value < 0) {
        *to++ = '-';
        value = -value;
    }
    return to + atl_uint_to_text(value, to);
}

/* Each row and each member begins with a comma. The first one becomes the bracket. */
static void write_json(const struct layout *layout, const struct row *row, struct atl_buf *out)
{
    char *start = atl_buf_reserve(out, 6 * row->text_bytes +
                                           (size_t)(layout->count + 1) * (KEY_SIZE + ATL_NUMBER_MAX + 4));
    char *to = start + 1 + (row->given == 0);
    for (uint64_t rest = row->given; rest != 0; rest &= rest - 1) {
        int i = __builtin_ctzll(rest);
        const struct column *column = &layout->columns[i];
        const bool is_quoted = column->is_quoted;
        to = (char *)memcpy(to, column->key, KEY_SIZE) + column->key_length;
        *to = '"';
        to += is_quoted;
        to = column->type == TEXT ? put_text(to, row->texts[i], row->values[i])
                                  : put_number(to, column->type, row->values[i]);
        *to = '"';
        to += is_quoted;
    }
    start[0] = ',';
    start[1] = '{';
    *to++ = '}';
    out->length += (size_t)(to - start);
}

/* --- lists --- */

static bool undo_output(struct atl_buf *out, size_t length)
{
    out->length = length;
    if (out->data != NULL)
        out->data[length] = '\0';
    return false;
}

static bool close_array(struct atl_buf *out, size_t start)
{
    out->data[start] = '[';
    atl_buf_char(out, ']');
    return true;
}

/* Rows and their texts lie all over the heap. */
static void prefetch_rows(const struct layout *layout, const ProtobufCMessage *near,
                          const ProtobufCMessage *far, uint64_t given)
{
    for (unsigned int offset = 0; offset < near->descriptor->sizeof_message; offset += 64)
        __builtin_prefetch(atl_codec_at(far, offset));
    for (uint64_t rest = given & layout->texts; rest != 0; rest &= rest - 1)
        __builtin_prefetch(
            *(const char *const *)atl_codec_at(near, layout->columns[__builtin_ctzll(rest)].offset));
}

static bool write_list(const struct atl_message *table, const ProtobufCMessage *list,
                       void (*write_row)(const struct layout *, const struct row *, struct atl_buf *),
                       struct atl_buf *out)
{
    struct layout layout;
    struct row row;
    const size_t start = out->length;
    const size_t count = is_bare_list(table) ? atl_codec_count(list, &table->fields[0]) : 0;
    if (count < ROWS_MIN || list->n_unknown_fields > 0 || !build_layout(table, false, &layout))
        return false;
    const ProtobufCMessage *const *rows = atl_codec_item(list, layout.list, 0);
    for (size_t i = 0; i < count; i++) {
        if (!read_message(&layout, rows[i], &row))
            return undo_output(out, start);
        if (i + ROWS_AHEAD < count)
            prefetch_rows(&layout, rows[i + ROWS_AHEAD / 2], rows[i + ROWS_AHEAD], row.given);
        if (i == ROWS_MIN) /* a buffer that grows step by step is copied again and again */
            (void)atl_buf_reserve(
                out, (out->length - start < SAMPLE_BYTES_MAX ? out->length - start : SAMPLE_BYTES_MAX) /
                         ROWS_MIN * (count + count / 4));
        write_row(&layout, &row, out);
    }
    return true;
}

bool atl_rows_pack(const struct atl_message *table, const ProtobufCMessage *list, struct atl_buf *out)
{
    return write_list(table, list, write_packed, out);
}

bool atl_rows_to_json(const struct atl_message *table, const ProtobufCMessage *list, struct atl_buf *out)
{
    const size_t start = out->length;
    return write_list(table, list, write_json, out) && close_array(out, start);
}

/* The general code reads the fields after the last row, such as a total. */
static bool write_siblings(const struct atl_message *table, struct input rest, struct atl_buf *out)
{
    if (is_bare_list(table))
        return rest.at == rest.end;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf no_rows = {0};
    const ProtobufCMessage *list = atl_unpack(table, rest.at, (size_t)(rest.end - rest.at), &arena);
    if (list == NULL || atl_codec_count(list, &table->fields[0]) > 0)
        return false;
    atl_json_encode(table, list, &no_rows, out);
    return true;
}

bool atl_rows_packed_to_json(const struct atl_message *table, const uint8_t *bytes, size_t size,
                             struct atl_buf *out)
{
    struct layout layout;
    struct row row;
    const size_t start = out->length;
    if (size == 0 || !begins_with_rows(table) || !build_layout(table, true, &layout))
        return false;
    (void)atl_buf_reserve(out, 3 * size); /* usually enough for all rows */
    struct input input = {bytes, bytes + size};
    while (read_row_tag(&layout, &input)) {
        if (!read_packed(&layout, &input, &row))
            return undo_output(out, start);
        write_json(&layout, &row, out);
    }
    if (out->length > start && close_array(out, start) && write_siblings(table, input, out))
        return true;
    return undo_output(out, start);
}
