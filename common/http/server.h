/*
 * The HTTP server: TLS, HTTP/2 and HTTP/1.1 behind one request object. The gateway, the backup store
 * and the responder for ACME use it.
 *
 * It runs on the loop's thread. Each client has time limits (handshake, head, body, reading answers, idling)
 * and memory limits (head 8 KiB, collected body 512 KiB, a window for streamed bodies). A slow client costs
 * only a descriptor and a few KiB. The pools of http/core/shares.h limit all clients together.
 */
#ifndef ATL_HTTP_SERVER_H
#define ATL_HTTP_SERVER_H

#include <stdio.h>

#include "http/core/address.h"
#include "http/core/head.h"
#include "http/core/shares.h"
#include "io/loop.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"

constexpr int ATL_HTTP_BODY_MAX = 512 << 10;

struct atl_http_server;
struct atl_http_request;
struct atl_http_conn;

/* A body that never changes. All its answers are sent from this one copy. */
struct atl_http_document {
    struct atl_buf plain;
    struct atl_buf packed; /* created when the first client accepts gzip */
};

struct atl_http_answer {
    int status;
    const char *reason;                  /* HTTP/1.1's reason phrase; NULL: the standard one */
    const char *type;                    /* Content-Type; NULL: no body */
    struct atl_buf *body;                /* taken; NULL: empty */
    struct atl_http_document *document;  /* instead of body; borrowed until the request is freed */
    const struct atl_http_header *extra; /* further headers, borrowed */
    size_t extra_count;
    const char *cache_control; /* NULL: clients must not cache the answer */
    bool is_encoded;           /* the handler has chosen the encoding, so the server does not compress */
    bool close;                /* HTTP/1.1: no further request on this connection */
};

/* Callbacks that consume a streamed body. */
struct atl_http_body_reader {
    /*
     * Returns the number of bytes consumed. Fewer than `size` pauses the body until
     * atl_http_request_resume().
     */
    size_t (*data)(struct atl_http_request *request, const char *bytes, size_t size);
    /* Called when the whole body is consumed. */
    void (*end)(struct atl_http_request *request);
};

/* Callbacks of a streamed answer. */
struct atl_http_answer_writer {
    /* Called when all that was written has left the queue. Never called from a atl_http_request_ function. */
    void (*drained)(struct atl_http_request *request);
    /* Only for a WebSocket: consumes what the client sends after the head. Its `end` is not used. */
    const struct atl_http_body_reader *input;
    bool drops_on_stop; /* an answer that a stopping server cuts short must not look complete */
};

/* One request, from its head to its answer. A handler owns it until it replies or on_gone was called. */
struct atl_http_request {
    struct atl_http_head head;
    struct atl_arena arena; /* the head's texts; the handler may use it too */
    struct atl_buf body;    /* complete when on_ready is called, not when streamed */
    const char *peer;       /* the client's address as text, possibly from a trusted proxy */
    uint64_t client;        /* atl_http_address_key() of that address */
    void *user;             /* for the handler's use */
    /* Called if the client disconnects. The handler frees its state for the request and must not answer. */
    void (*on_gone)(struct atl_http_request *request);
    /* Called at the very end, after the answer or after on_gone. May be NULL. */
    void (*on_freed)(struct atl_http_request *request);

    /* The remaining fields are private to the server. */
    struct atl_http_server *http;
    struct atl_http_conn *conn;
    struct atl_http_request *next; /* in the connection's list or the spare list */
    struct atl_http_request *previous;
    const struct atl_http_body_reader *reader;
    const struct atl_http_answer_writer *writer; /* NULL: the answer is not streamed */
    const char *upgrade;                         /* the protocol that an answer with status 101 names */
    struct atl_buf pending;                      /* HTTP/2: streamed bytes that were not taken yet */
    struct atl_buf output;                       /* body of the answer */
    const char *unsent;                          /* the rest of output, or of a document */
    size_t unsent_size;
    size_t answer_size; /* Content-Length; an answer to HEAD has it too */
    struct atl_http_accounts accounts;
    struct atl_http_usage usage;
    struct atl_http_gzip *gzip; /* a large answer that is being compressed */
    atl_ns progress_at;         /* when the client last made progress */
    atl_ns answered_at;         /* HTTP/2: time of an answer sent before the body ended; 0: none */
    int32_t stream_id;          /* HTTP/2 */
    size_t head_bytes;          /* HTTP/2: so far */
    uint8_t state;              /* enum atl_http_request_state */
    bool paused;                /* the reader did not consume all bytes */
    bool body_ended;            /* the last byte has arrived */
    bool replied;
    bool answer_chunked; /* HTTP/1.1: the streamed answer uses chunked encoding */
    bool drain_due;      /* the writer waits for `drained` */
};

struct atl_http_server_handler {
    void *self;
    /*
     * Called when the head is complete. The handler may answer at once or request the body as a stream.
     * Otherwise the server collects the body and calls on_ready; above ATL_HTTP_BODY_MAX it answers 501.
     */
    void (*on_head)(void *self, struct atl_http_request *request);
    void (*on_ready)(void *self, struct atl_http_request *request);
    /* Called after each TLS handshake, with the address of the other end. May be NULL. */
    void (*on_connected)(void *self, const char *client);
};

struct atl_http_server_options {
    struct atl_loop *loop;
    const char *name; /* for the header Server; NULL: none */
    bool is_plain;    /* no TLS, and so no HTTP/2 */
    /* For few connections with much data: large buffers, and HTTP/2 only after atl_http_request_upgrade(). */
    bool is_bulk;
    bool needs_no_host; /* accepts HTTP/1.1 without the header Host */
    struct atl_http_proxies proxies;
    size_t connections_max;         /* 0: 8192, or what the limit of descriptors allows */
    size_t connections_per_address; /* 0: half of connections_max */
    atl_ns idle_h1;                 /* 0: 5 s */
    atl_ns idle_h2;                 /* 0: 60 s */
    atl_ns head_time;               /* 0: 10 s; also for the handshake, and without progress in a body */
    atl_ns write_time;              /* 0: 30 s without the client reading */
    struct atl_http_server_handler handler; /* self is borrowed until atl_http_server_free() */
};

/* A server with TLS needs a certificate before it gets a socket. */
struct atl_http_server *atl_http_server_new(const struct atl_http_server_options *options);

/* New connections get this certificate chain and key. After an error, the former certificate stays in use.
 * Errors: those of atl_tls_load_certificate(). */
enum atl_code atl_http_server_load_certificate(struct atl_http_server *http, const char *cert_file,
                                               const char *key_file, struct atl_error *err);
/* Writes the chain and the key in use as PEM. Returns false if writing fails. */
bool atl_http_server_write_certificate(const struct atl_http_server *http, FILE *file);

/*
 * Listens on "HOST:PORT" ("[::]:8006", "0.0.0.0:8006"); may be called up to four times. ret_port receives the
 * bound port (useful for port 0) and may be NULL. Errors: ATL_E_INVALID malformed address; ATL_E_IO the
 * address is in use or not local.
 */
enum atl_code atl_http_server_listen(struct atl_http_server *http, const char *address, uint16_t *ret_port,
                                     struct atl_error *err);

/* These two take a socket that another process has opened: one that listens, or one that is connected. */
void atl_http_server_take_listener(struct atl_http_server *http, int fd);
void atl_http_server_take_connection(struct atl_http_server *http, int fd);

/* These four serve an owner that runs the loop only while it waits for a client. */
bool atl_http_server_has_clients(const struct atl_http_server *http);
/* True while bytes wait that a client has allowed the server to send. */
bool atl_http_server_has_output(const struct atl_http_server *http);
/* Queues a PING for each client that speaks HTTP/2. */
void atl_http_server_ping(struct atl_http_server *http);
/* Closes all connections at once, and calls on_gone for requests that a handler owns. */
void atl_http_server_disconnect(struct atl_http_server *http);

/* Like atl_http_server_listen(), for another protocol. Returns the non-blocking socket. */
enum atl_code atl_http_socket_listen(const char *address, int *ret_fd, uint16_t *ret_port,
                                     struct atl_error *err);

/*
 * For a clean stop: stops accepting, closes idle connections, and runs the loop until all requests are
 * answered or the grace period ends. Streamed answers end at once, with a call of on_gone.
 */
void atl_http_server_drain(struct atl_http_server *http, atl_ns grace);
/* Disconnects the clients, and frees the server. */
void atl_http_server_free(struct atl_http_server *http);

/* The two ends of a request's connection. Unlike `peer`, the client may be a proxy. */
struct atl_http_endpoints {
    char client[ATL_IP_TEXT_MAX];
    char server[ATL_IP_TEXT_MAX];
};
void atl_http_request_endpoints(const struct atl_http_request *request,
                                struct atl_http_endpoints *ret_endpoints);

/* Streams the body to the reader. Call it from on_head. */
void atl_http_request_stream(struct atl_http_request *request, const struct atl_http_body_reader *reader);
/* Resumes a paused body. May call the reader at once. */
void atl_http_request_resume(struct atl_http_request *request);

/*
 * Sets how much of a pool the request holds. Returns false and changes nothing if that exceeds the client's
 * share. The answer releases the amount.
 */
[[nodiscard]] bool atl_http_request_hold(struct atl_http_request *request, enum atl_http_pool pool,
                                         size_t amount);
void atl_http_request_release(struct atl_http_request *request, enum atl_http_pool pool);
/* True if a large answer would only wait behind others that are unread or not compressed yet. */
bool atl_http_request_is_congested(const struct atl_http_request *request);
/* The open requests of the same client plus those of the same connection. */
size_t atl_http_request_rivals(const struct atl_http_request *request);

/*
 * Sends the answer and returns the request to the server. Compresses a large body if the client accepts gzip.
 */
void atl_http_request_reply(struct atl_http_request *request, const struct atl_http_answer *answer);

/*
 * Starts a streamed answer: sends the head of `answer`, which has no body. Call it from on_ready or later.
 * The handler keeps the request until it calls atl_http_request_end() or atl_http_request_drop(), or until
 * on_gone is called. on_gone is also called when the client reads nothing for write_time although bytes are
 * waiting, and when the server drains. An idle stream has no time limit, so write a heartbeat to detect dead
 * clients. writer is borrowed.
 *
 * Returns false if the answer is already complete, as for HEAD. The request then belongs to the server.
 */
[[nodiscard]] bool atl_http_request_open(struct atl_http_request *request,
                                         const struct atl_http_answer *answer,
                                         const struct atl_http_answer_writer *writer);
/*
 * Copies a piece of a streamed answer to its queue, and calls no callback. The handler bounds the queue with
 * atl_http_request_unsent(). Returns false and writes nothing if the queue is not empty and the client has
 * used its share of memory; `drained` then follows.
 */
bool atl_http_request_write(struct atl_http_request *request, const void *bytes, size_t size);
/* The number of bytes in the queue of a streamed answer. */
size_t atl_http_request_unsent(const struct atl_http_request *request);
/* Ends a streamed answer after its queued bytes, and returns the request to the server. */
void atl_http_request_end(struct atl_http_request *request);

/* The sizes of HTTP/2 on a connection. */
struct atl_http2_settings {
    uint32_t streams_max;
    uint32_t stream_window;
    uint32_t connection_window; /* given back as bytes arrive, so that a stalled stream blocks no other */
    uint32_t frame_bytes;       /* that the client may send; at least 16 KiB */
};

/*
 * Answers a complete HTTP/1.1 request with status 101, and returns it to the server. The connection then
 * speaks HTTP/2 under the name `protocol`, as backup sessions do. Its requests reach the same handler. They
 * may omit :authority, :method and the first slash of the path. The connection is idle only while the client
 * sends nothing at all. Both arguments are borrowed until the connection ends.
 */
void atl_http_request_upgrade(struct atl_http_request *request, const char *protocol,
                              const struct atl_http2_settings *settings);

/* The client is dropped without an answer, or without the rest of a streamed one. */
void atl_http_request_drop(struct atl_http_request *request);

#endif
