/* Edits a section file. */
#include "core/sections.h"

#include <string.h>

#include "pure/acl.h"
#include "pure/array.h"

enum atl_code node_parse_sections(struct node_sections *sections, const char *text, struct atl_arena *arena,
                                  struct atl_error *err)
{
    if (atl_sections_decode(sections->table, "type", sections->id_field, text, strlen(text), arena,
                            &sections->items, &sections->count, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the stored configuration is not text; repair it with 'atoll store edit'");
    return ATL_OK;
}

char *node_format_sections(const struct node_sections *sections, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_sections_encode(sections->table, "type", sections->id_field, sections->items, sections->count, &text);
    return atl_arena_strdup(arena, text.data);
}

void *node_find_section(const struct node_sections *sections, const char *id)
{
    for (size_t i = 0; i < sections->count; i++)
        if (strcmp(sections->items[i].name, id) == 0)
            return sections->items[i].message;
    return NULL;
}

void node_add_section(struct node_sections *sections, const char *id, ProtobufCMessage *message,
                      struct atl_arena *arena)
{
    size_t capacity = sections->count;
    ATL_APPEND(arena, sections->items, sections->count, &capacity,
               (struct atl_section){.name = id, .message = message});
}

void node_remove_section(struct node_sections *sections, const char *id)
{
    size_t kept = 0;
    for (size_t i = 0; i < sections->count; i++)
        if (strcmp(sections->items[i].name, id) != 0)
            sections->items[kept++] = sections->items[i];
    sections->count = kept;
}

void *node_convert_message(const struct atl_message *from_table, const ProtobufCMessage *from,
                           const struct atl_message *to_table, struct atl_arena *arena)
{
    struct atl_errors errors = {0};
    struct atl_param *params = NULL;
    ProtobufCMessage *to = NULL;
    size_t count = 0;
    size_t kept = 0;
    atl_params_encode(from_table, from, arena, &params, &count);
    for (size_t i = 0; i < count; i++)
        if (atl_message_field(to_table, params[i].name) != NULL)
            params[kept++] = params[i];
    return atl_params_decode(to_table, params, kept, arena, &to, &errors) == ATL_OK ? to : NULL;
}

enum atl_code node_delete_settings(const struct atl_message *table, ProtobufCMessage *message,
                                   const struct atl_message *allowed, const char *names,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_list list = atl_list_from_text(names, &arena);
    for (size_t i = 0; i < list.count; i++) {
        const struct atl_field *field = atl_message_field(allowed, list.items[i]);
        if (field == NULL || (field->flags & ATL_F_REQUIRED) != 0)
            return atl_fail(err, ATL_E_INVALID, "delete", "'%s' is not an optional setting", list.items[i]);
        (void)atl_message_clear(table, message, list.items[i]);
    }
    return ATL_OK;
}
