/* Carries bytes between a client and its source. It reads from one side only when the other has taken all. */
#include <errno.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "console/worker.h"
#include "core/console/rfb.h"
#include "core/console/spice.h"
#include "core/console/term.h"
#include "io/random.h"

constexpr int PIECE = 16384; /* holds a whole TLS record, so OpenSSL never buffers input */
enum link_state { LINK_TOKEN, LINK_LOGIN, LINK_OPEN, LINK_CLOSING, LINK_ENDED };

constexpr atl_ns LOGIN_TIME = 30 * ATL_SECOND;

struct link_end {
    int fd; /* -1: none */
    struct atl_watch *watch;
    struct atl_buf unsent;
};

struct compute_console_link {
    struct compute_console_worker *worker;
    enum link_state state;
    atl_ns began_at;
    struct link_end client;
    struct link_end source;
    SSL *ssl;
    bool tls_wants_write;
    uint8_t token[COMPUTE_CONSOLE_TOKEN];
    size_t token_size;
    struct compute_term term;
    struct compute_rfb rfb;
    struct compute_spice spice;
    size_t record_size; /* of the TLS record at the start of client.unsent; 0: not yet known */
};

static bool is_kind(const struct compute_console_link *link, Atoll__Console__V1__Work__Kind kind)
{
    return link->worker->work->kind == kind;
}

/* --- reading and writing; the results are a count, 0 for "not now", and -1 for the end --- */

static ssize_t plain_result(ssize_t count)
{
    if (count > 0)
        return count;
    return count < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : -1;
}

static ssize_t tls_result(struct compute_console_link *link, int count)
{
    int error = SSL_get_error(link->ssl, count);
    ERR_clear_error();
    link->tls_wants_write = error == SSL_ERROR_WANT_WRITE;
    if (count > 0)
        return count;
    return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? 0 : -1;
}

/* Writes each SPICE message in records of its own. */
static ssize_t write_records(struct compute_console_link *link)
{
    const struct atl_buf *unsent = &link->client.unsent;
    size_t at = 0;
    while (at < unsent->length) {
        if (link->record_size == 0)
            link->record_size =
                compute_spice_read_server(&link->spice, unsent->data + at, unsent->length - at);
        ssize_t count = tls_result(link, SSL_write(link->ssl, unsent->data + at, (int)link->record_size));
        if (count < 0)
            return -1;
        if (count == 0)
            break;
        at += (size_t)count;
        link->record_size -= (size_t)count;
    }
    return (ssize_t)at;
}

static bool flush_end(struct compute_console_link *link, struct link_end *end)
{
    struct atl_buf *unsent = &end->unsent;
    if (unsent->length == 0)
        return true;
    ssize_t count = end == &link->client && link->ssl != NULL
                        ? write_records(link)
                        : plain_result(write(end->fd, unsent->data, unsent->length));
    if (count < 0)
        return false;
    unsent->length -= (size_t)count;
    memmove(unsent->data, unsent->data + count, unsent->length);
    return true;
}

/* --- the client's protocol --- */

static void fail_link(struct compute_console_link *link, const char *reason)
{
    (void)atl_fail(&link->worker->error, ATL_E_STATE, NULL, "%s", reason);
    link->state = LINK_CLOSING;
}

static bool open_source(struct compute_console_link *link)
{
    bool is_open =
        compute_console_source_open(link->worker, &link->source.fd, &link->worker->error) == ATL_OK;
    link->state = is_open ? LINK_OPEN : LINK_CLOSING;
    return is_open;
}

static size_t read_terminal(struct compute_console_link *link, const char *bytes, size_t size)
{
    size_t used = 0;
    enum compute_term_event event = compute_term_read(&link->term, bytes, size, &link->source.unsent, &used);
    if (event == COMPUTE_TERM_FAULT) {
        fail_link(link, link->state == LINK_LOGIN ? "the client sent a wrong user or ticket"
                                                  : "the client sent an invalid message");
    } else if (event == COMPUTE_TERM_ADMITTED && is_kind(link, ATOLL__CONSOLE__V1__WORK__KIND__EXEC)) {
        if (used < size) {
            fail_link(link, "the client did not wait for OK");
            return used;
        }
        atl_watch_free(ATL_STEAL(link->client.watch));
        link->worker->exec_fd = ATL_STEAL_FD(link->client.fd);
        link->state = LINK_ENDED;
    } else if (event == COMPUTE_TERM_ADMITTED) {
        atl_buf_text(&link->client.unsent, "OK");
        if (!open_source(link))
            atl_buf_printf(&link->client.unsent, "%s\r\n", link->worker->error.text);
    } else if (event == COMPUTE_TERM_RESIZED && is_kind(link, ATOLL__CONSOLE__V1__WORK__KIND__PROGRAM)) {
        const struct winsize window = {.ws_col = link->term.columns, .ws_row = link->term.rows};
        (void)ioctl(link->source.fd, TIOCSWINSZ, &window); /* the old size stays */
    }
    return used;
}

static size_t read_vnc_login(struct compute_console_link *link, const char *bytes, size_t size)
{
    size_t used = 0;
    enum compute_rfb_event event = compute_rfb_read(&link->rfb, bytes, size, &link->client.unsent, &used);
    if (event == COMPUTE_RFB_FAULT)
        fail_link(link, "the VNC authentication failed");
    else if (event == COMPUTE_RFB_ADMITTED)
        (void)open_source(link);
    return used;
}

static void read_client(struct compute_console_link *link)
{
    char bytes[PIECE];
    ssize_t count = link->ssl != NULL ? tls_result(link, SSL_read(link->ssl, bytes, sizeof bytes))
                                      : plain_result(read(link->client.fd, bytes, sizeof bytes));
    if (count < 0) {
        link->state = LINK_ENDED;
        return;
    }
    if (link->ssl != NULL)
        compute_spice_read_client(&link->spice, bytes, (size_t)count);
    bool is_terminal = is_kind(link, ATOLL__CONSOLE__V1__WORK__KIND__PROGRAM) ||
                       is_kind(link, ATOLL__CONSOLE__V1__WORK__KIND__SERIAL) ||
                       is_kind(link, ATOLL__CONSOLE__V1__WORK__KIND__EXEC);
    for (size_t at = 0, size = (size_t)count; at < size && link->state <= LINK_OPEN;) {
        if (is_terminal) {
            at += read_terminal(link, bytes + at, size - at);
        } else if (link->state == LINK_LOGIN) {
            at += read_vnc_login(link, bytes + at, size - at);
        } else {
            atl_buf_add(&link->source.unsent, bytes + at, size - at);
            at = size;
        }
    }
}

static void begin_protocol(struct compute_console_link *link)
{
    link->worker->was_connected = true;
    link->state = LINK_LOGIN;
    link->term.login = link->rfb.password = link->worker->work->secret;
    if (is_kind(link, ATOLL__CONSOLE__V1__WORK__KIND__SCREEN)) {
        atl_random_bytes_or_abort(link->rfb.challenge, sizeof link->rfb.challenge);
        atl_buf_text(&link->client.unsent, COMPUTE_RFB_VERSION);
    } else if (is_kind(link, ATOLL__CONSOLE__V1__WORK__KIND__SPICE) && open_source(link)) {
        link->ssl = SSL_new(link->worker->tls); /* the source checks the password */
        int set = link->ssl != NULL ? SSL_set_fd(link->ssl, link->client.fd) : 0;
        atl_assert(set == 1);
        SSL_set_accept_state(link->ssl);
    }
}

static void read_token(struct compute_console_link *link)
{
    const ProtobufCBinaryData *token = &link->worker->work->token;
    ssize_t count = plain_result(
        read(link->client.fd, link->token + link->token_size, sizeof link->token - link->token_size));
    link->token_size += count > 0 ? (size_t)count : 0;
    if (count >= 0 && link->token_size < sizeof link->token)
        return;
    if (count > 0 && token->len == sizeof link->token &&
        atl_equal_secret(token->data, link->token, token->len))
        begin_protocol(link);
    else
        link->state = LINK_ENDED;
}

static void read_source(struct compute_console_link *link)
{
    char bytes[PIECE];
    ssize_t count = plain_result(read(link->source.fd, bytes, sizeof bytes));
    if (count > 0)
        atl_buf_add(&link->client.unsent, bytes, (size_t)count);
    else if (count < 0 || link->worker->has_program_ended)
        link->state = LINK_CLOSING;
}

/* --- the loop --- */

/* The worker steps every link after each round of the loop, so a watch only has to end the round. */
static void on_ready(void *user, unsigned int events)
{
    struct compute_console_link *link = user;
    /* A client that has left must not wait behind input that its source does not take. */
    if ((events & ATL_HANGUP) != 0 && link->source.unsent.length > 0)
        link->state = LINK_ENDED;
}

static void watch_end(struct compute_console_link *link, struct link_end *end, bool reads, bool writes)
{
    unsigned int events = (reads ? ATL_READ : 0U) | (writes ? ATL_WRITE : 0U);
    if (end->fd < 0 || (events == 0 && end == &link->source)) /* or a hangup would end every round */
        atl_watch_free(ATL_STEAL(end->watch));
    else if (end->watch == NULL)
        end->watch = atl_loop_fd(link->worker->loop, end->fd, events, on_ready, link);
    else
        atl_watch_set(end->watch, events);
}

bool compute_console_link_step(struct compute_console_link *link)
{
    if (link->state == LINK_TOKEN)
        read_token(link);
    if ((link->state == LINK_LOGIN || link->state == LINK_OPEN) && link->source.unsent.length == 0)
        read_client(link);
    if (link->state == LINK_OPEN && link->client.unsent.length == 0)
        read_source(link);
    if (link->state == LINK_OPEN && !flush_end(link, &link->source))
        link->state = LINK_CLOSING;
    if (link->state <= LINK_LOGIN && atl_clock_monotonic() - link->began_at > LOGIN_TIME)
        fail_link(link, "the client did not log in");
    if (link->state == LINK_ENDED || !flush_end(link, &link->client))
        return false;
    bool owes_client = link->client.unsent.length > 0;
    bool owes_source = link->source.unsent.length > 0;
    bool is_open = link->state == LINK_OPEN;
    watch_end(link, &link->client, link->state <= LINK_OPEN && !owes_source,
              owes_client || link->tls_wants_write);
    watch_end(link, &link->source, is_open && !owes_client, is_open && owes_source);
    return link->state != LINK_CLOSING || owes_client;
}

struct compute_console_link *compute_console_link_new(struct compute_console_worker *worker, int fd)
{
    struct compute_console_link *link = atl_new0(struct compute_console_link);
    link->worker = worker;
    link->began_at = atl_clock_monotonic();
    link->client.fd = fd;
    link->source.fd = -1;
    return link;
}

static void close_end(struct link_end *end)
{
    atl_watch_free(end->watch);
    atl_buf_done(&end->unsent);
    if (end->fd >= 0)
        (void)close(end->fd);
}

void compute_console_link_free(struct compute_console_link **link)
{
    if (*link == NULL)
        return;
    SSL_free((*link)->ssl);
    close_end(&(*link)->client);
    close_end(&(*link)->source);
    free(ATL_STEAL(*link));
}
