/* Writes a request for a site, and makes its answer safe to pass on. */
#include "core/exchange.h"

#include "atoll/site/v1/view.msg.h"
#include "pure/json_write.h"
#include "pure/text.h"
#include "pure/upid.h"
#include "pure/url.h"

#define PATH_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~/%:@!+=,"

enum atl_code site_request_read(const Atoll__Site__V1__Call *call, struct atl_arena *arena,
                                struct site_request *ret_request, struct atl_error *err)
{
    static const char *const verbs[] = {"GET", "POST", "PUT", "DELETE", ""};
    struct site_request request = {.rpc = call->method != NULL ? atl_contract_rpc(call->method) : NULL};
    if (call->method != NULL && (request.rpc == NULL || request.rpc->path == NULL ||
                                 strcmp(verbs[request.rpc->verb], call->verb) != 0))
        return atl_fail(err, ATL_E_INVALID, "method", "'%s' is not a method for %s", call->method,
                        call->verb);
    if (call->form.len > 0)
        ATL_TRY(atl_form_params((const char *)call->form.data, call->form.len, arena, &request.params,
                                &request.count, err));
    *ret_request = request;
    return ATL_OK;
}

static enum atl_code write_segment(const struct site_request *request, const char *name, struct atl_buf *out,
                                   struct atl_error *err)
{
    const char *value = site_request_value(request, name) ?: "";
    const bool may_have_slashes = strcmp(name, "volume") == 0 || strcmp(name, "cidr") == 0 ||
                                  strcmp(name, "subnet") == 0 || strcmp(name, "poolid") == 0;
    /* A site may decode the path before it splits it. */
    if (value[strspn(value, ".")] == '\0' || (!may_have_slashes && strpbrk(value, "/%?#") != NULL))
        return atl_fail(err, ATL_E_INVALID, name, "'%s' cannot be a part of a path", value);
    atl_url_add_escaped(out, value, ATL_URL_UNRESERVED);
    return ATL_OK;
}

static enum atl_code write_method_path(const struct site_request *request, struct atl_arena *arena,
                                       struct atl_buf *out, struct atl_error *err)
{
    for (const char *at = request->rpc->path; *at != '\0'; at++) {
        if (*at != '{') {
            atl_buf_char(out, *at);
            continue;
        }
        const char *name = atl_arena_strndup(arena, at + 1, strcspn(at + 1, "}"));
        ATL_TRY(write_segment(request, name, out, err));
        at += strlen(name) + 1;
    }
    return ATL_OK;
}

static enum atl_code write_foreign_path(const char *path, struct atl_buf *out, struct atl_error *err)
{
    if (path[0] != '/' || path[strspn(path, PATH_BYTES)] != '\0' || strstr(path, "/.") != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a path of the API", path);
    if (atl_text_begins(path, "/sites/"))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the view does not reach the sites of a site; add them here");
    atl_buf_text(out, path);
    return ATL_OK;
}

enum atl_code site_request_write(const Atoll__Site__V1__Call *call, const struct site_request *request,
                                 struct atl_arena *arena, struct site_target *ret_target,
                                 struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf path = {0};
    ATL_TRY(request->rpc != NULL ? write_method_path(request, arena, &path, err)
                                 : write_foreign_path(call->path ?: "", &path, err));

    struct atl_param *others = atl_arena_array(arena, struct atl_param, request->count + 1);
    size_t count = 0;
    for (size_t i = 0; i < request->count; i++)
        if (request->rpc == NULL ||
            strstr(request->rpc->path, atl_arena_format(arena, "{%s}", request->params[i].name)) == NULL)
            others[count++] = request->params[i];
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    atl_form_encode(others, count, &form);

    const bool has_body = call->verb[0] == 'P' && call->upload_type == NULL;
    if (!has_body && form.length > 0)
        atl_buf_printf(&path, "?%s", form.data);
    *ret_target = (struct site_target){.path = atl_arena_strdup(arena, path.data),
                                       .body = has_body ? atl_arena_strdup(arena, form.data ?: "") : NULL};
    return ATL_OK;
}

Atoll__Site__V1__Answer *site_answer_new(unsigned int status, const char *body, struct atl_arena *arena)
{
    Atoll__Site__V1__Answer *answer = pb_site_answer_new(arena);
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

enum atl_code site_answer_data(const Atoll__Site__V1__Answer *answer, json_object **data,
                               struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *parsed = atl_json_parse((const char *)answer->body.data, answer->body.len);
    if (answer->status == 200) {
        (void)json_object_put(*data);
        *data = json_object_get(atl_json_get(parsed, "data"));
        return ATL_OK;
    }

    const enum atl_code code = code_of_status(answer->status);
    const char *message = atl_json_text(parsed, "message");
    json_object *errors = atl_json_member(parsed, "errors", json_type_object);
    if (answer->status != 400 || errors == NULL || json_object_object_length(errors) == 0)
        return atl_fail(err, code, NULL, "%.*s", (int)strcspn(message, "\n"), message);
    const struct json_object_iterator first = json_object_iter_begin(errors);
    const char *name = json_object_iter_peek_name(&first);
    return atl_fail(err, code, NULL, "%s: %s", name, atl_json_text(errors, name));
}

const char *site_answer_task(const Atoll__Site__V1__Answer *answer, struct atl_arena *arena)
{
    ATL_JSON_AT_EXIT json_object *parsed = atl_json_parse((const char *)answer->body.data, answer->body.len);
    const char *text = atl_json_trimmed(parsed, "data", arena)
                           ?: atl_json_trimmed(atl_json_get(parsed, "data"), "upid", arena);
    struct atl_upid upid;
    return text != NULL && atl_upid_from_text(text, &upid, NULL) == ATL_OK ? text : NULL;
}
