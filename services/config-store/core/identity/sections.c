/* Reads, changes and writes a section file. */
#include "core/identity/sections.h"

#include <string.h>

#include "pure/acl.h"
#include "pure/array.h"
#include "pure/codec_text.h"

void config_sections_read(struct config_sections *file, const char *text, size_t size,
                          struct atl_warnings *warnings)
{
    struct atl_codec_text_reader reader = {.arena = file->arena, .warnings = warnings};
    file->is_unreadable =
        atl_codec_sections_read(&reader, file->table, "type", file->id_field, text, size) != ATL_OK;
    file->items = reader.sections;
    file->count = file->is_unreadable ? 0 : reader.count;
}

enum atl_code config_sections_write(const struct config_sections *file, const char *name, struct atl_buf *out,
                                    struct atl_error *err)
{
    if (file->is_unreadable)
        return atl_fail(err, ATL_E_STATE, NULL, "%s is not text; repair it with 'atoll store put'", name);
    atl_sections_encode(file->table, "type", file->id_field, file->items, file->count, out);
    return ATL_OK;
}

struct atl_section *config_sections_find(const struct config_sections *file, const char *id)
{
    return ATL_FIND(file->items, file->count, name, id);
}

struct atl_section *config_sections_add(struct config_sections *file, const char *id,
                                        ProtobufCMessage *message)
{
    size_t capacity = file->count;
    file->items = atl_arena_grow(file->arena, file->items, file->count, &capacity, sizeof *file->items);
    file->items[file->count] = (struct atl_section){.name = id, .message = message};
    return &file->items[file->count++];
}

void config_sections_remove(struct config_sections *file, struct atl_section *section)
{
    file->count--;
    memmove(section, section + 1, (file->count - (size_t)(section - file->items)) * sizeof *section);
}

static bool is_setting(const struct config_sections *file, const char *name)
{
    return strcmp(name, "type") != 0 && strcmp(name, file->id_field) != 0 &&
           atl_message_field(file->table, name) != NULL;
}

/* Collects the names in `delete`, and removes their unreadable lines. */
static enum atl_code read_deletions(const struct config_sections *file, struct atl_section *section,
                                    const struct atl_message *table, const ProtobufCMessage *request,
                                    struct atl_list *ret_names, struct atl_error *err)
{
    const char *list = atl_message_field(table, "delete") != NULL
                           ? atl_message_text(table, request, "delete", file->arena)
                           : NULL;
    *ret_names = atl_list_from_text(list, file->arena);
    for (size_t i = 0; i < ret_names->count; i++) {
        const char *name = ret_names->items[i];
        bool is_parameter = atl_message_field(table, name) != NULL;
        if (atl_section_remove(section, name) == NULL && !is_parameter)
            return atl_fail(err, ATL_E_INVALID, "delete", "'%s' is not a setting", name);
        if (is_parameter && atl_message_given(table, request, name))
            return atl_fail(err, ATL_E_INVALID, "delete", "'%s' cannot be set and deleted at once", name);
    }
    return ATL_OK;
}

enum atl_code config_sections_change(const struct config_sections *file, struct atl_section *section,
                                     const struct atl_message *table, const ProtobufCMessage *request,
                                     struct atl_error *err)
{
    struct atl_list replaced;
    ATL_TRY(read_deletions(file, section, table, request, &replaced, err));
    struct atl_param *given = NULL;
    struct atl_param *stored = NULL;
    size_t given_count = 0;
    size_t stored_count = 0;
    atl_params_encode(table, request, file->arena, &given, &given_count);
    atl_params_encode(file->table, section->message, file->arena, &stored, &stored_count);
    struct atl_param *merged = atl_arena_array(file->arena, struct atl_param, given_count + stored_count);
    size_t count = 0;
    for (size_t i = 0; i < given_count; i++) {
        if (!is_setting(file, given[i].name))
            continue;
        if (strpbrk(given[i].value, "\r\n") != NULL)
            return atl_fail(err, ATL_E_INVALID, given[i].name, "must not contain a line break");
        (void)atl_section_remove(section, given[i].name);
        atl_list_add(&replaced, given[i].name, file->arena);
        if (given[i].value[0] != '\0')
            merged[count++] = given[i];
    }
    for (size_t i = 0; i < stored_count; i++)
        if (!is_setting(file, stored[i].name) || !atl_list_has(&replaced, stored[i].name))
            merged[count++] = stored[i];
    struct atl_errors *errors = atl_arena_new(file->arena, struct atl_errors);
    ProtobufCMessage *message = NULL;
    if (atl_params_decode(file->table, merged, count, file->arena, &message, errors) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, errors->items[0].field, "%s", errors->items[0].text);
    section->message = message;
    return ATL_OK;
}
