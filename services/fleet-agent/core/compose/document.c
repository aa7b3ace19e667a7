/* Builds the tree from the events of libyaml; see document.h. */
#include "core/compose/document.h"

#include <stdarg.h>
#include <stdio.h>
#include <yaml.h>

#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int YAML_DEPTH_MAX = 32;
constexpr int YAML_MEMBERS_MAX = 200'000; /* merge keys multiply them */

struct yaml_reader {
    yaml_parser_t parser;
    yaml_event_t event;
    struct atl_arena *arena;
    struct atl_map anchors; /* a node enters it when it is complete, so that it cannot contain itself */
    size_t member_count;
    struct atl_error *err;
};

const struct fleet_yaml *fleet_yaml_get(const struct fleet_yaml *map, const char *key)
{
    const struct fleet_yaml *value = map != NULL ? atl_map_get(&map->members, key) : NULL;
    return value != NULL && value->kind != FLEET_YAML_NULL ? value : NULL;
}

enum atl_code fleet_yaml_refuse(const struct fleet_yaml *node, struct atl_error *err, const char *format, ...)
{
    char cause[ATL_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause, sizeof cause, format, arguments);
    va_end(arguments);
    (void)atl_fail(err, ATL_E_INVALID, "file", "line %zu: %.60s%s%s", node->line, node->key ?: "",
                   node->key != NULL ? ": " : "", cause);
    return ATL_E_INVALID;
}

static void yaml_reader_done(struct yaml_reader *reader)
{
    yaml_event_delete(&reader->event);
    yaml_parser_delete(&reader->parser);
}

static enum atl_code next_event(struct yaml_reader *reader)
{
    yaml_event_delete(&reader->event);
    if (yaml_parser_parse(&reader->parser, &reader->event))
        return ATL_OK;
    if (reader->parser.error == YAML_READER_ERROR)
        return atl_fail(reader->err, ATL_E_INVALID, "file", "byte %zu: %s", reader->parser.problem_offset,
                        reader->parser.problem);
    return fleet_yaml_refuse(&(struct fleet_yaml){.line = reader->parser.problem_mark.line + 1}, reader->err,
                             "no valid YAML: %s", reader->parser.problem ?: "out of memory");
}

static enum atl_code read_node(struct yaml_reader *reader, int depth, struct fleet_yaml *node);

static enum atl_code read_scalar(struct yaml_reader *reader, struct fleet_yaml *node)
{
    static const char *const nulls[] = {"", "~", "null", "Null", "NULL"};
    const char *text = (const char *)reader->event.data.scalar.value;
    if (strlen(text) != reader->event.data.scalar.length)
        return fleet_yaml_refuse(node, reader->err, "a text cannot have a NUL character");
    node->text = atl_arena_strdup(reader->arena, text);
    node->kind = reader->event.data.scalar.plain_implicit && ATL_TEXTS_HAVE(nulls, ATL_COUNT(nulls), text)
                     ? FLEET_YAML_NULL
                     : FLEET_YAML_TEXT;
    return ATL_OK;
}

static enum atl_code read_items(struct yaml_reader *reader, int depth, struct fleet_yaml *node)
{
    node->kind = FLEET_YAML_LIST;
    for (;;) {
        ATL_TRY(next_event(reader));
        if (reader->event.type == YAML_SEQUENCE_END_EVENT)
            return ATL_OK;
        struct fleet_yaml *item = atl_arena_new(reader->arena, struct fleet_yaml);
        *item = (struct fleet_yaml){.line = reader->event.start_mark.line + 1, .key = node->key};
        ATL_TRY(read_node(reader, depth + 1, item));
        ATL_PUSH(reader->arena, &node->list, item);
    }
}

/* Adds the keys that the map lacks. In a list of maps, the first one wins. */
static enum atl_code merge_members(struct yaml_reader *reader, const struct fleet_yaml *merged,
                                   struct fleet_yaml *node)
{
    const bool is_list = merged->kind == FLEET_YAML_LIST;
    for (size_t i = 0; i < (is_list ? merged->list.count : 1); i++) {
        const struct fleet_yaml *from = is_list ? merged->list.items[i] : merged;
        reader->member_count += 1 + from->members.count;
        if (from->kind != FLEET_YAML_MAP)
            return fleet_yaml_refuse(merged, reader->err, "expected a map, or a list of maps");
        if (reader->member_count > YAML_MEMBERS_MAX)
            return fleet_yaml_refuse(merged, reader->err, "the merges give more than %d keys",
                                     YAML_MEMBERS_MAX);
        for (size_t k = 0; k < from->members.count; k++)
            if (atl_map_get(&node->members, from->members.items[k].key) == NULL)
                atl_map_put(&node->members, from->members.items[k].key, from->members.items[k].value,
                            reader->arena);
    }
    return ATL_OK;
}

static enum atl_code read_members(struct yaml_reader *reader, int depth, struct fleet_yaml *node)
{
    struct fleet_yaml merges = {};
    node->kind = FLEET_YAML_MAP;
    for (;;) {
        ATL_TRY(next_event(reader));
        if (reader->event.type == YAML_MAPPING_END_EVENT)
            break;
        struct fleet_yaml key = {.line = reader->event.start_mark.line + 1};
        ATL_TRY(read_node(reader, depth + 1, &key));
        if (key.text == NULL)
            return fleet_yaml_refuse(&key, reader->err, "a key must be a text");
        struct fleet_yaml *value = atl_arena_new(reader->arena, struct fleet_yaml);
        *value = (struct fleet_yaml){.line = key.line, .key = key.text};
        if (atl_map_get(&node->members, key.text) != NULL)
            return fleet_yaml_refuse(value, reader->err, "the key appears twice");
        ATL_TRY(next_event(reader));
        ATL_TRY(read_node(reader, depth + 1, value));
        if (strcmp(key.text, "<<") == 0)
            ATL_PUSH(reader->arena, &merges.list, value);
        else
            atl_map_put(&node->members, key.text, value, reader->arena);
    }
    for (size_t i = 0; i < merges.list.count; i++)
        ATL_TRY(merge_members(reader, merges.list.items[i], node));
    return ATL_OK;
}

static enum atl_code read_alias(struct yaml_reader *reader, struct fleet_yaml *node)
{
    const char *name = (const char *)reader->event.data.alias.anchor;
    const struct fleet_yaml *target = atl_map_get(&reader->anchors, name);
    if (target == NULL)
        return fleet_yaml_refuse(node, reader->err, "no anchor &%s ends before this line", name);
    *node =
        (struct fleet_yaml){target->kind, node->line, node->key, target->text, target->list, target->members};
    return ATL_OK;
}

/* Reads the node that begins with the present event. The caller has set its line and its key. */
static enum atl_code read_node(struct yaml_reader *reader, int depth, struct fleet_yaml *node)
{
    const yaml_event_t *event = &reader->event;
    if (event->type == YAML_ALIAS_EVENT)
        return read_alias(reader, node);
    const bool is_scalar = event->type == YAML_SCALAR_EVENT;
    const bool is_list = event->type == YAML_SEQUENCE_START_EVENT;
    const char *tag = (const char *)(is_scalar ? event->data.scalar.tag
                                     : is_list ? event->data.sequence_start.tag
                                               : event->data.mapping_start.tag);
    const char *anchor =
        atl_arena_copy_text(reader->arena, (const char *)(is_scalar ? event->data.scalar.anchor
                                                          : is_list ? event->data.sequence_start.anchor
                                                                    : event->data.mapping_start.anchor));
    if (depth > YAML_DEPTH_MAX)
        return fleet_yaml_refuse(node, reader->err, "more than %d levels are nested", YAML_DEPTH_MAX);
    if (tag != NULL && strcmp(tag, YAML_STR_TAG) != 0)
        return fleet_yaml_refuse(node, reader->err, "Atoll does not know the tag %s", tag);

    ATL_TRY(is_scalar ? read_scalar(reader, node)
            : is_list ? read_items(reader, depth, node)
                      : read_members(reader, depth, node));
    if (anchor != NULL)
        atl_map_put(&reader->anchors, anchor, atl_arena_copy(reader->arena, node, sizeof *node),
                    reader->arena);
    return ATL_OK;
}

enum atl_code fleet_yaml_read(const char *text, struct atl_arena *arena, const struct fleet_yaml **ret_top,
                              struct atl_error *err)
{
    ATL_CLEANUP(yaml_reader_done) struct yaml_reader reader = {.arena = arena, .err = err};
    struct fleet_yaml *top = atl_arena_new(arena, struct fleet_yaml);
    *top = (struct fleet_yaml){.line = 1};
    *ret_top = top;
    if (!yaml_parser_initialize(&reader.parser))
        return atl_fail(err, ATL_E_LIMIT, "file", "no memory is left for the file");
    yaml_parser_set_input_string(&reader.parser, (const unsigned char *)text, strlen(text));
    do {
        ATL_TRY(next_event(&reader));
        if (reader.event.type != YAML_DOCUMENT_START_EVENT)
            continue;
        ATL_TRY(next_event(&reader));
        struct fleet_yaml document = {.line = reader.event.start_mark.line + 1};
        ATL_TRY(read_node(&reader, 0, &document));
        if (document.kind != FLEET_YAML_NULL && top->kind != FLEET_YAML_NULL)
            return fleet_yaml_refuse(&document, err, "a second document begins here; Atoll reads only one");
        *top = document.kind != FLEET_YAML_NULL ? document : *top;
    } while (reader.event.type != YAML_STREAM_END_EVENT);
    return ATL_OK;
}
