/*
 * Streams the file of a multipart body to storage-agent (proto/atoll/storage/v1/upload.proto). If the agent's
 * socket is full, the gateway buffers at most one TLS record and stops reading from the client until the
 * socket is writable again.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "atoll/storage/v1/upload.msg.h"
#include "core/multipart.h"
#include "gateway.h"
#include "pure/base/text.h"
#include "stream/stream.h"

constexpr int LINE_MAX_BYTES = 600;
constexpr int FIELDS_MAX = GATEWAY_PARTS_MAX + 2;
constexpr int RELAYS_MAX = 64;

constexpr atl_ns STALL_TIME = 60 * ATL_SECOND; /* limit while the agent accepts no data */
constexpr atl_ns ACK_TIME = 600 * ATL_SECOND;  /* limit for the agent to flush the file to disk */
constexpr atl_ns CHECK_TIME = 5 * ATL_SECOND;
constexpr atl_ns CONNECT_TIME = 10 * ATL_SECOND; /* limit for connecting to another node's agent */

enum upload_state {
    UPLOAD_WAITING, /* for the login, for the offer, or for the socket */
    UPLOAD_PARSING,
    UPLOAD_CALLING, /* all data is sent; the agent's reply ends the upload */
};

struct gateway_upload {
    struct gateway_call *call;
    struct gateway_multipart reader;
    enum upload_state state;
    struct atl_param fields[FIELDS_MAX];
    size_t field_count;
    char *handle;
    int fd;                         /* socket to the agent or the relay; -1: none */
    struct atl_stream_relay *relay; /* to another node's agent, or NULL */
    struct atl_watch *watch;
    struct atl_timer *check;
    struct atl_buf held; /* bytes of the file that the socket did not take */
    size_t held_at;
    uint64_t sent;
    atl_ns progress_at;
    char line[LINE_MAX_BYTES + 1]; /* the agent's result line */
    size_t line_size;
    bool has_file;
    bool file_ended;
    bool parsed; /* the last boundary was seen */
    bool body_ended;
    bool acked;
};

static struct gateway_upload *upload_of(const struct atl_http_request *request)
{
    return ((const struct gateway_call *)request->user)->upload;
}

static void on_cancelled(const struct atl_reply *reply, void *)
{
    (void)reply; /* if the call failed, the agent drops the upload after its own time limit */
}

static void cancel_upload(struct gateway *gateway, const char *node, char *handle)
{
    auto input = pb_storage_upload_cancel_request();
    input.handle = handle;
    (void)atl_bus_call(gateway->options.bus, &atl_rpc_storage_v1_UploadStream_Cancel, &input.base,
                       &(struct atl_call_options){.node = node}, on_cancelled, NULL);
}

/* The client left while the agent was preparing its offer. */
static void decline_offer(const struct gateway_pending *pending, const struct atl_reply *reply)
{
    const Atoll__Storage__V1__UploadOffer *offer = (const Atoll__Storage__V1__UploadOffer *)reply->output;
    if (reply->code == ATL_OK && offer->handle != NULL)
        cancel_upload(pending->gateway, pending->node, offer->handle);
}

void gateway_upload_free(struct gateway_call *call)
{
    struct gateway_upload *upload = call->upload;
    if (upload == NULL)
        return;
    call->upload = NULL;
    /* A pending final call still needs the file. If a task already owns it, the agent ignores the cancel. */
    bool handing_over = upload->state == UPLOAD_CALLING && call->input != NULL && call->pending != NULL;
    if (upload->handle != NULL && !handing_over)
        cancel_upload(call->gateway, call->node, upload->handle);
    atl_watch_free(upload->watch);
    atl_timer_free(upload->check);
    if (upload->relay != NULL) {
        atl_stream_relay_free(&upload->relay); /* first, or an aborted stream would look complete */
        call->gateway->relays--;
    }
    if (upload->fd >= 0)
        (void)close(upload->fd);
    atl_buf_done(&upload->held);
    free(upload->handle);
    free(upload);
}

static atl_ns now_of(const struct gateway_upload *upload)
{
    return atl_loop_now(upload->call->gateway->options.loop);
}

static void wait_for_socket(struct gateway_upload *upload)
{
    bool blocked = upload->held.length > upload->held_at;
    atl_watch_set(upload->watch, ATL_READ | (blocked ? ATL_WRITE : 0U));
}

static void add_field(struct gateway_upload *upload, const char *name, const char *value)
{
    struct atl_arena *arena = &upload->call->request->arena;
    atl_assert(upload->field_count < FIELDS_MAX);
    upload->fields[upload->field_count++] =
        (struct atl_param){.name = atl_arena_strdup(arena, name), .value = atl_arena_strdup(arena, value)};
}

/* --- the agent's socket --- */

static void fail_broken_stream(struct gateway_upload *upload)
{
    struct atl_error how = {0};
    if (upload->relay != NULL && upload->sent == 0 && atl_stream_relay_ended(upload->relay, &how) &&
        how.code != ATL_OK) {
        gateway_fail_text(upload->call, 595, "the storage-agent of '%s' cannot be reached: %s",
                          upload->call->node, how.text);
        return;
    }
    gateway_fail_text(upload->call, 500, "the storage-agent aborted the upload");
}

/* Sends the buffered bytes. Returns false if the upload has failed. */
static bool send_held(struct gateway_upload *upload)
{
    while (upload->held_at < upload->held.length) {
        ssize_t written = send(upload->fd, upload->held.data + upload->held_at,
                               upload->held.length - upload->held_at, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (written < 0 && (errno == EAGAIN || errno == EINTR))
            break;
        if (written < 0) { /* the agent's result line, if any, has the reason and is read next */
            upload->held_at = upload->held.length;
            return upload->line_size > 0;
        }
        upload->held_at += (size_t)written;
        upload->progress_at = now_of(upload);
    }
    wait_for_socket(upload);
    return true;
}

static void forward_data(struct gateway_upload *upload, const char *bytes, size_t size)
{
    upload->sent += size;
    ssize_t written = send(upload->fd, bytes, size, MSG_DONTWAIT | MSG_NOSIGNAL);
    size_t done = written > 0 ? (size_t)written : 0;
    if (written > 0)
        upload->progress_at = now_of(upload);
    if (done == size)
        return;
    atl_buf_reset(&upload->held);
    upload->held_at = 0;
    atl_buf_add(&upload->held, bytes + done, size - done);
    upload->state = UPLOAD_WAITING;
    wait_for_socket(upload); /* also shows an error: the socket is then readable */
}

static void finish_upload(struct gateway_upload *upload);

/* The agent's one line: "OK <bytes>" or "ERROR <sentence>". */
static void handle_agent_line(struct gateway_upload *upload)
{
    struct gateway_call *call = upload->call;
    char *end = memchr(upload->line, '\n', upload->line_size);
    if (end == NULL) {
        fail_broken_stream(upload);
        return;
    }
    *end = '\0';
    if (atl_text_begins(upload->line, "ERROR ")) {
        gateway_fail_text(call, 500, "%s", upload->line + 6);
        return;
    }
    char *rest = NULL;
    bool ok = atl_text_begins(upload->line, "OK ") && upload->file_ended;
    if (!ok || strtoull(upload->line + 3, &rest, 10) != upload->sent || *rest != '\0') {
        gateway_fail_text(call, 500, "the storage-agent did not get all bytes of the upload");
        return;
    }
    upload->acked = true;
    atl_watch_free(upload->watch);
    upload->watch = NULL;
    finish_upload(upload);
}

static void on_socket(void *user, unsigned int events)
{
    struct gateway_upload *upload = user;
    if (events & (ATL_READ | ATL_HANGUP)) {
        ssize_t got = recv(upload->fd, upload->line + upload->line_size, LINE_MAX_BYTES - upload->line_size,
                           MSG_DONTWAIT);
        if (got < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        upload->line_size += got > 0 ? (size_t)got : 0;
        bool complete = memchr(upload->line, '\n', upload->line_size) != NULL;
        if (complete || got <= 0 || upload->line_size == LINE_MAX_BYTES)
            handle_agent_line(upload);
        return;
    }
    if (!send_held(upload)) {
        fail_broken_stream(upload);
        return;
    }
    if (upload->held_at == upload->held.length && upload->state == UPLOAD_WAITING) {
        upload->state = UPLOAD_PARSING;
        atl_http_request_resume(upload->call->request);
    }
}

static void on_check(void *user)
{
    struct gateway_upload *upload = user;
    atl_ns quiet = now_of(upload) - upload->progress_at;
    bool blocked = upload->held_at < upload->held.length;
    if ((blocked && quiet > STALL_TIME) || (upload->file_ended && !upload->acked && quiet > ACK_TIME))
        gateway_fail_text(upload->call, 500, "the storage-agent stopped accepting data of the upload");
}

static bool connect_agent(struct gateway_upload *upload, const Atoll__Storage__V1__UploadOffer *offer)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (offer->socket == NULL || !atl_copy(address.sun_path, sizeof address.sun_path, offer->socket))
        return false;
    upload->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (upload->fd < 0)
        return false;
    if (connect(upload->fd, (const struct sockaddr *)&address, sizeof address) != 0)
        return false;
    ssize_t written = send(upload->fd, offer->token.data, offer->token.len, MSG_NOSIGNAL | MSG_DONTWAIT);
    return written == (ssize_t)offer->token.len; /* a fresh socket takes a few bytes */
}

/*
 * Connects to a relay through a socket pair, so that the remaining code is the same as for the local agent.
 */
static enum atl_code connect_other(struct gateway_upload *upload, const Atoll__Bus__V1__StreamOffer *message,
                                   struct atl_error *err)
{
    struct atl_stream_offer offer;
    struct gateway *gateway = upload->call->gateway;
    int pair[2];
    ATL_TRY(atl_stream_offer_unpack(message, &offer, err));
    if (gateway->relays >= RELAYS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "there are %d uploads to other nodes already, try again later", RELAYS_MAX);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) < 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a socket pair: %s", strerror(errno));
    upload->fd = pair[0];
    upload->relay = atl_stream_relay_connect(&offer, "upload", now_of(upload) + CONNECT_TIME, &pair[1]);
    gateway->relays++;
    return ATL_OK;
}

static enum atl_code reach_agent(struct gateway_upload *upload, const Atoll__Storage__V1__UploadOffer *offer,
                                 struct atl_error *err)
{
    if (offer->handle != NULL && offer->stream != NULL)
        return connect_other(upload, offer->stream, err);
    if (offer->handle == NULL || !connect_agent(upload, offer))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot reach the storage-agent's upload socket: %s",
                        strerror(errno));
    return ATL_OK;
}

static void request_offer(struct gateway_call *call);

static void on_offer(struct gateway_call *call, const struct atl_reply *reply)
{
    struct atl_error err = {0};
    struct gateway_upload *upload = call->upload;
    if (gateway_authenticate_again(call, reply, request_offer))
        return;
    if (reply->code != ATL_OK) {
        gateway_fail_reply(call, reply);
        return;
    }
    const Atoll__Storage__V1__UploadOffer *offer = (const Atoll__Storage__V1__UploadOffer *)reply->output;
    if (offer->handle != NULL)
        upload->handle = atl_strdup(offer->handle);
    if (reach_agent(upload, offer, &err) != ATL_OK) {
        gateway_fail_text(call, err.code == ATL_E_LIMIT ? 500 : 595, "%s", err.text);
        return;
    }
    upload->progress_at = now_of(upload);
    upload->watch = atl_loop_fd(call->gateway->options.loop, upload->fd, ATL_READ, on_socket, upload);
    upload->check = atl_loop_timer(call->gateway->options.loop, CHECK_TIME, CHECK_TIME, on_check, upload);
    upload->state = UPLOAD_PARSING;
    atl_http_request_resume(call->request);
}

static const char *path_value(const struct gateway_call *call, const char *name)
{
    for (size_t i = 0; i < call->match.param_count; i++) {
        if (strcmp(call->match.params[i].name, name) == 0)
            return call->match.params[i].value;
    }
    return NULL;
}

static void request_offer(struct gateway_call *call)
{
    struct atl_arena *arena = &call->request->arena;
    const char *storage = path_value(call, "storage");
    if (storage == NULL) {
        gateway_fail_text(call, 501, "uploads are supported only for storages");
        return;
    }
    auto input = pb_storage_upload_open_request();
    input.node = atl_arena_strdup(arena, call->node ?: call->gateway->options.node);
    input.storage = atl_arena_strdup(arena, storage);
    input.has_max_size = call->request->head.content_length >= 0;
    input.max_size = (uint64_t)call->request->head.content_length;
    gateway_call(call, &atl_rpc_storage_v1_UploadStream_Open, &input.base, on_offer);
    call->pending->orphaned = decline_offer;
    call->pending->node = call->node != NULL ? atl_strdup(call->node) : NULL;
}

/* --- the body --- */

/* Deals with one event of the multipart reader; false when the upload is over (answered). */
static bool handle_part(struct gateway_upload *upload, const struct gateway_part *part)
{
    struct gateway_call *call = upload->call;
    switch (part->kind) {
    case GATEWAY_PART_FIELD:
        if (strcmp(part->name, "tmpfilename") == 0) { /* only the gateway may name the agent's file */
            gateway_fail_text(call, 400, "parameter 'tmpfilename' is not allowed");
            return false;
        }
        add_field(upload, part->name, part->value);
        break;
    case GATEWAY_PART_FILE:
        add_field(upload, "filename", part->filename);
        upload->has_file = true;
        upload->state = UPLOAD_WAITING;
        request_offer(call);
        break;
    case GATEWAY_PART_DATA:
        forward_data(upload, part->data, part->size);
        break;
    case GATEWAY_PART_FILE_END:
        (void)shutdown(upload->fd, SHUT_WR); /* fails only if the agent closed; the next read shows that */
        upload->file_ended = true;
        upload->progress_at = now_of(upload);
        break;
    case GATEWAY_PART_END:
        upload->parsed = true;
        break;
    case GATEWAY_PART_FAULT:
        gateway_fail_text(call, part->fault->status, "%s", part->fault->reason);
        return false;
    case GATEWAY_PART_MORE:
        break;
    }
    return call->upload == upload;
}

static size_t on_data(struct atl_http_request *request, const char *bytes, size_t size)
{
    struct gateway_call *call = request->user;
    struct gateway_upload *upload = call->upload;
    size_t taken = 0;
    while (taken < size && upload->state == UPLOAD_PARSING) {
        size_t used = 0;
        struct gateway_part part =
            gateway_multipart_next(&upload->reader, bytes + taken, size - taken, &used);
        taken += used;
        if (!handle_part(upload, &part))
            return size;
    }
    return taken;
}

/* The last step, once the body is read and the agent has all of the file. */
static void finish_upload(struct gateway_upload *upload)
{
    struct gateway_call *call = upload->call;
    if (!upload->body_ended || !upload->acked)
        return;
    upload->state = UPLOAD_CALLING;
    atl_timer_free(upload->check);
    upload->check = NULL;
    add_field(upload, "tmpfilename", upload->handle);
    const struct gateway_params body = {.items = upload->fields, .count = upload->field_count};
    if (gateway_collect_params(call, &body))
        gateway_authenticate(call, gateway_dispatch); /* a long upload outlasts its assertion */
}

static void on_end(struct atl_http_request *request)
{
    struct gateway_upload *upload = upload_of(request);
    upload->body_ended = true;
    if (upload->call->delay != NULL) /* already refused; the answer is being delayed */
        return;
    if (!upload->parsed)
        gateway_fail_text(upload->call, 400, "the multipart body ends before its last boundary");
    else if (!upload->has_file)
        gateway_fail_text(upload->call, 400, "the multipart body holds no file");
    else
        finish_upload(upload);
}

static void on_admitted(struct gateway_call *call)
{
    struct gateway_upload *upload = call->upload;
    if (!gateway_resolve_node(call))
        return;
    upload->state = UPLOAD_PARSING;
    atl_http_request_resume(call->request);
}

void gateway_upload_begin(struct gateway_call *call)
{
    static const struct atl_http_body_reader body_reader = {.data = on_data, .end = on_end};
    struct atl_http_request *request = call->request;
    struct gateway_upload *upload = atl_new0(struct gateway_upload);
    call->upload = upload;
    upload->call = call;
    upload->fd = -1;
    upload->state = UPLOAD_WAITING;
    const struct atl_http_fault *fault =
        gateway_multipart_init(&upload->reader, atl_http_head_find(&request->head, "content-type"));
    if (request->head.content_length < 0 && request->body_ended) {
        gateway_fail_text(call, 411, "an upload needs a Content-Length or a chunked body");
        return;
    }
    if (fault != NULL) {
        gateway_fail_text(call, fault->status, "%s", fault->reason);
        return;
    }
    atl_http_request_stream(request, &body_reader);
    gateway_authenticate(call, on_admitted);
}
