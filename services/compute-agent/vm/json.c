/* Builds JSON values; see json.h. json-c fails only when it is out of memory, which is fatal. */
#include "vm/json.h"

struct json_object *compute_json_new_object(const struct compute_json_field *fields)
{
    struct json_object *object = json_object_new_object();
    atl_assert(object != NULL);
    for (const struct compute_json_field *field = fields; field->name != NULL; field++) {
        struct json_object *value = field->text != NULL ? json_object_new_string(field->text) : field->json;
        int failed = value != NULL ? json_object_object_add(object, field->name, value) : 0;
        atl_assert(failed == 0);
    }
    return object;
}

void compute_json_append(struct json_object *list, struct json_object *value)
{
    int failed = json_object_array_add(list, value);
    atl_assert(failed == 0);
}

struct json_object *compute_json_new_list(struct json_object *const *values)
{
    struct json_object *list = json_object_new_array();
    atl_assert(list != NULL);
    for (; *values != NULL; values++)
        compute_json_append(list, *values);
    return list;
}
