/* One connection before its upgrade: REST calls, their deadlines, and the start of a session. */
#include <fcntl.h>
#include <malloc.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "io/log.h"
#include "pure/base/text.h"
#include "store/server/exchange.h"
#include "store/state.h"

constexpr atl_ns STRANGER_TIMEOUT =
    30 * ATL_SECOND; /* from the connection to the end of the first request's head */
constexpr atl_ns REQUEST_TIMEOUT = 2 * ATL_MINUTE;
constexpr atl_ns TRANSFER_TIMEOUT = 30 * ATL_MINUTE;

constexpr int LOGIN_BYTES_MAX = 16384;
constexpr int LARGE_ALLOCATION = 32 << 20;

static enum atl_code read_body(struct backup_connection *connection, struct backup_call *call,
                               size_t max_bytes, bool is_data)
{
    if (call->request.content_length > max_bytes)
        return atl_fail(&call->error, ATL_E_LIMIT, NULL, "the body is larger than %zu bytes", max_bytes);
    if (!backup_exchange_read_body(connection->exchange))
        return ATL_E_CANCELLED;
    return backup_request_read_params(&call->request, is_data ? NULL : &call->body, &call->error);
}

bool backup_call_stream(struct backup_connection *connection, const void *bytes, size_t size)
{
    backup_link_set_timeout(connection->link, TRANSFER_TIMEOUT);
    return size == 0 || backup_exchange_stream(connection->exchange, bytes, size);
}

/* Returns CANCELLED after the session, because no further answer follows. */
static enum atl_code run_session(struct backup_access *access, struct backup_call *call, bool writes)
{
    const char *protocol = writes ? "proxmox-backup-protocol-v1" : "proxmox-backup-reader-protocol-v1";
    struct backup_session *session = NULL;
    if (call->request.upgrade == NULL || strcmp(call->request.upgrade, protocol) != 0)
        return atl_fail(&call->error, ATL_E_INVALID, NULL, "expected the header 'Upgrade: %s'", protocol);
    ATL_TRY(backup_session_open(access, writes, call, &session));
    BACKUP_GUARD_AT_EXIT struct backup_guard *guard = NULL;
    enum atl_code code = backup_guard_start(access, call, &guard);
    if (code != ATL_OK) {
        backup_session_free(session);
        return code;
    }

    backup_exchange_upgrade(access->connection->exchange, protocol);
    backup_link_serve_session(access->connection->link, session);
    backup_session_free(session);
    return ATL_E_CANCELLED;
}

static enum atl_code serve_user(struct backup_access *access, const char *path, struct backup_call *call)
{
    const char *last = strrchr(path, '/');
    bool is_data = last != NULL && strcmp(last, "/upload-backup-log") == 0;
    backup_link_set_timeout(access->connection->link, is_data ? TRANSFER_TIMEOUT : REQUEST_TIMEOUT);
    ATL_TRY(read_body(access->connection, call,
                      is_data ? (size_t)ATL_PBS_BLOB_MAX : (size_t)BACKUP_PARAMS_BYTES_MAX, is_data));
    if (strcmp(call->request.method, "GET") == 0 &&
        (strcmp(path, "backup") == 0 || strcmp(path, "reader") == 0))
        return run_session(access, call, path[0] == 'b');
    return backup_rest_serve(access, path, call);
}

static enum atl_code route_request(struct backup_access *access, struct backup_call *call)
{
    static const char prefix[] = "api2/json/";
    if (!atl_text_begins(call->request.path, prefix))
        return atl_fail(&call->error, ATL_E_ABSENT, NULL,
                        "this is a backup server; its API lies at /api2/json");
    const char *path = call->request.path + sizeof prefix - 1;
    if (strcmp(path, "ping") == 0) {
        atl_buf_text(&call->reply, "{\"data\":{\"pong\":true}}");
        return ATL_OK;
    }
    if (strcmp(path, "access/ticket") == 0 && strcmp(call->request.method, "POST") == 0) {
        ATL_TRY(read_body(access->connection, call, LOGIN_BYTES_MAX, false));
        return backup_rest_login(access->connection, call);
    }
    ATL_TRY(backup_access_admit(access, call));
    return serve_user(access, path, call);
}

/* Sends the result of a request. Returns true if another request may follow. */
static bool send_result(struct backup_link *link, struct backup_exchange *exchange, bool is_known_user)
{
    const struct atl_error *error = &exchange->call.error;
    bool stays_open = false;
    backup_link_set_timeout(link, is_known_user ? TRANSFER_TIMEOUT : STRANGER_TIMEOUT);
    if (exchange->call.is_streamed) {
        if (error->code != ATL_OK)
            atl_log(ATL_WARNING, "store-request-failed", "a download broke off: %s", error->text);
        backup_exchange_end_stream(exchange);
    } else {
        if (error->code == ATL_E_IO)
            atl_log(ATL_WARNING, "store-request-failed", "%s", error->text);
        stays_open = backup_exchange_answer(exchange, is_known_user);
    }
    return backup_link_flush(link) && stays_open;
}

/* Serves the next request. Only the requests of a known user keep the connection open. */
static bool serve_request(struct backup_connection *connection)
{
    struct backup_exchange *exchange = connection->exchange = backup_link_next(connection->link);
    if (exchange == NULL)
        return false;

    struct backup_call *call = &exchange->call;
    struct backup_access access = {.connection = connection};
    if (call->error.code == ATL_OK)
        call->error.code = route_request(&access, call);
    backup_store_done(&access.store);

    if (call->error.code != ATL_E_CANCELLED)
        return send_result(connection->link, exchange, access.admission != NULL);
    backup_exchange_drop(exchange);
    return false;
}

/* The keep-alive probes end the session of a client that has lost power, which frees its group. */
static void tune_socket(int fd)
{
    static const int options[][3] = {{IPPROTO_TCP, TCP_NODELAY, 1},
                                     {SOL_SOCKET, SO_KEEPALIVE, 1},
                                     {IPPROTO_TCP, TCP_KEEPIDLE, 60},
                                     {IPPROTO_TCP, TCP_KEEPINTVL, 10},
                                     {IPPROTO_TCP, TCP_KEEPCNT, 6}};
    for (size_t i = 0; i < ATL_COUNT(options); i++)
        (void)setsockopt(fd, options[i][0], options[i][1], &options[i][2], sizeof(int));
}

/*
 * Gives the server a copy of the socket. So the client sees the end only when we close the original, after
 * the session has released its locks.
 */
static enum atl_code start_server(struct backup_connection *connection, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *cert_file = atl_format(BACKUP_CERT_FILE, connection->state_dir);
    ATL_FREE_AT_EXIT char *key_file = atl_format(BACKUP_KEY_FILE, connection->state_dir);
    ATL_TRY(atl_http_server_load_certificate(connection->link->server, cert_file, key_file, err));

    const int copy = fcntl(connection->fd, F_DUPFD_CLOEXEC, 0);
    if (copy < 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot copy the socket of a connection");
    tune_socket(copy);
    atl_http_server_take_connection(connection->link->server, copy);
    return ATL_OK;
}

/* Reads for a moment before it closes. Unread bytes would reset the connection, and lose the last answer. */
static void close_socket(int fd)
{
    char bytes[4096];
    struct pollfd readable = {.fd = fd, .events = POLLIN};
    const atl_ns deadline = atl_clock_monotonic() + ATL_SECOND;
    (void)shutdown(fd, SHUT_WR);
    while (atl_clock_monotonic() < deadline && poll(&readable, 1, 200) > 0)
        if (read(fd, bytes, sizeof bytes) <= 0)
            break;
    close(fd);
}

int backup_serve(struct backup_connection *connection, int fd)
{
    struct backup_link link;
    struct atl_error error = {0};
    (void)signal(SIGPIPE, SIG_IGN);
    backup_link_init(&link, false);
    connection->fd = fd;
    connection->link = &link;
    /* Reuses the buffers of chunks, which the kernel would otherwise map and clear each time. */
    (void)mallopt(M_MMAP_THRESHOLD, LARGE_ALLOCATION);
    (void)mallopt(M_TRIM_THRESHOLD, 4 * LARGE_ALLOCATION);

    if (start_server(connection, &error) != ATL_OK)
        atl_log(ATL_ERROR, "store-request-failed", "%s", error.text);
    backup_link_set_timeout(&link, STRANGER_TIMEOUT);
    while (serve_request(connection))
        backup_link_set_timeout(&link, REQUEST_TIMEOUT);

    backup_link_done(ATL_STEAL(connection->link));
    close_socket(fd);
    backup_connection_close_bus(connection);
    return 0;
}
