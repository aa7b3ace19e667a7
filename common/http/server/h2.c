/* HTTP/2 on a connection, using nghttp2. Each stream is a request. */
#include <nghttp2/nghttp2.h>
#include <stdlib.h>
#include <string.h>

#include "http/core/h1.h"
#include "http/server/internal.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

constexpr int FRAME_HEADER_BYTES = 9;
constexpr int FEW_HEADERS = 16;  /* initial capacity */
constexpr int RESETS_MAX = 1000; /* limit of cancelled streams minus finished streams */

constexpr atl_ns ANSWERED_TIME = 1 * ATL_SECOND; /* for a client to stop sending once it has its answer */

static const struct atl_http_fault too_many = {431, "too many header lines (more than 64)"};
static const struct atl_http_fault too_large = {431, "header fields are larger than 8 KiB"};

static const struct atl_http2_settings usual_settings = {
    .streams_max = 128, .stream_window = 256 << 10, .connection_window = 1 << 20, .frame_bytes = 16 << 10};

struct h2 {
    nghttp2_session *session;
    int resets; /* cancelled streams less finished ones */
    bool sent_goaway;
};

static nghttp2_session *session_of(const struct atl_http_conn *conn)
{
    return ((const struct h2 *)conn->session)->session;
}

static struct atl_http_request *request_of(nghttp2_session *session, int32_t stream_id)
{
    return nghttp2_session_get_stream_user_data(session, stream_id);
}

/* --- the head --- */

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct atl_http_conn *conn = user;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    if (conn->state != ATL_HTTP_CONN_OPEN)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    const struct atl_http_accounts accounts = atl_http_conn_accounts(conn);
    if (conn->requests != NULL && !atl_http_shares_allow(&accounts, ATL_HTTP_POOL_OPEN, 1)) {
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                        NGHTTP2_REFUSED_STREAM);
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    struct atl_http_request *request = atl_http_request_new(conn);
    request->stream_id = frame->hd.stream_id;
    request->head.http2 = true;
    request->head.query = "";
    request->head.headers = atl_arena_array(&request->arena, struct atl_http_header, FEW_HEADERS);
    (void)nghttp2_session_set_stream_user_data(session, frame->hd.stream_id,
                                               request); /* the stream was just made */
    return 0;
}

static const struct atl_http_fault *read_path(struct atl_http_request *request, char *path)
{
    if (request->conn->upgraded != NULL && path[0] != '/' && !atl_text_begins(path, "https://"))
        path = atl_arena_format(&request->arena, "/%s", path);
    return atl_http_head_target(&request->head, path);
}

static const struct atl_http_fault *add_header(struct atl_http_request *request, const char *name,
                                               char *value)
{
    struct atl_http_head *head = &request->head;
    if (strcmp(name, ":method") == 0)
        head->method = value;
    else if (strcmp(name, ":path") == 0)
        return read_path(request, value);
    else if (strcmp(name, ":authority") == 0)
        head->authority = value;
    else if (strcmp(name, ":protocol") == 0) /* nghttp2 allows it only with CONNECT */
        head->connect = request->conn->upgraded == NULL && strcmp(value, "websocket") == 0;
    if (name[0] == ':')
        return NULL;
    if (head->header_count == ATL_HTTP_HEADERS_MAX)
        return &too_many;
    if (head->header_count == FEW_HEADERS) {
        struct atl_http_header *more =
            atl_arena_array(&request->arena, struct atl_http_header, ATL_HTTP_HEADERS_MAX);
        memcpy(more, head->headers, FEW_HEADERS * sizeof *more);
        head->headers = more;
    }
    head->headers[head->header_count++] = (struct atl_http_header){.name = name, .value = value};
    return strcmp(name, "content-length") == 0 ? atl_http_head_length(head, value) : NULL;
}

static char *copy_text(struct atl_http_request *request, nghttp2_rcbuf *buffer)
{
    nghttp2_vec vec = nghttp2_rcbuf_get_buf(buffer);
    request->head_bytes += vec.len + 2;
    if (request->head_bytes > ATL_HTTP_HEAD_BYTES_MAX)
        return NULL;
    return atl_arena_strndup(&request->arena, (const char *)vec.base, vec.len);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, nghttp2_rcbuf *name,
                     nghttp2_rcbuf *value, uint8_t, void *)
{
    struct atl_http_request *request = request_of(session, frame->hd.stream_id);
    if (request == NULL || request->state != ATL_HTTP_READING_HEAD || request->replied)
        return 0; /* trailers are ignored */
    const char *name_text = copy_text(request, name);
    char *value_text = copy_text(request, value);
    const struct atl_http_fault *fault = &too_large;
    if (name_text != NULL && value_text != NULL)
        fault = add_header(request, name_text, value_text);
    if (fault != NULL)
        atl_http_request_refuse(request, fault);
    return 0;
}

/* --- the body --- */

static int on_data(nghttp2_session *session, uint8_t, int32_t stream_id, const uint8_t *data, size_t size,
                   void *)
{
    struct atl_http_request *request = request_of(session, stream_id);
    size_t taken = size;
    if (request != NULL && !request->replied) {
        bool waits = request->paused || request->pending.length > 0; /* earlier bytes go first */
        taken = waits ? 0 : atl_http_request_bytes(request, (const char *)data, size);
        if (taken < size) {
            atl_buf_add(&request->pending, data + taken, size - taken); /* bounded by the stream's window */
            atl_http_request_count_body(request);
        }
    }
    (void)nghttp2_session_consume_connection(session, size); /* both fail only when out of memory */
    (void)nghttp2_session_consume_stream(session, stream_id, taken);
    return 0;
}

static void end_body(struct atl_http_request *request)
{
    request->body_ended = true;
    if (request->state == ATL_HTTP_READING_BODY && request->pending.length == 0)
        atl_http_request_body_end(request);
    if (request->head.connect && !request->replied) { /* the client has closed its WebSocket */
        atl_http_request_gone(request);
        atl_http_request_drop(request);
    }
}

/* An extended CONNECT has no body. Its DATA frames wait until the handler opens the answer. */
static void begin_request(struct atl_http_request *request, bool ends)
{
    request->body_ended = ends || request->head.connect;
    if (request->head.connect) {
        request->head.method = "GET";
        request->paused = true;
    }
    atl_http_request_begin(request);
    if (ends && request->head.connect)
        end_body(request);
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *)
{
    struct atl_http_request *request = request_of(session, frame->hd.stream_id);
    if (request == NULL || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA))
        return 0;
    bool ends = frame->hd.flags & NGHTTP2_FLAG_END_STREAM;
    if (frame->hd.type == NGHTTP2_HEADERS && request->state == ATL_HTTP_READING_HEAD && !request->replied) {
        begin_request(request, ends);
    } else if (ends) {
        end_body(request);
    }
    return 0;
}

/* Offers the buffered bytes to the body reader again. */
static void offer_pending(struct atl_http_conn *conn, struct atl_http_request *request)
{
    size_t size = request->pending.length;
    size_t taken = atl_http_request_bytes(request, request->pending.data, size);
    request->pending.length -= taken;
    memmove(request->pending.data, request->pending.data + taken, request->pending.length);
    (void)nghttp2_session_consume_stream(session_of(conn), request->stream_id, taken); /* as in on_data */
    if (request->body_ended && request->pending.length == 0 && request->state == ATL_HTTP_READING_BODY)
        atl_http_request_body_end(request);
}

static void h2_proceed(struct atl_http_conn *conn)
{
    struct atl_http_request *next = NULL;
    for (struct atl_http_request *request = conn->requests; request != NULL; request = next) {
        next = request->next;
        if (!request->paused && !request->replied && request->pending.length > 0)
            offer_pending(conn, request);
    }
}

/* --- answers --- */

/* Tells nghttp2 the size of the next frame of an answer. on_send_data() then copies its bytes. */
/* NOLINTNEXTLINE(readability-non-const-parameter): nghttp2 defines the type */
static ssize_t measure_body(nghttp2_session *session, int32_t stream_id, uint8_t *, size_t size,
                            uint32_t *flags, nghttp2_data_source *, void *)
{
    const struct atl_http_request *request = request_of(session, stream_id);
    atl_assert(request != NULL);
    const size_t left = request->unsent_size;
    const bool more_follows = request->state == ATL_HTTP_STREAMING;
    if (left == 0 && more_follows)
        return NGHTTP2_ERR_DEFERRED;
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY | (left <= size && !more_follows ? NGHTTP2_DATA_FLAG_EOF : 0);
    return (ssize_t)(left < size ? left : size);
}

static int on_send_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *header, size_t size,
                        nghttp2_data_source *, void *user)
{
    struct atl_http_conn *conn = user;
    struct atl_http_request *request = request_of(session, frame->hd.stream_id);
    atl_assert(request != NULL && size <= request->unsent_size);
    atl_buf_add(&conn->out, header, FRAME_HEADER_BYTES);
    atl_buf_add(&conn->out, request->unsent, size);
    request->unsent += size;
    request->unsent_size -= size;
    request->progress_at = atl_loop_now(conn->http->loop);
    return conn->out.length >= ATL_HTTP_OUT_TARGET ? NGHTTP2_ERR_PAUSE : 0;
}

static ssize_t on_choose_frame_size(nghttp2_session *, uint8_t, int32_t, int32_t, int32_t, uint32_t frame_max,
                                    void *)
{
    return frame_max < ATL_HTTP_BULK_BYTES ? frame_max
                                           : ATL_HTTP_BULK_BYTES; /* nghttp2 applies the windows */
}

static nghttp2_nv build_header(const char *name, const char *value)
{
    union {
        const char *text;
        uint8_t *bytes; /* nghttp2 copies, but its struct is not const */
    } n = {.text = name}, v = {.text = value};
    return (nghttp2_nv){
        .name = n.bytes, .value = v.bytes, .namelen = strlen(name), .valuelen = strlen(value)};
}

static void h2_reply(struct atl_http_request *request, const struct atl_http_answer *answer)
{
    struct atl_http_conn *conn = request->conn;
    nghttp2_nv headers[16];
    char status[ATL_NUMBER_MAX];
    char length[ATL_NUMBER_MAX];
    size_t count = 0;
    /* To a CONNECT, any success would mean that the WebSocket is open. */
    bool misleads = request->head.connect && answer->status < 300 && request->reader == NULL;
    (void)atl_uint_to_text(misleads ? 400 : (uint64_t)answer->status, status);
    (void)atl_uint_to_text(request->answer_size, length);
    headers[count++] = build_header(":status", status);
    headers[count++] = build_header("cache-control", answer->cache_control ?: "max-age=0");
    headers[count++] = build_header("date", atl_http_server_date(conn->http));
    if (answer->cache_control == NULL)
        headers[count++] = build_header("pragma", "no-cache");
    if (conn->http->options.name != NULL)
        headers[count++] = build_header("server", conn->http->options.name);
    if (request->writer == NULL && answer->status != 304)
        headers[count++] = build_header("content-length", length);
    if (answer->type != NULL)
        headers[count++] = build_header("content-type", answer->type);
    for (size_t i = 0; i < count; i++) /* these names are constants in lower case */
        headers[i].flags = NGHTTP2_NV_FLAG_NO_COPY_NAME;
    for (size_t i = 0; i < answer->extra_count && count < ATL_COUNT(headers); i++)
        headers[count++] = build_header(answer->extra[i].name, answer->extra[i].value);
    nghttp2_data_provider provider = {.read_callback = measure_body};
    bool empty = request->unsent_size == 0 && request->writer == NULL;
    int rc = nghttp2_submit_response(session_of(conn), request->stream_id, headers, count,
                                     empty ? NULL : &provider);
    if (rc != 0)
        atl_http_conn_kill(conn);
}

/*
 * After the answer is sent, a client that is still sending its body gets a moment to read it and stop. Some
 * clients discard the answer when the stream is reset, whatever the error code. h2_deadline() resets the
 * streams that keep sending.
 */
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct atl_http_conn *conn = user;
    bool ends = (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
                (frame->hd.flags & NGHTTP2_FLAG_END_STREAM);
    struct atl_http_request *request = ends ? request_of(session, frame->hd.stream_id) : NULL;
    if (request != NULL && (!request->body_ended || request->head.connect))
        request->answered_at = atl_loop_now(conn->http->loop);
    return 0;
}

static int on_close(nghttp2_session *session, int32_t stream_id, uint32_t error_code, void *user)
{
    struct atl_http_conn *conn = user;
    struct h2 *h2 = conn->session;
    struct atl_http_request *request = request_of(session, stream_id);
    if (request == NULL)
        return 0;
    if (error_code == NGHTTP2_NO_ERROR)
        h2->resets -= h2->resets > 0 ? 1 : 0;
    else if (++h2->resets > RESETS_MAX)
        atl_http_conn_kill(conn); /* the session is still in use; it is freed at the end of the round */
    atl_http_request_gone(request);
    (void)nghttp2_session_set_stream_user_data(session, stream_id,
                                               NULL); /* the stream exists until this function returns */
    atl_http_request_free(request);
    conn->idle_since = atl_loop_now(conn->http->loop);
    return 0;
}

static void h2_output(struct atl_http_conn *conn)
{
    struct h2 *h2 = conn->session;
    if (conn->state == ATL_HTTP_CONN_CLOSING && !h2->sent_goaway) {
        h2->sent_goaway = true;
        (void)nghttp2_session_terminate_session(h2->session, NGHTTP2_NO_ERROR); /* out of memory only */
    }
    while (conn->out.length < ATL_HTTP_OUT_TARGET) {
        const uint8_t *bytes = NULL;
        ssize_t size = nghttp2_session_mem_send(h2->session, &bytes);
        if (size < 0) {
            atl_http_conn_kill(conn);
            return;
        }
        if (size == 0)
            break;
        atl_buf_add(&conn->out, bytes, (size_t)size);
    }
    if (conn->state == ATL_HTTP_CONN_OPEN && !nghttp2_session_want_read(h2->session) &&
        !nghttp2_session_want_write(h2->session))
        atl_http_conn_finish(conn);
}

/* --- the session --- */

static void h2_input(struct atl_http_conn *conn, const char *bytes, size_t size)
{
    ssize_t used = nghttp2_session_mem_recv(session_of(conn), (const uint8_t *)bytes, size);
    if (used != (ssize_t)size) /* invalid HTTP/2, or a flood */
        atl_http_conn_kill(conn);
}

static bool h2_wants_input(const struct atl_http_conn *conn)
{
    return !conn->blocked; /* stop reading from a client that does not read */
}

static bool h2_has_output(const struct atl_http_conn *conn)
{
    return nghttp2_session_want_write(session_of(conn)) != 0;
}

void atl_http_h2_ping(struct atl_http_conn *conn)
{
    (void)nghttp2_submit_ping(session_of(conn), NGHTTP2_FLAG_NONE, NULL); /* out of memory only */
    atl_http_conn_mark(conn);
}

static void h2_wake(struct atl_http_request *request)
{
    /* This fails if the stream does not wait, which is fine. */
    (void)nghttp2_session_resume_data(session_of(request->conn), request->stream_id);
}

static void h2_drop(struct atl_http_request *request)
{
    (void)nghttp2_submit_rst_stream(session_of(request->conn), NGHTTP2_FLAG_NONE, request->stream_id,
                                    NGHTTP2_CANCEL); /* out of memory only */
    atl_http_conn_mark(request->conn);
}

static atl_ns h2_deadline(struct atl_http_conn *conn, atl_ns now)
{
    const struct atl_http_server_options *options = &conn->http->options;
    if (conn->requests == NULL)
        return (conn->upgraded != NULL ? conn->read_at : conn->idle_since) + options->idle_h2;
    for (struct atl_http_request *request = conn->requests; request != NULL; request = request->next) {
        if (request->answered_at != 0 && now >= request->answered_at + ANSWERED_TIME) {
            (void)nghttp2_submit_rst_stream(session_of(conn), NGHTTP2_FLAG_NONE, request->stream_id,
                                            NGHTTP2_NO_ERROR); /* out of memory only */
            atl_http_conn_mark(conn);
            request->answered_at = 0;
        }
        bool reading = request->state <= ATL_HTTP_READING_BODY && !request->replied && !request->paused;
        bool writing = request->state == ATL_HTTP_REPLYING ||
                       (request->state == ATL_HTTP_STREAMING && request->unsent_size > 0);
        bool late = (reading && now >= request->progress_at + options->head_time) ||
                    (writing && now >= request->progress_at + options->write_time);
        if (late && reading && request->state == ATL_HTTP_READING_HEAD)
            return now; /* an incomplete header block stalls all streams */
        if (late) {
            atl_http_request_gone(request);
            atl_http_request_drop(request);
            request->progress_at = now; /* until the stream is closed */
        }
    }
    return 0;
}

static nghttp2_session *session_new(struct atl_http_conn *conn)
{
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *options = NULL;
    nghttp2_session *session = NULL;
    int rc = nghttp2_session_callbacks_new(&callbacks);
    atl_assert(rc == 0);
    rc = nghttp2_option_new(&options);
    atl_assert(rc == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback2(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, on_send_data);
    if (conn->http->options.is_bulk)
        nghttp2_session_callbacks_set_data_source_read_length_callback(callbacks, on_choose_frame_size);
    nghttp2_option_set_no_http_messaging(options, conn->upgraded != NULL);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    rc = nghttp2_session_server_new2(&session, callbacks, conn, options);
    atl_assert(rc == 0);
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
    return session;
}

static void h2_start(struct atl_http_conn *conn)
{
    const struct atl_http2_settings *sizes = conn->upgraded ?: &usual_settings;
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, sizes->streams_max},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, sizes->stream_window},
        {NGHTTP2_SETTINGS_MAX_FRAME_SIZE, sizes->frame_bytes},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, ATL_HTTP_HEAD_BYTES_MAX},
        {NGHTTP2_SETTINGS_ENABLE_CONNECT_PROTOCOL, conn->upgraded == NULL},
    };
    struct h2 *h2 = atl_new0(struct h2);
    h2->session = session_new(conn);
    conn->session = h2;
    int rc = nghttp2_submit_settings(h2->session, NGHTTP2_FLAG_NONE, settings, ATL_COUNT(settings));
    atl_assert(rc == 0);
    rc = nghttp2_session_set_local_window_size(h2->session, NGHTTP2_FLAG_NONE, 0,
                                               (int32_t)sizes->connection_window);
    atl_assert(rc == 0);
}

static void h2_stop(struct atl_http_conn *conn)
{
    struct h2 *h2 = conn->session;
    nghttp2_session_del(h2->session); /* runs no callbacks */
    free(h2);
    conn->session = NULL;
}

const struct atl_http_protocol atl_http_h2_protocol = {
    .start = h2_start,
    .input = h2_input,
    .proceed = h2_proceed,
    .wants_input = h2_wants_input,
    .output = h2_output,
    .has_output = h2_has_output,
    .reply = h2_reply,
    .wake = h2_wake,
    .drop = h2_drop,
    .deadline = h2_deadline,
    .stop = h2_stop,
};
