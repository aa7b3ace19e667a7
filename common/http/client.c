/* The HTTP client: turns a policy and a call into options of libcurl. No other file uses that library. */
#include "http/client.h"

#include <curl/curl.h>
#include <netdb.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "io/lazy.h"
#include "pure/base/text.h"
#include "tls/cert.h"

/* libcurl brings thirty other libraries, so a program loads it only when it makes a request. */
#define LIBCURL(function) ATL_LAZY("libcurl.so.4", curl_##function)
#define LIBSSL(function)  ATL_LAZY("libssl.so.3", function)
/* Sets an option. A failure is remembered, so that no call runs without a part of its policy. */
#define SET(client, option, value)                                                                           \
    ((client)->lacks_option |= LIBCURL(easy_setopt)((client)->curl, CURLOPT_##option, value) != CURLE_OK)

constexpr int DEFAULT_ANSWER_BYTES = 1 << 20;
constexpr int HEAD_MAX_BYTES = 1 << 20;
constexpr int BUFFER_BYTES = 512 << 10;
constexpr int SMTP_OK = 250;

struct atl_http_client {
    struct atl_arena arena; /* the texts of the policy */
    struct atl_http_policy policy;
    CURL *curl;
    const char *proxy; /* that the current call uses, or NULL */
    bool needs_proxy;  /* a direct connection has failed */
    char fingerprint[ATL_CERT_FINGERPRINT_SIZE];

    /* The current call. */
    const struct atl_http_call *call;
    size_t answer_max_bytes;
    struct atl_http_reply reply;
    bool lacks_option;
    bool lacks_mechanism;     /* a mail server offers none of the allowed ways to log in */
    bool is_unconnected;      /* the server could not be found or did not accept */
    struct atl_error refusal; /* of an address; another address of the server may still work */
    struct atl_error failure; /* a callback has ended the call */
};

static const char *copy_setting(const char *text, struct atl_arena *arena)
{
    return text != NULL ? atl_arena_strdup(arena, text) : NULL;
}

struct atl_http_client *atl_http_client_new(const struct atl_http_policy *policy)
{
    struct atl_http_client *client = atl_new0(struct atl_http_client);
    client->policy = *policy;
    client->policy.fingerprint = copy_setting(policy->fingerprint, &client->arena);
    client->policy.own_authority = copy_setting(policy->own_authority, &client->arena);
    client->policy.authorities = copy_setting(policy->authorities, &client->arena);
    client->policy.proxy = copy_setting(policy->proxy, &client->arena);
    client->policy.agent = copy_setting(policy->agent, &client->arena);

    client->curl = LIBCURL(easy_init)();
    atl_assert(client->curl != NULL);
    if (policy->keeps_cookies) /* a cookie that has expired starts the store, and that outlives a reset */
        SET(client, COOKIELIST, "Set-Cookie: start=; Max-Age=0; Domain=invalid");
    atl_buf_text(&client->reply.body, "");
    return client;
}

void atl_http_client_free(struct atl_http_client **pointer)
{
    struct atl_http_client *client = ATL_STEAL(*pointer);
    if (client == NULL)
        return;
    LIBCURL(easy_cleanup)(client->curl);
    atl_buf_done(&client->reply.head);
    atl_buf_done(&client->reply.body);
    atl_arena_done(&client->arena);
    free(client);
}

/* --- trust --- */

/* Notes the server's fingerprint. A pinned fingerprint replaces the check of the chain. */
static int on_certificate(X509_STORE_CTX *store, void *user)
{
    struct atl_http_client *client = user;
    if (!atl_cert_fingerprint(X509_STORE_CTX_get0_cert(store), client->fingerprint))
        return 0;
    if (client->policy.fingerprint == NULL)
        return X509_verify_cert(store);
    if (strcasecmp(client->policy.fingerprint, client->fingerprint) == 0)
        return 1;
    X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_REJECTED);
    return 0;
}

static CURLcode on_tls_context(CURL *, void *context, void *client)
{
    LIBSSL(SSL_CTX_set_cert_verify_callback)(context, on_certificate, client);
    return CURLE_OK;
}

static void set_trust(struct atl_http_client *client)
{
    const struct atl_http_policy *policy = &client->policy;
    const bool is_pinned = policy->fingerprint != NULL;
    if (is_pinned) /* each connection would parse all authorities of the system, and use none */
        SET(client, CAINFO, NULL);
    SET(client, SSL_CTX_FUNCTION, on_tls_context);
    SET(client, SSL_CTX_DATA, client);
    SET(client, SSL_VERIFYPEER, is_pinned || !policy->trusts_anyone ? 1L : 0L);
    SET(client, SSL_VERIFYHOST, is_pinned || policy->trusts_anyone ? 0L : 2L);

    if (policy->own_authority != NULL) {
        ATL_FREE_AT_EXIT char *text = atl_strdup(policy->own_authority);
        struct curl_blob blob = {text, strlen(text), CURL_BLOB_COPY};
        SET(client, CAINFO, NULL);
        SET(client, CAPATH, NULL);
        SET(client, CAINFO_BLOB, &blob);
        SET(client, SSL_VERIFYHOST, 0L);
        return;
    }

    struct stat status;
    if (policy->authorities == NULL)
        return;
    if (stat(policy->authorities, &status) == 0 && S_ISDIR(status.st_mode))
        SET(client, CAPATH, policy->authorities);
    else
        SET(client, CAINFO, policy->authorities);
}

/* --- addresses --- */

static bool is_allowed(struct atl_http_client *client, const struct sockaddr *address)
{
    struct atl_ip ip;
    if (address->sa_family == AF_INET) {
        ip = atl_ip_from_v4((const uint8_t *)&((const struct sockaddr_in *)(const void *)address)->sin_addr);
    } else if (address->sa_family == AF_INET6) {
        memcpy(ip.bytes, &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr, sizeof ip.bytes);
    } else {
        (void)atl_fail(&client->refusal, ATL_E_DENIED, NULL, "it has no IP address");
        return false;
    }
    return client->policy.check_address(&ip, client->policy.user, &client->refusal) == ATL_OK;
}

static bool is_checked_by_name(const struct atl_http_client *client)
{
    return client->policy.check_address != NULL && client->policy.checks_behind_proxy &&
           client->proxy != NULL;
}

static curl_socket_t on_open_socket(void *user, curlsocktype, struct curl_sockaddr *address)
{
    struct atl_http_client *client = user;
    const struct atl_http_policy *policy = &client->policy;
    if (policy->check_address != NULL && !is_checked_by_name(client) && !is_allowed(client, &address->addr))
        return CURL_SOCKET_BAD;
    return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

/* Returns a part of a URL, or NULL if the URL is not valid. `location` may be NULL. */
static char *get_url_part(const char *url, const char *location, CURLUPart part, struct atl_arena *arena)
{
    CURLU *parsed = LIBCURL(url)();
    char *text = NULL;
    char *copy = NULL;
    if (LIBCURL(url_set)(parsed, CURLUPART_URL, url, 0) == CURLUE_OK &&
        (location == NULL || LIBCURL(url_set)(parsed, CURLUPART_URL, location, 0) == CURLUE_OK) &&
        LIBCURL(url_get)(parsed, part, &text, 0) == CURLUE_OK)
        copy = atl_arena_strdup(arena, text);
    LIBCURL(free)(text);
    LIBCURL(url_cleanup)(parsed);
    return copy;
}

char *atl_http_resolve_url(const char *base, const char *location, struct atl_arena *arena)
{
    return get_url_part(base, location, CURLUPART_URL, arena);
}

/* Checks all addresses of the URL's host, because the proxy may choose any of them. */
static bool is_host_allowed(struct atl_http_client *client, const char *url)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *host = get_url_part(url, NULL, CURLUPART_HOST, &arena);
    if (host == NULL) {
        (void)atl_fail(&client->refusal, ATL_E_DENIED, NULL, "the URL is not valid");
        return false;
    }

    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    host[strcspn(host, "]")] = '\0';
    if (getaddrinfo(host + (host[0] == '['), NULL, &hints, &list) != 0)
        return true;

    const struct addrinfo *entry = list;
    while (entry != NULL && is_allowed(client, entry->ai_addr))
        entry = entry->ai_next;
    const bool are_all_allowed = entry == NULL;
    freeaddrinfo(list);
    return are_all_allowed;
}

/* --- the answer --- */

static void read_status(struct atl_http_client *client)
{
    curl_off_t length = -1;
    (void)LIBCURL(easy_getinfo)(client->curl, CURLINFO_RESPONSE_CODE, &client->reply.status);
    (void)LIBCURL(easy_getinfo)(client->curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
    client->reply.length = length;
}

static size_t on_head_line(const char *bytes, size_t, size_t size, void *user)
{
    struct atl_http_client *client = user;
    struct atl_http_reply *reply = &client->reply;
    if (size > HEAD_MAX_BYTES - reply->head.length) {
        (void)atl_fail(&client->failure, ATL_E_LIMIT, NULL, "the headers of the answer are too large");
        return 0;
    }
    atl_buf_add(&reply->head, bytes, size);

    const char *line = reply->head.data + reply->head.length - size;
    const size_t start = strlen("HTTP/1.1 500 ");
    if (size > start && atl_text_begins(line, "HTTP/1."))
        (void)snprintf(reply->reason, sizeof reply->reason, "%.*s", (int)strcspn(line + start, "\r\n"),
                       line + start);
    return size;
}

static size_t on_body(const char *bytes, size_t, size_t size, void *user)
{
    struct atl_http_client *client = user;
    const struct atl_http_call *call = client->call;
    if (client->reply.status == 0)
        read_status(client);

    if (call->consume != NULL)
        client->failure.code = call->consume(bytes, size, call->user, &client->failure);
    else if (size > client->answer_max_bytes - client->reply.body.length)
        (void)atl_fail(&client->failure, ATL_E_LIMIT, NULL, "the answer is larger than %zu bytes",
                       client->answer_max_bytes);
    else
        atl_buf_add(&client->reply.body, bytes, size);
    return client->failure.code == ATL_OK ? size : 0;
}

static int on_progress(void *user, curl_off_t, curl_off_t, curl_off_t, curl_off_t sent)
{
    const struct atl_http_client *client = user;
    const struct atl_http_upload *upload = client->call->upload;
    if (upload != NULL && upload->progress != NULL && sent > 0)
        upload->progress((uint64_t)sent, client->call->user);
    return client->policy.cancel != NULL && atomic_load(client->policy.cancel);
}

const struct atl_http_reply *atl_http_client_reply(const struct atl_http_client *client)
{
    return &client->reply;
}

const char *atl_http_client_header(const struct atl_http_client *client, const char *name)
{
    struct curl_header *header = NULL;
    if (client->reply.status == 0 ||
        LIBCURL(easy_header)(client->curl, name, 0, CURLH_HEADER, -1, &header) != CURLHE_OK)
        return NULL;
    return header->value;
}

const char *atl_http_client_address(const struct atl_http_client *client, bool is_own)
{
    char *address = NULL;
    (void)LIBCURL(easy_getinfo)(client->curl, is_own ? CURLINFO_LOCAL_IP : CURLINFO_PRIMARY_IP, &address);
    return address ?: "";
}

const char *atl_http_client_fingerprint(const struct atl_http_client *client)
{
    return client->fingerprint;
}

void atl_http_client_forget_cookies(struct atl_http_client *client)
{
    SET(client, COOKIELIST, "ALL");
}

/* --- one transfer --- */

static void set_limits(struct atl_http_client *client, const struct atl_http_limits *limits)
{
    atl_assert(limits->total >= ATL_MS || limits->silence >= ATL_SECOND);
    client->answer_max_bytes = limits->answer_bytes ?: DEFAULT_ANSWER_BYTES;
    SET(client, CONNECTTIMEOUT_MS, (long)(limits->connect / ATL_MS));
    SET(client, TIMEOUT_MS, (long)(limits->total / ATL_MS));
    SET(client, LOW_SPEED_LIMIT, limits->silence > 0 ? 1L : 0L);
    SET(client, LOW_SPEED_TIME, (long)(limits->silence / ATL_SECOND));
}

static void set_callbacks(struct atl_http_client *client)
{
    SET(client, OPENSOCKETFUNCTION, on_open_socket);
    SET(client, OPENSOCKETDATA, client);
    SET(client, HEADERFUNCTION, on_head_line);
    SET(client, HEADERDATA, client);
    SET(client, WRITEFUNCTION, on_body);
    SET(client, WRITEDATA, client);
    SET(client, XFERINFOFUNCTION, on_progress);
    SET(client, XFERINFODATA, client);
    SET(client, NOPROGRESS, 0L);
}

static void forget_reply(struct atl_http_client *client)
{
    struct atl_http_reply *reply = &client->reply;
    *reply = (struct atl_http_reply){.length = -1, .head = reply->head, .body = reply->body};
    atl_buf_reset(&reply->head);
    atl_buf_reset(&reply->body);
    client->refusal = client->failure = (struct atl_error){0};
}

static const char *choose_proxy(const struct atl_http_client *client, const char *url)
{
    const bool is_direct =
        client->policy.tries_direct_first && !(client->needs_proxy && atl_text_begins(url, "https://"));
    return is_direct ? NULL : client->policy.proxy;
}

/* Forgets the options of the last call, and applies the policy. Connections and cookies stay. */
static void begin_call(struct atl_http_client *client, const struct atl_http_call *call)
{
    const struct atl_http_policy *policy = &client->policy;
    LIBCURL(easy_reset)(client->curl);
    client->call = call;
    client->proxy = choose_proxy(client, call->url);
    client->lacks_option = client->lacks_mechanism = client->is_unconnected = false;
    forget_reply(client);

    set_trust(client);
    set_limits(client, call->limits ?: &policy->limits);
    set_callbacks(client);
    SET(client, URL, call->url);
    SET(client, PROTOCOLS_STR, policy->allows_plain_http ? "http,https" : "https");
    if (policy->proxy != NULL || !policy->takes_proxy_from_shell)
        SET(client, PROXY, client->proxy ?: "");

    SET(client, USERAGENT, policy->agent);
    SET(client, NOSIGNAL, 1L);
    SET(client, BUFFERSIZE, (long)BUFFER_BYTES);
    SET(client, ERRORBUFFER, client->reply.detail);
    if (policy->avoids_http2)
        SET(client, HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
}

static enum atl_code code_of_result(CURLcode result)
{
    if (result == CURLE_PEER_FAILED_VERIFICATION)
        return ATL_E_UNAUTHENTICATED;
    if (result == CURLE_URL_MALFORMAT || result == CURLE_UNSUPPORTED_PROTOCOL)
        return ATL_E_INVALID;
    if (result == CURLE_OPERATION_TIMEDOUT)
        return ATL_E_DEADLINE;
    return result == CURLE_ABORTED_BY_CALLBACK ? ATL_E_CANCELLED : ATL_E_UNAVAILABLE;
}

/* Fills the error and the reply's detail. Our own causes come before those of libcurl. */
static enum atl_code explain_result(struct atl_http_client *client, CURLcode result, struct atl_error *err)
{
    struct atl_error *failure = &client->failure;
    if (result == CURLE_COULDNT_CONNECT && client->refusal.code != ATL_OK)
        *failure = client->refusal;
    if (failure->code != ATL_OK)
        client->reply.detail[0] = '\0';
    else
        (void)atl_fail(failure, code_of_result(result), NULL, "%s", LIBCURL(easy_strerror)(result));

    if (client->reply.detail[0] == '\0')
        (void)atl_copy(client->reply.detail, sizeof client->reply.detail, failure->text);
    if (err != NULL)
        *err = *failure;
    return failure->code;
}

static CURLcode run_transfer(struct atl_http_client *client)
{
    if (client->lacks_option || client->failure.code != ATL_OK)
        return CURLE_URL_MALFORMAT; /* in practice, a text is too long for libcurl */
    if (is_checked_by_name(client) && !is_host_allowed(client, client->call->url))
        return CURLE_COULDNT_CONNECT;

    const CURLcode result = LIBCURL(easy_perform)(client->curl);
    read_status(client);
    client->lacks_mechanism = result == CURLE_LOGIN_DENIED && client->reply.status == SMTP_OK;

    /* After a timeout, the server may have acted on the request, unless none was sent. */
    long sent_bytes = 0;
    (void)LIBCURL(easy_getinfo)(client->curl, CURLINFO_REQUEST_SIZE, &sent_bytes);
    client->is_unconnected = result == CURLE_COULDNT_RESOLVE_HOST || result == CURLE_COULDNT_CONNECT ||
                             (result == CURLE_OPERATION_TIMEDOUT && sent_bytes == 0);
    return result;
}

static enum atl_code finish_call(struct atl_http_client *client, struct atl_error *err)
{
    const CURLcode result = run_transfer(client);
    SET(client, NOPROGRESS, 1L); /* libcurl also reports when it closes a connection, without a call */
    client->call = NULL;
    return result == CURLE_OK ? ATL_OK : explain_result(client, result, err);
}

/* Copies the lines for libcurl. A line break would let one line add others, so it fails the call. */
static struct curl_slist *make_list(struct atl_http_client *client, const char *const *lines)
{
    struct curl_slist *list = NULL;
    for (; lines != NULL && *lines != NULL; lines++) {
        if (strpbrk(*lines, "\r\n") != NULL)
            (void)atl_fail(&client->failure, ATL_E_INVALID, NULL, "a header has a line break");
        list = LIBCURL(slist_append)(list, *lines);
        atl_assert(list != NULL);
    }
    return list;
}

static void free_list(struct curl_slist **list)
{
    for (const struct curl_slist *item = *list; item != NULL; item = item->next)
        explicit_bzero(item->data, strlen(item->data)); /* it may hold a secret */
    LIBCURL(slist_free_all)(*list);
}

/* --- requests --- */

static curl_mime *make_form(struct atl_http_client *client, const struct atl_http_upload *upload)
{
    curl_mime *form = LIBCURL(mime_init)(client->curl);
    for (const char *const *field = upload->fields; *field != NULL; field += 2) {
        curl_mimepart *part = LIBCURL(mime_addpart)(form);
        (void)LIBCURL(mime_name)(part, field[0]);
        (void)LIBCURL(mime_data)(part, field[1], CURL_ZERO_TERMINATED);
    }

    curl_mimepart *part = LIBCURL(mime_addpart)(form);
    (void)LIBCURL(mime_name)(part, upload->field);
    (void)LIBCURL(mime_filedata)(part, upload->path);
    (void)LIBCURL(mime_filename)(part, upload->filename); /* last, because the path sets a name too */
    return form;
}

static size_t on_body_wanted(char *bytes, size_t size, size_t count, void *user)
{
    const struct atl_http_call *call = ((const struct atl_http_client *)user)->call;
    const ssize_t length = call->produce(bytes, size * count, call->user);
    return length > 0 ? (size_t)length : CURL_READFUNC_ABORT;
}

static enum atl_code send_request(struct atl_http_client *client, const struct atl_http_call *call,
                                  struct atl_error *err)
{
    begin_call(client, call);
    ATL_CLEANUP(free_list) struct curl_slist *headers = make_list(client, call->headers);
    SET(client, HTTPHEADER, headers);
    SET(client, CUSTOMREQUEST, call->method);
    SET(client, NOBODY, atl_text_is(call->method, "HEAD") ? 1L : 0L);
    SET(client, ACCEPT_ENCODING, call->accepts_gzip ? "gzip" : NULL);

    curl_mime *form = call->upload != NULL ? make_form(client, call->upload) : NULL;
    if (form != NULL) {
        SET(client, MIMEPOST, form);
    } else if (call->produce != NULL) {
        SET(client, POST, 1L);
        SET(client, POSTFIELDSIZE_LARGE, (curl_off_t)call->body_size);
        SET(client, READFUNCTION, on_body_wanted);
        SET(client, READDATA, client);
    } else if (call->body != NULL) {
        SET(client, POSTFIELDSIZE_LARGE, (curl_off_t)(call->body_size ?: strlen(call->body)));
        SET(client, POSTFIELDS, call->body);
    }

    const enum atl_code code = finish_call(client, err);
    LIBCURL(mime_free)(form);
    return code;
}

enum atl_code atl_http_send(struct atl_http_client *client, const struct atl_http_call *call,
                            struct atl_error *err)
{
    const enum atl_code code = send_request(client, call, err);
    if (!client->is_unconnected || client->proxy != NULL || client->refusal.code != ATL_OK)
        return code;
    client->needs_proxy = true;
    if (choose_proxy(client, call->url) == NULL)
        return code;

    const struct atl_error direct = client->failure;
    struct atl_error why = {0};
    if (send_request(client, call, &why) == ATL_OK)
        return ATL_OK;
    return atl_fail(err, why.code, why.field, "%s; through the proxy: %s", direct.text, why.text);
}

/* --- a connection for another protocol --- */

enum atl_code atl_http_connect(struct atl_http_client *client, const char *url, int *ret_fd,
                               struct atl_error *err)
{
    const struct atl_http_call call = {.url = url};
    begin_call(client, &call);
    SET(client, HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(client, CONNECT_ONLY, 1L);
    ATL_TRY(finish_call(client, err));

    curl_socket_t fd = CURL_SOCKET_BAD;
    const CURLcode result = LIBCURL(easy_getinfo)(client->curl, CURLINFO_ACTIVESOCKET, &fd);
    if (result != CURLE_OK)
        return explain_result(client, result, err);
    *ret_fd = fd;
    return ATL_OK;
}

ssize_t atl_http_write(struct atl_http_client *client, const void *bytes, size_t size)
{
    size_t count = 0;
    const CURLcode result = LIBCURL(easy_send)(client->curl, bytes, size, &count);
    if (result == CURLE_AGAIN)
        return 0;
    return result == CURLE_OK ? (ssize_t)count : -1;
}

ssize_t atl_http_read(struct atl_http_client *client, void *bytes, size_t size)
{
    size_t count = 0;
    const CURLcode result = LIBCURL(easy_recv)(client->curl, bytes, size, &count);
    if (result == CURLE_AGAIN)
        return 0;
    return result == CURLE_OK && count > 0 ? (ssize_t)count : -1;
}

/* --- mail --- */

static size_t on_mail_wanted(char *bytes, size_t size, size_t count, void *user)
{
    const char **unsent = user;
    const size_t length = strnlen(*unsent, size * count);
    memcpy(bytes, *unsent, length);
    *unsent += length;
    return length;
}

static enum atl_code send_mail_with(struct atl_http_client *client, const struct atl_http_mail *mail,
                                    const char *mechanisms, struct atl_error *err)
{
    const struct atl_http_call call = {.url = mail->url};
    begin_call(client, &call);
    SET(client, PROTOCOLS_STR, "smtp,smtps");
    SET(client, USE_SSL, (long)(mail->needs_tls ? CURLUSESSL_ALL : CURLUSESSL_NONE));
    SET(client, USERNAME, mail->username);
    SET(client, PASSWORD, mail->password);
    SET(client, LOGIN_OPTIONS, mechanisms);

    ATL_CLEANUP(free_list) struct curl_slist *recipients = make_list(client, mail->recipients);
    SET(client, MAIL_FROM, mail->sender);
    SET(client, MAIL_RCPT, recipients);
    SET(client, MAIL_RCPT_ALLLOWFAILS, 1L); /* one old address must not silence the others */

    const char *unsent = mail->text;
    SET(client, UPLOAD, 1L);
    SET(client, READFUNCTION, on_mail_wanted);
    SET(client, READDATA, &unsent);
    return finish_call(client, err);
}

/* By itself, libcurl prefers GSSAPI, and gives up if that fails for lack of a Kerberos ticket. */
enum atl_code atl_http_send_mail(struct atl_http_client *client, const struct atl_http_mail *mail,
                                 struct atl_error *err)
{
    const enum atl_code code = send_mail_with(client, mail, "AUTH=PLAIN;AUTH=LOGIN", err);
    if (code == ATL_OK || !client->lacks_mechanism)
        return code;
    return send_mail_with(client, mail, "AUTH=CRAM-MD5;AUTH=DIGEST-MD5;AUTH=NTLM", err);
}
