/*
 * Private to the codec: table-driven access to the fields of a message (presence, memory), and conversion of
 * single values from and to text.
 */
#ifndef ATL_PURE_CODEC_FIELDS_H
#define ATL_PURE_CODEC_FIELDS_H

#include "pure/codec/codec.h"

constexpr int ATL_CODEC_PARAMS_MAX = 1024;
constexpr int ATL_CODEC_VALUE_MAX = 512 << 10;
constexpr int ATL_CODEC_TEXT_MAX = 1 << 20; /* a configuration file */
constexpr int ATL_CODEC_ANSWER_MAX = 16 << 20;
constexpr int ATL_CODEC_DEPTH_MAX = 32;
constexpr int ATL_CODEC_NAME_MAX = 128;
constexpr int ATL_CODEC_ITEMS_MAX = 16384; /* per list */
constexpr int ATL_CODEC_PARTS_MAX = 512;   /* per property string */

/* Collects the faults of one decoding or validation. */
struct atl_codec_faults {
    struct atl_errors *errors;
    const char *outer; /* the parameter that a nested value belongs to, or NULL */
    size_t count;
};

/*
 * Reports a fault of a parameter. Inside a nested value, reports the outer parameter with `name` in the text.
 */
ATL_PRINTF(3, 4)
void atl_codec_fault(struct atl_codec_faults *faults, const char *name, const char *format, ...);

/* A value for quoting in an error: at most 64 bytes, and never a secret. */
struct atl_codec_quote {
    char text[80];
};
struct atl_codec_quote atl_codec_quoted(const struct atl_field *field, const char *text);

/* --- memory --- */

static inline const ProtobufCFieldDescriptor *atl_codec_fd(const ProtobufCMessage *message,
                                                           const struct atl_field *field)
{
    return &message->descriptor->fields[field->index];
}

static inline void *atl_codec_at(const ProtobufCMessage *message, unsigned offset)
{
    return (void *)((uintptr_t)message + offset);
}

static inline bool atl_codec_is_list(const struct atl_field *field)
{
    return (field->flags & ATL_F_REPEATED) != 0;
}

/* Creates a message together with its inlined messages, so that their fields can be set. */
ProtobufCMessage *atl_codec_new(const struct atl_message *table, struct atl_arena *arena);

static inline bool atl_codec_is_pointer(const ProtobufCFieldDescriptor *fd)
{
    return fd->type == PROTOBUF_C_TYPE_STRING || fd->type == PROTOBUF_C_TYPE_MESSAGE;
}

/* Bytes that one value takes in memory. */
static inline size_t atl_codec_value_size(const ProtobufCFieldDescriptor *fd)
{
    switch (fd->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return 8;
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    default:
        return 4;
    }
}

/* How many values the field has: 0 or 1, or the length of a repeated one. */
static inline size_t atl_codec_count(const ProtobufCMessage *message, const struct atl_field *field)
{
    const ProtobufCFieldDescriptor *fd = atl_codec_fd(message, field);
    if (fd->label == PROTOBUF_C_LABEL_REPEATED)
        return *(const size_t *)atl_codec_at(message, fd->quantifier_offset);
    if (atl_codec_is_pointer(fd)) {
        const void *pointer = *(void *const *)atl_codec_at(message, fd->offset);
        return pointer != NULL && pointer != fd->default_value;
    }
    if (fd->label == PROTOBUF_C_LABEL_REQUIRED)
        return 1;
    return *(const protobuf_c_boolean *)atl_codec_at(message, fd->quantifier_offset) != 0;
}

/* The i-th value: a pointer to int32_t, char *, ProtobufCMessage *, ... */
static inline void *atl_codec_item(const ProtobufCMessage *message, const struct atl_field *field, size_t i)
{
    const ProtobufCFieldDescriptor *fd = atl_codec_fd(message, field);
    void *member = atl_codec_at(message, fd->offset);
    if (fd->label != PROTOBUF_C_LABEL_REPEATED)
        return member;
    return *(unsigned char **)member + i * atl_codec_value_size(fd);
}

/*
 * Marks the field as given and returns the memory for its value, or appends an item to a repeated field. The
 * codec must have allocated the array.
 */
void *atl_codec_add(ProtobufCMessage *message, const struct atl_field *field, struct atl_arena *arena);

/* Removes all values. */
void atl_codec_clear(ProtobufCMessage *message, const struct atl_field *field);

static inline ProtobufCMessage *atl_codec_sub(const ProtobufCMessage *message, const struct atl_field *field,
                                              size_t i)
{
    return *(ProtobufCMessage *const *)atl_codec_item(message, field, i);
}

/* The message of an inlined field, or NULL. */
static inline ProtobufCMessage *atl_codec_inlined(const ProtobufCMessage *message,
                                                  const struct atl_field *field)
{
    return atl_codec_count(message, field) == 0 ? NULL : atl_codec_sub(message, field, 0);
}

/* --- slots of numbered fields --- */

const struct atl_field *atl_codec_slot_index_field(const struct atl_field *numbered);
const struct atl_field *atl_codec_slot_value_field(const struct atl_field *numbered);
uint64_t atl_codec_slot_index(const struct atl_field *numbered, const ProtobufCMessage *slot);

/* The field that describes one value: the value of a slot, or the field itself. */
static inline const struct atl_field *atl_codec_value_field(const struct atl_field *field)
{
    return (field->flags & ATL_F_NUMBERED) != 0 ? atl_codec_slot_value_field(field) : field;
}

/* The slot of that index, or NULL. */
ProtobufCMessage *atl_codec_slot_find(const ProtobufCMessage *message, const struct atl_field *numbered,
                                      uint64_t index);
/* Inserts a slot, sorted by index. Copies the array into the arena. */
void atl_codec_slot_insert(ProtobufCMessage *message, const struct atl_field *numbered,
                           ProtobufCMessage *slot, struct atl_arena *arena);

/* --- lookup --- */

struct atl_codec_target {
    const struct atl_field *field;
    ProtobufCMessage *holder; /* the message or an inlined one; NULL if that is missing */
    uint32_t slot;            /* index of a numbered field */
};

/* Finds a field by external name or alias ("net0" for a numbered one); false if there is none. message may be
 * NULL. */
bool atl_codec_find(const struct atl_message *table, const ProtobufCMessage *message, const char *name,
                    struct atl_codec_target *ret_target);

bool atl_codec_field_is_called(const struct atl_field *field, const char *name, size_t length);

/* Splits "net12" into the length of its base and 12; false when there is no canonical number at the end. */
bool atl_codec_split_number(const char *name, size_t *ret_base_length, uint32_t *ret_number);

/* Whether value is one of the field's closed set. */
bool atl_codec_in_set(const struct atl_field *field, const char *value);

/* --- single values --- */

/*
 * Parses one value, which must not be a message, into the memory from atl_codec_add(). Returns NULL on
 * success, or the fault ("must be a whole number"), to which the caller appends "got ...".
 */
const char *atl_codec_value_from_text(const ProtobufCFieldDescriptor *fd, const char *text,
                                      struct atl_arena *arena, void *ret_value);

/* Appends one value as text: numbers decimal, booleans 1 or 0. */
void atl_codec_value_to_text(const ProtobufCFieldDescriptor *fd, const void *value, struct atl_buf *out);

int64_t atl_codec_as_int(const ProtobufCFieldDescriptor *fd, const void *value);
uint64_t atl_codec_as_uint(const ProtobufCFieldDescriptor *fd, const void *value);
double atl_codec_as_double(const ProtobufCFieldDescriptor *fd, const void *value);

/* Whether the value takes 4 bytes in memory. */
static inline bool atl_codec_value_is_small(const ProtobufCFieldDescriptor *fd)
{
    return atl_codec_value_size(fd) == 4;
}

/* Between the items of a list: comma, semicolon, blank. */
bool atl_codec_is_separator(char c);

#define ATL_CODEC_BLANKS " \t\n\v\f\r"

static inline bool atl_codec_is_blank(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* Appends the whole field as in configuration text: a joined list, a property string or a number. */
void atl_codec_field_to_text(const ProtobufCMessage *message, const struct atl_field *field,
                             struct atl_buf *out);

/* --- decoding shared by parameters, property strings and configuration text
 * --------------------------------- */

struct atl_codec_seen {
    const ProtobufCMessage *message;
    const struct atl_field *field;
};

struct atl_codec_reader {
    struct atl_arena *arena;
    struct atl_codec_faults faults;
    /* The required fields that were given, where the C type has no presence flag. */
    struct atl_codec_seen *seen;
    size_t seen_count;
    size_t seen_capacity;
    bool in_property;
    bool lenient;   /* the text comes from a file that a person may have written */
    bool is_remote; /* the JSON comes from another cluster; see remote.h */
};

struct json_object;
/* Reads the data of an answer and its siblings. Returns NULL if the data has another shape. */
ProtobufCMessage *atl_codec_read_remote(const struct atl_message *table, struct json_object *answer,
                                        struct atl_arena *arena, struct atl_error *err);
/* Keeps a copy of a member for atl_remote_unread(). */
void atl_codec_keep_unread(ProtobufCMessage *message, const char *name, const char *text,
                           struct atl_arena *arena);

/*
 * Returns the table's spelling of the key if it differs only in case, '-' and '_'. Otherwise returns the key
 * in lower case.
 */
const char *atl_codec_lenient_key(const struct atl_message *table, const char *key, struct atl_arena *arena);

/* Returns the valid text that a scalar clearly means: 2048 for 2G. Any other text is returned as it is. */
const char *atl_codec_lenient_value(const struct atl_field *field, const char *text, struct atl_arena *arena);

/* Whether the field is a string without a closed set, a format or a pattern. */
bool atl_codec_is_free_text(const struct atl_field *field);

/* Whether the text is a valid value of a string field. */
bool atl_codec_text_is_valid(const struct atl_field *field, const char *text);

/* Checks the values of one field. Unimplemented settings are not faults here. */
void atl_codec_validate_field(const struct atl_codec_target *target, struct atl_codec_faults *faults);

/* The value of a parameter that was an empty JSON array. Only its address distinguishes it from "". */
extern const char atl_codec_empty_array[];

/* Where a property string keeps its keys as they were written, each followed by a comma; a bare value has an
 * empty key. Returns NULL for messages that are always canonical. */
char **atl_codec_key_order(const struct atl_message *table, const ProtobufCMessage *message);

/* Stores those keys in the message, unless the canonical form has the same. */
void atl_codec_key_order_set(const struct atl_message *table, ProtobufCMessage *message, const char *keys,
                             struct atl_arena *arena);

/*
 * Parses a text into a field: list items, a slot, a property string or a scalar. Reports faults under `name`.
 */
void atl_codec_parse_field(struct atl_codec_reader *reader, const struct atl_codec_target *target,
                           const char *name, const char *text);

/* Reports all missing required fields. */
void atl_codec_check_required(struct atl_codec_reader *reader, const struct atl_message *table,
                              const ProtobufCMessage *message);

/* Reads a property string; the message may be half-filled when faults were found. */
ProtobufCMessage *atl_codec_property_read(struct atl_codec_reader *reader, const struct atl_message *table,
                                          const char *text);

/* Validates the values and counts the faults. *ret_not_implemented counts the unimplemented parameters. */
void atl_codec_validate(const struct atl_message *table, const ProtobufCMessage *message,
                        struct atl_codec_faults *faults, size_t *ret_not_implemented);

/* The field that is the data of a LIST (its repeated one) or of a VALUE (its first one). */
const struct atl_field *atl_codec_data_field(const struct atl_message *table);

/* A property string, with or without its secrets. */
void atl_codec_property_write(const struct atl_message *table, const ProtobufCMessage *message, bool secrets,
                              struct atl_buf *out);

#endif
