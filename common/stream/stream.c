/* Streams: TLS contexts, the connecting side, reading and writing with deadlines. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "io/loop.h"
#include "io/socket_address.h"
#include "stream/internal.h"
#include "tls/context.h"

/* PROBES is a count, the others are seconds. USER_TIMEOUT also applies to a peer that does not read. */
constexpr int PROBE_AFTER = 5;
constexpr int PROBE_EACH = 5;
constexpr int PROBES = 5;
constexpr int USER_TIMEOUT = 30;
constexpr int READ_AHEAD = 1 << 16;      /* OpenSSL moves the rest of this buffer after each record */
#define REKEY_BYTES ((uint64_t)64 << 30) /* well below the AES-GCM limit for one key */

void atl_stream_set_socket(int fd)
{
    const struct {
        int level;
        int name;
        int value;
    } options[] = {
        {IPPROTO_TCP, TCP_NODELAY, 1},
        {SOL_SOCKET, SO_KEEPALIVE, 1},
        {IPPROTO_TCP, TCP_KEEPIDLE, PROBE_AFTER},
        {IPPROTO_TCP, TCP_KEEPINTVL, PROBE_EACH},
        {IPPROTO_TCP, TCP_KEEPCNT, PROBES},
        {IPPROTO_TCP, TCP_USER_TIMEOUT, USER_TIMEOUT * 1000},
    };
    for (size_t i = 0; i < ATL_COUNT(options); i++) /* every kernel has these; they affect only timing */
        (void)setsockopt(fd, options[i].level, options[i].name, &options[i].value, sizeof options[i].value);
}

SSL_CTX *atl_stream_context(bool is_server)
{
    return atl_tls_context_new(&(struct atl_tls_options){
        .is_server = is_server, .is_internal = true, .bulk_read_bytes = READ_AHEAD});
}

struct atl_stream *atl_stream_new(SSL *ssl, int fd, int stop)
{
    struct atl_stream *stream = atl_new0(struct atl_stream);
    stream->ssl = ssl;
    stream->fd = fd;
    stream->stop = stop;
    return stream;
}

/* --- attempts --- */

static enum atl_stream_step classify_result(struct atl_stream *stream, int result, short *ret_events)
{
    switch (SSL_get_error(stream->ssl, result)) {
    case SSL_ERROR_WANT_READ:
        *ret_events = POLLIN;
        return ATL_STREAM_WAIT;
    case SSL_ERROR_WANT_WRITE:
        *ret_events = POLLOUT;
        return ATL_STREAM_WAIT;
    case SSL_ERROR_ZERO_RETURN:
        return ATL_STREAM_END;
    default:
        stream->is_broken = true;
        return ATL_STREAM_BROKEN;
    }
}

enum atl_stream_step atl_stream_try_handshake(struct atl_stream *stream, short *ret_events)
{
    ERR_clear_error();
    int result = SSL_do_handshake(stream->ssl);
    return result == 1 ? ATL_STREAM_MOVED : classify_result(stream, result, ret_events);
}

enum atl_stream_step atl_stream_try_read(struct atl_stream *stream, void *bytes, size_t size, size_t *ret_got,
                                         short *ret_events)
{
    ERR_clear_error();
    int result = SSL_read_ex(stream->ssl, bytes, size, ret_got);
    return result == 1 ? ATL_STREAM_MOVED : classify_result(stream, result, ret_events);
}

enum atl_stream_step atl_stream_try_write(struct atl_stream *stream, const void *bytes, size_t size,
                                          size_t *ret_written, short *ret_events)
{
    ERR_clear_error();
    if (stream->bytes_with_key >= REKEY_BYTES &&
        SSL_key_update(stream->ssl, SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
        stream->bytes_with_key = 0;
    int result = SSL_write_ex(stream->ssl, bytes, size, ret_written);
    if (result != 1)
        return classify_result(stream, result, ret_events);
    stream->bytes_with_key += *ret_written;
    return ATL_STREAM_MOVED;
}

enum atl_stream_step atl_stream_try_finish(struct atl_stream *stream, short *ret_events)
{
    if (stream->is_broken)
        return ATL_STREAM_BROKEN;
    ERR_clear_error();
    int result = SSL_shutdown(stream->ssl); /* 0: close_notify is sent, but not received yet */
    return result >= 0 ? ATL_STREAM_MOVED : classify_result(stream, result, ret_events);
}

/* --- waiting --- */

enum atl_code atl_stream_poll(int fd, short events, const struct atl_stream_wait *wait, struct atl_error *err)
{
    struct pollfd fds[] = {{.fd = fd, .events = events}, {.fd = wait->stop, .events = POLLIN}};
    for (;;) {
        atl_ns remaining = wait->deadline - atl_clock_monotonic();
        if (remaining <= 0)
            return atl_fail(err, ATL_E_DEADLINE, NULL, "the stream to the other node took too long");
        int ms = remaining > ATL_MINUTE ? 60000 : (int)(remaining / ATL_MS) + 1;
        if (poll(fds, ATL_COUNT(fds), ms) < 0 && errno != EINTR)
            return atl_fail(err, ATL_E_IO, NULL, "cannot wait for a stream: %s", strerror(errno));
        if (fds[1].revents != 0)
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the stream was cancelled");
        if (fds[0].revents != 0)
            return ATL_OK;
    }
}

enum atl_code atl_stream_broke(struct atl_stream *stream, struct atl_error *err)
{
    unsigned long error = ERR_get_error();
    const char *reason = error != 0 ? ERR_reason_error_string(error) : NULL;
    ERR_clear_error();
    if (atomic_load(&stream->aborted))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the stream was cancelled");
    return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the stream to the other node broke: %s",
                    reason ?: "the connection ended");
}

enum atl_code atl_stream_read(struct atl_stream *stream, void *bytes, size_t size, atl_ns deadline,
                              size_t *ret_got, struct atl_error *err)
{
    const struct atl_stream_wait wait = {deadline, stream->stop};
    atl_assert(size > 0);
    for (;;) {
        short events = 0;
        enum atl_stream_step step = atl_stream_try_read(stream, bytes, size, ret_got, &events);
        if (step == ATL_STREAM_MOVED)
            return ATL_OK;
        if (step == ATL_STREAM_BROKEN || atomic_load(&stream->aborted))
            return atl_stream_broke(stream, err);
        if (step == ATL_STREAM_END) {
            *ret_got = 0;
            return ATL_OK;
        }
        ATL_TRY(atl_stream_poll(stream->fd, events, &wait, err));
    }
}

enum atl_code atl_stream_read_all(struct atl_stream *stream, void *bytes, size_t size, atl_ns deadline,
                                  struct atl_error *err)
{
    uint8_t *to = bytes;
    while (size > 0) {
        size_t got = 0;
        ATL_TRY(atl_stream_read(stream, to, size, deadline, &got, err));
        if (got == 0)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the other node ended the stream too early");
        to += got;
        size -= got;
    }
    return ATL_OK;
}

enum atl_code atl_stream_write(struct atl_stream *stream, const void *bytes, size_t size, atl_ns deadline,
                               struct atl_error *err)
{
    const struct atl_stream_wait wait = {deadline, stream->stop};
    const uint8_t *from = bytes;
    while (size > 0) {
        short events = 0;
        size_t written = 0;
        enum atl_stream_step step = atl_stream_try_write(stream, from, size, &written, &events);
        if (step == ATL_STREAM_MOVED) {
            from += written;
            size -= written;
        } else if (step == ATL_STREAM_WAIT && !atomic_load(&stream->aborted)) {
            ATL_TRY(atl_stream_poll(stream->fd, events, &wait, err));
        } else {
            ATL_TRY(atl_stream_broke(stream, err));
        }
    }
    return ATL_OK;
}

enum atl_code atl_stream_finish(struct atl_stream *stream, atl_ns deadline, struct atl_error *err)
{
    const struct atl_stream_wait wait = {deadline, stream->stop};
    for (;;) {
        short events = 0;
        enum atl_stream_step step = atl_stream_try_finish(stream, &events);
        if (step == ATL_STREAM_MOVED)
            return ATL_OK;
        if (step != ATL_STREAM_WAIT || atomic_load(&stream->aborted))
            return atl_stream_broke(stream, err);
        ATL_TRY(atl_stream_poll(stream->fd, events, &wait, err));
    }
}

void atl_stream_abort(struct atl_stream *stream)
{
    atomic_store(&stream->aborted, true);
    (void)shutdown(stream->fd, SHUT_RDWR); /* fails if the connection is already closed */
}

void atl_stream_close(struct atl_stream **pointer)
{
    struct atl_stream *stream = *pointer;
    *pointer = NULL;
    if (stream == NULL)
        return;
    SSL_free(stream->ssl);
    (void)close(stream->fd);
    ERR_clear_error();
    free(stream);
}

/* --- connecting --- */

static enum atl_code open_socket(const struct atl_stream_offer *offer, const struct atl_stream_wait *wait,
                                 int *ret_fd, struct atl_error *err)
{
    struct atl_socket_address to;
    if (!atl_socket_address_from_text(offer->address, offer->port, &to))
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a valid stream address", offer->address);
    int fd = socket(to.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a socket: %s", strerror(errno));
    atl_stream_set_socket(fd);
    enum atl_code code = ATL_OK;
    int error = connect(fd, &to.any, to.size) == 0 ? 0 : errno;
    if (error == EINPROGRESS) {
        socklen_t error_size = sizeof error;
        code = atl_stream_poll(fd, POLLOUT, wait, err);
        if (code == ATL_OK && getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &error_size) < 0)
            error = errno;
    }
    if (code == ATL_OK && error != 0)
        code = atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot reach %s port %u: %s", offer->address,
                        offer->port, strerror(error));
    if (code != ATL_OK) {
        (void)close(fd);
        return code;
    }
    *ret_fd = fd;
    return ATL_OK;
}

/* Accepts only the certificate of the offer. Dates and names are ignored. */
static int is_pinned(X509_STORE_CTX *store, void *user)
{
    const struct atl_stream_offer *offer = user;
    const X509 *shown = X509_STORE_CTX_get0_cert(store);
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned int size = 0;
    bool same = shown != NULL && X509_digest(shown, EVP_sha256(), digest, &size) == 1 &&
                size == ATL_STREAM_FINGERPRINT && atl_equal_secret(digest, offer->fingerprint, size);
    X509_STORE_CTX_set_error(store, same ? X509_V_OK : X509_V_ERR_CERT_REJECTED);
    return same ? 1 : 0;
}

static enum atl_code run_handshake(struct atl_stream *stream, const struct atl_stream_wait *wait,
                                   struct atl_error *err)
{
    for (;;) {
        short events = 0;
        enum atl_stream_step step = atl_stream_try_handshake(stream, &events);
        if (step == ATL_STREAM_MOVED)
            return ATL_OK;
        if (step != ATL_STREAM_WAIT && SSL_get_verify_result(stream->ssl) != X509_V_OK)
            return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                            "the other node's certificate is not the one that was announced");
        if (step != ATL_STREAM_WAIT)
            return atl_stream_broke(stream, err);
        ATL_TRY(atl_stream_poll(stream->fd, events, wait, err));
    }
}

static enum atl_code send_opening_frame(struct atl_stream *stream, const struct atl_stream_offer *offer,
                                        const char *channel, atl_ns deadline, struct atl_error *err)
{
    uint8_t frame[ATL_STREAM_FRAME_MAX];
    uint8_t answer = ATL_STREAM_REFUSED;
    size_t size = atl_stream_frame_pack(offer->token, channel, frame);
    if (size == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a valid channel name", channel);
    enum atl_code code = atl_stream_write(stream, frame, size, deadline, err);
    OPENSSL_cleanse(frame, sizeof frame);
    if (code == ATL_OK)
        code = atl_stream_read_all(stream, &answer, 1, deadline, err);
    if (code == ATL_OK && answer != ATL_STREAM_TAKEN)
        code = atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the other node refused the stream's token");
    return code;
}

enum atl_code atl_stream_connect_until(const struct atl_stream_offer *offer, const char *channel,
                                       const struct atl_stream_wait *wait, struct atl_stream **ret_stream,
                                       struct atl_error *err)
{
    struct atl_stream_offer pinned = *offer;
    int fd = -1;
    ATL_TRY(open_socket(offer, wait, &fd, err));
    SSL_CTX *context = atl_stream_context(false);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_cert_verify_callback(context, is_pinned, &pinned);
    SSL *ssl = SSL_new(context);
    SSL_CTX_free(context); /* the SSL holds it */
    atl_assert(ssl != NULL);
    int set = SSL_set_fd(ssl, fd);
    atl_assert(set == 1);
    SSL_set_connect_state(ssl);
    struct atl_stream *stream = atl_stream_new(ssl, fd, wait->stop);
    enum atl_code code = run_handshake(stream, wait, err);
    if (code == ATL_OK)
        code = send_opening_frame(stream, offer, channel, wait->deadline, err);
    OPENSSL_cleanse(&pinned, sizeof pinned);
    if (code != ATL_OK) {
        atl_stream_close(&stream);
        return code;
    }
    *ret_stream = stream;
    return ATL_OK;
}

enum atl_code atl_stream_connect(const struct atl_stream_offer *offer, const char *channel, atl_ns deadline,
                                 struct atl_stream **ret_stream, struct atl_error *err)
{
    const struct atl_stream_wait wait = {deadline, -1};
    return atl_stream_connect_until(offer, channel, &wait, ret_stream, err);
}
