/* Private declarations of the streams. */
#ifndef ATL_STREAM_INTERNAL_H
#define ATL_STREAM_INTERNAL_H

#include <openssl/ssl.h>

#include "stream/stream.h"

/* --- the opening frame --- */

constexpr int ATL_STREAM_FRAME_HEAD = 6;
constexpr int ATL_STREAM_FRAME_MAX = ATL_STREAM_FRAME_HEAD + ATL_STREAM_TOKEN + ATL_STREAM_CHANNEL_MAX;
constexpr int ATL_STREAM_TAKEN = 0;
constexpr int ATL_STREAM_REFUSED = 1;
enum atl_stream_frame_state { ATL_STREAM_FRAME_SHORT, ATL_STREAM_FRAME_WHOLE, ATL_STREAM_FRAME_BAD };

struct atl_stream_frame {
    uint8_t token[ATL_STREAM_TOKEN];
    char channel[ATL_STREAM_CHANNEL_MAX + 1];
};

/* Returns the size of the frame, or 0 for an invalid channel name. */
size_t atl_stream_frame_pack(const uint8_t token[ATL_STREAM_TOKEN], const char *channel,
                             uint8_t bytes[ATL_STREAM_FRAME_MAX]);
/* Parses the bytes received so far. Extra bytes are invalid, because a client must wait for the answer. */
enum atl_stream_frame_state atl_stream_frame_unpack(const uint8_t *bytes, size_t size,
                                                    struct atl_stream_frame *ret);

/* --- connections --- */

struct atl_stream {
    SSL *ssl;
    int fd;
    int stop;                /* borrowed eventfd that cancels all waits; -1: none */
    atomic_bool aborted;     /* by atl_stream_abort() */
    bool is_broken;          /* a clean TLS shutdown is no longer possible */
    uint64_t bytes_with_key; /* bytes written with the current key */
};

enum atl_stream_step {
    ATL_STREAM_MOVED, /* made progress */
    ATL_STREAM_WAIT,  /* wait for *ret_events */
    ATL_STREAM_END,   /* the peer has finished sending */
    ATL_STREAM_BROKEN,
};

/* Each function makes one non-blocking attempt. */
enum atl_stream_step atl_stream_try_handshake(struct atl_stream *stream, short *ret_events);
enum atl_stream_step atl_stream_try_read(struct atl_stream *stream, void *bytes, size_t size, size_t *ret_got,
                                         short *ret_events);
enum atl_stream_step atl_stream_try_write(struct atl_stream *stream, const void *bytes, size_t size,
                                          size_t *ret_written, short *ret_events);
enum atl_stream_step atl_stream_try_finish(struct atl_stream *stream, short *ret_events);

/* ssl and fd are taken. */
struct atl_stream *atl_stream_new(SSL *ssl, int fd, int stop);
/* Sets TCP_NODELAY, keepalive and the user timeout. */
void atl_stream_set_socket(int fd);
/* TLS 1.3 only, without session tickets. */
SSL_CTX *atl_stream_context(bool is_server);
/* Fills err with the reason for a failure or a cancellation. */
enum atl_code atl_stream_broke(struct atl_stream *stream, struct atl_error *err);
/* Waits until fd has one of events. */
enum atl_code atl_stream_poll(int fd, short events, const struct atl_stream_wait *wait,
                              struct atl_error *err);

#endif
