/*
 * Fuzzes the HTTP/2 of a session, through the shared server. The input is the frames after the client's
 * preface. This file replaces the session: it answers each request with a reply of the requested size.
 */
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "store/server/exchange.h"

constexpr int REPLY_BYTES_MAX = 100000;
constexpr int SLICE_BYTES = 100;
constexpr int LAST_ROUNDS = 8;

struct client {
    int fd;
    const uint8_t *unsent;
    size_t unsent_size;
    int quiet_rounds;
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* In each round, discards the answers and sends a slice. Leaves a few rounds after the last one. */
static void on_round(void *user, unsigned int)
{
    struct client *client = user;
    static char answers[1 << 16];
    while (recv(client->fd, answers, sizeof answers, MSG_DONTWAIT) > 0)
        continue;

    const size_t size = client->unsent_size < SLICE_BYTES ? client->unsent_size : SLICE_BYTES;
    const ssize_t sent = send(client->fd, client->unsent, size, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent > 0) {
        client->unsent += sent;
        client->unsent_size -= (size_t)sent;
    } else if (++client->quiet_rounds == LAST_ROUNDS) {
        (void)shutdown(client->fd, SHUT_RDWR);
    }
}

bool backup_session_is_chunk_call(const struct backup_session *, const struct backup_call *call)
{
    return strstr(call->request.path, "chunk") != NULL;
}

static enum atl_code read_size(struct backup_call *call, const struct atl_buf *body, size_t *ret_size)
{
    enum atl_code code = backup_request_read_params(&call->request, body, &call->error);
    if (code != ATL_OK)
        return code;
    *ret_size = backup_param_number(&call->request, "size", 0) % REPLY_BYTES_MAX;
    return backup_params_check(&call->request, &call->error);
}

static void fill_reply(struct backup_call *call, size_t size)
{
    static const char zeros[REPLY_BYTES_MAX];
    call->is_binary = size % 2 == 0;
    atl_buf_add(&call->reply, zeros, size);
}

enum atl_code backup_session_begin_chunk(struct backup_session *, struct backup_call *call,
                                         struct backup_chunk_job *ret_job)
{
    return read_size(call, NULL, &ret_job->size);
}

enum atl_code backup_session_move_chunk(struct backup_session *, struct backup_call *call,
                                        const struct backup_chunk_job *job, struct backup_checker *)
{
    fill_reply(call, job->size);
    return job->size == 1 ? atl_fail(&call->error, ATL_E_INVALID, NULL, "bad chunk") : ATL_OK;
}

void backup_session_end_chunk(struct backup_session *, const struct backup_chunk_job *job)
{
    atl_assert(job->size != 1);
}

enum atl_code backup_session_serve(struct backup_session *, struct backup_call *call)
{
    size_t size = 0;
    enum atl_code code = read_size(call, &call->body, &size);
    fill_reply(call, size);
    return code;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char start[] = "GET /backup HTTP/1.1\r\nHost: x\r\n\r\n"
                                "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"; /* and empty settings */
    int fds[2];
    atl_assert(socketpair(AF_UNIX, SOCK_STREAM, 0, fds) == 0);
    atl_assert(write(fds[0], start, sizeof start - 1) == sizeof start - 1);
    struct backup_link link;
    backup_link_init(&link, true);
    backup_link_set_timeout(&link, ATL_MINUTE);
    atl_http_server_take_connection(link.server, fds[1]);

    struct backup_exchange *exchange = backup_link_next(&link);
    atl_assert(exchange != NULL);
    backup_exchange_upgrade(exchange, "fuzz");
    backup_exchange_drop(exchange);

    struct client client = {.fd = fds[0], .unsent = data, .unsent_size = size};
    (void)atl_loop_fd(link.loop, client.fd, ATL_READ | ATL_WRITE, on_round, &client);
    backup_link_serve_session(&link, NULL);
    backup_link_done(&link);
    return close(client.fd);
}
