/*
 * A gRPC client for our loop: one thread, one descriptor per connection, HTTP/2 with nghttp2, TLS 1.2 or
 * newer with OpenSSL. It treats messages as opaque bytes.
 *
 * A channel keeps one connection to one of its endpoints. When the connection is lost, the channel
 * immediately tries the next endpoint, and new calls wait for it. After all endpoints have failed in a row,
 * it backs off and calls fail immediately. An unsent request moves to the next connection. A request that may
 * have reached the server ends with `sent` set. If a call times out and no data has arrived since it began,
 * the channel sends a PING and closes the connection unless the server answers quickly.
 *
 * Call all functions from the loop's thread; none blocks. Callbacks run from the loop, never from inside
 * these functions, and may call any of them, including atl_grpc_free(). The process must ignore SIGPIPE, as
 * atl_loop_handle_signals() does.
 */
#ifndef ATL_GRPC_GRPC_H
#define ATL_GRPC_GRPC_H

#include "io/loop.h"
#include "pure/base/error.h"

struct atl_grpc;      /* a channel */
struct atl_grpc_call; /* one call: unary, or a stream in both directions */

constexpr int ATL_GRPC_ENDPOINTS_MAX = 16;
constexpr int ATL_GRPC_METADATA_MAX = 8;

/* The files are read for each connection, so that renewed certificates take effect. */
struct atl_grpc_tls {
    const char *ca_file;   /* PEM: trusted issuers of the server's certificate */
    const char *cert_file; /* PEM: the client certificate; NULL: none */
    const char *key_file;
    const char *name; /* expected name in the server's certificate; NULL: the endpoint's address */
};

typedef void atl_grpc_state_fn(bool connected, const char *endpoint, void *user);

struct atl_grpc_options {
    struct atl_loop *loop;
    const char *const *endpoints; /* "10.0.0.1:2379", "[fd00::1]:2379": addresses, no names; copied */
    size_t endpoint_count;        /* 1..ATL_GRPC_ENDPOINTS_MAX */
    /*
     * One of `endpoints`; copied. The channel uses it while it works and returns to it after a failure. If it
     * is NULL or not listed, the channel starts with a random endpoint.
     */
    const char *preferred;
    /* Delay before returning; doubles after each failure, up to 12 times this; 0: 5 s. */
    atl_ns preferred_again;
    const struct atl_grpc_tls *tls; /* copied; NULL: none */
    size_t message_max;             /* size limit of a received message; 0: 32 MiB */
    size_t calls_max;               /* calls at a time; 0: 1024 */
    atl_ns connect_timeout;         /* with the handshakes; up to 4 times that if all servers fail; 0: 3 s */
    atl_ns keepalive;               /* idle time before a PING; 0: 10 s. etcd accepts at most one in 5 s. */
    atl_ns keepalive_timeout;       /* time to wait for the answer to a PING; 0: 3 s */
    atl_ns backoff_first;           /* 0: 100 ms */
    atl_ns backoff_max;             /* 0: 5 s */
    uint64_t seed;                  /* seed for the jitter */
    atl_grpc_state_fn *state;       /* called after each connect and disconnect; may be NULL */
    void *user;
};

/* Creates a channel and starts connecting. Errors: ATL_E_INVALID an endpoint is not ADDRESS:PORT. */
enum atl_code atl_grpc_new(const struct atl_grpc_options *options, struct atl_grpc **ret_channel,
                           struct atl_error *err);
/* Calls that are open end without a callback. NULL is fine. */
void atl_grpc_free(struct atl_grpc **channel);

bool atl_grpc_connected(const struct atl_grpc *channel);
/* The endpoint that is in use or tried. */
const char *atl_grpc_endpoint(const struct atl_grpc *channel);
/* Switches to the next endpoint. Open calls continue on the old connection for up to five seconds. */
void atl_grpc_rotate(struct atl_grpc *channel);
/* Replaces the endpoints. Keeps the connection if its endpoint is still listed. Errors: ATL_E_INVALID. */
enum atl_code atl_grpc_set_endpoints(struct atl_grpc *channel, const char *const *endpoints, size_t count,
                                     struct atl_error *err);

struct atl_grpc_metadata {
    const char *name; /* lower case */
    const char *value;
};

/* How a call ended. */
struct atl_grpc_end {
    enum atl_code code;
    char text[ATL_TEXT_MAX]; /* the reason; empty with ATL_OK */
    bool sent;               /* false: the server has certainly not seen the request, safe to retry */
    bool remote; /* code and text are from the server; false: a local error (deadline, connection) */
};

/* bytes: borrowed for the call. */
typedef void atl_grpc_message_fn(const uint8_t *bytes, size_t size, void *user);
/* Called once. The call is freed afterwards. */
typedef void atl_grpc_end_fn(const struct atl_grpc_end *end, void *user);

struct atl_grpc_call_options {
    const char *method;                       /* "/package.Service/Method"; borrowed until the call ends */
    const struct atl_grpc_metadata *metadata; /* names and values: borrowed until the call ends */
    size_t metadata_count;
    const void *request; /* copied; NULL: none */
    size_t request_size;
    bool stream;    /* our side stays open after the request, as etcd's watch needs it */
    atl_ns timeout; /* for the whole call; 0: none */
    atl_grpc_message_fn *message;
    atl_grpc_end_fn *end;
    void *user;
};

/* Never returns NULL. Errors are reported through `end`, from the loop. */
struct atl_grpc_call *atl_grpc_call_new(struct atl_grpc *channel,
                                        const struct atl_grpc_call_options *options);
/* Ends the call without a callback and notifies the server. */
void atl_grpc_cancel(struct atl_grpc_call *call);

#endif
