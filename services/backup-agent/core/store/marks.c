/* Notes and verification state; see marks.h. */
#include "core/store/marks.h"

#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

#include "pure/codec/guest_identity.h"

static const char *text_of(struct json_object *object, const char *name)
{
    struct json_object *value = NULL;
    if (!json_object_object_get_ex(object, name, &value) || !json_object_is_type(value, json_type_string))
        return "";
    return json_object_get_string(value);
}

/* The start is the field before the type. The UPID of a backup server has one number more than ours. */
static int64_t start_of(const char *upid)
{
    size_t colons = 0;
    for (const char *at = upid; *at != '\0'; at++)
        colons += *at == ':';
    if (colons != 8 && colons != 9)
        return 0;
    for (; colons > 4; upid++)
        colons -= *upid == ':';
    return strspn(upid, "0123456789ABCDEF") == 8 ? strtoll(upid, NULL, 16) : 0;
}

struct backup_marks backup_marks_read(const struct atl_pbs_manifest *manifest)
{
    struct json_object *verified = json_object_object_get(manifest->unprotected, "verify_state");
    struct backup_marks marks = {.notes = text_of(manifest->unprotected, "notes"),
                                 .identity = text_of(manifest->unprotected, ATL_PBS_IDENTITY),
                                 .verify_state = text_of(verified, "state"),
                                 .verify_upid = text_of(verified, "upid")};
    if (strcmp(marks.verify_state, "ok") != 0 && strcmp(marks.verify_state, "failed") != 0)
        marks.verify_state = "";
    if (!atl_guest_identity_is_valid(marks.identity))
        marks.identity = "";
    marks.verify_time = start_of(marks.verify_upid);
    for (size_t i = 0; i < manifest->file_count; i++) {
        marks.size += manifest->files[i].size;
        marks.encrypted = marks.encrypted || manifest->files[i].crypt_mode == ATL_PBS_CRYPT_ENCRYPT;
    }
    return marks;
}

void backup_marks_set_notes(struct atl_pbs_manifest *manifest, const char *notes)
{
    json_object_object_add(manifest->unprotected, "notes", json_object_new_string(notes));
}

void backup_marks_set_verified(struct atl_pbs_manifest *manifest, const char *state, const char *upid)
{
    json_object_object_del(manifest->unprotected, "verify_state");
    if (state == NULL)
        return;
    struct json_object *verified = json_object_new_object();
    json_object_object_add(verified, "state", json_object_new_string(state));
    json_object_object_add(verified, "upid", json_object_new_string(upid));
    json_object_object_add(manifest->unprotected, "verify_state", verified);
}
