/*
 * gRPC on the wire, without I/O: frames around messages, status and text in trailers, the text of a timeout,
 * and how long to wait before the next attempt to connect.
 */
#ifndef ATL_GRPC_FRAME_H
#define ATL_GRPC_FRAME_H

#include "pure/base/buf.h"
#include "pure/base/error.h"

constexpr int ATL_GRPC_PREFIX = 5; /* one byte "compressed", four bytes of length, high byte first */

/* Reassembles frames. Memory grows with the bytes received, not with the announced length. */
struct atl_grpc_reader {
    uint8_t prefix[ATL_GRPC_PREFIX];
    size_t prefix_used;
    struct atl_buf message;
    size_t message_size; /* valid once the prefix is complete */
    size_t max;          /* a longer message is refused */
    bool complete;       /* `message` holds a whole message; continue with atl_grpc_reader_next() */
};

void atl_grpc_reader_init(struct atl_grpc_reader *reader, size_t max);
void atl_grpc_reader_done(struct atl_grpc_reader *reader);

/*
 * Consumes bytes up to the end of the current message, which must not be complete yet. *ret_taken is the
 * number of bytes consumed; the rest belongs to the next message.
 *
 * Errors: ATL_E_LIMIT longer than max; ATL_E_INVALID the message is compressed.
 */
enum atl_code atl_grpc_reader_take(struct atl_grpc_reader *reader, const uint8_t *bytes, size_t size,
                                   size_t *ret_taken, struct atl_error *err);
void atl_grpc_reader_next(struct atl_grpc_reader *reader);
/* True if the reader is in the middle of a message. */
bool atl_grpc_reader_within(const struct atl_grpc_reader *reader);

/* Appends a message with its prefix. */
void atl_grpc_frame(struct atl_buf *out, const void *message, size_t size);

/*
 * Decodes the %XX sequences of a grpc-message. Invalid sequences are copied, and control bytes become '?'.
 * The result is truncated to fit and always terminated.
 */
void atl_grpc_percent_decode(const char *text, size_t length, char *to, size_t capacity);

/* Parses "grpc-status". The values 0..16 equal enum atl_code; all others give ATL_E_UNKNOWN. */
enum atl_code atl_grpc_status(const char *text, size_t length);
/* Maps the HTTP status of a response that has no grpc-status. */
enum atl_code atl_grpc_status_of_http(int http_status);
/* ":status": 100..599, or -1. */
int atl_grpc_http_status(const char *text, size_t length);

constexpr int ATL_GRPC_TIMEOUT_MAX = 12;
/* The text of a grpc-timeout, rounded up: at most eight digits and a unit. */
void atl_grpc_timeout_text(atl_ns timeout, char ret_text[ATL_GRPC_TIMEOUT_MAX]);

/* Exponential backoff up to max. Half of each delay is random jitter. */
struct atl_grpc_backoff {
    atl_ns first;
    atl_ns max;
    uint64_t seed; /* advances with each use */
    unsigned int attempts;
};
atl_ns atl_grpc_backoff_next(struct atl_grpc_backoff *backoff);
void atl_grpc_backoff_reset(struct atl_grpc_backoff *backoff);

#endif
