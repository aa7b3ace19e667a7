/*
 * A peer is a local or remote service that we call. It has one DEALER socket and lists of queued and sent
 * calls.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bus/internal.h"
#include "pure/base/backoff.h"

static void peer_tick(void *user);

static void ensure_tick(struct atl_bus_peer *peer)
{
    if (peer->tick == NULL)
        peer->tick = atl_loop_timer(peer->bus->loop, ATL_BUS_PEER_TICK, ATL_BUS_PEER_TICK, peer_tick, peer);
}

/* --- the lists of calls --- */

/* Appends the call, so that the oldest call is resent first after a disconnect. */
static void link_call(struct atl_bus_calls *calls, struct atl_call *call, enum atl_bus_call_state state)
{
    call->state = state;
    call->next = NULL;
    call->previous = calls->last;
    if (calls->last != NULL)
        calls->last->next = call;
    else
        calls->first = call;
    calls->last = call;
}

void atl_bus_peer_queue_first(struct atl_bus_peer *peer, struct atl_call *call)
{
    atl_assert(call->state == ATL_BUS_LOCAL);
    call->state = ATL_BUS_QUEUED;
    call->next = peer->queued.first;
    if (call->next != NULL)
        call->next->previous = call;
    else
        peer->queued.last = call;
    peer->queued.first = call;
    ensure_tick(peer);
}

void atl_bus_peer_remove_call(struct atl_call *call)
{
    if (call->state == ATL_BUS_LOCAL)
        return;
    struct atl_bus_calls *calls = call->state == ATL_BUS_SENT ? &call->peer->sent : &call->peer->queued;
    if (call->previous != NULL)
        call->previous->next = call->next;
    else
        calls->first = call->next;
    if (call->next != NULL)
        call->next->previous = call->previous;
    else
        calls->last = call->previous;
    call->next = NULL;
    call->previous = NULL;
    call->state = ATL_BUS_LOCAL;
}

/* Sends the queued calls in order. A delayed retry does not block the calls after it. */
void atl_bus_peer_flush(struct atl_bus_peer *peer)
{
    atl_ns now = atl_clock_monotonic();
    struct atl_call *next = NULL;
    for (struct atl_call *call = peer->queued.first; call != NULL; call = next) {
        next = call->next;
        if (call->not_before > now)
            continue;
        if (!atl_bus_call_send(call))
            return;
        atl_bus_peer_remove_call(call);
        link_call(&peer->sent, call, ATL_BUS_SENT);
    }
}

void atl_bus_peer_queue(struct atl_bus_peer *peer, struct atl_call *call)
{
    atl_assert(call->state == ATL_BUS_LOCAL);
    if (peer->queued.first == NULL && atl_bus_call_send(call)) {
        link_call(&peer->sent, call, ATL_BUS_SENT);
        return;
    }
    link_call(&peer->queued, call, ATL_BUS_QUEUED);
    ensure_tick(peer);
    if (peer->connected)
        atl_bus_peer_flush(peer); /* the calls before it may only be delayed retries */
}

/*
 * True if the call should stop waiting for a connection. It waits for a restarting service, but only briefly
 * for a silent node or when another instance can serve it. A local service that has accepted the connection
 * is only slow, so the call's deadline applies.
 */
static bool waited_enough(const struct atl_bus_peer *peer, const struct atl_call *call, atl_ns now)
{
    if (peer->node == NULL && !call->any && peer->accepted && !peer->connected)
        return false;
    if (now >= call->grace_end)
        return true;
    if (peer->connected || (peer->node == NULL && !call->any))
        return false;
    atl_ns since = call->grace_end - ATL_BUS_GRACE;
    if (peer->alive_at > since && !call->any)
        since = peer->alive_at;
    return now - since >= ATL_BUS_SILENCE;
}

static void expire_queued(struct atl_bus_peer *peer)
{
    atl_ns now = atl_clock_monotonic();
    for (struct atl_call *call = peer->queued.first; call != NULL;) {
        if (!waited_enough(peer, call, now)) {
            call = call->next;
            continue;
        }
        const char *unknown = atl_bus_peer_unknown(peer);
        const char *why = peer->node == NULL ? "is not available" : "cannot be reached";
        atl_bus_call_unavailable(call, peer->connected ? "does not accept requests" : unknown ?: why);
        call = peer->queued.first; /* its callback may have changed the list */
    }
}

/* --- the connection --- */

void atl_bus_peer_message(struct atl_bus_peer *peer, zmq_msg_t *frame, zmq_msg_t *payload)
{
    struct atl_bus *bus = peer->bus;
    struct atl_arena *arena = atl_bus_arena_acquire(bus);
    atl_bus_header *header = atl_bus_header_read(zmq_msg_data(frame), zmq_msg_size(frame), arena);
    bool reply = header != NULL && header->kind == ATOLL__BUS__V1__HEADER__KIND__REPLY && header->has_status;
    struct atl_call *call = NULL;
    if (reply) {
        peer->backoff = 0;
        peer->answered_at = atl_loop_now(bus->loop);
        call = (struct atl_call *)atl_bus_map_find(&bus->calls, header->request_id.data);
    }
    if (call != NULL && call->peer == peer && call->state == ATL_BUS_SENT)
        atl_bus_call_answered(call, header, payload, arena);
    if (reply && peer->queued.first != NULL)
        atl_bus_peer_flush(peer);
    atl_bus_arena_release(bus, arena);
}

static bool receive_one(struct atl_bus_peer *peer)
{
    zmq_msg_t parts[3];
    int count = atl_bus_receive(peer->socket, parts);
    if (count > 0)
        atl_watch_expect_more(peer->watch);
    if (count == 2)
        atl_bus_peer_message(peer, &parts[0], &parts[1]);
    atl_bus_parts_close(parts);
    return count > 0;
}

static void peer_ready(void *user, unsigned int)
{
    (void)receive_one(user);
}

static void close_socket(struct atl_bus_peer *peer)
{
    if (peer->socket == NULL)
        return;
    atl_bus_monitor_free(peer->monitor, peer->socket);
    peer->monitor = NULL;
    atl_watch_free(peer->watch);
    peer->watch = NULL;
    (void)zmq_close(peer->socket);
    peer->socket = NULL;
    peer->accepted = false;
    peer->connected = false;
}

/* Handles a broken connection. Sent requests may or may not have been executed. */
static void handle_disconnect(struct atl_bus_peer *peer)
{
    close_socket(peer); /* also discards the queued messages of the old connection */
    /* Shorter than a call's wait for a silent node, so that each call gets a connection attempt. */
    atl_ns longest = peer->node != NULL ? ATL_BUS_SILENCE / 2 : ATL_SECOND;
    peer->backoff = atl_backoff_next(peer->backoff, 10 * ATL_MS, longest);
    peer->reopen_at = atl_clock_monotonic() + peer->backoff;
    ensure_tick(peer);
    uint64_t broken = peer->connection++;
    /* Moves the calls to the front of the queue, newest first, which preserves their order. */
    for (struct atl_call *call = peer->sent.last; call != NULL;) {
        if (call->connection != broken) { /* sent by a callback that waited for a new connection */
            call = call->previous;
            continue;
        }
        if (!atl_bus_call_retry(call, false))
            atl_bus_call_unavailable(call, "disconnected");
        call = peer->sent.last; /* the callback may have changed the list */
    }
}

/*
 * A connection attempt failed. A fast failure is a refusal: the node is up and the service may be starting.
 */
static void on_connect_retried(struct atl_bus_peer *peer)
{
    atl_ns now = atl_clock_monotonic();
    if (now - peer->tried_at < ATL_BUS_SILENCE * 3 / 4)
        peer->alive_at = now;
    peer->tried_at = now;
}

/* Answers that arrived before the connection broke still count, even if the loop had no time for them yet. */
static void drain_and_disconnect(struct atl_bus_peer *peer)
{
    uint64_t connection = peer->connection;
    for (int i = 0; i < ATL_BUS_QUEUE_MESSAGES && receive_one(peer); i++)
        if (peer->connection != connection)
            return; /* a callback has closed it */
    handle_disconnect(peer);
}

static void peer_event(void *user, unsigned int event)
{
    struct atl_bus_peer *peer = user;
    if (event == ZMQ_EVENT_HANDSHAKE_SUCCEEDED) {
        peer->connected = true;
        atl_bus_peer_flush(peer);
    } else if (event == ZMQ_EVENT_CONNECTED) {
        peer->accepted = true;
    } else if (event == ZMQ_EVENT_CONNECT_RETRIED) {
        on_connect_retried(peer);
    } else {
        drain_and_disconnect(peer);
    }
}

const char *atl_bus_peer_unknown(const struct atl_bus_peer *peer)
{
    const struct atl_bus_cluster_state *cluster = peer->bus->cluster;
    if (peer->node == NULL)
        return NULL;
    if (cluster == NULL || atl_directory_node(cluster->directory, peer->node) == NULL)
        return "is unknown: the node is not in the directory";
    if (atl_directory_key(cluster->directory, peer->service, peer->node) == NULL ||
        atl_directory_port(peer->service) == 0)
        return "is unknown: the directory has no key for it";
    return NULL;
}

/* Builds the peer's endpoint. For TCP, also stores its address and key. */
static bool find_endpoint(struct atl_bus_peer *peer, char endpoint[ATL_BUS_PATH_MAX + 8])
{
    const struct atl_bus *bus = peer->bus;
    if (peer->node == NULL)
        return atl_bus_endpoint(bus, peer->service, bus->service, "rpc.sock", endpoint);
    if (atl_bus_peer_unknown(peer) != NULL)
        return false;
    const struct atl_directory *directory = bus->cluster->directory;
    (void)atl_copy(peer->address, sizeof peer->address, /* same size */
                   atl_directory_node(directory, peer->node)->address);
    memcpy(peer->key, atl_directory_key(directory, peer->service, peer->node), sizeof peer->key);
    return atl_bus_tcp_endpoint(peer->address, atl_directory_port(peer->service), endpoint);
}

static void open_socket(struct atl_bus_peer *peer)
{
    char endpoint[ATL_BUS_PATH_MAX + 8];
    if (!find_endpoint(peer, endpoint))
        return; /* calls to it end UNAVAILABLE */
    peer->socket = atl_bus_socket(peer->bus, ZMQ_DEALER);
    if (peer->node != NULL)
        atl_bus_secure_client(peer->bus, peer->socket, peer->key);
    peer->tried_at = atl_clock_monotonic();
    peer->monitor = atl_bus_monitor(peer->bus, peer->socket, peer_event, peer);
    peer->watch = atl_loop_zmq(peer->bus->loop, peer->socket, peer_ready, peer);
    int rc = zmq_connect(peer->socket, endpoint); /* ZeroMQ retries until the first success */
    if (rc != 0)
        close_socket(peer);
    else
        atl_watch_touch(peer->watch);
}

void atl_bus_peer_update(struct atl_bus_peer *peer)
{
    const struct atl_bus_cluster_state *cluster = peer->bus->cluster;
    if (peer->socket == NULL)
        return;
    bool same = atl_bus_peer_unknown(peer) == NULL &&
                strcmp(peer->address, atl_directory_node(cluster->directory, peer->node)->address) == 0 &&
                memcmp(peer->key, atl_directory_key(cluster->directory, peer->service, peer->node),
                       sizeof peer->key) == 0;
    if (same)
        return;
    handle_disconnect(peer);
    peer->backoff = 0;
    peer->reopen_at = 0;
}

static void peer_tick(void *user)
{
    struct atl_bus_peer *peer = user;
    if (peer->socket == NULL && peer->queued.first != NULL && atl_clock_monotonic() >= peer->reopen_at)
        open_socket(peer);
    atl_bus_peer_flush(peer);
    expire_queued(peer);
    if (peer->queued.first != NULL)
        return;
    /*
     * Stops reconnecting to an offline node. A handshake keeps its own timeout, because a busy node would
     * otherwise spend its time on handshakes that the callers abandon.
     */
    if (peer->node != NULL && !peer->accepted)
        close_socket(peer);
    atl_timer_free(peer->tick); /* the queue is empty */
    peer->tick = NULL;
}

static struct atl_bus_peer *new_peer(struct atl_bus *bus, const char *service, const char *node)
{
    size_t *count = node != NULL ? &bus->remote_count : &bus->peer_count;
    if (*count >= (node != NULL ? ATL_BUS_REMOTE_PEERS_MAX : ATL_BUS_PEERS_MAX))
        return NULL;
    struct atl_bus_peer *peer = atl_new0(struct atl_bus_peer);
    peer->bus = bus;
    peer->service = atl_strdup(service);
    peer->node = node != NULL ? atl_strdup(node) : NULL;
    (void)snprintf(peer->label, sizeof peer->label, "%s%s%s", service, node != NULL ? " on " : "",
                   node ?: "");
    peer->next = bus->peers;
    bus->peers = peer;
    ++*count;
    return peer;
}

struct atl_bus_peer *atl_bus_peer_find(struct atl_bus *bus, const char *service, const char *node)
{
    if (node != NULL && strcmp(node, bus->node) == 0)
        node = NULL;
    struct atl_bus_peer *peer = bus->peers;
    while (peer != NULL && (strcmp(peer->service, service) != 0 || (peer->node == NULL) != (node == NULL) ||
                            (node != NULL && strcmp(peer->node, node) != 0)))
        peer = peer->next;
    return peer ?: new_peer(bus, service, node);
}

void atl_bus_peer_wake(struct atl_bus_peer *peer)
{
    if (peer->socket == NULL && atl_clock_monotonic() >= peer->reopen_at)
        open_socket(peer);
}

struct atl_bus_peer *atl_bus_peer(struct atl_bus *bus, const char *service, const char *node)
{
    struct atl_bus_peer *peer = atl_bus_peer_find(bus, service, node);
    if (peer != NULL)
        atl_bus_peer_wake(peer);
    return peer;
}

void atl_bus_peer_free(struct atl_bus_peer *peer)
{
    while (peer->queued.first != NULL)
        atl_bus_call_free(peer->queued.first);
    while (peer->sent.first != NULL)
        atl_bus_call_free(peer->sent.first);
    close_socket(peer);
    atl_timer_free(peer->tick);
    free(peer->service);
    free(peer->node);
    free(peer);
}
