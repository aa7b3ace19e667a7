/* REST client for the gateway of a cluster node. */
#include "rest/peer.h"
#include "rest/curl.h"

#include <json-c/json.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "pure/text.h"

enum { ANSWER_MAX = 1 << 20, CONNECT_SECONDS = 5, ANSWER_SECONDS = 40, HTTP_OK = 200 };
enum { FINGERPRINT_SIZE = 96 }; /* 32 bytes as AA:BB:..., and the NUL */

struct atl_peer {
    CURL *curl;
    char *endpoint;
    char fingerprint[FINGERPRINT_SIZE];
    char seen_fingerprint[FINGERPRINT_SIZE];
    char reason[ATL_TEXT_MAX]; /* in the status line, where Proxmox VE puts its message */
    size_t answer_max;
    bool is_wrong_certificate; /* the fingerprint did not match */
    struct atl_buf form;
    struct atl_buf answer;
    struct curl_slist *headers;
};

/* --- trust --- */

/* Replaces the chain verification: accepts only a leaf certificate with the expected fingerprint. */
static int check_leaf(X509_STORE_CTX *context, void *user)
{
    struct atl_peer *peer = user;
    X509 *leaf = X509_STORE_CTX_get0_cert(context);
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned int size = 0;
    char *text = peer->seen_fingerprint;
    if (leaf == NULL || X509_digest(leaf, EVP_sha256(), digest, &size) != 1)
        return 0;
    for (unsigned int i = 0; i < size; i++)
        (void)snprintf(text + (size_t)i * 3, 4, i + 1 < size ? "%02X:" : "%02X", digest[i]);
    peer->is_wrong_certificate = strcasecmp(text, peer->fingerprint) != 0;
    if (peer->is_wrong_certificate)
        X509_STORE_CTX_set_error(context, X509_V_ERR_CERT_REJECTED);
    return peer->is_wrong_certificate ? 0 : 1;
}

static CURLcode set_trust(CURL *curl, void *ssl_context, void *user)
{
    (void)curl;
    SSL_CTX_set_cert_verify_callback(ssl_context, check_leaf, user);
    return CURLE_OK;
}

static size_t on_data(char *bytes, size_t size, size_t count, void *user)
{
    struct atl_peer *peer = user;
    if (peer->answer.length + size * count > peer->answer_max)
        return 0;
    atl_buf_add(&peer->answer, bytes, size * count);
    return size * count;
}

static size_t on_header(char *bytes, size_t size, size_t count, void *user)
{
    struct atl_peer *peer = user;
    const size_t start = strlen("HTTP/1.1 500 ");
    if (size * count > start && atl_text_begins(bytes, "HTTP/1."))
        (void)snprintf(peer->reason, sizeof peer->reason, "%.*s", (int)(size * count - start), bytes + start);
    peer->reason[strcspn(peer->reason, "\r\n")] = '\0';
    return size * count;
}

struct atl_peer *atl_peer_new(const char *endpoint, const char *fingerprint)
{
    struct atl_peer *peer = atl_new0(struct atl_peer);
    peer->endpoint = atl_strdup(endpoint);
    peer->answer_max = ANSWER_MAX;
    peer->curl = curl_easy_init();
    atl_assert(peer->curl != NULL);
    if (fingerprint != NULL) {
        (void)atl_copy(peer->fingerprint, sizeof peer->fingerprint, fingerprint);
        (void)curl_easy_setopt(peer->curl, CURLOPT_SSL_CTX_FUNCTION, set_trust);
        (void)curl_easy_setopt(peer->curl, CURLOPT_SSL_CTX_DATA, peer);
        (void)curl_easy_setopt(peer->curl, CURLOPT_SSL_VERIFYHOST,
                               0L); /* the fingerprint check is stricter */
    }
    (void)curl_easy_setopt(peer->curl, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_SECONDS);
    (void)curl_easy_setopt(peer->curl, CURLOPT_TIMEOUT, (long)ANSWER_SECONDS);
    (void)curl_easy_setopt(peer->curl, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(peer->curl, CURLOPT_NOPROXY, "*");
    (void)curl_easy_setopt(peer->curl, CURLOPT_PROTOCOLS_STR, "https");
    (void)curl_easy_setopt(peer->curl, CURLOPT_WRITEFUNCTION, on_data);
    (void)curl_easy_setopt(peer->curl, CURLOPT_WRITEDATA, peer);
    (void)curl_easy_setopt(peer->curl, CURLOPT_HEADERFUNCTION, on_header);
    (void)curl_easy_setopt(peer->curl, CURLOPT_HEADERDATA, peer);
    return peer;
}

void atl_peer_limit_answer(struct atl_peer *peer, size_t bytes)
{
    peer->answer_max = bytes;
}

void atl_peer_limit(struct atl_peer *peer, unsigned int seconds)
{
    (void)curl_easy_setopt(peer->curl, CURLOPT_CONNECTTIMEOUT, (long)seconds);
    (void)curl_easy_setopt(peer->curl, CURLOPT_TIMEOUT, (long)seconds);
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
    curl_easy_cleanup(peer->curl);
    curl_slist_free_all(peer->headers);
    atl_buf_done(&peer->form);
    atl_buf_done(&peer->answer);
    free(peer->endpoint);
    free(peer);
}

/* --- requests --- */

void atl_peer_param(struct atl_peer *peer, const char *name, const char *value)
{
    char *escaped = curl_easy_escape(peer->curl, value, 0);
    atl_assert(escaped != NULL);
    atl_buf_printf(&peer->form, "%s%s=%s", peer->form.length > 0 ? "&" : "", name, escaped);
    explicit_bzero(escaped, strlen(escaped));
    curl_free(escaped);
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
    return peer->reason[0] != '\0' ? peer->reason : "no reason given";
}

static enum atl_code parse_answer(struct atl_peer *peer, long status, struct json_object **ret_data,
                                  struct atl_error *err)
{
    struct json_object *answer = json_tokener_parse(peer->answer.data ?: "");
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

static enum atl_code perform(struct atl_peer *peer, const char *url, long *ret_status, struct atl_error *err)
{
    peer->is_wrong_certificate = false;
    peer->reason[0] = '\0';
    atl_buf_reset(&peer->answer);
    (void)curl_easy_setopt(peer->curl, CURLOPT_URL, url);
    (void)curl_easy_setopt(peer->curl, CURLOPT_HTTPHEADER, peer->headers);
    CURLcode done = curl_easy_perform(peer->curl);
    wipe_form(peer);
    if (peer->is_wrong_certificate)
        return atl_fail(err, ATL_E_DENIED, "fingerprint",
                        "the certificate of %s has a different fingerprint; nothing was sent to it",
                        peer->endpoint);
    if (done != CURLE_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot reach %s: %s", peer->endpoint,
                        curl_easy_strerror(done));
    (void)curl_easy_getinfo(peer->curl, CURLINFO_RESPONSE_CODE, ret_status);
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
    long status = 0;
    (void)curl_easy_setopt(peer->curl, CURLOPT_POSTFIELDSIZE, (long)peer->form.length);
    (void)curl_easy_setopt(peer->curl, CURLOPT_POSTFIELDS, form);
    if (!has_body)
        (void)curl_easy_setopt(peer->curl, CURLOPT_HTTPGET, 1L);
    (void)curl_easy_setopt(peer->curl, CURLOPT_CUSTOMREQUEST, method);
    ATL_TRY(perform(peer, url, &status, err));
    return parse_answer(peer, status, ret_data, err);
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

const char *atl_peer_seen_fingerprint(const struct atl_peer *peer)
{
    return peer->seen_fingerprint;
}

const char *atl_peer_own_address(const struct atl_peer *peer)
{
    char *address = NULL;
    (void)curl_easy_getinfo(peer->curl, CURLINFO_LOCAL_IP, &address);
    return address ?: "";
}

const char *atl_peer_address(const struct atl_peer *peer)
{
    char *address = NULL;
    (void)curl_easy_getinfo(peer->curl, CURLINFO_PRIMARY_IP, &address);
    return address ?: "";
}

static void add_header(struct atl_peer *peer, const char *name, const char *value)
{
    char *line ATL_FREE_AT_EXIT = atl_format("%s%s", name, value);
    peer->headers = curl_slist_append(peer->headers, line);
    explicit_bzero(line, strlen(line));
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
        char *escaped = curl_easy_escape(peer->curl, ticket, 0);
        add_header(peer, "Cookie: PVEAuthCookie=", escaped);
        add_header(peer, "CSRFPreventionToken: ", csrf);
        curl_free(escaped);
    } else {
        code = atl_fail(err, ATL_E_STATE, NULL, "%s requires a second factor", peer->endpoint);
    }
    json_object_put(data);
    return code;
}

/* --- the JSON API of another program --- */

void atl_peer_use_json(struct atl_peer *peer, const char *header)
{
    (void)curl_easy_setopt(peer->curl, CURLOPT_PROTOCOLS_STR, "http,https");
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
    if (request->body != NULL)
        (void)curl_easy_setopt(peer->curl, CURLOPT_POSTFIELDS, request->body);
    else
        (void)curl_easy_setopt(peer->curl, CURLOPT_HTTPGET, 1L);
    (void)curl_easy_setopt(peer->curl, CURLOPT_CUSTOMREQUEST, request->method);
    ATL_TRY(perform(peer, url, ret_status, err));
    if (peer->answer.length > 0)
        atl_buf_add(answer, peer->answer.data, peer->answer.length);
    return ATL_OK;
}
