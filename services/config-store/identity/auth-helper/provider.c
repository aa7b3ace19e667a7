/* The requests to an OpenID provider: discovery, token, keys and userinfo. */
#include <stdlib.h>
#include <string.h>

#include "core/identity/encoding.h"
#include "core/identity/openid.h"
#include "http/client.h"
#include "identity/auth-helper/helper.h"
#include "pure/base/text.h"
#include "pure/formats/base64.h"
#include "pure/formats/json_read.h"
#include "pure/formats/url.h"

constexpr atl_ns REQUEST_TIMEOUT = 6 * ATL_SECOND;

struct exchange {
    const char *what; /* for errors */
    const char *url;
    const char *form;  /* NULL: GET */
    const char *basic; /* "NAME:PASSWORD", or NULL */
    const char *bearer;
    long status;
    const char *answer; /* in the arena */
};

/* Returns the header with the credentials of the exchange, or NULL. */
static const char *make_authorization(const struct exchange *exchange, struct atl_arena *arena)
{
    if (exchange->basic != NULL)
        return atl_arena_format(arena, "Authorization: Basic %s",
                                atl_base64_encode(exchange->basic, strlen(exchange->basic), arena));
    return exchange->bearer != NULL ? atl_arena_format(arena, "Authorization: Bearer %s", exchange->bearer)
                                    : NULL;
}

/* Returns the client for all requests of a job. A provider with https cannot send the secrets to an address
 * without it. */
static struct atl_http_client *open_client(const struct config_auth_job *job)
{
    return atl_http_client_new(
        &(struct atl_http_policy){.authorities = job->server->capath,
                                  .allows_plain_http = atl_text_begins(job->server->issuer_url, "http://"),
                                  .proxy = getenv("ATOLL_PROXY"),
                                  .tries_direct_first = true,
                                  .limits.total = REQUEST_TIMEOUT,
                                  .agent = "Atoll"});
}

/*
 * Sends one request.
 * Errors: ATL_E_UNAVAILABLE no answer, or the status 5xx; ATL_E_STATE any other status but 200.
 */
static enum atl_code fetch(const struct config_auth_job *job, struct atl_http_client *http,
                           struct exchange *exchange, struct atl_error *err)
{
    const char *const headers[] = {make_authorization(exchange, job->arena), NULL};
    const struct atl_http_call call = {.url = exchange->url, .headers = headers, .body = exchange->form};
    struct atl_error why = {0};
    const enum atl_code code = atl_http_send(http, &call, &why);
    exchange->status = atl_http_client_reply(http)->status;
    exchange->answer = atl_arena_strdup(job->arena, atl_http_client_reply(http)->body.data);

    if (code != ATL_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot get the %s of the OpenID provider: %s",
                        exchange->what, why.text);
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
static enum atl_code discover(const struct config_auth_job *job, struct atl_http_client *http,
                              json_object **document, struct atl_error *err)
{
    static const char *const endpoints[] = {"authorization_endpoint", "token_endpoint", "jwks_uri"};
    const char *issuer = job->server->issuer_url;
    struct exchange exchange = {.what = "configuration",
                                .url =
                                    atl_arena_format(job->arena, "%s%s.well-known/openid-configuration",
                                                     issuer, issuer[strlen(issuer) - 1] == '/' ? "" : "/")};
    enum atl_code code = fetch(job, http, &exchange, err);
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
    ATL_HTTP_CLIENT_AT_EXIT struct atl_http_client *http = open_client(job);
    json_object *document ATL_JSON_AT_EXIT = NULL;
    enum atl_code code = discover(job, http, &document, err);
    job->reply->authorization_endpoint = atl_json_trimmed(document, "authorization_endpoint", job->arena);
    return code;
}

static bool accepts_basic(json_object *document)
{
    json_object *methods =
        atl_json_member(document, "token_endpoint_auth_methods_supported", json_type_array);
    return methods == NULL || strstr(json_object_to_json_string(methods), "\"client_secret_basic\"") != NULL;
}

static enum atl_code redeem_code(const struct config_auth_job *job, struct atl_http_client *http,
                                 json_object *document, json_object **tokens, struct atl_error *err)
{
    const Atoll__Access__V1__HelperRequest *request = job->request;
    struct atl_arena *arena = job->arena;
    const char *client = atl_url_escape(job->server->client_id, arena);
    struct exchange exchange = {.what = "token", .url = atl_json_text(document, "token_endpoint")};
    exchange.form =
        atl_arena_format(arena, "grant_type=authorization_code&code=%s&redirect_uri=%s&code_verifier=%s",
                         atl_url_escape(request->code, arena), atl_url_escape(request->redirect_url, arena),
                         request->verifier);
    /* Some providers refuse a request that names the client both in the header and in the body. */
    if (request->secret != NULL && accepts_basic(document))
        exchange.basic = atl_arena_format(arena, "%s:%s", client, atl_url_escape(request->secret, arena));
    else if (request->secret != NULL)
        exchange.form = atl_arena_format(arena, "%s&client_id=%s&client_secret=%s", exchange.form, client,
                                         atl_url_escape(request->secret, arena));
    else
        exchange.form = atl_arena_format(arena, "%s&client_id=%s", exchange.form, client);
    enum atl_code code = fetch(job, http, &exchange, err);
    *tokens = atl_json_parse(exchange.answer, strlen(exchange.answer));
    return code == ATL_E_STATE ? ATL_E_UNAUTHENTICATED : code;
}

enum atl_code config_provider_login(const struct config_auth_job *job, struct atl_error *err)
{
    ATL_HTTP_CLIENT_AT_EXIT struct atl_http_client *http = open_client(job);
    json_object *document ATL_JSON_AT_EXIT = NULL;
    json_object *tokens ATL_JSON_AT_EXIT = NULL;
    enum atl_code code = discover(job, http, &document, err);
    if (code == ATL_OK)
        code = redeem_code(job, http, document, &tokens, err);
    struct exchange keys = {.what = "keys", .url = atl_json_text(document, "jwks_uri")};
    if (code == ATL_OK)
        code = fetch(job, http, &keys, err);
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
    code = fetch(job, http, &userinfo, err);
    job->reply->userinfo = atl_arena_strdup(job->arena, userinfo.answer);
    return code;
}
