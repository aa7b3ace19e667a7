/* Typed access to untrusted JSON; see json.h. */
#include "core/download/json.h"

#include <limits.h>

#include "pure/json_strict.h"

void storage_json_free(json_object **object)
{
    (void)json_object_put(*object);
    *object = NULL;
}

json_object *storage_json_parse(const char *text, size_t length)
{
    if (length == 0 || length > INT_MAX)
        return NULL;
    json_tokener *tokener = json_tokener_new();
    atl_assert(tokener != NULL);
    json_object *object = atl_json_parse_strict(tokener, 0, text, length).object;
    json_tokener_free(tokener);
    if (!json_object_is_type(object, json_type_object))
        storage_json_free(&object);
    return object;
}

json_object *storage_json_member(json_object *object, const char *key, json_type type)
{
    json_object *member =
        json_object_is_type(object, json_type_object) ? json_object_object_get(object, key) : NULL;
    return json_object_is_type(member, type) ? member : NULL;
}

const char *storage_json_text(json_object *object, const char *key)
{
    json_object *member = storage_json_member(object, key, json_type_string);
    return member != NULL ? json_object_get_string(member) : "";
}

size_t storage_json_length(json_object *array)
{
    return array != NULL ? json_object_array_length(array) : 0;
}
