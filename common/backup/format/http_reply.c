/* Reads the HTTP/1.1 replies and the errors of a backup server. */
#include "backup/format/http_reply.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "backup/format/members.h"
#include "pure/text.h"

enum { HEAD_MAX = 65536 };

/* Returns the start of a header's value, or NULL. `name` includes the colon. */
static const char *find_header(const char *head, const char *name)
{
    for (const char *line = strstr(head, "\r\n"); line; line = strstr(line + 2, "\r\n"))
        if (strncasecmp(line + 2, name, strlen(name)) == 0)
            return line + 2 + strlen(name) + strspn(line + 2 + strlen(name), " \t");
    return NULL;
}

/* `at` is followed by a NUL at `end`. With `body` NULL, only checks that the chunks are complete. */
static enum atl_pbs_http_state join_chunks(const char *at, const char *end, struct atl_buf *body)
{
    for (;;) {
        const char *line_end = memmem(at, (size_t)(end - at), "\r\n", 2);
        if (!line_end)
            return ATL_PBS_HTTP_INCOMPLETE;
        if (strspn(at, "0123456789abcdefABCDEF") == 0)
            return ATL_PBS_HTTP_BAD;
        unsigned long long size = strtoull(at, NULL, 16);
        at = line_end + 2;
        if (size == 0)
            return ATL_PBS_HTTP_COMPLETE;
        if (end - at < 2 || size > (size_t)(end - at - 2))
            return ATL_PBS_HTTP_INCOMPLETE;
        if (body)
            atl_buf_add(body, at, size);
        at += size + 2;
    }
}

static enum atl_pbs_http_state read_body(const char *head, const char *at, const char *end, bool ended,
                                         struct atl_buf *body)
{
    if (find_header(head, "transfer-encoding:")) {
        enum atl_pbs_http_state state = join_chunks(at, end, NULL);
        return state == ATL_PBS_HTTP_COMPLETE ? join_chunks(at, end, body) : state;
    }
    const char *length = find_header(head, "content-length:");
    if (length && strspn(length, "0123456789") == 0)
        return ATL_PBS_HTTP_BAD;
    unsigned long long size = length ? strtoull(length, NULL, 10) : (size_t)(end - at);
    if (size > (size_t)(end - at) || (!length && !ended))
        return ATL_PBS_HTTP_INCOMPLETE;
    atl_buf_add(body, at, size);
    return ATL_PBS_HTTP_COMPLETE;
}

enum atl_pbs_http_state atl_pbs_http_parse(const struct atl_buf *received, bool ended, int *ret_status,
                                           struct atl_buf *body)
{
    size_t searched = received->length < HEAD_MAX ? received->length : HEAD_MAX;
    const char *head_end = searched ? memmem(received->data, searched, "\r\n\r\n", 4) : NULL;
    if (!head_end)
        return ended || searched == HEAD_MAX ? ATL_PBS_HTTP_BAD : ATL_PBS_HTTP_INCOMPLETE;
    ATL_FREE_AT_EXIT char *head = atl_strndup(received->data, (size_t)(head_end - received->data));
    if (strlen(head) < 12 || !atl_text_begins(head, "HTTP/1.") || strspn(head + 9, "0123456789") != 3)
        return ATL_PBS_HTTP_BAD;
    int status = (int)strtol(head + 9, NULL, 10);
    const char *at = head_end + 4, *end = received->data + received->length;
    enum atl_pbs_http_state state = ATL_PBS_HTTP_COMPLETE;
    atl_buf_reset(body);
    if (status == 101)
        atl_buf_add(body, at, (size_t)(end - at));
    else
        state = read_body(head, at, end, ended, body);
    if (state == ATL_PBS_HTTP_COMPLETE)
        *ret_status = status;
    return state == ATL_PBS_HTTP_INCOMPLETE && ended ? ATL_PBS_HTTP_BAD : state;
}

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
