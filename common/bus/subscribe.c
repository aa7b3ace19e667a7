/*
 * Receives events, with one SUB socket per publisher. Tracks the last sequence of each kind (the first part
 * of a topic), and fills a gap by replay before it delivers newer events. It subscribes to whole kinds and
 * filters locally, so that the chain of sequences is complete for any prefix.
 */
#include <stdlib.h>
#include <string.h>

#include "atoll/bus/v1/bus.msg.h"
#include "bus/internal.h"
#include "io/log.h"
#include "pure/base/text.h"

constexpr int PENDING_MAX = 4096;
constexpr int PENDING_BYTES = 4 << 20;
constexpr int KINDS_MAX = 256;
constexpr atl_ns RETRY_AFTER = 200 * ATL_MS;           /* publisher unreachable; the call itself also waits */
constexpr atl_ns RETRY_REFUSED_AFTER = 5 * ATL_SECOND; /* the publisher refused the replay */
constexpr atl_ns OPEN_AFTER = 500 * ATL_MS;            /* the other node rejected the connection */

struct subscription {
    struct subscription *next;
    char *prefix;
    atl_event_fn *fn;
    void *user;
};

struct pending { /* an event that arrived during a replay */
    struct pending *next;
    size_t size;
    uint8_t packed[];
};

struct seen {
    char *kind;
    uint64_t sequence;
};

enum sync {
    SYNC_UNKNOWN, /* the publisher's position must be requested */
    SYNC_LIVE,
    SYNC_GAP, /* a replay is in progress */
};

struct bus_subscriber {
    struct bus_subscriber *next;
    struct atl_bus *bus;
    char *service;
    char *node;   /* NULL: this node */
    void *socket; /* NULL: not in the directory, or the connection was rejected */
    struct atl_watch *watch;
    struct bus_monitor *monitor; /* TCP only */
    struct atl_timer *open;      /* retry timer */
    char address[64];            /* address and key with which the socket was opened */
    uint8_t key[ATL_BUS_KEY_SIZE];
    struct subscription *subscriptions;
    struct atl_call *call; /* the replay in progress */
    struct atl_timer *retry;
    bool is_error_logged; /* a refusal was logged */
    enum sync sync;
    uint64_t epoch;
    uint64_t base; /* all events up to this sequence were delivered or reported as lost */
    struct seen seen[KINDS_MAX];
    size_t seen_count;
    struct pending *pending;
    struct pending *pending_last;
    size_t pending_count;
    size_t pending_bytes;
};

static void request_replay(struct bus_subscriber *subscriber, const char *kind, uint64_t after);

/* --- delivery --- */

static void notify_subscriptions(struct bus_subscriber *subscriber, const struct atl_bus_event *event)
{
    for (struct subscription *subscription = subscriber->subscriptions; subscription != NULL;
         subscription = subscription->next)
        if (event->topic == NULL || atl_text_begins(event->topic, subscription->prefix))
            subscription->fn(event, subscription->user);
}

static struct seen *seen_of(struct bus_subscriber *subscriber, const char *topic)
{
    size_t length = strcspn(topic, "/");
    for (size_t i = 0; i < subscriber->seen_count; i++)
        if (strncmp(subscriber->seen[i].kind, topic, length) == 0 && subscriber->seen[i].kind[length] == '\0')
            return &subscriber->seen[i];
    if (subscriber->seen_count == KINDS_MAX)
        return NULL;
    struct seen *seen = &subscriber->seen[subscriber->seen_count++];
    *seen = (struct seen){.kind = atl_strndup(topic, length)};
    return seen;
}

static uint64_t last_sequence(const struct bus_subscriber *subscriber, const struct seen *seen)
{
    return seen->sequence > subscriber->base ? seen->sequence : subscriber->base;
}

static void deliver_event(struct bus_subscriber *subscriber, const Atoll__Bus__V1__Event *event)
{
    struct seen *seen = seen_of(subscriber, event->topic);
    if (seen == NULL || event->sequence <= last_sequence(subscriber, seen))
        return; /* already delivered */
    seen->sequence = event->sequence;
    struct atl_bus_event out = {.topic = event->topic,
                                .change = event->change.data,
                                .change_size = event->change.len,
                                .epoch = event->epoch,
                                .sequence = event->sequence};
    notify_subscriptions(subscriber, &out);
}

/* --- events that arrive during a replay --- */

static void free_pending(struct bus_subscriber *subscriber)
{
    while (subscriber->pending != NULL) {
        struct pending *next = subscriber->pending->next;
        free(subscriber->pending);
        subscriber->pending = next;
    }
    subscriber->pending_last = NULL;
    subscriber->pending_count = 0;
    subscriber->pending_bytes = 0;
}

static void forget_seen(struct bus_subscriber *subscriber)
{
    for (size_t i = 0; i < subscriber->seen_count; i++)
        free(subscriber->seen[i].kind);
    subscriber->seen_count = 0;
}

/* Discards all state and requests the publisher's current position. */
static void resynchronize(struct bus_subscriber *subscriber)
{
    forget_seen(subscriber);
    subscriber->base = 0;
    subscriber->epoch = 0;
    subscriber->sync = SYNC_UNKNOWN;
    free_pending(subscriber);
    if (subscriber->call != NULL)
        atl_call_cancel(subscriber->call);
    subscriber->call = NULL;
    request_replay(subscriber, "", 0);
}

static void queue_event(struct bus_subscriber *subscriber, const void *packed, size_t size)
{
    if (subscriber->pending_count >= PENDING_MAX || subscriber->pending_bytes + size > PENDING_BYTES) {
        resynchronize(subscriber);
        return;
    }
    struct pending *pending = atl_alloc0(sizeof *pending + size);
    pending->size = size;
    memcpy(pending->packed, packed, size);
    if (subscriber->pending_last != NULL)
        subscriber->pending_last->next = pending;
    else
        subscriber->pending = pending;
    subscriber->pending_last = pending;
    subscriber->pending_count++;
    subscriber->pending_bytes += size;
}

/* Returns false if the event must wait, because it reveals a gap or a replay is in progress. */
static bool try_deliver(struct bus_subscriber *subscriber, const Atoll__Bus__V1__Event *event)
{
    if (subscriber->sync != SYNC_LIVE)
        return false;
    if (event->epoch != subscriber->epoch) { /* the publisher restarted */
        resynchronize(subscriber);
        return false;
    }
    struct seen *seen = seen_of(subscriber, event->topic);
    if (seen != NULL && event->previous_kind > last_sequence(subscriber, seen)) {
        request_replay(subscriber, seen->kind, last_sequence(subscriber, seen));
        return false;
    }
    deliver_event(subscriber, event);
    return true;
}

static Atoll__Bus__V1__Event *read_event(const void *packed, size_t size, struct atl_arena *arena)
{
    ProtobufCAllocator allocator = atl_arena_allocator(arena);
    Atoll__Bus__V1__Event *event = atoll__bus__v1__event__unpack(&allocator, size, packed);
    return event != NULL && event->topic != NULL && event->has_epoch && event->has_sequence ? event : NULL;
}

static void deliver_pending(struct bus_subscriber *subscriber)
{
    while (subscriber->pending != NULL && subscriber->sync == SYNC_LIVE) {
        struct pending *first = subscriber->pending;
        struct atl_arena *arena = atl_bus_arena_acquire(subscriber->bus);
        const Atoll__Bus__V1__Event *event = read_event(first->packed, first->size, arena);
        /* Skip events of other epochs. A newer epoch is detected again with its next message. */
        bool other = event != NULL && event->epoch != subscriber->epoch;
        bool is_handled = event == NULL || other || try_deliver(subscriber, event);
        atl_bus_arena_release(subscriber->bus, arena);
        if (!is_handled)
            return; /* the event stays first in the queue, or the queue was cleared */
        subscriber->pending = first->next;
        if (subscriber->pending == NULL)
            subscriber->pending_last = NULL;
        subscriber->pending_count--;
        subscriber->pending_bytes -= first->size;
        free(first);
    }
}

/* --- replay --- */

static void on_retry(void *user)
{
    struct bus_subscriber *subscriber = user;
    subscriber->retry = NULL; /* a one-shot timer frees itself */
    if (subscriber->sync == SYNC_UNKNOWN) {
        request_replay(subscriber, "", 0);
        return;
    }
    subscriber->sync = SYNC_LIVE; /* a queued event or the next heartbeat reveals the gap again */
    deliver_pending(subscriber);
}

static void on_replay(const struct atl_reply *reply, void *user)
{
    struct bus_subscriber *subscriber = user;
    subscriber->call = NULL;
    if (reply->code != ATL_OK) {
        bool is_unreachable = reply->code == ATL_E_UNAVAILABLE || reply->code == ATL_E_DEADLINE;
        if (!is_unreachable && !subscriber->is_error_logged)
            atl_log(ATL_WARNING, "events-refused", "%s refuses to replay its events, retrying every 5 s: %s",
                    subscriber->service, reply->error.text);
        subscriber->is_error_logged = !is_unreachable;
        if (subscriber->retry == NULL)
            subscriber->retry =
                atl_loop_timer(subscriber->bus->loop, is_unreachable ? RETRY_AFTER : RETRY_REFUSED_AFTER, 0,
                               on_retry, subscriber);
        return;
    }
    const Atoll__Bus__V1__ReplayReply *answer = (const void *)reply->output;
    bool lost = subscriber->sync == SYNC_UNKNOWN || answer->lost || answer->epoch != subscriber->epoch;
    subscriber->sync = SYNC_LIVE;
    if (lost) {
        forget_seen(subscriber); /* its sequences may be of another epoch */
        subscriber->epoch = answer->epoch;
        subscriber->base = answer->sequence;
        struct atl_bus_event out = {.epoch = answer->epoch, .sequence = answer->sequence};
        notify_subscriptions(subscriber, &out);
    } else {
        for (size_t i = 0; i < answer->n_event && subscriber->sync == SYNC_LIVE; i++)
            if (answer->event[i]->topic != NULL)
                deliver_event(subscriber, answer->event[i]);
    }
    deliver_pending(subscriber);
}

static void request_replay(struct bus_subscriber *subscriber, const char *kind, uint64_t after)
{
    if (subscriber->call != NULL || subscriber->retry != NULL)
        return;
    if (subscriber->sync == SYNC_LIVE)
        subscriber->sync = SYNC_GAP;
    auto request = pb_bus_replay_request();
    pb_bus_replay_request_set_epoch(&request, subscriber->epoch);
    pb_bus_replay_request_set_after(&request, after);
    pb_bus_replay_request_set_prefix(&request, kind);
    struct atl_call_options options = {.service = subscriber->service, .node = subscriber->node};
    subscriber->call =
        atl_bus_call(subscriber->bus, &atl_bus_rpc_replay, &request.base, &options, on_replay, subscriber);
}

/* --- receiving --- */

static bool is_subscribed(const struct bus_subscriber *subscriber, const char *kind)
{
    size_t length = strlen(kind);
    for (const struct subscription *subscription = subscriber->subscriptions; subscription != NULL;
         subscription = subscription->next) {
        size_t part = strcspn(subscription->prefix, "/");
        bool whole = subscription->prefix[part] == '/';
        if (strncmp(subscription->prefix, kind, part) == 0 && (!whole || part == length))
            return true;
    }
    return false;
}

static void handle_heartbeat(struct bus_subscriber *subscriber, const void *packed, size_t size)
{
    struct atl_arena *arena = atl_bus_arena_acquire(subscriber->bus);
    ProtobufCAllocator allocator = atl_arena_allocator(arena);
    const Atoll__Bus__V1__Heartbeat *heartbeat = atoll__bus__v1__heartbeat__unpack(&allocator, size, packed);
    if (heartbeat != NULL && subscriber->sync == SYNC_LIVE && heartbeat->epoch != subscriber->epoch)
        resynchronize(subscriber);
    for (size_t i = 0; heartbeat != NULL && i < heartbeat->n_last && subscriber->sync == SYNC_LIVE; i++) {
        if (heartbeat->last[i]->kind == NULL || !is_subscribed(subscriber, heartbeat->last[i]->kind))
            continue;
        const struct seen *seen = seen_of(subscriber, heartbeat->last[i]->kind);
        if (seen != NULL && heartbeat->last[i]->sequence > last_sequence(subscriber, seen))
            request_replay(subscriber, seen->kind, last_sequence(subscriber, seen));
    }
    atl_bus_arena_release(subscriber->bus, arena);
}

static void handle_event(struct bus_subscriber *subscriber, const void *packed, size_t size)
{
    struct atl_arena *arena = atl_bus_arena_acquire(subscriber->bus);
    const Atoll__Bus__V1__Event *event = read_event(packed, size, arena);
    if (event != NULL && !try_deliver(subscriber, event))
        queue_event(subscriber, packed, size);
    atl_bus_arena_release(subscriber->bus, arena);
}

void atl_bus_subscriber_message(struct bus_subscriber *subscriber, zmq_msg_t *topic, zmq_msg_t *frame)
{
    if (zmq_msg_size(topic) == 4 && memcmp(zmq_msg_data(topic), "beat", 4) == 0)
        handle_heartbeat(subscriber, zmq_msg_data(frame), zmq_msg_size(frame));
    else
        handle_event(subscriber, zmq_msg_data(frame), zmq_msg_size(frame));
}

static void subscriber_ready(void *user, unsigned int)
{
    struct bus_subscriber *subscriber = user;
    zmq_msg_t parts[3];
    if (atl_bus_receive(subscriber->socket, parts) == 2)
        atl_bus_subscriber_message(subscriber, &parts[0], &parts[1]);
    atl_bus_parts_close(parts);
}

/* --- subscribing --- */

static void set_prefix(const struct bus_subscriber *subscriber, const char *prefix)
{
    size_t length = strcspn(prefix, "/");
    if (prefix[length] == '/')
        length++;
    int rc = zmq_setsockopt(subscriber->socket, ZMQ_SUBSCRIBE, prefix, length);
    atl_assert(rc == 0);
}

static void close_socket(struct bus_subscriber *subscriber)
{
    atl_timer_free(subscriber->open);
    subscriber->open = NULL;
    if (subscriber->socket == NULL)
        return;
    atl_bus_monitor_free(subscriber->monitor, subscriber->socket);
    subscriber->monitor = NULL;
    atl_watch_free(subscriber->watch);
    subscriber->watch = NULL;
    (void)zmq_close(subscriber->socket);
    subscriber->socket = NULL;
}

static void open_socket(struct bus_subscriber *subscriber);

static void open_again(void *user)
{
    struct bus_subscriber *subscriber = user;
    subscriber->open = NULL; /* a one-shot timer frees itself */
    open_socket(subscriber);
}

/* libzmq reconnects automatically, except after a rejected handshake. */
static void subscriber_event(void *user, unsigned int event)
{
    struct bus_subscriber *subscriber = user;
    if (event == ZMQ_EVENT_HANDSHAKE_SUCCEEDED || event == ZMQ_EVENT_DISCONNECTED ||
        event == ZMQ_EVENT_CONNECT_RETRIED || event == ZMQ_EVENT_CONNECTED)
        return;
    close_socket(subscriber);
    subscriber->open = atl_loop_timer(subscriber->bus->loop, OPEN_AFTER, 0, open_again, subscriber);
}

/* Address and key of another node's publisher; NULL: not known. */
static const struct atl_directory_node *find_record(const struct bus_subscriber *subscriber,
                                                    const uint8_t **ret_key)
{
    const struct atl_bus_cluster_state *cluster = subscriber->bus->cluster;
    if (cluster == NULL || atl_directory_port(subscriber->service) == 0)
        return NULL;
    *ret_key = atl_directory_key(cluster->directory, subscriber->service, subscriber->node);
    return *ret_key != NULL ? atl_directory_node(cluster->directory, subscriber->node) : NULL;
}

static bool find_endpoint(struct bus_subscriber *subscriber, char endpoint[ATL_BUS_PATH_MAX + 8])
{
    if (subscriber->node == NULL)
        return atl_bus_endpoint(subscriber->bus, subscriber->service, "events", "pub.sock", endpoint);
    const uint8_t *key = NULL;
    const struct atl_directory_node *record = find_record(subscriber, &key);
    if (record == NULL)
        return false;
    (void)atl_copy(subscriber->address, sizeof subscriber->address, record->address); /* same size */
    memcpy(subscriber->key, key, sizeof subscriber->key);
    return atl_bus_tcp_endpoint(record->address, atl_directory_port(subscriber->service) + 1U, endpoint);
}

static void open_socket(struct bus_subscriber *subscriber)
{
    char endpoint[ATL_BUS_PATH_MAX + 8];
    bool known = find_endpoint(subscriber, endpoint);
    if (!known && subscriber->node != NULL)
        return; /* until the directory changes */
    subscriber->socket = atl_bus_socket(subscriber->bus, ZMQ_SUB);
    if (subscriber->node != NULL) {
        atl_bus_secure_client(subscriber->bus, subscriber->socket, subscriber->key);
        subscriber->monitor =
            atl_bus_monitor(subscriber->bus, subscriber->socket, subscriber_event, subscriber);
    }
    int rc = zmq_setsockopt(subscriber->socket, ZMQ_SUBSCRIBE, "beat", 4);
    atl_assert(rc == 0);
    for (const struct subscription *subscription = subscriber->subscriptions; subscription != NULL;
         subscription = subscription->next)
        set_prefix(subscriber, subscription->prefix);
    subscriber->watch = atl_loop_zmq(subscriber->bus->loop, subscriber->socket, subscriber_ready, subscriber);
    if (known)
        (void)zmq_connect(subscriber->socket, endpoint); /* ZeroMQ retries automatically */
    atl_watch_touch(subscriber->watch);
}

/* Events missed while reconnecting appear as a gap. */
void atl_bus_subscribers_update(struct atl_bus *bus)
{
    for (struct bus_subscriber *subscriber = bus->subscribers; subscriber != NULL;
         subscriber = subscriber->next) {
        if (subscriber->node == NULL)
            continue;
        const uint8_t *key = NULL;
        const struct atl_directory_node *record = find_record(subscriber, &key);
        bool same = subscriber->socket != NULL && record != NULL &&
                    strcmp(record->address, subscriber->address) == 0 &&
                    memcmp(key, subscriber->key, sizeof subscriber->key) == 0;
        if (same)
            continue;
        close_socket(subscriber);
        open_socket(subscriber);
    }
}

static struct bus_subscriber *subscriber_of(struct atl_bus *bus, const char *service, const char *node)
{
    struct bus_subscriber *subscriber = bus->subscribers;
    while (subscriber != NULL &&
           (strcmp(subscriber->service, service) != 0 || (subscriber->node == NULL) != (node == NULL) ||
            (node != NULL && strcmp(subscriber->node, node) != 0)))
        subscriber = subscriber->next;
    if (subscriber != NULL)
        return subscriber;
    subscriber = atl_new0(struct bus_subscriber);
    subscriber->bus = bus;
    subscriber->service = atl_strdup(service);
    subscriber->node = node != NULL ? atl_strdup(node) : NULL;
    subscriber->next = bus->subscribers;
    bus->subscribers = subscriber;
    open_socket(subscriber);
    return subscriber;
}

void atl_bus_subscribe_at(struct atl_bus *bus, const struct atl_source *source, const char *prefix,
                          atl_event_fn *fn, void *user)
{
    bool here = source->node == NULL || strcmp(source->node, bus->node) == 0;
    struct bus_subscriber *subscriber = subscriber_of(bus, source->service, here ? NULL : source->node);
    struct subscription *subscription = atl_new0(struct subscription);
    *subscription = (struct subscription){.prefix = atl_strdup(prefix), .fn = fn, .user = user};
    subscription->next = subscriber->subscriptions;
    subscriber->subscriptions = subscription;
    if (subscriber->socket != NULL) {
        set_prefix(subscriber, prefix);
        atl_watch_touch(subscriber->watch);
    }
    resynchronize(subscriber); /* the new subscription needs its initial event */
}

void atl_bus_subscribe(struct atl_bus *bus, const char *service, const char *prefix, atl_event_fn *fn,
                       void *user)
{
    atl_bus_subscribe_at(bus, &(const struct atl_source){.service = service}, prefix, fn, user);
}

void atl_bus_subscribers_free(struct atl_bus *bus)
{
    while (bus->subscribers != NULL) {
        struct bus_subscriber *subscriber = bus->subscribers;
        bus->subscribers = subscriber->next;
        if (subscriber->call != NULL)
            atl_call_cancel(subscriber->call);
        atl_timer_free(subscriber->retry);
        close_socket(subscriber);
        free_pending(subscriber);
        forget_seen(subscriber);
        while (subscriber->subscriptions != NULL) {
            struct subscription *subscription = subscriber->subscriptions;
            subscriber->subscriptions = subscription->next;
            free(subscription->prefix);
            free(subscription);
        }
        free(subscriber->service);
        free(subscriber->node);
        free(subscriber);
    }
}
