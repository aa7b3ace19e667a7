/* Private definitions of the HTTP server: connections and the protocol interface. */
#ifndef ATL_HTTP_SERVER_INTERNAL_H
#define ATL_HTTP_SERVER_INTERNAL_H

#include <openssl/ssl.h>
#include <sys/queue.h>

#include "http/server.h"

constexpr int ATL_HTTP_RECORD = 16384;               /* bytes of one TLS record */
constexpr int ATL_HTTP_OUT_TARGET = ATL_HTTP_RECORD; /* a protocol buffers this much before each write */
constexpr int ATL_HTTP_IN_MAX = 16384;               /* HTTP/1: limit of unprocessed input */
constexpr int ATL_HTTP_BULK_BYTES = 256 << 10;       /* of a frame or a write, for bulk data */
constexpr int ATL_HTTP_LISTENERS_MAX = 4;
constexpr int ATL_HTTP_SPARE_REQUESTS = 256;
constexpr int ATL_HTTP_ADDRESS_BUCKETS = 16381; /* a prime, so that all bits of a key count */
constexpr int ATL_HTTP_GZIP_FROM = 2048;        /* smaller answers are not compressed */

enum atl_http_request_state {
    ATL_HTTP_READING_HEAD,
    ATL_HTTP_READING_BODY, /* collected or streamed */
    ATL_HTTP_WORKING,      /* with the handler */
    ATL_HTTP_STREAMING,    /* still with the handler, which writes the answer in pieces */
    ATL_HTTP_REPLYING,
};

enum atl_http_conn_state {
    ATL_HTTP_CONN_HANDSHAKE,
    ATL_HTTP_CONN_OPEN,
    ATL_HTTP_CONN_CLOSING, /* accepts no more requests; closes after writing its output */
    ATL_HTTP_CONN_LINGER,  /* answered early: discards further input for a while */
    ATL_HTTP_CONN_DEAD,    /* freed at the end of the round */
};

/* HTTP/1 and HTTP/2 as a connection sees them. */
struct atl_http_protocol {
    void (*start)(struct atl_http_conn *conn);
    void (*input)(struct atl_http_conn *conn, const char *bytes, size_t size);
    /* Processes buffered input. Called when a request ends or resumes. */
    void (*proceed)(struct atl_http_conn *conn);
    bool (*wants_input)(const struct atl_http_conn *conn);
    /* Adds to conn->out until it is ATL_HTTP_OUT_TARGET long or there is nothing more. */
    void (*output)(struct atl_http_conn *conn);
    bool (*has_output)(const struct atl_http_conn *conn); /* output() would add bytes */
    /* The request's answer is at request->unsent; head is composed from `answer` now. */
    void (*reply)(struct atl_http_request *request, const struct atl_http_answer *answer);
    void (*wake)(struct atl_http_request *request); /* a streamed answer has more bytes, or has ended */
    void (*drop)(struct atl_http_request *request);
    /* Returns the deadline for the client's next action; 0: none. May also drop individual requests. */
    atl_ns (*deadline)(struct atl_http_conn *conn, atl_ns now);
    void (*stop)(struct atl_http_conn *conn); /* frees the session, after its requests */
};

struct atl_http_conn {
    struct atl_http_server *http;
    struct atl_http_conn *next;
    struct atl_http_conn *previous;
    struct atl_http_conn *next_marked;
    struct atl_http_request *requests;
    const struct atl_http_protocol *protocol; /* NULL until the handshake is done */
    void *session;
    const struct atl_http2_settings *upgraded; /* NULL: no request has switched it to HTTP/2 */
    SSL *ssl;                                  /* NULL: the server is plain */
    struct atl_watch *watch;
    struct atl_buf out;
    size_t out_at;
    atl_ns since; /* when it entered its state */
    atl_ns idle_since;
    atl_ns wrote_at;
    atl_ns read_at;
    struct atl_ip address;
    uint64_t address_hash;
    struct atl_http_usage usage;
    int fd;
    uint8_t state;
    bool marked;
    bool again;    /* input may be buffered although the socket is not readable */
    bool blocked;  /* the socket is not writable */
    bool linger;   /* unread bytes are expected when it closes */
    bool is_late;  /* the last check found it past its deadline */
    bool is_tls;   /* its first byte was not that of a plain HTTP request */
    bool is_proxy; /* the peer is a trusted proxy */
    char peer[ATL_IP_TEXT_MAX];
};

struct atl_http_listener {
    struct atl_http_server *http;
    struct atl_watch *watch;
    int fd;
};

struct atl_http_server {
    struct atl_http_server_options options;
    struct atl_loop *loop;
    SSL_CTX *tls;
    struct atl_http_listener listeners[ATL_HTTP_LISTENERS_MAX];
    size_t listener_count;
    struct atl_http_conn *conns;
    struct atl_http_conn *dead;
    struct atl_http_conn *marked;
    struct atl_timer *flush; /* once, at the end of the round */
    struct atl_timer *sweep;
    struct atl_http_request *spare;
    size_t spare_count;
    size_t conn_count;
    size_t conn_peak;   /* since the last trim_memory() */
    size_t freed_bytes; /* request memory freed since then */
    atl_ns trimmed_at;
    uint64_t seed; /* for atl_http_address_key() */
    struct atl_http_usage usage;
    struct atl_http_usage clients[ATL_HTTP_ADDRESS_BUCKETS];
    TAILQ_HEAD(atl_http_gzips, atl_http_gzip) gzips; /* large answers that wait to be compressed */
    struct atl_timer *gzip_timer;
    size_t gzip_bytes;
    bool full; /* not accepting */
    bool freeing;
    uint16_t per_address[ATL_HTTP_ADDRESS_BUCKETS];
    int64_t date_at;
    char date[40];
    char scratch[ATL_HTTP_RECORD];
};

extern const struct atl_http_protocol atl_http_h1_protocol;
extern const struct atl_http_protocol atl_http_h2_protocol;

/* gzip.c */
bool atl_http_gzip_accepted(const struct atl_http_request *request, const struct atl_http_answer *answer,
                            size_t size);
/* Compresses the answer and calls atl_http_request_send(), at once or later. */
void atl_http_gzip_start(struct atl_http_request *request, const struct atl_http_answer *answer);
void atl_http_gzip_cancel(struct atl_http_request *request);

/* conn.c */
struct atl_http_conn *atl_http_conn_new(struct atl_http_server *http, int fd, const struct atl_ip *address);
struct atl_http_accounts atl_http_conn_accounts(struct atl_http_conn *conn);
void atl_http_conn_mark(struct atl_http_conn *conn); /* serves it at the end of the round */
void atl_http_conn_read_again(struct atl_http_conn *conn);
void atl_http_conn_serve(struct atl_http_conn *conn);            /* reads and writes pending data */
void atl_http_conn_finish(struct atl_http_conn *conn);           /* closes once all is written */
bool atl_http_conn_has_unsent(const struct atl_http_conn *conn); /* in `out`, or in the buffer behind TLS */
void atl_http_conn_kill(struct atl_http_conn *conn);
void atl_http_conn_free(struct atl_http_conn *conn);
void atl_http_conn_check(struct atl_http_conn *conn, atl_ns now); /* deadlines */

/* h2.c */
void atl_http_h2_ping(struct atl_http_conn *conn);

/* request.c */
struct atl_http_request *atl_http_request_new(struct atl_http_conn *conn);
void atl_http_request_free(struct atl_http_request *request);
void atl_http_request_gone(struct atl_http_request *request); /* notifies the handler, if any, and frees it */
/* Passes a request with a complete head to the handler. May end the request. */
void atl_http_request_begin(struct atl_http_request *request);
/* Delivers body bytes and returns how many were consumed (all, for a collected body). May end the request. */
size_t atl_http_request_bytes(struct atl_http_request *request, const char *bytes, size_t size);
void atl_http_request_body_end(struct atl_http_request *request);
void atl_http_request_refuse(struct atl_http_request *request, const struct atl_http_fault *fault);
/* Counts the buffers of the body. Refuses the request if they exceed the client's share. */
void atl_http_request_count_body(struct atl_http_request *request);
/* Gives the finished answer to the protocol. body: request->output or a document's. */
void atl_http_request_send(struct atl_http_request *request, const struct atl_http_answer *answer,
                           const struct atl_buf *body);

/* stream.c */
void atl_http_streams_report(struct atl_http_conn *conn); /* calls `drained` where it is due */
void atl_http_streams_stop(struct atl_http_conn *conn);   /* ends all streamed answers */

/* server.c */
/* True when this round of the loop has used its time: each connection then gets only a short turn. */
bool atl_http_server_is_late(const struct atl_http_server *http);
const char *atl_http_server_date(struct atl_http_server *http);

#endif
