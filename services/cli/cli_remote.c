/* The REST transport. It uses libcurl and an API token. */
#include "cli.h"
#include "rest/curl.h"

#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli_channel.h"
#include "io/fs.h"
#include "pure/reason.h"
#include "pure/text.h"

enum { ANSWER_MAX = 64 << 20 };

struct remote {
    CURL *curl;
    char *base;          /* "https://host:8006/api2/json" */
    char *authorization; /* header line with the token */
    struct atl_buf answer;
    bool is_download; /* a successful answer goes to standard output */
};

static void remote_close(void *self)
{
    struct remote *remote = self;
    if (remote->curl != NULL)
        curl_easy_cleanup(remote->curl);
    if (remote->authorization != NULL)
        explicit_bzero(remote->authorization, strlen(remote->authorization));
    free(remote->authorization);
    free(remote->base);
    atl_buf_done(&remote->answer);
    free(remote);
}

static size_t on_data(char *bytes, size_t size, size_t count, void *user)
{
    struct remote *remote = user;
    long status = 0;
    (void)curl_easy_getinfo(remote->curl, CURLINFO_RESPONSE_CODE, &status);
    if (remote->is_download && status == 200)
        return atl_write_all(STDOUT_FILENO, bytes, size * count) ? size * count : 0;
    if (remote->answer.length + size * count > ANSWER_MAX)
        return 0;
    atl_buf_add(&remote->answer, bytes, size * count);
    return size * count;
}

static bool in_path(const struct atl_rpc *rpc, const char *name)
{
    const struct atl_field *field = atl_message_field(rpc->input, name);
    return field != NULL && (field->flags & ATL_F_PATH);
}

static void add_escaped(struct remote *remote, struct atl_buf *out, const char *text)
{
    char *escaped = curl_easy_escape(remote->curl, text, 0);
    atl_assert(escaped != NULL);
    atl_buf_text(out, escaped);
    curl_free(escaped);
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
        add_escaped(remote, url, value);
        at += length + 2;
    }
    return true;
}

static void build_form(struct remote *remote, const struct atl_rpc *rpc, const struct atl_param *params,
                       size_t count, struct atl_buf *form)
{
    for (size_t i = 0; i < count; i++) {
        if (in_path(rpc, params[i].name))
            continue;
        if (form->length > 0)
            atl_buf_char(form, '&');
        add_escaped(remote, form, params[i].name);
        atl_buf_char(form, '=');
        if (cli_is_new_position(rpc, &params[i]))
            atl_buf_text(form, "at%3A");
        add_escaped(remote, form, params[i].value);
    }
}

static enum atl_code code_of_status(long status, const char *message)
{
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

static enum atl_code read_answer(struct remote *remote, long status, struct atl_buf *ret_json,
                                 struct atl_errors *errors, struct atl_error *err)
{
    json_object *answer = remote->answer.data != NULL ? json_tokener_parse(remote->answer.data) : NULL;
    json_object *member = NULL;
    print_warnings(answer);
    if (status == 200 && json_object_is_type(answer, json_type_object)) {
        member = json_object_object_get(answer, "data");
        atl_buf_text(ret_json, json_object_to_json_string_ext(member, JSON_C_TO_STRING_PLAIN));
        (void)json_object_put(answer);
        return ATL_OK;
    }
    const char *message = "the answer has no message";
    if (json_object_is_type(answer, json_type_object) &&
        json_object_object_get_ex(answer, "message", &member))
        message = json_object_get_string(member);
    enum atl_code code = atl_fail(err, code_of_status(status, message), NULL, "%s", message);
    if (json_object_is_type(answer, json_type_object) &&
        json_object_object_get_ex(answer, "errors", &member) &&
        json_object_is_type(member, json_type_object)) {
        json_object_object_foreach(member, name, reason)
            atl_errors_add(errors, name, "%s", json_object_get_string(reason));
    }
    (void)json_object_put(answer);
    return code;
}

static enum atl_code perform_request(struct remote *remote, const char *url, struct atl_buf *ret_json,
                                     struct atl_errors *errors, struct atl_error *err)
{
    long status = 0;
    atl_buf_reset(&remote->answer);
    struct curl_slist *headers = curl_slist_append(NULL, remote->authorization);
    (void)curl_easy_setopt(remote->curl, CURLOPT_URL, url);
    (void)curl_easy_setopt(remote->curl, CURLOPT_HTTPHEADER, headers);
    CURLcode done = curl_easy_perform(remote->curl);
    curl_slist_free_all(headers);
    if (done != CURLE_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s: %s", remote->base, curl_easy_strerror(done));
    (void)curl_easy_getinfo(remote->curl, CURLINFO_RESPONSE_CODE, &status);
    return remote->is_download && status == 200 ? ATL_OK : read_answer(remote, status, ret_json, errors, err);
}

static int on_progress(void *user, curl_off_t down_total, curl_off_t down, curl_off_t up_total, curl_off_t up)
{
    const struct cli_file *file = user;
    (void)down_total;
    (void)down;
    (void)up_total;
    if (up > 0 && (uint64_t)up < file->size)
        cli_file_progress(file, (uint64_t)up);
    return 0;
}

/* Builds a multipart body: the parameters that are not in the path, then the file. */
static curl_mime *build_body(const struct remote *remote, const struct atl_rpc *rpc,
                             const struct atl_param *params, size_t count, const struct cli_file *file)
{
    curl_mime *mime = curl_mime_init(remote->curl);
    for (size_t i = 0; i < count; i++) {
        if (in_path(rpc, params[i].name) || strcmp(params[i].name, "filename") == 0)
            continue;
        curl_mimepart *field = curl_mime_addpart(mime);
        (void)curl_mime_name(field, params[i].name);
        (void)curl_mime_data(field, params[i].value, CURL_ZERO_TERMINATED);
    }
    curl_mimepart *part = curl_mime_addpart(mime);
    (void)curl_mime_name(part, "filename");
    (void)curl_mime_filedata(part, file->path);
    (void)curl_mime_filename(part, file->name); /* last, because curl_mime_filedata() sets a name too */
    return mime;
}

static enum atl_code upload_file(struct remote *remote, curl_mime *body, struct cli_file *file,
                                 const char *url, struct atl_buf *ret_json, struct atl_errors *errors,
                                 struct atl_error *err)
{
    CURL *curl = remote->curl;
    (void)curl_easy_setopt(curl, CURLOPT_MIMEPOST, body);
    (void)curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, "POST");
    (void)curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, 0L);
    (void)curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L); /* fail after a minute without progress */
    (void)curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, 60L);
    (void)curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    (void)curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    (void)curl_easy_setopt(curl, CURLOPT_XFERINFODATA, file);
    enum atl_code code = perform_request(remote, url, ret_json, errors, err);
    (void)curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, 0L);
    (void)curl_easy_setopt(curl, CURLOPT_MIMEPOST, NULL);
    cli_file_progress(file, file->size);
    return code;
}

static enum atl_code remote_call(void *self, const struct atl_rpc *rpc, const struct atl_param *params,
                                 size_t count, struct atl_buf *ret_json, struct atl_errors *errors,
                                 struct atl_error *err)
{
    struct remote *remote = self;
    if (rpc->path == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "this command works only as root on the node itself, without --host and ATOLL_HOST");
    ATL_BUF_AT_EXIT struct atl_buf url = {0};
    if (!build_url(remote, rpc, params, count, &url, err))
        return ATL_E_INVALID;
    if ((rpc->flags & ATL_R_UPLOAD) != 0) {
        struct cli_file file;
        ATL_TRY(cli_file_open(params, count, &file, err));
        curl_mime *body = build_body(remote, rpc, params, count, &file);
        enum atl_code code = upload_file(remote, body, &file, url.data, ret_json, errors, err);
        curl_mime_free(body);
        cli_file_close(&file);
        return code;
    }
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    build_form(remote, rpc, params, count, &form);
    bool body = rpc->verb == ATL_POST || rpc->verb == ATL_PUT;
    if (!body && form.length > 0)
        atl_buf_printf(&url, "?%s", form.data);
    static const char *const verbs[] = {"GET", "POST", "PUT", "DELETE"};
    (void)curl_easy_setopt(remote->curl, CURLOPT_POSTFIELDS, body ? (form.data ?: "") : NULL);
    if (!body)
        (void)curl_easy_setopt(remote->curl, CURLOPT_HTTPGET, 1L);
    (void)curl_easy_setopt(remote->curl, CURLOPT_CUSTOMREQUEST, verbs[rpc->verb]);
    remote->is_download = cli_is_download(rpc);
    (void)curl_easy_setopt(remote->curl, CURLOPT_TIMEOUT_MS,
                           remote->is_download ? 0L : (long)rpc->deadline_ms + 5000L);
    (void)curl_easy_setopt(remote->curl, CURLOPT_LOW_SPEED_LIMIT, remote->is_download ? 1L : 0L);
    (void)curl_easy_setopt(remote->curl, CURLOPT_LOW_SPEED_TIME, remote->is_download ? 3600L : 0L);
    return perform_request(remote, url.data, ret_json, errors, err);
}

static enum atl_code remote_attach(void *self, const struct cli_session *session,
                                   struct cli_channel *ret_channel, struct atl_error *err)
{
    struct remote *remote = self;
    ATL_BUF_AT_EXIT struct atl_buf url = {0};
    if (!build_url(remote, session->rpc, session->params, session->count, &url, err))
        return ATL_E_INVALID;
    url.length -= strlen("termproxy");
    atl_buf_text(&url, "vncwebsocket?port=");
    add_escaped(remote, &url, session->port);
    atl_buf_text(&url, "&vncticket=");
    add_escaped(remote, &url, session->ticket);
    return cli_channel_upgrade(remote->curl, url.data, remote->authorization, ret_channel, err);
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
    remote->base = base_of(args->host);
    remote->authorization = atl_format("Authorization: PVEAPIToken=%s", token);
    explicit_bzero(token, strlen(token));
    remote->curl = curl_easy_init();
    atl_assert(remote->curl != NULL);
    (void)curl_easy_setopt(remote->curl, CURLOPT_WRITEFUNCTION, on_data);
    (void)curl_easy_setopt(remote->curl, CURLOPT_WRITEDATA, remote);
    (void)curl_easy_setopt(remote->curl, CURLOPT_PROTOCOLS_STR, "https");
    (void)curl_easy_setopt(remote->curl, CURLOPT_CONNECTTIMEOUT, 10L);
    (void)curl_easy_setopt(remote->curl, CURLOPT_NOSIGNAL, 1L);
    const char *cacert = args->cacert ?: getenv("ATOLL_CACERT");
    if (cacert != NULL)
        (void)curl_easy_setopt(remote->curl, CURLOPT_CAINFO, cacert);
    *ret_transport = (struct cli_transport){
        .self = remote, .call = remote_call, .close = remote_close, .attach = remote_attach};
    return ATL_OK;
}
