/* Send for a generation that is staged on a device. The device is larger than the image on it. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "io/fs.h"
#include "io/thread.h"
#include "transfer/wire.h"
#include "volumes/rpc_replica.h"

#define CHANNEL "volume" /* as Receive expects it */
constexpr atl_ns CONNECT_TIMEOUT = 30 * ATL_SECOND;

constexpr int STEP_BYTES = 1 << 20;

struct feeder {
    const struct storage_copy *copy;
    int pipe;
};

/* After an error, the reader gets too few bytes. */
static void *feed_pipe(void *user)
{
    struct feeder *feeder = user;
    ATL_FREE_AT_EXIT uint8_t *bytes = atl_alloc0(STEP_BYTES);
    for (uint64_t left = feeder->copy->size_bytes; left > 0;) {
        const size_t size = left < STEP_BYTES ? (size_t)left : STEP_BYTES;
        if (atl_read_all(feeder->copy->source, bytes, size) != (ssize_t)size ||
            !atl_write_all(feeder->pipe, bytes, size))
            break;
        left -= size;
    }
    storage_close_fd(&feeder->pipe);
    return NULL;
}

static enum atl_code send_image(struct storage_wire *wire, struct atl_error *err)
{
    int ends[2];
    pthread_t thread;
    uint64_t length = 0;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a pipe: %s", strerror(errno));
    (void)fcntl(ends[1], F_SETPIPE_SZ, STEP_BYTES); /* a small pipe is only slower */
    struct feeder feeder = {.copy = wire->copy, .pipe = ends[1]};
    const int error = atl_thread_start(&thread, feed_pipe, &feeder);
    enum atl_code code = error == 0
                             ? storage_wire_send_pipe(wire, ends[0], &length, err)
                             : atl_fail(err, ATL_E_LIMIT, NULL, "cannot start a thread: %s", strerror(error));
    storage_close_fd(&ends[0]);
    if (error == 0)
        (void)pthread_join(thread, NULL);
    storage_close_fd(&feeder.pipe);
    if (code == ATL_OK && length != wire->copy->size_bytes)
        code = atl_fail(err, ATL_E_IO, NULL, "cannot read the staged data of '%s'",
                        wire->copy->slot.volume.name);
    return code == ATL_OK ? storage_wire_send_end(wire, length, err) : code;
}

static void send_staged(struct storage_copy *copy)
{
    struct storage_wire *wire = storage_wire_new(copy);
    const struct atl_stream_wait wait = {.deadline = wire->started_at + CONNECT_TIMEOUT, .stop = copy->stop};
    wire->expected_bytes = copy->size_bytes;
    if (atl_stream_connect_until(&copy->offer, CHANNEL, &wait, &wire->stream, &copy->err) == ATL_OK &&
        send_image(wire, &copy->err) == ATL_OK)
        (void)storage_wire_finish(wire, &copy->err); /* copy->err has the result */
    storage_wire_free(wire);
}

static void open_staged(struct storage_job *job)
{
    const Atoll__Storage__V1__SendRequest *params = (const void *)job->input;
    struct storage_copy *copy = job->extra;
    job->code = storage_replica_open(job, params->replica, &copy->source, &copy->source_format);
}

static void on_opened(struct storage_job *job)
{
    struct storage_copy *copy = job->extra;
    auto reply = pb_storage_send_reply_new(&job->arena);
    pb_storage_send_reply_copy_job(reply, &job->arena, copy->id);
    reply->size_bytes = copy->size_bytes;
    job->output = &reply->base;
    if (job->code == ATL_OK)
        job->code = storage_copy_start(copy, job->agent->move_pool, send_staged, &job->err);
    if (job->code != ATL_OK)
        storage_copy_abandon(copy);
    storage_job_end(job);
}

void storage_rpc_send_staged(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Storage__V1__SendRequest *params = (const void *)input;
    struct storage_job *job = storage_job_of_disk(user, request, input, params->volid);
    struct atl_stream_offer offer = {0};
    struct storage_copy *copy = NULL;
    if (job == NULL)
        return;
    if (atl_stream_offer_unpack(params->offer, &offer, &job->err) == ATL_OK)
        copy = storage_copy_new(job->agent, job->volume.storage, &job->err);
    if (copy == NULL) {
        job->code = job->err.code;
        storage_job_fail(job);
        return;
    }
    copy->is_moving = true;
    copy->slot.volume = job->volume;
    copy->size_bytes = params->replica->needed_bytes;
    copy->offer = offer;
    copy->limit_bytes_s =
        storage_bandwidth_limit(copy->storage, STORAGE_MIGRATING, params->bwlimit_kib_s * 1024);
    job->extra = copy;
    job->finish = on_opened;
    storage_job_submit(job, open_staged);
}
