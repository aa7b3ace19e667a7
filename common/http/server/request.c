/* The life cycle of a request: a protocol creates it, the handler answers it, and the server frees it. */
#include <stdlib.h>
#include <string.h>

#include "http/core/h1.h"
#include "http/server/internal.h"
#include "pure/codec/json_write.h"

constexpr int KEPT_ARENA = 32 << 10; /* a spare request keeps memory up to here */
constexpr int KEPT_BUFFER = 8 << 10;
constexpr int SURE_ANSWER = 4 << 10;     /* never refused, so that the result of a change is not lost */
constexpr int UNREAD_BYTES = 4 << 20;    /* more answers than this congest a connection */
constexpr int UNPACKED_BYTES = 16 << 20; /* more than this congests the compression queue */
constexpr int PROGRESS_BYTES = 1024;     /* a body must grow by this much within head_time */

static const struct atl_http_fault too_large = {501, "for data too large"};
static const struct atl_http_fault no_space = {503,
                                               "too many request bodies are being received, try again later"};
static const struct atl_http_fault too_many = {503, "too many requests are open, try again later"};

/* --- shares --- */

static void set_usage(struct atl_http_request *request, enum atl_http_pool pool, size_t amount)
{
    if (request->usage.held[pool] != amount)
        atl_http_shares_set(&request->accounts, &request->usage, pool, amount);
}

bool atl_http_request_hold(struct atl_http_request *request, enum atl_http_pool pool, size_t amount)
{
    size_t held = request->usage.held[pool];
    if (amount > held && !atl_http_shares_allow(&request->accounts, pool, amount - held))
        return false;
    set_usage(request, pool, amount);
    return true;
}

void atl_http_request_release(struct atl_http_request *request, enum atl_http_pool pool)
{
    set_usage(request, pool, 0);
}

/* The buffers of the body, and what the handler has parsed from it. */
static size_t body_bytes(const struct atl_http_request *request)
{
    size_t parsed = request->arena.used_bytes > ATL_HTTP_HEAD_BYTES_MAX ? request->arena.used_bytes : 0;
    return request->body.capacity + request->pending.capacity + parsed;
}

void atl_http_request_count_body(struct atl_http_request *request)
{
    if (!request->replied && !atl_http_request_hold(request, ATL_HTTP_POOL_BODIES, body_bytes(request)))
        atl_http_request_refuse(request, &no_space);
}

bool atl_http_request_is_congested(const struct atl_http_request *request)
{
    return request->conn->usage.held[ATL_HTTP_POOL_ANSWERS] > UNREAD_BYTES ||
           request->http->gzip_bytes > UNPACKED_BYTES;
}

size_t atl_http_request_rivals(const struct atl_http_request *request)
{
    return request->accounts.client->held[ATL_HTTP_POOL_OPEN] + request->conn->usage.held[ATL_HTTP_POOL_OPEN];
}

/* Counts the request of a proxy for the client behind it. Returns false if that client has used its share. */
static bool move_to_client(struct atl_http_request *request)
{
    struct atl_http_server *http = request->http;
    struct atl_ip address =
        atl_http_proxies_client(&http->options.proxies, &request->conn->address, &request->head);
    char *text = atl_arena_alloc(&request->arena, ATL_IP_TEXT_MAX);
    atl_ip_to_text(&address, text);
    request->peer = text;
    request->client = atl_http_address_key(&address, http->seed);
    set_usage(request, ATL_HTTP_POOL_OPEN, 0);
    request->accounts.client = &http->clients[request->client % ATL_HTTP_ADDRESS_BUCKETS];
    bool allowed = atl_http_shares_allow(&request->accounts, ATL_HTTP_POOL_OPEN, 1);
    set_usage(request, ATL_HTTP_POOL_OPEN, 1);
    return allowed;
}

/* --- requests --- */

struct atl_http_request *atl_http_request_new(struct atl_http_conn *conn)
{
    struct atl_http_server *http = conn->http;
    struct atl_http_request *request = http->spare;
    if (request != NULL) {
        http->spare = request->next;
        http->spare_count--;
    } else {
        request = atl_new0(struct atl_http_request);
    }
    request->http = http;
    request->conn = conn;
    request->peer = conn->peer;
    request->client = conn->address_hash;
    request->accounts = atl_http_conn_accounts(conn);
    set_usage(request, ATL_HTTP_POOL_OPEN, 1);
    request->progress_at = atl_loop_now(http->loop);
    request->head.content_length = -1;
    request->next = conn->requests;
    request->previous = NULL;
    if (conn->requests != NULL)
        conn->requests->previous = request;
    conn->requests = request;
    return request;
}

static void recycle_buffer(struct atl_buf *buf)
{
    if (buf->capacity > KEPT_BUFFER)
        atl_buf_done(buf);
    else
        atl_buf_reset(buf);
}

void atl_http_request_free(struct atl_http_request *request)
{
    struct atl_http_server *http = request->http;
    if (request->on_freed != NULL)
        request->on_freed(request);
    if (request->previous != NULL)
        request->previous->next = request->next;
    else
        request->conn->requests = request->next;
    if (request->next != NULL)
        request->next->previous = request->previous;
    http->freed_bytes += request->usage.held[ATL_HTTP_POOL_BODIES] + request->output.capacity;
    for (enum atl_http_pool pool = 0; pool < ATL_HTTP_POOLS; pool++)
        set_usage(request, pool, 0);
    atl_http_gzip_cancel(request);
    atl_buf_done(&request->output);
    recycle_buffer(&request->body);
    recycle_buffer(&request->pending);
    if (request->arena.used_bytes > KEPT_ARENA)
        atl_arena_done(&request->arena);
    else
        atl_arena_reset(&request->arena);
    if (http->freeing || http->spare_count >= ATL_HTTP_SPARE_REQUESTS) {
        http->freed_bytes += ATL_HTTP_HEAD_BYTES_MAX; /* about the size of its arena */
        atl_arena_done(&request->arena);
        atl_buf_done(&request->body);
        atl_buf_done(&request->pending);
        free(request);
        return;
    }
    *request = (struct atl_http_request){
        .arena = request->arena, .body = request->body, .pending = request->pending, .next = http->spare};
    http->spare = request;
    http->spare_count++;
}

void atl_http_request_gone(struct atl_http_request *request)
{
    atl_http_gzip_cancel(request);
    void (*on_gone)(struct atl_http_request *) = request->replied ? NULL : request->on_gone;
    request->on_gone = NULL;
    request->replied = true;
    if (on_gone != NULL)
        on_gone(request);
}

void atl_http_request_begin(struct atl_http_request *request)
{
    const struct atl_http_server_handler *handler = &request->http->options.handler;
    request->state = ATL_HTTP_READING_BODY;
    if (request->head.path == NULL) /* CONNECT over HTTP/2 has none */
        request->head.path = "*";
    if (request->conn->is_proxy && !move_to_client(request))
        atl_http_request_refuse(request, &too_many);
    else
        handler->on_head(handler->self, request);
    if (request->replied)
        return;
    if (request->reader == NULL && request->head.content_length > ATL_HTTP_BODY_MAX)
        atl_http_request_refuse(request, &too_large);
    else if (request->body_ended)
        atl_http_request_body_end(request);
}

size_t atl_http_request_bytes(struct atl_http_request *request, const char *bytes, size_t size)
{
    atl_ns now = atl_loop_now(request->http->loop);
    request->progress_at += (atl_ns)size * (request->http->options.head_time / PROGRESS_BYTES);
    if (request->progress_at > now || size >= PROGRESS_BYTES)
        request->progress_at = now;
    if (request->replied)
        return size;
    if (request->reader != NULL) {
        size_t taken = request->reader->data(request, bytes, size);
        atl_assert(taken <= size);
        request->paused = taken < size && !request->replied;
        return request->replied ? size : taken;
    }
    if (size > ATL_HTTP_BODY_MAX - request->body.length)
        atl_http_request_refuse(request, &too_large);
    else
        atl_buf_add(&request->body, bytes, size);
    atl_http_request_count_body(request);
    return size;
}

void atl_http_request_body_end(struct atl_http_request *request)
{
    request->body_ended = true;
    /* Parsing needs memory too: it must not start while earlier requests keep the client above its share. */
    bool has_input = request->body.length > 0 || request->head.query[0] != '\0';
    if (!request->replied && has_input && !atl_http_shares_allow(&request->accounts, ATL_HTTP_POOL_BODIES, 0))
        atl_http_request_refuse(request, &no_space);
    if (request->replied)
        return;
    request->state = ATL_HTTP_WORKING;
    if (request->reader != NULL)
        request->reader->end(request);
    else
        request->http->options.handler.on_ready(request->http->options.handler.self, request);
    set_usage(request, ATL_HTTP_POOL_BODIES, body_bytes(request));
}

void atl_http_request_stream(struct atl_http_request *request, const struct atl_http_body_reader *reader)
{
    atl_assert(request->state == ATL_HTTP_READING_BODY);
    request->reader = reader;
}

void atl_http_request_resume(struct atl_http_request *request)
{
    if (!request->paused || request->replied)
        return;
    request->paused = false;
    request->progress_at = atl_loop_now(request->http->loop);
    atl_http_conn_read_again(request->conn);
}

void atl_http_request_drop(struct atl_http_request *request)
{
    request->replied = true;
    request->on_gone = NULL;
    request->conn->protocol->drop(request);
}

/* --- answers --- */

void atl_http_request_send(struct atl_http_request *request, const struct atl_http_answer *answer,
                           const struct atl_buf *body)
{
    bool is_head = request->head.method != NULL && strcmp(request->head.method, "HEAD") == 0;
    request->state = ATL_HTTP_REPLYING;
    request->progress_at = atl_loop_now(request->http->loop);
    request->answer_size = body->length;
    request->unsent = body->length > 0 ? body->data : "";
    request->unsent_size = is_head ? 0 : body->length;
    request->http->freed_bytes += request->body.capacity;
    recycle_buffer(&request->body);
    set_usage(request, ATL_HTTP_POOL_BODIES, body_bytes(request));
    set_usage(request, ATL_HTTP_POOL_ANSWERS, request->output.capacity);
    set_usage(request, ATL_HTTP_POOL_WORKING, 0);
    set_usage(request, ATL_HTTP_POOL_DELAYED, 0);
    request->conn->protocol->reply(request, answer);
    atl_http_conn_mark(request->conn);
}

void atl_http_request_refuse(struct atl_http_request *request, const struct atl_http_fault *fault)
{
    const struct atl_http_answer answer = {.status = fault->status,
                                           .reason = fault->reason,
                                           .type = "application/json;charset=UTF-8",
                                           .close = true};
    atl_http_request_gone(request);
    if (request->writer != NULL) { /* the head is already sent */
        atl_http_request_drop(request);
        return;
    }
    atl_buf_done(&request->output);
    /* The reasons are our own constants and need no escaping. */
    atl_json_add(&request->output, "{'data':null,'message':'%s'}", fault->reason);
    atl_http_request_send(request, &answer, &request->output);
}

void atl_http_request_reply(struct atl_http_request *request, const struct atl_http_answer *answer)
{
    atl_assert(!request->replied && request->writer == NULL);
    atl_assert(request->conn->state != ATL_HTTP_CONN_DEAD);
    static const struct atl_http_fault unread = {503, "too many answers are waiting to be read"};
    request->replied = true;
    request->on_gone = NULL;
    struct atl_http_answer own = *answer;
    own.body = NULL;
    if (own.extra == NULL)
        own.extra_count = 0;
    if (answer->body != NULL) {
        request->output = *answer->body;
        *answer->body = (struct atl_buf){0};
    }
    const struct atl_buf *body = own.document != NULL ? &own.document->plain : &request->output;
    if (request->output.length > SURE_ANSWER &&
        !atl_http_request_hold(request, ATL_HTTP_POOL_ANSWERS, request->output.capacity))
        atl_http_request_refuse(request, &unread);
    else if (atl_http_gzip_accepted(request, &own, body->length))
        atl_http_gzip_start(request, &own);
    else
        atl_http_request_send(request, &own, body);
}

void atl_http_request_upgrade(struct atl_http_request *request, const char *protocol,
                              const struct atl_http2_settings *settings)
{
    atl_assert(!request->head.http2 && request->state == ATL_HTTP_WORKING);
    request->upgrade = protocol;
    request->conn->upgraded = settings;
    atl_http_request_reply(request, &(struct atl_http_answer){.status = 101});
}
