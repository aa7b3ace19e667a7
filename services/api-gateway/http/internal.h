/* Private definitions of the HTTP server: connections and the protocol interface. */
#ifndef GATEWAY_HTTP_INTERNAL_H
#define GATEWAY_HTTP_INTERNAL_H

#include <openssl/ssl.h>
#include <sys/queue.h>

#include "http/http.h"

enum {
    GATEWAY_RECORD = 16384,              /* bytes of one TLS record */
    GATEWAY_OUT_TARGET = GATEWAY_RECORD, /* a protocol buffers this much before each write */
    GATEWAY_IN_MAX = 16384,              /* HTTP/1: limit of unprocessed input */
    GATEWAY_LISTENERS_MAX = 4,
    GATEWAY_SPARE_REQUESTS = 256,
    GATEWAY_ADDRESS_BUCKETS = 16381, /* a prime, so that all bits of a key count */
    GATEWAY_GZIP_FROM = 2048,        /* smaller answers are not compressed */
};

enum gateway_request_state {
    GATEWAY_READING_HEAD,
    GATEWAY_READING_BODY, /* collected or streamed */
    GATEWAY_WORKING,      /* with the handler */
    GATEWAY_STREAMING,    /* still with the handler, which writes the answer in pieces */
    GATEWAY_REPLYING,
};

enum gateway_conn_state {
    GATEWAY_CONN_HANDSHAKE,
    GATEWAY_CONN_OPEN,
    GATEWAY_CONN_CLOSING, /* accepts no more requests; closes after writing its output */
    GATEWAY_CONN_LINGER,  /* answered early: discards further input for a while */
    GATEWAY_CONN_DEAD,    /* freed at the end of the round */
};

/* HTTP/1 and HTTP/2 as a connection sees them. */
struct gateway_protocol {
    void (*start)(struct gateway_conn *conn);
    void (*input)(struct gateway_conn *conn, const char *bytes, size_t size);
    /* Processes buffered input. Called when a request ends or resumes. */
    void (*proceed)(struct gateway_conn *conn);
    bool (*wants_input)(const struct gateway_conn *conn);
    /* Adds to conn->out until it is GATEWAY_OUT_TARGET long or there is nothing more. */
    void (*output)(struct gateway_conn *conn);
    /* The request's answer is at request->unsent; head is composed from `answer` now. */
    void (*reply)(struct gateway_request *request, const struct gateway_answer *answer);
    void (*wake)(struct gateway_request *request); /* a streamed answer has more bytes, or has ended */
    void (*drop)(struct gateway_request *request);
    /* Returns the deadline for the client's next action; 0: none. May also drop individual requests. */
    atl_ns (*deadline)(struct gateway_conn *conn, atl_ns now);
    void (*stop)(struct gateway_conn *conn); /* frees the session, after its requests */
};

struct gateway_conn {
    struct gateway_http *http;
    struct gateway_conn *next;
    struct gateway_conn *previous;
    struct gateway_conn *next_marked;
    struct gateway_request *requests;
    const struct gateway_protocol *protocol; /* NULL until the handshake is done */
    void *session;
    SSL *ssl;
    struct atl_watch *watch;
    struct atl_buf out;
    size_t out_at;
    atl_ns since; /* when it entered its state */
    atl_ns idle_since;
    atl_ns wrote_at;
    atl_ns read_at;
    struct atl_ip address;
    uint64_t address_hash;
    struct gateway_usage usage;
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

struct gateway_listener {
    struct gateway_http *http;
    struct atl_watch *watch;
    int fd;
};

struct gateway_http {
    struct gateway_http_options options;
    struct atl_loop *loop;
    SSL_CTX *tls;
    struct gateway_listener listeners[GATEWAY_LISTENERS_MAX];
    size_t listener_count;
    struct gateway_conn *conns;
    struct gateway_conn *dead;
    struct gateway_conn *marked;
    struct atl_timer *flush; /* once, at the end of the round */
    struct atl_timer *sweep;
    struct gateway_request *spare;
    size_t spare_count;
    size_t conn_count;
    size_t conn_peak;   /* since the last trim_memory() */
    size_t freed_bytes; /* request memory freed since then */
    atl_ns trimmed_at;
    uint64_t seed; /* for gateway_address_key() */
    struct gateway_usage usage;
    struct gateway_usage clients[GATEWAY_ADDRESS_BUCKETS];
    TAILQ_HEAD(gateway_gzips, gateway_gzip) gzips; /* large answers that wait to be compressed */
    struct atl_timer *gzip_timer;
    size_t gzip_bytes;
    bool full; /* not accepting */
    bool freeing;
    uint16_t per_address[GATEWAY_ADDRESS_BUCKETS];
    int64_t date_at;
    char date[40];
    char scratch[GATEWAY_RECORD];
};

extern const struct gateway_protocol gateway_h1_protocol;
extern const struct gateway_protocol gateway_h2_protocol;

/* gzip.c */
bool gateway_gzip_accepted(const struct gateway_request *request, const struct gateway_answer *answer,
                           size_t size);
/* Compresses the answer and calls gateway_request_send(), at once or later. */
void gateway_gzip_start(struct gateway_request *request, const struct gateway_answer *answer);
void gateway_gzip_cancel(struct gateway_request *request);

/* conn.c */
struct gateway_conn *gateway_conn_new(struct gateway_http *http, int fd, const struct atl_ip *address);
struct gateway_accounts gateway_conn_accounts(struct gateway_conn *conn);
void gateway_conn_mark(struct gateway_conn *conn); /* serves it at the end of the round */
void gateway_conn_read_again(struct gateway_conn *conn);
void gateway_conn_serve(struct gateway_conn *conn);  /* reads and writes pending data */
void gateway_conn_finish(struct gateway_conn *conn); /* closes once all is written */
void gateway_conn_kill(struct gateway_conn *conn);
void gateway_conn_free(struct gateway_conn *conn);
void gateway_conn_check(struct gateway_conn *conn, atl_ns now); /* deadlines */

/* request.c */
struct gateway_request *gateway_request_new(struct gateway_conn *conn);
void gateway_request_free(struct gateway_request *request);
void gateway_request_gone(struct gateway_request *request); /* notifies the handler, if any, and frees it */
/* Passes a request with a complete head to the handler. May end the request. */
void gateway_request_begin(struct gateway_request *request);
/* Delivers body bytes and returns how many were consumed (all, for a collected body). May end the request. */
size_t gateway_request_bytes(struct gateway_request *request, const char *bytes, size_t size);
void gateway_request_body_end(struct gateway_request *request);
void gateway_request_refuse(struct gateway_request *request, const struct gateway_fault *fault);
/* Counts the buffers of the body. Refuses the request if they exceed the client's share. */
void gateway_request_count_body(struct gateway_request *request);
/* Gives the finished answer to the protocol. body: request->output or a document's. */
void gateway_request_send(struct gateway_request *request, const struct gateway_answer *answer,
                          const struct atl_buf *body);

/* stream.c */
void gateway_streams_report(struct gateway_conn *conn); /* calls `drained` where it is due */
void gateway_streams_stop(struct gateway_conn *conn);   /* ends all streamed answers */

/* server.c */
/* True when this round of the loop has used its time: each connection then gets only a short turn. */
bool gateway_http_is_late(const struct gateway_http *http);
const char *gateway_http_date(struct gateway_http *http);

#endif
