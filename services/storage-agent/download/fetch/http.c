/* One HTTP request with its redirects, under the cluster's policy; see fetch.h. */
#include <ifaddrs.h>
#include <netdb.h>
#include <string.h>
#include <sys/socket.h>

#include "core/download/address.h"
#include "core/download/url.h"
#include "download/fetch/fetch.h"
#include "pure/ip.h"

enum { REDIRECTS_MAX = 10, CONNECT_S = 15, SILENCE_S = 60, BUFFER_BYTES = 256 << 10, HEADER_MAX = 8192 };
enum { SKIPPED_MAX = 64 << 10 }; /* of a body that nobody reads; up to here, the connection stays usable */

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
static bool is_own_address(const char *address)
{
    struct ifaddrs *list = NULL;
    struct atl_ip wanted;
    if (!atl_ip_from_text(address, strlen(address), &wanted) || getifaddrs(&list) != 0)
        return true;
    bool is_own = false;
    for (const struct ifaddrs *entry = list; entry != NULL && !is_own; entry = entry->ifa_next) {
        char text[NI_MAXHOST];
        struct atl_ip own;
        is_own = read_address(entry->ifa_addr, text) && atl_ip_from_text(text, strlen(text), &own) &&
                 memcmp(own.bytes, wanted.bytes, sizeof own.bytes) == 0;
    }
    freeifaddrs(list);
    return is_own;
}

static enum atl_code check_address(struct storage_fetch *fetch, const struct sockaddr *address)
{
    char text[NI_MAXHOST];
    if (!read_address(address, text))
        return atl_fail(&fetch->refusal, ATL_E_DENIED, NULL, "it has no IP address");
    return storage_address_check(text, is_own_address(text), fetch->job->policy->allow, &fetch->refusal);
}

/* libcurl calls this with the address that it is about to use, so a name cannot change its address in
 * between. */
static curl_socket_t open_socket(void *user, curlsocktype purpose, struct curl_sockaddr *address)
{
    struct storage_fetch *fetch = user;
    (void)purpose;
    if (fetch->job->policy->proxy == NULL && check_address(fetch, &address->addr) != ATL_OK)
        return CURL_SOCKET_BAD;
    return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

/* A proxy resolves the name itself. A name that the node cannot resolve is left to the proxy's own rules. */
static enum atl_code check_behind_proxy(struct storage_fetch *fetch, const char *url)
{
    CURLU *parsed = curl_url();
    char *host = NULL;
    struct addrinfo *list = NULL;
    enum atl_code code = ATL_OK;
    if (curl_url_set(parsed, CURLUPART_URL, url, 0) != CURLUE_OK ||
        curl_url_get(parsed, CURLUPART_HOST, &host, 0) != CURLUE_OK)
        code = atl_fail(&fetch->refusal, ATL_E_DENIED, NULL, "the URL is not valid");
    if (host != NULL) {
        host[strcspn(host, "]")] = '\0';
        if (getaddrinfo(host + (host[0] == '['), NULL, &(const struct addrinfo){.ai_socktype = SOCK_STREAM},
                        &list) != 0)
            list = NULL;
    }
    for (const struct addrinfo *entry = list; entry != NULL && code == ATL_OK; entry = entry->ai_next)
        code = check_address(fetch, entry->ai_addr);
    if (list != NULL)
        freeaddrinfo(list);
    curl_free(host);
    curl_url_cleanup(parsed);
    return code;
}

/* --- one exchange --- */

struct exchange {
    struct storage_fetch *fetch;
    const struct storage_request *request;
    struct storage_response *response;
    bool has_headers;
    bool is_ended; /* by us, because the rest of the body is not needed */
    size_t skipped_bytes;
    struct atl_error error; /* of consume() */
    char curl_error[CURL_ERROR_SIZE];
};

static const char *read_header(struct storage_fetch *fetch, const char *name)
{
    struct curl_header *header = NULL;
    if (curl_easy_header(fetch->curl, name, 0, CURLH_HEADER, -1, &header) != CURLHE_OK ||
        strlen(header->value) > HEADER_MAX)
        return NULL;
    return atl_arena_strdup(&fetch->arena, header->value);
}

static void read_headers(struct exchange *exchange)
{
    struct storage_fetch *fetch = exchange->fetch;
    struct storage_response *response = exchange->response;
    curl_off_t length = -1;
    if (exchange->has_headers)
        return;
    exchange->has_headers = true;
    (void)curl_easy_getinfo(fetch->curl, CURLINFO_RESPONSE_CODE, &response->status);
    (void)curl_easy_getinfo(fetch->curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
    response->length = length;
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

static size_t on_body(char *bytes, size_t one, size_t size, void *user)
{
    struct exchange *exchange = user;
    const struct storage_request *request = exchange->request;
    (void)one;
    read_headers(exchange);
    if (is_success(exchange->response->status) && request->consume != NULL)
        return request->consume(exchange->response, bytes, size, request->user, &exchange->error) == ATL_OK
                   ? size
                   : 0;
    exchange->skipped_bytes += size;
    exchange->is_ended = is_success(exchange->response->status) || exchange->skipped_bytes > SKIPPED_MAX;
    return exchange->is_ended ? 0 : size;
}

static struct curl_slist *add_header(struct storage_fetch *fetch, struct curl_slist *list, const char *name,
                                     const char *value)
{
    if (value == NULL || strpbrk(value, "\r\n") != NULL)
        return list;
    return curl_slist_append(list, atl_arena_format(&fetch->arena, "%s: %s", name, value));
}

static bool set_options(struct exchange *exchange, struct curl_slist *headers)
{
    const struct storage_request *request = exchange->request;
    const Atoll__Image__V1__Fetch *job = exchange->fetch->job;
    CURL *curl = exchange->fetch->curl;
    curl_easy_reset(curl);
    const CURLcode codes[] = {
        curl_easy_setopt(curl, CURLOPT_URL, exchange->response->url),
        curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https"),
        curl_easy_setopt(curl, CURLOPT_PROXY, job->policy->proxy ?: ""),
        curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, open_socket),
        curl_easy_setopt(curl, CURLOPT_OPENSOCKETDATA, exchange->fetch),
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, job->skips_certificates ? 0L : 1L),
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, job->skips_certificates ? 0L : 2L),
        curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_S),
        curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L),
        curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, (long)SILENCE_S),
        curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, (long)BUFFER_BYTES),
        curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L),
        curl_easy_setopt(curl, CURLOPT_USERAGENT, "atoll/" ATL_VERSION),
        curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers),
        curl_easy_setopt(curl, CURLOPT_RANGE, request->range),
        curl_easy_setopt(curl, CURLOPT_NOBODY, request->is_head ? 1L : 0L),
        curl_easy_setopt(curl, CURLOPT_ACCEPT_ENCODING, request->may_be_compressed ? "gzip" : NULL),
        curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body),
        curl_easy_setopt(curl, CURLOPT_WRITEDATA, exchange),
        curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, exchange->curl_error),
    };
    for (size_t i = 0; i < ATL_COUNT(codes); i++)
        if (codes[i] != CURLE_OK)
            return false;
    return true;
}

static enum atl_code explain_failure(const struct exchange *exchange, CURLcode result, struct atl_error *err)
{
    struct storage_fetch *fetch = exchange->fetch;
    const char *server = storage_url_origin(exchange->response->url, &fetch->arena);
    const char *cause = exchange->curl_error[0] != '\0' ? exchange->curl_error : curl_easy_strerror(result);
    if (exchange->error.code != ATL_OK)
        return atl_fail(err, exchange->error.code, exchange->error.field, "%s", exchange->error.text);
    if (result == CURLE_COULDNT_CONNECT && fetch->refusal.code != ATL_OK)
        return atl_fail(err, ATL_E_DENIED, NULL, "downloads may not reach %s: %s", server,
                        fetch->refusal.text);
    if (result == CURLE_PEER_FAILED_VERIFICATION)
        return atl_fail(err, ATL_E_IO, NULL, "the node does not trust the certificate of %s: %s", server,
                        cause);
    if (result == CURLE_URL_MALFORMAT || result == CURLE_UNSUPPORTED_PROTOCOL)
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
    struct exchange exchange = {.fetch = fetch, .request = request, .response = response};
    const bool sends_login = is_first_server && request->login != NULL;
    fetch->refusal.code = ATL_OK;
    if (fetch->job->policy->proxy != NULL && check_behind_proxy(fetch, response->url) != ATL_OK)
        return explain_failure(&exchange, CURLE_COULDNT_CONNECT, err);
    struct curl_slist *headers = add_header(fetch, NULL, "Accept", request->accept);
    headers = add_header(fetch, headers, "If-Range", request->if_range);
    headers = add_header(fetch, headers, "Authorization", sends_login ? request->login->authorization : NULL);
    const CURLcode result =
        set_options(&exchange, headers) ? curl_easy_perform(fetch->curl) : CURLE_URL_MALFORMAT;
    read_headers(&exchange);
    curl_slist_free_all(headers);
    return result == CURLE_OK || exchange.is_ended ? ATL_OK : explain_failure(&exchange, result, err);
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

/* The location of a redirect is absolute, also if libcurl did not read the whole body. */
static const char *find_redirect(struct storage_fetch *fetch, const struct storage_response *response)
{
    const char *location = response->status / 100 == 3 ? read_header(fetch, "Location") : NULL;
    CURLU *url = curl_url();
    char *text = NULL;
    const char *found = NULL;
    if (location != NULL && curl_url_set(url, CURLUPART_URL, response->url, 0) == CURLUE_OK &&
        curl_url_set(url, CURLUPART_URL, encode_spaces(location, &fetch->arena), 0) == CURLUE_OK &&
        curl_url_get(url, CURLUPART_URL, &text, 0) == CURLUE_OK)
        found = atl_arena_strdup(&fetch->arena, text);
    curl_free(text);
    curl_url_cleanup(url);
    return found;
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
