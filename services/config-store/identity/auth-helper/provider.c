/* The requests to an OpenID provider: discovery, token, keys and userinfo. */
#include <curl/curl.h>
#include <string.h>
#include <sys/stat.h>

#include "core/identity/encoding.h"
#include "core/identity/openid.h"
#include "identity/auth-helper/helper.h"
#include "pure/json_read.h"
#include "pure/text.h"
#include "pure/url.h"

enum { REQUEST_TIMEOUT_S = 6, ANSWER_BYTES_MAX = 1 << 20 };

struct exchange {
    const char *what; /* for errors */
    const char *url;
    const char *form;  /* NULL: GET */
    const char *basic; /* "NAME:PASSWORD", or NULL */
    const char *bearer;
    long status;
    const char *answer; /* in the arena */
};

static size_t on_data(const char *bytes, size_t size, size_t count, void *user)
{
    struct atl_buf *body = user;
    if (body->length + size * count > ANSWER_BYTES_MAX)
        return 0;
    atl_buf_add(body, bytes, size * count);
    return size * count;
}

/* A provider with https cannot send the secrets to an address without it. libcurl follows no redirect. */
static bool set_options(CURL *curl, const Atoll__Access__V1__ServerSettings *server,
                        const struct exchange *exchange)
{
    struct stat status;
    bool is_plain = atl_text_begins(server->issuer_url, "http://");
    bool is_folder = server->capath != NULL && stat(server->capath, &status) == 0 && S_ISDIR(status.st_mode);
    return curl_easy_setopt(curl, CURLOPT_URL, exchange->url) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, is_plain ? "http,https" : "https") == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_TIMEOUT, (long)REQUEST_TIMEOUT_S) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_USERAGENT, "Atoll") == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_USERPWD, exchange->basic) == CURLE_OK &&
           (server->capath == NULL || curl_easy_setopt(curl, is_folder ? CURLOPT_CAPATH : CURLOPT_CAINFO,
                                                       server->capath) == CURLE_OK) &&
           (exchange->form == NULL ||
            curl_easy_setopt(curl, CURLOPT_POSTFIELDS, exchange->form) == CURLE_OK) &&
           (exchange->bearer == NULL ||
            (curl_easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER) == CURLE_OK &&
             curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, exchange->bearer) == CURLE_OK));
}

/* Errors: ATL_E_UNAVAILABLE no answer, or the status 5xx; ATL_E_STATE any other status but 200. */
static enum atl_code fetch(const struct config_auth_job *job, struct exchange *exchange,
                           struct atl_error *err)
{
    struct atl_buf body ATL_BUF_AT_EXIT = {0};
    CURL *curl = curl_easy_init();
    CURLcode result = CURLE_FAILED_INIT;
    if (curl != NULL && set_options(curl, job->server, exchange) &&
        curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data) == CURLE_OK &&
        curl_easy_setopt(curl, CURLOPT_WRITEDATA, &body) == CURLE_OK)
        result = curl_easy_perform(curl);
    if (result == CURLE_OK)
        result = curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &exchange->status);
    curl_easy_cleanup(curl);
    exchange->answer = atl_arena_strdup(job->arena, body.data ?: "");
    if (result != CURLE_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot get the %s of the OpenID provider: %s",
                        exchange->what, curl_easy_strerror(result));
    if (exchange->status == 200)
        return ATL_OK;
    json_object *refusal ATL_JSON_AT_EXIT = atl_json_parse(exchange->answer, strlen(exchange->answer));
    const char *cause = atl_json_text(refusal, "error");
    return atl_fail(err, exchange->status >= 500 ? ATL_E_UNAVAILABLE : ATL_E_STATE, NULL,
                    "the OpenID provider refuses the %s with the status %ld%s%.60s", exchange->what,
                    exchange->status, cause[0] != '\0' ? ": " : "", cause);
}

static bool is_web_address(const char *url, const char *issuer)
{
    return atl_text_begins(url, "https://") ||
           (atl_text_begins(url, "http://") && strncmp(issuer, url, strlen("http://")) == 0);
}

/* The caller frees the document, also after an error. */
static enum atl_code discover(const struct config_auth_job *job, json_object **document,
                              struct atl_error *err)
{
    static const char *const endpoints[] = {"authorization_endpoint", "token_endpoint", "jwks_uri"};
    const char *issuer = job->server->issuer_url;
    struct exchange exchange = {.what = "configuration",
                                .url =
                                    atl_arena_format(job->arena, "%s%s.well-known/openid-configuration",
                                                     issuer, issuer[strlen(issuer) - 1] == '/' ? "" : "/")};
    enum atl_code code = fetch(job, &exchange, err);
    if (code == ATL_E_STATE)
        return atl_fail(err, ATL_E_INVALID, "issuer-url", "%s has the status %ld", exchange.url,
                        exchange.status);
    if (code != ATL_OK)
        return code;
    *document = atl_json_parse(exchange.answer, strlen(exchange.answer));
    if (!config_openid_same_issuer(atl_json_text(*document, "issuer"), issuer))
        return atl_fail(err, ATL_E_INVALID, "issuer-url", "the provider calls itself '%.200s'",
                        atl_json_text(*document, "issuer"));
    for (size_t i = 0; i < ATL_COUNT(endpoints); i++)
        if (!is_web_address(atl_json_text(*document, endpoints[i]), issuer))
            return atl_fail(err, ATL_E_STATE, NULL, "the OpenID provider names no %s with https",
                            endpoints[i]);
    return ATL_OK;
}

enum atl_code config_provider_discover(const struct config_auth_job *job, struct atl_error *err)
{
    json_object *document ATL_JSON_AT_EXIT = NULL;
    enum atl_code code = discover(job, &document, err);
    job->reply->authorization_endpoint = atl_json_trimmed(document, "authorization_endpoint", job->arena);
    return code;
}

static bool accepts_basic(json_object *document)
{
    json_object *methods =
        atl_json_member(document, "token_endpoint_auth_methods_supported", json_type_array);
    return methods == NULL || strstr(json_object_to_json_string(methods), "\"client_secret_basic\"") != NULL;
}

static enum atl_code redeem_code(const struct config_auth_job *job, json_object *document,
                                 json_object **tokens, struct atl_error *err)
{
    const Atoll__Access__V1__HelperRequest *request = job->request;
    struct atl_arena *arena = job->arena;
    const char *client = atl_url_escape(job->server->client_id, arena);
    struct exchange exchange = {.what = "token", .url = atl_json_text(document, "token_endpoint")};
    exchange.form = atl_arena_format(
        arena, "grant_type=authorization_code&client_id=%s&code=%s&redirect_uri=%s&code_verifier=%s", client,
        atl_url_escape(request->code, arena), atl_url_escape(request->redirect_url, arena),
        request->verifier);
    if (request->secret != NULL && accepts_basic(document))
        exchange.basic = atl_arena_format(arena, "%s:%s", client, atl_url_escape(request->secret, arena));
    else if (request->secret != NULL)
        exchange.form = atl_arena_format(arena, "%s&client_secret=%s", exchange.form,
                                         atl_url_escape(request->secret, arena));
    enum atl_code code = fetch(job, &exchange, err);
    *tokens = atl_json_parse(exchange.answer, strlen(exchange.answer));
    return code == ATL_E_STATE ? ATL_E_UNAUTHENTICATED : code;
}

enum atl_code config_provider_login(const struct config_auth_job *job, struct atl_error *err)
{
    json_object *document ATL_JSON_AT_EXIT = NULL;
    json_object *tokens ATL_JSON_AT_EXIT = NULL;
    enum atl_code code = discover(job, &document, err);
    if (code == ATL_OK)
        code = redeem_code(job, document, &tokens, err);
    struct exchange keys = {.what = "keys", .url = atl_json_text(document, "jwks_uri")};
    if (code == ATL_OK)
        code = fetch(job, &keys, err);
    if (code == ATL_OK)
        code = config_token_verify(atl_json_text(tokens, "id_token"), keys.answer, job->arena,
                                   &job->reply->claims, err);
    struct exchange userinfo = {.what = "userinfo",
                                .url = atl_json_text(document, "userinfo_endpoint"),
                                .bearer = atl_json_text(tokens, "access_token")};
    if (code != ATL_OK || userinfo.url[0] == '\0' ||
        (job->server->has_query_userinfo && !job->server->query_userinfo))
        return code;
    if (strpbrk(userinfo.bearer, "\r\n") != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the access token of the OpenID provider has a line break");
    code = fetch(job, &userinfo, err);
    job->reply->userinfo = atl_arena_strdup(job->arena, userinfo.answer);
    return code;
}
