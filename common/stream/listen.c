/* The listening side of streams. Each listener has its own temporary certificate. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/x509.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "io/loop.h"
#include "io/random.h"
#include "io/socket_address.h"
#include "stream/internal.h"
#include "stream/tls.h"

constexpr int HANDSHAKES_MAX = 8;
constexpr int BACKLOG = 16;
constexpr int CERTIFICATE_DAYS = 30;
constexpr atl_ns HANDSHAKE_TIMEOUT = 5 * ATL_SECOND;

/* A connection that is not authenticated yet. */
struct handshake {
    struct atl_stream *stream; /* NULL: the slot is free */
    bool has_tls;              /* TLS is established; the opening frame is next */
    short events;              /* poll events to wait for */
    atl_ns deadline;
    size_t received_bytes;
    uint8_t bytes[ATL_STREAM_FRAME_MAX + 1]; /* one extra byte, to detect and reject excess data */
};

struct atl_stream_server {
    int fd;
    SSL_CTX *context;
    atomic_bool aborted;
    uint8_t token[ATL_STREAM_TOKEN];
    struct handshake handshakes[HANDSHAKES_MAX];
};

/* --- the certificate --- */

static X509 *create_certificate(EVP_PKEY *key)
{
    X509 *certificate = X509_new();
    atl_assert(certificate != NULL);
    X509_NAME *name = X509_get_subject_name(certificate);
    int good = X509_set_version(certificate, X509_VERSION_3) == 1 &&
               ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1) == 1 &&
               X509_gmtime_adj(X509_getm_notBefore(certificate), -86400L) != NULL &&
               X509_gmtime_adj(X509_getm_notAfter(certificate), CERTIFICATE_DAYS * 86400L) != NULL &&
               X509_set_pubkey(certificate, key) == 1 &&
               X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const unsigned char *)"atoll stream", -1,
                                          -1, 0) == 1 &&
               X509_set_issuer_name(certificate, name) == 1 && X509_sign(certificate, key, EVP_sha256()) > 0;
    atl_assert(good);
    return certificate;
}

static void load_certificate(SSL_CTX *context, uint8_t fingerprint[ATL_STREAM_FINGERPRINT])
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    atl_assert(key != NULL);
    X509 *certificate = create_certificate(key);
    unsigned int size = ATL_STREAM_FINGERPRINT;
    int good = X509_digest(certificate, EVP_sha256(), fingerprint, &size) == 1 &&
               SSL_CTX_use_certificate(context, certificate) == 1 &&
               SSL_CTX_use_PrivateKey(context, key) == 1;
    atl_assert(good);
    X509_free(certificate);
    EVP_PKEY_free(key);
}

SSL_CTX *atl_stream_server_context(void)
{
    uint8_t fingerprint[ATL_STREAM_FINGERPRINT];
    SSL_CTX *context = atl_stream_context(true);
    load_certificate(context, fingerprint);
    return context;
}

void atl_stream_preload(void)
{
    SSL_CTX_free(atl_stream_server_context());
}

/* --- listening --- */

/* Tries every port of the stream range, starting at a random one. */
static enum atl_code bind_any(int fd, struct sockaddr *address, socklen_t size, uint16_t *ret_port,
                              struct atl_error *err)
{
    const unsigned int ports = ATL_STREAM_PORT_LAST - ATL_STREAM_PORT_FIRST + 1;
    uint16_t first = 0;
    atl_random_bytes_or_abort(&first, sizeof first);
    for (unsigned int i = 0; i < ports; i++) {
        uint16_t port = (uint16_t)(ATL_STREAM_PORT_FIRST + (first + i) % ports);
        in_port_t wire = htons(port);
        if (address->sa_family == AF_INET)
            memcpy((char *)address + offsetof(struct sockaddr_in, sin_port), &wire, sizeof wire);
        else
            memcpy((char *)address + offsetof(struct sockaddr_in6, sin6_port), &wire, sizeof wire);
        if (bind(fd, address, size) == 0 && listen(fd, BACKLOG) == 0) {
            *ret_port = port;
            return ATL_OK;
        }
        if (errno != EADDRINUSE)
            return atl_fail(err, ATL_E_IO, NULL, "cannot listen for a stream: %s", strerror(errno));
    }
    return atl_fail(err, ATL_E_LIMIT, NULL, "all ports for streams are in use (%d to %d)",
                    ATL_STREAM_PORT_FIRST, ATL_STREAM_PORT_LAST);
}

static enum atl_code open_listener(const char *address, int *ret_fd, uint16_t *ret_port,
                                   struct atl_error *err)
{
    struct atl_socket_address at;
    if (!atl_socket_address_from_text(address, 0, &at))
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a valid address to listen on", address);
    int fd = socket(at.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a socket: %s", strerror(errno));
    enum atl_code code = bind_any(fd, &at.any, at.size, ret_port, err);
    if (code != ATL_OK) {
        (void)close(fd);
        return code;
    }
    *ret_fd = fd;
    return ATL_OK;
}

enum atl_code atl_stream_listen(const char *address, struct atl_stream_server **ret_server,
                                struct atl_stream_offer *ret_offer, struct atl_error *err)
{
    struct atl_stream_offer offer = {0};
    int fd = -1;
    if (!atl_copy(offer.address, sizeof offer.address, address))
        return atl_fail(err, ATL_E_INVALID, NULL, "the address to listen on is too long");
    ATL_TRY(open_listener(address, &fd, &offer.port, err));
    struct atl_stream_server *server = atl_new0(struct atl_stream_server);
    server->fd = fd;
    server->context = atl_stream_context(true);
    load_certificate(server->context, offer.fingerprint);
    atl_random_bytes_or_abort(offer.token, sizeof offer.token);
    memcpy(server->token, offer.token, sizeof server->token);
    *ret_server = server;
    *ret_offer = offer;
    return ATL_OK;
}

void atl_stream_server_abort(struct atl_stream_server *server)
{
    atomic_store(&server->aborted, true);
    (void)shutdown(server->fd, SHUT_RDWR); /* wakes a thread in poll() */
}

void atl_stream_server_close(struct atl_stream_server **pointer)
{
    struct atl_stream_server *server = *pointer;
    *pointer = NULL;
    if (server == NULL)
        return;
    for (size_t i = 0; i < HANDSHAKES_MAX; i++)
        atl_stream_close(&server->handshakes[i].stream);
    SSL_CTX_free(server->context);
    (void)close(server->fd);
    OPENSSL_cleanse(server->token, sizeof server->token);
    free(server);
}

/* --- handshakes --- */

static struct handshake *find_free_slot(struct atl_stream_server *server)
{
    for (size_t i = 0; i < HANDSHAKES_MAX; i++) {
        if (server->handshakes[i].stream == NULL)
            return &server->handshakes[i];
    }
    return NULL;
}

static void accept_connection(struct atl_stream_server *server)
{
    struct handshake *slot = find_free_slot(server);
    atl_assert(slot != NULL); /* the listener is polled only if a slot is free */
    int fd = accept4(server->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0)
        return; /* the client left, or we are out of descriptors; retry later */
    atl_stream_set_socket(fd);
    SSL *ssl = SSL_new(server->context);
    atl_assert(ssl != NULL);
    int set = SSL_set_fd(ssl, fd);
    atl_assert(set == 1);
    SSL_set_accept_state(ssl);
    *slot = (struct handshake){.stream = atl_stream_new(ssl, fd, -1),
                               .events = POLLIN,
                               .deadline = atl_clock_monotonic() + HANDSHAKE_TIMEOUT};
}

/* Sends one byte, which always fits into the buffer of a new connection. */
static bool send_verdict(struct atl_stream *stream, uint8_t byte)
{
    size_t written = 0;
    short events = 0;
    return atl_stream_try_write(stream, &byte, 1, &written, &events) == ATL_STREAM_MOVED;
}

/* Returns true and fills *ret if the client is accepted. Otherwise it needs more data or was closed. */
static bool continue_handshake(const struct atl_stream_server *server, struct handshake *handshake,
                               struct atl_stream_frame *ret)
{
    enum atl_stream_frame_state state = ATL_STREAM_FRAME_SHORT;
    enum atl_stream_step step = ATL_STREAM_MOVED;
    if (!handshake->has_tls) {
        step = atl_stream_try_handshake(handshake->stream, &handshake->events);
        handshake->has_tls = step == ATL_STREAM_MOVED;
    }
    while (step == ATL_STREAM_MOVED && state == ATL_STREAM_FRAME_SHORT) {
        size_t got = 0;
        step = atl_stream_try_read(handshake->stream, handshake->bytes + handshake->received_bytes,
                                   sizeof handshake->bytes - handshake->received_bytes, &got,
                                   &handshake->events);
        handshake->received_bytes += step == ATL_STREAM_MOVED ? got : 0;
        state = atl_stream_frame_unpack(handshake->bytes, handshake->received_bytes, ret);
    }
    if (step == ATL_STREAM_WAIT && state == ATL_STREAM_FRAME_SHORT)
        return false;
    bool good =
        state == ATL_STREAM_FRAME_WHOLE && atl_equal_secret(ret->token, server->token, ATL_STREAM_TOKEN);
    if (handshake->has_tls && step == ATL_STREAM_MOVED)
        good = send_verdict(handshake->stream, good ? ATL_STREAM_TAKEN : ATL_STREAM_REFUSED) && good;
    if (!good)
        atl_stream_close(&handshake->stream);
    return good;
}

/* Closes the handshakes that timed out. Returns the next timeout, or `deadline` if that is earlier. */
static atl_ns expire_handshakes(struct atl_stream_server *server, atl_ns now, atl_ns deadline)
{
    atl_ns until = deadline;
    for (size_t i = 0; i < HANDSHAKES_MAX; i++) {
        struct handshake *handshake = &server->handshakes[i];
        if (handshake->stream != NULL && handshake->deadline <= now)
            atl_stream_close(&handshake->stream);
        if (handshake->stream != NULL && handshake->deadline < until)
            until = handshake->deadline;
    }
    return until;
}

/* Polls the handshakes, the listener and the stop descriptor, in this order in `fds`. */
static enum atl_code poll_server(struct atl_stream_server *server, const struct atl_stream_wait *wait,
                                 struct pollfd fds[HANDSHAKES_MAX + 2], struct atl_error *err)
{
    atl_ns now = atl_clock_monotonic();
    atl_ns until = expire_handshakes(server, now, wait->deadline);
    if (wait->deadline <= now)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "the other node did not connect to the stream in time");
    for (size_t i = 0; i < HANDSHAKES_MAX; i++) {
        const struct handshake *handshake = &server->handshakes[i];
        fds[i] = (struct pollfd){.fd = handshake->stream != NULL ? handshake->stream->fd : -1,
                                 .events = handshake->events};
    }
    fds[HANDSHAKES_MAX] =
        (struct pollfd){.fd = find_free_slot(server) != NULL ? server->fd : -1, .events = POLLIN};
    fds[HANDSHAKES_MAX + 1] = (struct pollfd){.fd = wait->stop, .events = POLLIN};
    atl_ns remaining = until - now;
    int ms = remaining > ATL_MINUTE ? 60000 : (int)(remaining / ATL_MS) + 1;
    if (poll(fds, HANDSHAKES_MAX + 2, ms) < 0 && errno != EINTR)
        return atl_fail(err, ATL_E_IO, NULL, "cannot wait for a stream: %s", strerror(errno));
    if (atomic_load(&server->aborted) || fds[HANDSHAKES_MAX + 1].revents != 0)
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the stream was cancelled");
    return ATL_OK;
}

enum atl_code atl_stream_accept_until(struct atl_stream_server *server, const struct atl_stream_wait *wait,
                                      struct atl_stream **ret_stream,
                                      char ret_channel[ATL_STREAM_CHANNEL_MAX + 1], struct atl_error *err)
{
    for (;;) {
        struct pollfd fds[HANDSHAKES_MAX + 2] = {0};
        ATL_TRY(poll_server(server, wait, fds, err));
        for (size_t i = 0; i < HANDSHAKES_MAX; i++) {
            struct atl_stream_frame frame;
            struct handshake *handshake = &server->handshakes[i];
            if (fds[i].fd < 0 || fds[i].revents == 0 || !continue_handshake(server, handshake, &frame))
                continue;
            handshake->stream->stop = wait->stop;
            *ret_stream = ATL_STEAL(handshake->stream);
            memcpy(ret_channel, frame.channel, sizeof frame.channel);
            ERR_clear_error();
            return ATL_OK;
        }
        if (fds[HANDSHAKES_MAX].revents != 0)
            accept_connection(server);
    }
}

enum atl_code atl_stream_accept(struct atl_stream_server *server, atl_ns deadline,
                                struct atl_stream **ret_stream, char ret_channel[ATL_STREAM_CHANNEL_MAX + 1],
                                struct atl_error *err)
{
    const struct atl_stream_wait wait = {deadline, -1};
    return atl_stream_accept_until(server, &wait, ret_stream, ret_channel, err);
}
