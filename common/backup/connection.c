/* One TLS connection to a backup server. */
#include "backup/connection.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "io/fs.h"
#include "tls/context.h"

constexpr int KEEPALIVE_SECONDS = 60;

static BIO_METHOD *output_method;

/* TLS writes to memory. One system call then sends many records, and never raises SIGPIPE. */
static int on_tls_output(BIO *bio, const char *bytes, int size)
{
    struct atl_pbs_connection *connection = BIO_get_data(bio);
    atl_buf_add(&connection->unsent, bytes, (size_t)size);
    return size;
}

static long on_tls_control(BIO *, int command, long, void *)
{
    return command == BIO_CTRL_FLUSH;
}

static void make_output_method(void)
{
    output_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "backup connection");
    atl_assert(output_method);
    BIO_meth_set_write(output_method, on_tls_output);
    BIO_meth_set_ctrl(output_method, on_tls_control);
}

SSL_CTX *atl_pbs_tls_new(bool use_authorities)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_output_method);
    SSL_CTX *tls = atl_tls_context_new(
        &(struct atl_tls_options){.bulk_read_bytes = ATL_TLS_TWO_RECORDS, .never_blocks = true});
    if (use_authorities)
        SSL_CTX_set_default_verify_paths(tls);
    return tls;
}

static bool wait_for(struct pollfd *fds, size_t count, atl_ns deadline)
{
    for (;;) {
        atl_ns left = deadline - atl_clock_monotonic();
        if (left <= 0)
            return false;
        if (poll(fds, count, left > ATL_HOUR ? 3600000 : (int)(left / ATL_MS) + 1) > 0)
            return true;
    }
}

bool atl_pbs_connection_wait(const struct atl_pbs_connection *connection, int wake_fd, atl_ns deadline)
{
    struct pollfd fds[] = {{connection->fd, connection->unsent.length ? POLLIN | POLLOUT : POLLIN, 0},
                           {wake_fd, POLLIN, 0}};
    return wait_for(fds, ATL_COUNT(fds), deadline);
}

/* Returns the socket, or -1 with errno. */
static int connect_address(const struct addrinfo *address, atl_ns deadline)
{
    ATL_CLOSE_AT_EXIT int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || (connect(fd, address->ai_addr, address->ai_addrlen) < 0 && errno != EINPROGRESS))
        return -1;
    int failure = ETIMEDOUT, on = 1, idle = KEEPALIVE_SECONDS;
    socklen_t size = sizeof failure;
    if (wait_for(&(struct pollfd){fd, POLLOUT, 0}, 1, deadline))
        getsockopt(fd, SOL_SOCKET, SO_ERROR, &failure, &size);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
    errno = failure;
    return failure ? -1 : ATL_STEAL_FD(fd);
}

static enum atl_code connect_socket(const struct atl_pbs_repository *repository, atl_ns deadline, int *ret_fd,
                                    struct atl_error *err)
{
    char port[8];
    snprintf(port, sizeof port, "%u", repository->port);
    struct addrinfo *addresses = NULL;
    int result =
        getaddrinfo(repository->server, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &addresses);
    if (result != 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot find the backup server %s: %s",
                        repository->server, gai_strerror(result));
    int fd = -1, failure = 0;
    for (const struct addrinfo *address = addresses; address && fd < 0; address = address->ai_next) {
        atl_ns now = atl_clock_monotonic(); /* a silent address leaves time for the next one */
        fd = connect_address(address, address->ai_next ? now + (deadline - now) / 2 : deadline);
        failure = errno;
    }
    freeaddrinfo(addresses);
    if (fd < 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot connect to the backup server %s, port %s: %s",
                        repository->server, port, strerror(failure));
    *ret_fd = fd;
    return ATL_OK;
}

static enum atl_code shake_hands(struct atl_pbs_connection *connection, const char *server, atl_ns deadline,
                                 struct atl_error *err)
{
    for (;;) {
        ERR_clear_error();
        int result = SSL_connect(connection->tls);
        if (result == 1)
            return ATL_OK;
        if (SSL_get_error(connection->tls, result) != SSL_ERROR_WANT_READ ||
            atl_pbs_connection_flush(connection) < 0) {
            const char *reason = ERR_reason_error_string(ERR_get_error());
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                            "the TLS handshake with the backup server %s failed: %s", server,
                            reason ? reason : "the connection ended");
        }
        if (!atl_pbs_connection_wait(connection, -1, deadline))
            return atl_fail(err, ATL_E_DEADLINE, NULL, "the backup server %s did not answer in time", server);
    }
}

static enum atl_code check_certificate(SSL *tls, const struct atl_pbs_repository *repository,
                                       struct atl_error *err)
{
    struct atl_pbs_digest actual, pinned;
    const X509 *certificate = SSL_get0_peer_certificate(tls);
    if (!certificate || X509_digest(certificate, EVP_sha256(), actual.bytes, NULL) != 1)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the backup server %s has no certificate",
                        repository->server);
    char text[ATL_PBS_FINGERPRINT_TEXT_SIZE];
    atl_pbs_fingerprint_to_text(&actual, text);
    if (repository->fingerprint) {
        if (atl_pbs_fingerprint_from_text(repository->fingerprint, &pinned) &&
            atl_pbs_digest_equal(&actual, &pinned))
            return ATL_OK;
        return atl_fail(err, ATL_E_UNAVAILABLE, "fingerprint",
                        "the certificate of the backup server %s has the fingerprint %s instead of %s",
                        repository->server, text, repository->fingerprint);
    }
    long result = SSL_get_verify_result(tls);
    if (result == X509_V_OK)
        return ATL_OK;
    return atl_fail(err, ATL_E_UNAVAILABLE, "fingerprint",
                    "the certificate of the backup server %s is not trusted (%s); its fingerprint is %s",
                    repository->server, X509_verify_cert_error_string(result), text);
}

enum atl_code atl_pbs_connect(SSL_CTX *tls, const struct atl_pbs_repository *repository, atl_ns deadline,
                              struct atl_pbs_connection **ret_connection, struct atl_error *err)
{
    int fd = -1;
    ATL_TRY(connect_socket(repository, deadline, &fd, err));
    struct atl_pbs_connection *connection = atl_new0(struct atl_pbs_connection);
    connection->fd = fd;
    connection->tls = SSL_new(tls);
    BIO *input = BIO_new_socket(fd, BIO_NOCLOSE), *output = BIO_new(output_method);
    atl_assert(connection->tls && input && output);
    BIO_set_data(output, connection);
    BIO_set_init(output, 1);
    SSL_set_bio(connection->tls, input, output);
    enum atl_code code = ATL_OK;
    if (!atl_tls_expect_server(connection->tls, repository->server))
        code = atl_fail(err, ATL_E_UNAVAILABLE, "server", "'%s' is not a host name", repository->server);
    if (code == ATL_OK)
        code = shake_hands(connection, repository->server, deadline, err);
    if (code == ATL_OK)
        code = check_certificate(connection->tls, repository, err);
    if (code == ATL_OK)
        *ret_connection = connection;
    else
        atl_pbs_connection_free(connection);
    return code;
}

void atl_pbs_connection_free(struct atl_pbs_connection *connection)
{
    if (!connection)
        return;
    SSL_free(connection->tls);
    ERR_clear_error();
    close(connection->fd);
    atl_buf_done(&connection->unsent);
    free(connection);
}

bool atl_pbs_connection_queue(struct atl_pbs_connection *connection, const void *bytes, size_t size)
{
    size_t written = 0;
    return size == 0 || SSL_write_ex(connection->tls, bytes, size, &written) == 1;
}

ssize_t atl_pbs_connection_flush(struct atl_pbs_connection *connection)
{
    struct atl_buf *unsent = &connection->unsent;
    if (unsent->length == 0)
        return 0;
    ssize_t sent = send(connection->fd, unsent->data + connection->sent, unsent->length - connection->sent,
                        MSG_NOSIGNAL);
    if (sent < 0)
        return errno == EAGAIN || errno == EINTR ? 0 : -1;
    connection->sent += (size_t)sent;
    if (connection->sent == unsent->length) {
        connection->sent = 0;
        atl_buf_reset(unsent);
    }
    return sent;
}

ssize_t atl_pbs_connection_read(struct atl_pbs_connection *connection, void *bytes, size_t size)
{
    size_t length = 0;
    if (ERR_peek_error())
        ERR_clear_error();
    if (SSL_read_ex(connection->tls, bytes, size, &length) == 1)
        return (ssize_t)length;
    return SSL_get_error(connection->tls, 0) == SSL_ERROR_WANT_READ ? 0 : -1;
}
