/* Sends one line of JSON to storage-worker, and reads its reply. */
#include "service/worker_client.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "atoll/ceph/v1/job.msg.h"
#include "atoll/disk/v1/job.msg.h"
#include "io/descriptors.h"
#include "io/fs.h"
#include "io/wait.h"
#include "pure/codec/codec.h"
#include "pure/storage/worker_error.h"

constexpr int SILENCE_MS = 10000;
constexpr int REPLY_MAX_BYTES = 32 << 20;
constexpr int READ_BYTES = 64 << 10;
constexpr atl_ns RESTART_TIMEOUT = 3 * ATL_SECOND;

int atl_worker_connect(const char *run_dir, const char *name, int type)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_FREE_AT_EXIT char *path = atl_format("%s/storage-worker/%s", run_dir, name);
    struct atl_wait wait = atl_wait_begin(RESTART_TIMEOUT, 50 * ATL_MS);
    (void)atl_copy(address.sun_path, sizeof address.sun_path, path); /* the worker refuses a longer path */
    do {
        ATL_CLOSE_AT_EXIT int fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof address) == 0)
            return ATL_STEAL_FD(fd);
    } while (atl_wait_pause(&wait));
    return -1;
}

char *atl_worker_encode(const Atoll__Storage__V1__WorkerRequest *request, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_json_encode(&atl_msg_storage_v1_WorkerRequest, &request->base, &text, NULL);
    return atl_arena_format(arena, "%s\n", text.data);
}

/* Reads until the buffer has a whole line, and returns its length with the line end. */
static enum atl_code read_line(int fd, struct atl_buf *buffer, size_t *ret_length, struct atl_error *err)
{
    for (size_t searched = 0;;) {
        const char *end = buffer->length > searched
                              ? memchr(buffer->data + searched, '\n', buffer->length - searched)
                              : NULL;
        if (end != NULL) {
            *ret_length = (size_t)(end + 1 - buffer->data);
            return ATL_OK;
        }
        searched = buffer->length;
        if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, SILENCE_MS) == 0)
            return atl_fail(err, ATL_E_DEADLINE, NULL, "it has not answered for %d s", SILENCE_MS / 1000);
        const ssize_t got = read(fd, atl_buf_reserve(buffer, READ_BYTES), READ_BYTES);
        if (got < 0 && (errno == EINTR || errno == EAGAIN))
            continue;
        if (got <= 0 || buffer->length > REPLY_MAX_BYTES)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "storage-worker gave no reply; see its log");
        buffer->length += (size_t)got;
    }
}

static enum atl_code read_reply(int fd, atomic_uint *progress, struct atl_arena *arena,
                                Atoll__Storage__V1__WorkerReply **ret_reply, struct atl_error *err)
{
    static const char progress_key[] = "{\"progress\":";
    ATL_BUF_AT_EXIT struct atl_buf buffer = {0};
    for (;;) {
        size_t length = 0;
        ATL_TRY(read_line(fd, &buffer, &length, err));
        ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
        const bool is_progress =
            length > sizeof progress_key && memcmp(buffer.data, progress_key, sizeof progress_key - 1) == 0;
        ProtobufCMessage *message = NULL;
        if (atl_json_decode(&atl_msg_storage_v1_WorkerReply, buffer.data, length,
                            is_progress ? &scratch : arena, &message, err) != ATL_OK)
            return ATL_E_IO;
        Atoll__Storage__V1__WorkerReply *reply = (void *)message;
        if (!is_progress) {
            *ret_reply = reply;
            return ATL_OK;
        }
        if (progress != NULL && reply->progress >= 0 && reply->progress <= 1)
            atomic_store(progress, (unsigned int)(reply->progress * 10000));
        buffer.length -= length;
        memmove(buffer.data, buffer.data + length, buffer.length);
    }
}

enum atl_code atl_worker_send(const struct atl_worker_exchange *exchange, struct atl_arena *arena,
                              Atoll__Storage__V1__WorkerReply **ret_reply, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = atl_worker_connect(exchange->run_dir, "worker.sock", SOCK_STREAM);
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    if (fd < 0 ||
        !atl_descriptors_send(fd, exchange->line, strlen(exchange->line), &exchange->descriptor,
                              exchange->descriptor > 0) ||
        shutdown(fd, SHUT_WR) != 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "storage-worker is not available");

    ATL_TRY(read_reply(fd, exchange->progress, arena, &reply, err));
    if (reply->error != NULL) {
        const struct atl_error cause = {.code = atl_worker_error_from_text(reply->error),
                                        .reason = atl_reason_from_number(reply->reason)};
        return atl_fail_from(err, &cause, "%s", reply->message ?: reply->error);
    }
    *ret_reply = reply;
    return ATL_OK;
}

static enum atl_code send_job(const char *run_dir, Atoll__Storage__V1__WorkerRequest *request,
                              struct atl_arena *arena, Atoll__Storage__V1__WorkerReply **ret_reply,
                              struct atl_error *err)
{
    pb_storage_worker_request_set_version(request, ATL_WORKER_VERSION);
    const struct atl_worker_exchange exchange = {.run_dir = run_dir,
                                                 .line = atl_worker_encode(request, arena)};
    return atl_worker_send(&exchange, arena, ret_reply, err);
}

enum atl_code atl_worker_send_ceph(const char *run_dir, Atoll__Ceph__V1__Job *job, struct atl_arena *arena,
                                   Atoll__Ceph__V1__Report **ret_report, struct atl_error *err)
{
    auto request = pb_storage_worker_request();
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    request.ceph = job;
    const enum atl_code code = send_job(run_dir, &request, arena, &reply, err);
    *ret_report = reply != NULL && reply->ceph != NULL ? reply->ceph : pb_ceph_report_new(arena);
    return code;
}

enum atl_code atl_worker_send_disks(const char *run_dir, Atoll__Disk__V1__Job *job, struct atl_arena *arena,
                                    Atoll__Disk__V1__Report **ret_report, struct atl_error *err)
{
    auto request = pb_storage_worker_request();
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    request.disks = job;
    const enum atl_code code = send_job(run_dir, &request, arena, &reply, err);
    *ret_report = reply != NULL && reply->disks != NULL ? reply->disks : pb_disk_report_new(arena);
    return code;
}
