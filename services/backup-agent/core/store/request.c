/* Reads the credentials and the parameters of a request to the backup server. */
#include "core/store/request.h"

#include <json-c/json.h>
#include <string.h>
#include <strings.h>

#include "backup/format/snapshot.h"
#include "pure/base/number.h"
#include "pure/codec/codec.h"
#include "pure/formats/json_strict.h"
#include "pure/formats/url.h"

constexpr int JSON_DEPTH_MAX = 4;

void backup_request_done(struct backup_request *request)
{
    json_object_put(request->params);
    atl_arena_done(&request->arena);
    *request = (struct backup_request){0};
}

/* Copies a text and undoes %XX. Returns NULL for a broken escape or a control byte. */
static char *decode_percent(struct atl_arena *arena, const char *text, size_t length)
{
    char *copy = atl_arena_strndup(arena, text, length);
    return atl_url_unescape_strictly(copy) ? copy : NULL;
}

static void read_authorization(struct backup_request *request, const char *value)
{
    static const char scheme[] = "PBSAPIToken";
    size_t length = sizeof scheme - 1;
    if (strncmp(value, scheme, length) != 0 || (value[length] != '=' && value[length] != ' '))
        return;
    char *token = decode_percent(&request->arena, value + length + 1, strlen(value + length + 1));
    char *colon = token != NULL ? strchr(token, ':') : NULL;
    if (colon != NULL) {
        *colon = '=';
        request->token = token;
    }
}

static void read_cookies(struct backup_request *request, const char *value)
{
    static const char *const names[] = {"PBSAuthCookie=", "__Host-PBSAuthCookie="};
    while (*value != '\0') {
        size_t length = strcspn(value, ";");
        for (size_t i = 0; i < ATL_COUNT(names); i++) {
            size_t skip = strlen(names[i]);
            if (strncmp(value, names[i], skip) == 0)
                request->ticket = decode_percent(&request->arena, value + skip, length - skip);
        }
        value += length;
        value += strspn(value, "; ");
    }
}

static void read_header(struct backup_request *request, const struct atl_http_header *header)
{
    if (strcmp(header->name, "content-type") == 0)
        request->content_type = atl_arena_strdup(&request->arena, header->value);
    else if (strcmp(header->name, "upgrade") == 0)
        request->upgrade = atl_arena_strdup(&request->arena, header->value);
    else if (strcmp(header->name, "csrfpreventiontoken") == 0)
        request->csrf = atl_arena_strdup(&request->arena, header->value);
    else if (strcmp(header->name, "authorization") == 0)
        read_authorization(request, header->value);
    else if (strcmp(header->name, "cookie") == 0)
        read_cookies(request, header->value);
}

enum atl_code backup_request_read_head(struct backup_request *request, const struct atl_http_head *head,
                                       struct atl_error *err)
{
    if (head->method == NULL || head->path[0] != '/')
        return atl_fail(err, ATL_E_INVALID, NULL, "the request needs a method and a path");
    if (atl_http_head_find(head, "transfer-encoding") != NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "send Content-Length instead of Transfer-Encoding");

    const char *path = head->path + strspn(head->path, "/");
    request->method = atl_arena_strdup(&request->arena, head->method);
    request->path = decode_percent(&request->arena, path, strlen(path));
    request->query = atl_arena_strdup(&request->arena, head->query);
    if (request->path == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "bad request target");

    request->content_length = head->content_length > 0 ? (uint64_t)head->content_length : 0;
    for (size_t i = 0; i < head->header_count; i++)
        read_header(request, &head->headers[i]);
    return ATL_OK;
}

/* A form repeats the name of a list. For other parameters, the last value counts. */
static void add_param(struct backup_request *request, const struct atl_param *param)
{
    struct json_object *value = json_object_new_string(param->value);
    if (strcmp(param->name, "group-filter") != 0) {
        json_object_object_add(request->params, param->name, value);
        return;
    }
    struct json_object *list = json_object_object_get(request->params, param->name);
    if (!json_object_is_type(list, json_type_array)) {
        list = json_object_new_array();
        json_object_object_add(request->params, param->name, list);
    }
    json_object_array_add(list, value);
}

static enum atl_code add_form(struct backup_request *request, const char *text, size_t length,
                              struct atl_error *err)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    ATL_TRY(atl_form_params(text, length, &request->arena, &params, &count, err));
    for (size_t i = 0; i < count; i++)
        if (params[i].value != NULL)
            add_param(request, &params[i]);
    return ATL_OK;
}

static struct json_object *parse_object(const struct atl_buf *body)
{
    struct json_tokener *tokener = json_tokener_new_ex(JSON_DEPTH_MAX);
    atl_assert(tokener != NULL);
    struct json_object *object =
        atl_json_parse_strict(tokener, JSON_TOKENER_VALIDATE_UTF8, body->data, body->length).object;
    json_tokener_free(tokener);
    if (json_object_is_type(object, json_type_object))
        return object;
    json_object_put(object);
    return NULL;
}

enum atl_code backup_request_read_params(struct backup_request *request, const struct atl_buf *body,
                                         struct atl_error *err)
{
    bool has_body = body != NULL && body->length > 0;
    if (has_body && body->length > BACKUP_PARAMS_BYTES_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the parameters are larger than 2 MiB");
    bool is_json = has_body && request->content_type != NULL &&
                   strncasecmp(request->content_type, "application/json", 16) == 0;
    request->params = is_json ? parse_object(body) : json_object_new_object();
    if (request->params == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the body is not a JSON object");
    if (has_body && !is_json)
        ATL_TRY(add_form(request, body->data, body->length, err));
    if (request->query != NULL)
        ATL_TRY(add_form(request, request->query, strlen(request->query), err));
    return ATL_OK;
}

static void record_fault(struct backup_request *request, const char *name, const char *why)
{
    if (request->fault.code == ATL_OK)
        (void)atl_fail(&request->fault, ATL_E_INVALID, name, "parameter '%s' %s", name, why);
}

const char *backup_param_text(struct backup_request *request, const char *name, const char *fallback)
{
    struct json_object *value = json_object_object_get(request->params, name);
    if (value == NULL)
        return fallback;
    const char *text = json_object_get_string(value);
    if (json_object_is_type(value, json_type_array) || json_object_is_type(value, json_type_object) ||
        (json_object_is_type(value, json_type_string) &&
         strlen(text) != (size_t)json_object_get_string_len(value))) {
        record_fault(request, name, "must be a single value");
        return fallback;
    }
    return atl_arena_strdup(&request->arena, text);
}

uint64_t backup_param_number(struct backup_request *request, const char *name, uint64_t fallback)
{
    const char *text = backup_param_text(request, name, NULL);
    int64_t number = 0;
    if (text == NULL)
        return fallback;
    if (atl_int_from_text(text, &number) && number >= 0)
        return (uint64_t)number;
    record_fault(request, name, "must be a number that is not negative");
    return fallback;
}

bool backup_param_flag(struct backup_request *request, const char *name, bool fallback)
{
    const char *text = backup_param_text(request, name, NULL);
    bool flag = fallback;
    if (text != NULL && !atl_bool_from_text(text, &flag))
        record_fault(request, name, "must be true or false");
    return flag;
}

const char *backup_param_need_text(struct backup_request *request, const char *name)
{
    if (json_object_object_get(request->params, name) == NULL)
        record_fault(request, name, "is missing");
    return backup_param_text(request, name, "");
}

uint64_t backup_param_need_number(struct backup_request *request, const char *name)
{
    (void)backup_param_need_text(request, name);
    return backup_param_number(request, name, 0);
}

struct atl_pbs_digest backup_param_need_digest(struct backup_request *request, const char *name)
{
    struct atl_pbs_digest digest = {0};
    if (!atl_pbs_digest_from_text(backup_param_need_text(request, name), &digest))
        record_fault(request, name, "must be 64 hexadecimal digits");
    return digest;
}

const char *backup_param_namespace(struct backup_request *request, const char *name)
{
    const char *ns = backup_param_text(request, name, "");
    if (atl_pbs_namespace_valid(ns))
        return ns;
    record_fault(request, name, "is not a valid namespace");
    return "";
}

unsigned int backup_param_depth(struct backup_request *request)
{
    uint64_t depth = backup_param_number(request, "max-depth", ATL_PBS_NAMESPACE_DEPTH_MAX);
    return depth < ATL_PBS_NAMESPACE_DEPTH_MAX ? (unsigned int)depth : ATL_PBS_NAMESPACE_DEPTH_MAX;
}

const char *backup_param_words(struct backup_request *request, const char *name)
{
    ATL_BUF_AT_EXIT struct atl_buf words = {0};
    struct json_object *list = json_object_object_get(request->params, name);
    if (!json_object_is_type(list, json_type_array))
        return backup_param_text(request, name, NULL);
    for (size_t i = 0; i < json_object_array_length(list); i++) {
        struct json_object *item = json_object_array_get_idx(list, i);
        size_t length = (size_t)json_object_get_string_len(item); /* 0 unless it is a string */
        if (length == 0 || strcspn(json_object_get_string(item), " ") != length)
            record_fault(request, name, "must be a list of texts without blanks");
        else
            atl_buf_printf(&words, "%s%s", words.length > 0 ? " " : "", json_object_get_string(item));
    }
    return words.length > 0 ? atl_arena_strdup(&request->arena, words.data) : NULL;
}

enum atl_code backup_params_check(const struct backup_request *request, struct atl_error *err)
{
    if (request->fault.code != ATL_OK && err != NULL)
        *err = request->fault;
    return request->fault.code;
}

int backup_status_of(enum atl_code code)
{
    switch (code) {
    case ATL_OK:
        return 200;
    case ATL_E_UNAUTHENTICATED:
        return 401;
    case ATL_E_DENIED:
        return 403;
    case ATL_E_ABSENT:
        return 404;
    case ATL_E_IO:
    case ATL_E_INTERNAL:
        return 500;
    case ATL_E_UNIMPLEMENTED:
        return 501;
    case ATL_E_UNAVAILABLE:
    case ATL_E_DEADLINE:
        return 503;
    default:
        return 400;
    }
}
