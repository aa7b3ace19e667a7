/*
 * Publishes all events on a ZeroMQ PUB socket with CURVE. It has its own context, because a context has one
 * ZAP handler and the bus uses its own for the keys of the nodes.
 *
 * ZeroMQ cannot close a single connection. A revocation therefore closes the socket, and the remaining
 * subscribers reconnect. They notice missed messages by their numbers.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <zmq.h>

#include "events/internal.h"
#include "io/log.h"

constexpr int MESSAGE_BYTES = 32 << 10;
constexpr int QUEUE_MESSAGES = 1000; /* per subscriber; the queues share their messages */
constexpr int INPUT_BYTES_MAX = 4096;
constexpr int ZAP_REQUEST_ID = 1; /* frames of a request; ZeroMQ RFC 27 */
constexpr int ZAP_CLIENT_KEY = 6;
constexpr int KEY_BYTES = 32;

struct config_publisher {
    struct config_events *events;
    char *endpoint;
    struct atl_arena arena; /* holds keys */
    const struct config_event_keys *keys;
    void *context; /* NULL: not listening */
    void *zap;
    void *socket;
    struct atl_watch *zap_watch;
    struct config_cursor cursor;
    uint64_t sent;
    uint64_t refused;
    bool is_error_logged;
};

/* --- authentication --- */

static bool is_authorized(const struct config_publisher *publisher, zmq_msg_t *key)
{
    char text[CONFIG_EVENT_KEY_LENGTH + 1];
    return zmq_msg_size(key) == KEY_BYTES && zmq_z85_encode(text, zmq_msg_data(key), KEY_BYTES) != NULL &&
           config_event_keys_find(publisher->keys, text) != NULL;
}

static void send_verdict(struct config_publisher *publisher, const struct atl_buf *request_id, bool accepted)
{
    const char *const parts[] = {accepted ? "200" : "400", accepted ? "OK" : "unknown key", "", ""};
    bool sent =
        zmq_send(publisher->zap, "1.0", 3, ZMQ_SNDMORE | ZMQ_DONTWAIT) >= 0 &&
        zmq_send(publisher->zap, request_id->data, request_id->length, ZMQ_SNDMORE | ZMQ_DONTWAIT) >= 0;
    for (size_t i = 0; i < ATL_COUNT(parts) && sent; i++) /* sending fails only if the connection closed */
        sent = zmq_send(publisher->zap, parts[i], strlen(parts[i]),
                        ZMQ_DONTWAIT | (i + 1 < ATL_COUNT(parts) ? ZMQ_SNDMORE : 0)) >= 0;
    atl_watch_touch(publisher->zap_watch);
    if (accepted)
        return;
    publisher->refused++;
    if ((publisher->refused & (publisher->refused - 1)) == 0) /* the 1st, 2nd, 4th, 8th ... */
        atl_log(ATL_WARNING, "subscriber-refused",
                "refused %" PRIu64 " event subscribers with an unknown key", publisher->refused);
}

static void on_zap_request(void *user, unsigned int)
{
    struct config_publisher *publisher = user;
    ATL_BUF_AT_EXIT struct atl_buf request_id = {0};
    bool accepted = false;
    bool more = true;
    for (size_t index = 0; more; index++) {
        zmq_msg_t frame;
        (void)zmq_msg_init(&frame); /* never fails */
        bool received = zmq_msg_recv(&frame, publisher->zap, ZMQ_DONTWAIT) >= 0;
        more = received && zmq_msg_more(&frame) != 0;
        if (received && index == ZAP_REQUEST_ID)
            atl_buf_add(&request_id, zmq_msg_data(&frame), zmq_msg_size(&frame));
        if (received && index == ZAP_CLIENT_KEY)
            accepted = is_authorized(publisher, &frame);
        (void)zmq_msg_close(&frame);
    }
    if (request_id.data != NULL)
        send_verdict(publisher, &request_id, accepted);
}

/* --- the socket --- */

static void close_socket(struct config_publisher *publisher)
{
    if (publisher->context == NULL)
        return;
    atl_watch_free(ATL_STEAL(publisher->zap_watch));
    (void)zmq_close(ATL_STEAL(publisher->socket));
    (void)zmq_close(ATL_STEAL(publisher->zap));
    while (zmq_ctx_term(publisher->context) != 0 && zmq_errno() == EINTR)
        continue; /* returns when the port is free; the sockets do not linger */
    publisher->context = NULL;
}

static bool set_number(void *socket, int option, int value)
{
    return zmq_setsockopt(socket, option, &value, sizeof value) == 0;
}

static bool configure_socket(void *socket, const char *secret)
{
    static const char domain[] = "events";
    const int64_t input_max = INPUT_BYTES_MAX;
    return set_number(socket, ZMQ_IPV6, 1) && set_number(socket, ZMQ_SNDHWM, QUEUE_MESSAGES) &&
           set_number(socket, ZMQ_HANDSHAKE_IVL, 10000) && set_number(socket, ZMQ_TCP_KEEPALIVE, 1) &&
           zmq_setsockopt(socket, ZMQ_MAXMSGSIZE, &input_max, sizeof input_max) == 0 &&
           zmq_setsockopt(socket, ZMQ_ZAP_DOMAIN, domain, strlen(domain)) == 0 &&
           set_number(socket, ZMQ_CURVE_SERVER, 1) &&
           zmq_setsockopt(socket, ZMQ_CURVE_SECRETKEY, secret, CONFIG_EVENT_KEY_LENGTH + 1) == 0;
}

static bool has_keys(const struct config_publisher *publisher)
{
    return publisher->keys->count > 0 && publisher->keys->server_secret != NULL;
}

static void open_socket(struct config_publisher *publisher)
{
    if (publisher->context != NULL || !has_keys(publisher))
        return;
    publisher->context = zmq_ctx_new();
    atl_assert(publisher->context != NULL);
    (void)zmq_ctx_set(publisher->context, ZMQ_BLOCKY, 0); /* new sockets do not linger */
    publisher->zap = zmq_socket(publisher->context, ZMQ_REP);
    publisher->socket = zmq_socket(publisher->context, ZMQ_PUB);
    atl_assert(publisher->zap != NULL && publisher->socket != NULL);
    if (zmq_bind(publisher->zap, "inproc://zeromq.zap.01") != 0 ||
        !configure_socket(publisher->socket, publisher->keys->server_secret) ||
        zmq_bind(publisher->socket, publisher->endpoint) != 0) {
        if (!publisher->is_error_logged)
            atl_log(ATL_WARNING, "events-not-bound",
                    "cannot publish events at %s, trying again: %s; --events-listen sets another address",
                    publisher->endpoint, zmq_strerror(zmq_errno()));
        publisher->is_error_logged = true;
        close_socket(publisher);
        return;
    }
    publisher->is_error_logged = false;
    publisher->zap_watch =
        atl_loop_zmq(publisher->events->config->loop, publisher->zap, on_zap_request, publisher);
    publisher->cursor = config_journal_end(publisher->events->journal, NULL);
    publisher->sent++; /* a subscriber that reconnects must see a gap */
    atl_log(ATL_INFO, "events-listening", "publishing events at %s", publisher->endpoint);
}

/* --- sending --- */

/* A PUB socket drops the whole message for a subscriber with a full queue. */
static void send_message(struct config_publisher *publisher, const char *topic, const char *data)
{
    ATL_FREE_AT_EXIT char *id =
        atl_format("%" PRIx64 ".%" PRIu64, publisher->cursor.epoch, ++publisher->sent);
    const char *const frames[] = {topic, id, data};
    for (size_t i = 0; i < ATL_COUNT(frames); i++)
        while (zmq_send(publisher->socket, frames[i], strlen(frames[i]),
                        i + 1 < ATL_COUNT(frames) ? ZMQ_SNDMORE : 0) < 0 &&
               zmq_errno() == EINTR)
            continue;
}

void config_publisher_send(struct config_publisher *publisher)
{
    const struct config_journal *journal = publisher->events->journal;
    const struct config_reader reader = {.bytes_max = MESSAGE_BYTES, .by_topic = true};
    while (publisher->socket != NULL && publisher->cursor.number < config_journal_newest(journal)) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const struct config_event_list list =
            config_journal_read(journal, &reader, &publisher->cursor, &arena);
        for (size_t i = 0; i < list.count; i++)
            send_message(publisher, list.items[i].name, list.items[i].data);
    }
}

void config_publisher_tick(struct config_publisher *publisher)
{
    open_socket(publisher);
    if (publisher->socket != NULL)
        send_message(publisher, "heartbeat", "[]");
}

/* --- start and end --- */

void config_publisher_reload(struct config_publisher *publisher)
{
    struct atl_arena arena = {0};
    const struct config_event_keys *keys = config_events_read_keys(publisher->events->config, &arena);
    if (publisher->keys != NULL && !config_event_keys_cover(keys, publisher->keys))
        close_socket(publisher);
    atl_arena_done(&publisher->arena);
    publisher->arena = arena;
    publisher->keys = keys;
    if (has_keys(publisher))
        config_events_start(publisher->events);
    open_socket(publisher);
}

struct config_publisher *config_publisher_new(struct config_events *events, const char *endpoint)
{
    struct config_publisher *publisher = atl_new0(struct config_publisher);
    publisher->events = events;
    publisher->endpoint = atl_format("tcp://%s", endpoint);
    return publisher;
}

void config_publisher_free(struct config_publisher **pointer)
{
    struct config_publisher *publisher = ATL_STEAL(*pointer);
    close_socket(publisher);
    atl_arena_done(&publisher->arena);
    free(publisher->endpoint);
    free(publisher);
}
