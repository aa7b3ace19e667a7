/* Reads and writes members of the JSON documents of backups. Pure. */
#ifndef ATL_BACKUP_FORMAT_MEMBERS_H
#define ATL_BACKUP_FORMAT_MEMBERS_H

#include <json-c/json.h> /* IWYU pragma: export */

#include "pure/base/base.h"

void atl_pbs_json_put_ptr(struct json_object **object);
#define ATL_PBS_JSON_AT_EXIT ATL_CLEANUP(atl_pbs_json_put_ptr)

/* Returns NULL unless the text is one JSON object. */
struct json_object *atl_pbs_json_parse(const char *text, size_t length);
/* The compact text, borrowed from the object. */
const char *atl_pbs_json_to_text(struct json_object *object);

/* `object` may be NULL or of another type. Returns NULL if the member is missing or has another type. */
struct json_object *atl_pbs_json_get(struct json_object *object, const char *name, enum json_type type);
const char *atl_pbs_json_get_text(struct json_object *object,
                                  const char *name); /* NULL also if it has a NUL */
/* Returns -1 unless the member is an integer that is not negative. */
int64_t atl_pbs_json_get_count(struct json_object *object, const char *name);
bool atl_pbs_json_get_flag(struct json_object *object, const char *name);

void atl_pbs_json_set_text(struct json_object *object, const char *name, const char *text);
void atl_pbs_json_set_int(struct json_object *object, const char *name, int64_t value);

#endif
