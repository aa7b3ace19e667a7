/*
 * Sends requests to a backup server, with a token or a ticket. Each request has its own connection, which a
 * session can take over. So this client does not use http/client.h, and keeps libcurl out of storage-agent.
 */
#include "backup/client.h"

#include <openssl/ssl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "backup/connection.h"
#include "backup/format/http_reply.h"
#include "backup/format/members.h"
#include "http/core/exchange.h"
#include "pure/formats/url.h"

constexpr int DEFAULT_PORT = 8007;
constexpr int DEFAULT_TIMEOUT_MS = 30000;
constexpr int REPLY_MAX_BYTES = 128 << 20;
constexpr atl_ns TICKET_USE = ATL_HOUR; /* half of its life */

struct atl_pbs_client {
    struct atl_arena arena;
    struct atl_pbs_repository repository;
    char *password;
    SSL_CTX *tls;
    pthread_mutex_t lock;
    struct atl_buf ticket_headers;
    atl_ns ticket_until;
};

struct exchange {
    struct atl_buf request, body;
    const char *upgrade; /* the protocol of a session, or NULL */
    int status;
    atl_ns deadline;
    struct atl_pbs_connection *connection;
};

static void exchange_done(struct exchange *exchange)
{
    if (exchange->request.data)
        OPENSSL_cleanse(exchange->request.data, exchange->request.length);
    atl_buf_done(&exchange->request);
    atl_buf_done(&exchange->body);
    atl_pbs_connection_free(exchange->connection);
}

/* Whether the text can stand in a header. */
static bool is_one_word(const char *text)
{
    for (const char *at = text; at && *at; at++)
        if ((unsigned char)*at <= ' ' || *at == 0x7f)
            return false;
    return text && *text;
}

static enum atl_code check_repository(const struct atl_pbs_repository *repository, struct atl_error *err)
{
    struct atl_pbs_digest digest;
    if (!is_one_word(repository->server))
        return atl_fail(err, ATL_E_INVALID, "server", "the backup server needs a name or an address");
    if (!repository->datastore || !atl_pbs_name_valid(repository->datastore))
        return atl_fail(err, ATL_E_INVALID, "datastore", "the name of the datastore is not valid");
    if (!atl_pbs_namespace_valid(repository->ns))
        return atl_fail(err, ATL_E_INVALID, "namespace", "the name of the namespace is not valid");
    if (!is_one_word(repository->username))
        return atl_fail(err, ATL_E_INVALID, "username", "the user name is not valid");
    if (!repository->password)
        return atl_fail(err, ATL_E_INVALID, "password",
                        "the backup server needs a password or a token's secret");
    if (strchr(repository->username, '!') && !is_one_word(repository->password))
        return atl_fail(err, ATL_E_INVALID, "password", "the secret of the token is not valid");
    if (repository->fingerprint && !atl_pbs_fingerprint_from_text(repository->fingerprint, &digest))
        return atl_fail(err, ATL_E_INVALID, "fingerprint",
                        "the fingerprint is not a SHA-256 value with colons");
    return ATL_OK;
}

enum atl_code atl_pbs_client_new(const struct atl_pbs_repository *repository,
                                 struct atl_pbs_client **ret_client, struct atl_error *err)
{
    ATL_TRY(check_repository(repository, err));
    struct atl_pbs_client *client = atl_new0(struct atl_pbs_client);
    struct atl_arena *arena = &client->arena;
    const char *server = repository->server + (repository->server[0] == '[');
    client->password = atl_arena_strdup(arena, repository->password);
    client->repository = (struct atl_pbs_repository){
        .server = atl_arena_strndup(arena, server, strcspn(server, "]")),
        .port = repository->port ? repository->port : DEFAULT_PORT,
        .datastore = atl_arena_strdup(arena, repository->datastore),
        .ns = repository->ns && *repository->ns ? atl_arena_strdup(arena, repository->ns) : NULL,
        .username = atl_arena_strdup(arena, repository->username),
        .password = client->password,
        .fingerprint = repository->fingerprint ? atl_arena_strdup(arena, repository->fingerprint) : NULL,
        .timeout_ms = repository->timeout_ms,
    };
    client->tls = atl_pbs_tls_new(!repository->fingerprint);
    pthread_mutex_init(&client->lock, NULL);
    *ret_client = client;
    return ATL_OK;
}

void atl_pbs_client_free(struct atl_pbs_client *client)
{
    if (!client)
        return;
    OPENSSL_cleanse(client->password, strlen(client->password));
    SSL_CTX_free(client->tls);
    pthread_mutex_destroy(&client->lock);
    atl_buf_done(&client->ticket_headers);
    atl_arena_done(&client->arena);
    free(client);
}

void atl_pbs_client_free_ptr(struct atl_pbs_client **client)
{
    atl_pbs_client_free(*client);
}

const struct atl_pbs_repository *atl_pbs_client_repository(const struct atl_pbs_client *client)
{
    return &client->repository;
}

void atl_pbs_query_add(struct atl_buf *query, const char *name, const char *value)
{
    if (!value)
        return;
    atl_buf_printf(query, "%s%s=", query->length ? "&" : "", name);
    atl_url_add_escaped(query, value, ATL_URL_UNRESERVED);
}

void atl_pbs_query_add_int(struct atl_buf *query, const char *name, int64_t value)
{
    atl_pbs_query_add(query, name, "");
    atl_buf_int(query, value);
}

void atl_pbs_query_add_place(struct atl_buf *query, const struct atl_pbs_client *client,
                             const struct atl_pbs_snapshot *snapshot)
{
    atl_pbs_query_add(query, "ns", client->repository.ns);
    if (!snapshot)
        return;
    atl_pbs_query_add(query, "backup-type", snapshot->type);
    atl_pbs_query_add(query, "backup-id", snapshot->id);
    atl_pbs_query_add_int(query, "backup-time", snapshot->time);
}

char *atl_pbs_authority_dup(const struct atl_pbs_repository *repository)
{
    return strchr(repository->server, ':') ? atl_format("[%s]:%u", repository->server, repository->port)
                                           : atl_format("%s:%u", repository->server, repository->port);
}

static atl_ns make_deadline(const struct atl_pbs_client *client)
{
    int timeout_ms = client->repository.timeout_ms;
    return atl_clock_monotonic() + (timeout_ms > 0 ? timeout_ms : DEFAULT_TIMEOUT_MS) * ATL_MS;
}

/* Writes the request of the exchange. `headers` are complete lines. */
static void write_request(const struct atl_pbs_repository *repository, const struct atl_pbs_call *call,
                          const char *headers, struct exchange *exchange)
{
    const char *query = call->query ?: "";
    const bool is_form =
        !call->body && (strcmp(call->method, "POST") == 0 || strcmp(call->method, "PUT") == 0);
    ATL_BUF_AT_EXIT struct atl_buf target = {0};
    atl_buf_text(&target, "/api2/json/");
    if (call->in_datastore)
        atl_buf_printf(&target, "admin/datastore/%s/", repository->datastore);
    atl_buf_text(&target, call->path);
    if (*query && !is_form)
        atl_buf_printf(&target, "?%s", query);

    ATL_FREE_AT_EXIT char *authority = atl_pbs_authority_dup(repository);
    struct atl_http_outgoing request = {.method = call->method,
                                        .authority = authority,
                                        .target = target.data,
                                        .headers = headers,
                                        .upgrade = exchange->upgrade};
    if (is_form || call->body) {
        request.type = is_form ? "application/x-www-form-urlencoded" : "application/octet-stream";
        request.body = is_form ? query : call->body->data;
        request.body_size = is_form ? strlen(query) : call->body->length;
    }
    atl_http_exchange_write(&request, &exchange->request);
}

static enum atl_code read_reply(const char *server, struct exchange *exchange, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf received = {0};
    for (;;) {
        bool broken = atl_pbs_connection_flush(exchange->connection) < 0;
        char piece[16384];
        ssize_t length = 0;
        while (received.length <= REPLY_MAX_BYTES &&
               (length = atl_pbs_connection_read(exchange->connection, piece, sizeof piece)) > 0)
            atl_buf_add(&received, piece, (size_t)length);
        if (received.length > REPLY_MAX_BYTES)
            return atl_fail(err, ATL_E_LIMIT, NULL, "the answer of the backup server %s is too large",
                            server);
        bool ended = length < 0 || broken;
        enum atl_http_progress state =
            atl_http_exchange_read(&received, ended, &exchange->status, &exchange->body);
        if (state == ATL_HTTP_COMPLETE)
            return ATL_OK;
        if (state == ATL_HTTP_MALFORMED)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the backup server %s %s", server,
                            ended ? "closed the connection" : "did not answer with HTTP");
        if (!atl_pbs_connection_wait(exchange->connection, -1, exchange->deadline))
            return atl_fail(err, ATL_E_DEADLINE, NULL, "the backup server %s did not answer in time", server);
    }
}

static enum atl_code run_exchange(struct atl_pbs_client *client, const struct atl_pbs_call *call,
                                  const char *headers, struct exchange *exchange, struct atl_error *err)
{
    const struct atl_pbs_repository *repository = &client->repository;
    write_request(repository, call, headers, exchange);
    ATL_TRY(atl_pbs_connect(client->tls, repository, exchange->deadline, &exchange->connection, err));
    if (!atl_pbs_connection_queue(exchange->connection, exchange->request.data, exchange->request.length))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot send to the backup server %s",
                        repository->server);
    return read_reply(repository->server, exchange, err);
}

static enum atl_code read_data(const struct exchange *exchange, struct json_object **ret_data,
                               struct atl_error *err)
{
    if (exchange->status != 200)
        return atl_pbs_http_fail(exchange->status, &exchange->body, err);
    if (!ret_data)
        return ATL_OK;
    ATL_PBS_JSON_AT_EXIT struct json_object *json =
        atl_pbs_json_parse(exchange->body.data, exchange->body.length);
    if (!json)
        return atl_fail(err, ATL_E_IO, NULL, "the answer of the backup server is not JSON");
    *ret_data = json_object_get(json_object_object_get(json, "data"));
    return ATL_OK;
}

/* The caller holds the lock. */
static enum atl_code log_in(struct atl_pbs_client *client, atl_ns deadline, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    ATL_CLEANUP(exchange_done) struct exchange exchange = {.deadline = deadline};
    ATL_PBS_JSON_AT_EXIT struct json_object *data = NULL;
    atl_pbs_query_add(&query, "username", client->repository.username);
    atl_pbs_query_add(&query, "password", client->password);
    struct atl_pbs_call call = {.method = "POST", .path = "access/ticket", .query = query.data};
    enum atl_code code = run_exchange(client, &call, "", &exchange, err);
    OPENSSL_cleanse(query.data, query.length);
    if (code == ATL_OK)
        code = read_data(&exchange, &data, err);
    if (code != ATL_OK)
        return code;
    const char *ticket = atl_pbs_json_get_text(data, "ticket");
    const char *token = atl_pbs_json_get_text(data, "CSRFPreventionToken");
    if (!ticket || !is_one_word(token))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                        "the backup server gave no ticket; use a token if the user needs a second factor");
    atl_buf_reset(&client->ticket_headers);
    atl_buf_text(&client->ticket_headers, "Cookie: PBSAuthCookie=");
    atl_url_add_escaped(&client->ticket_headers, ticket, ATL_URL_UNRESERVED);
    atl_buf_printf(&client->ticket_headers, "\r\nCSRFPreventionToken: %s\r\n", token);
    client->ticket_until = atl_clock_monotonic() + TICKET_USE;
    return ATL_OK;
}

static enum atl_code run_authenticated(struct atl_pbs_client *client, const struct atl_pbs_call *call,
                                       struct exchange *exchange, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf headers = {0};
    enum atl_code code = ATL_OK;
    atl_buf_text(&headers, "");
    if (strchr(client->repository.username, '!')) {
        atl_buf_printf(&headers, "Authorization: PBSAPIToken=%s:%s\r\n", client->repository.username,
                       client->password);
    } else {
        pthread_mutex_lock(&client->lock);
        if (atl_clock_monotonic() >= client->ticket_until)
            code = log_in(client, exchange->deadline, err);
        atl_buf_add(&headers, client->ticket_headers.data, client->ticket_headers.length);
        pthread_mutex_unlock(&client->lock);
    }
    if (code == ATL_OK)
        code = run_exchange(client, call, headers.data, exchange, err);
    OPENSSL_cleanse(headers.data, headers.length);
    if (exchange->status == 401) { /* the next call logs in again */
        pthread_mutex_lock(&client->lock);
        client->ticket_until = 0;
        pthread_mutex_unlock(&client->lock);
    }
    return code;
}

enum atl_code atl_pbs_client_call(struct atl_pbs_client *client, const struct atl_pbs_call *call,
                                  struct json_object **ret_data, struct atl_error *err)
{
    ATL_CLEANUP(exchange_done) struct exchange exchange = {.deadline = make_deadline(client)};
    ATL_TRY(run_authenticated(client, call, &exchange, err));
    return read_data(&exchange, ret_data, err);
}

enum atl_code atl_pbs_client_upgrade(struct atl_pbs_client *client, const char *kind, const char *protocol,
                                     const struct atl_pbs_snapshot *snapshot,
                                     struct atl_pbs_connection **ret_connection, struct atl_buf *early,
                                     struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    ATL_CLEANUP(exchange_done)
    struct exchange exchange = {.upgrade = protocol, .deadline = make_deadline(client)};
    atl_pbs_query_add(&query, "store", client->repository.datastore);
    atl_pbs_query_add_place(&query, client, snapshot);
    struct atl_pbs_call call = {.method = "GET", .path = kind, .query = query.data};
    ATL_TRY(run_authenticated(client, &call, &exchange, err));
    if (exchange.status != 101)
        return atl_pbs_http_fail(exchange.status, &exchange.body, err);
    atl_buf_add(early, exchange.body.data, exchange.body.length);
    *ret_connection = ATL_STEAL(exchange.connection);
    return ATL_OK;
}
