/* One connection: the TLS handshake, reading, writing and closing. */
#include <errno.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "http/core/h1.h"
#include "http/server/internal.h"

constexpr int READS_PER_ROUND = 8;
constexpr int SERVES_PER_ROUND = 4;
constexpr int WRITES_PER_ROUND = 64;

constexpr atl_ns LINGER_TIME = 30 * ATL_SECOND;
constexpr atl_ns LINGER_QUIET = 2 * ATL_SECOND;

static void on_ready(void *user, unsigned int events);
static void open_protocol(struct atl_http_conn *conn, const struct atl_http_protocol *protocol);

static void attach_tls(struct atl_http_conn *conn)
{
    conn->ssl = SSL_new(conn->http->tls);
    atl_assert(conn->ssl != NULL);
    int set = SSL_set_fd(conn->ssl, conn->fd);
    atl_assert(set == 1);
    SSL_set_accept_state(conn->ssl);
}

struct atl_http_conn *atl_http_conn_new(struct atl_http_server *http, int fd, const struct atl_ip *address)
{
    struct atl_http_conn *conn = atl_new0(struct atl_http_conn);
    conn->http = http;
    conn->fd = fd;
    conn->address = *address;
    conn->address_hash = atl_http_address_key(address, http->seed);
    conn->is_proxy = atl_http_proxies_trust(&http->options.proxies, address);
    conn->since = atl_loop_now(http->loop);
    atl_ip_to_text(address, conn->peer);
    conn->watch = atl_loop_fd(http->loop, fd, ATL_READ, on_ready, conn);
    conn->next = http->conns;
    if (http->conns != NULL)
        http->conns->previous = conn;
    http->conns = conn;
    http->conn_count++;
    http->per_address[conn->address_hash % ATL_HTTP_ADDRESS_BUCKETS]++;

    if (http->options.is_plain)
        open_protocol(conn, &atl_http_h1_protocol);
    else
        attach_tls(conn);
    return conn;
}

struct atl_http_accounts atl_http_conn_accounts(struct atl_http_conn *conn)
{
    return (struct atl_http_accounts){.total = &conn->http->usage,
                                      .client =
                                          &conn->http->clients[conn->address_hash % ATL_HTTP_ADDRESS_BUCKETS],
                                      .connection = &conn->usage};
}

static void set_state(struct atl_http_conn *conn, enum atl_http_conn_state state)
{
    static const uint32_t moves[] = {
        [ATL_HTTP_CONN_HANDSHAKE] =
            1U << ATL_HTTP_CONN_OPEN | 1U << ATL_HTTP_CONN_LINGER | 1U << ATL_HTTP_CONN_DEAD,
        [ATL_HTTP_CONN_OPEN] = 1U << ATL_HTTP_CONN_CLOSING | 1U << ATL_HTTP_CONN_DEAD,
        [ATL_HTTP_CONN_CLOSING] = 1U << ATL_HTTP_CONN_LINGER | 1U << ATL_HTTP_CONN_DEAD,
        [ATL_HTTP_CONN_LINGER] = 1U << ATL_HTTP_CONN_DEAD,
        [ATL_HTTP_CONN_DEAD] = 0,
    };
    atl_assert(moves[conn->state] & (1U << state));
    conn->state = (uint8_t)state;
    conn->since = atl_loop_now(conn->http->loop);
}

static void open_protocol(struct atl_http_conn *conn, const struct atl_http_protocol *protocol)
{
    conn->protocol = protocol;
    set_state(conn, ATL_HTTP_CONN_OPEN);
    conn->idle_since = conn->since;
    const struct atl_http_server_handler *handler = &conn->http->options.handler;
    if (handler->on_connected != NULL)
        handler->on_connected(handler->self, conn->peer);
    protocol->start(conn);
    conn->again = true;
}

static bool has_buffered_records(const struct atl_http_conn *conn)
{
    return conn->is_tls && conn->http->options.is_bulk && BIO_wpending(SSL_get_wbio(conn->ssl)) > 0;
}

bool atl_http_conn_has_unsent(const struct atl_http_conn *conn)
{
    return conn->out_at < conn->out.length || has_buffered_records(conn);
}

void atl_http_conn_kill(struct atl_http_conn *conn)
{
    if (conn->state == ATL_HTTP_CONN_DEAD)
        return;
    struct atl_http_server *http = conn->http;
    if (conn->is_tls && (conn->state == ATL_HTTP_CONN_OPEN || conn->state == ATL_HTTP_CONN_CLOSING)) {
        (void)SSL_shutdown(conn->ssl); /* best effort; do not wait for the peer's close_notify */
        ERR_clear_error();
    }
    set_state(conn, ATL_HTTP_CONN_DEAD);
    atl_watch_free(conn->watch);
    conn->watch = NULL;
    if (conn->previous != NULL)
        conn->previous->next = conn->next;
    else
        http->conns = conn->next;
    if (conn->next != NULL)
        conn->next->previous = conn->previous;
    http->conn_count--;
    http->per_address[conn->address_hash % ATL_HTTP_ADDRESS_BUCKETS]--;
    for (struct atl_http_request *request = conn->requests; request != NULL; request = request->next)
        atl_http_request_gone(request);
    (void)close(conn->fd); /* no important data is buffered */
    conn->fd = -1;
    conn->next = http->dead;
    http->dead = conn;
    atl_http_conn_mark(conn);
}

void atl_http_conn_free(struct atl_http_conn *conn)
{
    atl_assert(conn->state == ATL_HTTP_CONN_DEAD);
    if (conn->protocol != NULL)
        conn->protocol->stop(conn);
    while (conn->requests != NULL)
        atl_http_request_free(conn->requests);
    SSL_free(conn->ssl);
    atl_buf_done(&conn->out);
    free(conn);
}

void atl_http_conn_finish(struct atl_http_conn *conn)
{
    if (conn->state == ATL_HTTP_CONN_OPEN)
        set_state(conn, ATL_HTTP_CONN_CLOSING);
    atl_http_conn_mark(conn);
}

void atl_http_conn_read_again(struct atl_http_conn *conn)
{
    conn->again = true;
    atl_http_conn_mark(conn);
}

/*
 * Half-closes the connection after the last write. Otherwise unread input could cause a reset that loses the
 * answer.
 */
static void begin_linger(struct atl_http_conn *conn)
{
    if (conn->is_tls)
        (void)SSL_shutdown(conn->ssl); /* as in atl_http_conn_kill */
    ERR_clear_error();
    (void)shutdown(conn->fd, SHUT_WR); /* fails only if the client is gone, which the next read shows */
    set_state(conn, ATL_HTTP_CONN_LINGER);
    conn->read_at = conn->since;
}

static void linger_read(struct atl_http_conn *conn)
{
    for (int i = 0; i < READS_PER_ROUND; i++) {
        ssize_t got = recv(conn->fd, conn->http->scratch, sizeof conn->http->scratch, MSG_DONTWAIT);
        if (got > 0) {
            conn->read_at = atl_loop_now(conn->http->loop);
            continue;
        }
        if (got == 0 || (errno != EAGAIN && errno != EINTR))
            atl_http_conn_kill(conn);
        return;
    }
}

/* Answers a request without TLS as soon as conn->out holds its whole head. */
static void redirect_to_https(struct atl_http_conn *conn)
{
    struct atl_http_h1_scan scan = {0};
    struct atl_http_head head;
    size_t size = 0;
    const struct atl_http_fault *fault = atl_http_h1_find_end(&scan, conn->out.data, conn->out.length, &size);
    if (fault == NULL && size == 0)
        return;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (fault == NULL)
        fault = atl_http_h1_parse(conn->out.data, size, &arena, &head);
    atl_buf_reset(&conn->out);
    atl_http_h1_redirect(fault == NULL ? &head : NULL, &conn->out);
    /* A fresh socket takes this much at once. */
    (void)send(conn->fd, conn->out.data, conn->out.length, MSG_DONTWAIT | MSG_NOSIGNAL);
    atl_buf_done(&conn->out);
    begin_linger(conn);
}

/* Plain HTTP begins with a capital letter, and TLS never does. */
static void detect_tls(struct atl_http_conn *conn)
{
    char *bytes = conn->http->scratch;
    if (conn->out.length == 0) {
        ssize_t seen = recv(conn->fd, bytes, 1, MSG_DONTWAIT | MSG_PEEK);
        conn->is_tls = seen == 1 && (bytes[0] < 'A' || bytes[0] > 'Z');
        if (conn->is_tls || (seen < 0 && (errno == EAGAIN || errno == EINTR)))
            return;
    }
    ssize_t got = recv(conn->fd, bytes, ATL_HTTP_HEAD_BYTES_MAX, MSG_DONTWAIT);
    if (got > 0) {
        atl_buf_add(&conn->out, bytes, (size_t)got);
        redirect_to_https(conn);
    } else if (got == 0 || (errno != EAGAIN && errno != EINTR)) {
        atl_http_conn_kill(conn);
    }
}

/* Puts a buffer behind TLS, so that one system call sends many records. */
static void buffer_records(struct atl_http_conn *conn)
{
    BIO *buffer = BIO_new(BIO_f_buffer());
    BIO *output = BIO_new_socket(conn->fd, BIO_NOCLOSE);
    const bool has_memory = buffer != NULL && output != NULL &&
                            BIO_set_write_buffer_size(buffer, ATL_HTTP_BULK_BYTES + ATL_HTTP_RECORD) == 1;
    atl_assert(has_memory);
    SSL_set0_wbio(conn->ssl, BIO_push(buffer, output));
}

static void continue_handshake(struct atl_http_conn *conn)
{
    if (!conn->is_tls)
        detect_tls(conn);
    if (!conn->is_tls)
        return;
    int rc = SSL_accept(conn->ssl);
    if (rc == 1) {
        const unsigned char *name = NULL;
        unsigned int length = 0;
        SSL_get0_alpn_selected(conn->ssl, &name, &length);
        bool is_h2 = length == 2 && memcmp(name, "h2", 2) == 0;
        if (conn->http->options.is_bulk)
            buffer_records(conn);
        open_protocol(conn, is_h2 ? &atl_http_h2_protocol : &atl_http_h1_protocol);
        return;
    }
    int error = SSL_get_error(conn->ssl, rc);
    ERR_clear_error();
    if (error == SSL_ERROR_WANT_WRITE)
        conn->blocked = true;
    else if (error != SSL_ERROR_WANT_READ)
        atl_http_conn_kill(conn);
}

/* Judges the result of a read or a write. Returns the bytes, 0 if the socket is not ready, or -1 at its end.
 */
static int judge_transfer(const struct atl_http_conn *conn, ssize_t result)
{
    if (result > 0)
        return (int)result;
    if (!conn->is_tls)
        return result < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : -1;
    const int error = SSL_get_error(conn->ssl, (int)result);
    ERR_clear_error();
    return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? 0 : -1;
}

static int receive_record(struct atl_http_conn *conn)
{
    char *bytes = conn->http->scratch;
    return judge_transfer(conn, conn->is_tls ? SSL_read(conn->ssl, bytes, ATL_HTTP_RECORD)
                                             : recv(conn->fd, bytes, ATL_HTTP_RECORD, 0));
}

static int send_record(struct atl_http_conn *conn)
{
    const char *bytes = conn->out.data + conn->out_at;
    const size_t left = conn->out.length - conn->out_at;
    const size_t size = left < ATL_HTTP_RECORD ? left : ATL_HTTP_RECORD;
    return judge_transfer(conn, conn->is_tls ? SSL_write(conn->ssl, bytes, (int)size)
                                             : send(conn->fd, bytes, size, MSG_NOSIGNAL));
}

static void conn_read(struct atl_http_conn *conn)
{
    for (int i = 0; i < READS_PER_ROUND; i++) {
        if (conn->state != ATL_HTTP_CONN_OPEN || !conn->protocol->wants_input(conn))
            return;
        const int got = receive_record(conn);
        if (got < 0)
            atl_http_conn_kill(conn); /* closed or broken: the client expects no more answers */
        if (got <= 0)
            return;

        conn->read_at = atl_loop_now(conn->http->loop);
        conn->protocol->input(conn, conn->http->scratch, (size_t)got);
        if (got < ATL_HTTP_RECORD && !(conn->is_tls && SSL_has_pending(conn->ssl)))
            return; /* the loop reports when more data arrives */
        if (atl_http_server_is_late(conn->http))
            break;
    }
    conn->again = true; /* others are served first */
}

/* Lets the protocol add its output. Returns false if that killed the connection. */
static bool fill_output(struct atl_http_conn *conn)
{
    conn->out.length -= conn->out_at;
    if (conn->out.length == 0)
        conn->wrote_at = atl_loop_now(conn->http->loop);
    else
        memmove(conn->out.data, conn->out.data + conn->out_at, conn->out.length);
    conn->out_at = 0;
    conn->protocol->output(conn);
    atl_http_streams_report(conn);
    return conn->state != ATL_HTTP_CONN_DEAD;
}

static void flush_records(struct atl_http_conn *conn)
{
    if (!has_buffered_records(conn) || BIO_flush(SSL_get_wbio(conn->ssl)) == 1)
        return;
    conn->blocked = BIO_should_retry(SSL_get_wbio(conn->ssl));
    if (!conn->blocked)
        atl_http_conn_kill(conn);
}

/* Writes until the output is empty or the socket is full, but only a few records per call. */
static void write_output(struct atl_http_conn *conn)
{
    for (int i = 0; i < WRITES_PER_ROUND; i++) {
        if (conn->out.length - conn->out_at < ATL_HTTP_RECORD && !fill_output(conn))
            return;
        if (conn->out_at == conn->out.length) {
            flush_records(conn);
            return;
        }

        const int put = send_record(conn);
        conn->blocked = put == 0;
        if (put < 0)
            atl_http_conn_kill(conn);
        if (put <= 0)
            return;
        conn->out_at += (size_t)put;
        conn->wrote_at = atl_loop_now(conn->http->loop);
        if (put == ATL_HTTP_RECORD && atl_http_server_is_late(conn->http))
            break;
    }
    conn->again = true;
}

static void update_watch(struct atl_http_conn *conn)
{
    bool reads = conn->state != ATL_HTTP_CONN_OPEN || conn->protocol->wants_input(conn);
    if (conn->state == ATL_HTTP_CONN_CLOSING)
        reads = false;
    atl_watch_set(conn->watch, (reads ? ATL_READ : 0U) | (conn->blocked ? ATL_WRITE : 0U));
    if (conn->out.length == 0 && conn->out.capacity > ATL_HTTP_RECORD && !conn->http->options.is_bulk)
        atl_buf_done(&conn->out); /* an idle connection holds little */
}

/* Reads the remaining input and writes the pending output. */
static void read_and_write(struct atl_http_conn *conn)
{
    bool again = conn->again;
    conn->again = false;
    if (conn->state == ATL_HTTP_CONN_HANDSHAKE)
        continue_handshake(conn);
    if (again && conn->state == ATL_HTTP_CONN_OPEN)
        conn->protocol->proceed(conn);
    if (again)
        conn_read(conn);
    if ((conn->state == ATL_HTTP_CONN_OPEN || conn->state == ATL_HTTP_CONN_CLOSING) && !conn->blocked)
        write_output(conn);
}

/* Everything is written: the connection ends. */
static void close_after_write(struct atl_http_conn *conn)
{
    if (conn->linger)
        begin_linger(conn);
    else
        atl_http_conn_kill(conn);
}

void atl_http_conn_serve(struct atl_http_conn *conn)
{
    for (int i = 0; i < SERVES_PER_ROUND && conn->state < ATL_HTTP_CONN_LINGER; i++) {
        read_and_write(conn);
        if (!conn->again || conn->blocked || atl_http_server_is_late(conn->http))
            break;
    }
    if (conn->state == ATL_HTTP_CONN_CLOSING && !atl_http_conn_has_unsent(conn) && !conn->again)
        close_after_write(conn);
    if (conn->state == ATL_HTTP_CONN_DEAD)
        return;
    if (conn->again && !conn->blocked)
        atl_http_conn_mark(conn);
    update_watch(conn);
}

static void on_ready(void *user, unsigned int events)
{
    struct atl_http_conn *conn = user;
    if (conn->state == ATL_HTTP_CONN_LINGER) {
        linger_read(conn);
        return;
    }
    if (events & (ATL_WRITE | ATL_HANGUP))
        conn->blocked = false;
    if (events & ATL_HANGUP && conn->state == ATL_HTTP_CONN_CLOSING) {
        atl_http_conn_kill(conn);
        return;
    }
    conn->again = true;
    atl_http_conn_serve(conn);
    if (events & ATL_HANGUP && conn->state == ATL_HTTP_CONN_OPEN && !conn->protocol->wants_input(conn))
        atl_http_conn_kill(conn); /* broken, and no read is pending that would notice */
}

static bool has_unread_input(const struct atl_http_conn *conn)
{
    char byte = 0;
    return conn->state <= ATL_HTTP_CONN_OPEN && recv(conn->fd, &byte, 1, MSG_DONTWAIT | MSG_PEEK) == 1;
}

void atl_http_conn_check(struct atl_http_conn *conn, atl_ns now)
{
    const struct atl_http_server_options *options = &conn->http->options;
    atl_ns deadline = 0;
    if (conn->state == ATL_HTTP_CONN_HANDSHAKE) {
        deadline = conn->since + options->head_time;
    } else if (conn->state == ATL_HTTP_CONN_LINGER) {
        atl_ns quiet = conn->read_at + LINGER_QUIET;
        deadline = conn->since + LINGER_TIME < quiet ? conn->since + LINGER_TIME : quiet;
    } else if (atl_http_conn_has_unsent(conn)) {
        deadline = conn->wrote_at + options->write_time;
    } else if (conn->state == ATL_HTTP_CONN_OPEN) {
        deadline = conn->protocol->deadline(conn, now);
    }
    if (deadline == 0 || now < deadline) {
        conn->is_late = false;
        return;
    }
    if (conn->is_late || !has_unread_input(conn)) {
        atl_http_conn_kill(conn);
        return;
    }
    /* On a busy node, the input may have arrived in time. The server reads it before the next check. */
    conn->is_late = true;
    conn->again = true;
    atl_http_conn_mark(conn);
}
