/* Turns the refusals of a backup server into errors. */
#include "backup/format/http_reply.h"

#include <string.h>

#include "backup/format/members.h"

static enum atl_code code_of_status(int status)
{
    switch (status) {
    case 400:
        return ATL_E_INVALID;
    case 401:
        return ATL_E_UNAUTHENTICATED;
    case 403:
        return ATL_E_DENIED;
    case 404:
        return ATL_E_ABSENT;
    case 503:
        return ATL_E_UNAVAILABLE;
    default:
        return ATL_E_IO;
    }
}

enum atl_code atl_pbs_http_fail(int status, const struct atl_buf *body, struct atl_error *err)
{
    ATL_PBS_JSON_AT_EXIT struct json_object *json = atl_pbs_json_parse(body->data, body->length);
    struct json_object *errors = atl_pbs_json_get(json, "errors", json_type_object);
    bool detailed = errors && json_object_object_length(errors) > 0;
    const char *message = atl_pbs_json_get_text(json, "message");
    if (!message)
        message = body->length ? body->data : "no reason given";
    size_t length = strnlen(message, ATL_TEXT_MAX);
    while (length > 0 && message[length - 1] == '\n')
        length--;
    return atl_fail(err, code_of_status(status), NULL, "the backup server answered %d: %.*s%s%s", status,
                    (int)length, message, detailed ? " " : "", detailed ? atl_pbs_json_to_text(errors) : "");
}
