/* Reads the JSON answers of QEMU and qemu-img. Every function accepts NULL and values of a wrong type. */
#ifndef COMPUTE_VM_JSON_H
#define COMPUTE_VM_JSON_H

#include <json-c/json.h>

#include "pure/base.h"

static inline void compute_json_free(struct json_object **json)
{
    json_object_put(*json);
}
#define COMPUTE_JSON_AT_EXIT ATL_CLEANUP(compute_json_free)

static inline struct json_object *compute_json_member(struct json_object *json, const char *name)
{
    struct json_object *value = NULL;
    return json_object_object_get_ex(json, name, &value) ? value : NULL;
}

static inline const char *compute_json_text(struct json_object *json, const char *name)
{
    const char *text = json_object_get_string(compute_json_member(json, name));
    return text != NULL ? text : "";
}

static inline size_t compute_json_count(const struct json_object *list)
{
    return json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
}

#endif
