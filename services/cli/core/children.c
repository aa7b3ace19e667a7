/* `pvesh ls`: finds the paths below a path of the API. */
#include "core/children.h"

#include <json-c/json.h>
#include <string.h>

/* Returns the rest of a template below the path, without its first slash, or NULL. */
static const char *find_rest(const char *pattern, const char *path)
{
    while (pattern != NULL && *pattern == '/' && *path == '/') {
        size_t pattern_length = strcspn(++pattern, "/");
        size_t length = strcspn(++path, "/");
        if (*pattern != '{' && (length != pattern_length || strncmp(pattern, path, length) != 0))
            return NULL;
        pattern += pattern_length;
        path += length;
    }
    return pattern != NULL && *pattern == '/' && pattern[1] != '\0' && *path == '\0' ? pattern + 1 : NULL;
}

bool cli_children_need_rows(const struct cli_commands *commands, const char *path)
{
    for (size_t i = 0; i < commands->count; i++) {
        const char *rest = find_rest(commands->items[i].rpc->path, path);
        if (rest != NULL && rest[0] == '{')
            return true;
    }
    return false;
}

/* Returns an object that maps each next segment, such as "config" or "{vmid}", to its capabilities. */
static json_object *collect_segments(const struct cli_commands *commands, const char *path,
                                     struct atl_arena *arena)
{
    static const size_t positions[] = {[ATL_GET] = 1, [ATL_PUT] = 2, [ATL_POST] = 3, [ATL_DELETE] = 4};
    json_object *segments = json_object_new_object();
    for (size_t i = 0; i < commands->count; i++) {
        const struct atl_rpc *rpc = commands->items[i].rpc;
        const char *rest = find_rest(rpc->path, path);
        if (rest == NULL)
            continue;
        const char *name = atl_arena_strndup(arena, rest, strcspn(rest, "/"));
        const char *known = json_object_get_string(json_object_object_get(segments, name));
        char *letters = atl_arena_strdup(arena, known ?: "-----");
        const size_t position = strchr(rest, '/') != NULL ? 0 : positions[rpc->verb];
        letters[position] = "Drwcd"[position];
        (void)json_object_object_add(segments, name, json_object_new_string(letters));
    }
    return segments;
}

static void add_child(json_object *children, const char *name, json_object *capabilities)
{
    json_object *child = json_object_new_object();
    (void)json_object_object_add(child, "capabilities", json_object_get(capabilities));
    (void)json_object_object_add(child, "name", json_object_new_string(name));
    (void)json_object_array_add(children, child);
}

/* A row usually has the parameter's name as a key. */
static void add_objects(json_object *children, json_object *rows, const char *parameter,
                        json_object *capabilities)
{
    const char *const keys[] = {parameter, "volid", "id", "name"};
    const size_t count = json_object_is_type(rows, json_type_array) ? json_object_array_length(rows) : 0;
    for (size_t i = 0; i < count; i++) {
        json_object *name = NULL;
        for (size_t k = 0; k < ATL_COUNT(keys) && name == NULL; k++)
            (void)json_object_object_get_ex(json_object_array_get_idx(rows, i), keys[k], &name);
        if (name != NULL)
            add_child(children, json_object_get_string(name), capabilities);
    }
}

static int by_name(const void *a, const void *b)
{
    return strcmp(json_object_get_string(json_object_object_get(*(json_object *const *)a, "name")),
                  json_object_get_string(json_object_object_get(*(json_object *const *)b, "name")));
}

enum atl_code cli_children_list(const struct cli_commands *commands, const char *path, const char *rows,
                                struct atl_buf *out, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    json_object *segments = collect_segments(commands, path, &arena);
    if (json_object_object_length(segments) == 0) {
        (void)json_object_put(segments);
        return atl_fail(err, ATL_E_ABSENT, NULL, "there are no paths below %s; 'pvesh get' shows a value",
                        path);
    }
    json_object *objects = rows != NULL ? json_tokener_parse(rows) : NULL;
    json_object *children = json_object_new_array();
    json_object_object_foreach(segments, name, capabilities)
    {
        if (name[0] == '{')
            add_objects(children, objects, atl_arena_strndup(&arena, name + 1, strlen(name) - 2),
                        capabilities);
        else
            add_child(children, name, capabilities);
    }
    json_object_array_sort(children, by_name);
    atl_buf_text(out, json_object_to_json_string_ext(children, JSON_C_TO_STRING_NOSLASHESCAPE));
    (void)json_object_put(children);
    (void)json_object_put(objects);
    (void)json_object_put(segments);
    return ATL_OK;
}
