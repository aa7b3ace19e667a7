/* Private declarations of the gRPC client. */
#ifndef ATL_GRPC_INTERNAL_H
#define ATL_GRPC_INTERNAL_H

#include <nghttp2/nghttp2.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include "grpc/frame.h"
#include "grpc/grpc.h"

constexpr int ATL_GRPC_TRIES_MAX = 5; /* connections on which an unsent request is tried */
constexpr int ATL_GRPC_HEADER_BYTES_MAX = 64 << 10;
constexpr int ATL_GRPC_WINDOW = 16 << 20;
constexpr atl_ns ATL_GRPC_DRAIN = 5 * ATL_SECOND;

enum atl_grpc_conn_state {
    ATL_GRPC_CONNECTING, /* TCP */
    ATL_GRPC_HANDSHAKE,  /* TLS */
    ATL_GRPC_SETTLING,   /* waiting for the server's preface */
    ATL_GRPC_READY,
    ATL_GRPC_DRAINING, /* takes no new calls, ends with its last one */
    ATL_GRPC_STATES,
};

struct atl_grpc_endpoint {
    char *text; /* as given */
    char *host;
    struct sockaddr_storage address;
    socklen_t address_size;
};

struct atl_grpc_conn {
    struct atl_grpc_conn *next; /* in the channel's list */
    struct atl_grpc *channel;
    char *endpoint; /* its text */
    char *host;
    enum atl_grpc_conn_state state;
    int fd;
    SSL *ssl;
    nghttp2_session *session;
    struct atl_watch *watch;
    struct atl_timer *timer; /* connect timeout, later drain timeout */
    struct atl_timer *keepalive;
    struct atl_timer *probe; /* deadline for the answer to a probing PING */
    struct atl_timer *flush; /* sends the submitted data in the next round */
    struct atl_buf out;
    size_t out_sent;
    struct atl_grpc_call *calls;
    atl_ns received_at;
    atl_ns pinged_at;   /* 0: no PING is pending */
    atl_ns ping_waited; /* since then, counted in ticks of the keepalive timer */
    atl_ns probed_at;
    bool proven; /* the other side has answered a call */
    bool read_wants_write;
    bool is_reported; /* state() was called for this connection */
    bool lost;        /* the session must no longer be used */
    char why[ATL_TEXT_MAX];
};

struct atl_grpc_call {
    struct atl_grpc_call *next; /* in the connection's list or the waiting list */
    struct atl_grpc_call *previous;
    struct atl_grpc_call **list; /* the list it is in */
    struct atl_grpc *channel;
    struct atl_grpc_conn *conn; /* NULL: waiting for a connection */
    struct atl_grpc_call_options options;
    struct atl_grpc_metadata metadata[ATL_GRPC_METADATA_MAX];
    struct atl_buf out; /* frames */
    size_t out_sent;
    struct atl_grpc_reader reader;
    struct atl_timer *timer;
    atl_ns deadline; /* 0: none */
    int32_t stream_id;
    unsigned int tries;
    bool finished; /* no more requests will come */
    bool trimmed;  /* sent requests were discarded, so the call cannot restart */
    bool sent;
    bool dead;       /* will be freed after all callbacks have returned */
    int http_status; /* -1: none yet */
    bool has_status;
    enum atl_code status;
    char text[ATL_TEXT_MAX];
    enum atl_code fault; /* why we reset the stream ourselves; ATL_OK: we did not */
};

struct atl_grpc {
    struct atl_loop *loop;
    struct atl_grpc_endpoint endpoints[ATL_GRPC_ENDPOINTS_MAX];
    size_t endpoint_count;
    size_t endpoint; /* in use, or tried now */
    char *preferred; /* NULL: none */
    atl_ns preferred_wait;
    atl_ns preferred_since; /* connected to the preferred endpoint since then; 0: not connected */
    struct atl_timer *preferred_timer;
    struct atl_grpc_options options;
    struct atl_grpc_tls tls;
    bool use_tls;
    struct atl_grpc_conn *conns;
    struct atl_grpc_conn *current; /* NULL: no connection is ready or connecting */
    struct atl_grpc_call *waiting;
    struct atl_grpc_call *dead;
    size_t call_count;
    struct atl_grpc_backoff backoff;
    size_t failures; /* consecutive failed endpoints */
    struct atl_timer *retry;
    struct atl_timer *deferred_timer; /* moves work that runs callbacks to the loop */
    bool rotate;
    bool to_preferred;      /* connect to the preferred endpoint next */
    bool down;              /* all endpoints have failed in a row: calls fail at once */
    char why[ATL_TEXT_MAX]; /* reason for the last disconnect */
    unsigned int busy;      /* nesting depth; freeing is deferred while it is not 0 */
    bool dying;
};

/* channel.c */
void atl_grpc_enter(struct atl_grpc *channel);
void atl_grpc_leave(struct atl_grpc *channel);
void atl_grpc_channel_ready(struct atl_grpc *channel, struct atl_grpc_conn *conn);
void atl_grpc_channel_leave(struct atl_grpc *channel, struct atl_grpc_conn *conn); /* it takes no new calls */
/* Starts a new call, queues it, or schedules its failure. */
void atl_grpc_channel_admit(struct atl_grpc *channel, struct atl_grpc_call *call);

/* conn.c */
struct atl_grpc_conn *atl_grpc_conn_new(struct atl_grpc *channel, const struct atl_grpc_endpoint *endpoint);
void atl_grpc_conn_free(struct atl_grpc_conn *conn); /* it must have no calls */
void atl_grpc_conn_lose(struct atl_grpc_conn *conn, const char *why);
void atl_grpc_conn_drain(struct atl_grpc_conn *conn);
void atl_grpc_conn_flush_soon(struct atl_grpc_conn *conn);
/* Checks that the server is alive, after a call that began at `since` timed out. */
void atl_grpc_conn_probe(struct atl_grpc_conn *conn, atl_ns since);

/* tls.c. Errors: ATL_E_IO cannot read a file; ATL_E_INVALID. */
enum atl_code atl_grpc_tls_new(const struct atl_grpc_tls *tls, const char *host, int fd, SSL **ret_ssl,
                               struct atl_error *err);
/* The first error of OpenSSL's queue as a sentence; empties the queue. */
void atl_grpc_tls_why(const SSL *ssl, char *text, size_t size);

/* session.c */
void atl_grpc_session_new(struct atl_grpc_conn *conn);

/* call.c */
void atl_grpc_call_move(struct atl_grpc_call *call, struct atl_grpc_call **list);
void atl_grpc_call_start(struct atl_grpc_call *call, struct atl_grpc_conn *conn);
/* Ends it with a callback; frees it. */
void atl_grpc_call_end(struct atl_grpc_call *call, const struct atl_grpc_end *end);
ATL_PRINTF(3, 4)
void atl_grpc_call_fail(struct atl_grpc_call *call, enum atl_code code, const char *format, ...);
void atl_grpc_call_free(struct atl_grpc_call *call);
/* The call's stream or connection has closed. Ends the call, or queues it for the next connection. */
void atl_grpc_call_closed(struct atl_grpc_call *call, uint32_t error_code);
ssize_t atl_grpc_call_read_out(struct atl_grpc_call *call, uint8_t *to, size_t capacity, uint32_t *flags);

#endif
