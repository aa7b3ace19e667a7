/* The REST transport. It uses an API token. */
#include "cli.h"

#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "channel.h"
#include "io/fs.h"
#include "pure/base/reason.h"
#include "pure/base/text.h"
#include "pure/formats/url.h"

constexpr int ANSWER_MAX = 64 << 20;
constexpr atl_ns CONNECT_TIMEOUT = 10 * ATL_SECOND;

struct remote {
    struct atl_http_policy policy;
    struct atl_http_client *client;
    char *base;          /* "https://host:8006/api2/json" */
    char *authorization; /* header line with the token */
    struct atl_buf answer;
    bool is_download; /* a successful answer goes to standard output */
    struct cli_file *upload;
};

static void remote_close(void *self)
{
    struct remote *remote = self;
    atl_http_client_free(&remote->client);
    if (remote->authorization != NULL)
        explicit_bzero(remote->authorization, strlen(remote->authorization));
    free(remote->authorization);
    free(remote->base);
    atl_buf_done(&remote->answer);
    free(remote);
}

static enum atl_code on_data(const void *bytes, size_t size, void *user, struct atl_error *err)
{
    struct remote *remote = user;
    if (remote->is_download && atl_http_client_reply(remote->client)->status == 200)
        return atl_write_all(STDOUT_FILENO, bytes, size)
                   ? ATL_OK
                   : atl_fail(err, ATL_E_IO, NULL, "cannot write to standard output");
    if (remote->answer.length + size > ANSWER_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the answer is larger than 64 MiB");
    atl_buf_add(&remote->answer, bytes, size);
    return ATL_OK;
}

static bool in_path(const struct atl_rpc *rpc, const char *name)
{
    const struct atl_field *field = atl_message_field(rpc->input, name);
    return field != NULL && (field->flags & ATL_F_PATH);
}

static void add_escaped(struct atl_buf *out, const char *text)
{
    atl_url_add_escaped(out, text, ATL_URL_UNRESERVED);
}

/* Fills the parameters into the path. Returns false if one is missing. */
static bool build_url(struct remote *remote, const struct atl_rpc *rpc, const struct atl_param *params,
                      size_t count, struct atl_buf *url, struct atl_error *err)
{
    atl_buf_text(url, remote->base);
    for (const char *at = rpc->path; *at != '\0';) {
        if (*at != '{') {
            atl_buf_char(url, *at++);
            continue;
        }
        size_t length = strcspn(at, "}") - 1;
        const char *value = NULL;
        for (size_t i = 0; i < count; i++)
            if (strlen(params[i].name) == length && strncmp(params[i].name, at + 1, length) == 0)
                value = params[i].value;
        if (value == NULL) {
            (void)atl_fail(err, ATL_E_INVALID, NULL, "the parameter %.*s is missing", (int)length, at + 1);
            return false;
        }
        add_escaped(url, value);
        at += length + 2;
    }
    return true;
}

static void build_form(const struct atl_rpc *rpc, const struct atl_param *params, size_t count,
                       struct atl_buf *form)
{
    for (size_t i = 0; i < count; i++) {
        if (in_path(rpc, params[i].name))
            continue;
        if (form->length > 0)
            atl_buf_char(form, '&');
        add_escaped(form, params[i].name);
        atl_buf_char(form, '=');
        if (cli_is_new_position(rpc, &params[i]))
            atl_buf_text(form, "at%3A");
        add_escaped(form, params[i].value);
    }
}

/* Some methods answer "exists" and "is missing" with 400, and a wrong parameter with 500. */
static enum atl_code code_of_status(struct cli_http_status http, const char *message)
{
    static const enum atl_code named[] = {ATL_E_INVALID, ATL_E_ABSENT, ATL_E_EXISTS};
    const long status = http.status;
    for (size_t i = 0; i < ATL_COUNT(named); i++)
        if (http.error_codes != NULL && strcmp(http.error_codes, atl_code_to_text(named[i])) == 0)
            return named[i];
    switch (status) {
    case 400:
        return ATL_E_INVALID;
    case 401:
        return ATL_E_UNAUTHENTICATED;
    case 403:
        return ATL_E_DENIED;
    case 501:
        return ATL_E_UNIMPLEMENTED;
    case 595:
    case 596:
        return ATL_E_UNAVAILABLE;
    default:
        return atl_reason_from_text(ATL_E_ABSENT, message) != ATL_REASON_NONE ? ATL_E_ABSENT : ATL_E_UNKNOWN;
    }
}

static void print_warnings(json_object *answer)
{
    json_object *list = NULL;
    if (!json_object_object_get_ex(answer, "warnings", &list) || !json_object_is_type(list, json_type_array))
        return;
    for (size_t i = 0; i < json_object_array_length(list); i++)
        if (json_object_is_type(json_object_array_get_idx(list, i), json_type_string))
            cli_warn(json_object_get_string(json_object_array_get_idx(list, i)));
}

enum atl_code cli_remote_read_answer(const char *body, struct cli_http_status http, struct atl_buf *ret_json,
                                     struct atl_errors *errors, struct atl_error *err)
{
    json_object *answer = body != NULL ? json_tokener_parse(body) : NULL;
    json_object *member = NULL;
    print_warnings(answer);
    if (http.status == 200 && json_object_is_type(answer, json_type_object)) {
        member = json_object_object_get(answer, "data");
        atl_buf_text(ret_json, json_object_to_json_string_ext(member, JSON_C_TO_STRING_PLAIN));
        (void)json_object_put(answer);
        return ATL_OK;
    }
    const char *message = "the answer has no message";
    if (json_object_is_type(answer, json_type_object) &&
        json_object_object_get_ex(answer, "message", &member))
        message = json_object_get_string(member);
    enum atl_code code = atl_fail(err, code_of_status(http, message), NULL, "%s", message);
    if (json_object_is_type(answer, json_type_object) &&
        json_object_object_get_ex(answer, "errors", &member) &&
        json_object_is_type(member, json_type_object)) {
        json_object_object_foreach(member, name, reason)
            atl_errors_add(errors, name, "%s", json_object_get_string(reason));
    }
    (void)json_object_put(answer);
    return code;
}

/* Completes the call with the token, sends it, and reads the answer. */
static enum atl_code send_call(struct remote *remote, struct atl_http_call call, struct atl_buf *ret_json,
                               struct atl_errors *errors, struct atl_error *err)
{
    const char *const headers[] = {remote->authorization, NULL};
    struct atl_error why = {0};
    call.headers = headers;
    call.consume = on_data;
    call.user = remote;
    atl_buf_reset(&remote->answer);
    if (atl_http_send(remote->client, &call, &why) != ATL_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s: %s", remote->base, why.text);

    const long status = atl_http_client_reply(remote->client)->status;
    const struct cli_http_status http = {status, atl_http_client_header(remote->client, "atoll-error")};
    return remote->is_download && status == 200
               ? ATL_OK
               : cli_remote_read_answer(remote->answer.data, http, ret_json, errors, err);
}

static void on_progress(uint64_t sent_bytes, void *user)
{
    const struct cli_file *file = ((const struct remote *)user)->upload;
    if (sent_bytes < file->size)
        cli_file_progress(file, sent_bytes);
}

/* Returns the names and values of the parameters that go before the file of an upload. */
static const char **list_fields(const struct atl_rpc *rpc, const struct atl_param *params, size_t count,
                                struct atl_arena *arena)
{
    const char **fields = atl_arena_array(arena, const char *, 2 * count + 1);
    const char **next = fields;
    for (size_t i = 0; i < count; i++) {
        if (in_path(rpc, params[i].name) || strcmp(params[i].name, "filename") == 0)
            continue;
        *next++ = params[i].name;
        *next++ = params[i].value;
    }
    return fields;
}

static enum atl_code upload_file(struct remote *remote, const char *const *fields, const char *url,
                                 struct atl_buf *ret_json, struct atl_errors *errors, struct atl_error *err)
{
    static const struct atl_http_limits limits = {.connect = CONNECT_TIMEOUT, .silence = ATL_MINUTE};
    struct cli_file *file = remote->upload;
    const struct atl_http_upload upload = {.fields = fields,
                                           .field = "filename",
                                           .path = file->path,
                                           .filename = file->name,
                                           .progress = on_progress};
    const struct atl_http_call call = {.url = url, .upload = &upload, .limits = &limits};
    const enum atl_code code = send_call(remote, call, ret_json, errors, err);
    cli_file_progress(file, file->size);
    return code;
}

static enum atl_code remote_call(void *self, const struct atl_rpc *rpc, const struct atl_param *params,
                                 size_t count, struct atl_buf *ret_json, struct atl_errors *errors,
                                 struct atl_error *err)
{
    static const char *const verbs[] = {"GET", "POST", "PUT", "DELETE"};
    struct remote *remote = self;
    if (rpc->path == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "this command works only as root on the node itself, without --host and ATOLL_HOST");
    ATL_BUF_AT_EXIT struct atl_buf url = {0};
    if (!build_url(remote, rpc, params, count, &url, err))
        return ATL_E_INVALID;
    remote->is_download = cli_is_download(rpc);

    if ((rpc->flags & ATL_R_UPLOAD) != 0) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct cli_file file;
        ATL_TRY(cli_file_open(params, count, &file, err));
        remote->upload = &file;
        const enum atl_code code =
            upload_file(remote, list_fields(rpc, params, count, &arena), url.data, ret_json, errors, err);
        cli_file_close(ATL_STEAL(remote->upload));
        return code;
    }

    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    build_form(rpc, params, count, &form);
    const bool has_body = rpc->verb == ATL_POST || rpc->verb == ATL_PUT;
    if (!has_body && form.length > 0)
        atl_buf_printf(&url, "?%s", form.data);

    struct atl_http_limits limits = {.connect = CONNECT_TIMEOUT};
    if (remote->is_download)
        limits.silence = ATL_HOUR;
    else
        limits.total = rpc->deadline_ms * ATL_MS + 5 * ATL_SECOND;
    const struct atl_http_call call = {.method = verbs[rpc->verb],
                                       .url = url.data,
                                       .body = has_body ? form.data ?: "" : NULL,
                                       .limits = &limits};
    return send_call(remote, call, ret_json, errors, err);
}

static enum atl_code remote_attach(void *self, const struct cli_session *session,
                                   struct cli_channel *ret_channel, struct atl_error *err)
{
    struct remote *remote = self;
    ATL_BUF_AT_EXIT struct atl_buf url = {0};
    if (!build_url(remote, session->rpc, session->params, session->count, &url, err))
        return ATL_E_INVALID;
    url.length = (size_t)(atl_path_name(url.data) - url.data);
    atl_buf_text(&url, "vncwebsocket?port=");
    add_escaped(&url, session->port);
    atl_buf_text(&url, "&vncticket=");
    add_escaped(&url, session->ticket);
    return cli_channel_upgrade(&remote->policy, url.data, remote->authorization, ret_channel, err);
}

static char *base_of(const char *host)
{
    if (!atl_text_begins(host, "https://")) {
        bool port = strchr(host, ':') != NULL;
        return atl_format("https://%s%s/api2/json", host, port ? "" : ":8006");
    }
    size_t length = strlen(host);
    while (length > 0 && host[length - 1] == '/')
        length--;
    return atl_format("%.*s/api2/json", (int)length, host);
}

enum atl_code cli_remote_open(const struct cli_args *args, struct cli_transport *ret_transport,
                              struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *token = NULL;
    ATL_TRY(cli_token_read(args, &token, err));
    atl_assert(token != NULL);
    struct remote *remote = atl_new0(struct remote);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_FREE_AT_EXIT char *base = base_of(args->host);
    remote->base = args->site != NULL
                       ? atl_format("%s/sites/%s/api", base, atl_url_escape(args->site, &arena))
                       : ATL_STEAL(base);
    remote->authorization = atl_format("Authorization: PVEAPIToken=%s", token);
    explicit_bzero(token, strlen(token));

    remote->policy =
        (struct atl_http_policy){.authorities = args->cacert ?: getenv("ATOLL_CACERT"),
                                 .takes_proxy_from_shell = true,
                                 .limits = {.connect = CONNECT_TIMEOUT, .total = CONNECT_TIMEOUT}};
    remote->client = atl_http_client_new(&remote->policy);
    *ret_transport = (struct cli_transport){
        .self = remote, .call = remote_call, .close = remote_close, .attach = remote_attach};
    return ATL_OK;
}
