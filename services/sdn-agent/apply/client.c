/* The client of atoll-network-apply; see client.h. */
#include "apply/client.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "apply/frame.h"
#include "atoll/network/v1/root.atl.h"
#include "io/fs.h"

constexpr int CONNECT_ATTEMPTS = 40;
constexpr int READ_BYTES = 16 << 10;
constexpr atl_ns CONNECT_PAUSE = 50 * ATL_MS; /* the attempts cover a restart of the program */

struct sdn_apply_op {
    struct atl_loop *loop;
    struct sdn_apply_options options;
    sdn_apply_fn *fn;
    struct sockaddr_un address;
    int fd;
    unsigned int attempts;
    struct atl_watch *watch;
    struct atl_timer *deadline;
    struct atl_timer *retry;
    struct atl_buf out;
    size_t sent;
    struct atl_buf in;
    struct atl_arena own_arena;
    struct atl_arena *arena; /* holds the result */
    struct atl_error error;
    const ProtobufCMessage *result;
    bool done;
};

void sdn_apply_cancel(struct sdn_apply_op *op)
{
    if (op == NULL)
        return;
    atl_watch_free(op->watch);
    atl_timer_free(op->deadline);
    atl_timer_free(op->retry);
    atl_close_ptr(&op->fd);
    atl_buf_done(&op->out);
    atl_buf_done(&op->in);
    atl_arena_done(&op->own_arena);
    free(op);
}

/* A blocking call has no callback, and frees the call itself. */
static void finish(struct sdn_apply_op *op)
{
    op->done = true;
    if (op->fn == NULL)
        return;
    op->fn(&op->error, op->result, op->options.user);
    sdn_apply_cancel(op);
}

static void fail(struct sdn_apply_op *op, enum atl_code code, const char *what)
{
    if (!op->done)
        (void)atl_fail(&op->error, code, NULL, "atoll-network-apply %s", what);
    finish(op);
}

static void on_deadline(void *user)
{
    struct sdn_apply_op *op = user;
    op->deadline = NULL;
    fail(op, ATL_E_DEADLINE, "did not answer in time");
}

static void read_outcome(struct sdn_apply_op *op, const Atoll__Network__V1__RootReply *reply)
{
    if (reply->code != ATL_OK) {
        (void)atl_fail(&op->error, reply->code < ATL_CODES ? (enum atl_code)reply->code : ATL_E_UNKNOWN,
                       reply->field, "%s", reply->error ?: "unknown error");
        return;
    }
    if (op->options.result_type == NULL)
        return;
    op->result = atl_unpack(op->options.result_type, reply->result.data, reply->result.len, op->arena);
    if (op->result == NULL)
        (void)atl_fail(&op->error, ATL_E_INTERNAL, NULL, "atoll-network-apply sent an invalid result");
}

/* Consumes the complete frames. Returns true when the call has its outcome. */
static bool read_frames(struct sdn_apply_op *op)
{
    while (op->in.length >= SDN_FRAME_HEADER) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const size_t size = sdn_frame_size(op->in.data);
        if (size <= SDN_FRAME_MAX && op->in.length < SDN_FRAME_HEADER + size)
            return false;
        const Atoll__Network__V1__RootReply *reply =
            size > SDN_FRAME_MAX ? NULL
                                 : (const void *)atl_unpack(&atl_msg_network_v1_RootReply,
                                                            op->in.data + SDN_FRAME_HEADER, size, &arena);
        if (reply == NULL) {
            (void)atl_fail(&op->error, ATL_E_INTERNAL, NULL, "atoll-network-apply sent an invalid reply");
            return true;
        }
        if (reply->has_code) {
            read_outcome(op, reply);
            return true;
        }
        if (reply->log != NULL && op->options.on_log != NULL)
            op->options.on_log(reply->log, op->options.user);
        op->in.length -= SDN_FRAME_HEADER + size;
        memmove(op->in.data, op->in.data + SDN_FRAME_HEADER + size, op->in.length);
    }
    return false;
}

/* After a failure, the next read reports the end of the connection. */
static void send_request(struct sdn_apply_op *op)
{
    const ssize_t count = send(op->fd, op->out.data + op->sent, op->out.length - op->sent, MSG_NOSIGNAL);
    if (count > 0)
        op->sent += (size_t)count;
    if (op->sent == op->out.length || (count < 0 && errno != EAGAIN && errno != EINTR))
        atl_watch_set(op->watch, ATL_READ);
}

static void on_ready(void *user, unsigned int events)
{
    struct sdn_apply_op *op = user;
    char bytes[READ_BYTES];
    if ((events & ATL_WRITE) != 0)
        send_request(op);
    const ssize_t count = recv(op->fd, bytes, sizeof bytes, 0);
    if (count < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (count <= 0) {
        fail(op, ATL_E_UNAVAILABLE, "closed the connection without an answer; see its log");
        return;
    }
    atl_buf_add(&op->in, bytes, (size_t)count);
    if (read_frames(op))
        finish(op);
}

static void on_connect_due(void *user)
{
    struct sdn_apply_op *op = user;
    op->retry = NULL;
    if (op->error.code != ATL_OK) {
        finish(op);
        return;
    }
    ATL_CLOSE_AT_EXIT int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && connect(fd, (const struct sockaddr *)&op->address, sizeof op->address) == 0) {
        op->fd = ATL_STEAL_FD(fd);
        op->watch = atl_loop_fd(op->loop, op->fd, ATL_READ | ATL_WRITE, on_ready, op);
    } else if (++op->attempts < CONNECT_ATTEMPTS) {
        op->retry = atl_loop_timer(op->loop, CONNECT_PAUSE, 0, on_connect_due, op);
    } else {
        fail(op, ATL_E_UNAVAILABLE, "is not running");
    }
}

struct sdn_apply_op *sdn_apply_start(struct atl_loop *loop, const struct sdn_apply_options *options,
                                     sdn_apply_fn *fn)
{
    atl_assert(options->timeout > 0);
    struct sdn_apply_op *op = atl_new0(struct sdn_apply_op);
    *op = (struct sdn_apply_op){.loop = loop, .options = *options, .fn = fn, .fd = -1};
    op->arena = &op->own_arena;
    sdn_frame_add(&op->out, &options->request->base);
    if (sdn_apply_address(options->run_dir, &op->address, &op->error) == ATL_OK &&
        op->out.length > SDN_FRAME_MAX)
        (void)atl_fail(&op->error, ATL_E_LIMIT, NULL, "a request to atoll-network-apply has at most %d bytes",
                       SDN_FRAME_MAX);
    op->deadline = atl_loop_timer(loop, options->timeout, 0, on_deadline, op);
    op->retry = atl_loop_timer(loop, 0, 0, on_connect_due, op);
    return op;
}

enum atl_code sdn_apply_wait(const struct sdn_apply_options *options, struct atl_arena *arena,
                             const ProtobufCMessage **ret_result, struct atl_error *err)
{
    struct atl_loop *loop = atl_loop_new();
    struct sdn_apply_op *op = sdn_apply_start(loop, options, NULL);
    if (arena != NULL)
        op->arena = arena;
    (void)atl_loop_wait(loop, &op->done, ATL_NO_TIMEOUT); /* the call has its own deadline */
    const enum atl_code code = op->error.code;
    if (code != ATL_OK && err != NULL)
        *err = op->error;
    if (code == ATL_OK && ret_result != NULL)
        *ret_result = op->result;
    sdn_apply_cancel(op);
    atl_loop_free(loop);
    return code;
}
