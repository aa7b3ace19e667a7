/* Typed access to the JSON of other programs. A missing key or a wrong type gives NULL, "" or 0. */
#ifndef ATL_PURE_JSON_READ_H
#define ATL_PURE_JSON_READ_H

#include <json-c/json.h>

#include "pure/base/arena.h"

#define ATL_JSON_AT_EXIT ATL_CLEANUP(atl_json_free)
void atl_json_free(json_object **object);

/* Returns NULL unless the text is a JSON object. */
json_object *atl_json_parse(const char *text, size_t length);

/* Each `object` and `array` below may be NULL or of any type. The results are borrowed from it. */
json_object *atl_json_get(json_object *object, const char *key);
json_object *atl_json_member(json_object *object, const char *key, json_type type);
const char *atl_json_text(json_object *object, const char *key);
/* Returns a copy without the blanks at its ends, or NULL in place of an empty one. */
char *atl_json_trimmed(json_object *object, const char *key, struct atl_arena *arena);
/* These two also read a number in a string, and a boolean. The first gives 0 for a fraction. */
int64_t atl_json_number(json_object *object, const char *key);
double atl_json_real(json_object *object, const char *key);

size_t atl_json_length(const json_object *array);
/* These two return NULL after the last item. */
json_object *atl_json_at(json_object *array, size_t index);
json_object *atl_json_item(json_object *object, const char *key, size_t index);
/* Returns the first item whose member has this value, as a string or a number. */
json_object *atl_json_find(json_object *array, const char *key, const char *value);
/* Returns a new object that maps these values to the items. The caller frees it. */
json_object *atl_json_index(json_object *array, const char *key);

#endif
