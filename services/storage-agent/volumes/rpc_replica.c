/* The methods of Volumes that replicate; see volume.proto. */
#include "volumes/rpc_replica.h"

#include <errno.h>
#include <string.h>

#include "atoll/storage/v1/digest.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "bus/handlers.h"
#include "core/lun.h"
#include "drivers/replica.h"
#include "io/block_digest.h"
#include "io/fs.h"
#include "pure/storage/storage_types.h"
#include "transfer/copy_job.h"
#include "volumes/scratch.h"

static struct storage_replica replica_of(const struct storage_job *job,
                                         const Atoll__Storage__V1__ReplicaRequest *params)
{
    return (struct storage_replica){job->storage, &job->volume, params->generation, params->since,
                                    params->needed_bytes};
}

static bool stages_on_devices(const struct storage_definition *storage)
{
    return storage_access_of(storage) == STORAGE_DEVICES && !storage_type_has_luns(storage->type_name) &&
           atl_storage_type_of(storage->type_name)->stream == NULL;
}

static const struct storage_replica_driver *replicas_of(const struct storage_definition *storage,
                                                        const struct storage_volume *volume)
{
    if (stages_on_devices(storage))
        return &storage_replica_driver_staged;
    return storage_stream_of(storage, volume) != NULL ? &storage_replica_driver_streams
                                                      : storage_driver_find(storage->type_name)->replicas;
}

static bool can_replicate(const struct storage_definition *storage, const struct storage_volume *volume)
{
    if (storage->shared || replicas_of(storage, volume) == NULL)
        return false;
    return !stages_on_devices(storage) || volume->format == STORAGE_RAW;
}

static enum atl_code check_volume(struct storage_job *job)
{
    const struct storage_volume *volume = &job->volume;
    const char *reason = NULL;
    if (!can_replicate(job->storage, volume))
        reason = "its storage is shared or does not support replication";
    else if (volume->content != STORAGE_IMAGES && storage_stream_of(job->storage, volume) == NULL)
        reason = "it is not a disk image";
    if (reason != NULL)
        job->code = atl_fail(&job->err, ATL_E_INVALID, "volid",
                             ATL_CODED("cannot-replicate", "cannot replicate '%s:%s': %s"), volume->storage,
                             volume->name, reason);
    return job->code;
}

/* A node that has lost a guest may not know it yet. It must not touch the volumes of the new owner. */
static enum atl_code check_guest_elsewhere(struct storage_job *job, uint32_t vmid)
{
    if (storage_job_has_guest(job, vmid))
        job->code = atl_fail(&job->err, ATL_E_STATE, NULL, "guest %" PRIu32 " belongs to node '%s'", vmid,
                             job->agent->node);
    return job->code;
}

/* Fails the request and returns NULL if the volume cannot be replicated. */
static struct storage_job *new_job(struct storage_agent *agent, struct atl_request *request,
                                   const ProtobufCMessage *input, const char *volid)
{
    struct storage_job *job = storage_job_of_disk(agent, request, input, volid);
    if (job == NULL || check_volume(job) == ATL_OK)
        return job;
    storage_job_fail(job);
    return NULL;
}

/* --- transfer --- */

enum atl_code storage_replica_check_target(struct storage_job *job,
                                           const Atoll__Storage__V1__ReplicaRequest *params)
{
    const struct storage_definition *storage = job->storage;
    job->code = storage_job_volume(job, NULL, params->volid, "volid");
    if (job->code == ATL_OK && job->storage != storage)
        job->code =
            atl_fail(&job->err, ATL_E_INVALID, "storage", "a replica keeps the storage of its volume");
    if (job->code != ATL_OK || check_volume(job) != ATL_OK)
        return job->code;
    return check_guest_elsewhere(job, job->volume.vmid);
}

enum atl_code storage_replica_receive(struct storage_job *job,
                                      const Atoll__Storage__V1__ReplicaRequest *params,
                                      struct storage_slot *ret_slot)
{
    const struct storage_replica replica = replica_of(job, params);
    return replicas_of(job->storage, &job->volume)->receive(&replica, params->replace, ret_slot, &job->err);
}

enum atl_code storage_replica_open(struct storage_job *job, const Atoll__Storage__V1__ReplicaRequest *params,
                                   int *ret_fd, enum storage_format *ret_format)
{
    const struct storage_replica replica = replica_of(job, params);
    if (check_volume(job) != ATL_OK)
        return job->code;
    return replicas_of(job->storage, &job->volume)->open_staged(&replica, ret_fd, ret_format, &job->err);
}

/* --- staging --- */

static void stage_replica(struct storage_job *job)
{
    const Atoll__Storage__V1__ReplicaRequest *params = (const void *)job->input;
    const struct storage_replica replica = replica_of(job, params);
    auto reply = pb_storage_staged_replica_new(&job->arena);
    job->code = replicas_of(job->storage, &job->volume)
                    ->stage(&replica, params->needed_bytes, &job->arena, reply, &job->err);
    job->output = &reply->base;
}

void storage_rpc_stage_replica(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Storage__V1__ReplicaRequest *in)
{
    struct storage_job *job = new_job(agent, request, &in->base, in->volid);
    if (job != NULL)
        storage_job_submit(job, stage_replica);
}

static void unstage_replica(struct storage_job *job)
{
    const struct storage_replica replica = {.storage = job->storage, .volume = &job->volume};
    job->code = replicas_of(job->storage, &job->volume)->unstage(&replica, &job->err);
    job->output = &pb_storage_release_reply_new(&job->arena)->base;
}

void storage_rpc_unstage_replica(struct storage_agent *agent, struct atl_request *request,
                                 const Atoll__Storage__V1__PathRequest *in)
{
    struct storage_job *job = new_job(agent, request, &in->base, in->volid);
    if (job != NULL)
        storage_job_submit(job, unstage_replica);
}

static void prune_generations(struct storage_job *job)
{
    const Atoll__Storage__V1__PruneGenerationsRequest *params = (const void *)job->input;
    const struct storage_replica replica = {.storage = job->storage, .volume = &job->volume};
    const struct storage_replica_driver *driver = replicas_of(job->storage, &job->volume);
    if (driver->prune != NULL)
        job->code = driver->prune(&replica, params->keep, params->n_keep, &job->err);
    job->output = &pb_storage_release_reply_new(&job->arena)->base;
}

void storage_rpc_prune_generations(struct storage_agent *agent, struct atl_request *request,
                                   const Atoll__Storage__V1__PruneGenerationsRequest *in)
{
    struct storage_job *job = new_job(agent, request, &in->base, in->volid);
    if (job != NULL)
        storage_job_submit(job, prune_generations);
}

/* --- ReplicaDigests --- */

static void read_digests(struct storage_job *job)
{
    const Atoll__Storage__V1__ReadDigestsRequest *params = (const void *)job->input;
    const struct storage_replica replica = {job->storage, &job->volume, params->generation, NULL, 0};
    struct atl_block_digest *digests = atl_arena_array(&job->arena, struct atl_block_digest, params->count);
    auto reply = pb_storage_read_digests_reply_new(&job->arena);
    ATL_CLOSE_AT_EXIT int fd = -1;
    ATL_BLOCK_READER_AT_EXIT struct atl_block_reader reader;
    job->code = replicas_of(job->storage, &job->volume)->open_settled(&replica, &fd, &job->err);
    atl_block_reader_init(&reader, fd, params->block_bytes);
    for (uint32_t i = 0; job->code == ATL_OK && i < params->count; i++)
        if (!atl_block_read(&reader, (uint64_t)params->first + i, &digests[i]))
            job->code =
                atl_fail(&job->err, ATL_E_IO, NULL, "cannot read '%s': %s", params->volid, strerror(errno));
    reply->digests =
        (ProtobufCBinaryData){.len = params->count * sizeof *digests, .data = (uint8_t *)digests};
    job->output = &reply->base;
}

static void handle_read_digests(struct storage_agent *agent, struct atl_request *request,
                                const Atoll__Storage__V1__ReadDigestsRequest *params)
{
    struct storage_job *job = new_job(agent, request, &params->base, params->volid);
    if (job == NULL)
        return;
    if (job->volume.format == STORAGE_RAW && storage_stream_of(job->storage, &job->volume) == NULL &&
        params->block_bytes % 4096 == 0) {
        storage_job_submit(job, read_digests);
        return;
    }
    job->code =
        atl_fail(&job->err, ATL_E_INVALID, NULL, "digests need a raw image and blocks of whole pages");
    storage_job_fail(job);
}

ATL_HANDLERS(storage_v1_ReplicaDigests, struct storage_agent, .Read = handle_read_digests);

void storage_serve_replica_digests(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_ReplicaDigests, agent);
}

/* --- SettleReplica --- */

struct settle_op { /* in the arena of the copy */
    struct storage_replica replica;
    const char *role;
    const char *bitmap;
};

static void settle_replica(struct storage_copy *copy)
{
    const struct settle_op *op = copy->op;
    const struct storage_replica_driver *driver = replicas_of(copy->storage, &copy->slot.volume);
    struct atl_error error = {0};
    enum atl_code code = copy->driver->activate(copy->storage, &error);
    if (code == ATL_OK && op->role == NULL)
        code = driver->settle(&op->replica, &copy->cancel, &error);
    else if (code == ATL_OK && strcmp(op->role, "promote") == 0)
        code = driver->promote(&op->replica, op->bitmap, &error);
    else if (code == ATL_OK)
        code = driver->demote(&op->replica, &error);
    if (code != ATL_OK)
        copy->err = error;
}

static const char *copy_text(struct storage_copy *copy, const char *text)
{
    return atl_arena_copy_text(&copy->arena, text);
}

void storage_rpc_settle_replica(struct storage_agent *agent, struct atl_request *request,
                                const Atoll__Storage__V1__ReplicaRequest *params)
{
    struct storage_job *job = new_job(agent, request, &params->base, params->volid);
    struct storage_copy *copy = NULL;
    if (job == NULL)
        return;
    if (params->role != NULL || check_guest_elsewhere(job, job->volume.vmid) == ATL_OK)
        copy = storage_copy_new(agent, job->volume.storage, &job->err);
    if (copy == NULL) {
        storage_job_fail(job);
        return;
    }
    struct settle_op *op = atl_arena_new(&copy->arena, struct settle_op);
    copy->slot.volume = job->volume;
    *op =
        (struct settle_op){.replica = {copy->storage, &copy->slot.volume, copy_text(copy, params->generation),
                                       copy_text(copy, params->since), 0},
                           .role = copy_text(copy, params->role),
                           .bitmap = copy_text(copy, params->bitmap)};
    copy->op = op;
    copy->runs_unpolled = true;
    auto reply = pb_storage_volume_job_new(&job->arena);
    pb_storage_volume_job_copy_job(reply, &job->arena, copy->id);
    job->output = &reply->base;
    job->code = storage_copy_start(copy, agent->clone_pool, settle_replica, &job->err);
    if (job->code != ATL_OK)
        storage_copy_abandon(copy);
    storage_job_end(job);
}

/* --- DropReplicas --- */

static bool holds_local_disks(const struct storage_job *job, const struct storage_definition *storage)
{
    return !storage->shared && !storage->disabled && storage_is_on_node(storage, job->agent->node) &&
           (storage_supports_content(storage, STORAGE_IMAGES) ||
            storage_supports_content(storage, STORAGE_ROOTDIR));
}

static void drop_replicas(struct storage_job *job)
{
    const Atoll__Storage__V1__DropReplicasRequest *params = (const void *)job->input;
    for (size_t i = 0; job->code == ATL_OK && i < job->config.count; i++) {
        const struct storage_definition *storage = &job->config.storages[i];
        const struct storage_driver *driver = storage_driver_find(storage->type_name);
        const bool has_devices = atl_storage_type_of(storage->type_name)->stream != NULL ||
                                 (driver != NULL && stages_on_devices(storage));
        if (driver == NULL || (driver->replicas == NULL && !has_devices) ||
            !holds_local_disks(job, storage) || driver->activate(storage, NULL) != ATL_OK)
            continue;
        if (has_devices) /* both drivers have the same function */
            job->code = storage_replica_driver_streams.drop(storage, params->vmid, params->keep,
                                                            params->n_keep, &job->err);
        if (job->code == ATL_OK && driver->replicas != NULL)
            job->code =
                driver->replicas->drop(storage, params->vmid, params->keep, params->n_keep, &job->err);
    }
    job->output = &pb_storage_release_reply_new(&job->arena)->base;
}

void storage_rpc_drop_replicas(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Storage__V1__DropReplicasRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    if (check_guest_elsewhere(job, in->vmid) == ATL_OK)
        storage_job_submit(job, drop_replicas);
    else
        storage_job_fail(job);
}
