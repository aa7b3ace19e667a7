/* Edits a section file whose entries have the fields "type" and an id. Everything lives in the arena. */
#ifndef NODE_CORE_SECTIONS_H
#define NODE_CORE_SECTIONS_H

#include "pure/codec.h"

struct node_sections {
    const struct atl_message *table;
    const char *id_field;
    struct atl_section *items;
    size_t count;
};

/* Set `table` and `id_field` first. Errors: ATL_E_INVALID the text is no section file. */
ATL_MUST_CHECK enum atl_code node_parse_sections(struct node_sections *sections, const char *text,
                                                 struct atl_arena *arena, struct atl_error *err);
char *node_format_sections(const struct node_sections *sections, struct atl_arena *arena);
/* Returns the message of the section, or NULL. */
void *node_find_section(const struct node_sections *sections, const char *id);
void node_add_section(struct node_sections *sections, const char *id, ProtobufCMessage *message,
                      struct atl_arena *arena);
void node_remove_section(struct node_sections *sections, const char *id);

/* Makes a message of another type from the parameters that both types have. Returns NULL if a value does not
 * fit. */
void *node_convert_message(const struct atl_message *from_table, const ProtobufCMessage *from,
                           const struct atl_message *to_table, struct atl_arena *arena);
/* Clears the listed settings, which must be optional fields of `allowed`. names may be NULL. Errors:
 * ATL_E_INVALID. */
ATL_MUST_CHECK enum atl_code node_delete_settings(const struct atl_message *table, ProtobufCMessage *message,
                                                  const struct atl_message *allowed, const char *names,
                                                  struct atl_error *err);

#endif
