/* Fields by name, merging, unpacking into an arena. */
#include <string.h>

#include "pure/codec/codec_fields.h"

const char *atl_message_text(const struct atl_message *table, const ProtobufCMessage *message,
                             const char *name, struct atl_arena *arena)
{
    struct atl_codec_target target;
    if (!atl_codec_find(table, message, name, &target) || target.holder == NULL)
        return NULL;
    const ProtobufCMessage *holder = target.holder;
    const struct atl_field *field = target.field;
    if ((field->flags & ATL_F_NUMBERED) != 0) {
        holder = atl_codec_slot_find(holder, field, target.slot);
        field = atl_codec_slot_value_field(field);
    }
    if (holder == NULL || atl_codec_count(holder, field) == 0)
        return NULL;
    struct atl_buf text = {0};
    (void)atl_buf_reserve(&text, 0);
    atl_codec_field_to_text(holder, field, &text);
    const char *copy = atl_arena_strndup(arena, text.data, text.length);
    atl_buf_done(&text);
    return copy;
}

/* Returns a property string in canonical form, and any other text as it is. */
static const char *canonical_text(const struct atl_field *field, const char *text, struct atl_arena *arena)
{
    ProtobufCMessage *message = NULL;
    if (field->sub == NULL || field->sub->style != ATL_STYLE_PROPERTY ||
        atl_property_decode(field->sub, text, field->name, arena, &message, NULL) != ATL_OK)
        return text;
    char **order = atl_codec_key_order(field->sub, message);
    if (order != NULL)
        *order = NULL;
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_property_encode(field->sub, message, &out);
    return atl_arena_strndup(arena, out.data, out.length);
}

bool atl_setting_same(const struct atl_message *table, const char *name, const char *one, const char *other)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_codec_target target;
    if (!atl_codec_find(table, NULL, name, &target))
        return strcmp(one, other) == 0;
    const struct atl_field *field = atl_codec_value_field(target.field);
    return strcmp(canonical_text(field, one, &arena), canonical_text(field, other, &arena)) == 0;
}

bool atl_message_given(const struct atl_message *table, const ProtobufCMessage *message, const char *name)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if ((field->flags & ATL_F_NUMBERED) != 0 && atl_codec_field_is_called(field, name, strlen(name)) &&
            atl_codec_count(message, field) > 0)
            return true;
        if ((field->flags & ATL_F_INLINE) != 0 && !atl_codec_is_list(field) &&
            atl_codec_inlined(message, field) != NULL &&
            atl_message_given(field->sub, atl_codec_inlined(message, field), name))
            return true;
    }
    struct atl_codec_target target;
    if (!atl_codec_find(table, message, name, &target) || target.holder == NULL)
        return false;
    if ((target.field->flags & ATL_F_NUMBERED) != 0)
        return atl_codec_slot_find(target.holder, target.field, target.slot) != NULL;
    return atl_codec_count(target.holder, target.field) > 0;
}

/* True if a list item is the name, with or without a number ("net0" matches "net"). */
static bool word_is(const char *word, size_t length, const char *name)
{
    size_t base = strlen(name);
    if (length < base || strncmp(word, name, base) != 0)
        return false;
    return strspn(word + base, "0123456789") >= length - base;
}

bool atl_message_lists(const struct atl_message *table, const ProtobufCMessage *message, const char *name)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if (field->kind != ATL_KIND_STRING || atl_codec_is_list(field) || field->format == NULL ||
            strcmp(field->format, "pve-configid-list") != 0 || atl_codec_count(message, field) == 0)
            continue;
        const char *text = *(char *const *)atl_codec_item(message, field, 0);
        while (*text != '\0') {
            size_t length = strcspn(text, ",; \t");
            if (length > 0 && word_is(text, length, name))
                return true;
            text += length;
            text += strspn(text, ",; \t");
        }
    }
    return false;
}

static bool remove_slot(ProtobufCMessage *message, const struct atl_field *numbered, uint32_t index)
{
    const ProtobufCFieldDescriptor *fd = atl_codec_fd(message, numbered);
    size_t *count = atl_codec_at(message, fd->quantifier_offset);
    ProtobufCMessage **slots = *(ProtobufCMessage ***)atl_codec_at(message, fd->offset);
    for (size_t i = 0; i < *count; i++) {
        if (atl_codec_slot_index(numbered, slots[i]) != index)
            continue;
        memmove(slots + i, slots + i + 1, (*count - i - 1) * sizeof *slots);
        (*count)--;
        return true;
    }
    return false;
}

bool atl_message_clear(const struct atl_message *table, ProtobufCMessage *message, const char *name)
{
    struct atl_codec_target target;
    if (!atl_codec_find(table, message, name, &target) || target.holder == NULL)
        return false;
    if ((target.field->flags & ATL_F_NUMBERED) != 0)
        return remove_slot(target.holder, target.field, target.slot);
    if (atl_codec_count(target.holder, target.field) == 0)
        return false;
    atl_codec_clear(target.holder, target.field);
    return true;
}

static void merge_slots(const struct atl_field *field, ProtobufCMessage *to, const ProtobufCMessage *from,
                        struct atl_arena *arena)
{
    size_t count = atl_codec_count(from, field);
    for (size_t i = 0; i < count; i++) {
        ProtobufCMessage *slot = atl_codec_sub(from, field, i);
        (void)remove_slot(to, field, (uint32_t)atl_codec_slot_index(field, slot));
        atl_codec_slot_insert(to, field, slot, arena);
    }
}

/* Shallow: the value, or the array's pointer, as it is. */
static void copy_field(const struct atl_field *field, ProtobufCMessage *to, const ProtobufCMessage *from,
                       struct atl_arena *arena)
{
    if (atl_codec_is_list(field)) {
        const ProtobufCFieldDescriptor *fd = atl_codec_fd(to, field);
        *(size_t *)atl_codec_at(to, fd->quantifier_offset) = atl_codec_count(from, field);
        *(void **)atl_codec_at(to, fd->offset) = *(void **)atl_codec_at(from, fd->offset);
        return;
    }
    void *target = atl_codec_add(to, field, arena);
    const void *value = atl_codec_item(from, field, 0);
    if (atl_codec_fd(from, field)->type == PROTOBUF_C_TYPE_BYTES)
        memcpy(target, value, sizeof(ProtobufCBinaryData));
    else
        memcpy(target, value, atl_codec_value_is_small(atl_codec_fd(from, field)) ? 4 : 8);
}

void atl_message_merge(const struct atl_message *table, ProtobufCMessage *to, const ProtobufCMessage *from,
                       struct atl_arena *arena)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if (atl_codec_count(from, field) == 0)
            continue;
        ProtobufCMessage *inner = NULL;
        if ((field->flags & ATL_F_INLINE) != 0 && !atl_codec_is_list(field))
            inner = atl_codec_inlined(to, field);
        if (inner != NULL)
            atl_message_merge(field->sub, inner, atl_codec_inlined(from, field), arena);
        else if ((field->flags & ATL_F_NUMBERED) != 0)
            merge_slots(field, to, from, arena);
        else
            copy_field(field, to, from, arena);
    }
}

static bool erase_value(const struct atl_field *field, void *value)
{
    if (field->kind == ATL_KIND_MESSAGE)
        return *(void **)value != NULL && atl_message_erase_secrets(field->sub, *(void **)value);
    if ((field->flags & ATL_F_SECRET) == 0)
        return false;
    if (field->kind == ATL_KIND_BYTES) {
        const bool was_set = ((ProtobufCBinaryData *)value)->len > 0;
        ((ProtobufCBinaryData *)value)->len = 0;
        return was_set;
    }
    char *text = field->kind == ATL_KIND_STRING ? *(char **)value : NULL;
    if (text == NULL || text[0] == '\0')
        return false;
    memset(text, 0, strlen(text));
    return true;
}

bool atl_message_erase_secrets(const struct atl_message *table, ProtobufCMessage *message)
{
    bool found = false;
    for (const struct atl_field *field = table->fields; field < table->fields + table->count; field++) {
        const ProtobufCFieldDescriptor *descriptor = &table->descriptor->fields[field->index];
        const size_t size = field->kind == ATL_KIND_BYTES ? sizeof(ProtobufCBinaryData) : sizeof(void *);
        void *member = (char *)message + descriptor->offset;
        if (field->kind != ATL_KIND_MESSAGE && field->kind != ATL_KIND_STRING &&
            field->kind != ATL_KIND_BYTES)
            continue;
        char *values = descriptor->label == PROTOBUF_C_LABEL_REPEATED ? *(void **)member : member;
        for (size_t i = 0; i < atl_codec_count(message, field); i++)
            found = erase_value(field, values + i * size) || found;
    }
    return found;
}

static void *allocate_from_arena(void *arena, size_t size)
{
    return atl_arena_alloc(arena, size);
}

static void ignore_free(void *, void *)
{
}

ProtobufCAllocator atl_arena_allocator(struct atl_arena *arena)
{
    return (ProtobufCAllocator){.alloc = allocate_from_arena, .free = ignore_free, .allocator_data = arena};
}

ProtobufCMessage *atl_unpack(const struct atl_message *table, const void *bytes, size_t size,
                             struct atl_arena *arena)
{
    ProtobufCAllocator allocator = atl_arena_allocator(arena);
    return protobuf_c_message_unpack(table->descriptor, &allocator, size, bytes);
}
