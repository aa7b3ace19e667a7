/* Writes a request for a site, and makes its answer safe to pass on. */
#include "core/exchange.h"

#include "atoll/site/v1/view.msg.h"
#include "atoll/task/v1/task.atl.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"
#include "pure/codec/json_write.h"
#include "pure/codec/remote.h"

#define PATH_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~/%:@!+=,"

Atoll__Site__V1__Call *site_call_new(const struct atl_rpc *rpc, const ProtobufCMessage *input,
                                     struct atl_arena *arena)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    atl_params_encode(rpc->input, input, arena, &params, &count);
    atl_form_encode(params, count, &form);
    auto call = pb_site_call_new(arena);
    pb_site_call_set_verb(call, atl_remote_verb(rpc));
    pb_site_call_set_method(call, rpc->name);
    pb_site_call_set_form(call, atl_arena_strdup(arena, form.data ?: ""), form.length);
    return call;
}

enum atl_code site_request_read(const Atoll__Site__V1__Call *call, struct atl_arena *arena,
                                struct site_request *ret_request, struct atl_error *err)
{
    struct site_request request = {.rpc = call->method != NULL ? atl_contract_rpc(call->method) : NULL};
    if (call->method != NULL && (request.rpc == NULL || request.rpc->path == NULL ||
                                 strcmp(atl_remote_verb(request.rpc), call->verb) != 0))
        return atl_fail(err, ATL_E_INVALID, "method", "'%s' is not a method for %s", call->method,
                        call->verb);
    if (call->form.len > 0)
        ATL_TRY(atl_form_params((const char *)call->form.data, call->form.len, arena, &request.params,
                                &request.count, err));
    *ret_request = request;
    return ATL_OK;
}

static enum atl_code write_foreign_request(const char *path, const struct site_request *request,
                                           struct atl_arena *arena, struct atl_remote_request *ret_request,
                                           struct atl_error *err)
{
    if (path[0] != '/' || path[strspn(path, PATH_BYTES)] != '\0' || strstr(path, "/.") != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a path of the API", path);
    if (atl_text_begins(path, "/sites/"))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the view does not reach the sites of a site; add them here");
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    atl_form_encode(request->params, request->count, &form);
    *ret_request = (struct atl_remote_request){path, atl_arena_strdup(arena, form.data ?: "")};
    return ATL_OK;
}

enum atl_code site_request_write(const Atoll__Site__V1__Call *call, const struct site_request *request,
                                 struct atl_arena *arena, struct site_target *ret_target,
                                 struct atl_error *err)
{
    struct atl_remote_request remote = {.path = "", .form = ""};
    ATL_TRY(request->rpc != NULL
                ? atl_remote_params_write(request->rpc, request->params, request->count, arena, &remote, err)
                : write_foreign_request(call->path ?: "", request, arena, &remote, err));
    const bool has_body = call->verb[0] == 'P' && call->upload_type == NULL;
    const bool has_query = !has_body && remote.form[0] != '\0';
    *ret_target = (struct site_target){
        .path = has_query ? atl_arena_format(arena, "%s?%s", remote.path, remote.form) : remote.path,
        .body = has_body ? remote.form : NULL};
    return ATL_OK;
}

Atoll__Site__V1__Answer *site_answer_new(unsigned int status, const char *body, struct atl_arena *arena)
{
    auto answer = pb_site_answer_new(arena);
    answer->status = status;
    pb_site_answer_set_body(answer, atl_arena_strdup(arena, body), strlen(body));
    return answer;
}

Atoll__Site__V1__Answer *site_answer_failure(unsigned int status, const char *message,
                                             struct atl_arena *arena)
{
    return site_answer_new(status, atl_json_format(arena, "{'data':null,'message':'%s'}", message), arena);
}

Atoll__Site__V1__Answer *site_answer_read(long status, const char *reason, const char *body,
                                          struct atl_arena *arena)
{
    ATL_JSON_AT_EXIT json_object *parsed = atl_json_parse(body, strlen(body));
    if (status == 401) /* a client would end its own session */
        return site_answer_failure(SITE_STATUS_AWAY, "the site refuses the token, or a ticket in the request",
                                   arena);
    if (status == 200 && parsed != NULL)
        return site_answer_new(200, body, arena);
    if (status < 400 || status > 599)
        return site_answer_failure(502, "the answer of the site is not one of the API", arena);

    const char *message =
        reason[0] != '\0' ? reason : atl_arena_format(arena, "the site answers with status %ld", status);
    if (parsed == NULL)
        return site_answer_failure((unsigned int)status, message, arena);
    if (atl_json_text(parsed, "message")[0] == '\0')
        (void)json_object_object_add(parsed, "message", json_object_new_string(message));
    return site_answer_new((unsigned int)status,
                           json_object_to_json_string_ext(parsed, JSON_C_TO_STRING_PLAIN), arena);
}

static enum atl_code code_of_status(unsigned int status)
{
    if (status == SITE_STATUS_AWAY || status == SITE_STATUS_BROKEN || status == 503)
        return ATL_E_UNAVAILABLE;
    if (status == 501 || status == 404)
        return ATL_E_UNIMPLEMENTED;
    return status == 403 ? ATL_E_DENIED : ATL_E_STATE;
}

static enum atl_code read_failure(const Atoll__Site__V1__Answer *answer, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *parsed = atl_json_parse((const char *)answer->body.data, answer->body.len);
    const enum atl_code code = code_of_status(answer->status);
    const char *message = atl_json_text(parsed, "message");
    json_object *errors = atl_json_member(parsed, "errors", json_type_object);
    if (answer->status != 400 || errors == NULL || json_object_object_length(errors) == 0)
        return atl_fail(err, code, NULL, "%.*s", (int)strcspn(message, "\n"), message);
    const struct json_object_iterator first = json_object_iter_begin(errors);
    const char *name = json_object_iter_peek_name(&first);
    return atl_fail(err, code, NULL, "%s: %s", name, atl_json_text(errors, name));
}

enum atl_code site_answer_data(const Atoll__Site__V1__Answer *answer, json_object **data,
                               struct atl_error *err)
{
    if (answer->status != 200)
        return read_failure(answer, err);
    ATL_JSON_AT_EXIT json_object *parsed = atl_json_parse((const char *)answer->body.data, answer->body.len);
    (void)json_object_put(*data);
    *data = json_object_get(atl_json_get(parsed, "data"));
    return ATL_OK;
}

enum atl_code site_answer_reply(const Atoll__Site__V1__Answer *answer, const struct atl_rpc *rpc,
                                const ProtobufCMessage *input, struct atl_arena *arena,
                                const ProtobufCMessage **ret_reply, struct atl_error *err)
{
    if (answer->status == 200)
        return atl_remote_reply_read(rpc, (const char *)answer->body.data, answer->body.len, arena, ret_reply,
                                     err);
    if (answer->status == 400 && rpc == &atl_rpc_task_v1_Tasks_GetStatus &&
        ((const Atoll__Task__V1__GetStatusRequest *)input)->has_wait)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, "wait", "the site refuses the parameter");
    return read_failure(answer, err);
}

const char *site_answer_task(const Atoll__Site__V1__Answer *answer, struct atl_arena *arena)
{
    ATL_JSON_AT_EXIT json_object *parsed = atl_json_parse((const char *)answer->body.data, answer->body.len);
    const char *text = atl_json_trimmed(parsed, "data", arena)
                           ?: atl_json_trimmed(atl_json_get(parsed, "data"), "upid", arena);
    struct atl_upid upid;
    return text != NULL && atl_upid_from_text(text, &upid, NULL) == ATL_OK ? text : NULL;
}
