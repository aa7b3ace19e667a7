/*
 * The streams to a site. Only the gateway and root can open the folder of their sockets, so the token of an
 * offer is one fixed byte. A download reads it last: the kernel resets a connection that closes with unread
 * bytes, so a part never looks complete.
 */
#include "link/stream.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "atoll/console/v1/console.msg.h"
#include "atoll/site/v1/view.msg.h"
#include "http/websocket.h"
#include "io/fs.h"
#include "io/random.h"
#include "pure/codec/pack.h"
#include "pure/formats/url.h"

constexpr int ACCEPT_MS = 10000;
constexpr int STALL_S = 60;
constexpr int PIECE = 16384;
constexpr int REFUSAL_MAX_BYTES = 1 << 16;

struct stream_op {
    const struct site_stream *stream;
    struct atl_http_client *client;
    struct atl_http_call request;
    struct atl_buf refusal; /* the body of a download that has failed */
    bool has_offered;
    int fd;
};

static enum atl_code make_offer(struct stream_op *op, const char *filename, struct atl_error *err)
{
    struct atl_arena *arena = op->stream->arena;
    uint64_t name = 0;
    atl_random_bytes_or_abort(&name, sizeof name);
    char *path = atl_arena_format(arena, "%s/stream/site-agent/%016" PRIx64, op->stream->run_dir, name);
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_CLOSE_AT_EXIT int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (listener < 0 || !atl_copy(address.sun_path, sizeof address.sun_path, path) ||
        bind(listener, (const struct sockaddr *)&address, sizeof address) != 0 || chmod(path, 0660) != 0 ||
        listen(listener, 1) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create the socket '%s': %s", path, strerror(errno));

    Atoll__Site__V1__Answer *answer = site_answer_new(200, "{}", arena);
    answer->offer = pb_console_offer_new(arena);
    answer->offer->socket = path;
    pb_console_offer_set_token(answer->offer, "+", 1);
    pb_site_answer_set_filename(answer, filename);
    op->has_offered = true;
    op->stream->offer(answer, op->stream->user);

    if (poll(&(struct pollfd){listener, POLLIN, 0}, 1, ACCEPT_MS) == 1)
        op->fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    (void)unlink(path);
    if (op->fd < 0)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "nobody has taken the stream");
    const struct timeval stall = {.tv_sec = STALL_S};
    (void)setsockopt(op->fd, SOL_SOCKET, SO_SNDTIMEO, &stall, sizeof stall);
    (void)setsockopt(op->fd, SOL_SOCKET, SO_RCVTIMEO, &stall, sizeof stall);
    return ATL_OK;
}

static void read_token(const struct stream_op *op)
{
    char token = 0;
    (void)!read(op->fd, &token, 1);
}

static void relay_console(const struct stream_op *op, struct atl_websocket *websocket, int remote_fd)
{
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    while (!atomic_load(op->stream->cancel)) {
        bool is_blocked = false;
        atl_buf_reset(&output);
        const enum atl_code code = atl_websocket_exchange(websocket, &input, &output, &is_blocked, NULL);
        if (!atl_write_all(op->fd, output.data, output.length) || code != ATL_OK)
            return;

        /* After a read, TLS may hold more bytes than the socket shows. */
        struct pollfd waits[] = {{is_blocked ? -1 : op->fd, POLLIN, 0},
                                 {remote_fd, is_blocked ? POLLIN | POLLOUT : POLLIN, 0}};
        if (poll(waits, ATL_COUNT(waits), output.length > 0 ? 0 : 500) <= 0 || waits[0].revents == 0)
            continue;
        char bytes[PIECE];
        const ssize_t count = read(op->fd, bytes, sizeof bytes);
        if (count <= 0)
            return;
        atl_buf_add(&input, bytes, (size_t)count);
    }
}

static enum atl_code run_console(struct stream_op *op, const struct atl_http_policy *policy,
                                 struct atl_error *err)
{
    ATL_CLEANUP(atl_websocket_free) struct atl_websocket *websocket = NULL;
    int remote_fd = -1;
    ATL_TRY(atl_websocket_open(policy, op->request.url, op->request.headers[0], &websocket, &remote_fd, err));
    ATL_TRY(make_offer(op, NULL, err));
    read_token(op);
    relay_console(op, websocket, remote_fd);
    return ATL_OK;
}

static enum atl_code offer_download(struct stream_op *op, struct atl_error *err)
{
    if (op->has_offered)
        return ATL_OK;
    const char *name = strstr(atl_http_client_header(op->client, "content-disposition") ?: "", "''");
    return make_offer(
        op, name != NULL ? atl_url_unescape(atl_arena_strdup(op->stream->arena, name + 2)) : "download", err);
}

static enum atl_code on_download(const void *bytes, size_t size, void *user, struct atl_error *err)
{
    struct stream_op *op = user;
    if (atl_http_client_reply(op->client)->status != 200) {
        atl_buf_add(&op->refusal, bytes, size);
        return op->refusal.length < REFUSAL_MAX_BYTES
                   ? ATL_OK
                   : atl_fail(err, ATL_E_LIMIT, NULL, "the answer is too large");
    }
    ATL_TRY(offer_download(op, err));
    return atl_write_all(op->fd, bytes, size) ? ATL_OK
                                              : atl_fail(err, ATL_E_CANCELLED, NULL, "the client has left");
}

static enum atl_code run_download(struct stream_op *op, struct atl_error *err)
{
    op->request.consume = on_download;
    ATL_TRY(atl_http_send(op->client, &op->request, err));
    if (atl_http_client_reply(op->client)->status != 200)
        return ATL_OK;
    ATL_TRY(offer_download(op, err)); /* the file may be empty */
    read_token(op);
    return ATL_OK;
}

static ssize_t on_upload(void *bytes, size_t size, void *user)
{
    return read(((const struct stream_op *)user)->fd, bytes, size);
}

static enum atl_code run_upload(struct stream_op *op, struct atl_error *err)
{
    struct atl_arena *arena = op->stream->arena;
    ATL_TRY(make_offer(op, NULL, err));
    read_token(op);
    op->request.produce = on_upload;
    op->request.body_size = op->stream->call->upload_size;

    const struct atl_http_reply *reply = atl_http_client_reply(op->client);
    const bool is_answered = atl_http_send(op->client, &op->request, err) == ATL_OK || reply->status >= 400;
    const Atoll__Site__V1__Answer *answer =
        is_answered ? site_answer_read(reply->status, reply->reason, reply->body.data, arena)
                    : site_answer_failure(SITE_STATUS_BROKEN, err->text, arena);
    const ProtobufCBinaryData packed = atl_pack(&answer->base, arena);
    (void)atl_write_all(op->fd, packed.data, packed.len);

    /* After a refusal, unread bytes would reset the connection before the client has the answer. */
    char rest[PIECE];
    (void)shutdown(op->fd, SHUT_RDWR);
    while (read(op->fd, rest, sizeof rest) > 0)
        continue;
    return ATL_OK;
}

Atoll__Site__V1__Answer *site_stream_run(const struct site_stream *stream)
{
    static const struct atl_http_limits limits = {.connect = 10 * ATL_SECOND, .silence = 10 * ATL_MINUTE};
    Atoll__Site__V1__Answer *answer = site_link_send(
        stream->link, NULL, (struct site_target){.path = "/version", .needs_new_connection = true},
        15 * ATL_SECOND, stream->arena);
    if (answer->status != 200)
        return answer;

    const struct site_state state = site_link_state(stream->link);
    struct atl_http_policy policy = site_link_policy(stream->link, state.fingerprint);
    policy.cancel = stream->cancel;
    policy.avoids_http2 = true;
    struct stream_op op = {.stream = stream, .client = atl_http_client_new(&policy), .fd = -1};
    op.request =
        (struct atl_http_call){.url = site_link_url(stream->link, &state, stream->path, stream->arena),
                               .headers = site_link_headers(stream->link, stream->call, stream->arena),
                               .limits = &limits,
                               .user = &op};

    struct atl_error error = {0};
    const enum atl_code code =
        stream->call->is_websocket
            ? run_console(&op, &policy, &error)
            : (stream->call->upload_type != NULL ? run_upload : run_download)(&op, &error);
    const struct atl_http_reply *reply = atl_http_client_reply(op.client);
    answer = code == ATL_OK
                 ? site_answer_read(reply->status, reply->reason, op.refusal.data ?: "", stream->arena)
                 : site_answer_failure(502, error.text, stream->arena);

    atl_close_ptr(&op.fd);
    atl_buf_done(&op.refusal);
    atl_http_client_free(&op.client);
    return op.has_offered ? NULL : answer;
}
