/*
 * Transfers volumes between nodes in chunks over a stream (stream/stream.h): Send and Receive of
 * volume.proto.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/history.h"
#include "drivers/bin.h"
#include "files/mount.h"
#include "stream/address.h"
#include "tools/folder_tar.h"
#include "transfer/wire.h"
#include "volumes/rpc_replica.h"

constexpr int MOVES_MAX = 16;
#define CHANNEL "volume"
constexpr atl_ns CONNECT_TIMEOUT = 30 * ATL_SECOND;

/* The `op` of a copy that receives a snapshot. */
struct snapshot_op {
    struct storage_volume volume;
    const char *name;
};

/* --- sending --- */

static enum atl_code send_folder(struct storage_wire *wire, struct atl_error *err)
{
    struct storage_archive *archive = NULL;
    struct atl_error why = {0};
    uint64_t length = 0;
    int fd = -1;
    ATL_TRY(storage_archive_pack(wire->copy->source, &wire->copy->cancel, &archive, &fd, err));
    enum atl_code code = storage_wire_send_pipe(wire, fd, &length, err);
    enum atl_code ended = storage_archive_end(&archive, &why);
    if (code == ATL_OK && ended != ATL_OK) {
        *err = why;
        code = ended;
    }
    return code == ATL_OK ? storage_wire_send_end(wire, length, err) : code;
}

/* The receiver gets an image that needs no base. It is a temporary file here. */
static enum atl_code send_linked_clone(struct storage_wire *wire, struct atl_error *err)
{
    struct storage_copy *copy = wire->copy;
    const struct storage_folder_copy control = {.cancel = &copy->cancel};
    struct storage_slot flat = {.fd = -1};
    enum atl_code code = copy->driver->flatten(copy->storage, &copy->slot.volume, &control, &flat, err);
    storage_close_fd(&copy->source);
    copy->source = flat.fd;
    wire->started_at = atl_clock_monotonic();
    if (code == ATL_OK)
        code = storage_wire_send_file(wire, err);
    copy->source = -1;
    copy->driver->discard(copy->storage, &flat);
    return code;
}

static void send_volume(struct storage_copy *copy)
{
    struct storage_wire *wire = storage_wire_new(copy);
    const struct atl_stream_wait wait = {.deadline = wire->started_at + CONNECT_TIMEOUT, .stop = copy->stop};
    enum atl_code code = atl_stream_connect_until(&copy->offer, CHANNEL, &wait, &wire->stream, &copy->err);
    if (code == ATL_OK && copy->stream_end != NULL)
        code = storage_wire_send_streams(wire, &copy->err);
    else if (code == ATL_OK && copy->source_format == STORAGE_SUBVOL)
        code = send_folder(wire, &copy->err);
    else if (code == ATL_OK && copy->converts)
        code = storage_wire_send_raw(wire, &copy->err);
    else if (code == ATL_OK && copy->flattens)
        code = send_linked_clone(wire, &copy->err);
    else if (code == ATL_OK)
        code = storage_wire_send_file(wire, &copy->err);
    if (code == ATL_OK)
        code = storage_wire_finish(wire, &copy->err);
    atl_assert((code == ATL_OK) == (copy->err.code == ATL_OK));
    storage_wire_free(wire);
}

/* --- receiving --- */

/* Checks the completely received file against the announced size and format. */
static enum atl_code check_volume(struct storage_copy *copy, uint64_t length, struct atl_error *err)
{
    uint64_t announced = copy->size_bytes;
    if (copy->slot.device_bytes == 0 && ftruncate(copy->slot.fd, (off_t)length) < 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot set the size of the volume: %s", strerror(errno));
    struct storage_image image = {0};
    ATL_TRY(storage_read_image(copy->slot.fd, copy->slot.volume.format, &image, err));
    if (image.has_external_files)
        return atl_fail(err, ATL_E_INVALID, NULL, "the received image depends on another file");
    uint64_t size = image.size_bytes != 0 ? image.size_bytes : length;
    if (size != announced && copy->op == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the received volume has %" PRIu64 " bytes, %" PRIu64 " were announced", size,
                        announced);
    return ATL_OK;
}

static enum atl_code receive_file(struct storage_wire *wire, struct atl_error *err)
{
    struct storage_copy *copy = wire->copy;
    uint64_t length = 0;
    wire->sink = copy->slot.fd;
    bool has_size = copy->slot.volume.format == STORAGE_RAW && copy->op == NULL;
    ATL_TRY(storage_wire_receive(wire, has_size ? copy->size_bytes : STORAGE_WIRE_LENGTH_MAX, &length, err));
    return check_volume(copy, length, err);
}

static enum atl_code receive_folder(struct storage_wire *wire, int folder, struct atl_error *err)
{
    struct storage_archive *archive = NULL;
    struct atl_error why = {0};
    uint64_t length = 0;
    ATL_TRY(storage_archive_unpack(folder, &wire->copy->cancel, &archive, &wire->sink, err));
    enum atl_code code = storage_wire_receive(wire, STORAGE_WIRE_LENGTH_MAX, &length, err);
    enum atl_code ended = storage_archive_end(&archive, &why);
    if (ended != ATL_OK && (code == ATL_OK || code == ATL_E_IO)) {
        *err = why; /* prefer tar's message if tar stopped reading */
        code = ended;
    }
    return code;
}

/* The files go straight into a new file system, so neither node needs room for a copy. */
static enum atl_code receive_as_image(struct storage_wire *wire, struct atl_error *err)
{
    struct storage_copy *copy = wire->copy;
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(copy->driver->fill(
        copy->storage, &copy->slot, copy->size_bytes,
        &(const struct storage_fs_options){.filesystem = "ext4"},
        &(const struct storage_folder_copy){.cancel = &copy->cancel, .progress = &copy->progress}, err));
    ATL_TRY(files_mount_image(copy->slot.fd, &folder, err));
    ATL_TRY(receive_folder(wire, folder, err));
    if (syncfs(folder) != 0)
        return storage_folder_copy_fail(err, copy->slot.volume.name);
    return ATL_OK;
}

static enum atl_code accept_sender(struct storage_wire *wire, struct atl_error *err)
{
    const struct atl_stream_wait wait = {.deadline = wire->started_at + CONNECT_TIMEOUT,
                                         .stop = wire->copy->stop};
    for (;;) {
        char channel[ATL_STREAM_CHANNEL_MAX + 1];
        ATL_TRY(atl_stream_accept_until(wire->copy->server, &wait, &wire->stream, channel, err));
        if (strcmp(channel, CHANNEL) == 0)
            return ATL_OK;
        atl_stream_close(&wire->stream);
    }
}

static enum atl_code commit_volume(struct storage_copy *copy)
{
    const struct storage_volume *volume = &copy->slot.volume;
    ATL_TRY(copy->driver->commit(copy->storage, &copy->slot, &copy->err));
    if (!copy->makes_base)
        return ATL_OK;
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
    struct storage_wire *wire = storage_wire_new(copy);
    enum atl_code code = accept_sender(wire, &copy->err);
    atl_stream_server_close(&copy->server);
    if (code == ATL_OK && copy->stream_end != NULL)
        code = storage_wire_receive_streams(wire, &copy->err);
    else if (code == ATL_OK && copy->converts)
        code = receive_as_image(wire, &copy->err);
    else if (code == ATL_OK)
        code = copy->slot.volume.format == STORAGE_SUBVOL ? receive_folder(wire, copy->slot.fd, &copy->err)
                                                          : receive_file(wire, &copy->err);
    if (code == ATL_OK && atomic_load(&copy->cancel))
        code = atl_fail(&copy->err, ATL_E_CANCELLED, NULL, "the copy was stopped");
    if (code == ATL_OK)
        code = store_volume(copy);
    if (code != ATL_OK || copy->op != NULL)
        copy->driver->discard(copy->storage, &copy->slot);
    if (wire->stream != NULL)
        storage_wire_send_result(wire, code == ATL_OK ? "OK" : copy->err.text);
    storage_wire_free(wire);
}

/* --- Receive --- */

struct receive_op {
    struct storage_copy *copy;
    struct storage_alloc_options options;
    uint64_t used_bytes;
};

/* A replica uses the streams of its storage, if that has any. */
static enum atl_code plan_streams(struct storage_copy *copy, const struct storage_volume *volume,
                                  bool is_wanted, const Atoll__Storage__V1__ReplicaRequest *replica,
                                  struct atl_error *err)
{
    if (storage_stream_of(copy->storage, volume) == NULL)
        return is_wanted ? atl_fail(err, ATL_E_INVALID, "stream",
                                    "storage '%s' has no streams for this volume", copy->storage->id)
                         : ATL_OK;
    if (replica != NULL) {
        copy->stream_end = storage_snapshot_of_generation(replica->generation, &copy->arena);
        copy->stream_since = storage_snapshot_of_generation(replica->since, &copy->arena);
    } else if (is_wanted) {
        copy->stream_end = STORAGE_MOVE_SNAPSHOT;
    }
    return ATL_OK;
}

static enum atl_code reserve_volume(struct storage_copy *copy, const struct storage_alloc_options *options,
                                    bool is_streamed, struct atl_error *err)
{
    struct storage_plan plan;
    enum atl_code code = storage_plan_alloc(copy->storage, options, &plan, err);
    if (code == ATL_OK && plan.volume.is_plain && plan.volume.format == STORAGE_QCOW2)
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' takes a disk from another node only as raw",
                        copy->storage->id);
    if (code == ATL_OK)
        code = plan_streams(copy, &plan.volume, is_streamed, NULL, err);
    plan.is_streamed = is_streamed;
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
    if (job->code == ATL_OK)
        storage_bin_make_room(copy->storage, receive_op->used_bytes, &usage);
    if (job->code == ATL_OK && usage.avail_bytes < receive_op->used_bytes)
        job->code = atl_fail(&job->err, ATL_E_LIMIT, "storage",
                             "not enough space on storage '%s': the volume needs %" PRIu64 " bytes, %" PRIu64
                             " are free",
                             copy->storage->id, receive_op->used_bytes, usage.avail_bytes);
    const Atoll__Storage__V1__ReceiveRequest *params = (const void *)job->input;
    if (job->code == ATL_OK && params->replica != NULL) {
        job->code = plan_streams(copy, &job->volume, false, params->replica, &job->err);
        if (job->code == ATL_OK)
            job->code = storage_replica_receive(job, params->replica, &copy->slot);
    } else if (job->code == ATL_OK) {
        job->code = reserve_volume(copy, &options, params->stream, &job->err);
        if (options.name != NULL && (job->code == ATL_E_EXISTS || job->code == ATL_E_INVALID)) {
            options.name = NULL; /* in use or invalid for this guest: use the next free name */
            job->err = (struct atl_error){0};
            job->code = reserve_volume(copy, &options, params->stream, &job->err);
        }
        copy->makes_base = copy->slot.volume.base;
    }
}

static void on_receive_prepared(struct storage_job *job)
{
    struct storage_copy *copy = ((struct receive_op *)job->extra)->copy;
    struct atl_stream_offer offer = {0};
    const Atoll__Storage__V1__ReceiveRequest *params = (const void *)job->input;
    char found[ATL_IP_TEXT_MAX] = "";
    const char *address = params->network != NULL ? found : params->address;
    if (job->code == ATL_OK && params->network != NULL)
        job->code = atl_stream_address_in(params->network, found, &job->err);
    if (job->code == ATL_OK)
        job->code =
            atl_stream_listen(address ?: storage_address(job->agent), &copy->server, &offer, &job->err);
    if (job->code == ATL_OK)
        job->code = storage_copy_start(copy, job->agent->move_pool, receive_volume, &job->err);
    if (job->code != ATL_OK) {
        storage_copy_abandon(copy);
        storage_job_fail(job);
        return;
    }
    auto reply = pb_storage_receive_reply_new(&job->arena);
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
    ATL_TRY(storage_volume_parse(params->snapshot->volid, "snapshot", &op->volume, err));
    if (strcmp(op->volume.storage, params->storage) != 0 || op->volume.vmid != params->vmid ||
        strcmp(storage_format_to_text(op->volume.format), params->format) != 0 ||
        op->volume.format == STORAGE_QCOW2 || copy->driver->adopt_snapshot == NULL)
        return atl_fail(err, ATL_E_INVALID, "snapshot", "'%s' cannot receive this snapshot",
                        params->snapshot->volid);
    return ATL_OK;
}

void storage_rpc_receive(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Storage__V1__ReceiveRequest *params)
{
    struct storage_job *job = storage_job_new(agent, request, &params->base, NULL);
    if (job == NULL)
        return;
    bool rootdir = strcmp(params->purpose, "rootdir") == 0;
    const bool converts = params->as_image && strcmp(params->format, "subvol") == 0 && !params->stream &&
                          params->snapshot == NULL && params->replica == NULL;
    struct receive_op *receive_op = atl_arena_new(&job->arena, struct receive_op);
    receive_op->options =
        (struct storage_alloc_options){.vmid = params->vmid,
                                       .purpose = rootdir ? STORAGE_FOR_ROOTDIR : STORAGE_FOR_IMAGES,
                                       .format = converts ? "raw" : params->format,
                                       .name = params->name,
                                       .size_bytes = params->size_bytes,
                                       .takes_base = true};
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
    receive_op->copy->converts = converts;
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

static enum atl_code measure_converted(struct storage_copy *copy, struct atl_error *err)
{
    struct storage_info info = {0};
    const enum atl_code code = copy->driver->inspect(copy->storage, &copy->slot.volume, &info, err);
    copy->size_bytes = info.size_bytes;
    if (code == ATL_OK && info.size_bytes == 0)
        return atl_fail(err, ATL_E_INVALID, "volid", "'%s' is not a valid image", copy->slot.volume.name);
    return code;
}

static void prepare_send(struct storage_job *job)
{
    struct storage_copy *copy = job->extra;
    const Atoll__Storage__V1__SendRequest *params = (const void *)job->input;
    const Atoll__Storage__V1__ReplicaRequest *replica = params->replica;
    job->code = copy->driver->activate(copy->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = plan_streams(copy, &copy->slot.volume, params->stream, replica, &job->err);
    if (job->code == ATL_OK && copy->converts)
        job->code = measure_converted(copy, &job->err);
    if (copy->stream_end != NULL || copy->converts)
        return;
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
    auto reply = pb_storage_send_reply_new(&job->arena);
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
    const bool converts = params->as_raw && params->snapshot == NULL && params->replica == NULL &&
                          (job->volume.format == STORAGE_QCOW2 || job->volume.format == STORAGE_VMDK);
    bool sendable = converts || job->volume.format == STORAGE_RAW || job->volume.format == STORAGE_QCOW2 ||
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
    copy->converts = converts;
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
