/* See json.h. */
#include "core/disks/json.h"

#include "pure/lines.h"

void worker_json_release(struct json_object **object)
{
    (void)json_object_put(*object);
}

struct json_object *worker_json_get(struct json_object *object, const char *key)
{
    return json_object_is_type(object, json_type_object) ? json_object_object_get(object, key) : NULL;
}

char *worker_json_text(struct json_object *object, const char *key, struct atl_arena *arena)
{
    struct json_object *value = worker_json_get(object, key);
    if (!json_object_is_type(value, json_type_string))
        return NULL;
    char *text = atl_text_trim(atl_arena_strdup(arena, json_object_get_string(value)));
    return text[0] != '\0' ? text : NULL;
}

int64_t worker_json_number(struct json_object *object, const char *key)
{
    struct json_object *value = worker_json_get(object, key);
    return json_object_is_type(value, json_type_double) ? 0 : json_object_get_int64(value);
}

struct json_object *worker_json_item(struct json_object *object, const char *key, size_t index)
{
    struct json_object *list = worker_json_get(object, key);
    return json_object_is_type(list, json_type_array) ? json_object_array_get_idx(list, index) : NULL;
}
