/* HTTP/1.1 on one connection: REST calls, and the upgrade to a session. */
#include <malloc.h>
#include <signal.h>
#include <string.h>

#include "io/log.h"
#include "pure/text.h"
#include "store/server/server.h"
#include "store/state.h"

#define STRANGER_TIMEOUT (30 * ATL_SECOND) /* from the connection to the end of the first request's head */
#define REQUEST_TIMEOUT  (2 * ATL_MINUTE)
#define TRANSFER_TIMEOUT (30 * ATL_MINUTE)

enum { LOGIN_BYTES_MAX = 16384, READ_BYTES = 16384, LARGE_ALLOCATION = 32 << 20 };

static bool read_more(struct backup_connection *connection)
{
    char bytes[READ_BYTES];
    ssize_t count = backup_socket_read(&connection->socket, bytes, sizeof bytes, -1);
    if (count > 0)
        atl_buf_add(&connection->input, bytes, (size_t)count);
    return count > 0;
}

static void drop_input(struct atl_buf *input, size_t count)
{
    memmove(input->data, input->data + count, input->length - count + 1);
    input->length -= count;
}

/* Errors: CANCELLED the client has left; those of the parser. */
static enum atl_code read_head(struct backup_connection *connection, struct backup_call *call)
{
    struct atl_buf *input = &connection->input;
    const char *end = NULL;
    while (input->length == 0 || (end = memmem(input->data, input->length, "\r\n\r\n", 4)) == NULL) {
        if (input->length > BACKUP_HEAD_BYTES_MAX)
            return atl_fail(&call->error, ATL_E_LIMIT, NULL, "the headers are larger than 16 KiB");
        if (!read_more(connection))
            return ATL_E_CANCELLED;
    }
    size_t size = (size_t)(end + 4 - input->data);
    enum atl_code code = backup_request_parse_head(&call->request, input->data, size, &call->error);
    drop_input(input, size);
    return code;
}

static enum atl_code read_body(struct backup_connection *connection, struct backup_call *call,
                               size_t max_bytes, bool is_data)
{
    static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
    if (call->request.content_length > max_bytes)
        return atl_fail(&call->error, ATL_E_LIMIT, NULL, "the body is larger than %zu bytes", max_bytes);
    if (call->request.expects_continue && !backup_socket_write(&connection->socket, go_on, sizeof go_on - 1))
        return ATL_E_CANCELLED;
    size_t size = (size_t)call->request.content_length;
    while (connection->input.length < size)
        if (!read_more(connection))
            return ATL_E_CANCELLED;
    atl_buf_add(&call->body, connection->input.data, size);
    drop_input(&connection->input, size);
    return backup_request_read_params(&call->request, is_data ? NULL : &call->body, &call->error);
}

static bool write_reply(struct backup_connection *connection, struct backup_call *call, bool stays_open)
{
    ATL_BUF_AT_EXIT struct atl_buf head = {0};
    const char *type = backup_call_seal(call);
    atl_buf_printf(&head,
                   "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\n"
                   "X-Content-Type-Options: nosniff\r\n%s\r\n",
                   backup_status_of(call->error.code), atl_code_to_text(call->error.code), type,
                   call->reply.length, stays_open ? "" : "Connection: close\r\n");
    backup_socket_set_timeout(&connection->socket, stays_open ? TRANSFER_TIMEOUT : STRANGER_TIMEOUT);
    return backup_socket_write(&connection->socket, head.data, head.length) &&
           backup_socket_write(&connection->socket, call->reply.data, call->reply.length);
}

bool backup_call_stream(struct backup_connection *connection, struct backup_call *call, const void *bytes,
                        size_t size)
{
    ATL_BUF_AT_EXIT struct atl_buf piece = {0};
    if (size == 0)
        return true;
    if (!call->is_streamed)
        atl_buf_text(
            &piece,
            "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nTransfer-Encoding: chunked\r\n"
            "X-Content-Type-Options: nosniff\r\nConnection: close\r\n\r\n");
    call->is_streamed = true;
    atl_buf_printf(&piece, "%zx\r\n", size);
    atl_buf_add(&piece, bytes, size);
    atl_buf_text(&piece, "\r\n");
    backup_socket_set_timeout(&connection->socket, TRANSFER_TIMEOUT);
    return backup_socket_write(&connection->socket, piece.data, piece.length);
}

/* Without the last piece, the client knows that the answer is incomplete. */
static void end_stream(struct backup_connection *connection, const struct backup_call *call)
{
    static const char last[] = "0\r\n\r\n";
    if (call->error.code == ATL_OK)
        (void)!backup_socket_write(&connection->socket, last, sizeof last - 1);
    else
        atl_log(ATL_WARNING, "store-request-failed", "a download broke off: %s", call->error.text);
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
    ATL_FREE_AT_EXIT char *head = atl_format(
        "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", protocol);
    backup_socket_set_timeout(&access->connection->socket, REQUEST_TIMEOUT);
    if (backup_socket_write(&access->connection->socket, head, strlen(head)))
        backup_h2_serve(access->connection, session);
    backup_session_free(session);
    return ATL_E_CANCELLED;
}

static enum atl_code serve_user(struct backup_access *access, const char *path, struct backup_call *call)
{
    const char *last = strrchr(path, '/');
    bool is_data = last != NULL && strcmp(last, "/upload-backup-log") == 0;
    backup_socket_set_timeout(&access->connection->socket, is_data ? TRANSFER_TIMEOUT : REQUEST_TIMEOUT);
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

/* Only the requests of a known user keep the connection open. */
static bool serve_request(struct backup_connection *connection)
{
    ATL_CLEANUP(backup_call_done) struct backup_call call = {0};
    struct backup_access access = {.connection = connection};
    enum atl_code code = read_head(connection, &call);
    if (code == ATL_OK)
        code = route_request(&access, &call);
    backup_store_done(&access.store);
    if (code == ATL_E_CANCELLED)
        return false;
    call.error.code = code;
    if (call.is_streamed) {
        end_stream(connection, &call);
        return false;
    }
    if (code == ATL_E_IO)
        atl_log(ATL_WARNING, "store-request-failed", "%s", call.error.text);
    bool stays_open = access.admission != NULL && !call.request.closes &&
                      call.body.length == call.request.content_length &&
                      strcmp(call.request.method, "HEAD") != 0;
    return write_reply(connection, &call, stays_open) && stays_open;
}

int backup_serve(struct backup_connection *connection, int fd)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error error = {0};
    (void)signal(SIGPIPE, SIG_IGN);
    /* Reuses the buffers of chunks, which the kernel would otherwise map and clear each time. */
    (void)mallopt(M_MMAP_THRESHOLD, LARGE_ALLOCATION);
    (void)mallopt(M_TRIM_THRESHOLD, 4 * LARGE_ALLOCATION);
    connection->socket.fd = fd;
    backup_socket_set_timeout(&connection->socket, STRANGER_TIMEOUT);
    enum atl_code code = backup_socket_accept(
        &connection->socket, atl_arena_format(&arena, BACKUP_CERT_FILE, connection->state_dir),
        atl_arena_format(&arena, BACKUP_KEY_FILE, connection->state_dir), &error);
    if (code == ATL_E_IO)
        atl_log(ATL_ERROR, "store-request-failed", "%s", error.text);
    while (code == ATL_OK && serve_request(connection))
        backup_socket_set_timeout(&connection->socket, REQUEST_TIMEOUT);
    backup_socket_done(&connection->socket);
    backup_connection_close_bus(connection);
    atl_buf_done(&connection->input);
    return 0;
}
