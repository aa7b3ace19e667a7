/*
 * HTTP/1.1 on a connection. It handles one request at a time and buffers a limited amount of pipelined input.
 */
#include "http/core/h1.h"

#include <stdlib.h>
#include <string.h>

#include "http/core/chunked.h"
#include "http/server/internal.h"

constexpr int AHEAD_MAX = 4096; /* bytes read during a request, to notice a disconnect */

struct h1 {
    struct atl_buf in;
    size_t used; /* bytes of `in` already processed */
    struct atl_http_h1_scan scan;
    struct atl_http_request *request;
    struct atl_http_chunked chunks;
    int64_t body_left; /* remaining bytes of the body or the current chunk */
    atl_ns head_since;
    bool keep;
    bool first;
    bool proceeding;
};

static void h1_start(struct atl_http_conn *conn)
{
    struct h1 *h1 = atl_new0(struct h1);
    h1->first = true;
    conn->session = h1;
}

static void h1_stop(struct atl_http_conn *conn)
{
    struct h1 *h1 = conn->session;
    atl_buf_done(&h1->in);
    free(h1);
    conn->session = NULL;
}

/* True after the connection has switched to a WebSocket. */
static bool is_websocket(const struct atl_http_request *request)
{
    return request->writer != NULL && request->writer->input != NULL;
}

static bool h1_wants_input(const struct atl_http_conn *conn)
{
    const struct h1 *h1 = conn->session;
    bool reading =
        h1->request == NULL || h1->request->state <= ATL_HTTP_READING_BODY || is_websocket(h1->request);
    return h1->in.length - h1->used < (reading ? ATL_HTTP_IN_MAX : AHEAD_MAX);
}

static void refuse_request(struct atl_http_conn *conn, const struct atl_http_fault *fault)
{
    struct h1 *h1 = conn->session;
    conn->linger = true;
    h1->keep = false;
    atl_http_request_refuse(h1->request, fault);
}

/* Reads the head of the next request; false when it is not complete. */
static bool read_head(struct atl_http_conn *conn)
{
    struct h1 *h1 = conn->session;
    const char *bytes = h1->in.data + h1->used;
    size_t size = 0;
    const struct atl_http_fault *fault =
        atl_http_h1_find_end(&h1->scan, bytes, h1->in.length - h1->used, &size);
    if (fault == NULL && size == 0)
        return false;
    struct atl_http_request *request = atl_http_request_new(conn);
    h1->request = request;
    h1->scan = (struct atl_http_h1_scan){0};
    h1->first = false;
    request->head.method = "";
    if (fault == NULL)
        fault = atl_http_h1_parse(bytes, size, &request->arena, &request->head);
    if (fault == &atl_http_no_host && conn->http->options.needs_no_host)
        fault = NULL;
    h1->used += size;
    if (fault != NULL) {
        refuse_request(conn, fault);
        return true;
    }
    h1->keep = request->head.keep_alive;
    h1->body_left = request->head.content_length > 0 ? request->head.content_length : 0;
    request->body_ended = h1->body_left == 0 && !request->head.chunked;
    h1->chunks = (struct atl_http_chunked){0};
    atl_http_request_begin(request);
    if (!request->replied && !request->body_ended && request->head.expect_continue)
        atl_buf_text(&conn->out, "HTTP/1.1 100 Continue\r\n\r\n");
    return true;
}

/* Reads the framing between two chunks. */
static void read_framing(struct h1 *h1)
{
    struct atl_http_chunk chunk =
        atl_http_chunked_next(&h1->chunks, h1->in.data + h1->used, h1->in.length - h1->used);
    h1->used += chunk.used;
    h1->body_left = (int64_t)chunk.size;
    if (chunk.fault != NULL)
        refuse_request(h1->request->conn, chunk.fault);
    else if (chunk.ended)
        atl_http_request_body_end(h1->request);
}

/* Passes body bytes to the request. Returns false if it must wait. */
static bool read_body(struct h1 *h1)
{
    struct atl_http_request *request = h1->request;
    size_t there = h1->in.length - h1->used;
    if (request->paused || request->replied || there == 0)
        return false;
    if (h1->body_left == 0) {
        read_framing(h1);
        return true;
    }
    if ((int64_t)there > h1->body_left)
        there = (size_t)h1->body_left;
    size_t taken = atl_http_request_bytes(request, h1->in.data + h1->used, there);
    h1->used += taken;
    h1->body_left -= (int64_t)taken;
    if (h1->body_left == 0 && !request->head.chunked)
        atl_http_request_body_end(request);
    return taken > 0;
}

/* Passes the bytes of a WebSocket to the request. Returns false if it must wait. */
static bool read_websocket(struct h1 *h1)
{
    if (h1->request->paused && !h1->request->replied)
        return false;
    h1->used += atl_http_request_bytes(h1->request, h1->in.data + h1->used, h1->in.length - h1->used);
    return true;
}

static void compact_input(struct atl_http_conn *conn)
{
    struct h1 *h1 = conn->session;
    if (h1->used == 0)
        return;
    h1->in.length -= h1->used;
    memmove(h1->in.data, h1->in.data + h1->used, h1->in.length);
    h1->used = 0;
    if (h1->in.length > 0 && h1->request == NULL)
        h1->head_since = atl_loop_now(conn->http->loop);
    if (h1->in.length == 0 && h1->request == NULL && h1->in.capacity > AHEAD_MAX)
        atl_buf_done(&h1->in);
}

static void h1_proceed(struct atl_http_conn *conn)
{
    struct h1 *h1 = conn->session;
    if (h1->proceeding) /* a reader resumed itself */
        return;
    h1->proceeding = true;
    bool more = true;
    while (more && conn->state == ATL_HTTP_CONN_OPEN && h1->used < h1->in.length) {
        if (h1->request == NULL)
            more = read_head(conn);
        else if (h1->request->state == ATL_HTTP_READING_BODY && !h1->request->body_ended)
            more = read_body(h1);
        else if (is_websocket(h1->request))
            more = read_websocket(h1);
        else
            more = false;
    }
    compact_input(conn);
    h1->proceeding = false;
}

static void h1_input(struct atl_http_conn *conn, const char *bytes, size_t size)
{
    struct h1 *h1 = conn->session;
    if (h1->in.length == 0)
        h1->head_since = atl_loop_now(conn->http->loop);
    atl_buf_add(&h1->in, bytes, size);
    h1_proceed(conn);
}

static void h1_reply(struct atl_http_request *request, const struct atl_http_answer *answer)
{
    struct atl_http_conn *conn = request->conn;
    struct h1 *h1 = conn->session;
    struct atl_buf *out = &conn->out;
    if (answer->close || !request->body_ended || (request->writer != NULL && !request->answer_chunked))
        h1->keep = false;
    if (!request->body_ended || is_websocket(request))
        conn->linger = true;
    atl_buf_text(out, "HTTP/1.1 ");
    atl_buf_uint(out, (uint64_t)answer->status);
    atl_buf_char(out, ' ');
    atl_http_h1_reason(out, answer->reason ?: atl_http_status_phrase(answer->status));
    atl_buf_text(out, "\r\nCache-Control: ");
    atl_buf_text(out, answer->cache_control ?: "max-age=0\r\nPragma: no-cache");
    atl_buf_text(out, "\r\nConnection: ");
    if (request->upgrade != NULL)
        atl_buf_printf(out, "Upgrade\r\nUpgrade: %s", request->upgrade);
    else
        atl_buf_text(out, h1->keep ? "Keep-Alive" : "close");
    atl_buf_text(out, "\r\nDate: ");
    atl_buf_text(out, atl_http_server_date(conn->http));
    if (conn->http->options.name != NULL) {
        atl_buf_text(out, "\r\nServer: ");
        atl_buf_text(out, conn->http->options.name);
    }
    atl_buf_text(out, "\r\n");
    if (answer->type != NULL) {
        atl_buf_text(out, "Content-Type: ");
        atl_buf_text(out, answer->type);
        atl_buf_text(out, "\r\n");
    }
    for (size_t i = 0; i < answer->extra_count; i++) {
        atl_buf_text(out, answer->extra[i].name);
        atl_buf_text(out, ": ");
        atl_buf_text(out, answer->extra[i].value);
        atl_buf_text(out, "\r\n");
    }
    if (request->writer != NULL || answer->status == 304 || answer->status == 101) {
        atl_buf_text(out, request->answer_chunked ? "Transfer-Encoding: chunked\r\n\r\n" : "\r\n");
        return;
    }
    atl_buf_text(out, "Content-Length: ");
    atl_buf_uint(out, request->answer_size);
    atl_buf_text(out, "\r\n\r\n");
}

/* Hands the connection to HTTP/2, with the bytes that came behind the request. */
static void switch_to_h2(struct atl_http_conn *conn)
{
    struct h1 *h1 = conn->session;
    ATL_BUF_AT_EXIT struct atl_buf early = h1->in;
    const size_t used = h1->used;
    h1->in = (struct atl_buf){0};
    h1_stop(conn);

    conn->protocol = &atl_http_h2_protocol;
    conn->protocol->start(conn);
    if (early.length > used)
        conn->protocol->input(conn, early.data + used, early.length - used);
    atl_http_conn_read_again(conn);
}

static bool h1_has_output(const struct atl_http_conn *conn)
{
    const struct atl_http_request *request = ((const struct h1 *)conn->session)->request;
    return request != NULL && (request->state == ATL_HTTP_REPLYING || request->unsent_size > 0);
}

static void h1_output(struct atl_http_conn *conn)
{
    struct h1 *h1 = conn->session;
    struct atl_http_request *request = h1->request;
    if (request == NULL || request->state < ATL_HTTP_STREAMING)
        return;
    size_t left = request->unsent_size;
    size_t capacity = conn->out.length < ATL_HTTP_OUT_TARGET ? ATL_HTTP_OUT_TARGET - conn->out.length : 0;
    size_t size = left < capacity ? left : capacity;
    atl_buf_add(&conn->out, request->unsent, size);
    request->unsent += size;
    request->unsent_size -= size;
    if (size < left || request->state == ATL_HTTP_STREAMING)
        return;
    h1->request = NULL;
    atl_http_request_free(request);
    conn->idle_since = atl_loop_now(conn->http->loop);
    if (conn->upgraded != NULL)
        switch_to_h2(conn);
    else if (!h1->keep)
        atl_http_conn_finish(conn);
    else if (h1->in.length > h1->used)
        atl_http_conn_read_again(conn); /* the next request is already buffered */
}

static void h1_wake(struct atl_http_request *request)
{
    (void)request; /* h1_output() finds the bytes */
}

static void h1_drop(struct atl_http_request *request)
{
    atl_http_conn_kill(request->conn);
}

static atl_ns h1_deadline(struct atl_http_conn *conn, atl_ns)
{
    const struct h1 *h1 = conn->session;
    const struct atl_http_server_options *options = &conn->http->options;
    const struct atl_http_request *request = h1->request;
    if (request == NULL) {
        if (h1->in.length > 0)
            return h1->head_since + options->head_time;
        return conn->idle_since + (h1->first ? options->head_time : options->idle_h1);
    }
    if (request->state == ATL_HTTP_READING_BODY && !request->paused)
        return request->progress_at + options->head_time;
    return 0;
}

const struct atl_http_protocol atl_http_h1_protocol = {
    .start = h1_start,
    .input = h1_input,
    .proceed = h1_proceed,
    .wants_input = h1_wants_input,
    .output = h1_output,
    .has_output = h1_has_output,
    .reply = h1_reply,
    .wake = h1_wake,
    .drop = h1_drop,
    .deadline = h1_deadline,
    .stop = h1_stop,
};
