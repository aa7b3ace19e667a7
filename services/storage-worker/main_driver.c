/* atoll-storage-driver RUN STATE: serves the request on its standard input, and for some types further ones.
 */
/* Security of storage-driver. User: root. Outside input: answers of storage servers and plugins. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ceph/node.h"
#include "core/request.h"
#include "drivers/ceph.h"
#include "drivers/driver.h"
#include "io/fs.h"
#include "io/loop.h"
#include "pure/storage/storage_types.h"
#include "pure/storage/worker_error.h"
#include "reuse.h"

constexpr int REQUEST_MAX_BYTES = 256 << 10;
constexpr int REQUEST_WITHIN_S = 30;
constexpr int IDLE_MS = 20000;
constexpr atl_ns DRIVER_LIFE = ATL_MINUTE; /* so that an updated program takes over */

/* Task workers of the agent do not have the secrets. They use what the agent has sent last. */
static enum atl_code keep_credential(struct worker_call *call, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf kept = {0};
    const char *sent = call->in->credential;
    const char *path =
        worker_private_path(call, "secrets", atl_arena_format(call->arena, "%s:sent", call->in->storage));
    if (atl_fs_read(path, REQUEST_MAX_BYTES, NULL, &kept, NULL) != ATL_OK)
        atl_buf_text(&kept, "");
    const char *old = kept.length > 0 ? kept.data : "";
    const char *now = sent ?: atl_arena_strdup(call->arena, old);
    call->credential = now[0] != '\0' ? now : NULL;
    if (strcmp(now, old) == 0 || call->verb == ATL_VERB_SCAN)
        return ATL_OK;
    return worker_write_secret(call, "sent", now, &path, err);
}

/* Returns the descriptor that comes with the first byte of the request, or 0. */
static int receive_lock(void)
{
    int lock = 0;
    char byte = 0;
    alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof lock)] = {0};
    struct iovec part = {.iov_base = &byte, .iov_len = 1};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    if (recvmsg(STDIN_FILENO, &message, MSG_PEEK | MSG_CMSG_CLOEXEC) > 0 && message.msg_controllen > 0)
        memcpy(&lock, control + CMSG_LEN(0), sizeof lock);
    return lock;
}

static enum atl_code serve(struct worker_call *call, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    (void)alarm(REQUEST_WITHIN_S);
    call->lock = receive_lock();
    if (!atl_fs_read_fd(STDIN_FILENO, REQUEST_MAX_BYTES, &text))
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot read the request: %s", strerror(errno));
    (void)alarm(0);
    ATL_TRY(worker_request_read(text.data, text.length, call->arena, &call->in, err));
    call->settings = call->in->settings;
    if (call->in->ceph != NULL)
        return worker_serve_ceph(call, err);
    if (call->in->disks != NULL)
        return worker_serve_disks(call, err);

    call->verb = atl_worker_verb_from_text(call->in->verb);
    if (worker_verb_has_pipe(call->verb)) {
        call->pipe = call->lock;
        call->lock = 0;
        if (call->pipe == 0)
            return atl_fail(err, ATL_E_INVALID, NULL, "'%s' needs a pipe", call->in->verb);
    }
    worker_verb_fn *fn = worker_find_verb(call);
    if (fn == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "a storage of type '%s' does not support '%s'",
                        call->in->type, call->in->verb);
    ATL_TRY(keep_credential(call, err));
    const bool is_alone = worker_verb_changes(call->verb) || call->verb == ATL_VERB_STATUS;
    return is_alone ? worker_run_locked(call, call->in->storage, call->in->volume, fn, err) : fn(call, err);
}

/* Only the exit of the program closes the lock or the pipe of a request. */
static bool can_stay(const struct worker_call *call, atl_ns started_at)
{
    if (getenv(WORKER_REUSE_VARIABLE) == NULL || call->in == NULL || call->lock != 0 || call->pipe != 0)
        return false;
    if (call->in->type == NULL || atl_storage_type_of(call->in->type)->is_ceph)
        return worker_ceph_is_reusable();
    return atl_clock_monotonic() - started_at < DRIVER_LIFE;
}

/* Returns true if the program has offered to serve another request. */
static bool answer_request(const char *run_dir, const char *state_dir, atl_ns started_at)
{
    struct atl_arena arena = {0};
    struct atl_error error = {0};
    struct worker_call call = {.arena = &arena,
                               .out = pb_storage_worker_reply_new(&arena),
                               .node = getenv("ATOLL_NODE"),
                               .run_dir = atl_arena_format(&arena, "%s/storage-worker", run_dir),
                               .state_dir = atl_arena_format(&arena, "%s/storage-worker", state_dir)};
    const enum atl_code code = serve(&call, &error);
    if (code != ATL_OK) {
        call.out = pb_storage_worker_reply_new(&arena);
        pb_storage_worker_reply_set_error(call.out, atl_worker_error_to_text(code));
        call.out->message = error.text;
        if (error.reason != ATL_REASON_NONE)
            pb_storage_worker_reply_set_reason(call.out, error.reason);
    }
    /* The offer comes before the reply, because the agent may send its next request at once. */
    const bool stays = (code == ATL_OK || code == ATL_E_ABSENT || code == ATL_E_EXISTS) &&
                       can_stay(&call, started_at) && worker_reuse_offer(WORKER_REUSE_FD);
    worker_send(call.out);
    if (stays) /* after a failure, librados may still use this memory */
        atl_arena_done(&arena);
    return stays;
}

/* Takes the descriptor as the standard input and output. */
static bool use_connection(int fd)
{
    ATL_CLOSE_AT_EXIT int taken = fd;
    return taken >= 0 && dup2(taken, STDIN_FILENO) >= 0 && dup2(taken, STDOUT_FILENO) >= 0;
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        (void)fputs("usage: atoll-storage-driver RUN STATE; storage-worker starts this program\n", stderr);
        return 2;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    const atl_ns started_at = atl_clock_monotonic();
    while (answer_request(argv[1], argv[2], started_at)) {
        (void)shutdown(STDOUT_FILENO, SHUT_RDWR); /* the peer may have closed it already */
        if (!use_connection(worker_reuse_wait(WORKER_REUSE_FD, IDLE_MS)))
            break;
        worker_restart_progress();
    }
    worker_rbd_wait_for_reader();
    _exit(0); /* the threads of librados may still run */
}
