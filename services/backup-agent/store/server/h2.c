/* HTTP/2 for a session. This thread speaks the protocol; others check, write and read the chunks. */
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/pool.h"
#include "store/server/server.h"
#include "store/work/work.h"

/* A client that reuses unchanged data, or that serves a guest in a live restore, is silent for long. */
#define SILENCE_TIMEOUT (24 * ATL_HOUR)
#define WRITE_TIMEOUT   (30 * ATL_MINUTE)
#define PING_PERIOD     (5 * ATL_SECOND)

enum {
    STREAMS_MAX = 64,
    JOBS_MAX = 2 * BACKUP_THREADS_MAX,
    BUFFERED_BYTES_MAX = 512 << 20, /* of bodies and answers */
    WINDOW_BYTES = 32 << 20,
    FRAME_BYTES = 1 << 20,
    OUTPUT_BYTES = 256 << 10,
    FRAME_HEADER_BYTES = 9,
    SPARE_BYTES_MIN = 1 << 20,
};

struct stream {
    struct atl_pool_job pool_job; /* must be the first member */
    struct server *server;
    struct stream *next;       /* in the list of all streams */
    struct stream *next_ready; /* in the queue `received` */
    int32_t id;
    bool is_busy;   /* it is in a queue, or a thread works on it */
    bool is_closed; /* nghttp2 has forgotten it */
    size_t buffered_bytes;
    size_t sent_bytes;
    struct backup_call call;
    struct backup_chunk_job job;
};

struct queue {
    struct stream *first, *last;
};

struct server {
    struct backup_connection *connection;
    struct backup_session *session;
    nghttp2_session *h2;
    struct stream *streams;
    struct queue received;
    struct atl_buf output;
    size_t buffered_bytes;
    struct atl_pool *pool;
    bool stops;
    atl_ns ping_at;                  /* while this thread serves a request */
    struct atl_buf spares[JOBS_MAX]; /* large buffers of earlier requests; new ones cost page faults */
    size_t spare_count;
};

static void push(struct queue *queue, struct stream *stream)
{
    stream->next_ready = NULL;
    *(queue->first != NULL ? &queue->last->next_ready : &queue->first) = stream;
    queue->last = stream;
}

static struct stream *pop(struct queue *queue)
{
    struct stream *stream = queue->first;
    if (stream != NULL)
        queue->first = stream->next_ready;
    return stream;
}

static void count_buffered(struct server *server, struct stream *stream, size_t bytes)
{
    server->buffered_bytes += bytes - stream->buffered_bytes;
    stream->buffered_bytes = bytes;
}

static void take_spare(struct server *server, struct atl_buf *buf)
{
    if (buf->data == NULL && server->spare_count > 0)
        *buf = server->spares[--server->spare_count];
    atl_buf_reset(buf);
}

static void release_buffer(struct server *server, struct atl_buf *buf)
{
    if (buf->length >= SPARE_BYTES_MIN && buf->length <= ATL_PBS_BLOB_MAX && server->spare_count < JOBS_MAX) {
        server->spares[server->spare_count++] = *buf;
        *buf = (struct atl_buf){0};
    }
    atl_buf_done(buf);
}

static void prepare_body(struct server *server, struct atl_buf *body, size_t size)
{
    if (size >= SPARE_BYTES_MIN)
        take_spare(server, body);
    atl_fs_align_buffer(body, size);
}

static void free_stream(struct server *server, struct stream *stream)
{
    struct stream **link = &server->streams;
    while (*link != stream)
        link = &(*link)->next;
    *link = stream->next;
    count_buffered(server, stream, 0);
    release_buffer(server, &stream->call.reply);
    backup_call_done(&stream->call);
    free(stream);
}

static int on_begin_headers(nghttp2_session *h2, const nghttp2_frame *frame, void *user)
{
    struct server *server = user;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    struct stream *stream = atl_new0(struct stream);
    stream->id = frame->hd.stream_id;
    stream->next = server->streams;
    server->streams = stream;
    return nghttp2_session_set_stream_user_data(h2, stream->id, stream) == 0 ? 0
                                                                             : NGHTTP2_ERR_CALLBACK_FAILURE;
}

/* Returns the stream if it still receives its request. */
static struct stream *find_receiver(nghttp2_session *h2, int32_t id)
{
    struct stream *stream = nghttp2_session_get_stream_user_data(h2, id);
    return stream != NULL && !stream->is_busy && stream->call.error.code == ATL_OK ? stream : NULL;
}

static int on_header(nghttp2_session *h2, const nghttp2_frame *frame, nghttp2_rcbuf *name,
                     nghttp2_rcbuf *value, uint8_t flags, void *user)
{
    (void)flags;
    (void)user;
    struct stream *stream = find_receiver(h2, frame->hd.stream_id);
    if (stream != NULL) /* nghttp2 terminates both texts */
        stream->call.error.code =
            backup_request_add_header(&stream->call.request, (const char *)nghttp2_rcbuf_get_buf(name).base,
                                      (const char *)nghttp2_rcbuf_get_buf(value).base, &stream->call.error);
    return 0;
}

static enum atl_code check_buffered(const struct server *server, struct backup_call *call)
{
    if (server->buffered_bytes <= BUFFERED_BYTES_MAX)
        return ATL_OK;
    return atl_fail(&call->error, ATL_E_LIMIT, NULL, "the open requests hold more than 512 MiB");
}

static int on_data(nghttp2_session *h2, uint8_t flags, int32_t id, const uint8_t *data, size_t size,
                   void *user)
{
    (void)flags;
    struct stream *stream = find_receiver(h2, id);
    if (stream == NULL || check_buffered(user, &stream->call) != ATL_OK)
        return 0;
    struct backup_call *call = &stream->call;
    if (call->body.length + size > ATL_PBS_BLOB_MAX) {
        atl_fail(&call->error, ATL_E_LIMIT, NULL, "the body is larger than a blob of 16 MiB");
        return 0;
    }
    if (call->body.length == 0 && call->request.content_length <= ATL_PBS_BLOB_MAX)
        prepare_body(user, &call->body, (size_t)call->request.content_length);
    atl_buf_add(&call->body, data, size);
    count_buffered(user, stream, call->body.length);
    return 0;
}

static int on_frame(nghttp2_session *h2, const nghttp2_frame *frame, void *user)
{
    struct server *server = user;
    if ((frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) ||
        (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0)
        return 0;
    struct stream *stream = nghttp2_session_get_stream_user_data(h2, frame->hd.stream_id);
    if (stream != NULL && !stream->is_busy) {
        stream->is_busy = true;
        push(&server->received, stream);
    }
    return 0;
}

static int on_close(nghttp2_session *h2, int32_t id, uint32_t error, void *user)
{
    (void)error;
    struct stream *stream = nghttp2_session_get_stream_user_data(h2, id);
    if (stream != NULL && stream->is_busy)
        stream->is_closed = true;
    else if (stream != NULL)
        free_stream(user, stream);
    return 0;
}

static ssize_t on_measure_frame(nghttp2_session *h2, uint8_t type, int32_t id, int32_t session_window,
                                int32_t stream_window, uint32_t frame_max, void *user)
{
    (void)h2, (void)type, (void)id, (void)session_window, (void)stream_window, (void)user;
    return frame_max < OUTPUT_BYTES ? frame_max : OUTPUT_BYTES; /* nghttp2 applies the windows */
}

/* NOLINTNEXTLINE(readability-non-const-parameter): nghttp2 defines the type */
static ssize_t on_read_reply(nghttp2_session *h2, int32_t id, uint8_t *bytes, size_t size, uint32_t *flags,
                             nghttp2_data_source *source, void *user)
{
    (void)h2, (void)id, (void)bytes, (void)user;
    const struct stream *stream = source->ptr;
    size_t left = stream->call.reply.length - stream->sent_bytes;
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY | (left <= size ? NGHTTP2_DATA_FLAG_EOF : 0);
    return (ssize_t)(left < size ? left : size);
}

static int on_send_data(nghttp2_session *h2, nghttp2_frame *frame, const uint8_t *header, size_t size,
                        nghttp2_data_source *source, void *user)
{
    (void)h2, (void)frame;
    struct server *server = user;
    struct stream *stream = source->ptr;
    atl_buf_add(&server->output, header, FRAME_HEADER_BYTES);
    if (size > 0)
        atl_buf_add(&server->output, stream->call.reply.data + stream->sent_bytes, size);
    stream->sent_bytes += size;
    return server->output.length >= OUTPUT_BYTES ? NGHTTP2_ERR_PAUSE : 0;
}

static void answer(struct server *server, struct stream *stream)
{
    struct backup_call *call = &stream->call;
    stream->is_busy = false;
    if (stream->is_closed) {
        free_stream(server, stream);
        return;
    }
    const char *type = backup_call_seal(call);
    release_buffer(server, &call->body);
    count_buffered(server, stream, call->reply.length);
    struct atl_arena *arena = &call->request.arena;
    const char *const texts[][2] = {
        {":status", atl_arena_format(arena, "%d", backup_status_of(call->error.code))},
        {"content-type", type},
        {"content-length", atl_arena_format(arena, "%zu", call->reply.length)}};
    nghttp2_nv headers[ATL_COUNT(texts)];
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        headers[i] = (nghttp2_nv){.name = (uint8_t *)atl_arena_strdup(arena, texts[i][0]),
                                  .value = (uint8_t *)atl_arena_strdup(arena, texts[i][1]),
                                  .namelen = strlen(texts[i][0]),
                                  .valuelen = strlen(texts[i][1])};
    const nghttp2_data_provider body = {.source.ptr = stream, .read_callback = on_read_reply};
    if (nghttp2_submit_response(server->h2, stream->id, headers, ATL_COUNT(headers), &body) != 0)
        (void)nghttp2_session_terminate_session(server->h2, NGHTTP2_INTERNAL_ERROR);
}

static void move_chunk(struct atl_pool_job *pool_job)
{
    struct stream *stream = (struct stream *)pool_job;
    stream->call.error.code =
        backup_session_move_chunk(stream->server->session, &stream->call, &stream->job, pool_job->local);
}

static void on_chunk_moved(struct atl_pool_job *pool_job)
{
    struct stream *stream = (struct stream *)pool_job;
    if (stream->server->stops)
        return;
    if (stream->call.error.code == ATL_OK)
        backup_session_end_chunk(stream->server->session, &stream->job);
    answer(stream->server, stream);
}

static void free_checker(void *local)
{
    backup_checker_done(local);
}

static void dispatch(struct server *server, struct stream *stream)
{
    struct backup_call *call = &stream->call;
    if (call->error.code == ATL_OK && (call->request.method == NULL || call->request.path == NULL))
        atl_fail(&call->error, ATL_E_INVALID, NULL, "the request needs :method and :path");
    if (call->error.code != ATL_OK || stream->is_closed || check_buffered(server, call) != ATL_OK) {
        answer(server, stream);
    } else if (!backup_session_is_chunk_call(server->session, call)) {
        atl_pool_collect(server->pool, 0);
        server->ping_at = atl_clock_monotonic() + PING_PERIOD;
        call->error.code = backup_session_serve(server->session, call);
        answer(server, stream);
    } else if (backup_session_begin_chunk(server->session, call, &stream->job) != ATL_OK) {
        answer(server, stream);
    } else {
        atl_pool_collect(server->pool, JOBS_MAX - 1);
        if (call->body.length == 0) /* a download */
            take_spare(server, &call->reply);
        stream->pool_job = (struct atl_pool_job){.run = move_chunk, .done = on_chunk_moved};
        stream->server = server;
        if (atl_pool_add(server->pool, &stream->pool_job, &call->error) != ATL_OK)
            answer(server, stream);
    }
}

static bool send_output(struct server *server)
{
    struct backup_socket *socket = &server->connection->socket;
    for (;;) {
        const uint8_t *bytes = NULL;
        ssize_t size = nghttp2_session_mem_send(server->h2, &bytes);
        if (size > 0)
            atl_buf_add(&server->output, bytes, (size_t)size);
        if (size < 0 || server->output.length == 0)
            return size == 0;
        if (size > 0 && server->output.length < OUTPUT_BYTES)
            continue;
        backup_socket_set_timeout(socket, WRITE_TIMEOUT);
        if (!backup_socket_write(socket, server->output.data, server->output.length))
            return false;
        atl_buf_reset(&server->output);
    }
}

/* After a failed write, the answer to the request fails too and ends the session. */
static void keep_alive(void *user)
{
    struct server *server = user;
    if (atl_clock_monotonic() < server->ping_at)
        return;
    bool is_sent = nghttp2_submit_ping(server->h2, NGHTTP2_FLAG_NONE, NULL) == 0 && send_output(server);
    server->ping_at = is_sent ? atl_clock_monotonic() + PING_PERIOD : INT64_MAX;
}

static bool take_input(struct server *server, const void *bytes, size_t size)
{
    if (size > 0 && nghttp2_session_mem_recv(server->h2, bytes, size) < 0)
        return false;
    for (struct stream *stream = pop(&server->received); stream != NULL; stream = pop(&server->received)) {
        dispatch(server, stream);
        if (!send_output(server))
            return false;
    }
    atl_pool_collect(server->pool, SIZE_MAX);
    return send_output(server) &&
           (nghttp2_session_want_read(server->h2) != 0 || nghttp2_session_want_write(server->h2) != 0);
}

static bool open_h2(struct server *server)
{
    static const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, STREAMS_MAX},
                                                      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_BYTES},
                                                      {NGHTTP2_SETTINGS_MAX_FRAME_SIZE, FRAME_BYTES}};
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *option = NULL;
    bool has_memory = nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&option) == 0;
    atl_assert(has_memory);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback2(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_callbacks_set_data_source_read_length_callback(callbacks, on_measure_frame);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, on_send_data);
    nghttp2_option_set_no_http_messaging(option, 1); /* clients omit :authority, or the slash of the path */
    nghttp2_option_set_no_closed_streams(option, 1);
    bool is_open =
        nghttp2_session_server_new2(&server->h2, callbacks, server, option) == 0 &&
        nghttp2_submit_settings(server->h2, NGHTTP2_FLAG_NONE, settings, ATL_COUNT(settings)) == 0 &&
        nghttp2_session_set_local_window_size(server->h2, NGHTTP2_FLAG_NONE, 0, WINDOW_BYTES) == 0;
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
    return is_open;
}

void backup_h2_serve(struct backup_connection *connection, struct backup_session *session)
{
    const struct atl_pool_options options = {.threads = backup_thread_count(),
                                             .queue_max = JOBS_MAX,
                                             .local_size = sizeof(struct backup_checker),
                                             .local_done = free_checker};
    struct server server = {.connection = connection, .session = session, .pool = atl_pool_new(&options)};
    connection->keep_alive = keep_alive;
    connection->keep_alive_user = &server;
    bool goes_on = open_h2(&server) && take_input(&server, connection->input.data, connection->input.length);
    while (goes_on) {
        char bytes[16384]; /* one TLS record */
        backup_socket_set_timeout(&connection->socket, SILENCE_TIMEOUT);
        ssize_t size = backup_socket_read(&connection->socket, bytes, sizeof bytes, atl_pool_fd(server.pool));
        goes_on = size >= 0 && take_input(&server, bytes, (size_t)size);
    }
    server.stops = true;
    connection->keep_alive = NULL;
    connection->keep_alive_user = NULL;
    (void)atl_pool_free(&server.pool);
    nghttp2_session_del(server.h2);
    while (server.streams != NULL)
        free_stream(&server, server.streams);
    while (server.spare_count > 0)
        atl_buf_done(&server.spares[--server.spare_count]);
    atl_buf_done(&server.output);
}
