/* Reads, finds, shows and writes the objects of a section file. */
#include "pure/config/collection.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec_text.h"
#include "pure/config/collection_internal.h"

const char *atl_object_type(const struct atl_objects *objects, const struct atl_section *section)
{
    return atl_message_text(objects->collection->table, section->message, "type", objects->arena);
}

/* --- the file --- */

enum atl_code atl_objects_check_readable(const struct atl_objects *objects, struct atl_error *err)
{
    if (objects->is_unreadable)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%s is not text, or is too long; repair it with 'atoll store put'",
                        objects->collection->path);
    return ATL_OK;
}

enum atl_code atl_objects_read(struct atl_objects *objects, const char *bytes, size_t size,
                               struct atl_error *err)
{
    const struct atl_collection *collection = objects->collection;
    struct atl_codec_text_reader reader = {.arena = objects->arena, .warnings = objects->warnings};
    const char *text = size > 0 ? bytes : "";
    *objects = (struct atl_objects){
        .collection = collection, .arena = objects->arena, .warnings = objects->warnings};
    atl_digest(text, size, objects->digest);

    objects->is_unreadable =
        atl_codec_sections_read(&reader, collection->table, "type", atl_collection_id_field(collection), text,
                                size) != ATL_OK;
    if (!objects->is_unreadable) {
        objects->items = reader.sections;
        objects->count = reader.count;
        if (reader.count == 0 && size > 0)
            objects->stray_lines = atl_text_decode(text, size, objects->arena, NULL);
    }

    for (size_t i = 0; collection->has_typed_ids && i < objects->count; i++)
        objects->items[i].name = atl_arena_format(
            objects->arena, "%s:%s", atl_object_type(objects, &objects->items[i]), objects->items[i].name);
    if (collection->builtin != NULL && atl_objects_find(objects, collection->builtin) == NULL)
        (void)atl_objects_add(objects, collection->builtin, collection->builtin);
    return atl_objects_check_readable(objects, err);
}

void atl_objects_write(const struct atl_objects *objects, struct atl_buf *out)
{
    atl_assert(!objects->is_unreadable);
    if (objects->stray_lines != NULL)
        atl_buf_text(out, objects->stray_lines);
    atl_sections_encode(objects->collection->table, "type", atl_collection_id_field(objects->collection),
                        objects->items, objects->count, out);
}

/* --- lookup --- */

struct atl_section *atl_objects_find(const struct atl_objects *objects, const char *id)
{
    return ATL_FIND(objects->items, objects->count, name, id);
}

void *atl_objects_get(const struct atl_objects *objects, const char *id)
{
    const struct atl_section *section = atl_objects_find(objects, id);
    return section != NULL ? section->message : NULL;
}

static bool is_usable(const struct atl_objects *objects, const struct atl_section *section)
{
    return objects->collection->is_usable == NULL || objects->collection->is_usable(section);
}

static bool has_own_type(const struct atl_objects *objects, const struct atl_section *section)
{
    const char *type = objects->collection->type;
    return type == NULL || atl_text_is(atl_object_type(objects, section), type);
}

struct atl_section *atl_objects_select(const struct atl_objects *objects, const char *id, bool takes_faulty)
{
    for (size_t i = 0; i < objects->count; i++) {
        struct atl_section *section = &objects->items[i];
        if (strcmp(section->name, id) == 0 && (takes_faulty || is_usable(objects, section)))
            return has_own_type(objects, section) ? section : NULL;
    }
    return NULL;
}

void atl_collection_report_absent(const struct atl_collection *collection, const char *field, const char *id,
                                  struct atl_error *err)
{
    if (collection->absent != NULL)
        (void)atl_fail(err, ATL_E_ABSENT, field, "%s '%s'", collection->absent, id);
    else
        (void)atl_fail(err, ATL_E_ABSENT, field, ATL_CODED("object-absent", "%s '%s' does not exist"),
                       collection->noun, id);
}

enum atl_code atl_objects_require(const struct atl_objects *objects, const char *id,
                                  struct atl_section **ret_section, struct atl_error *err)
{
    struct atl_section *section = atl_objects_select(objects, id, false);
    if (section == NULL) {
        atl_collection_report_absent(objects->collection, atl_collection_id_parameter(objects->collection),
                                     id, err);
        return ATL_E_ABSENT;
    }
    *ret_section = section;
    return ATL_OK;
}

/* --- the array --- */

/* Gives the objects an array of their own, with room for one more section. */
static void copy_items(struct atl_objects *objects)
{
    struct atl_section *items = atl_arena_array(objects->arena, struct atl_section, objects->count + 1);
    if (objects->count > 0)
        memcpy(items, objects->items, objects->count * sizeof *items);
    objects->items = items;
}

static size_t index_of(const struct atl_objects *objects, const struct atl_section *section)
{
    atl_assert(section >= objects->items && section < objects->items + objects->count);
    return (size_t)(section - objects->items);
}

static void set_text(const struct atl_objects *objects, ProtobufCMessage *message, const char *name,
                     const char *text)
{
    struct atl_codec_target target;
    const bool is_known = atl_codec_find(objects->collection->table, message, name, &target);
    atl_assert(is_known && target.field->kind == ATL_KIND_STRING);
    *(char **)atl_codec_add(target.holder, target.field, objects->arena) =
        atl_arena_strdup(objects->arena, text);
}

struct atl_section *atl_objects_add(struct atl_objects *objects, const char *type, const char *id)
{
    const struct atl_collection *collection = objects->collection;
    ProtobufCMessage *message = atl_codec_new(collection->table, objects->arena);
    atl_assert(!collection->has_typed_ids || (atl_text_begins(id, type) && id[strlen(type)] == ':'));
    set_text(objects, message, "type", type);
    set_text(objects, message, atl_collection_id_field(collection),
             collection->has_typed_ids ? id + strlen(type) + 1 : id);

    copy_items(objects);
    objects->items[objects->count] =
        (struct atl_section){.name = atl_arena_strdup(objects->arena, id), .message = message};
    return &objects->items[objects->count++];
}

struct atl_section *atl_objects_replace(struct atl_objects *objects, const struct atl_section *section,
                                        ProtobufCMessage *message)
{
    const size_t at = index_of(objects, section);
    copy_items(objects);
    struct atl_section *copy = &objects->items[at];
    copy->message = message;
    if (copy->unknown_count > 0)
        copy->unknown =
            atl_arena_copy(objects->arena, copy->unknown, copy->unknown_count * sizeof *copy->unknown);
    return copy;
}

/* Returns the stray lines so far, followed by those of the section. Each of the latter begins with `prefix`.
 */
static char *join_stray_lines(const struct atl_objects *objects, const struct atl_section *section,
                              const char *prefix)
{
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    atl_buf_text(&lines, objects->stray_lines ?: "");
    for (size_t i = 0; i < section->unknown_count; i++)
        if (section->unknown[i].key[0] == '\0')
            atl_buf_printf(&lines, "%s%s\n", prefix, section->unknown[i].value);
    return lines.length > 0 ? atl_arena_strdup(objects->arena, lines.data) : NULL;
}

/*
 * Saves the blocks with a faulty header, which the codec keeps with the section before them. They move to the
 * start of the file. If one of their lines would read as a header there, they become comments.
 */
static void save_stray_lines(struct atl_objects *objects, const struct atl_section *section)
{
    const char *lines = join_stray_lines(objects, section, "");
    struct atl_objects moved = {.collection = objects->collection, .arena = objects->arena};
    if (lines != NULL && (atl_objects_read(&moved, lines, strlen(lines), NULL) != ATL_OK || moved.count > 0))
        lines = join_stray_lines(objects, section, "#");
    objects->stray_lines = lines;
}

void atl_objects_remove(struct atl_objects *objects, const struct atl_section *section)
{
    const size_t at = index_of(objects, section);
    save_stray_lines(objects, section);
    copy_items(objects);
    objects->count--;
    memmove(objects->items + at, objects->items + at + 1, (objects->count - at) * sizeof *section);
}

/* --- answers --- */

void *atl_message_convert(const struct atl_message *from_table, const ProtobufCMessage *from,
                          const struct atl_message *table, struct atl_arena *arena)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    size_t kept = 0;
    atl_params_encode(from_table, from, arena, &params, &count);
    for (size_t i = 0; i < count; i++)
        if (atl_message_field(table, params[i].name) != NULL)
            params[kept++] = params[i];

    ProtobufCMessage *message = NULL;
    return atl_params_decode(table, params, kept, arena, &message, NULL) == ATL_OK ? message : NULL;
}

static bool is_shown(const struct atl_collection *collection, const char *name)
{
    return strcmp(name, atl_collection_id_field(collection)) != 0 && strcmp(name, "digest") != 0 &&
           !atl_text_is(name, collection->secret.parameter) &&
           (atl_message_field(collection->table, name)->flags & ATL_F_SECRET) == 0;
}

/* Returns NULL if the section does not fit into the row. */
static ProtobufCMessage *make_row(const struct atl_objects *objects, const struct atl_section *section,
                                  const struct atl_message *table)
{
    const struct atl_collection *collection = objects->collection;
    const char *id_name = atl_collection_id_parameter(collection);
    struct atl_param *settings = NULL;
    size_t count = 0;
    atl_params_encode(collection->table, section->message, objects->arena, &settings, &count);
    if (atl_message_field(table, id_name) == NULL)
        id_name = atl_collection_id_field(collection);

    struct atl_param *params = atl_arena_array(objects->arena, struct atl_param, count + 2);
    size_t kept = 0;
    params[kept++] = (struct atl_param){id_name, section->name};
    if (atl_message_field(table, "digest") != NULL)
        params[kept++] = (struct atl_param){"digest", objects->digest};
    for (size_t i = 0; i < count; i++)
        if (is_shown(collection, settings[i].name) && atl_message_field(table, settings[i].name) != NULL)
            params[kept++] = settings[i];

    /* Required fields are not checked, because fill_row() may set them. */
    struct atl_codec_reader reader = {.arena = objects->arena};
    ProtobufCMessage *row = atl_codec_new(table, objects->arena);
    for (size_t i = 0; i < kept; i++) {
        struct atl_codec_target target;
        if (atl_codec_find(table, row, params[i].name, &target))
            atl_codec_parse_field(&reader, &target, params[i].name, params[i].value);
    }
    return reader.faults.count == 0 ? row : NULL;
}

static ProtobufCMessage *make_list(const struct atl_objects *objects, const struct atl_query *query)
{
    const struct atl_field *rows = atl_codec_data_field(query->rpc->output);
    const char *type = atl_message_text(query->rpc->input, query->input, "type", objects->arena);
    ProtobufCMessage *list = atl_codec_new(query->rpc->output, objects->arena);
    for (size_t i = 0; i < objects->count; i++) {
        const struct atl_section *section = &objects->items[i];
        if (!is_usable(objects, section) || !has_own_type(objects, section) ||
            (type != NULL && !atl_text_is(atl_object_type(objects, section), type)))
            continue;
        ProtobufCMessage *row = make_row(objects, section, rows->sub);
        if (row != NULL && (query->fill_row == NULL || query->fill_row(query, section->name, row)))
            *(ProtobufCMessage **)atl_codec_add(list, rows, objects->arena) = row;
    }
    return list;
}

enum atl_code atl_objects_show(const struct atl_objects *objects, const struct atl_query *query,
                               ProtobufCMessage **ret_output, struct atl_error *err)
{
    if (query->rpc->output->style == ATL_STYLE_LIST) {
        *ret_output = make_list(objects, query);
        return ATL_OK;
    }

    const char *field = atl_collection_id_parameter(objects->collection);
    const char *id = atl_message_text(query->rpc->input, query->input, field, objects->arena);
    atl_assert(id != NULL);
    const struct atl_section *section = atl_objects_select(objects, id, false);
    ProtobufCMessage *row = section != NULL ? make_row(objects, section, query->rpc->output) : NULL;
    if (row == NULL || (query->fill_row != NULL && !query->fill_row(query, id, row))) {
        atl_collection_report_absent(objects->collection, field, id, err);
        return ATL_E_ABSENT;
    }
    *ret_output = row;
    return ATL_OK;
}
