/*
 * Streams carry bulk data between nodes (disks, guest memory, uploads) over TLS 1.3, outside the bus.
 *
 * One side listens on its node's address and creates an offer: address, port, the SHA-256 of a certificate
 * that exists only in this listener's memory, and a token of 32 random bytes. It sends the offer over the
 * bus, which authenticates both sides. The other side connects, accepts only that certificate, and sends the
 * token and a channel name in one opening frame. The listener answers with one byte. A token is valid while
 * its listener is open, so one offer can carry several channels. Create one offer per purpose, and close the
 * listener when all channels have connected.
 *
 *   opening frame:  "ATLS" | version 1 | length of the name, 1..64 | token, 32 bytes | name
 *   answer:         0 accepted, 1 refused
 *
 * Deadlines are absolute times of atl_clock_monotonic(), or ATL_STREAM_FOREVER. A stream fails within 30 s if
 * its peer is unreachable (even without traffic) or does not read. Only one thread at a time may use a stream
 * or a server, but any thread may call atl_stream_abort() and atl_stream_server_abort(). The functions block,
 * so call them in workers and threads. In a loop, use atl_stream_relay_connect() and
 * atl_stream_relay_accept(), which never block. The process must ignore SIGPIPE, as services and task workers
 * do.
 */
#ifndef ATL_STREAM_STREAM_H
#define ATL_STREAM_STREAM_H

#include <stdatomic.h>

#include "atoll/bus/v1/stream.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/base.h"
#include "pure/base/error.h"

constexpr int ATL_STREAM_TOKEN = 32;
constexpr int ATL_STREAM_FINGERPRINT = 32;
constexpr int ATL_STREAM_CHANNEL_MAX = 64; /* length of a name without the NUL; letters, digits and -_.: */
constexpr int ATL_STREAM_PORT_FIRST = 60000;
constexpr int ATL_STREAM_PORT_LAST = 60999;
#define ATL_STREAM_FOREVER INT64_MAX

struct atl_stream;
struct atl_stream_server;
struct atl_stream_relay;

struct atl_stream_offer {
    char address[64];
    uint16_t port;
    uint8_t fingerprint[ATL_STREAM_FINGERPRINT];
    uint8_t token[ATL_STREAM_TOKEN];
};

/*
 * Convert an offer to and from its bus message, which lives in the arena.
 * Errors: ATL_E_INVALID a field has the wrong size, or the port is outside the stream range.
 */
Atoll__Bus__V1__StreamOffer *atl_stream_offer_pack(const struct atl_stream_offer *offer,
                                                   struct atl_arena *arena);
enum atl_code atl_stream_offer_unpack(const Atoll__Bus__V1__StreamOffer *message,
                                      struct atl_stream_offer *ret_offer, struct atl_error *err);

/* --- both ends --- */

/*
 * Listens on `address` (the node's address in the directory) and a free port of the stream range, with a new
 * key and certificate. Does not block.
 * Errors: ATL_E_INVALID invalid address; ATL_E_LIMIT all ports are in use; ATL_E_IO.
 */
enum atl_code atl_stream_listen(const char *address, struct atl_stream_server **ret_server,
                                struct atl_stream_offer *ret_offer, struct atl_error *err);
void atl_stream_server_close(struct atl_stream_server **server); /* NULL is fine; streams stay */

/*
 * Waits for the next client with the right token and rejects the others. Up to eight handshakes run
 * concurrently, for at most five seconds each, so that a slow client does not block the rest.
 * Errors: ATL_E_DEADLINE; ATL_E_CANCELLED aborted; ATL_E_IO.
 */
enum atl_code atl_stream_accept(struct atl_stream_server *server, atl_ns deadline,
                                struct atl_stream **ret_stream, char ret_channel[ATL_STREAM_CHANNEL_MAX + 1],
                                struct atl_error *err);

/*
 * Connects and authenticates.
 * Errors: ATL_E_UNAVAILABLE unreachable or disconnected; ATL_E_UNAUTHENTICATED wrong certificate or refused
 * token; ATL_E_DEADLINE; ATL_E_INVALID invalid offer or channel name.
 */
enum atl_code atl_stream_connect(const struct atl_stream_offer *offer, const char *channel, atl_ns deadline,
                                 struct atl_stream **ret_stream, struct atl_error *err);

/*
 * Cancellable variants of accept and connect. `stop` is an eventfd, or -1. Once it is readable, these
 * functions and later waits on the stream fail with ATL_E_CANCELLED. It must live as long as the stream.
 */
struct atl_stream_wait {
    atl_ns deadline;
    int stop;
};
enum atl_code atl_stream_accept_until(struct atl_stream_server *server, const struct atl_stream_wait *wait,
                                      struct atl_stream **ret_stream,
                                      char ret_channel[ATL_STREAM_CHANNEL_MAX + 1], struct atl_error *err);
enum atl_code atl_stream_connect_until(const struct atl_stream_offer *offer, const char *channel,
                                       const struct atl_stream_wait *wait, struct atl_stream **ret_stream,
                                       struct atl_error *err);

/* --- bytes --- */

/*
 * Waits for data. *ret_got is 0 if the peer has finished sending. A connection that closes without
 * atl_stream_finish() is an error.
 * Errors: ATL_E_UNAVAILABLE disconnected; ATL_E_DEADLINE; ATL_E_CANCELLED aborted.
 */
enum atl_code atl_stream_read(struct atl_stream *stream, void *bytes, size_t size, atl_ns deadline,
                              size_t *ret_got, struct atl_error *err);
/* Reads exactly `size` bytes. An early end of the stream is ATL_E_UNAVAILABLE. */
enum atl_code atl_stream_read_all(struct atl_stream *stream, void *bytes, size_t size, atl_ns deadline,
                                  struct atl_error *err);
/* Writes all. Errors: as atl_stream_read(). */
enum atl_code atl_stream_write(struct atl_stream *stream, const void *bytes, size_t size, atl_ns deadline,
                               struct atl_error *err);
/* Closes the sending direction. Reading remains possible. */
enum atl_code atl_stream_finish(struct atl_stream *stream, atl_ns deadline, struct atl_error *err);

/* Makes current and future waits fail with ATL_E_CANCELLED. Thread-safe while the object exists. */
void atl_stream_abort(struct atl_stream *stream);
void atl_stream_server_abort(struct atl_stream_server *server);

/* Ends the connection; without atl_stream_finish() before, the other side sees it as broken. NULL is fine. */
void atl_stream_close(struct atl_stream **stream);

/* --- pumps --- */

struct atl_stream_count {
    _Atomic uint64_t sent;     /* bytes written to the stream */
    _Atomic uint64_t received; /* bytes read from the stream */
    atomic_bool complete;      /* the peer finished cleanly; set before the socket gets EOF */
};

/*
 * Copies bytes in both directions between a stream and a connected socket (such as a unix socket) until both
 * have ended. Forwards half closes, and buffers about 512 KiB per direction. An error on either side aborts
 * the stream. Afterwards the stream can only be closed. fd is borrowed and made non-blocking. count may be
 * NULL. Errors: as atl_stream_read(); ATL_E_IO socket error.
 */
enum atl_code atl_stream_pump(struct atl_stream *stream, int fd, struct atl_stream_count *count,
                              struct atl_error *err);

/*
 * A relay is a thread that opens a stream and pumps it, for use from a loop. The loop reads and writes the
 * other end of fd's socketpair, and sees EOF there when the stream ends or breaks. fd is taken. The deadline
 * applies only to connecting. A finished relay keeps its thread's stack until it is freed.
 */
struct atl_stream_relay *atl_stream_relay_connect(const struct atl_stream_offer *offer, const char *channel,
                                                  atl_ns deadline, int *fd);
/* Accepts only `channel`. The server is taken, and closed once that channel has connected. */
struct atl_stream_relay *atl_stream_relay_accept(struct atl_stream_server **server, const char *channel,
                                                 atl_ns deadline, int *fd);
/* True if the relay has ended. *err then holds the result, with ATL_OK for success. */
bool atl_stream_relay_ended(const struct atl_stream_relay *relay, struct atl_error *err);
/*
 * True if the peer finished cleanly. Check it after EOF on the other end of fd, because a broken stream also
 * causes EOF.
 */
bool atl_stream_relay_complete(const struct atl_stream_relay *relay);
/* Aborts a running relay and joins its thread, which takes a few milliseconds. Accepts NULL. */
void atl_stream_relay_free(struct atl_stream_relay **relay);

/* Makes OpenSSL load its algorithms, which otherwise delays the first stream of a process. */
void atl_stream_preload(void);

#endif
