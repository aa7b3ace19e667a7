/* One HTTP request with its redirects, under the cluster's policy. */
#include <ifaddrs.h>
#include <netdb.h>
#include <string.h>
#include <sys/socket.h>

#include "core/images/address.h"
#include "core/images/url.h"
#include "images/fetch/fetch.h"
#include "pure/formats/ip.h"

constexpr int REDIRECTS_MAX = 10;
constexpr int HEADER_MAX = 8192;
constexpr int SKIPPED_MAX =
    64 << 10; /* of a body that nobody reads; up to here, the connection stays usable */

/* --- the policy --- */

static bool read_address(const struct sockaddr *address, char text[NI_MAXHOST])
{
    if (address == NULL || (address->sa_family != AF_INET && address->sa_family != AF_INET6))
        return false;
    const socklen_t size =
        address->sa_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    if (getnameinfo(address, size, text, NI_MAXHOST, NULL, 0, NI_NUMERICHOST) != 0)
        return false;
    text[strcspn(text, "%")] = '\0';
    return true;
}

/* If the list cannot be read, every address counts as the node's own. */
static bool is_own_address(const struct atl_ip *address)
{
    struct ifaddrs *list = NULL;
    if (getifaddrs(&list) != 0)
        return true;
    bool is_own = false;
    for (const struct ifaddrs *entry = list; entry != NULL && !is_own; entry = entry->ifa_next) {
        char text[NI_MAXHOST];
        struct atl_ip own;
        is_own = read_address(entry->ifa_addr, text) && atl_ip_from_text(text, strlen(text), &own) &&
                 memcmp(own.bytes, address->bytes, sizeof own.bytes) == 0;
    }
    freeifaddrs(list);
    return is_own;
}

static enum atl_code check_address(const struct atl_ip *address, void *user, struct atl_error *err)
{
    struct storage_fetch *fetch = user;
    char text[ATL_IP_TEXT_MAX];
    atl_ip_to_text(address, text);
    const enum atl_code code =
        storage_address_check(text, is_own_address(address), fetch->job->policy->allow, err);
    if (code != ATL_OK)
        fetch->result.refused_address = atl_arena_strdup(&fetch->arena, text);
    return code;
}

struct atl_http_client *storage_fetch_open_client(struct storage_fetch *fetch)
{
    return atl_http_client_new(
        &(struct atl_http_policy){.trusts_anyone = fetch->job->skips_certificates,
                                  .allows_plain_http = true,
                                  .proxy = fetch->job->policy->proxy,
                                  .check_address = check_address,
                                  .user = fetch,
                                  .checks_behind_proxy = true,
                                  .limits = {.connect = 15 * ATL_SECOND, .silence = ATL_MINUTE},
                                  .agent = "atoll/" ATL_VERSION});
}

/* --- one exchange --- */

struct exchange {
    struct storage_fetch *fetch;
    const struct storage_request *request;
    struct storage_response *response;
    bool has_headers;
    bool is_ended; /* by us, because the rest of the body is not needed */
    size_t skipped_bytes;
    bool has_failed; /* consume() has returned an error */
};

static const char *read_header(struct storage_fetch *fetch, const char *name)
{
    const char *value = atl_http_client_header(fetch->client, name);
    return value != NULL && strlen(value) <= HEADER_MAX ? atl_arena_strdup(&fetch->arena, value) : NULL;
}

static void read_headers(struct exchange *exchange)
{
    struct storage_fetch *fetch = exchange->fetch;
    struct storage_response *response = exchange->response;
    if (exchange->has_headers)
        return;
    exchange->has_headers = true;

    response->status = atl_http_client_reply(fetch->client)->status;
    response->length = atl_http_client_reply(fetch->client)->length;
    response->type = read_header(fetch, "Content-Type");
    response->disposition = read_header(fetch, "Content-Disposition");
    response->range = read_header(fetch, "Content-Range");
    response->challenge = read_header(fetch, "WWW-Authenticate");
    response->link = read_header(fetch, "Link");
    response->validator = read_header(fetch, "ETag");
    if (response->validator == NULL || response->validator[0] != '"')
        response->validator = read_header(fetch, "Last-Modified");
}

static bool is_success(long status)
{
    return status == 200 || status == 203 || status == 206;
}

/* Passes the body of a success to the request. Skips any other body, and ends a long one. */
static enum atl_code on_body(const void *bytes, size_t size, void *user, struct atl_error *err)
{
    struct exchange *exchange = user;
    const struct storage_request *request = exchange->request;
    read_headers(exchange);
    if (is_success(exchange->response->status) && request->consume != NULL) {
        const enum atl_code code = request->consume(exchange->response, bytes, size, request->user, err);
        exchange->has_failed = code != ATL_OK;
        return code;
    }

    exchange->skipped_bytes += size;
    exchange->is_ended = is_success(exchange->response->status) || exchange->skipped_bytes > SKIPPED_MAX;
    return exchange->is_ended ? ATL_E_CANCELLED : ATL_OK;
}

/* Writes a header at `next`, unless its value is missing or unusable. Returns the place for the next one. */
static const char **add_header(const char **next, const char *start, const char *value,
                               struct atl_arena *arena)
{
    if (value != NULL && strpbrk(value, "\r\n") == NULL)
        *next++ = atl_arena_format(arena, "%s%s", start, value);
    return next;
}

static enum atl_code explain_failure(const struct exchange *exchange, const struct atl_error *why,
                                     struct atl_error *err)
{
    struct storage_fetch *fetch = exchange->fetch;
    const char *server = storage_url_origin(exchange->response->url, &fetch->arena);
    const char *cause = atl_http_client_reply(fetch->client)->detail;
    if (exchange->has_failed)
        return atl_fail_as(err, why->code, why->field, why->text, why->coding);
    if (why->code == ATL_E_DENIED)
        return atl_fail(err, ATL_E_DENIED, NULL, "downloads may not reach %s: %s", server, why->text);
    if (why->code == ATL_E_UNAUTHENTICATED)
        return atl_fail(err, ATL_E_IO, NULL, "the node does not trust the certificate of %s: %s", server,
                        cause);
    if (why->code == ATL_E_INVALID)
        return atl_fail(err, ATL_E_IO, NULL, "cannot use %s: %s", server, cause);

    exchange->response->is_cut = true;
    if (exchange->response->status == 0)
        return atl_fail(err, ATL_E_IO, NULL, "the node cannot reach %s: %s", server, cause);
    return atl_fail(err, ATL_E_IO, NULL, "the connection to %s broke: %s", server, cause);
}

static enum atl_code exchange_once(struct storage_fetch *fetch, const struct storage_request *request,
                                   bool is_first_server, struct storage_response *response,
                                   struct atl_error *err)
{
    const char *headers[5] = {0};
    const char **next = add_header(headers, "Accept: ", request->accept, &fetch->arena);
    next = add_header(next, "Range: bytes=", request->range, &fetch->arena);
    next = add_header(next, "If-Range: ", request->if_range, &fetch->arena);
    if (is_first_server && request->login != NULL)
        (void)add_header(next, "Authorization: ", request->login->authorization, &fetch->arena);

    struct exchange exchange = {.fetch = fetch, .request = request, .response = response};
    const struct atl_http_call call = {.method = request->is_head ? "HEAD" : NULL,
                                       .url = response->url,
                                       .headers = headers,
                                       .accepts_gzip = request->may_be_compressed,
                                       .consume = on_body,
                                       .user = &exchange};
    struct atl_error why = {0};
    const enum atl_code code = atl_http_send(fetch->client, &call, &why);
    read_headers(&exchange);
    return code == ATL_OK || exchange.is_ended ? ATL_OK : explain_failure(&exchange, &why, err);
}

/* --- redirects and logins --- */

/* People paste addresses with spaces, and libcurl refuses those. */
static const char *encode_spaces(const char *url, struct atl_arena *arena)
{
    char *encoded = atl_arena_alloc(arena, 3 * strlen(url) + 1);
    size_t length = strlen(url);
    while (length > 0 && url[length - 1] == ' ')
        length--;
    for (char *to = encoded; length > 0; url++, length--)
        to = *url == ' ' ? stpcpy(to, "%20") : mempcpy(to, url, 1);
    return encoded;
}

static bool is_tls(const char *url)
{
    return strncasecmp(url, "https:", strlen("https:")) == 0;
}

/* Returns the absolute location of a redirect, or NULL. */
static const char *find_redirect(struct storage_fetch *fetch, const struct storage_response *response)
{
    const char *location = response->status / 100 == 3 ? read_header(fetch, "Location") : NULL;
    if (location == NULL)
        return NULL;
    return atl_http_resolve_url(response->url, encode_spaces(location, &fetch->arena), &fetch->arena);
}

static enum atl_code follow_redirects(struct storage_fetch *fetch, const struct storage_request *request,
                                      struct storage_response *response, bool *ret_is_first_server,
                                      struct atl_error *err)
{
    const char *url = encode_spaces(request->url, &fetch->arena);
    const char *first_server = storage_url_origin(url, &fetch->arena);
    for (int redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
        *response = (struct storage_response){.url = url, .length = -1};
        *ret_is_first_server = strcasecmp(storage_url_origin(url, &fetch->arena), first_server) == 0;
        enum atl_code code = exchange_once(fetch, request, *ret_is_first_server, response, err);
        const char *next = code == ATL_OK ? find_redirect(fetch, response) : NULL;
        if (next == NULL)
            return code;
        if (is_tls(url) && !is_tls(next) && !request->may_leave_tls)
            return atl_fail(err, ATL_E_IO, NULL, "%s redirects to an address without TLS",
                            storage_url_public(url, &fetch->arena));
        url = next;
    }
    return atl_fail(err, ATL_E_IO, NULL, "%s redirects more than %d times",
                    storage_url_public(request->url, &fetch->arena), REDIRECTS_MAX);
}

static const char *explain_status(long status)
{
    if (status == 401 || status == 403)
        return "access is denied";
    if (status == 404 || status == 410)
        return "the file does not exist";
    if (status == 407)
        return "the proxy wants a login";
    if (status == 429)
        return "the server limits the number of requests; try again later";
    return status >= 500 ? "the server has failed" : "that is not a file";
}

enum atl_code storage_fetch_request(struct storage_fetch *fetch, const struct storage_request *request,
                                    struct storage_response *ret_response, struct atl_error *err)
{
    bool is_first_server = true;
    ATL_TRY(follow_redirects(fetch, request, ret_response, &is_first_server, err));
    if (ret_response->status == 401 && ret_response->challenge != NULL && is_first_server &&
        request->login != NULL && request->login->renew != NULL) {
        ATL_TRY(request->login->renew(request->login, ret_response->challenge, err));
        ATL_TRY(follow_redirects(fetch, request, ret_response, &is_first_server, err));
    }
    if (is_success(ret_response->status))
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "%s answers with status %ld: %s",
                    storage_url_public(ret_response->url, &fetch->arena), ret_response->status,
                    explain_status(ret_response->status));
}

struct text_op {
    struct atl_buf *text;
    size_t max_bytes;
};

static enum atl_code collect_text(const struct storage_response *response, const void *bytes, size_t size,
                                  void *user, struct atl_error *err)
{
    struct text_op *op = user;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (size > op->max_bytes - op->text->length)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%s has more than %zu bytes",
                        storage_url_public(response->url, &arena), op->max_bytes);
    atl_buf_add(op->text, bytes, size);
    return ATL_OK;
}

enum atl_code storage_fetch_text(struct storage_fetch *fetch, struct storage_request request,
                                 size_t max_bytes, struct atl_buf *text,
                                 struct storage_response *ret_response, struct atl_error *err)
{
    struct text_op op = {.text = text, .max_bytes = max_bytes};
    request.consume = collect_text;
    request.user = &op;
    request.may_be_compressed = true;
    atl_buf_reset(text);
    atl_buf_text(text, "");
    return storage_fetch_request(fetch, &request, ret_response, err);
}
