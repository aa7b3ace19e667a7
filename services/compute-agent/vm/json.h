/* Builds JSON for QEMU, and reads its answers. Every reader accepts NULL and values of a wrong type. */
#ifndef COMPUTE_VM_JSON_H
#define COMPUTE_VM_JSON_H

#include <json-c/json.h>

#include "pure/base/base.h"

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

static inline bool compute_json_flag(struct json_object *json, const char *name)
{
    return json_object_get_boolean(compute_json_member(json, name));
}

static inline uint64_t compute_json_number(struct json_object *json, const char *name)
{
    return json_object_get_uint64(compute_json_member(json, name));
}

/* A member of an object: a text (copied) or any other value (taken). With neither, the member is left out. */
struct compute_json_field {
    const char *name;
    const char *text;
    struct json_object *json;
};

/* Returns an object, as in COMPUTE_JSON({"id", .text = id}, {"force", .json =
 * json_object_new_boolean(true)}). */
#define COMPUTE_JSON(...) compute_json_new_object((const struct compute_json_field[]){__VA_ARGS__, {0}})
/* Returns an array of values, which it takes. */
#define COMPUTE_JSON_LIST(...) compute_json_new_list((struct json_object *const[]){__VA_ARGS__, NULL})
struct json_object *compute_json_new_object(const struct compute_json_field *fields);
struct json_object *compute_json_new_list(struct json_object *const *values);
/* Takes the value. */
void compute_json_append(struct json_object *list, struct json_object *value);

#endif
