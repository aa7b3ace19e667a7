/*
 * Uploads: the agent offers a stream, writes the data to a temporary file and starts a task that renames it;
 * see upload.proto.
 *
 * An idle stream needs no thread. The loop waits for data, and a pool thread writes the available bytes.
 */
#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "atoll/storage/v1/job.msg.h"
#include "atoll/storage/v1/storage.pb-c.h"
#include "atoll/storage/v1/upload.msg.h"
#include "drivers/bin.h"
#include "io/log.h"
#include "io/random.h"
#include "storage.h"
#include "stream/stream.h"
#include "task/request.h"
#include "tree/bin.h"

constexpr int STREAMS_MAX = 64;
constexpr int HANDSHAKES_MAX = 64;
constexpr int TOKEN_SIZE = 32;
constexpr int HANDLE_SIZE = 64;
constexpr int CHUNK = 1 << 18;
constexpr int CHUNKS = 32;
constexpr atl_ns CONNECT_TIMEOUT = 30 * ATL_SECOND;
constexpr atl_ns IDLE_TIMEOUT = 60 * ATL_SECOND;
constexpr atl_ns CLAIM_TIMEOUT = 60 * ATL_SECOND;
constexpr atl_ns HANDSHAKE_TIMEOUT = 10 * ATL_SECOND;
constexpr atl_ns CLOSE_TIMEOUT = 10 * ATL_SECOND; /* time to send the result line to another node */

enum stream_state {
    STREAM_OFFERED,  /* waiting for the connection */
    STREAM_OPEN,     /* receiving data */
    STREAM_RECEIVED, /* OK was sent; Upload may claim the file */
    STREAM_CLAIMED,  /* a task owns the file */
};

struct stream {
    struct atl_pool_job pool_job; /* must be the first member */
    struct stream *next;
    struct storage_uploads *uploads;
    enum stream_state state;
    uint8_t token[TOKEN_SIZE];
    char handle[HANDLE_SIZE];
    char *user;
    struct atl_arena arena;
    struct storage_config config; /* in arena; storage points into it */
    const struct storage_definition *storage;
    const struct storage_driver *driver;
    struct storage_slot slot;
    uint64_t max_size;
    bool has_announced_size; /* the client set max_size */
    uint64_t received_bytes;
    int fd;
    struct atl_stream_relay *relay; /* connects fd to another node; NULL for a local gateway */
    struct atl_watch *watch;
    atl_ns deadline; /* 0: none */
    bool busy;       /* a thread works on it */
    bool at_eof;     /* the client has sent all data */
    bool is_aborted; /* free the stream when the thread is done */
    struct atl_error err;
    char upid[ATL_UPID_MAX]; /* STREAM_CLAIMED */
};

/* A connection that has not sent its token yet. */
struct handshake {
    struct handshake *next;
    struct storage_uploads *uploads;
    int fd;
    struct atl_watch *watch;
    atl_ns deadline;
    uint8_t token[TOKEN_SIZE];
    size_t length;
};

/* The relay of a freed stream, which is still sending the result line to the other node. */
struct closing {
    struct closing *next;
    struct atl_stream_relay *relay;
    atl_ns deadline;
};

struct storage_uploads {
    struct storage_agent *agent;
    char *path;
    int fd;
    struct atl_watch *watch;
    struct atl_timer *timer;
    struct stream *streams;
    size_t stream_count;
    struct handshake *handshakes;
    size_t handshake_count;
    struct closing *closings;
};

static void begin_closing(struct stream *stream)
{
    struct storage_uploads *uploads = stream->uploads;
    struct closing *closing = atl_new0(struct closing);
    closing->relay = ATL_STEAL(stream->relay);
    closing->deadline = atl_loop_now(uploads->agent->loop) + CLOSE_TIMEOUT;
    closing->next = uploads->closings;
    uploads->closings = closing;
}

static void free_closed_relays(struct storage_uploads *uploads, atl_ns now)
{
    for (struct closing **link = &uploads->closings; *link != NULL;) {
        struct closing *closing = *link;
        struct atl_error how;
        if (now < closing->deadline && !atl_stream_relay_ended(closing->relay, &how)) {
            link = &closing->next;
            continue;
        }
        *link = closing->next;
        atl_stream_relay_free(&closing->relay);
        free(closing);
    }
}

static void stream_destroy(struct stream *stream)
{
    atl_assert(!stream->busy);
    atl_watch_free(stream->watch);
    if (stream->fd >= 0)
        (void)close(stream->fd);
    if (stream->relay != NULL)
        begin_closing(stream);
    if (stream->driver != NULL)
        stream->driver->discard(stream->storage, &stream->slot);
    atl_arena_done(&stream->arena);
    free(stream->user);
    free(stream);
}

static void stream_free(struct stream *stream)
{
    struct storage_uploads *uploads = stream->uploads;
    struct stream **link = &uploads->streams;
    while (*link != stream)
        link = &(*link)->next;
    *link = stream->next;
    uploads->stream_count--;
    stream_destroy(stream);
}

/* Sends a line without blocking. If that fails, the peer sees only the end of the stream. */
static void send_line(int fd, const char *text)
{
    (void)send(fd, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL);
}

static void close_stream_fd(struct stream *stream)
{
    atl_watch_free(stream->watch);
    stream->watch = NULL;
    if (stream->fd >= 0) {
        (void)shutdown(stream->fd, SHUT_WR);
        (void)close(stream->fd);
    }
    stream->fd = -1;
}

static void stream_refuse(struct stream *stream, const char *why)
{
    char line[600];
    (void)snprintf(line, sizeof line, "ERROR %s\n", why);
    if (stream->fd >= 0)
        send_line(stream->fd, line);
    atl_log(ATL_NOTICE, "upload-broken", "upload to storage '%s' ended after %" PRIu64 " bytes: %s",
            stream->storage->id, stream->received_bytes, why);
    if (stream->busy)
        stream->is_aborted = true;
    else
        stream_free(stream);
}

/* --- bytes --- */

/* Runs in a pool thread. Reads a bounded amount, so that a fast client cannot occupy the thread for long. */
static void receive_data(struct atl_pool_job *pool_job)
{
    static thread_local uint8_t bytes[CHUNK];
    struct stream *stream = (struct stream *)pool_job;
    for (int i = 0; i < CHUNKS; i++) {
        ssize_t got = recv(stream->fd, bytes, sizeof bytes, MSG_DONTWAIT);
        if (got < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        if (got < 0) {
            (void)atl_fail(&stream->err, ATL_E_CANCELLED, NULL, "the connection broke: %s", strerror(errno));
            return;
        }
        if (got == 0) {
            stream->at_eof = true;
            return;
        }
        stream->received_bytes += (uint64_t)got;
        if (stream->received_bytes > stream->max_size) {
            (void)atl_fail(&stream->err, ATL_E_LIMIT, NULL, "more than the %" PRIu64 " bytes that were %s",
                           stream->max_size,
                           stream->has_announced_size ? "announced" : "free on the storage");
            return;
        }
        if (!atl_write_all(stream->slot.fd, bytes, (size_t)got)) {
            (void)atl_fail(&stream->err, ATL_E_LIMIT, NULL, "cannot write to storage '%s': %s",
                           stream->storage->id, strerror(errno));
            return;
        }
    }
}

static void on_data_received(struct atl_pool_job *pool_job)
{
    struct stream *stream = (struct stream *)pool_job;
    stream->busy = false;
    if (stream->is_aborted) {
        stream_free(stream);
        return;
    }
    if (stream->err.code != ATL_OK) {
        stream_refuse(stream, stream->err.text);
        return;
    }
    if (stream->at_eof && stream->relay != NULL && !atl_stream_relay_complete(stream->relay)) {
        stream_refuse(stream, "the connection to the other node broke");
        return;
    }
    atl_ns now = atl_loop_now(stream->uploads->agent->loop);
    if (!stream->at_eof) {
        stream->deadline = now + IDLE_TIMEOUT;
        atl_watch_set(stream->watch, ATL_READ);
        return;
    }
    char line[64];
    (void)snprintf(line, sizeof line, "OK %" PRIu64 "\n", stream->received_bytes);
    /* After a complete upload, the gateway waits for this line. A closed socket means that it aborted. */
    if (send(stream->fd, line, strlen(line), MSG_DONTWAIT | MSG_NOSIGNAL) < 0) {
        stream_refuse(stream, "the client disconnected");
        return;
    }
    close_stream_fd(stream);
    stream->state = STREAM_RECEIVED;
    stream->deadline = now + CLAIM_TIMEOUT;
}

static void on_stream_readable(void *user, unsigned int)
{
    struct stream *stream = user;
    if (stream->busy)
        return;
    atl_watch_set(stream->watch, 0);
    stream->pool_job.run = receive_data;
    stream->pool_job.done = on_data_received;
    struct atl_error err = {0};
    stream->busy = true;
    if (atl_pool_add(stream->uploads->agent->pool, &stream->pool_job, &err) != ATL_OK) {
        stream->busy = false;
        stream_refuse(stream, err.text);
    }
}

/* --- connections --- */

static void handshake_free(struct handshake *handshake, bool keep_fd)
{
    struct handshake **link = &handshake->uploads->handshakes;
    while (*link != handshake)
        link = &(*link)->next;
    *link = handshake->next;
    handshake->uploads->handshake_count--;
    atl_watch_free(handshake->watch);
    if (!keep_fd)
        (void)close(handshake->fd);
    free(handshake);
}

static struct stream *find_token(const struct storage_uploads *uploads, const uint8_t *token)
{
    struct stream *found = NULL;
    for (struct stream *stream = uploads->streams; stream != NULL; stream = stream->next) {
        bool equal = atl_equal_secret(stream->token, token, TOKEN_SIZE);
        if (equal && stream->state == STREAM_OFFERED)
            found = stream;
    }
    return found;
}

static void on_handshake_readable(void *user, unsigned int)
{
    struct handshake *handshake = user;
    struct storage_uploads *uploads = handshake->uploads;
    ssize_t got = recv(handshake->fd, handshake->token + handshake->length, TOKEN_SIZE - handshake->length,
                       MSG_DONTWAIT);
    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (got <= 0) {
        handshake_free(handshake, false);
        return;
    }
    handshake->length += (size_t)got;
    if (handshake->length < TOKEN_SIZE)
        return;
    struct stream *stream = find_token(uploads, handshake->token);
    if (stream == NULL) {
        send_line(handshake->fd, "ERROR the token of this upload is invalid, already used or expired\n");
        handshake_free(handshake, false);
        return;
    }
    stream->fd = handshake->fd;
    stream->state = STREAM_OPEN;
    stream->deadline = atl_loop_now(uploads->agent->loop) + IDLE_TIMEOUT;
    handshake_free(handshake, true);
    stream->watch = atl_loop_fd(uploads->agent->loop, stream->fd, ATL_READ, on_stream_readable, stream);
}

static void accept_connection(void *user, unsigned int)
{
    struct storage_uploads *uploads = user;
    int fd = accept4(uploads->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0)
        return;
    if (uploads->handshake_count >= HANDSHAKES_MAX) {
        send_line(fd, "ERROR too many uploads are starting at once, try again\n");
        (void)close(fd);
        return;
    }
    struct handshake *handshake = atl_new0(struct handshake);
    handshake->uploads = uploads;
    handshake->fd = fd;
    handshake->deadline = atl_loop_now(uploads->agent->loop) + HANDSHAKE_TIMEOUT;
    handshake->next = uploads->handshakes;
    uploads->handshakes = handshake;
    uploads->handshake_count++;
    handshake->watch = atl_loop_fd(uploads->agent->loop, fd, ATL_READ, on_handshake_readable, handshake);
}

static void expire_uploads(void *user)
{
    struct storage_uploads *uploads = user;
    atl_ns now = atl_loop_now(uploads->agent->loop);
    free_closed_relays(uploads, now);
    for (struct handshake *handshake = uploads->handshakes, *next = NULL; handshake != NULL;
         handshake = next) {
        next = handshake->next;
        if (now > handshake->deadline)
            handshake_free(handshake, false);
    }
    for (struct stream *stream = uploads->streams, *next = NULL; stream != NULL; stream = next) {
        next = stream->next;
        if (stream->state == STREAM_CLAIMED && !atl_task_alive(uploads->agent->tasks, stream->upid))
            stream_free(stream); /* removes the file if the worker died before moving it */
        else if (stream->deadline != 0 && now > stream->deadline && !stream->busy)
            stream_refuse(stream, stream->state == STREAM_OPEN ? "no data received for 60 s"
                                                               : "the upload expired unused");
    }
}

/* --- Open --- */

static struct stream *stream_new(struct storage_agent *agent, const char *user)
{
    struct stream *stream = atl_new0(struct stream);
    uint8_t random[16];
    atl_random_bytes_or_abort(random, sizeof random);
    atl_random_bytes_or_abort(stream->token, sizeof stream->token);
    size_t length = (size_t)snprintf(stream->handle, sizeof stream->handle, "/var/tmp/pveupload-");
    for (size_t i = 0; i < sizeof random; i++)
        (void)snprintf(stream->handle + length + 2 * i, 3, "%02x", random[i]);
    stream->uploads = agent->uploads;
    stream->user = atl_strdup(user);
    stream->fd = -1;
    stream->slot.fd = -1;
    stream->next = agent->uploads->streams;
    agent->uploads->streams = stream;
    agent->uploads->stream_count++;
    return stream;
}

static void open_slot(struct storage_job *job)
{
    struct stream *stream = job->extra;
    struct storage_usage usage = {0};
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = job->driver->read_usage(job->storage, &usage, &job->err);
    if (job->code == ATL_OK && !stream->has_announced_size)
        stream->max_size = usage.avail_bytes += storage_bin_bytes(job->storage);
    if (job->code == ATL_OK)
        storage_bin_make_room(job->storage, stream->max_size, &usage);
    if (job->code == ATL_OK && usage.avail_bytes < stream->max_size)
        job->code = atl_fail(&job->err, ATL_E_LIMIT, NULL,
                             "not enough space on storage '%s': the upload has up to %" PRIu64
                             " bytes, %" PRIu64 " are free",
                             job->storage->id, stream->max_size, usage.avail_bytes);
    if (job->code == ATL_OK)
        job->code = job->driver->receive(job->storage, &stream->slot, &job->err);
}

static void offer_socket(struct storage_job *job, struct stream *stream,
                         Atoll__Storage__V1__UploadOffer *offer)
{
    stream->deadline = atl_loop_now(job->agent->loop) + CONNECT_TIMEOUT;
    offer->socket = job->agent->uploads->path;
    pb_storage_upload_offer_set_token(offer, stream->token, TOKEN_SIZE);
}

/* For a gateway on another node: a relay connects its stream to a local socket pair. */
static enum atl_code offer_stream(struct storage_job *job, struct stream *stream,
                                  Atoll__Storage__V1__UploadOffer *offer)
{
    struct atl_stream_server *server = NULL;
    struct atl_stream_offer where;
    int pair[2];
    ATL_TRY(atl_stream_listen(storage_address(job->agent), &server, &where, &job->err));
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) < 0) {
        atl_stream_server_close(&server);
        return atl_fail(&job->err, ATL_E_LIMIT, NULL, "cannot create a socket pair: %s", strerror(errno));
    }
    stream->relay =
        atl_stream_relay_accept(&server, "upload", atl_clock_monotonic() + CONNECT_TIMEOUT, &pair[1]);
    stream->fd = pair[0];
    stream->state = STREAM_OPEN;
    stream->deadline = atl_loop_now(job->agent->loop) + IDLE_TIMEOUT;
    stream->watch = atl_loop_fd(job->agent->loop, stream->fd, ATL_READ, on_stream_readable, stream);
    offer->stream = atl_stream_offer_pack(&where, &job->arena);
    return ATL_OK;
}

static void on_slot_opened(struct storage_job *job)
{
    struct stream *stream = job->extra;
    stream->busy = false;
    auto offer = pb_storage_upload_offer_new(&job->arena);
    offer->handle = stream->handle;
    if (job->code == ATL_OK && atl_request_principal(job->request)->node != NULL)
        job->code = offer_stream(job, stream, offer);
    else if (job->code == ATL_OK)
        offer_socket(job, stream, offer);
    if (job->code != ATL_OK) {
        stream_free(stream);
        storage_job_fail(job);
        return;
    }
    job->output = &offer->base;
    storage_job_end(job);
}

static const char *request_user(const struct atl_request *request)
{
    const struct atl_principal *principal = atl_request_principal(request);
    return principal->user ?: "";
}

void storage_rpc_upload_open(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Storage__V1__UploadOpenRequest *params)
{
    struct storage_job *job = storage_job_new(agent, request, &params->base, params->node);
    if (job == NULL)
        return;
    if (storage_job_storage(job, params->storage, STORAGE_CONTENTS) == ATL_OK &&
        agent->uploads->stream_count >= STREAMS_MAX)
        job->code = atl_fail(&job->err, ATL_E_LIMIT, NULL, "%d uploads are already running, try again later",
                             STREAMS_MAX);
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    struct stream *stream = stream_new(agent, request_user(request));
    stream->max_size = params->max_size;
    stream->has_announced_size = params->has_max_size;
    /* The stream outlives the job, so it needs a separate copy of the configuration. */
    if (storage_read_config(agent, &stream->arena, &stream->config, &job->err) != ATL_OK) {
        stream_free(stream);
        storage_job_fail(job);
        return;
    }
    stream->storage = storage_config_find(&stream->config, params->storage);
    stream->driver = job->driver;
    stream->busy = true;
    job->extra = stream;
    job->finish = on_slot_opened;
    job->storage = stream->storage;
    storage_job_submit(job, open_slot);
}

/* --- Upload --- */

static struct stream *find_handle(const struct storage_uploads *uploads, const char *handle)
{
    for (struct stream *stream = uploads->streams; stream != NULL; stream = stream->next) {
        if (strcmp(stream->handle, handle) == 0)
            return stream;
    }
    return NULL;
}

void storage_rpc_upload_cancel(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Storage__V1__UploadCancelRequest *params)
{
    auto reply = pb_storage_upload_cancel_reply();
    struct stream *stream = find_handle(agent->uploads, params->handle);
    if (stream != NULL && stream->state != STREAM_CLAIMED)
        stream_refuse(stream, "the request was interrupted or rejected");
    (void)atl_request_reply(request, &reply.base);
}

static enum atl_code check_upload(struct storage_job *job, const Atoll__Storage__V1__UploadRequest *upload,
                                  struct stream **ret_stream)
{
    enum storage_content content = STORAGE_ISO;
    struct stream *stream = NULL;
    if (upload->tmpfilename != NULL)
        stream = find_handle(job->agent->uploads, upload->tmpfilename);
    if (stream != NULL && strcmp(stream->user, request_user(job->request)) != 0)
        stream = NULL;
    if (stream == NULL || stream->state != STREAM_RECEIVED ||
        strcmp(stream->storage->id, upload->storage) != 0)
        return atl_fail(&job->err, ATL_E_INVALID, "filename", "no file was uploaded with this request");
    *ret_stream = stream;
    (void)storage_content_from_text(upload->content, strlen(upload->content),
                                    &content); /* validated: a closed set */
    if (storage_job_storage(job, upload->storage, content) != ATL_OK)
        return job->code;
    return storage_upload_name(content, upload->filename, &stream->slot.volume, &job->err);
}

void storage_rpc_upload(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__UploadRequest *upload)
{
    struct storage_job *job = storage_job_new(agent, request, &upload->base, upload->node);
    if (job == NULL)
        return;
    struct stream *stream = NULL;
    job->code = check_upload(job, upload, &stream);
    if (job->code != ATL_OK) {
        if (stream != NULL)
            stream_free(stream);
        storage_job_fail(job);
        return;
    }
    atl_assert(stream != NULL);
    auto spec = pb_storage_copy_job();
    spec.storage_cfg = job->config.text;
    spec.storage = upload->storage;
    spec.folder = stream->slot.folder;
    spec.temporary = stream->slot.temporary;
    spec.volume = stream->slot.volume.name;
    spec.size_bytes = stream->received_bytes;
    spec.checksum = upload->checksum;
    spec.checksum_algorithm = upload->checksum_algorithm;
    spec.filename = upload->filename;
    pb_storage_copy_job_set_uploader(&spec, request_user(request));
    pb_storage_copy_job_set_may_delete(&spec, storage_job_may_allocate(job, upload->storage));
    pb_storage_copy_job_set_bin_days(&spec, atl_bin_days_from_cache(agent->tree_cache));
    char upid[ATL_UPID_MAX] = "";
    job->code = storage_task_begin(agent, request, "imgcopy", "", &spec.base, upid, &job->err);
    if (job->code != ATL_OK) {
        stream_free(stream);
        storage_job_fail(job);
        return;
    }
    stream->state = STREAM_CLAIMED;
    stream->deadline = 0;
    storage_close_fd(&stream->slot.fd);
    (void)atl_copy(stream->upid, sizeof stream->upid, upid);
    atl_task_answer(request, upid);
    storage_job_free(job);
}

/* --- module life cycle --- */

/* Lets the gateway's group connect. If the group is missing, as in tests, only the owner can connect. */
static void set_gateway_group(const char *path)
{
    /* cppcheck-suppress getgrnamCalled ; only the loop's thread asks */
    const struct group *group = getgrnam("atoll-gateway");
    if (group != NULL && chown(path, (uid_t)-1, group->gr_gid) < 0)
        atl_log(ATL_WARNING, "upload-socket", "cannot change the group of '%s' to atoll-gateway: %s", path,
                strerror(errno));
}

static enum atl_code create_socket(struct storage_uploads *uploads, struct atl_error *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    char *base = atl_format("%s/stream", uploads->agent->program->run_dir);
    char *folder = atl_format("%s/storage-agent", base);
    uploads->path = atl_format("%s/upload.sock", folder);
    (void)mkdir(base, 0755); /* the launcher may have created it */
    if (mkdir(folder, 0750) == 0)
        set_gateway_group(folder);
    free(base);
    free(folder);
    if (!atl_copy(address.sun_path, sizeof address.sun_path, uploads->path))
        return atl_fail(err, ATL_E_INVALID, "run-dir", "'%s' is too long for a socket", uploads->path);
    (void)unlink(uploads->path); /* left by the previous agent */
    uploads->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (uploads->fd < 0 || bind(uploads->fd, (const void *)&address, sizeof address) < 0 ||
        listen(uploads->fd, HANDSHAKES_MAX) < 0)
        return atl_fail(err, ATL_E_IO, "run-dir", "cannot listen at '%s': %s", uploads->path,
                        strerror(errno));
    set_gateway_group(uploads->path);
    (void)chmod(uploads->path, 0660);
    return ATL_OK;
}

enum atl_code storage_uploads_new(struct storage_agent *agent, struct storage_uploads **ret_uploads,
                                  struct atl_error *err)
{
    struct storage_uploads *uploads = atl_new0(struct storage_uploads);
    uploads->agent = agent;
    enum atl_code code = create_socket(uploads, err);
    if (code != ATL_OK) {
        storage_uploads_free(&uploads);
        return code;
    }
    uploads->watch = atl_loop_fd(agent->loop, uploads->fd, ATL_READ, accept_connection, uploads);
    uploads->timer = atl_loop_timer(agent->loop, ATL_SECOND, ATL_SECOND, expire_uploads, uploads);
    *ret_uploads = uploads;
    return ATL_OK;
}

void storage_uploads_free(struct storage_uploads **uploads_ptr)
{
    struct storage_uploads *uploads = *uploads_ptr;
    if (uploads == NULL)
        return;
    *uploads_ptr = NULL;
    for (struct handshake *handshake = uploads->handshakes, *next = NULL; handshake != NULL;
         handshake = next) {
        next = handshake->next;
        atl_watch_free(handshake->watch);
        (void)close(handshake->fd);
        free(handshake);
    }
    for (struct stream *stream = uploads->streams, *next = NULL; stream != NULL; stream = next) {
        next = stream->next;
        stream->busy = false; /* the threads have exited */
        if (stream->state == STREAM_CLAIMED)
            stream->driver = NULL; /* keep the file for the task worker */
        stream_destroy(stream);
    }
    free_closed_relays(uploads, INT64_MAX);
    atl_watch_free(uploads->watch);
    atl_timer_free(uploads->timer);
    storage_close_fd(&uploads->fd);
    if (uploads->path != NULL)
        (void)unlink(uploads->path);
    free(uploads->path);
    free(uploads);
}
