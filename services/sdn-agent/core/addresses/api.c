/* Sends a request and reads the answer; see api.h. */
#include "core/addresses/api.h"

#include <string.h>

#include "pure/codec/json_write.h"

constexpr int HTTP_OK = 200;
constexpr int HTTP_REDIRECT = 300;
constexpr int HTTP_FORBIDDEN = 403;
constexpr int HTTP_NOT_FOUND = 404;

static const char *find_reason(json_object *body, const struct atl_buf *answer)
{
    static const char *const keys[] = {"error", "detail", "message"};
    for (size_t i = 0; i < ATL_COUNT(keys); i++)
        if (atl_json_text(body, keys[i])[0] != '\0')
            return atl_json_text(body, keys[i]);
    return body != NULL ? answer->data : "no reason given";
}

static enum atl_code code_of_status(long status, bool has_body)
{
    if (status == HTTP_FORBIDDEN)
        return ATL_E_DENIED;
    return status == HTTP_NOT_FOUND && has_body ? ATL_E_ABSENT : ATL_E_STATE;
}

enum atl_code sdn_api_call(const struct sdn_api *api, struct sdn_api_request request,
                           json_object **ret_answer, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf answer = {0};
    ATL_BUF_AT_EXIT struct atl_buf wrapped = {0};
    long status = 0;
    ATL_TRY(api->send(api, &request, &status, &answer, err));
    atl_json_add(&wrapped, "{'body':%s}", answer.length > 0 ? answer.data : "null");
    ATL_JSON_AT_EXIT json_object *whole = atl_json_parse(wrapped.data, wrapped.length);
    json_object *body = atl_json_get(whole, "body");
    if (status < HTTP_OK || status >= HTTP_REDIRECT)
        return atl_fail(err, code_of_status(status, body != NULL), NULL,
                        "%s %s answered with status %ld: %.200s", request.method, request.path, status,
                        find_reason(body, &answer));
    if (whole == NULL || (body == NULL && strcmp(request.method, "GET") == 0))
        return atl_fail(err, ATL_E_STATE, NULL, "%s %s answered without JSON; check url", request.method,
                        request.path);
    if (ret_answer != NULL)
        *ret_answer = ATL_STEAL(whole);
    return ATL_OK;
}
