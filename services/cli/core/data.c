/* Writes the data of an answer as indented JSON or as YAML. The parser of json-c limits the depth. */
#include "core/data.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "pure/base/array.h"
#include "pure/formats/json_read.h"

static int by_key(const void *a, const void *b)
{
    return strcmp(((const struct cli_member *)a)->key, ((const struct cli_member *)b)->key);
}

static size_t count_members(json_object *data)
{
    if (json_object_is_type(data, json_type_array))
        return json_object_array_length(data);
    return json_object_is_type(data, json_type_object) ? (size_t)json_object_object_length(data) : 0;
}

/* data is a list or an object with members. */
static const struct cli_member *list_members(json_object *data, struct atl_arena *arena)
{
    const size_t count = count_members(data);
    struct cli_member *members = atl_arena_array(arena, struct cli_member, count + 1);
    if (json_object_is_type(data, json_type_array)) {
        for (size_t i = 0; i < count; i++)
            members[i].value = json_object_array_get_idx(data, i);
        return members;
    }
    struct cli_member *next = members;
    json_object_object_foreach(data, key, value)
    {
        *next++ = (struct cli_member){key, value};
    }
    qsort(members, count, sizeof *members, by_key);
    return members;
}

const struct cli_member *cli_data_members(json_object *data, struct atl_arena *arena)
{
    static const struct cli_member none;
    return json_object_is_type(data, json_type_object) ? list_members(data, arena) : &none;
}

struct sorted_row {
    json_object *row;
    json_object *value;
    size_t position;
};

static int by_value(const void *a, const void *b)
{
    const struct sorted_row *left = a;
    const struct sorted_row *right = b;
    const int order =
        json_object_is_type(left->value, json_type_int) && json_object_is_type(right->value, json_type_int)
            ? ATL_COMPARE(json_object_get_int64(left->value), json_object_get_int64(right->value))
            : strcmp(json_object_get_string(left->value) ?: "", json_object_get_string(right->value) ?: "");
    return order != 0 ? order : ATL_COMPARE(left->position, right->position);
}

void cli_data_sort(json_object *rows, const char *key)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const size_t count = atl_json_length(rows);
    struct sorted_row *sorted = atl_arena_array(&arena, struct sorted_row, count + 1);
    for (size_t i = 0; i < count; i++) {
        json_object *row = json_object_get(atl_json_at(rows, i));
        sorted[i] = (struct sorted_row){.row = row, .value = atl_json_get(row, key), .position = i};
    }
    qsort(sorted, count, sizeof *sorted, by_value);
    for (size_t i = 0; i < count; i++)
        (void)json_object_array_put_idx(rows, i, sorted[i].row);
}

static void add_compact(json_object *value, struct atl_buf *out)
{
    atl_buf_text(out, json_object_to_json_string_ext(value, JSON_C_TO_STRING_NOSLASHESCAPE));
}

static void add_quoted(const char *text, struct atl_buf *out)
{
    json_object *string = json_object_new_string(text);
    add_compact(string, out);
    (void)json_object_put(string);
}

void cli_data_compact(json_object *data, struct atl_buf *out)
{
    const size_t count = count_members(data);
    if (count == 0) {
        add_compact(data, out);
        return;
    }
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct cli_member *members = list_members(data, &arena);
    const char *brackets = members[0].key != NULL ? "{}" : "[]";
    for (size_t i = 0; i < count; i++) {
        atl_buf_char(out, i > 0 ? ',' : brackets[0]);
        if (members[i].key != NULL) {
            add_quoted(members[i].key, out);
            atl_buf_char(out, ':');
        }
        cli_data_compact(members[i].value, out);
    }
    atl_buf_char(out, brackets[1]);
}

static void add_json(json_object *data, int indent, struct atl_arena *arena, struct atl_buf *out)
{
    const size_t count = count_members(data);
    if (count == 0) {
        add_compact(data, out);
        return;
    }
    const struct cli_member *members = list_members(data, arena);
    const char *brackets = members[0].key != NULL ? "{}" : "[]";
    atl_buf_char(out, brackets[0]);
    for (size_t i = 0; i < count; i++) {
        atl_buf_printf(out, "%s\n%*s", i > 0 ? "," : "", indent + 3, "");
        if (members[i].key != NULL) {
            add_quoted(members[i].key, out);
            atl_buf_text(out, " : ");
        }
        add_json(members[i].value, indent + 3, arena, out);
    }
    atl_buf_printf(out, "\n%*s%c", indent, "", brackets[1]);
}

void cli_data_json(json_object *data, struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    add_json(data, 0, &arena, out);
    atl_buf_char(out, '\n');
}

/* Returns true if every YAML reader takes the text without quotes for this string. */
static bool is_plain(const char *text)
{
    static const char *const words[] = {"y", "n", "yes", "no", "on", "off", "true", "false", "null"};
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        if (strcasecmp(text, words[i]) == 0)
            return false;
    const bool is_dotted = isdigit((unsigned char)text[0]) && strchr(text, '.') != strrchr(text, '.') &&
                           text[strspn(text, "0123456789./")] == '\0';
    if (!isalpha((unsigned char)text[0]) && text[0] != '/' && !is_dotted)
        return false;
    for (const char *at = text; *at != '\0'; at++)
        if (!isalnum((unsigned char)*at) && strchr("_-./@=,;+!: ", *at) == NULL)
            return false;
    return strstr(text, ": ") == NULL && strchr(": ", text[strlen(text) - 1]) == NULL;
}

static void add_yaml_text(const char *text, struct atl_buf *out)
{
    if (is_plain(text))
        atl_buf_text(out, text);
    else
        add_quoted(text, out);
}

/* The caller has written the indentation of the first line. */
static void add_yaml(json_object *data, int indent, struct atl_arena *arena, struct atl_buf *out)
{
    const size_t count = count_members(data);
    if (count == 0) {
        if (json_object_is_type(data, json_type_string) && is_plain(json_object_get_string(data)))
            atl_buf_text(out, json_object_get_string(data));
        else
            add_compact(data, out);
        atl_buf_char(out, '\n');
        return;
    }
    const struct cli_member *members = list_members(data, arena);
    for (size_t i = 0; i < count; i++) {
        atl_buf_printf(out, "%*s", i > 0 ? indent : 0, "");
        if (members[i].key == NULL) {
            atl_buf_text(out, "- ");
        } else {
            const bool nests = count_members(members[i].value) > 0;
            add_yaml_text(members[i].key, out);
            atl_buf_printf(out, ":%s%*s", nests ? "\n" : " ", nests ? indent + 2 : 0, "");
        }
        add_yaml(members[i].value, indent + 2, arena, out);
    }
}

void cli_data_yaml_body(json_object *data, struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    add_yaml(data, 0, &arena, out);
}

void cli_data_yaml(json_object *data, struct atl_buf *out)
{
    atl_buf_text(out, "---\n");
    cli_data_yaml_body(data, out);
}
