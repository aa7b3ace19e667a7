/*
 * GET /cluster/events as server-sent events. A stream repeats config-store's long poll as its user, but only
 * after the client has taken the previous answer. So a stuck client holds one answer, and config-store checks
 * the credential and the permissions for every answer.
 */
#include <string.h>

#include "atoll/events/v1/events.msg.h"
#include "atoll/store/v1/identity.msg.h"
#include "gateway.h"

constexpr int STREAMS_MAX = 1024;
constexpr int STREAMS_PER_USER = 256;
constexpr int WAIT_S = 15;       /* also the interval of the comments on an idle stream */
constexpr int FAILURES_MAX = 20; /* in a row; then the client should know that it gets no events */
constexpr int SINCE_SIZE = 80;

constexpr atl_ns RETRY_DELAY = ATL_SECOND;
constexpr atl_ns AUTHENTICATE_IN = ATL_MINUTE; /* finds an expired ticket, and renews the assertion in time */

/* Lives in the arena of its request. It waits for one thing at a time: a call, a timer or the client. */
struct gateway_event_stream {
    LIST_ENTRY(gateway_event_stream) link;
    struct gateway_call *call;
    struct atl_call *bus_call;
    struct atl_timer *pause;
    atl_ns authenticate_at;
    unsigned int failures;
    bool should_pause;
    char since[SINCE_SIZE];
    size_t assertion_size;
    uint8_t assertion[GATEWAY_ASSERTION_MAX];
};

static void call_next(struct gateway_event_stream *stream);

static void release_stream(struct gateway_event_stream *stream)
{
    if (stream->bus_call != NULL)
        atl_call_cancel(stream->bus_call);
    atl_timer_free(stream->pause);
    LIST_REMOVE(stream, link);
}

static void end_stream(struct gateway_event_stream *stream)
{
    release_stream(stream);
    atl_http_request_end(stream->call->request);
}

static void on_gone(struct atl_http_request *request)
{
    release_stream(request->user);
}

static void on_pause_end(void *user)
{
    struct gateway_event_stream *stream = user;
    stream->pause = NULL;
    call_next(stream);
}

static void on_drained(struct atl_http_request *request)
{
    struct gateway_event_stream *stream = request->user;
    if (stream->should_pause)
        stream->pause =
            atl_loop_timer(stream->call->gateway->options.loop, RETRY_DELAY, 0, on_pause_end, stream);
    else
        call_next(stream);
}

/* The queue is empty, so the write succeeds. on_drained() continues. */
static void write_text(struct gateway_event_stream *stream, const char *text, bool should_pause)
{
    stream->should_pause = should_pause;
    (void)atl_http_request_write(stream->call->request, text, strlen(text));
}

/* Without events, the new id keeps the position of a client with a narrow filter from becoming too old. */
static void write_reply(struct gateway_event_stream *stream, const struct atl_reply *reply,
                        const char *comment)
{
    const Atoll__Events__V1__ReadReply *answer = (const void *)reply->output;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (answer->id == NULL || !atl_copy(stream->since, sizeof stream->since, answer->id)) {
        end_stream(stream);
        return;
    }
    if (answer->n_events == 0)
        atl_buf_printf(&text, ": %s\nid: %s\n\n", comment, answer->id);
    for (size_t i = 0; i < answer->n_events; i++) {
        const Atoll__Events__V1__Event *event = answer->events[i];
        atl_buf_printf(&text, "id: %s\nevent: %s\ndata: ", event->id, event->event);
        atl_buf_text(&text, event->data);
        atl_buf_text(&text, "\n\n");
    }
    stream->failures = 0;
    write_text(stream, text.data, answer->busy);
}

static void retry_later(struct gateway_event_stream *stream)
{
    if (++stream->failures > FAILURES_MAX)
        end_stream(stream);
    else
        write_text(stream, ": waiting for config-store\n\n", true);
}

static void on_events(const struct atl_reply *reply, void *user)
{
    struct gateway_event_stream *stream = user;
    stream->bus_call = NULL;
    if (reply->code == ATL_OK) {
        write_reply(stream, reply, "keep-alive");
    } else if (reply->code == ATL_E_UNAUTHENTICATED && stream->failures++ == 0) {
        stream->authenticate_at = 0; /* only the assertion may have ended, not the credential */
        call_next(stream);
    } else {
        if (reply->code == ATL_E_UNAUTHENTICATED)
            stream->authenticate_at = 0;
        retry_later(stream);
    }
}

static void on_authenticated(const struct atl_reply *reply, void *user)
{
    struct gateway_event_stream *stream = user;
    stream->bus_call = NULL;
    if (reply->code != ATL_OK && reply->code != ATL_E_UNAUTHENTICATED) {
        retry_later(stream);
        return;
    }
    const Atoll__Store__V1__AuthenticateReply *answer = (const void *)reply->output;
    if (reply->code != ATL_OK ||
        protobuf_c_message_get_packed_size(&answer->assertion->base) > sizeof stream->assertion) {
        end_stream(stream);
        return;
    }
    stream->assertion_size = protobuf_c_message_pack(&answer->assertion->base, stream->assertion);
    stream->authenticate_at = atl_loop_now(stream->call->gateway->options.loop) + AUTHENTICATE_IN;
    call_next(stream);
}

static void authenticate_stream(struct gateway_event_stream *stream)
{
    const struct gateway_call *call = stream->call;
    auto input = pb_store_authenticate_request();
    if (call->credential.kind == GATEWAY_TOKEN)
        pb_store_authenticate_request_set_token(&input, call->credential.value);
    else
        pb_store_authenticate_request_set_ticket(&input, call->credential.value);
    pb_store_authenticate_request_set_write(&input, false);
    stream->bus_call =
        atl_bus_call(call->gateway->options.bus, &atl_rpc_store_v1_Identity_Authenticate, &input.base,
                     &(struct atl_call_options){.node = ATL_ANY_NODE}, on_authenticated, stream);
}

static void call_next(struct gateway_event_stream *stream)
{
    const struct gateway_call *call = stream->call;
    if (atl_loop_now(call->gateway->options.loop) >= stream->authenticate_at) {
        authenticate_stream(stream);
        return;
    }
    Atoll__Events__V1__ReadRequest input = *(const Atoll__Events__V1__ReadRequest *)call->input;
    input.since = stream->since;
    pb_events_read_request_set_wait(&input, WAIT_S);
    const struct atl_call_options options = {
        .assertion = stream->assertion, .assertion_size = stream->assertion_size, .node = ATL_ANY_NODE};
    stream->bus_call =
        atl_bus_call(call->gateway->options.bus, call->match.rpc, &input.base, &options, on_events, stream);
}

/* --- the first answer --- */

/* A user's tokens count with the user. */
static bool has_room(const struct gateway_call *call)
{
    size_t total = 0;
    size_t of_user = 0;
    size_t length = strcspn(call->user, "!");
    const struct gateway_event_stream *other = NULL;
    LIST_FOREACH(other, &call->gateway->event_streams, link)
    {
        total++;
        of_user +=
            strcspn(other->call->user, "!") == length && memcmp(other->call->user, call->user, length) == 0;
    }
    return total < STREAMS_MAX && of_user < STREAMS_PER_USER;
}

static void open_stream(struct gateway_call *call, const struct atl_reply *reply)
{
    static const struct atl_http_answer_writer writer = {.drained = on_drained};
    static const struct atl_http_header unbuffered = {.name = "x-accel-buffering",
                                                      .value = "no"}; /* for nginx */
    static const struct atl_http_answer answer = {
        .status = 200, .type = "text/event-stream", .extra = &unbuffered, .extra_count = 1};
    struct atl_http_request *request = call->request;
    if (!atl_http_request_open(request, &answer, &writer))
        return;
    struct gateway_event_stream *stream = atl_arena_new(&request->arena, struct gateway_event_stream);
    stream->call = call;
    stream->assertion_size = call->assertion_size;
    memcpy(stream->assertion, call->assertion, call->assertion_size);
    stream->authenticate_at = atl_loop_now(call->gateway->options.loop) + AUTHENTICATE_IN;
    LIST_INSERT_HEAD(&call->gateway->event_streams, stream, link);
    request->user = stream;
    request->on_gone = on_gone;
    write_reply(stream, reply, "subscribed");
}

static void on_first_reply(struct gateway_call *call, const struct atl_reply *reply)
{
    const Atoll__Events__V1__ReadRequest *input = (const void *)call->input;
    if (reply->code != ATL_OK) {
        if (!gateway_authenticate_again(call, reply, gateway_dispatch))
            gateway_fail_reply(call, reply);
    } else if (input->has_wait) {
        atl_http_answer(call, call->match.rpc, reply);
    } else if (!has_room(call)) {
        gateway_fail_text(call, 503, "too many event streams are open, try again later");
    } else {
        open_stream(call, reply);
    }
}

bool gateway_events_begin(struct gateway_call *call)
{
    if (call->match.rpc != &atl_rpc_events_v1_Events_Read)
        return false;
    Atoll__Events__V1__ReadRequest input = *(const Atoll__Events__V1__ReadRequest *)call->input;
    const char *last_id = atl_http_head_find(&call->request->head, "last-event-id");
    if (last_id != NULL && last_id[0] != '\0')
        pb_events_read_request_set_since(&input, last_id);
    if (!input.has_wait) /* the head of a stream tells the client that it is subscribed */
        pb_events_read_request_set_wait(&input, 0);
    gateway_call(call, call->match.rpc, &input.base, on_first_reply);
    return true;
}
