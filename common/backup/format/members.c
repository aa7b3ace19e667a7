/* Reads and writes members of the JSON documents of backups. */
#include "backup/format/members.h"

#include <limits.h>
#include <string.h>

#include "pure/formats/json_strict.h"

void atl_pbs_json_put_ptr(struct json_object **object)
{
    json_object_put(*object);
}

struct json_object *atl_pbs_json_parse(const char *text, size_t length)
{
    if (length == 0 || length >= INT_MAX)
        return NULL;
    struct json_tokener *tokener = json_tokener_new();
    atl_assert(tokener);
    const struct atl_json_parsed parsed = atl_json_parse_strict(tokener, 0, text, length);
    struct json_object *object = parsed.object;
    bool whole = parsed.end == length;
    json_tokener_free(tokener);
    if (whole && json_object_is_type(object, json_type_object))
        return object;
    json_object_put(object);
    return NULL;
}

const char *atl_pbs_json_to_text(struct json_object *object)
{
    return json_object_to_json_string_ext(object, JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE);
}

struct json_object *atl_pbs_json_get(struct json_object *object, const char *name, enum json_type type)
{
    struct json_object *member = NULL;
    if (!json_object_object_get_ex(object, name, &member))
        return NULL;
    return json_object_is_type(member, type) ? member : NULL;
}

const char *atl_pbs_json_get_text(struct json_object *object, const char *name)
{
    struct json_object *member = atl_pbs_json_get(object, name, json_type_string);
    if (!member)
        return NULL;
    const char *text = json_object_get_string(member);
    return strlen(text) == (size_t)json_object_get_string_len(member) ? text : NULL;
}

int64_t atl_pbs_json_get_count(struct json_object *object, const char *name)
{
    struct json_object *member = atl_pbs_json_get(object, name, json_type_int);
    int64_t value = member ? json_object_get_int64(member) : -1;
    return value < 0 ? -1 : value;
}

bool atl_pbs_json_get_flag(struct json_object *object, const char *name)
{
    return json_object_get_boolean(atl_pbs_json_get(object, name, json_type_boolean)) ||
           atl_pbs_json_get_count(object, name) > 0;
}

void atl_pbs_json_set_text(struct json_object *object, const char *name, const char *text)
{
    json_object_object_add(object, name, json_object_new_string(text));
}

void atl_pbs_json_set_int(struct json_object *object, const char *name, int64_t value)
{
    json_object_object_add(object, name, json_object_new_int64(value));
}
