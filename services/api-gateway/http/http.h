/*
 * The HTTP server: TLS, HTTP/2 and HTTP/1.1 behind one request object. It is independent of the API.
 *
 * It runs on the loop's thread. Each client has time limits (handshake, head, body, reading answers, idling)
 * and memory limits (head 8 KiB, collected body 512 KiB, a window for streamed bodies). A slow client costs
 * only a descriptor and a few KiB. The pools of core/shares.h limit all clients together.
 */
#ifndef GATEWAY_HTTP_HTTP_H
#define GATEWAY_HTTP_HTTP_H

#include <stdio.h>

#include "core/address.h"
#include "core/head.h"
#include "core/shares.h"
#include "io/loop.h"
#include "pure/buf.h"
#include "pure/error.h"

enum { GATEWAY_BODY_MAX = 512 << 10 };

struct gateway_http;
struct gateway_request;
struct gateway_conn;

/* A body that never changes. All its answers are sent from this one copy. */
struct gateway_document {
    struct atl_buf plain;
    struct atl_buf packed; /* created when the first client accepts gzip */
};

struct gateway_answer {
    int status;
    const char *reason;                 /* HTTP/1.1's reason phrase; NULL: the standard one */
    const char *type;                   /* Content-Type; NULL: no body */
    struct atl_buf *body;               /* taken; NULL: empty */
    struct gateway_document *document;  /* instead of body; borrowed until gateway_http_free() */
    const struct gateway_header *extra; /* further headers, borrowed */
    size_t extra_count;
    const char *cache_control; /* NULL: clients must not cache the answer */
    bool is_encoded;           /* the handler has chosen the encoding, so the server does not compress */
    bool close;                /* HTTP/1.1: no further request on this connection */
};

/* Callbacks that consume a streamed body. */
struct gateway_body_reader {
    /*
     * Returns the number of bytes consumed. Fewer than `size` pauses the body until gateway_request_resume().
     */
    size_t (*data)(struct gateway_request *request, const char *bytes, size_t size);
    /* Called when the whole body is consumed. */
    void (*end)(struct gateway_request *request);
};

/* Callbacks of a streamed answer. */
struct gateway_answer_writer {
    /* Called when all that was written has left the queue. Never called from a gateway_request_ function. */
    void (*drained)(struct gateway_request *request);
    /* Only for a WebSocket: consumes what the client sends after the head. Its `end` is not used. */
    const struct gateway_body_reader *input;
    bool drops_on_stop; /* an answer that a stopping server cuts short must not look complete */
};

/* One request, from its head to its answer. A handler owns it until it replies or on_gone was called. */
struct gateway_request {
    struct gateway_head head;
    struct atl_arena arena; /* the head's texts; the handler may use it too */
    struct atl_buf body;    /* complete when on_ready is called, not when streamed */
    const char *peer;       /* the client's address as text, possibly from a trusted proxy */
    uint64_t client;        /* gateway_address_key() of that address */
    void *user;             /* for the handler's use */
    /* Called if the client disconnects. The handler frees its state for the request and must not answer. */
    void (*on_gone)(struct gateway_request *request);

    /* The remaining fields are private to the server. */
    struct gateway_http *http;
    struct gateway_conn *conn;
    struct gateway_request *next; /* in the connection's list or the spare list */
    struct gateway_request *previous;
    const struct gateway_body_reader *reader;
    const struct gateway_answer_writer *writer; /* NULL: the answer is not streamed */
    struct atl_buf pending;                     /* HTTP/2: streamed bytes that were not taken yet */
    struct atl_buf output;                      /* body of the answer */
    const char *unsent;                         /* the rest of output, or of a document */
    size_t unsent_size;
    size_t answer_size; /* Content-Length; an answer to HEAD has it too */
    struct gateway_accounts accounts;
    struct gateway_usage usage;
    struct gateway_gzip *gzip; /* a large answer that is being compressed */
    atl_ns progress_at;        /* when the client last made progress */
    atl_ns answered_at;        /* HTTP/2: time of an answer sent before the body ended; 0: none */
    int32_t stream_id;         /* HTTP/2 */
    size_t head_bytes;         /* HTTP/2: so far */
    uint8_t state;             /* enum gateway_request_state */
    bool paused;               /* the reader did not consume all bytes */
    bool body_ended;           /* the last byte has arrived */
    bool replied;
    bool answer_chunked; /* HTTP/1.1: the streamed answer uses chunked encoding */
    bool drain_due;      /* the writer waits for `drained` */
};

struct gateway_http_handler {
    void *self;
    /*
     * Called when the head is complete. The handler may answer at once or request the body as a stream.
     * Otherwise the server collects the body and calls on_ready; above GATEWAY_BODY_MAX it answers 501.
     */
    void (*on_head)(void *self, struct gateway_request *request);
    void (*on_ready)(void *self, struct gateway_request *request);
    /* Called after each TLS handshake, with the address of the other end. May be NULL. */
    void (*on_connected)(void *self, const char *client);
};

struct gateway_http_options {
    struct atl_loop *loop;
    struct gateway_proxies proxies;
    size_t connections_max;              /* 0: 8192, or what the limit of descriptors allows */
    size_t connections_per_address;      /* 0: half of connections_max */
    atl_ns idle_h1;                      /* 0: 5 s */
    atl_ns idle_h2;                      /* 0: 60 s */
    atl_ns head_time;                    /* 0: 10 s; also for the handshake, and without progress in a body */
    atl_ns write_time;                   /* 0: 30 s without the client reading */
    struct gateway_http_handler handler; /* self is borrowed until gateway_http_free() */
};

/* The server needs a certificate before it can listen. */
struct gateway_http *gateway_http_new(const struct gateway_http_options *options);

/* New connections get this certificate chain and key, both PEM. Errors: ATL_E_IO a file cannot be read, or
 * they do not belong together; the former certificate then stays in use. */
ATL_MUST_CHECK enum atl_code gateway_http_load_certificate(struct gateway_http *http, const char *cert_file,
                                                           const char *key_file, struct atl_error *err);
/* Writes the chain and the key in use as PEM. Returns false if writing fails. */
bool gateway_http_write_certificate(const struct gateway_http *http, FILE *file);

/*
 * Listens on "HOST:PORT" ("[::]:8006", "0.0.0.0:8006"); may be called up to four times. ret_port receives the
 * bound port (useful for port 0) and may be NULL. Errors: ATL_E_INVALID malformed address; ATL_E_IO the
 * address is in use or not local.
 */
ATL_MUST_CHECK enum atl_code gateway_http_listen(struct gateway_http *http, const char *address,
                                                 uint16_t *ret_port, struct atl_error *err);

/* Like gateway_http_listen(), for another protocol. Returns the non-blocking socket. */
ATL_MUST_CHECK enum atl_code gateway_socket_listen(const char *address, int *ret_fd, uint16_t *ret_port,
                                                   struct atl_error *err);

/*
 * For a clean stop: stops accepting, closes idle connections, and runs the loop until all requests are
 * answered or the grace period ends. Streamed answers end at once, with a call of on_gone.
 */
void gateway_http_drain(struct gateway_http *http, atl_ns grace);
/* Closes all connections at once, and calls on_gone for requests that a handler owns. */
void gateway_http_free(struct gateway_http *http);

/* The two ends of a request's connection. Unlike `peer`, the client may be a proxy. */
struct gateway_endpoints {
    char client[ATL_IP_TEXT_MAX];
    char server[ATL_IP_TEXT_MAX];
};
void gateway_request_endpoints(const struct gateway_request *request,
                               struct gateway_endpoints *ret_endpoints);

/* Streams the body to the reader. Call it from on_head. */
void gateway_request_stream(struct gateway_request *request, const struct gateway_body_reader *reader);
/* Resumes a paused body. May call the reader at once. */
void gateway_request_resume(struct gateway_request *request);

/*
 * Sets how much of a pool the request holds. Returns false and changes nothing if that exceeds the client's
 * share. The answer releases the amount.
 */
ATL_MUST_CHECK bool gateway_request_hold(struct gateway_request *request, enum gateway_pool pool,
                                         size_t amount);
void gateway_request_release(struct gateway_request *request, enum gateway_pool pool);
/* True if a large answer would only wait behind others that are unread or not compressed yet. */
bool gateway_request_is_congested(const struct gateway_request *request);
/* The open requests of the same client plus those of the same connection. */
size_t gateway_request_rivals(const struct gateway_request *request);

/*
 * Sends the answer and returns the request to the server. Compresses a large body if the client accepts gzip.
 */
void gateway_request_reply(struct gateway_request *request, const struct gateway_answer *answer);

/*
 * Starts a streamed answer: sends the head of `answer`, which has no body. Call it from on_ready or later.
 * The handler keeps the request until it calls gateway_request_end() or gateway_request_drop(), or until
 * on_gone is called. on_gone is also called when the client reads nothing for write_time although bytes are
 * waiting, and when the server drains. An idle stream has no time limit, so write a heartbeat to detect dead
 * clients. writer is borrowed.
 *
 * Returns false if the answer is already complete, as for HEAD. The request then belongs to the server.
 */
ATL_MUST_CHECK bool gateway_request_open(struct gateway_request *request, const struct gateway_answer *answer,
                                         const struct gateway_answer_writer *writer);
/*
 * Copies a piece of a streamed answer to its queue, and calls no callback. The handler bounds the queue with
 * gateway_request_unsent(). Returns false and writes nothing if the queue is not empty and the client has
 * used its share of memory; `drained` then follows.
 */
bool gateway_request_write(struct gateway_request *request, const void *bytes, size_t size);
/* The number of bytes in the queue of a streamed answer. */
size_t gateway_request_unsent(const struct gateway_request *request);
/* Ends a streamed answer after its queued bytes, and returns the request to the server. */
void gateway_request_end(struct gateway_request *request);

/* The client is dropped without an answer, or without the rest of a streamed one. */
void gateway_request_drop(struct gateway_request *request);

#endif
