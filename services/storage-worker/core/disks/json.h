/* Reads the JSON of lsblk and smartctl. A missing key or a wrong type gives NULL, 0 or false. */
#ifndef WORKER_CORE_DISKS_JSON_H
#define WORKER_CORE_DISKS_JSON_H

#include <json-c/json.h>

#include "pure/arena.h"

void worker_json_release(struct json_object **object);
#define WORKER_JSON_AT_EXIT ATL_CLEANUP(worker_json_release)

struct json_object *worker_json_get(struct json_object *object, const char *key);
/* Returns a copy without the blanks at its ends, or NULL in place of an empty one. */
char *worker_json_text(struct json_object *object, const char *key, struct atl_arena *arena);
int64_t worker_json_number(struct json_object *object, const char *key);
/* Returns NULL after the last item. */
struct json_object *worker_json_item(struct json_object *object, const char *key, size_t index);

#endif
