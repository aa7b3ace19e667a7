/* Applies a request to the objects of a section file. */
#include <string.h>

#include "pure/base/text.h"
#include "pure/codec/codec_fields.h"
#include "pure/config/collection_internal.h"

static const char *read_parameter(const struct atl_objects *objects, const struct atl_change *change,
                                  const char *name)
{
    return atl_message_text(change->table, change->input, name, objects->arena);
}

static bool is_listed(const char *names, const char *name, struct atl_arena *arena)
{
    const struct atl_list list = atl_list_from_text(names, arena);
    return atl_list_has(&list, name);
}

static bool is_header(const struct atl_collection *collection, const char *name)
{
    return strcmp(name, "type") == 0 || strcmp(name, atl_collection_id_field(collection)) == 0;
}

/* True for a parameter that the file stores below the header. */
static bool is_setting(const struct atl_collection *collection, const char *name)
{
    return !is_header(collection, name) && strcmp(name, "digest") != 0 &&
           atl_message_field(collection->table, name) != NULL;
}

/* --- delete --- */

enum atl_code atl_deletion_check(struct atl_deletion deletion, struct atl_error *err)
{
    if (deletion.is_required)
        return atl_fail(err, ATL_E_INVALID, "delete",
                        ATL_CODED("option-required", "unable to delete required option '%s'"), deletion.name);
    if (!deletion.is_known)
        return atl_fail(err, ATL_E_INVALID, "delete", ATL_CODED("unknown-option", "unknown option '%s'"),
                        deletion.name);
    if (deletion.is_set)
        return atl_fail(err, ATL_E_INVALID, "delete",
                        ATL_CODED("set-and-delete", "cannot set and delete '%s' at once"), deletion.name);
    return ATL_OK;
}

/* Removes one setting, or the lines with this key that could not be read. */
static enum atl_code delete_setting(const struct atl_objects *objects, struct atl_change *change,
                                    const char *word, struct atl_error *err)
{
    const struct atl_collection *collection = objects->collection;
    const struct atl_field *parameter = atl_message_field(change->table, word);
    const char *name = parameter != NULL && (parameter->flags & ATL_F_NUMBERED) == 0 ? parameter->name : word;
    const char *value = read_parameter(objects, change, name);
    const bool is_secret = atl_text_is(name, collection->secret.parameter);
    const bool is_ignored = is_listed(collection->ignored, name, objects->arena);
    const bool was_unread = atl_section_remove(change->section, name) != NULL;
    const struct atl_deletion deletion = {
        .name = word,
        .is_known =
            was_unread || is_ignored || (parameter != NULL && (is_secret || is_setting(collection, name))),
        .is_required = is_header(collection, name) || is_listed(collection->required, name, objects->arena),
        .is_set = !collection->deletes_first && value != NULL && value[0] != '\0'};
    ATL_TRY(atl_deletion_check(deletion, err));

    if (parameter != NULL && !is_ignored)
        (void)atl_message_clear(collection->table, change->after, name);
    if (is_secret)
        change->secret = "";
    return ATL_OK;
}

static enum atl_code delete_settings(const struct atl_objects *objects, struct atl_change *change,
                                     struct atl_error *err)
{
    const struct atl_list names =
        atl_list_from_text(read_parameter(objects, change, "delete"), objects->arena);
    for (size_t i = 0; i < names.count; i++)
        ATL_TRY(delete_setting(objects, change, names.items[i], err));
    return ATL_OK;
}

/* --- set --- */

/* Builds change->given. Each of its values replaces the old one, and the lines that could not be read. */
static enum atl_code set_settings(const struct atl_objects *objects, struct atl_change *change,
                                  struct atl_error *err)
{
    const struct atl_collection *collection = objects->collection;
    const char *id_field = atl_collection_id_field(collection);
    struct atl_arena *arena = objects->arena;
    struct atl_param *input = NULL;
    size_t input_count = 0;
    atl_params_encode(change->table, change->input, arena, &input, &input_count);

    struct atl_param *params = atl_arena_array(arena, struct atl_param, input_count + 2);
    size_t count = 0;
    params[count++] = (struct atl_param){"type", atl_object_type(objects, change->section)};
    params[count++] =
        (struct atl_param){id_field, atl_message_text(collection->table, change->after, id_field, arena)};
    for (const struct atl_param *param = input; param != input + input_count; param++) {
        const bool is_secret = atl_text_is(param->name, collection->secret.parameter);
        if (!is_secret && !is_setting(collection, param->name))
            continue;
        if (collection->refuses_line_breaks && strpbrk(param->value, "\r\n") != NULL)
            return atl_fail(err, ATL_E_INVALID, param->name,
                            ATL_CODED("line-break", "%s must not contain a line break"), param->name);
        (void)atl_section_remove(change->section, param->name);
        (void)atl_message_clear(collection->table, change->after, param->name);
        if (is_secret)
            change->secret = param->value;
        else if (param->value[0] != '\0' || !collection->drops_empty)
            params[count++] = *param;
    }

    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    ProtobufCMessage *given = NULL;
    if (atl_params_decode(collection->table, params, count, arena, &given, errors) != ATL_OK)
        return atl_fail_as(err, ATL_E_INVALID, errors->items[0].field, errors->items[0].text,
                           errors->items[0].coding);
    atl_message_merge(collection->table, change->after, given, arena);
    change->given = given;
    return ATL_OK;
}

/* Moves a secret that somebody has written into the section to its own file. */
static void move_secret(const struct atl_objects *objects, struct atl_change *change)
{
    const struct atl_collection *collection = objects->collection;
    const char *name = collection->secret.parameter;
    const char *written =
        name != NULL ? atl_message_text(collection->table, change->after, name, objects->arena) : NULL;
    if (written == NULL)
        return;
    change->secret = written;
    (void)atl_message_clear(collection->table, change->after, name);
}

/* --- the three verbs --- */

static enum atl_code add_section(struct atl_objects *objects, struct atl_change *change, const char *field,
                                 struct atl_error *err)
{
    const struct atl_collection *collection = objects->collection;
    if (atl_objects_find(objects, change->id) != NULL)
        return atl_fail(err, ATL_E_EXISTS, field, ATL_CODED("object-defined", "%s '%s' %s"), collection->noun,
                        change->id, collection->exists ?: "already exists");
    if (collection->count_max > 0 && objects->count >= collection->count_max)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        ATL_CODED("entries-max", "%s has at most %zu entries; remove one first"),
                        collection->path, collection->count_max);

    change->type = change->type ?: collection->type ?: read_parameter(objects, change, "type");
    const char *const *types = atl_message_field(collection->table, "type")->values;
    if (change->type == NULL && types != NULL && types[1] == NULL)
        change->type = types[0];
    atl_assert(change->type != NULL);
    change->section = atl_objects_add(objects, change->type, change->id);
    change->secret = ""; /* a new object inherits none */
    return ATL_OK;
}

static enum atl_code open_section(struct atl_objects *objects, struct atl_change *change, const char *field,
                                  struct atl_error *err)
{
    const struct atl_message *table = objects->collection->table;
    const struct atl_section *old = atl_objects_select(objects, change->id, change->verb == ATL_DELETE);
    if (old == NULL) {
        atl_collection_report_absent(objects->collection, field, change->id, err);
        return ATL_E_ABSENT;
    }

    ProtobufCMessage *copy = atl_codec_new(table, objects->arena);
    atl_message_merge(table, copy, old->message, objects->arena);
    change->before = old->message;
    change->section = atl_objects_replace(objects, old, copy);
    return ATL_OK;
}

static enum atl_code remove_object(struct atl_objects *objects, struct atl_change *change, const char *field,
                                   struct atl_error *err)
{
    const struct atl_collection *collection = objects->collection;
    if (atl_text_is(change->id, collection->builtin))
        return atl_fail(err, ATL_E_INVALID, field,
                        ATL_CODED("object-built-in", "%s '%s' is built in and cannot be removed"),
                        collection->noun, change->id);

    atl_objects_remove(objects, ATL_STEAL(change->section));
    change->secret = "";
    return ATL_OK;
}

static enum atl_code set_object(struct atl_objects *objects, struct atl_change *change, struct atl_error *err)
{
    change->after = change->section->message;
    ATL_TRY(delete_settings(objects, change, err));
    ATL_TRY(set_settings(objects, change, err));
    if (objects->collection->check != NULL)
        ATL_TRY(objects->collection->check(objects, change, err));
    move_secret(objects, change);
    return ATL_OK;
}

enum atl_code atl_objects_change(struct atl_objects *objects, struct atl_change *change,
                                 struct atl_error *err)
{
    atl_assert(change->verb == ATL_POST || change->verb == ATL_PUT || change->verb == ATL_DELETE);
    struct atl_objects draft = *objects;
    const char *parameter = atl_collection_id_parameter(objects->collection);
    const char *field = atl_message_field(change->table, parameter) != NULL ? parameter : NULL;
    change->id = change->id ?: read_parameter(objects, change, parameter);
    atl_assert(change->id != NULL);
    change->before = change->given = change->after = NULL;
    change->secret = NULL;

    ATL_TRY(atl_objects_check_readable(objects, err));
    ATL_TRY((change->verb == ATL_POST ? add_section : open_section)(&draft, change, field, err));
    ATL_TRY(atl_digest_check(objects->digest, read_parameter(objects, change, "digest"), err));
    ATL_TRY(change->verb == ATL_DELETE ? remove_object(&draft, change, field, err)
                                       : set_object(&draft, change, err));
    *objects = draft;
    return ATL_OK;
}

/* --- files --- */

struct atl_writes atl_objects_list_writes(const struct atl_objects *objects, const struct atl_change *change)
{
    const struct atl_collection *collection = objects->collection;
    struct atl_arena *arena = objects->arena;
    struct atl_writes writes = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_objects_write(objects, &text);
    writes.items[writes.count++] =
        (struct atl_write){collection->path, atl_arena_strndup(arena, text.data, text.length), text.length};
    if (change == NULL)
        return writes;

    if (collection->secret.path != NULL && change->secret != NULL) {
        struct atl_write *write = &writes.items[writes.count++];
        write->path = collection->secret.path(change->id, arena);
        if (change->secret[0] != '\0') {
            write->bytes =
                atl_arena_format(arena, "%s%s", change->secret, collection->secret.ends_line ? "\n" : "");
            write->size = strlen(write->bytes);
        }
    }
    if (collection->state_path != NULL && change->verb == ATL_DELETE)
        writes.items[writes.count++] = (struct atl_write){.path = collection->state_path(change->id, arena)};
    return writes;
}
