/* Reads the JSON documents of image servers. */
#ifndef STORAGE_CORE_DOWNLOAD_JSON_H
#define STORAGE_CORE_DOWNLOAD_JSON_H

#include <json-c/json.h>

#include "pure/base.h"

#define STORAGE_JSON_AT_EXIT ATL_CLEANUP(storage_json_free)
void storage_json_free(json_object **object);

/* Returns NULL unless the text is a JSON object. */
json_object *storage_json_parse(const char *text, size_t length);
/* Returns the member if it has this type, or NULL. `object` may be NULL or of any type. */
json_object *storage_json_member(json_object *object, const char *key, json_type type);
/* The same for a string, which is borrowed. Returns "" instead of NULL. */
const char *storage_json_text(json_object *object, const char *key);
/* Returns 0 for NULL. */
size_t storage_json_length(json_object *array);

#endif
