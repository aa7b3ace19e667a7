/* Sends requests to storage-worker; see worker.h. */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "atoll/storage/v1/storage.msg.h"
#include "atoll/storage/v1/worker.atl.h"
#include "core/lock.h"
#include "io/descriptors.h"
#include "io/wait.h"
#include "pure/worker_error.h"
#include "worker/lock.h"
#include "worker/worker.h"

enum { SILENCE_MS = 10000, REPLY_MAX_BYTES = 32 << 20, READ_BYTES = 64 << 10 };

Atoll__Storage__V1__WorkerRequest *storage_worker_request(const struct storage_definition *storage,
                                                          enum atl_worker_verb verb, struct atl_arena *arena)
{
    Atoll__Storage__V1__WorkerRequest *request = pb_storage_worker_request_new(arena);
    pb_storage_worker_request_set_version(request, ATL_WORKER_VERSION);
    pb_storage_worker_request_set_verb(request, atl_worker_verb_to_text(verb));
    pb_storage_worker_request_set_storage(request, storage->id);
    pb_storage_worker_request_set_type(request, storage->type_name);
    pb_storage_worker_request_set_credential(request, storage->secrets.credential);
    request->settings = atl_arena_copy(arena, storage_settings(storage), sizeof *request->settings);
    pb_storage_config_set_path(request->settings, storage->path);
    return request;
}

char *storage_worker_encode(const Atoll__Storage__V1__WorkerRequest *request, struct atl_arena *arena)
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

/* The driver gets a copy of `lock`, unless that is -1. */
static enum atl_code exchange(const char *line, int lock, atomic_uint *progress, struct atl_arena *arena,
                              Atoll__Storage__V1__WorkerReply **ret_reply, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = storage_worker_connect("worker.sock", SOCK_STREAM);
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    if (fd < 0 || !atl_descriptors_send(fd, line, strlen(line), &lock, lock >= 0) ||
        shutdown(fd, SHUT_WR) != 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "storage-worker is not available");
    ATL_TRY(read_reply(fd, progress, arena, &reply, err));
    if (reply->error != NULL) {
        const struct atl_error cause = {.code = atl_worker_error_from_text(reply->error),
                                        .reason = atl_reason_from_number(reply->reason)};
        return atl_fail_from(err, &cause, "%s", reply->message ?: reply->error);
    }
    *ret_reply = reply;
    return ATL_OK;
}

enum atl_code storage_worker_send(const char *line, atomic_uint *progress, struct atl_arena *arena,
                                  Atoll__Storage__V1__WorkerReply **ret_reply, struct atl_error *err)
{
    return exchange(line, -1, progress, arena, ret_reply, err);
}

enum atl_code storage_worker_call(const struct storage_definition *storage, struct storage_worker_call *call,
                                  struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena own = {0};
    struct atl_error cause = {0};
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    struct storage_usage usage = {0};
    ATL_CLEANUP(storage_lock_release) struct storage_lock lock = {.turn = -1, .tool = -1};
    ATL_TRY(storage_health_read(storage, STORAGE_LAST, &usage, err));
    if (usage.needs_lock && storage_verb_needs_lock(call->verb))
        ATL_TRY(storage_lock_acquire(storage, &lock, err));
    Atoll__Storage__V1__WorkerRequest *request = storage_worker_request(storage, call->verb, &own);
    pb_storage_worker_request_set_volume(request, call->volume);
    pb_storage_worker_request_set_snapshot(request, call->snapshot);
    pb_storage_worker_request_set_to(request, call->to);
    pb_storage_worker_request_set_since(request, call->since);
    request->folder = request->has_folder = call->folder;
    request->sparse = request->has_sparse = call->sparse;
    request->with_snapshots = request->has_with_snapshots = call->with_snapshots;
    request->size_bytes = call->size_bytes;
    request->vmid = call->vmid;
    request->has_size_bytes = call->size_bytes != 0;
    request->has_vmid = call->vmid != 0;
    request->read_only = request->has_read_only = call->read_only;
    request->for_qemu = request->has_for_qemu = call->for_qemu;
    request->only_reads = request->has_only_reads = call->only_reads;
    enum atl_code code =
        exchange(storage_worker_encode(request, &own), call->pipe > 0 ? call->pipe : lock.tool,
                 call->progress, call->arena ?: &own, &reply, &cause);
    call->reply = call->arena != NULL ? reply : NULL;
    return code == ATL_OK ? code : atl_fail(err, code, NULL, "storage '%s': %s", storage->id, cause.text);
}
