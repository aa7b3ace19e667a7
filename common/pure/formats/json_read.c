/* Typed access to the JSON of other programs. */
#include "pure/formats/json_read.h"

#include <limits.h>
#include <math.h>
#include <string.h>

#include "pure/formats/json_strict.h"
#include "pure/formats/lines.h"

void atl_json_free(json_object **object)
{
    (void)json_object_put(*object);
    *object = NULL;
}

json_object *atl_json_parse(const char *text, size_t length)
{
    if (length == 0 || length > INT_MAX)
        return NULL;
    json_tokener *tokener = json_tokener_new();
    atl_assert(tokener != NULL);
    json_object *object = atl_json_parse_strict(tokener, 0, text, length).object;
    json_tokener_free(tokener);
    if (!json_object_is_type(object, json_type_object))
        atl_json_free(&object);
    return object;
}

json_object *atl_json_get(json_object *object, const char *key)
{
    return json_object_is_type(object, json_type_object) ? json_object_object_get(object, key) : NULL;
}

json_object *atl_json_member(json_object *object, const char *key, json_type type)
{
    json_object *member = atl_json_get(object, key);
    return json_object_is_type(member, type) ? member : NULL;
}

const char *atl_json_text(json_object *object, const char *key)
{
    json_object *member = atl_json_member(object, key, json_type_string);
    return member != NULL ? json_object_get_string(member) : "";
}

char *atl_json_trimmed(json_object *object, const char *key, struct atl_arena *arena)
{
    char *text = atl_text_trim(atl_arena_strdup(arena, atl_json_text(object, key)));
    return text[0] != '\0' ? text : NULL;
}

int64_t atl_json_number(json_object *object, const char *key)
{
    json_object *value = atl_json_get(object, key);
    return json_object_is_type(value, json_type_double) ? 0 : json_object_get_int64(value);
}

double atl_json_real(json_object *object, const char *key)
{
    const double value = json_object_get_double(atl_json_get(object, key));
    return isfinite(value) ? value : 0;
}

size_t atl_json_length(const json_object *array)
{
    return json_object_is_type(array, json_type_array) ? json_object_array_length(array) : 0;
}

json_object *atl_json_at(json_object *array, size_t index)
{
    return index < atl_json_length(array) ? json_object_array_get_idx(array, index) : NULL;
}

json_object *atl_json_item(json_object *object, const char *key, size_t index)
{
    return atl_json_at(atl_json_get(object, key), index);
}

json_object *atl_json_find(json_object *array, const char *key, const char *value)
{
    for (size_t i = 0; i < atl_json_length(array); i++) {
        const char *text = json_object_get_string(atl_json_get(atl_json_at(array, i), key));
        if (text != NULL && strcmp(text, value) == 0)
            return atl_json_at(array, i);
    }
    return NULL;
}

json_object *atl_json_index(json_object *array, const char *key)
{
    json_object *index = json_object_new_object();
    for (size_t i = atl_json_length(array); i > 0; i--) {
        json_object *item = atl_json_at(array, i - 1);
        const char *text = json_object_get_string(atl_json_get(item, key));
        if (text != NULL)
            (void)json_object_object_add(index, text, json_object_get(item));
    }
    return index;
}
