/* The agent's side of files.proto. */
#include "files/client.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include "atoll/storage/v1/files.atl.h"
#include "files/files.h"
#include "io/descriptors.h"
#include "io/fs.h"
#include "process/process.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"
#include "service/worker_client.h"

constexpr int IDLE_MAX = 4;
constexpr int POLL_MS = 50;
constexpr atl_ns REUSE_TIME =
    10 * ATL_SECOND; /* a helper waits much longer, so it never ends during a request */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
    int fd;
    atl_ns since;
} idle[IDLE_MAX];
static size_t idle_count;
static bool is_helper;
static thread_local bool thread_uses_root;

bool files_need_helper(void)
{
    return !is_helper && geteuid() != 0;
}

void files_become_helper(void)
{
    is_helper = true;
}

void files_use_root(bool uses_root)
{
    thread_uses_root = uses_root && files_need_helper();
}

bool files_uses_root(void)
{
    return thread_uses_root;
}

/* --- connections --- */

/* Returns -1 if there is none. */
static int take_idle(void)
{
    int fd = -1;
    (void)pthread_mutex_lock(&lock);
    while (fd < 0 && idle_count > 0) {
        fd = idle[--idle_count].fd;
        if (atl_clock_monotonic() - idle[idle_count].since > REUSE_TIME ||
            poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) != 0)
            storage_close_fd(&fd);
    }
    (void)pthread_mutex_unlock(&lock);
    return fd;
}

static void keep_idle(int *fd)
{
    (void)pthread_mutex_lock(&lock);
    if (idle_count < IDLE_MAX) {
        idle[idle_count].fd = ATL_STEAL_FD(*fd);
        idle[idle_count++].since = atl_clock_monotonic();
    }
    (void)pthread_mutex_unlock(&lock);
}

/* --- one request --- */

struct files_call files_call_of(enum files_operation operation, const int *fds, size_t fd_count)
{
    struct files_call call = {
        .request = pb_storage_files_request(), .fds = fds, .fd_count = fd_count, .fd = -1};
    pb_storage_files_request_set_operation(&call.request, operation);
    pb_storage_files_request_set_as_root(&call.request, thread_uses_root);
    return call;
}

static bool send_request(int fd, const struct files_call *call, struct atl_arena *arena)
{
    const ProtobufCBinaryData packed = atl_pack(&call->request.base, arena);
    return atl_descriptors_send(fd, packed.data, packed.len, call->fds, call->fd_count);
}

/* Returns false at the end of the connection. */
static bool read_packet(int fd, struct files_call *call, bool *ret_is_reply)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLEANUP(atl_descriptors_close) struct atl_descriptors passed = {0};
    uint8_t packet[2 * sizeof call->error.text];
    const ssize_t size = atl_descriptors_receive(fd, packet, sizeof packet, &passed);
    const Atoll__Storage__V1__FilesReply *reply =
        size > 0 ? (const void *)atl_unpack(&atl_msg_storage_v1_FilesReply, packet, (size_t)size, &arena)
                 : NULL;
    if (reply == NULL)
        return false;
    *ret_is_reply = !reply->has_progress;
    if (reply->has_progress && call->progress != NULL)
        atomic_store(call->progress, reply->progress);
    if (reply->has_progress)
        return true;
    call->reply = *reply;
    call->reply.message = NULL;
    call->fd = passed.count > 0 ? passed.fds[--passed.count] : -1;
    if (reply->code != ATL_OK)
        (void)atl_fail(&call->error, (enum atl_code)reply->code, NULL, "%s", reply->message ?: "");
    return true;
}

/* Returns false if the reader wants no more. */
static bool read_pipe(struct files_call *call, size_t index, struct pollfd *watched, bool discards)
{
    uint8_t bytes[FILES_PACKET_MAX];
    const ssize_t got = watched->revents != 0 ? read(watched->fd, bytes, sizeof bytes) : -1;
    if (got == 0)
        watched->fd = -1;
    return got <= 0 || discards || call->pipes[index].reader(bytes, (size_t)got, call->user);
}

/* A cancelled operation has ended when its reply comes. *ret_is_reusable is false then. */
static bool wait_for_reply(int fd, struct files_call *call, bool *ret_is_reusable)
{
    struct pollfd watched[] = {{.fd = call->pipes[0].fd > 0 ? call->pipes[0].fd : -1, .events = POLLIN},
                               {.fd = call->pipes[1].fd > 0 ? call->pipes[1].fd : -1, .events = POLLIN},
                               {.fd = fd, .events = POLLIN}};
    bool goes_on = true;
    while (watched[0].fd >= 0 || watched[1].fd >= 0 || watched[2].fd >= 0) {
        bool is_reply = false;
        if (poll(watched, ATL_COUNT(watched), POLL_MS) < 0)
            continue;
        for (size_t i = 0; i < ATL_COUNT(call->pipes); i++)
            goes_on = read_pipe(call, i, &watched[i], !goes_on) && goes_on;
        if (watched[2].revents != 0 && !read_packet(fd, call, &is_reply))
            return false;
        watched[2].fd = is_reply ? -1 : watched[2].fd;
        goes_on = goes_on && (call->cancel == NULL || !atomic_load(call->cancel));
        if (!goes_on)
            (void)shutdown(fd, SHUT_WR);
    }
    *ret_is_reusable = goes_on;
    return true;
}

bool files_ask(struct files_call *call)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int fd = take_idle();
    bool is_reusable = false;
    if (fd < 0)
        fd = atl_worker_connect(storage_process_run_dir(), "files.sock", SOCK_SEQPACKET);
    const bool is_sent = fd >= 0 && send_request(fd, call, &arena);
    for (size_t i = 0; i < ATL_COUNT(call->pipes); i++)
        if (call->pipes[i].write_fd > 0)
            (void)close(call->pipes[i].write_fd);
    if (!is_sent || !wait_for_reply(fd, call, &is_reusable)) {
        (void)atl_fail(&call->error, ATL_E_UNAVAILABLE, NULL, "storage-worker is not available");
        return false;
    }
    if (is_reusable)
        keep_idle(&fd);
    return true;
}

enum atl_code files_ask_for_code(struct files_call *call, struct atl_error *err)
{
    if (files_ask(call) && call->error.code == ATL_OK)
        return ATL_OK;
    return atl_fail_as(err, call->error.code, NULL, call->error.text, call->error.coding);
}
