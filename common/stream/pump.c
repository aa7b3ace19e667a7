/* Copies bytes in both directions between a stream and a socket. A relay does that in its own thread. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "io/loop.h"
#include "io/thread.h"
#include "stream/internal.h"

constexpr int BUFFER_SIZE = 1 << 18;
constexpr int RECORDS_SIZE = BUFFER_SIZE + 4096;
constexpr int ABORT_CHECK_MS = 100;
constexpr atl_ns DRAIN_TIME = 10 * ATL_SECOND;

struct direction {
    uint8_t bytes[BUFFER_SIZE];
    size_t from; /* first byte that is not forwarded yet */
    size_t size; /* end of the received data */
    bool ended;  /* the source has reached EOF */
    bool closed; /* the EOF was forwarded */
};

struct pump {
    struct atl_stream *stream;
    int fd;
    struct atl_stream_count *count;
    struct direction out; /* socket to stream */
    struct direction in;  /* stream to socket */
    short stream_events;  /* poll events that the stream waits for */
    short fd_events;
    bool has_finished;     /* the end of `out` is among the records */
    bool is_socket_closed; /* the socket has no reader; further data is discarded */
    atl_ns drain_deadline; /* discard data until then */
    bool has_progress;     /* in this round */
};

static bool is_empty(const struct direction *direction)
{
    return direction->from == direction->size;
}

static enum atl_code fail_socket(struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "the local side of a stream broke: %s", strerror(errno));
}

static bool has_records(const struct atl_stream *stream)
{
    return SSL_has_pending(stream->ssl) != 0 || BIO_pending(SSL_get_rbio(stream->ssl)) > 0;
}

/* Reads as many available TLS records as fit. */
static enum atl_code read_stream(struct pump *pump, struct atl_error *err)
{
    struct direction *direction = &pump->in;
    enum atl_stream_step step = ATL_STREAM_MOVED;
    size_t size = 0;
    if (direction->ended || !is_empty(direction))
        return ATL_OK;
    while (step == ATL_STREAM_MOVED && size < sizeof direction->bytes) {
        size_t got = 0;
        step = atl_stream_try_read(pump->stream, direction->bytes + size, sizeof direction->bytes - size,
                                   &got, &pump->stream_events);
        size += step == ATL_STREAM_MOVED ? got : 0;
        if (step == ATL_STREAM_MOVED && !has_records(pump->stream))
            break;
    }
    if (step == ATL_STREAM_BROKEN && size == 0) /* forward the earlier data first */
        return atl_stream_broke(pump->stream, err);
    direction->from = 0;
    direction->size = pump->is_socket_closed ? 0 : size;
    direction->ended = step == ATL_STREAM_END;
    pump->has_progress = pump->has_progress || size > 0 || direction->ended;
    atomic_fetch_add(&pump->count->received, size);
    if (direction->ended)
        atomic_store(&pump->count->complete, true);
    return ATL_OK;
}

static enum atl_code write_socket(struct pump *pump, struct atl_error *err)
{
    struct direction *direction = &pump->in;
    if (is_empty(direction)) {
        if (direction->ended && !direction->closed) {
            (void)shutdown(pump->fd, SHUT_WR); /* fails if the peer has closed */
            direction->closed = true;
        }
        return ATL_OK;
    }
    ssize_t written = send(pump->fd, direction->bytes + direction->from, direction->size - direction->from,
                           MSG_DONTWAIT | MSG_NOSIGNAL);
    if (written < 0 && (errno == EPIPE || errno == ECONNRESET) && pump->out.ended) {
        direction->from = direction->size; /* the peer finished sending and closed */
        return ATL_OK;
    }
    if (written < 0 && errno != EAGAIN && errno != EINTR)
        return fail_socket(err);
    if (written > 0) {
        direction->from += (size_t)written;
        pump->has_progress = true;
    } else {
        pump->fd_events |= POLLOUT;
    }
    return ATL_OK;
}

static enum atl_code read_socket(struct pump *pump, struct atl_error *err)
{
    struct direction *direction = &pump->out;
    if (direction->ended || !is_empty(direction))
        return ATL_OK;
    ssize_t got = recv(pump->fd, direction->bytes, sizeof direction->bytes, MSG_DONTWAIT);
    if (got < 0 && errno != EAGAIN && errno != EINTR)
        return fail_socket(err);
    if (got < 0) {
        pump->fd_events |= POLLIN;
        return ATL_OK;
    }
    direction->from = 0;
    direction->size = (size_t)got;
    direction->ended = got == 0;
    pump->has_progress = true;
    return ATL_OK;
}

/*
 * Reads and writes the TLS records of a round with one system call. Otherwise each record becomes a packet,
 * even with TCP_CORK, and short reads cause more acknowledgements. Both cost more than the copy.
 */
static void buffer_records(struct atl_stream *stream)
{
    BIO *buffer = BIO_new(BIO_f_buffer());
    BIO *socket = SSL_get_wbio(stream->ssl);
    const bool good =
        buffer != NULL && BIO_set_buffer_size(buffer, RECORDS_SIZE) == 1 && BIO_up_ref(socket) == 1;
    atl_assert(good);
    SSL_set_bio(stream->ssl, BIO_push(buffer, socket), buffer);
    SSL_set_read_ahead(stream->ssl, 0);
}

static enum atl_stream_step flush_records(struct pump *pump, short *ret_events)
{
    BIO *buffer = SSL_get_wbio(pump->stream->ssl);
    if (BIO_wpending(buffer) == 0 || BIO_flush(buffer) == 1)
        return ATL_STREAM_MOVED;
    *ret_events = POLLOUT;
    return BIO_should_retry(buffer) ? ATL_STREAM_WAIT : ATL_STREAM_BROKEN;
}

static enum atl_code write_stream(struct pump *pump, struct atl_error *err)
{
    struct direction *direction = &pump->out;
    short events = 0;
    enum atl_stream_step step = flush_records(pump, &events);
    while (step == ATL_STREAM_MOVED && !is_empty(direction)) { /* a record at a time */
        size_t written = 0;
        step = atl_stream_try_write(pump->stream, direction->bytes + direction->from,
                                    direction->size - direction->from, &written, &events);
        if (step != ATL_STREAM_MOVED)
            break;
        direction->from += written;
        atomic_fetch_add(&pump->count->sent, written);
        pump->has_progress = true;
    }
    if (step == ATL_STREAM_MOVED && direction->ended && !pump->has_finished) {
        step = atl_stream_try_finish(pump->stream, &events);
        pump->has_finished = step == ATL_STREAM_MOVED;
    }
    if (step == ATL_STREAM_MOVED)
        step = flush_records(pump, &events);
    if (step == ATL_STREAM_MOVED && pump->has_finished && !direction->closed)
        direction->closed = pump->has_progress = true;
    if (step == ATL_STREAM_WAIT)
        pump->stream_events |= events;
    return step == ATL_STREAM_MOVED || step == ATL_STREAM_WAIT ? ATL_OK : atl_stream_broke(pump->stream, err);
}

static enum atl_code run_round(struct pump *pump, struct atl_error *err)
{
    pump->has_progress = false;
    pump->stream_events = 0;
    pump->fd_events = 0;
    ATL_TRY(read_stream(pump, err));
    ATL_TRY(write_socket(pump, err));
    ATL_TRY(read_socket(pump, err));
    return write_stream(pump, err);
}

/* Waits until the stream or the socket is ready. */
static enum atl_code wait_until_ready(struct pump *pump, struct atl_error *err)
{
    struct pollfd fds[] = {
        {.fd = pump->stream->fd, .events = pump->stream_events},
        {.fd = pump->is_socket_closed ? -1 : pump->fd, .events = pump->fd_events},
        {.fd = pump->stream->stop, .events = POLLIN},
    };
    int timeout_ms = pump->is_socket_closed ? 1000 : 60000;
    if (pump->stream_events == 0) { /* a hang-up of the stream would end each poll at once */
        fds[0].fd = -1;
        timeout_ms = ABORT_CHECK_MS;
    }
    if (poll(fds, ATL_COUNT(fds), timeout_ms) < 0 && errno != EINTR)
        return atl_fail(err, ATL_E_IO, NULL, "cannot wait for a stream: %s", strerror(errno));
    if (fds[2].revents != 0 || atomic_load(&pump->stream->aborted))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the stream was cancelled");
    if ((fds[1].revents & (POLLHUP | POLLERR)) != 0 && pump->out.ended) {
        pump->is_socket_closed = true;
        pump->in.from = pump->in.size;
        pump->drain_deadline = atl_clock_monotonic() + DRAIN_TIME;
    }
    if (pump->is_socket_closed && atl_clock_monotonic() > pump->drain_deadline)
        return atl_fail(err, ATL_E_DEADLINE, NULL,
                        "the other node keeps sending after the local side has closed");
    return ATL_OK;
}

enum atl_code atl_stream_pump(struct atl_stream *stream, int fd, struct atl_stream_count *count,
                              struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    int flags = fcntl(fd, F_GETFL);
    if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) < 0)
        return fail_socket(err);
    ATL_FREE_AT_EXIT struct pump *pump = atl_new0(struct pump);
    struct atl_stream_count own = {0};
    pump->count = count ?: &own;
    pump->stream = stream;
    pump->fd = fd;
    buffer_records(stream);
    while (code == ATL_OK && (!pump->in.closed || !pump->out.closed)) {
        code = run_round(pump, err);
        if (code == ATL_OK && !pump->has_progress && (!pump->in.closed || !pump->out.closed))
            code = wait_until_ready(pump, err);
    }
    if (code != ATL_OK)
        atl_stream_abort(stream); /* the other side must not wait for more */
    return code;
}

/* --- relays --- */

struct atl_stream_relay {
    pthread_t thread;
    bool has_thread;
    int fd;
    int stop; /* an eventfd */
    atl_ns deadline;
    struct atl_stream_offer offer;    /* for a connecting relay */
    struct atl_stream_server *server; /* for an accepting relay, otherwise NULL */
    char channel[ATL_STREAM_CHANNEL_MAX + 1];
    struct atl_stream_count count;
    struct atl_error err; /* readable once ended is set */
    atomic_bool ended;
};

static enum atl_code open_relay_stream(struct atl_stream_relay *relay, struct atl_stream **ret_stream,
                                       struct atl_error *err)
{
    const struct atl_stream_wait wait = {relay->deadline, relay->stop};
    char channel[ATL_STREAM_CHANNEL_MAX + 1];
    if (relay->server == NULL)
        return atl_stream_connect_until(&relay->offer, relay->channel, &wait, ret_stream, err);
    for (;;) {
        struct atl_stream *stream = NULL;
        ATL_TRY(atl_stream_accept_until(relay->server, &wait, &stream, channel, err));
        if (strcmp(channel, relay->channel) == 0) {
            *ret_stream = stream;
            return ATL_OK;
        }
        atl_stream_close(&stream);
    }
}

static void *run_relay(void *user)
{
    struct atl_stream_relay *relay = user;
    struct atl_stream *stream = NULL;
    struct atl_error err = {0};
    enum atl_code code = open_relay_stream(relay, &stream, &err);
    atl_stream_server_close(&relay->server);
    if (code == ATL_OK)
        code = atl_stream_pump(stream, relay->fd, &relay->count, &err);
    atl_stream_close(&stream);
    relay->err = err;
    relay->err.code = code;
    atomic_store(&relay->ended, true);
    (void)shutdown(relay->fd, SHUT_RDWR); /* the other end sees EOF */
    (void)close(relay->fd);
    return NULL;
}

/* Ends a relay that has no thread. The other end of fd sees EOF immediately. */
static void fail_start(struct atl_stream_relay *relay, int error)
{
    (void)atl_fail(&relay->err, ATL_E_LIMIT, NULL, "cannot start a thread for a stream: %s", strerror(error));
    atl_stream_server_close(&relay->server);
    (void)close(relay->fd);
    atomic_store(&relay->ended, true);
}

static struct atl_stream_relay *start_relay(struct atl_stream_relay *relay, const char *channel,
                                            atl_ns deadline, int *fd)
{
    relay->deadline = deadline;
    relay->fd = ATL_STEAL_FD(*fd);
    relay->stop = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    bool fits = atl_copy(relay->channel, sizeof relay->channel, channel);
    atl_assert(fits);
    if (relay->stop < 0) {
        fail_start(relay, errno);
        return relay;
    }
    int error = atl_thread_start(&relay->thread, run_relay, relay);
    relay->has_thread = error == 0;
    if (!relay->has_thread)
        fail_start(relay, error);
    return relay;
}

struct atl_stream_relay *atl_stream_relay_connect(const struct atl_stream_offer *offer, const char *channel,
                                                  atl_ns deadline, int *fd)
{
    struct atl_stream_relay *relay = atl_new0(struct atl_stream_relay);
    relay->offer = *offer;
    return start_relay(relay, channel, deadline, fd);
}

struct atl_stream_relay *atl_stream_relay_accept(struct atl_stream_server **server, const char *channel,
                                                 atl_ns deadline, int *fd)
{
    struct atl_stream_relay *relay = atl_new0(struct atl_stream_relay);
    relay->server = ATL_STEAL(*server);
    return start_relay(relay, channel, deadline, fd);
}

bool atl_stream_relay_ended(const struct atl_stream_relay *relay, struct atl_error *err)
{
    if (!atomic_load(&relay->ended))
        return false;
    *err = relay->err;
    return true;
}

bool atl_stream_relay_complete(const struct atl_stream_relay *relay)
{
    return atomic_load(&relay->count.complete);
}

void atl_stream_relay_free(struct atl_stream_relay **pointer)
{
    struct atl_stream_relay *relay = *pointer;
    uint64_t one = 1;
    *pointer = NULL;
    if (relay == NULL)
        return;
    if (relay->has_thread) {
        ssize_t written = write(relay->stop, &one, sizeof one);
        atl_assert(written == (ssize_t)sizeof one);
        int error = pthread_join(relay->thread, NULL);
        atl_assert(error == 0);
    }
    if (relay->stop >= 0)
        (void)close(relay->stop);
    OPENSSL_cleanse(&relay->offer, sizeof relay->offer);
    free(relay);
}
