/*
 * Transfers volumes between nodes in chunks over a stream (stream/stream.h): Send and Receive of
 * volume.proto.
 */
#include <errno.h>
#include <openssl/evp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/volume_chunk.h"
#include "transfer/copy_job.h"
#include "transfer/folder_tar.h"
#include "transfer/zeros.h"
#include "volumes/rpc_replica.h"

enum { MOVES_MAX = 16, ANSWER_MAX = 600, FOLDER_CHUNK = 1 << 16 /* pipe capacity */ };
#define CHANNEL         "volume"
#define CONNECT_TIMEOUT (30 * ATL_SECOND)
#define IDLE_TIMEOUT    (60 * ATL_SECOND)
/* The sender may first flatten a disk of any size, and the receiver may zero any part of one. The stream's
 * probes notice a dead node. */
#define FIRST_TIMEOUT  (INT64_MAX / 4)
#define FINISH_TIMEOUT (5 * ATL_SECOND)
#define LENGTH_LIMIT   (2 * STORAGE_SIZE_MAX) /* a qcow2 file includes its snapshots */

/* One end of a transfer. Runs in a pool thread. */
struct move {
    struct storage_copy *copy;
    struct atl_stream *stream;
    EVP_MD_CTX *sum;
    int sink; /* destination of the received data; borrowed */
    atl_ns started_at;
    uint64_t sent;
    atl_ns sent_at;
    char answer[ANSWER_MAX + 1]; /* the receiver's result */
    size_t answer_size;
    uint8_t buffer[STORAGE_VOLUME_CHUNK_HEAD + STORAGE_VOLUME_CHUNK_DATA_MAX];
};

/* The `op` of a copy that receives a snapshot. */
struct snapshot_op {
    struct storage_volume volume;
    const char *name;
};

static struct move *move_new(struct storage_copy *copy)
{
    struct move *move = atl_new0(struct move);
    move->copy = copy;
    move->sum = EVP_MD_CTX_new();
    move->started_at = atl_clock_monotonic();
    int good = move->sum != NULL && EVP_DigestInit_ex(move->sum, EVP_sha256(), NULL) == 1;
    atl_assert(good);
    return move;
}

static void move_free(struct move *move)
{
    atl_stream_close(&move->stream);
    EVP_MD_CTX_free(move->sum);
    free(move);
}

static void add_to_sum(struct move *move, const void *bytes, size_t size)
{
    int good = EVP_DigestUpdate(move->sum, bytes, size);
    atl_assert(good == 1);
}

static void end_sum(struct move *move, uint8_t digest[STORAGE_VOLUME_CHUNK_DIGEST])
{
    unsigned int size = STORAGE_VOLUME_CHUNK_DIGEST;
    int good = EVP_DigestFinal_ex(move->sum, digest, &size);
    atl_assert(good == 1);
}

static void show_progress(struct storage_copy *copy, uint64_t at, uint64_t length)
{
    if (length > 0)
        atomic_store(&copy->progress, (unsigned int)((double)at / (double)length * 10000));
}

/* --- sending --- */

static enum atl_code throttle_sender(const struct move *move, struct atl_error *err)
{
    struct pollfd stop = {.fd = move->copy->stop, .events = POLLIN};
    atl_ns remaining = 0;
    while ((remaining = storage_volume_chunk_delay(move->sent, move->copy->limit_bytes_s,
                                                   atl_clock_monotonic() - move->started_at)) > 0) {
        int ms = remaining > ATL_SECOND ? 1000 : (int)(remaining / ATL_MS) + 1;
        if (poll(&stop, 1, ms) > 0)
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the copy was stopped");
    }
    return ATL_OK;
}

/* Reads the receiver's result up to the end of the stream: "OK" or an error message. */
static enum atl_code read_result(struct move *move, struct atl_error *err)
{
    for (size_t got = 1; got > 0 && move->answer_size < ANSWER_MAX; move->answer_size += got) {
        enum atl_code code =
            atl_stream_read(move->stream, move->answer + move->answer_size, ANSWER_MAX - move->answer_size,
                            atl_clock_monotonic() + FIRST_TIMEOUT, &got, err);
        if (code != ATL_OK)
            return code;
    }
    if (strcmp(move->answer, "OK") == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "the target node rejected the volume: %s", move->answer);
}

/* An early result is a rejection. Its text is more useful than the connection error that would follow. */
static enum atl_code check_for_rejection(struct move *move, struct atl_error *err)
{
    size_t got = 0;
    if (atl_stream_read(move->stream, move->answer, ANSWER_MAX, 0, &got, NULL) != ATL_OK || got == 0)
        return ATL_OK; /* no result yet; the next write detects a broken stream */
    move->answer_size = got;
    enum atl_code code = read_result(move, err);
    return code != ATL_OK
               ? code
               : atl_fail(err, ATL_E_INTERNAL, NULL, "the target node accepted an incomplete volume");
}

static enum atl_code send_chunk(struct move *move, const struct storage_volume_chunk *chunk,
                                struct atl_error *err)
{
    size_t size = STORAGE_VOLUME_CHUNK_HEAD + chunk->length;
    storage_volume_chunk_pack(chunk, move->buffer);
    if (!chunk->end)
        add_to_sum(move, move->buffer, size);
    move->sent += size;
    enum atl_code code =
        atl_stream_write(move->stream, move->buffer, size, atl_clock_monotonic() + FIRST_TIMEOUT, err);
    if (code == ATL_OK && !chunk->end)
        code = check_for_rejection(move, err);
    return code == ATL_OK ? throttle_sender(move, err) : code;
}

/* A device does not show its holes. A chunk of zeros now and then keeps the receiver waiting. */
static bool is_skipped(struct move *move, size_t size)
{
    const atl_ns now = atl_clock_monotonic();
    if (move->copy->slot.volume.is_plain && now - move->sent_at < IDLE_TIMEOUT / 10 &&
        storage_is_zeros(move->buffer + STORAGE_VOLUME_CHUNK_HEAD, size))
        return true;
    move->sent_at = now;
    return false;
}

/* Sends one extent, a range without holes. */
static enum atl_code send_extent(struct move *move, uint64_t from, uint64_t to, uint64_t length,
                                 struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    for (uint64_t at = from; at < to && code == ATL_OK;) {
        size_t size =
            to - at < STORAGE_VOLUME_CHUNK_DATA_MAX ? (size_t)(to - at) : STORAGE_VOLUME_CHUNK_DATA_MAX;
        ssize_t got = pread(move->copy->source, move->buffer + STORAGE_VOLUME_CHUNK_HEAD, size, (off_t)at);
        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot read the volume: %s",
                            got < 0 ? strerror(errno) : "it shrank during the transfer");
        if (atomic_load(&move->copy->cancel))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the copy was stopped");
        if (!is_skipped(move, (size_t)got))
            code = send_chunk(
                move, &(const struct storage_volume_chunk){.offset = at, .length = (uint32_t)got}, err);
        at += (uint64_t)got;
        show_progress(move->copy, at, length);
    }
    return code;
}

static enum atl_code send_end(struct move *move, uint64_t length, struct atl_error *err)
{
    const struct storage_volume_chunk end = {
        .end = true, .offset = length, .length = STORAGE_VOLUME_CHUNK_DIGEST};
    end_sum(move, move->buffer + STORAGE_VOLUME_CHUNK_HEAD);
    enum atl_code code = send_chunk(move, &end, err);
    return code == ATL_OK ? atl_stream_finish(move->stream, atl_clock_monotonic() + FINISH_TIMEOUT, err)
                          : code;
}

static enum atl_code send_file(struct move *move, struct atl_error *err)
{
    const int fd = move->copy->source;
    const off_t size = lseek(fd, 0, SEEK_END);
    enum atl_code code = ATL_OK;
    if (size < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the size of the volume: %s", strerror(errno));
    for (off_t at = 0, data = 0, hole = 0; at < size && code == ATL_OK; at = hole) {
        if (!storage_next_extent(fd, at, size, &data, &hole))
            return atl_fail(err, ATL_E_IO, NULL, "cannot read the volume: %s", strerror(errno));
        code = send_extent(move, (uint64_t)data, (uint64_t)hole, (uint64_t)size, err);
    }
    return code == ATL_OK ? send_end(move, (uint64_t)size, err) : code;
}

/* Sends the output of tar. *ret_length is its total size. */
static enum atl_code send_archive(struct move *move, int fd, uint64_t *ret_length, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    uint64_t at = 0;
    for (ssize_t got = 1; got != 0 && code == ATL_OK;) {
        got = read(fd, move->buffer + STORAGE_VOLUME_CHUNK_HEAD, FOLDER_CHUNK);
        if (got < 0 && errno != EINTR)
            return atl_fail(err, ATL_E_IO, NULL, "cannot read the volume: %s", strerror(errno));
        if (got <= 0)
            continue;
        code = send_chunk(move, &(const struct storage_volume_chunk){.offset = at, .length = (uint32_t)got},
                          err);
        at += (uint64_t)got;
    }
    *ret_length = at;
    return code;
}

static enum atl_code send_folder(struct move *move, struct atl_error *err)
{
    struct storage_archive *archive = NULL;
    struct atl_error why = {0};
    uint64_t length = 0;
    int fd = -1;
    enum atl_code code = storage_archive_pack(move->copy->source, &move->copy->cancel, &archive, &fd, err);
    if (code != ATL_OK)
        return code;
    code = send_archive(move, fd, &length, err);
    enum atl_code ended = storage_archive_end(&archive, &why);
    if (code == ATL_OK && ended != ATL_OK) {
        *err = why;
        code = ended;
    }
    return code == ATL_OK ? send_end(move, length, err) : code;
}

/* The receiver gets an image that needs no base. It is a temporary file here. */
static enum atl_code send_linked_clone(struct move *move, struct atl_error *err)
{
    struct storage_copy *copy = move->copy;
    const struct storage_folder_copy control = {.cancel = &copy->cancel};
    struct storage_slot flat = {.fd = -1};
    enum atl_code code = copy->driver->flatten(copy->storage, &copy->slot.volume, &control, &flat, err);
    storage_close_fd(&copy->source);
    copy->source = flat.fd;
    move->started_at = atl_clock_monotonic();
    if (code == ATL_OK)
        code = send_file(move, err);
    copy->source = -1;
    copy->driver->discard(copy->storage, &flat);
    return code;
}

static void send_volume(struct storage_copy *copy)
{
    struct move *move = move_new(copy);
    const struct atl_stream_wait wait = {.deadline = move->started_at + CONNECT_TIMEOUT, .stop = copy->stop};
    enum atl_code code = atl_stream_connect_until(&copy->offer, CHANNEL, &wait, &move->stream, &copy->err);
    if (code == ATL_OK && copy->source_format == STORAGE_SUBVOL)
        code = send_folder(move, &copy->err);
    else if (code == ATL_OK && copy->flattens)
        code = send_linked_clone(move, &copy->err);
    else if (code == ATL_OK)
        code = send_file(move, &copy->err);
    if (code == ATL_OK)
        code = read_result(move, &copy->err);
    atl_assert((code == ATL_OK) == (copy->err.code == ATL_OK));
    move_free(move);
}

/* --- receiving --- */

static enum atl_code write_failed(const struct move *move, struct atl_error *err)
{
    return atl_fail(err, errno == ENOSPC || errno == EDQUOT ? ATL_E_LIMIT : ATL_E_IO, NULL,
                    "cannot write to storage '%s': %s", move->copy->storage->id, strerror(errno));
}

/* Writes at the chunk's offset for a file, and sequentially for tar. */
static enum atl_code write_chunk(const struct move *move, const struct storage_volume_chunk *chunk,
                                 struct atl_error *err)
{
    const uint8_t *bytes = move->buffer + STORAGE_VOLUME_CHUNK_HEAD;
    bool folder = move->copy->slot.volume.format == STORAGE_SUBVOL;
    for (size_t done = 0; done < chunk->length;) {
        size_t remaining = chunk->length - done;
        ssize_t written = folder ? write(move->sink, bytes + done, remaining)
                                 : pwrite(move->sink, bytes + done, remaining, (off_t)(chunk->offset + done));
        if (written < 0 && errno == EINTR)
            continue;
        if (written <= 0)
            return write_failed(move, err);
        done += (size_t)written;
    }
    return ATL_OK;
}

/* The sender leaves out the holes. */
static enum atl_code clear_gap(const struct move *move, uint64_t from, uint64_t to, struct atl_error *err)
{
    struct storage_copy *copy = move->copy;
    if (copy->slot.device_bytes == 0 || copy->slot.is_zeroed)
        return ATL_OK;
    return storage_write_zeros(copy->slot.fd, from, to,
                               &(const struct storage_folder_copy){.cancel = &copy->cancel}, err);
}

static enum atl_code receive_chunks(struct move *move, uint64_t limit, uint64_t *ret_length,
                                    struct atl_error *err)
{
    struct storage_volume_chunk chunk = {0};
    uint8_t digest[STORAGE_VOLUME_CHUNK_DIGEST];
    for (uint64_t from = 0;; from = chunk.offset + chunk.length) {
        enum atl_code code =
            atl_stream_read_all(move->stream, move->buffer, STORAGE_VOLUME_CHUNK_HEAD,
                                atl_clock_monotonic() + (from == 0 ? FIRST_TIMEOUT : IDLE_TIMEOUT), err);
        if (code == ATL_OK)
            code = storage_volume_chunk_unpack(move->buffer, from, limit, &chunk, err);
        if (code == ATL_OK)
            code = atl_stream_read_all(move->stream, move->buffer + STORAGE_VOLUME_CHUNK_HEAD, chunk.length,
                                       atl_clock_monotonic() + IDLE_TIMEOUT, err);
        if (code == ATL_OK)
            code = clear_gap(move, from, chunk.offset, err);
        if (code != ATL_OK)
            return code;
        if (chunk.end)
            break;
        add_to_sum(move, move->buffer, STORAGE_VOLUME_CHUNK_HEAD + chunk.length);
        code = write_chunk(move, &chunk, err);
        if (code != ATL_OK)
            return code;
        show_progress(move->copy, chunk.offset, move->copy->size_bytes);
    }
    end_sum(move, digest);
    if (memcmp(digest, move->buffer + STORAGE_VOLUME_CHUNK_HEAD, sizeof digest) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "the volume was corrupted in transit: the checksums differ");
    *ret_length = chunk.offset;
    return ATL_OK;
}

/* Checks the completely received file against the announced size and format. */
static enum atl_code check_volume(struct storage_copy *copy, uint64_t length, struct atl_error *err)
{
    uint64_t announced = copy->size_bytes;
    if (copy->slot.device_bytes == 0 && ftruncate(copy->slot.fd, (off_t)length) < 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot set the size of the volume: %s", strerror(errno));
    struct storage_image image = {0};
    enum atl_code code = storage_read_image(copy->slot.fd, copy->slot.volume.format, &image, err);
    if (code == ATL_OK && image.has_external_files)
        code = atl_fail(err, ATL_E_INVALID, NULL, "the received image depends on another file");
    uint64_t size = image.size_bytes != 0 ? image.size_bytes : length;
    if (code == ATL_OK && size != announced && copy->op == NULL)
        code = atl_fail(err, ATL_E_INVALID, NULL,
                        "the received volume has %" PRIu64 " bytes, %" PRIu64 " were announced", size,
                        announced);
    return code;
}

static enum atl_code receive_file(struct move *move, struct atl_error *err)
{
    struct storage_copy *copy = move->copy;
    uint64_t length = 0;
    move->sink = copy->slot.fd;
    bool has_size = copy->slot.volume.format == STORAGE_RAW && copy->op == NULL;
    enum atl_code code = receive_chunks(move, has_size ? copy->size_bytes : LENGTH_LIMIT, &length, err);
    return code == ATL_OK ? check_volume(copy, length, err) : code;
}

static enum atl_code receive_folder(struct move *move, struct atl_error *err)
{
    struct storage_archive *archive = NULL;
    struct atl_error why = {0};
    uint64_t length = 0;
    enum atl_code code =
        storage_archive_unpack(move->copy->slot.fd, &move->copy->cancel, &archive, &move->sink, err);
    if (code != ATL_OK)
        return code;
    code = receive_chunks(move, LENGTH_LIMIT, &length, err);
    enum atl_code ended = storage_archive_end(&archive, &why);
    if (ended != ATL_OK && (code == ATL_OK || code == ATL_E_IO)) {
        *err = why; /* prefer tar's message if tar stopped reading */
        code = ended;
    }
    return code;
}

static enum atl_code accept_sender(struct move *move, struct atl_error *err)
{
    const struct atl_stream_wait wait = {.deadline = move->started_at + CONNECT_TIMEOUT,
                                         .stop = move->copy->stop};
    for (;;) {
        char channel[ATL_STREAM_CHANNEL_MAX + 1];
        enum atl_code code = atl_stream_accept_until(move->copy->server, &wait, &move->stream, channel, err);
        if (code != ATL_OK || strcmp(channel, CHANNEL) == 0)
            return code;
        atl_stream_close(&move->stream);
    }
}

static void send_result(struct move *move, const char *text)
{
    atl_ns deadline = atl_clock_monotonic() + FINISH_TIMEOUT;
    struct atl_error err = {0};
    /* If this fails, the sender sees the connection end without a result. */
    if (atl_stream_write(move->stream, text, strlen(text), deadline, &err) == ATL_OK &&
        atl_stream_finish(move->stream, deadline, &err) == ATL_OK) {
        uint8_t byte = 0;
        size_t got = 1;
        while (got > 0 && atl_stream_read(move->stream, &byte, 1, deadline, &got, &err) == ATL_OK)
            continue; /* closing with unread data could discard the result */
    }
}

static enum atl_code commit_volume(struct storage_copy *copy)
{
    const struct storage_volume *volume = &copy->slot.volume;
    enum atl_code code = copy->driver->commit(copy->storage, &copy->slot, &copy->err);
    if (code != ATL_OK || !copy->makes_base)
        return code;
    return copy->driver->make_base(copy->storage, volume, volume, &copy->err);
}

static enum atl_code store_volume(struct storage_copy *copy)
{
    const struct snapshot_op *op = copy->op;
    if (op == NULL)
        return commit_volume(copy);
    const struct storage_snapshot snapshot = {
        .storage = copy->storage, .volume = &op->volume, .name = op->name};
    return copy->driver->adopt_snapshot(&snapshot, &copy->slot, &copy->err);
}

static void receive_volume(struct storage_copy *copy)
{
    struct move *move = move_new(copy);
    enum atl_code code = accept_sender(move, &copy->err);
    atl_stream_server_close(&copy->server);
    if (code == ATL_OK)
        code = copy->slot.volume.format == STORAGE_SUBVOL ? receive_folder(move, &copy->err)
                                                          : receive_file(move, &copy->err);
    if (code == ATL_OK && atomic_load(&copy->cancel))
        code = atl_fail(&copy->err, ATL_E_CANCELLED, NULL, "the copy was stopped");
    if (code == ATL_OK)
        code = store_volume(copy);
    if (code != ATL_OK || copy->op != NULL)
        copy->driver->discard(copy->storage, &copy->slot);
    if (move->stream != NULL)
        send_result(move, code == ATL_OK ? "OK" : copy->err.text);
    move_free(move);
}

/* --- Receive --- */

struct receive_op {
    struct storage_copy *copy;
    struct storage_alloc_options options;
    uint64_t used_bytes;
};

static enum atl_code reserve_volume(struct storage_copy *copy, const struct storage_alloc_options *options,
                                    struct atl_error *err)
{
    struct storage_plan plan;
    enum atl_code code = storage_plan_alloc(copy->storage, options, &plan, err);
    if (code == ATL_OK && plan.volume.is_plain && plan.volume.format == STORAGE_QCOW2)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "storage '%s' takes a qcow2 disk from another node only while the VM runs",
                        copy->storage->id);
    return code == ATL_OK ? copy->driver->reserve(copy->storage, &plan, &copy->slot, err) : code;
}

static void prepare_receive(struct storage_job *job)
{
    struct receive_op *receive_op = job->extra;
    struct storage_copy *copy = receive_op->copy;
    struct storage_alloc_options options = receive_op->options;
    struct storage_usage usage = {0};
    job->code = copy->driver->activate(copy->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = copy->driver->read_usage(copy->storage, &usage, &job->err);
    if (job->code == ATL_OK && usage.avail_bytes < receive_op->used_bytes)
        job->code = atl_fail(&job->err, ATL_E_LIMIT, "storage",
                             "not enough space on storage '%s': the volume needs %" PRIu64 " bytes, %" PRIu64
                             " are free",
                             copy->storage->id, receive_op->used_bytes, usage.avail_bytes);
    const Atoll__Storage__V1__ReplicaRequest *replica =
        ((const Atoll__Storage__V1__ReceiveRequest *)job->input)->replica;
    if (job->code == ATL_OK && replica != NULL) {
        job->code = storage_replica_receive(job, replica, &copy->slot);
    } else if (job->code == ATL_OK) {
        job->code = reserve_volume(copy, &options, &job->err);
        if (options.name != NULL && (job->code == ATL_E_EXISTS || job->code == ATL_E_INVALID)) {
            options.name = NULL; /* in use or invalid for this guest: use the next free name */
            job->err = (struct atl_error){0};
            job->code = reserve_volume(copy, &options, &job->err);
        }
        copy->makes_base = copy->slot.volume.base;
    }
}

static void on_receive_prepared(struct storage_job *job)
{
    struct storage_copy *copy = ((struct receive_op *)job->extra)->copy;
    struct atl_stream_offer offer = {0};
    const char *address = ((const Atoll__Storage__V1__ReceiveRequest *)job->input)->address;
    if (job->code == ATL_OK)
        job->code = atl_stream_listen(address != NULL ? address : storage_address(job->agent), &copy->server,
                                      &offer, &job->err);
    if (job->code == ATL_OK)
        job->code = storage_copy_start(copy, job->agent->move_pool, receive_volume, &job->err);
    if (job->code != ATL_OK) {
        storage_copy_abandon(copy);
        storage_job_fail(job);
        return;
    }
    Atoll__Storage__V1__ReceiveReply *reply = pb_storage_receive_reply_new(&job->arena);
    reply->job = copy->id;
    const struct snapshot_op *op = copy->op;
    reply->volid = atl_arena_strdup(
        &job->arena, storage_volume_to_text(op != NULL ? &op->volume : &copy->slot.volume, &job->arena));
    reply->path =
        atl_arena_strdup(&job->arena, storage_volume_path(copy->storage, &copy->slot.volume, &job->arena));
    reply->offer = atl_stream_offer_pack(&offer, &job->arena);
    job->output = &reply->base;
    storage_job_end(job);
}

/*
 * Creates a transfer on this storage, unless too many are running. On failure, sets job->err and returns
 * NULL.
 */
static struct storage_copy *new_move(struct storage_job *job, const char *storage)
{
    struct storage_copy *copy = NULL;
    if (storage_copies_moving(job->agent->copies) >= MOVES_MAX)
        job->code =
            atl_fail(&job->err, ATL_E_LIMIT, NULL,
                     "%d volume transfers between nodes are already running, try again later", MOVES_MAX);
    if (job->code == ATL_OK) {
        copy = storage_copy_new(job->agent, storage, &job->err);
        job->code = copy != NULL ? ATL_OK : job->err.code;
    }
    if (copy != NULL)
        copy->is_moving = true;
    return copy;
}

/* The data arrives like a new volume of the same guest, and then becomes the snapshot. */
static enum atl_code plan_snapshot(struct storage_copy *copy,
                                   const Atoll__Storage__V1__ReceiveRequest *params, struct atl_error *err)
{
    struct snapshot_op *op = atl_arena_new(&copy->arena, struct snapshot_op);
    op->name = atl_arena_strdup(&copy->arena, params->snapshot->name);
    copy->op = op;
    enum atl_code code = storage_volume_parse(params->snapshot->volid, "snapshot", &op->volume, err);
    if (code != ATL_OK)
        return code;
    if (strcmp(op->volume.storage, params->storage) != 0 || op->volume.vmid != params->vmid ||
        strcmp(storage_format_to_text(op->volume.format), params->format) != 0 ||
        op->volume.format == STORAGE_QCOW2 || copy->driver->adopt_snapshot == NULL)
        return atl_fail(err, ATL_E_INVALID, "snapshot", "'%s' cannot receive this snapshot",
                        params->snapshot->volid);
    return ATL_OK;
}

void storage_rpc_receive(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Storage__V1__ReceiveRequest *params = (const void *)input;
    struct storage_job *job = storage_job_new(user, request, input, NULL);
    if (job == NULL)
        return;
    bool rootdir = strcmp(params->purpose, "rootdir") == 0;
    struct receive_op *receive_op = atl_arena_new(&job->arena, struct receive_op);
    receive_op->options =
        (struct storage_alloc_options){.vmid = params->vmid,
                                       .purpose = rootdir ? STORAGE_FOR_ROOTDIR : STORAGE_FOR_IMAGES,
                                       .format = params->format,
                                       .name = params->name,
                                       .size_bytes = params->size_bytes,
                                       .takes_base = !rootdir};
    receive_op->used_bytes = params->used_bytes;
    if (storage_job_storage(job, params->storage, rootdir ? STORAGE_ROOTDIR : STORAGE_IMAGES) == ATL_OK &&
        (params->replica == NULL || storage_replica_check_target(job, params->replica) == ATL_OK))
        receive_op->copy = new_move(job, params->storage);
    if (receive_op->copy == NULL) {
        storage_job_fail(job);
        return;
    }
    job->code = params->snapshot != NULL ? plan_snapshot(receive_op->copy, params, &job->err) : ATL_OK;
    if (job->code != ATL_OK) {
        storage_copy_abandon(receive_op->copy);
        storage_job_fail(job);
        return;
    }
    receive_op->copy->size_bytes = params->size_bytes;
    receive_op->copy->runs_unpolled = true;
    receive_op->copy->import_vmid = params->vmid; /* the clean-up of a killed creation stops it */
    job->extra = receive_op;
    job->finish = on_receive_prepared;
    storage_job_submit(job, prepare_receive);
}

/* --- Send --- */

static enum atl_code open_sent(struct storage_job *job, struct storage_copy *copy)
{
    const char *snapshot = ((const Atoll__Storage__V1__SendRequest *)job->input)->snapshot;
    struct storage_source source = {.fd = -1, .base_fd = -1};
    if (snapshot == NULL)
        return copy->driver->open(copy->storage, &copy->slot.volume, &copy->source, &job->err);
    if (copy->source_format == STORAGE_QCOW2)
        return atl_fail(&job->err, ATL_E_INVALID, "snapshot", "a qcow2 image travels with its snapshots");
    enum atl_code code =
        copy->driver->open_source(copy->storage, &copy->slot.volume, snapshot, &source, &job->err);
    storage_close_fd(&source.base_fd);
    copy->source = source.fd;
    return code;
}

static void prepare_send(struct storage_job *job)
{
    struct storage_copy *copy = job->extra;
    const Atoll__Storage__V1__ReplicaRequest *replica =
        ((const Atoll__Storage__V1__SendRequest *)job->input)->replica;
    job->code = copy->driver->activate(copy->storage, &job->err);
    if (job->code == ATL_OK && replica != NULL)
        job->code = storage_replica_open(job, replica, &copy->source, &copy->source_format);
    else if (job->code == ATL_OK)
        job->code = open_sent(job, copy);
    if (job->code != ATL_OK || copy->source_format == STORAGE_SUBVOL)
        return;
    struct storage_image image = {0};
    copy->flattens = replica == NULL && copy->slot.volume.parent[0] != '\0' &&
                     storage_read_image(copy->source, copy->source_format, &image, NULL) == ATL_OK &&
                     image.has_external_files;
    copy->size_bytes = image.size_bytes;
    if (!copy->flattens)
        job->code = storage_copy_read_source(copy, copy->slot.volume.name, &job->err);
}

static void on_send_prepared(struct storage_job *job)
{
    struct storage_copy *copy = job->extra;
    if (job->code == ATL_OK)
        job->code = storage_copy_start(copy, job->agent->move_pool, send_volume, &job->err);
    if (job->code != ATL_OK) {
        storage_copy_abandon(copy);
        storage_job_fail(job);
        return;
    }
    Atoll__Storage__V1__SendReply *reply = pb_storage_send_reply_new(&job->arena);
    reply->job = copy->id;
    reply->size_bytes = copy->size_bytes;
    job->output = &reply->base;
    storage_job_end(job);
}

void storage_rpc_send(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Storage__V1__SendRequest *params = (const void *)input;
    struct storage_job *job = storage_job_new(user, request, input, NULL);
    if (job == NULL)
        return;
    struct atl_stream_offer offer = {0};
    struct storage_copy *copy = NULL;
    job->code = atl_stream_offer_unpack(params->offer, &offer, &job->err);
    if (job->code == ATL_OK)
        job->code = storage_job_volume(job, NULL, params->volid, "volid");
    bool sendable = job->volume.format == STORAGE_RAW || job->volume.format == STORAGE_QCOW2 ||
                    job->volume.format == STORAGE_SUBVOL || params->replica != NULL;
    bool is_disk = job->volume.content == STORAGE_IMAGES || job->volume.content == STORAGE_ROOTDIR;
    if (job->code == ATL_OK && (!is_disk || !sendable))
        job->code =
            atl_fail(&job->err, ATL_E_INVALID, "volid",
                     "'%s' cannot be sent: only raw, qcow2 and subvol disks are supported", params->volid);
    if (job->code == ATL_OK)
        copy = new_move(job, job->volume.storage);
    if (copy == NULL) {
        storage_job_fail(job);
        return;
    }
    copy->slot.volume = job->volume;
    copy->source_format = job->volume.format;
    copy->offer = offer;
    copy->limit_bytes_s =
        storage_bandwidth_limit(copy->storage, STORAGE_MIGRATING, params->bwlimit_kib_s * 1024);
    if (params->target_storage != NULL)
        copy->limit_bytes_s =
            storage_bandwidth_limit(storage_config_find(&copy->config, params->target_storage),
                                    STORAGE_MIGRATING, copy->limit_bytes_s);
    job->extra = copy;
    job->finish = on_send_prepared;
    storage_job_submit(job, prepare_send);
}
