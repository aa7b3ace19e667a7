/* REST client for the gateway of a cluster node. */
#include "rest/peer.h"

#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

#include "http/client.h"
#include "pure/codec/remote.h"
#include "pure/formats/url.h"

constexpr int HEADERS_MAX = 8;
constexpr int HTTP_OK = 200;

struct atl_peer {
    struct atl_http_policy policy;
    struct atl_http_client *client; /* NULL until the first request */
    char *endpoint;
    char *fingerprint;
    struct atl_buf form;
    char *headers[HEADERS_MAX + 1];
    size_t header_count;
};

struct atl_peer *atl_peer_new(const char *endpoint, const char *fingerprint)
{
    struct atl_peer *peer = atl_new0(struct atl_peer);
    peer->endpoint = atl_strdup(endpoint);
    peer->fingerprint = fingerprint != NULL ? atl_strdup(fingerprint) : NULL;
    peer->policy = (struct atl_http_policy){.fingerprint = peer->fingerprint,
                                            .limits = {.connect = 5 * ATL_SECOND, .total = 40 * ATL_SECOND}};
    return peer;
}

void atl_peer_limit_answer(struct atl_peer *peer, size_t bytes)
{
    peer->policy.limits.answer_bytes = bytes;
}

void atl_peer_limit(struct atl_peer *peer, unsigned int seconds)
{
    peer->policy.limits.connect = peer->policy.limits.total = seconds * ATL_SECOND;
}

static void wipe_form(struct atl_peer *peer)
{
    if (peer->form.data != NULL) /* it may hold a password */
        explicit_bzero(peer->form.data, peer->form.capacity);
    atl_buf_reset(&peer->form);
}

void atl_peer_free(struct atl_peer **pointer)
{
    struct atl_peer *peer = *pointer;
    *pointer = NULL;
    if (peer == NULL)
        return;
    wipe_form(peer);
    atl_buf_done(&peer->form);
    for (size_t i = 0; i < peer->header_count; i++) {
        explicit_bzero(peer->headers[i], strlen(peer->headers[i]));
        free(peer->headers[i]);
    }
    atl_http_client_free(&peer->client);
    free(peer->fingerprint);
    free(peer->endpoint);
    free(peer);
}

/* --- requests --- */

void atl_peer_param(struct atl_peer *peer, const char *name, const char *value)
{
    atl_buf_printf(&peer->form, "%s%s=", peer->form.length > 0 ? "&" : "", name);
    atl_url_add_escaped(&peer->form, value, ATL_URL_UNRESERVED);
}

const char *atl_peer_text(struct json_object *data, const char *name)
{
    struct json_object *value = NULL;
    if (!json_object_object_get_ex(data, name, &value) || !json_object_is_type(value, json_type_string))
        return NULL;
    return json_object_get_string(value);
}

/* Returns the first parameter error of an answer, or its message. */
static const char *get_error_text(const struct atl_peer *peer, struct json_object *answer)
{
    struct json_object *errors = NULL;
    if (json_object_object_get_ex(answer, "errors", &errors) &&
        json_object_is_type(errors, json_type_object) && json_object_object_length(errors) > 0) {
        struct json_object_iterator first = json_object_iter_begin(errors);
        return json_object_get_string(json_object_iter_peek_value(&first));
    }
    const char *message = atl_peer_text(answer, "message");
    if (message != NULL)
        return message;
    const char *reason = atl_http_client_reply(peer->client)->reason; /* Proxmox VE puts its message there */
    return reason[0] != '\0' ? reason : "no reason given";
}

static enum atl_code parse_answer(struct atl_peer *peer, struct json_object **ret_data, struct atl_error *err)
{
    const long status = atl_http_client_reply(peer->client)->status;
    struct json_object *answer = json_tokener_parse(atl_http_client_reply(peer->client)->body.data);
    struct json_object *data = NULL;
    enum atl_code code = ATL_OK;
    if (answer == NULL || !json_object_is_type(answer, json_type_object))
        code = atl_fail(err, ATL_E_STATE, NULL, "%s answered with status %ld and without JSON: %s",
                        peer->endpoint, status, get_error_text(peer, NULL));
    else if (status != HTTP_OK)
        code =
            atl_fail(err, ATL_E_STATE, NULL, "%s answered: %s", peer->endpoint, get_error_text(peer, answer));
    else if (!json_object_object_get_ex(answer, "data", &data))
        code = atl_fail(err, ATL_E_STATE, NULL, "%s answered without data", peer->endpoint);
    if (code == ATL_OK)
        *ret_data = json_object_get(data);
    json_object_put(answer);
    return code;
}

static enum atl_code send_request(struct atl_peer *peer, const char *method, const char *url,
                                  const char *body, struct atl_error *err)
{
    const struct atl_http_call call = {.method = method,
                                       .url = url,
                                       .headers = (const char *const *)peer->headers,
                                       .body = body,
                                       .limits = &peer->policy.limits};
    struct atl_error why = {0};
    if (peer->client == NULL)
        peer->client = atl_http_client_new(&peer->policy);
    const enum atl_code code = atl_http_send(peer->client, &call, &why);
    wipe_form(peer);

    if (code == ATL_E_UNAUTHENTICATED && peer->fingerprint != NULL)
        return atl_fail(err, ATL_E_DENIED, "fingerprint",
                        "the certificate of %s has a different fingerprint; nothing was sent to it",
                        peer->endpoint);
    if (code != ATL_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot reach %s: %s", peer->endpoint, why.text);
    return ATL_OK;
}

enum atl_code atl_peer_call(struct atl_peer *peer, const char *method, const char *path,
                            struct json_object **ret_data, struct atl_error *err)
{
    const bool has_body = strcmp(method, "POST") == 0 || strcmp(method, "PUT") == 0;
    const char *form = peer->form.length > 0 ? peer->form.data : "";
    const char *query = has_body ? "" : form;
    char *url ATL_FREE_AT_EXIT =
        atl_format("https://%s/api2/json%s%s%s", peer->endpoint, path, query[0] != '\0' ? "?" : "", query);
    ATL_TRY(send_request(peer, method, url, has_body ? form : NULL, err));
    return parse_answer(peer, ret_data, err);
}

enum atl_code atl_peer_call_method(struct atl_peer *peer, const struct atl_rpc *rpc,
                                   const ProtobufCMessage *input, struct atl_arena *arena,
                                   const ProtobufCMessage **ret_output, struct atl_error *err)
{
    struct atl_remote_request request;
    struct json_object *data = NULL;
    ATL_TRY(atl_remote_request_write(rpc, input, arena, &request, err));
    atl_buf_text(&peer->form, request.form);
    ATL_TRY(atl_peer_call(peer, atl_remote_verb(rpc), request.path, &data, err));
    json_object_put(data);
    const struct atl_http_reply *reply = atl_http_client_reply(peer->client);
    return atl_remote_reply_read(rpc, reply->body.data, reply->body.length, arena, ret_output, err);
}

static enum atl_code call_for_data(struct atl_peer *peer, const char *method, const char *path,
                                   struct json_object **ret_data, struct atl_error *err)
{
    ATL_TRY(atl_peer_call(peer, method, path, ret_data, err));
    if (*ret_data == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s answered without data", peer->endpoint);
    return ATL_OK;
}

enum atl_code atl_peer_post(struct atl_peer *peer, const char *path, struct json_object **ret_data,
                            struct atl_error *err)
{
    return call_for_data(peer, "POST", path, ret_data, err);
}

enum atl_code atl_peer_get(struct atl_peer *peer, const char *path, struct json_object **ret_data,
                           struct atl_error *err)
{
    return call_for_data(peer, "GET", path, ret_data, err);
}

bool atl_peer_refused(const struct atl_peer *peer, const char *param)
{
    const char *body = peer->client != NULL ? atl_http_client_reply(peer->client)->body.data : NULL;
    struct json_object *answer = json_tokener_parse(body ?: "");
    const bool is_refused = json_object_object_get_ex(json_object_object_get(answer, "errors"), param, NULL);
    json_object_put(answer);
    return is_refused;
}

const char *atl_peer_seen_fingerprint(const struct atl_peer *peer)
{
    return peer->client != NULL ? atl_http_client_fingerprint(peer->client) : "";
}

const char *atl_peer_own_address(const struct atl_peer *peer)
{
    return peer->client != NULL ? atl_http_client_address(peer->client, true) : "";
}

const char *atl_peer_address(const struct atl_peer *peer)
{
    return peer->client != NULL ? atl_http_client_address(peer->client, false) : "";
}

static void add_header(struct atl_peer *peer, const char *name, const char *value)
{
    atl_assert(peer->header_count < HEADERS_MAX);
    peer->headers[peer->header_count++] = atl_format("%s%s", name, value);
}

void atl_peer_authorize(struct atl_peer *peer, const char *value)
{
    add_header(peer, "Authorization: ", value);
}

enum atl_code atl_peer_login(struct atl_peer *peer, const char *user, const char *password,
                             struct atl_error *err)
{
    struct json_object *data = NULL;
    atl_peer_param(peer, "username", user);
    atl_peer_param(peer, "password", password);
    ATL_TRY(atl_peer_post(peer, "/access/ticket", &data, err));
    const char *ticket = atl_peer_text(data, "ticket");
    const char *csrf = atl_peer_text(data, "CSRFPreventionToken");
    enum atl_code code = ATL_OK;
    if (ticket != NULL && csrf != NULL && !json_object_object_get_ex(data, "NeedTFA", NULL)) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        add_header(peer, "Cookie: PVEAuthCookie=", atl_url_escape(ticket, &arena));
        add_header(peer, "CSRFPreventionToken: ", csrf);
    } else {
        code = atl_fail(err, ATL_E_STATE, NULL, "%s requires a second factor", peer->endpoint);
    }
    json_object_put(data);
    return code;
}

/* --- the JSON API of another program --- */

void atl_peer_use_json(struct atl_peer *peer, const char *header)
{
    atl_assert(peer->client == NULL);
    peer->policy.allows_plain_http = true;
    add_header(peer, "Content-Type: ", "application/json");
    add_header(peer, "Accept: ", "application/json");
    add_header(peer, header, "");
}

enum atl_code atl_peer_send(struct atl_peer *peer, const struct atl_peer_request *request, long *ret_status,
                            struct atl_buf *answer, struct atl_error *err)
{
    const size_t length = strlen(peer->endpoint);
    const bool has_slash = length > 0 && peer->endpoint[length - 1] == '/';
    char *url ATL_FREE_AT_EXIT = atl_format("%s%s%s", peer->endpoint, has_slash ? "" : "/", request->path);
    ATL_TRY(send_request(peer, request->method, url, request->body, err));

    const struct atl_http_reply *reply = atl_http_client_reply(peer->client);
    *ret_status = reply->status;
    if (reply->body.length > 0)
        atl_buf_add(answer, reply->body.data, reply->body.length);
    return ATL_OK;
}
