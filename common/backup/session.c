/* The HTTP/2 connection of a session. Callers queue requests and wait; the session's thread does all I/O. */
#include "backup/session.h"

#include <nghttp2/nghttp2.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "backup/connection.h"
#include "backup/format/http_reply.h"
#include "backup/transfer.h"
#include "io/thread.h"

constexpr int WINDOW_BYTES = 1 << 30; /* the requests bound the memory, so the window need not */
constexpr int RECEIVED_FRAME_BYTES = 4 << 20;
constexpr int SENT_FRAME_BYTES =
    256 << 10; /* stays in the processor's cache between encrypting and sending */
constexpr int FRAME_HEADER_BYTES = 9;
constexpr int READS_PER_TURN = 64;
constexpr int DEFAULT_REPLY_BYTES = 1 << 20;
constexpr int DEFAULT_SILENCE_MS = 600000;
constexpr atl_ns PING_PERIOD = 30 * ATL_SECOND;
constexpr atl_ns CLOSE_WAIT = 2 * ATL_SECOND;

/* Lives on the stack of the caller. */
struct call {
    struct call *next;
    const struct atl_pbs_request *request;
    struct atl_buf *reply;
    size_t body_sent;
    int status;
    bool submitted, answered, too_large, done;
};

struct atl_pbs_session {
    struct atl_pbs_connection *connection;
    nghttp2_session *http;
    char *authority;
    atl_ns silence_limit;
    int wake_fd;
    pthread_t thread;
    atomic_bool stopping, cancelled;
    pthread_mutex_t lock; /* for the rest */
    pthread_cond_t changed;
    struct call *calls;
    struct atl_error failure; /* set when the thread has ended */
};

static struct call *find_call(nghttp2_session *http, int32_t stream)
{
    return nghttp2_session_get_stream_user_data(http, stream);
}

static int on_header(nghttp2_session *http, const nghttp2_frame *frame, nghttp2_rcbuf *name,
                     nghttp2_rcbuf *value, uint8_t, void *)
{
    struct call *call = find_call(http, frame->hd.stream_id);
    if (call && strcmp((const char *)nghttp2_rcbuf_get_buf(name).base, ":status") == 0)
        call->status = (int)strtol((const char *)nghttp2_rcbuf_get_buf(value).base, NULL, 10);
    return 0;
}

static int on_data(nghttp2_session *http, uint8_t, int32_t stream, const uint8_t *bytes, size_t size, void *)
{
    struct call *call = find_call(http, stream);
    if (!call || call->too_large)
        return 0;
    size_t limit = call->request->reply_max_bytes ? call->request->reply_max_bytes : DEFAULT_REPLY_BYTES;
    call->too_large = call->reply->length + size > limit;
    if (call->too_large)
        nghttp2_submit_rst_stream(http, NGHTTP2_FLAG_NONE, stream, NGHTTP2_CANCEL);
    else
        atl_buf_add(call->reply, bytes, size);
    return 0;
}

static int on_frame(nghttp2_session *http, const nghttp2_frame *frame, void *)
{
    bool is_reply = frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA;
    struct call *call = is_reply ? find_call(http, frame->hd.stream_id) : NULL;
    if (!call || !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM))
        return 0;
    call->answered = true;
    if (call->body_sent < call->request->body_size) /* an early refusal */
        nghttp2_submit_rst_stream(http, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_CANCEL);
    return 0;
}

static int on_stream_close(nghttp2_session *http, int32_t stream, uint32_t, void *context)
{
    struct atl_pbs_session *session = context;
    struct call *call = find_call(http, stream);
    if (!call)
        return 0;
    nghttp2_session_set_stream_user_data(http, stream, NULL);
    pthread_mutex_lock(&session->lock);
    struct call **link = &session->calls;
    while (*link != call)
        link = &(*link)->next;
    *link = call->next;
    call->done = true;
    pthread_cond_broadcast(&session->changed);
    pthread_mutex_unlock(&session->lock);
    return 0;
}

static ssize_t on_frame_size(nghttp2_session *, uint8_t, int32_t, int32_t, int32_t, uint32_t, void *)
{
    return SENT_FRAME_BYTES; /* the library lowers it to the limits of the peer */
}

static ssize_t on_body_wanted(nghttp2_session *http, int32_t stream, uint8_t *, size_t size, uint32_t *flags,
                              nghttp2_data_source *, void *)
{
    const struct call *call = find_call(http, stream);
    if (!call)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    size_t left = call->request->body_size - call->body_sent;
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY | (left <= size ? NGHTTP2_DATA_FLAG_EOF : 0);
    return (ssize_t)(left < size ? left : size);
}

static int on_body_send(nghttp2_session *http, nghttp2_frame *frame, const uint8_t *header, size_t size,
                        nghttp2_data_source *, void *context)
{
    struct atl_pbs_connection *connection = ((struct atl_pbs_session *)context)->connection;
    struct call *call = find_call(http, frame->hd.stream_id);
    if (!call || !atl_pbs_connection_queue(connection, header, FRAME_HEADER_BYTES) ||
        !atl_pbs_connection_queue(connection, (const char *)call->request->body + call->body_sent, size))
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    call->body_sent += size;
    return connection->unsent.length >= SENT_FRAME_BYTES ? NGHTTP2_ERR_PAUSE : 0;
}

static nghttp2_nv make_header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name), strlen(value),
                        NGHTTP2_NV_FLAG_NONE};
}

static bool submit_call(struct atl_pbs_session *session, struct call *call)
{
    const struct atl_pbs_request *request = call->request;
    const char *query = request->query ? request->query : "";
    ATL_FREE_AT_EXIT char *path = atl_format("%s%s%s", request->path, *query ? "?" : "", query);
    char length[24];
    snprintf(length, sizeof length, "%zu", request->body_size);
    nghttp2_nv headers[] = {
        make_header(":method", request->method),
        make_header(":scheme", "https"),
        make_header(":authority", session->authority),
        make_header(":path", path),
        make_header("content-type", request->json ? "application/json" : "application/octet-stream"),
        make_header("content-length", length),
    };
    nghttp2_data_provider body = {.read_callback = on_body_wanted};
    bool has_body = request->body_size > 0;
    call->submitted = true;
    return nghttp2_submit_request(session->http, NULL, headers, ATL_COUNT(headers) - (has_body ? 0 : 2),
                                  has_body ? &body : NULL, call) > 0;
}

/* Returns the number of open calls, or -1. */
static int submit_calls(struct atl_pbs_session *session)
{
    int count = 0;
    eventfd_t wakes;
    eventfd_read(session->wake_fd, &wakes);
    pthread_mutex_lock(&session->lock);
    for (struct call *call = session->calls; call && count >= 0; call = call->next)
        count = call->submitted || submit_call(session, call) ? count + 1 : -1;
    pthread_mutex_unlock(&session->lock);
    return count;
}

/* Both return the number of bytes that moved, or -1. */
static ssize_t send_frames(struct atl_pbs_session *session)
{
    struct atl_pbs_connection *connection = session->connection;
    while (connection->unsent.length < SENT_FRAME_BYTES) {
        const uint8_t *bytes = NULL;
        ssize_t size = nghttp2_session_mem_send(session->http, &bytes);
        if (size == 0)
            break;
        if (size < 0 || !atl_pbs_connection_queue(connection, bytes, (size_t)size))
            return -1;
    }
    return atl_pbs_connection_flush(connection);
}

static ssize_t receive_frames(struct atl_pbs_session *session)
{
    ssize_t total = 0;
    for (int i = 0; i < READS_PER_TURN; i++) {
        uint8_t bytes[16384];
        ssize_t size = atl_pbs_connection_read(session->connection, bytes, sizeof bytes);
        if (size == 0)
            break;
        if (size < 0 || nghttp2_session_mem_recv(session->http, bytes, (size_t)size) < 0)
            return -1;
        total += size;
    }
    return total;
}

static bool has_ended(nghttp2_session *http)
{
    return !nghttp2_session_want_read(http) && !nghttp2_session_want_write(http);
}

static enum atl_code serve_calls(struct atl_pbs_session *session, struct atl_error *err)
{
    atl_ns active_at = atl_clock_monotonic();
    for (;;) {
        int open_calls = submit_calls(session); /* resets wake_fd, so the flags are read after it */
        if (session->stopping || session->cancelled)
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the transfer was cancelled");
        ssize_t sent = send_frames(session), received = receive_frames(session);
        if (open_calls < 0 || sent < 0 || received < 0 || has_ended(session->http))
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "lost the connection to the backup server %s",
                            session->authority);
        if (sent > 0 || received > 0) {
            active_at = atl_clock_monotonic();
            continue;
        }
        atl_ns deadline = active_at + (open_calls ? session->silence_limit : PING_PERIOD);
        bool woken = atl_pbs_connection_wait(session->connection, session->wake_fd, deadline);
        if (!woken && open_calls)
            return atl_fail(err, ATL_E_DEADLINE, NULL,
                            "the backup server %s did not answer for %" PRId64 " s", session->authority,
                            session->silence_limit / ATL_SECOND);
        if (!woken)
            nghttp2_submit_ping(session->http, NGHTTP2_FLAG_NONE, NULL);
        if (!open_calls)
            active_at = atl_clock_monotonic();
    }
}

/* Waits until the server closes. It has then released its locks, and the next session can begin at once. */
static void say_goodbye(struct atl_pbs_session *session)
{
    atl_ns deadline = atl_clock_monotonic() + CLOSE_WAIT;
    nghttp2_session_terminate_session(session->http, NGHTTP2_NO_ERROR);
    if (send_frames(session) < 0)
        return;
    shutdown(session->connection->fd, SHUT_WR);
    char bytes[4096];
    while (atl_pbs_connection_wait(session->connection, -1, deadline) &&
           recv(session->connection->fd, bytes, sizeof bytes, 0) > 0)
        continue;
}

static void *run_session(void *context)
{
    struct atl_pbs_session *session = context;
    struct atl_error failure = {0};
    (void)serve_calls(session, &failure);
    if (session->stopping)
        say_goodbye(session);
    shutdown(session->connection->fd, SHUT_RDWR);
    nghttp2_session_del(ATL_STEAL(session->http));
    pthread_mutex_lock(&session->lock);
    session->failure = failure;
    session->calls = NULL;
    pthread_cond_broadcast(&session->changed);
    pthread_mutex_unlock(&session->lock);
    return NULL;
}

static void start_http(struct atl_pbs_session *session)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_BYTES},
        {NGHTTP2_SETTINGS_MAX_FRAME_SIZE, RECEIVED_FRAME_BYTES},
    };
    nghttp2_session_callbacks *callbacks = NULL;
    int result = nghttp2_session_callbacks_new(&callbacks);
    atl_assert(result == 0);
    nghttp2_session_callbacks_set_on_header_callback2(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_data_source_read_length_callback(callbacks, on_frame_size);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, on_body_send);
    result = nghttp2_session_client_new(&session->http, callbacks, session);
    atl_assert(result == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(session->http, NGHTTP2_FLAG_NONE, settings, ATL_COUNT(settings));
    nghttp2_session_set_local_window_size(session->http, NGHTTP2_FLAG_NONE, 0, WINDOW_BYTES);
}

static void free_session(struct atl_pbs_session *session)
{
    nghttp2_session_del(session->http);
    atl_pbs_connection_free(session->connection);
    if (session->wake_fd >= 0)
        close(session->wake_fd);
    pthread_cond_destroy(&session->changed);
    pthread_mutex_destroy(&session->lock);
    free(session->authority);
    free(session);
}

enum atl_code atl_pbs_session_open(struct atl_pbs_client *client, enum atl_pbs_session_kind kind,
                                   const struct atl_pbs_snapshot *snapshot,
                                   struct atl_pbs_session **ret_session, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf early = {0};
    struct atl_pbs_connection *connection = NULL;
    bool reads = kind == ATL_PBS_SESSION_READER;
    ATL_TRY(atl_pbs_client_upgrade(client, reads ? "reader" : "backup",
                                   reads ? "proxmox-backup-reader-protocol-v1" : "proxmox-backup-protocol-v1",
                                   snapshot, &connection, &early, err));
    const struct atl_pbs_repository *repository = atl_pbs_client_repository(client);
    struct atl_pbs_session *session = atl_new0(struct atl_pbs_session);
    session->connection = connection;
    session->authority = atl_pbs_authority_dup(repository);
    session->silence_limit =
        (repository->timeout_ms > 0 ? repository->timeout_ms : DEFAULT_SILENCE_MS) * ATL_MS;
    session->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    pthread_mutex_init(&session->lock, NULL);
    pthread_cond_init(&session->changed, NULL);
    start_http(session);
    enum atl_code code = ATL_OK;
    if (nghttp2_session_mem_recv(session->http, (const uint8_t *)early.data, early.length) < 0)
        code =
            atl_fail(err, ATL_E_IO, NULL, "the backup server %s does not speak HTTP/2", session->authority);
    else if (session->wake_fd < 0 || atl_thread_start(&session->thread, run_session, session) != 0)
        code = atl_fail(err, ATL_E_LIMIT, NULL, "cannot start the thread of a backup session");
    if (code == ATL_OK)
        *ret_session = session;
    else
        free_session(session);
    return code;
}

void atl_pbs_session_cancel(struct atl_pbs_session *session)
{
    session->cancelled = true;
    eventfd_write(session->wake_fd, 1);
}

void atl_pbs_session_close(struct atl_pbs_session *session)
{
    if (!session)
        return;
    session->stopping = true;
    eventfd_write(session->wake_fd, 1);
    pthread_join(session->thread, NULL);
    free_session(session);
}

enum atl_code atl_pbs_session_request(struct atl_pbs_session *session, const struct atl_pbs_request *request,
                                      struct atl_buf *reply, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf unwanted = {0};
    struct call call = {.request = request, .reply = reply ? reply : &unwanted};
    atl_buf_reset(call.reply);
    pthread_mutex_lock(&session->lock);
    if (session->failure.code == ATL_OK) {
        call.next = session->calls;
        /* cppcheck-suppress autoVariables ; the thread unlinks the call before the wait ends */
        session->calls = &call;
        eventfd_write(session->wake_fd, 1);
    }
    while (!call.done && session->failure.code == ATL_OK)
        pthread_cond_wait(&session->changed, &session->lock);
    atl_assert(session->calls != &call);
    pthread_mutex_unlock(&session->lock);
    if (call.too_large)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the backup server's answer to %s is too large",
                        request->path);
    if (call.answered)
        return call.status == 200 ? ATL_OK : atl_pbs_http_fail(call.status, call.reply, err);
    if (call.done)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the backup server aborted the request %s",
                        request->path);
    return atl_fail(err, session->failure.code, NULL, "%s", session->failure.text);
}
