/* The answer to one request, for HTTP/1.1 and HTTP/2. */
#include <json-c/json.h>

#include "store/server/server.h"

void backup_call_done(struct backup_call *call)
{
    backup_request_done(&call->request);
    atl_buf_done(&call->body);
    atl_buf_done(&call->reply);
}

enum atl_code backup_call_reply(struct backup_call *call, struct json_object *data)
{
    atl_buf_reset(&call->reply);
    atl_buf_text(&call->reply, "{\"data\":");
    atl_buf_text(&call->reply, json_object_to_json_string_ext(data, JSON_C_TO_STRING_NOSLASHESCAPE));
    atl_buf_char(&call->reply, '}');
    json_object_put(data);
    return ATL_OK;
}

const char *backup_call_seal(struct backup_call *call)
{
    if (call->error.code != ATL_OK) {
        atl_buf_reset(&call->reply);
        atl_buf_text(&call->reply, call->error.text);
        return "text/plain; charset=utf-8";
    }
    if (call->is_binary)
        return "application/octet-stream";
    if (call->reply.length == 0)
        (void)backup_call_reply(call, NULL);
    return "application/json;charset=UTF-8";
}
