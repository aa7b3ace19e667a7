/*
 * The bus carries protobuf messages between services over ZeroMQ. Calls are asynchronous and have a deadline.
 *
 * On one machine, a service binds one ROUTER socket for each known caller, at
 *     RUN/bus/SERVICE/CALLER/rpc.sock
 * The launcher creates that folder with owner SERVICE, group CALLER and mode 0750. File permissions therefore
 * identify the caller, without spoofing or races (decision 0003). CALLER is a service name or "cli"
 * (root only). Events are published on RUN/bus/SERVICE/events/pub.sock.
 *
 * In a cluster (atl_bus_join_cluster), a service also listens with CURVE at tcp://ADDRESS:PORT, using its
 * node's record in the directory. The directory maps a remote caller's key to a service and a node. Limits,
 * cached replies and the caller lists of methods apply as on ipc. Nodes share no clock, so the age of a
 * request is measured against the fastest requests of its connection. TCP callers send a heartbeat every 250
 * ms and close the connection after 750 ms of silence. Calls that wait for a new connection fail after
 * another 400 ms of silence. A call to a dead node thus ends with UNAVAILABLE after 0.4 to 1.5 s.
 *
 * A message has two frames after the identity: Header (bus.proto) and payload. Sockets are IMMEDIATE and
 * bounded by high-water marks. When a connection breaks, its calls end with ATL_E_UNAVAILABLE, and `sent`
 * shows whether they may have been executed. Call all functions from the loop's thread.
 */
#ifndef ATL_BUS_BUS_H
#define ATL_BUS_BUS_H

#include "bus/directory.h"
#include "io/loop.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"
#include "pure/base/revision.h"
#include "pure/codec/contract.h"

constexpr int ATL_BUS_MESSAGE_MAX = 16 << 20;
constexpr int ATL_REQUEST_ID_SIZE = 16;
constexpr int ATL_REPLY_WARNINGS_MAX = 32;

struct atl_bus;
struct atl_call;    /* a call in flight, at the caller */
struct atl_request; /* a call being served */

/* The identity of the caller. The strings live as long as the request. */
struct atl_principal {
    const char *service; /* the calling service: "api-gateway", "cli", "compute-agent" */
    const char *node;    /* the caller's node, derived from its key; NULL: this node */
    const char *user;    /* "admin@pve"; NULL: the service itself calls */
    const char *token;   /* token id, or NULL */
    const char *task;    /* UPID of the calling task, or NULL */
    const char *action;  /* tag of the action that the call is a part of, or NULL */
    uint64_t session;    /* the id that a logout ends; 0 without a ticket */
};

/*
 * The guard verifies assertions and permissions against the tree cache. The bus calls it for each request
 * after decoding and validation. A service without a tree cache (in tests) may omit it; the bus then admits
 * only the services that the method lists.
 */
struct atl_guard {
    /*
     * The bus decides some cases without the guard. It admits a service listed in rpc->callers if that
     * service calls on its own behalf, or if the method has no permission (a forwarded assertion is then
     * ignored). It rejects assertions from all callers except api-gateway, cli, task workers and listed
     * services.
     */
    void *self;
    /*
     * Checks the assertion (which may be empty) and rpc->perm against the input, and sets user and token.
     * It may fill in the only pool of the caller.
     * Returns ATL_E_CONFLICT if the cache is older than the assertion. The request then waits, as it does for
     * min_revision, and the bus calls admit again.
     */
    enum atl_code (*admit)(void *self, const struct atl_rpc *rpc, ProtobufCMessage *input,
                           const uint8_t *assertion, size_t assertion_size, struct atl_arena *arena,
                           struct atl_principal *principal, struct atl_error *err);
    /* The cache's revision. Requests with a higher min_revision wait for atl_bus_retry_waiting(). */
    struct atl_revision (*revision)(void *self);
    /*
     * True if the cache cannot advance because there is no quorum. The bus then serves reads from the current
     * cache, and immediately rejects other requests that need a newer one. NULL: never.
     */
    bool (*frozen)(void *self);
    /* A request waits for a newer cache. May be NULL. */
    void (*catch_up)(void *self);
    /* Gives the items of a preview their identities, and the preview its digest. May be NULL. */
    void (*identify)(void *self, ProtobufCMessage *preview, struct atl_arena *arena);
};

struct atl_bus_options {
    struct atl_loop *loop;
    const char *service; /* own name: "config-store", "cli" */
    const char *node;    /* own node name */
    const char *run_dir; /* "/run/atoll" */
    struct atl_guard guard;
    const char *version; /* for Health.Ping; may be NULL */
    bool client_only;    /* binds nothing: task workers and tools */
    /* For tests: create the folders of these callers (NULL-terminated), or NULL. */
    const char *const *make_folders;
};

enum atl_code atl_bus_open(const struct atl_bus_options *options, struct atl_bus **ret_bus,
                           struct atl_error *err);
/*
 * Calls in flight end without their callbacks. Requests being served are cancelled (on_cancel runs) and then
 * freed, so do not answer them afterwards. Sockets close without lingering. Do not call it from a bus
 * callback.
 */
void atl_bus_close(struct atl_bus **bus);
/* While `starting` is set, unregistered methods answer UNAVAILABLE, and callers retry. */
void atl_bus_set_starting(struct atl_bus *bus, bool starting);
void atl_bus_set_guard(struct atl_bus *bus, const struct atl_guard *guard);
/* The loop it was opened on. */
struct atl_loop *atl_bus_loop(const struct atl_bus *bus);

struct atl_directory;

struct atl_bus_cluster {
    struct atl_directory *directory; /* borrowed until the bus is closed */
    const char *key_file; /* STATE/SERVICE/bus.key: the secret key; created with mode 0600 if missing */
    bool associate;       /* the only service on its host: prefers no local peer, does not listen on TCP */
};

/*
 * Returns the public key for a key file. Creates the file if it is missing.
 * Errors: ATL_E_IO, ATL_E_INVALID.
 */
enum atl_code atl_bus_key(const char *key_file, uint8_t ret_public_key[ATL_BUS_KEY_SIZE],
                          struct atl_error *err);

/*
 * Connects the bus to the nodes in the directory. Call it once, after atl_bus_open(). The bus listens at the
 * address in its own node's record, if there is one, and applies directory changes immediately. When a
 * caller's record is deleted, the listener closes all connections, and the other callers reconnect.
 *
 * Errors: ATL_E_IO cannot read or create the key; ATL_E_INVALID the file contains no valid key.
 */
enum atl_code atl_bus_join_cluster(struct atl_bus *bus, const struct atl_bus_cluster *cluster,
                                   struct atl_error *err);
/*
 * For a service that stays connected to all nodes for work in the background: its heartbeats pause for a
 * second for each eight nodes, so they need 3 to 11 s to notice a dead node. Call it before
 * atl_bus_join_cluster().
 */
void atl_bus_use_slow_heartbeat(struct atl_bus *bus);
/* Returns this service's public key (32 bytes). Valid after atl_bus_join_cluster(). */
const uint8_t *atl_bus_public_key(const struct atl_bus *bus);
const char *atl_bus_service(const struct atl_bus *bus);
const char *atl_bus_node(const struct atl_bus *bus);

/* Rechecks the requests that wait for a revision. The guard calls it when its cache has advanced. */
void atl_bus_retry_waiting(struct atl_bus *bus);

/* --- serving --- */

/*
 * The input is unpacked, validated and authorized, and lives in atl_request_arena(). The handler answers
 * exactly once, now or later, with atl_request_reply() or atl_request_fail(). Five seconds after the
 * deadline, the bus answers DEADLINE itself; the handler's late reply is then cached but not sent.
 *
 * A request to a method that is not idempotent is executed once. The bus caches the reply for ten minutes (up
 * to 10,000 replies or 8 MiB per caller) and returns it for the same request id. The cache does not survive a
 * restart, so a service that changes the tree also records the id in its transaction.
 */
typedef void atl_handler_fn(struct atl_request *request, const ProtobufCMessage *input, void *user);

struct atl_handler {
    const char *method; /* "Start" */
    atl_handler_fn *fn;
};

/* Registers one function for all methods of a service. Most services use bus/handlers.h instead. */
void atl_bus_serve_all(struct atl_bus *bus, const struct atl_service *service, atl_handler_fn *fn,
                       void *user);
/* Registers handlers by the names of their methods. The other methods answer UNIMPLEMENTED. */
void atl_bus_serve(struct atl_bus *bus, const struct atl_service *service, const struct atl_handler *handlers,
                   size_t count, void *user);

struct atl_arena *atl_request_arena(struct atl_request *request);
const struct atl_principal *atl_request_principal(const struct atl_request *request);
const struct atl_rpc *atl_request_rpc(const struct atl_request *request);
const uint8_t *atl_request_id(const struct atl_request *request); /* ATL_REQUEST_ID_SIZE bytes */
atl_ns atl_request_remaining(const struct atl_request *request);
/* Returns the caller's unmodified assertion, for calls made on behalf of the user. */
const uint8_t *atl_request_assertion(const struct atl_request *request, size_t *ret_size);
/*
 * Calls fn when the caller cancels, the deadline passes or the connection breaks. The handler must still
 * answer the request.
 */
void atl_request_on_cancel(struct atl_request *request, void (*fn)(struct atl_request *, void *), void *user);

/*
 * Holds a request that waits for an event (a long poll). Calls fn once: after timeout_ns, or earlier with
 * `cancelled` set, in the cases of atl_request_on_cancel(). fn must then answer the request. If the request
 * is already cancelled, fn runs before this function returns.
 *
 * Answering the request ends the hold, so there is nothing to free. A hold replaces an earlier hold or cancel
 * callback; fn NULL only removes them.
 */
typedef void atl_hold_fn(struct atl_request *request, bool cancelled, void *user);
void atl_request_hold(struct atl_request *request, atl_ns timeout_ns, atl_hold_fn *fn, void *user);

/* Adds a warning for the user to the answer, whether that is a success or a failure. The text is cut and
 * cleaned like that of atl_fail(). A repeated text is kept once. If there are more than
 * ATL_REPLY_WARNINGS_MAX, the last entry says how many were left out. */
ATL_PRINTF(2, 3) void atl_request_warn(struct atl_request *request, const char *format, ...);
/* Sends the coding of a text in the answer along, so that a client can translate the text. */
void atl_request_explain(struct atl_request *request, const char *text, const char *coding);

/* Both functions free the request. The first returns ATL_OK, so that a handler can end with it. */
enum atl_code atl_request_reply(struct atl_request *request, const ProtobufCMessage *output);
void atl_request_fail(struct atl_request *request, const struct atl_error *error,
                      const struct atl_errors *fields);

/* --- calling --- */

struct atl_reply {
    enum atl_code code;
    bool sent;                       /* false: certainly not executed, safe to retry */
    struct atl_error error;          /* when code != OK */
    const struct atl_errors *errors; /* per parameter, or NULL; for the callback only */
    const ProtobufCMessage *output;  /* when OK; lives in arena, for the callback only */
    struct atl_revision revision;
    struct atl_arena *arena;
    const uint8_t *packed; /* the raw payload */
    size_t packed_size;
    char *const *warnings; /* from atl_request_warn(); for the callback only */
    size_t warning_count;
    struct atl_coded_texts coded; /* from atl_request_explain(); for the callback only */
};

typedef void atl_reply_fn(const struct atl_reply *reply, void *user);

/*
 * Calls any healthy instance of a service that gives the same answer on every node. The bus prefers this
 * node, then the instance that replied last, then the next in the directory. After a timeout, the next call
 * prefers another instance. A request that may have been executed is sent to another instance only if the
 * method is idempotent.
 */
#define ATL_ANY_NODE "*"

struct atl_call_options {
    atl_ns deadline;          /* relative; 0: the method's default; limited by the deadline of `parent` */
    const uint8_t *assertion; /* the user's assertion; NULL: the service calls on its own behalf */
    size_t assertion_size;
    struct atl_request *parent; /* inherit its assertion, deadline, action and cancellation; or NULL */
    struct atl_revision min_revision;
    const uint8_t *request_id; /* for a retry; NULL: a new one */
    const char *service;       /* NULL: rpc->service->server */
    const char *node;          /* a node name or ATL_ANY_NODE; NULL: this node */
    const char *task;          /* UPID when a task calls, or NULL */
    const char *action;        /* a tag (pure/base/action.h); NULL: that of the parent, or of this worker */
    /* Only for atl_bus_call_wait(): receives each warning of the reply. May be NULL. */
    void (*on_warning)(const char *text, void *user);
    void *warning_user;
};

/*
 * Starts a call and never returns NULL. Unless the call is cancelled, the loop later calls fn exactly once.
 *
 * If the service is not running, the call waits up to two seconds (or until its deadline) to cover a restart.
 * For another node, it waits only while that node responds. A node that is not in the directory is
 * UNAVAILABLE immediately. The bus resends a request that is idempotent or was certainly not executed, at
 * most three times and within the deadline. UNAVAILABLE from a handler is not retried, except that
 * ATL_ANY_NODE tries the next instance.
 */
struct atl_call *atl_bus_call(struct atl_bus *bus, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                              const struct atl_call_options *options, atl_reply_fn *fn, void *user);
/* Like atl_bus_call(), with an already packed payload. */
struct atl_call *atl_bus_call_packed(struct atl_bus *bus, const struct atl_rpc *rpc, const void *packed,
                                     size_t size, const struct atl_call_options *options, atl_reply_fn *fn,
                                     void *user);
void atl_call_cancel(struct atl_call *call); /* the callback is not called */

/*
 * Blocking call for task workers and tools: runs the bus's loop until the reply arrives. The output lives in
 * `arena`.
 */
enum atl_code atl_bus_call_wait(struct atl_bus *bus, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                                const struct atl_call_options *options, struct atl_arena *arena,
                                const ProtobufCMessage **ret_output, struct atl_error *err);

/* A ProtobufCService whose generated stubs call over this bus with each method's own deadline; freed with the
 * bus. */
ProtobufCService *atl_bus_stub(struct atl_bus *bus, const struct atl_service *service);

/* --- events --- */

/* Publishes an event and keeps it in a bounded ring for replay. Never blocks. `change` may be NULL. */
void atl_bus_publish(struct atl_bus *bus, const char *topic, const ProtobufCMessage *change);

struct atl_bus_event {
    const char *topic; /* NULL: events were lost and cannot be replayed, read the state again */
    const uint8_t *change;
    size_t change_size;
    uint64_t epoch;
    uint64_t sequence;
};
typedef void atl_event_fn(const struct atl_bus_event *event, void *user);

/*
 * Subscribes to the topics that start with prefix. Missed events are replayed before newer ones are
 * delivered. The first event has topic NULL: read the current state then, because no later event is missed.
 */
void atl_bus_subscribe(struct atl_bus *bus, const char *service, const char *prefix, atl_event_fn *fn,
                       void *user);

/* A publisher. */
struct atl_source {
    const char *service;
    const char *node; /* NULL: this node */
};
/* Like atl_bus_subscribe(), for any node. Waits for a node that is not in the directory yet. */
void atl_bus_subscribe_at(struct atl_bus *bus, const struct atl_source *source, const char *prefix,
                          atl_event_fn *fn, void *user);

#endif
