/*
 * The sessions with atoll-backup-browse. A session answers its requests in order. While it has a download,
 * other requests for the same backup get another session.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "atoll/backup/v1/file_restore.msg.h"
#include "backup/file_restore.h"
#include "bus/directory.h"
#include "ct/ct.h"
#include "io/fs.h"
#include "io/process.h"
#include "pure/formats/digest.h"
#include "vm/vm.h"

constexpr int QUEUE_MAX = 16;
constexpr int PIECE_BYTES = 256 << 10;
constexpr atl_ns IDLE_TIME = 10 * ATL_MINUTE;

struct compute_file_session {
    struct compute_file_restore *module;
    size_t slot;
    char key[ATL_DIGEST_SIZE]; /* of the place */
    const char *address;
    struct atl_arena arena;
    struct atl_process *process;
    int fd;
    struct atl_watch *watch;
    struct atl_timer *idle;
    atl_ns used_at;
    struct atl_buf input;
    struct atl_request *queue[QUEUE_MAX]; /* NULL: answered or cancelled, but the mover still works on it */
    size_t queued;
    bool has_download; /* it is the last entry of the queue */
};

static void fail_request(struct atl_request *request, enum atl_code code, const char *text)
{
    struct atl_error error = {0};
    (void)atl_fail(&error, code, NULL, "%s", text);
    atl_request_fail(request, &error, NULL);
}

static void end_session(struct compute_file_session *session, enum atl_code code, const char *text)
{
    session->module->sessions[session->slot] = NULL;
    for (size_t i = 0; i < session->queued; i++)
        if (session->queue[i] != NULL)
            fail_request(ATL_STEAL(session->queue[i]), code, text);
    atl_process_free(session->process);
    atl_watch_free(session->watch);
    atl_timer_free(session->idle);
    (void)close(session->fd);
    atl_buf_done(&session->input);
    atl_arena_done(&session->arena);
    free(session);
}

void compute_file_sessions_close(struct compute_file_restore *module)
{
    for (size_t i = 0; i < COMPUTE_FILE_SESSIONS_MAX; i++)
        if (module->sessions[i] != NULL)
            end_session(module->sessions[i], ATL_E_UNAVAILABLE, "compute-agent is stopping");
}

static void on_idle_check(void *user)
{
    struct compute_file_session *session = user;
    if (session->queued == 0 && atl_loop_now(session->module->compute->loop) - session->used_at > IDLE_TIME)
        end_session(session, ATL_E_CANCELLED, "");
}

/* The socket may still hold its last reply. */
static void on_process_end(const struct atl_process_end *, void *user)
{
    ((struct compute_file_session *)user)->process = NULL;
}

static void on_cancel(struct atl_request *request, void *user)
{
    struct compute_file_session *session = user;
    for (size_t i = 0; i < session->queued; i++)
        if (session->queue[i] == request)
            session->queue[i] = NULL;
    fail_request(request, ATL_E_DEADLINE, "the backup is still being read; try again");
}

/* The mover has parsed hostile bytes, so it does not choose where the gateway connects. */
static void answer_request(const struct compute_file_session *session, struct atl_request *request,
                           Atoll__Backup__V1__BrowseReply *reply)
{
    bool wants_download = session->has_download && session->queued == 1;
    if (wants_download && reply->download != NULL && reply->download->offer->stream != NULL) {
        Atoll__Bus__V1__StreamOffer *stream = reply->download->offer->stream, fixed = *stream;
        fixed.address = atl_arena_strdup(atl_request_arena(request), session->address);
        reply->download->offer->stream = &fixed;
        (void)atl_request_reply(request, &reply->download->base);
        reply->download->offer->stream = stream;
    } else if (!wants_download && reply->list != NULL) {
        (void)atl_request_reply(request, &reply->list->base);
    } else {
        bool is_known =
            reply->code > ATL_OK && reply->code < ATL_E_UNAUTHENTICATED; /* that one would log the user out */
        fail_request(request, is_known ? (enum atl_code)reply->code : ATL_E_IO, reply->error ?: "");
    }
}

/* Returns false if the session has ended. */
static bool take_reply(struct compute_file_session *session, const uint8_t *bytes, size_t size)
{
    Atoll__Backup__V1__BrowseReply *reply =
        session->queued > 0 ? atoll__backup__v1__browse_reply__unpack(NULL, size, bytes) : NULL;
    if (reply == NULL) {
        end_session(session, ATL_E_INTERNAL, "atoll-backup-browse sent an invalid reply");
        return false;
    }
    if (session->queue[0] != NULL)
        answer_request(session, ATL_STEAL(session->queue[0]), reply);
    if (reply->download == NULL) {
        memmove(session->queue, session->queue + 1, --session->queued * sizeof *session->queue);
        session->has_download &= session->queued > 0;
    }
    session->used_at = atl_loop_now(session->module->compute->loop);
    bool goes_on = !reply->last;
    if (!goes_on)
        end_session(session, ATL_E_IO, reply->error ?: "atoll-backup-browse has ended");
    atoll__backup__v1__browse_reply__free_unpacked(reply, NULL);
    return goes_on;
}

static void on_readable(void *user, unsigned int)
{
    struct compute_file_session *session = user;
    struct atl_buf *input = &session->input;
    ssize_t count = recv(session->fd, atl_buf_reserve(input, PIECE_BYTES), PIECE_BYTES, MSG_DONTWAIT);
    if (count < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (count <= 0 || input->length > ATL_BUS_MESSAGE_MAX) {
        end_session(session, ATL_E_IO, "atoll-backup-browse has ended; see the log of compute-agent");
        return;
    }
    input->length += (size_t)count;
    for (uint32_t size = 0; input->length >= sizeof size;) {
        memcpy(&size, input->data, sizeof size);
        if (input->length - sizeof size < size ||
            !take_reply(session, (uint8_t *)input->data + sizeof size, size))
            return;
        input->length -= sizeof size + size;
        memmove(input->data, input->data + sizeof size + size, input->length);
    }
    if (input->length == 0)
        atl_buf_done(input);
}

/* Returns a free slot. Ends the session that was idle for the longest time if it must. */
static enum atl_code free_slot(struct compute_file_restore *module, size_t *ret_slot, struct atl_error *err)
{
    struct compute_file_session *oldest = NULL;
    for (size_t i = 0; i < COMPUTE_FILE_SESSIONS_MAX; i++) {
        struct compute_file_session *session = module->sessions[i];
        if (session == NULL) {
            *ret_slot = i;
            return ATL_OK;
        }
        if (session->queued == 0 && (oldest == NULL || session->used_at < oldest->used_at))
            oldest = session;
    }
    if (oldest == NULL)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "this node already reads files from %d backups; try again later",
                        COMPUTE_FILE_SESSIONS_MAX);
    *ret_slot = oldest->slot;
    end_session(oldest, ATL_E_CANCELLED, "");
    return ATL_OK;
}

static struct compute_file_session *start_session(struct compute_file_restore *module, const char *key,
                                                  struct atl_error *err)
{
    struct compute_agent *compute = module->compute;
    size_t slot = 0;
    int pair[2];
    if (free_slot(module, &slot, err) != ATL_OK)
        return NULL;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) {
        (void)atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a socket pair: %s", strerror(errno));
        return NULL;
    }
    ATL_CLOSE_AT_EXIT int theirs = pair[1];
    const struct compute_ct_module *containers = compute_module_state(compute, &compute_ct_module);
    const struct atl_directory_node *own =
        atl_directory_node(compute->program->directory, compute->options.node);
    struct compute_file_session *session = module->sessions[slot] = atl_new0(struct compute_file_session);
    *session = (struct compute_file_session){.module = module, .slot = slot, .fd = pair[0]};
    (void)atl_copy(session->key, sizeof session->key, key);
    session->address = atl_arena_strdup(&session->arena, own != NULL ? own->address : "127.0.0.1");
    const char *argv[] = {
        atl_arena_format(&session->arena, "%s/atoll-backup-browse", containers->host.helper_dir), NULL};
    const struct atl_process_options options = {.argv = argv, .pass = &theirs, .pass_count = 1};
    if (atl_process_start(compute->loop, &options, on_process_end, session, &session->process, err) !=
        ATL_OK) {
        end_session(session, ATL_E_IO, "");
        return NULL;
    }
    session->watch = atl_loop_fd(compute->loop, session->fd, ATL_READ, on_readable, session);
    session->idle = atl_loop_timer(compute->loop, ATL_MINUTE, ATL_MINUTE, on_idle_check, session);
    return session;
}

/* Appends the length and the packed message. */
static void pack_message(const ProtobufCMessage *message, struct atl_buf *out)
{
    uint32_t size = (uint32_t)protobuf_c_message_get_packed_size(message);
    atl_buf_add(out, &size, sizeof size);
    out->length += protobuf_c_message_pack(message, (uint8_t *)atl_buf_reserve(out, size));
}

static void wipe_buffer(struct atl_buf *buf)
{
    if (buf->data != NULL)
        explicit_bzero(buf->data, buf->capacity);
    atl_buf_done(buf);
}

static struct compute_file_session *find_session(const struct compute_file_restore *module, const char *key)
{
    for (size_t i = 0; i < COMPUTE_FILE_SESSIONS_MAX; i++) {
        struct compute_file_session *session = module->sessions[i];
        if (session != NULL && session->process != NULL && !session->has_download &&
            session->queued < QUEUE_MAX && strcmp(session->key, key) == 0)
            return session;
    }
    return NULL;
}

void compute_file_session_submit(struct compute_file_restore *module, struct atl_request *request,
                                 Atoll__Backup__V1__BackupPlace *place,
                                 Atoll__Backup__V1__BrowseRequest *question)
{
    ATL_CLEANUP(wipe_buffer) struct atl_buf packed = {0};
    struct atl_error error = {0};
    char key[ATL_DIGEST_SIZE];
    pack_message(&place->base, &packed);
    atl_digest(packed.data, packed.length, key);
    wipe_buffer(&packed);
    Atoll__Backup__V1__BrowseRequest message = *question;
    struct compute_file_session *session = find_session(module, key);
    if (session == NULL) {
        session = start_session(module, key, &error);
        if (session == NULL) {
            atl_request_fail(request, &error, NULL);
            return;
        }
        pb_backup_browse_request_set_place(&message, place);
        pb_backup_browse_request_set_state_dir(&message, module->compute->options.state_dir);
        pb_backup_browse_request_set_address(&message, session->address);
        const struct compute_vm_module *qemu = compute_module_state(module->compute, &compute_vm_module);
        pb_backup_browse_request_set_emulate(&message,
                                             qemu->accel == NULL || strcmp(qemu->accel, "kvm") != 0);
    }
    session->queue[session->queued++] = request;
    session->has_download = question->download;
    pack_message(&message.base, &packed);
    /* The socket's buffer holds a full queue. */
    if (send(session->fd, packed.data, packed.length, MSG_DONTWAIT | MSG_NOSIGNAL) != (ssize_t)packed.length)
        end_session(session, ATL_E_IO, "atoll-backup-browse has ended; try again");
    else
        atl_request_on_cancel(request, on_cancel, session);
}
