/* Turns the callbacks of the HTTP server into a queue of requests, and counts their memory. */
#include "store/server/exchange.h"

#include <stdlib.h>
#include <string.h>

#include "io/fs.h"
#include "pure/base/text.h"

/* A client that reuses unchanged data, or that serves a guest in a live restore, is silent for long. */
constexpr atl_ns SILENCE_TIMEOUT = 24 * ATL_HOUR;

constexpr int BUFFERED_BYTES_MAX = 512 << 20;
constexpr int SPARE_BYTES_MIN = 1 << 20;

static const struct atl_http_header no_sniffing = {"x-content-type-options", "nosniff"};

/* --- memory --- */

static void count_buffered(struct backup_exchange *exchange, size_t bytes)
{
    exchange->link->buffered_bytes += bytes - exchange->buffered_bytes;
    exchange->buffered_bytes = bytes;
}

enum atl_code backup_link_check_memory(const struct backup_link *link, struct atl_error *err)
{
    if (link->buffered_bytes <= BUFFERED_BYTES_MAX)
        return ATL_OK;
    return atl_fail(err, ATL_E_LIMIT, NULL, "the open requests hold more than 512 MiB");
}

void backup_link_take_spare(struct backup_link *link, struct atl_buf *buf)
{
    if (buf->data == NULL && link->spare_count > 0)
        *buf = link->spares[--link->spare_count];
    atl_buf_reset(buf);
}

static void release_buffer(struct backup_link *link, struct atl_buf *buf)
{
    if (buf->length >= SPARE_BYTES_MIN && buf->length <= ATL_PBS_BLOB_MAX &&
        link->spare_count < BACKUP_SPARE_BUFFERS) {
        link->spares[link->spare_count++] = *buf;
        *buf = (struct atl_buf){0};
    }
    atl_buf_done(buf);
}

static void free_if_unused(struct backup_exchange *exchange)
{
    if (exchange->is_in_server || exchange->is_in_store)
        return;
    count_buffered(exchange, 0);
    release_buffer(exchange->link, &exchange->call.reply);
    backup_call_done(&exchange->call);
    free(exchange);
}

void backup_exchange_drop(struct backup_exchange *exchange)
{
    exchange->is_in_store = false;
    free_if_unused(exchange);
}

/* --- the callbacks of the server --- */

static void queue_exchange(struct backup_exchange *exchange)
{
    struct backup_link *link = exchange->link;
    exchange->is_in_store = true;
    *(link->first != NULL ? &link->last->next : &link->first) = exchange;
    link->last = exchange;
}

/* Collects the body of a session's request. After an error, it discards the rest. */
static void add_session_bytes(struct backup_exchange *exchange, const char *bytes, size_t size)
{
    struct backup_call *call = &exchange->call;
    if (call->error.code != ATL_OK || backup_link_check_memory(exchange->link, &call->error) != ATL_OK)
        return;
    if (call->body.length + size > ATL_PBS_BLOB_MAX) {
        (void)atl_fail(&call->error, ATL_E_LIMIT, NULL, "the body is larger than a blob of 16 MiB");
        return;
    }

    const uint64_t announced = call->request.content_length;
    if (call->body.length == 0 && announced <= ATL_PBS_BLOB_MAX) {
        if (announced >= SPARE_BYTES_MIN)
            backup_link_take_spare(exchange->link, &call->body);
        atl_fs_align_buffer(&call->body, (size_t)announced);
    }
    atl_buf_add(&call->body, bytes, size);
    count_buffered(exchange, call->body.length);
}

/* In HTTP/1.1, the body waits until the store has checked the user and the announced size. */
static size_t on_body(struct atl_http_request *http, const char *bytes, size_t size)
{
    struct backup_exchange *exchange = http->user;
    if (http->head.http2)
        add_session_bytes(exchange, bytes, size);
    else if (exchange->accepts_body)
        atl_buf_add(&exchange->call.body, bytes, size);
    else
        return 0;
    return size;
}

static void on_body_end(struct atl_http_request *http)
{
    struct backup_exchange *exchange = http->user;
    exchange->has_body = true;
    if (http->head.http2)
        queue_exchange(exchange);
}

static void on_gone(struct atl_http_request *http)
{
    ((struct backup_exchange *)http->user)->http = NULL;
}

static void on_freed(struct atl_http_request *http)
{
    struct backup_exchange *exchange = http->user;
    exchange->http = NULL;
    exchange->is_in_server = false;
    free_if_unused(exchange);
}

static void on_head(void *link, struct atl_http_request *http)
{
    static const struct atl_http_body_reader reader = {.data = on_body, .end = on_body_end};
    struct backup_exchange *exchange = atl_new0(struct backup_exchange);
    exchange->link = link;
    exchange->http = http;
    exchange->is_in_server = true;
    http->user = exchange;
    http->on_gone = on_gone;
    http->on_freed = on_freed;
    atl_http_request_stream(http, &reader);

    struct backup_call *call = &exchange->call;
    call->error.code = backup_request_read_head(&call->request, &http->head, &call->error);
    if (!http->head.http2)
        queue_exchange(exchange);
}

/* --- the link --- */

void backup_link_init(struct backup_link *link, bool is_plain)
{
    *link = (struct backup_link){.loop = atl_loop_new()};
    /* The store sets the real deadlines, because it knows whether the client has logged in. */
    link->server =
        atl_http_server_new(&(struct atl_http_server_options){.loop = link->loop,
                                                              .is_plain = is_plain,
                                                              .is_bulk = true,
                                                              .needs_no_host = true,
                                                              .connections_max = 2,
                                                              .idle_h1 = SILENCE_TIMEOUT,
                                                              .idle_h2 = SILENCE_TIMEOUT,
                                                              .head_time = SILENCE_TIMEOUT,
                                                              .write_time = SILENCE_TIMEOUT,
                                                              .handler = {.self = link, .on_head = on_head}});
}

static struct backup_exchange *pop_exchange(struct backup_link *link)
{
    struct backup_exchange *exchange = link->first;
    link->first = exchange->next;
    return exchange;
}

void backup_link_done(struct backup_link *link)
{
    atl_http_server_free(link->server);
    while (link->first != NULL)
        backup_exchange_drop(pop_exchange(link));
    while (link->spare_count > 0)
        atl_buf_done(&link->spares[--link->spare_count]);
    atl_loop_free(link->loop);
}

void backup_link_set_timeout(struct backup_link *link, atl_ns timeout)
{
    link->deadline = timeout == ATL_NO_TIMEOUT ? ATL_NO_TIMEOUT : atl_clock_monotonic() + timeout;
}

/* Runs one round of the server. Returns false if the client has left, or the deadline has passed. */
static bool run_round(struct backup_link *link)
{
    const atl_ns left = link->deadline - atl_clock_monotonic();
    if (left <= 0)
        atl_http_server_disconnect(link->server);
    if (!atl_http_server_has_clients(link->server))
        return false;
    atl_loop_step(link->loop, left < ATL_MINUTE ? left : ATL_MINUTE);
    return true;
}

struct backup_exchange *backup_link_next(struct backup_link *link)
{
    while (link->first == NULL)
        if (!run_round(link))
            return NULL;
    return pop_exchange(link);
}

bool backup_link_flush(struct backup_link *link)
{
    while (atl_http_server_has_output(link->server))
        if (!run_round(link))
            return false;
    return atl_http_server_has_clients(link->server);
}

/* --- one exchange --- */

bool backup_exchange_is_wanted(const struct backup_exchange *exchange)
{
    return exchange->http != NULL;
}

bool backup_exchange_read_body(struct backup_exchange *exchange)
{
    exchange->accepts_body = true;
    if (exchange->http != NULL)
        atl_http_request_resume(exchange->http);
    while (exchange->http != NULL && !exchange->has_body)
        if (!run_round(exchange->link))
            return false;
    return exchange->http != NULL;
}

bool backup_exchange_stream(struct backup_exchange *exchange, const void *bytes, size_t size)
{
    static const struct atl_http_answer_writer writer = {.drops_on_stop = true};
    static const struct atl_http_answer answer = {.status = 200,
                                                  .type = "application/octet-stream",
                                                  .extra = &no_sniffing,
                                                  .extra_count = 1,
                                                  .close = true};
    if (exchange->http != NULL && !exchange->call.is_streamed &&
        !atl_http_request_open(exchange->http, &answer, &writer))
        exchange->http = NULL;
    exchange->call.is_streamed = true;
    return exchange->http != NULL && atl_http_request_write(exchange->http, bytes, size) &&
           backup_link_flush(exchange->link);
}

void backup_exchange_end_stream(struct backup_exchange *exchange)
{
    struct atl_http_request *http = ATL_STEAL(exchange->http);
    if (http != NULL && exchange->call.error.code == ATL_OK)
        atl_http_request_end(http);
    else if (http != NULL)
        atl_http_request_drop(http);
    backup_exchange_drop(exchange);
}

void backup_exchange_upgrade(struct backup_exchange *exchange, const char *protocol)
{
    static const struct atl_http2_settings settings = {
        .streams_max = 64, .stream_window = 32 << 20, .connection_window = 32 << 20, .frame_bytes = 1 << 20};
    if (exchange->http != NULL)
        atl_http_request_upgrade(ATL_STEAL(exchange->http), protocol, &settings);
}

bool backup_exchange_answer(struct backup_exchange *exchange, bool may_stay_open)
{
    struct backup_call *call = &exchange->call;
    struct atl_http_request *http = ATL_STEAL(exchange->http);
    if (http == NULL) {
        backup_exchange_drop(exchange);
        return false;
    }

    const bool stays_open = may_stay_open && exchange->has_body && http->head.keep_alive &&
                            !atl_text_is(http->head.method, "HEAD");
    const struct atl_http_answer answer = {.status = backup_status_of(call->error.code),
                                           .reason = atl_code_to_text(call->error.code),
                                           .type = backup_call_seal(call),
                                           .document = &exchange->answer,
                                           .extra = &no_sniffing,
                                           .extra_count = 1,
                                           .is_encoded = true,
                                           .close = !stays_open};
    exchange->answer.plain = call->reply; /* borrowed, so that on_freed() can reuse the memory */
    release_buffer(exchange->link, &call->body);
    count_buffered(exchange, call->reply.length);
    atl_http_request_reply(http, &answer);
    backup_exchange_drop(exchange);
    return stays_open;
}
