/* Private declarations of the bus. */
#ifndef ATL_BUS_INTERNAL_H
#define ATL_BUS_INTERNAL_H

#include <zmq.h>

#include "atoll/bus/v1/bus.pb-c.h"
#include "atoll/bus/v1/service.atl.h"
#include "bus/bus.h"
#include "bus/directory.h"
#include "pure/base/action.h"
#include "pure/codec/codec.h"

constexpr int ATL_BUS_VERSION = 1;
constexpr int ATL_BUS_HEADER_MAX = 64 << 10;
constexpr int ATL_BUS_ASSERTION_MAX = 8 << 10;
constexpr int ATL_BUS_IDENTITY_MAX = 32;
constexpr int ATL_BUS_PATH_MAX = 108;          /* sun_path */
constexpr int ATL_BUS_SERVED_MAX = 512;        /* requests being served, per caller */
constexpr int ATL_BUS_SERVED_BYTES = 64 << 20; /* their payloads */
constexpr int ATL_BUS_ABANDONED_MAX =
    512; /* per caller: requests that timed out while their handler still runs */
constexpr int ATL_BUS_WAITERS_MAX = 4;         /* connections that wait for one request */
constexpr int ATL_BUS_REPLY_CACHE_MAX = 10000; /* answers kept for retries, per caller */
constexpr int ATL_BUS_REPLY_CACHE_BYTES = 8 << 20;
constexpr int ATL_BUS_CALLS_MAX = 4096; /* calls in flight, per service called */
constexpr int ATL_BUS_CALL_BYTES = 64 << 20;
constexpr int ATL_BUS_RETRIES_MAX = 3;
constexpr int ATL_BUS_PEERS_MAX = 32;         /* services called on this node */
constexpr int ATL_BUS_REMOTE_PEERS_MAX = 512; /* services called on other nodes */
constexpr int ATL_BUS_MEMBERS_TRIED = 8;      /* instances that one ATL_ANY_NODE call tries */
constexpr int ATL_BUS_LABEL_MAX = 112;        /* "service on node" */
constexpr int ATL_BUS_QUEUE_MESSAGES = 1024;  /* high-water marks */
constexpr int ATL_BUS_POOL_ARENAS = 64;
constexpr int ATL_BUS_POOL_ARENA_BYTES = 32 << 10;
constexpr atl_ns ATL_BUS_REPLY_CACHE_LIFE = 10 * ATL_MINUTE;
constexpr atl_ns ATL_BUS_GRACE = 2 * ATL_SECOND;        /* how long a call waits for a missing peer */
constexpr atl_ns ATL_BUS_SILENCE = 400 * ATL_MS;        /* the same for a node that does not respond at all */
constexpr atl_ns ATL_BUS_ANSWER_GRACE = 5 * ATL_SECOND; /* time for a handler after the deadline */
constexpr atl_ns ATL_BUS_LONGEST_CALL = 24 * ATL_HOUR;
constexpr atl_ns ATL_BUS_SERVER_TICK = 100 * ATL_MS;
constexpr atl_ns ATL_BUS_SLOW_TICK = 2 * ATL_SECOND; /* while all requests are long polls */
constexpr atl_ns ATL_BUS_PEER_TICK = 20 * ATL_MS;

typedef Atoll__Bus__V1__Header atl_bus_header;

/* --- wire (wire.c) --- */

struct atl_bus_identity {
    uint8_t size;
    uint8_t bytes[ATL_BUS_IDENTITY_MAX];
};

/*
 * Receives up to three parts of one message and discards the rest. Returns the total number of parts, or 0 if
 * there is no message.
 */
int atl_bus_receive(void *socket, zmq_msg_t parts[3]);
void atl_bus_parts_close(zmq_msg_t parts[3]);
/* Unpacks a header and checks its mandatory fields. Returns NULL if it is invalid. */
atl_bus_header *atl_bus_header_read(const void *bytes, size_t size, struct atl_arena *arena);
void atl_bus_header_pack(const atl_bus_header *header, zmq_msg_t *ret_frame);
void atl_bus_message_pack(const ProtobufCMessage *message, zmq_msg_t *ret_frame);
/* For a caller that knows the packed size, which costs as much as the packing. */
void atl_bus_message_pack_sized(const ProtobufCMessage *message, size_t size, zmq_msg_t *ret_frame);
/*
 * Sends header and payload without taking ownership. identity may be NULL. Returns false if the queue is full
 * or the peer is not connected.
 */
bool atl_bus_send(void *socket, struct atl_watch *watch, const struct atl_bus_identity *identity,
                  zmq_msg_t *header, zmq_msg_t *payload);
/* Sends a copy of a frame that other frames follow. Returns false like atl_bus_send(). */
bool atl_bus_send_leading(void *socket, const void *bytes, size_t size);
void *atl_bus_socket(struct atl_bus *bus, int type);
/* RUN/bus/SERVICE/FOLDER/FILE as ipc endpoint; false when it is too long for a unix socket. */
bool atl_bus_endpoint(const struct atl_bus *bus, const char *service, const char *folder, const char *file,
                      char endpoint[ATL_BUS_PATH_MAX + 8]);
/* Watches a socket's connection events; fn gets the ZMQ_EVENT_ number. */
struct bus_monitor;
typedef void atl_bus_monitor_fn(void *user, unsigned int event);
struct bus_monitor *atl_bus_monitor(struct atl_bus *bus, void *socket, atl_bus_monitor_fn *fn, void *user);
void atl_bus_monitor_free(struct bus_monitor *monitor, void *socket);
uint64_t atl_bus_hash(uint64_t seed, const void *bytes, size_t size);

/* Settings of sockets on tcp: CURVE, heartbeats, bounds for connecting. */
void atl_bus_secure_server(struct atl_bus *bus, void *socket);
void atl_bus_secure_client(struct atl_bus *bus, void *socket, const uint8_t server_key[ATL_BUS_KEY_SIZE]);
/* Formats tcp://ADDRESS:PORT. Returns false if the address is too long or the port is invalid. */
bool atl_bus_tcp_endpoint(const char *address, unsigned int port, char endpoint[ATL_BUS_PATH_MAX + 8]);

/* --- the age of requests from other nodes (age.c) --- */

/* Clock offset of one connection. A request with the smallest observed offset has age 0. */
struct atl_bus_age {
    struct atl_bus_identity identity;
    int64_t min_offset;      /* our arrival time minus the peer's send time, in ns */
    int64_t next_min_offset; /* minimum within the current window */
    atl_ns since;            /* start of the current window */
    atl_ns used;             /* time of the last message; 0: unused entry */
};
constexpr int ATL_BUS_AGES = 4; /* connections tracked per caller */
atl_ns atl_bus_age(struct atl_bus_age ages[ATL_BUS_AGES], const struct atl_bus_identity *identity,
                   int64_t sent_at, atl_ns now);

/* --- a map by request id (map.c); several nodes may have one id --- */

struct atl_bus_node {
    struct atl_bus_node *next;
    uint8_t id[ATL_REQUEST_ID_SIZE];
};
struct atl_bus_map {
    struct atl_bus_node **buckets;
    size_t size;
    size_t count;
};
void atl_bus_map_add(struct atl_bus_map *map, struct atl_bus_node *node);
void atl_bus_map_remove(struct atl_bus_map *map, struct atl_bus_node *node);
struct atl_bus_node *atl_bus_map_find(const struct atl_bus_map *map, const uint8_t *id);
void atl_bus_map_done(struct atl_bus_map *map);

/* --- cached replies for retries (reply_cache.c) --- */

struct atl_bus_cached_reply {
    struct atl_bus_node node; /* must be first: map nodes are cast to this struct */
    struct atl_bus_cached_reply *newer;
    atl_ns at;
    uint64_t fingerprint; /* hash of method, user and payload */
    size_t size;
    zmq_msg_t header;
    zmq_msg_t payload;
};
struct atl_bus_reply_cache {
    struct atl_bus_map map;
    struct atl_bus_cached_reply *oldest;
    struct atl_bus_cached_reply *newest;
    size_t bytes;
};
void atl_bus_reply_cache_add(struct atl_bus_reply_cache *list, const uint8_t *id, uint64_t fingerprint,
                             zmq_msg_t *header, zmq_msg_t *payload, atl_ns now);
struct atl_bus_cached_reply *atl_bus_reply_cache_find(struct atl_bus_reply_cache *list, const uint8_t *id,
                                                      atl_ns now);
void atl_bus_reply_cache_free(struct atl_bus_reply_cache *list);

/* --- serving (server.c, request.c) --- */

struct atl_bus_method {
    const struct atl_rpc *rpc;
    atl_handler_fn *fn; /* NULL: not implemented */
    void *user;
};

struct atl_bus_cursor { /* iterates over requests, which may be freed during the iteration */
    struct atl_request *next;
    struct atl_bus_cursor *outer;
};

/*
 * The server's state for one caller. A local caller has its own ROUTER; remote callers share the listener's.
 */
struct atl_bus_port {
    struct atl_bus_port *next;
    struct atl_bus *bus;
    char *caller;
    char *node;   /* the caller's node; NULL: this node, over ipc */
    char *label;  /* "compute-agent", "compute-agent@pve2" */
    void *socket; /* NULL: cannot send (the listener is closed, or in the fuzzer) */
    struct atl_watch *watch;
    struct bus_monitor *monitor;
    struct atl_request *requests;
    struct atl_bus_cursor *cursors;
    size_t served;
    size_t abandoned;
    size_t bytes;
    struct atl_bus_reply_cache done;
    unsigned int probes;           /* remaining rounds of probing after a connection broke */
    uint64_t invalid_count;        /* invalid messages received */
    uint64_t total;                /* requests so far */
    uint8_t key[ATL_BUS_KEY_SIZE]; /* the key of a remote caller */
    bool admitted;                 /* since the listener was opened */
    struct atl_bus_age ages[ATL_BUS_AGES];
};

enum atl_bus_request_state { ATL_BUS_WAITING, ATL_BUS_SERVED, ATL_BUS_ABANDONED };

struct atl_request {
    struct atl_bus_port *port;
    struct atl_request *next;
    struct atl_request *previous;
    const struct atl_bus_method *method;
    struct atl_arena *arena; /* holds this struct too */
    ProtobufCMessage *input;
    const atl_bus_header *header;
    struct atl_principal principal;
    atl_ns deadline; /* monotonic */
    uint64_t fingerprint;
    size_t size;
    struct atl_bus_identity waiters[ATL_BUS_WAITERS_MAX];
    unsigned int waiter_count;
    void (*on_cancel)(struct atl_request *, void *);
    void *cancel_user; /* also passed to on_hold_end */
    atl_hold_fn *on_hold_end;
    struct atl_timer *hold_timer;
    struct atl_call *children;
    char **warnings;      /* NULL until the first one */
    size_t warning_count; /* includes those that were left out */
    struct atl_coded_texts coded;
    bool *is_freed; /* set to true if the request is freed during its cancellation */
    enum atl_bus_request_state state;
    bool cancelled;
};

enum atl_code atl_bus_create_folders(struct atl_bus *bus, const char *const *callers, struct atl_error *err);
enum atl_code atl_bus_ports_open(struct atl_bus *bus, struct atl_error *err);
struct atl_bus_port *atl_bus_port_new(struct atl_bus *bus, const char *caller, const char *node);
void atl_bus_port_free(struct atl_bus_port *port);
/* Finds the requests of a broken connection. ZeroMQ does not report which connection broke. */
void atl_bus_port_probe(struct atl_bus_port *port);
/* Cancels all requests of the port, because all its connections are closed. */
void atl_bus_port_cut(struct atl_bus_port *port);
/* Handles a received message. Also the fuzzer's entry point. */
void atl_bus_port_message(struct atl_bus_port *port, const struct atl_bus_identity *from, zmq_msg_t *header,
                          zmq_msg_t *payload);
void atl_bus_request_new(struct atl_bus_port *port, const struct atl_bus_identity *from,
                         const atl_bus_header *header, zmq_msg_t *payload, struct atl_arena *arena);
void atl_bus_request_advance(struct atl_request *request);
void atl_bus_request_cancel(struct atl_request *request);
void atl_bus_request_free(struct atl_request *request);
void atl_bus_request_tick(struct atl_request *request);
/* Sends an error with not_executed set, for a request that no handler has seen. */
void atl_bus_refuse(struct atl_bus_port *port, const struct atl_bus_identity *to,
                    const atl_bus_header *request, const struct atl_error *error,
                    const struct atl_errors *fields);
const struct atl_bus_method *atl_bus_method(const struct atl_bus *bus, const char *name);
void atl_bus_add_method(struct atl_bus *bus, const struct atl_bus_method *method);
void atl_bus_server_tick_start(struct atl_bus *bus);

/* --- serving other nodes (listen.c, zap.c) --- */

struct bus_listener;

/* Opens, rebinds or closes the TCP sockets to match the directory. Disconnects removed callers. */
void atl_bus_listener_update(struct atl_bus *bus);
void atl_bus_listener_free(struct bus_listener *listener); /* free the ports first */
void atl_bus_listener_publish(struct bus_listener *listener, const char *topic, zmq_msg_t *frame);

struct atl_bus_bytes {
    const uint8_t *data;
    size_t size;
};
constexpr int ATL_BUS_ZAP_PARTS = 8;
/*
 * Returns the client key of a ZeroMQ Authentication Protocol request, or NULL if it is not a CURVE request.
 */
const uint8_t *atl_bus_zap_key(const struct atl_bus_bytes parts[ATL_BUS_ZAP_PARTS], size_t count);

/* --- other nodes (cluster.c) --- */

struct atl_bus_cluster_state {
    struct atl_directory *directory;
    uint8_t public_key[ATL_BUS_KEY_SIZE];
    uint8_t secret_key[ATL_BUS_KEY_SIZE];
    bool associate;
    struct atl_timer *sweep; /* frees the peers and ports of removed nodes */
};
void atl_bus_cluster_done(struct atl_bus *bus);

/* --- calling (client.c, peer.c, any.c) --- */

enum atl_bus_call_state { ATL_BUS_LOCAL, ATL_BUS_QUEUED, ATL_BUS_SENT };

struct atl_call {
    struct atl_bus_node node; /* must be first */
    struct atl_bus *bus;
    struct atl_bus_peer *peer;
    struct atl_call *next; /* in the peer's queued or sent list */
    struct atl_call *previous;
    const struct atl_rpc *rpc;
    zmq_msg_t payload;
    size_t size;
    uint8_t *assertion;
    size_t assertion_size;
    char *task;
    char action[ATL_ACTION_TAG_SIZE];
    struct atl_revision min_revision;
    atl_ns deadline; /* monotonic */
    struct atl_timer *timer;
    atl_ns grace_end;    /* while queued */
    atl_ns not_before;   /* while queued */
    uint64_t connection; /* the peer's connection number at the time of sending */
    unsigned int retries;
    enum atl_bus_call_state state;
    bool ever_sent;
    bool keeps_packed;
    bool any; /* the call goes to ATL_ANY_NODE */
    unsigned char tried_count;
    struct atl_bus_peer *tried[ATL_BUS_MEMBERS_TRIED]; /* never dereferenced */
    struct atl_error *failed;    /* saved error: a local failure, or the last instance's rejection */
    struct atl_call *local_next; /* in the list of calls that failed before they were queued */
    struct atl_call *local_previous;
    atl_reply_fn *fn;
    void *user;
    struct atl_request *parent;
    struct atl_call *next_child;
    struct atl_call *previous_child;
};

struct atl_bus_calls {
    struct atl_call *first;
    struct atl_call *last;
};

struct atl_bus_peer {
    struct atl_bus_peer *next;
    struct atl_bus *bus;
    char *service;
    char *node; /* NULL: this node, over ipc */
    char label[ATL_BUS_LABEL_MAX];
    void *socket; /* NULL: closed until the next attempt */
    struct atl_watch *watch;
    struct bus_monitor *monitor;
    struct atl_timer *tick;
    struct atl_bus_calls queued;
    struct atl_bus_calls sent;
    size_t calls;
    size_t bytes;
    atl_ns reopen_at;
    atl_ns backoff;
    uint64_t connection; /* number of the current connection */
    bool accepted;       /* the other side accepted the connection; the handshake may still run */
    bool connected;
    atl_ns answered_at; /* time of the last reply */
    atl_ns failed_at;   /* last time a call failed because the peer was unavailable */
    /* TCP only */
    char address[64]; /* address and key with which the socket was opened */
    uint8_t key[ATL_BUS_KEY_SIZE];
    atl_ns tried_at; /* last connection attempt */
    atl_ns alive_at; /* last refused connection, which shows that the node is up */
};

/*
 * Finds or creates a peer; node NULL means this node. Returns NULL if there are too many peers.
 * atl_bus_peer_wake() starts connecting, and atl_bus_peer() does both.
 */
struct atl_bus_peer *atl_bus_peer_find(struct atl_bus *bus, const char *service, const char *node);
void atl_bus_peer_wake(struct atl_bus_peer *peer);
struct atl_bus_peer *atl_bus_peer(struct atl_bus *bus, const char *service, const char *node);
/* Reconnects if the peer's address or key changed in the directory. */
void atl_bus_peer_update(struct atl_bus_peer *peer);
/* Returns the reason if the directory lacks the peer, otherwise NULL. */
const char *atl_bus_peer_unknown(const struct atl_bus_peer *peer);
/* Returns the best instance that the call has not tried yet, or NULL. */
struct atl_bus_peer *atl_bus_any(struct atl_call *call, const char *service);
void atl_bus_peer_free(struct atl_bus_peer *peer);
/* Handles a received reply. Also the fuzzers' entry point. */
void atl_bus_peer_message(struct atl_bus_peer *peer, zmq_msg_t *frame, zmq_msg_t *payload);
void atl_bus_peer_queue(struct atl_bus_peer *peer, struct atl_call *call);
void atl_bus_peer_queue_first(struct atl_bus_peer *peer, struct atl_call *call);
void atl_bus_peer_flush(struct atl_bus_peer *peer);
void atl_bus_peer_remove_call(struct atl_call *call); /* unlinks the call from its peer */
bool atl_bus_call_send(struct atl_call *call);
void atl_bus_call_answered(struct atl_call *call, const atl_bus_header *header, zmq_msg_t *payload,
                           struct atl_arena *arena);
void atl_bus_call_unavailable(struct atl_call *call, const char *why);
/* Queues the call again. Returns false if a retry is not allowed. */
bool atl_bus_call_retry(struct atl_call *call, bool surely_not_executed);
void atl_bus_call_abort(struct atl_call *call); /* runs the callback with CANCELLED */
void atl_bus_call_free(struct atl_call *call);

/* --- events (publish.c, subscribe.c) --- */

struct bus_publisher;
struct bus_subscriber;

enum atl_code atl_bus_publisher_open(struct atl_bus *bus, struct atl_error *err);
void atl_bus_publisher_free(struct bus_publisher *publisher);
void atl_bus_replay(struct atl_request *request, const ProtobufCMessage *input, void *user);
void atl_bus_subscribers_free(struct atl_bus *bus);
void atl_bus_subscribers_update(struct atl_bus *bus); /* the directory changed */
/* Handles a received event or heartbeat. Also the fuzzer's entry point. */
void atl_bus_subscriber_message(struct bus_subscriber *subscriber, zmq_msg_t *topic, zmq_msg_t *frame);

/* --- the methods every service has (builtin.c) --- */

#define atl_bus_rpc_replay atl_rpc_bus_v1_Events_Replay
#define atl_bus_rpc_ping   atl_rpc_bus_v1_Health_Ping
void atl_bus_serve_builtin(struct atl_bus *bus);

/* --- the bus --- */

struct atl_bus_stub {
    ProtobufCService base; /* must be first */
    struct atl_bus *bus;
    const struct atl_service *service;
    struct atl_bus_stub *next;
};

struct atl_bus {
    struct atl_loop *loop;
    void *context;
    char *service;
    char *node;
    char *run_dir;
    char *version;
    struct atl_guard guard;
    struct atl_revision written; /* see atl_bus_note_write() */
    bool starting;
    atl_ns opened_at; /* monotonic */
    uint64_t epoch;   /* epoch of our events: the wall clock in ns at the start */
    uint64_t monitors;
    struct atl_bus_method **methods; /* open addressing by name */
    size_t method_slots;
    size_t method_count;
    struct atl_bus_port *ports;
    struct atl_timer *server_tick;
    struct atl_bus_peer *peers;
    size_t peer_count;
    struct atl_bus_map calls;
    struct atl_call *local;
    size_t remote_count; /* peers on other nodes */
    struct bus_publisher *publisher;
    struct bus_subscriber *subscribers;
    bool is_tick_slow;
    bool has_slow_heartbeat;
    struct atl_bus_cluster_state *cluster; /* NULL: other nodes are not known */
    struct bus_listener *listener;         /* NULL: other nodes cannot call */
    struct atl_bus_stub *stubs;
    struct atl_arena *pool[ATL_BUS_POOL_ARENAS];
    size_t pool_count;
    uint8_t random[4096];
    size_t random_left;
};

struct atl_arena *atl_bus_arena_acquire(struct atl_bus *bus);
void atl_bus_arena_release(struct atl_bus *bus, struct atl_arena *arena);
void atl_bus_new_id(struct atl_bus *bus, uint8_t id[ATL_REQUEST_ID_SIZE]);

#endif
