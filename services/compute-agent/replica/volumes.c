/* Replication: the calls to the storage-agents of both nodes. */
#include <string.h>
#include <sys/stat.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/vm/disks.h"
#include "replica/replica.h"

constexpr int WAIT_MS = 500;

/* Errors of another node name it. */
static enum atl_code call_storage(struct compute_guest_task *guest, struct atl_task_call call,
                                  struct atl_arena *arena, const void *ret_output, struct atl_error *err)
{
    struct atl_error error = {0};
    if (call.node != NULL && strcmp(call.node, guest->node) == 0)
        call.node = NULL;
    enum atl_code code =
        atl_task_call_at(guest->task, &call, arena, (const ProtobufCMessage **)(uintptr_t)ret_output, &error);
    if (code != ATL_OK && call.node != NULL)
        return atl_fail(err, code, NULL, "node '%s': %s", call.node, error.text);
    return code == ATL_OK ? code : atl_fail_as(err, code, NULL, error.text, error.coding);
}

/* Only a job that lacks something gives ATL_E_ABSENT, not one that a restarted agent has forgotten. */
static enum atl_code wait_for_job(struct compute_guest_task *guest, const char *node, char *job,
                                  uint64_t *ret_bytes, struct atl_error *err)
{
    auto request = pb_storage_import_wait_request();
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_ImportWait, .input = &request.base, .node = node};
    request.job = job;
    pb_storage_import_wait_request_set_wait_ms(&request, WAIT_MS);
    for (;;) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const Atoll__Storage__V1__ImportWaitReply *reply = NULL;
        enum atl_code code = call_storage(guest, call, &arena, &reply, err);
        if (code != ATL_OK)
            return code == ATL_E_ABSENT ? ATL_E_UNAVAILABLE : code;
        if (ret_bytes != NULL)
            *ret_bytes = reply->size_bytes;
        if (strcmp(reply->state, "done") == 0)
            return ATL_OK;
        if (strcmp(reply->state, "failed") == 0)
            return atl_fail(err, reply->absent ? ATL_E_ABSENT : ATL_E_IO, NULL, "%s",
                            reply->error ?: "the copy failed");
    }
}

static void cancel_job(struct compute_guest_task *guest, const char *node, char *job)
{
    auto request = pb_storage_import_cancel_request();
    const ProtobufCMessage *reply = NULL;
    const struct atl_task_call call = {.rpc = &atl_rpc_storage_v1_Volumes_ImportCancel,
                                       .input = &request.base,
                                       .node = node,
                                       .to_the_end = true};
    request.job = job;
    (void)call_storage(guest, call, guest->arena, &reply, NULL); /* an abandoned job expires */
}

enum atl_code compute_replica_settle(struct compute_guest_task *guest,
                                     const Atoll__Replication__V1__ReplicaDisk *disk,
                                     const struct compute_replica_settling *how, struct atl_error *err)
{
    auto request = pb_storage_replica_request();
    const Atoll__Storage__V1__VolumeJob *reply = NULL;
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_SettleReplica, .input = &request.base, .node = how->node};
    request.volid = disk->volid;
    request.generation = disk->generation;
    request.since = disk->since;
    request.bitmap = how->bitmap;
    pb_storage_replica_request_copy_role(&request, guest->arena, how->role);
    ATL_TRY(call_storage(guest, call, guest->arena, &reply, err));
    return wait_for_job(guest, how->node, reply->job, NULL, err);
}

enum atl_code compute_replica_drop(struct compute_guest_task *guest, const char *node,
                                   const Atoll__Replication__V1__Replica *kept, struct atl_error *err)
{
    auto request = pb_storage_drop_replicas_request();
    const ProtobufCMessage *reply = NULL;
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_DropReplicas, .input = &request.base, .node = node};
    request.vmid = guest->vmid;
    for (size_t i = 0; kept != NULL && i < kept->n_disk; i++)
        pb_storage_drop_replicas_request_add_keep(&request, guest->arena, NULL, kept->disk[i]->volid);
    return call_storage(guest, call, guest->arena, &reply, err);
}

enum atl_code compute_replica_ping(struct compute_guest_task *guest, const char *node, struct atl_error *err)
{
    auto request = pb_storage_list_of_guest_request();
    const ProtobufCMessage *reply = NULL;
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_ListOfGuest, .input = &request.base, .node = node};
    request.vmid = guest->vmid;
    return call_storage(guest, call, guest->arena, &reply, err);
}

enum atl_code compute_replica_check_no_clones(struct compute_guest_task *guest, const char *node,
                                              const char *volid, struct atl_error *err)
{
    auto request = pb_storage_free_request();
    const Atoll__Storage__V1__FreeReply *reply = NULL;
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_Free, .input = &request.base, .node = node};
    if (!compute_volume_is_base(volid))
        return ATL_OK;
    pb_storage_free_request_copy_volid(&request, guest->arena, volid);
    pb_storage_free_request_set_dry_run(&request, true);
    ATL_TRY(call_storage(guest, call, guest->arena, &reply, err));
    if (reply->used_by == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    "node '%s' still needs '%s': guest %" PRIu32
                    " is a linked clone of it; move that guest's disk first",
                    node, volid, reply->used_by);
}

void compute_replica_unstage(struct compute_guest_task *guest, char *volid)
{
    auto request = pb_storage_path_request();
    const ProtobufCMessage *reply = NULL;
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_UnstageReplica, .input = &request.base, .to_the_end = true};
    request.volid = volid;
    (void)call_storage(guest, call, guest->arena, &reply, NULL); /* the next run replaces the image */
}

static Atoll__Storage__V1__ReplicaRequest *describe_data(struct compute_replica_sync *sync,
                                                         const struct compute_replica_disk *disk)
{
    auto request = pb_storage_replica_request_new(sync->guest->arena);
    request->volid = disk->volid;
    request->generation = sync->generation;
    request->since = compute_replica_since(disk);
    pb_storage_replica_request_set_replace(request, disk->known != NULL);
    return request;
}

enum atl_code compute_replica_stage(struct compute_replica_sync *sync, struct compute_replica_disk *disk,
                                    struct atl_error *err)
{
    Atoll__Storage__V1__ReplicaRequest *request = describe_data(sync, disk);
    const Atoll__Storage__V1__StagedReplica *reply = NULL;
    const struct atl_task_call call = {.rpc = &atl_rpc_storage_v1_Volumes_StageReplica,
                                       .input = &request->base};
    pb_storage_replica_request_set_needed_bytes(request, compute_replica_needed_bytes(disk));
    ATL_TRY(call_storage(sync->guest, call, sync->guest->arena, &reply, err));
    if (disk->is_device) {
        disk->scratch = reply->image;
        return compute_replica_create_image(sync, disk, err);
    }
    disk->image = reply->image;
    disk->has_since = reply->has_since;
    return ATL_OK;
}

/* --- storages with streams --- */

enum atl_code compute_replica_describe(struct compute_guest_task *guest, const char *volid,
                                       const Atoll__Storage__V1__VolumeInfo **ret_info, struct atl_error *err)
{
    auto request = pb_storage_path_request();
    const struct atl_task_call call = {.rpc = &atl_rpc_storage_v1_Volumes_Path, .input = &request.base};
    pb_storage_path_request_set_volid(&request, volid);
    pb_storage_path_request_set_lists_snapshots(&request, true);
    return call_storage(guest, call, guest->arena, ret_info, err);
}

bool compute_replica_needs_pause(const struct compute_replica_sync *sync)
{
    for (size_t i = 0; sync->disk_count > 1 && i < sync->disk_count; i++)
        if (sync->disks[i].has_streams || (sync->ct != NULL && sync->disks[i].has_snapshots))
            return true;
    return false;
}

enum atl_code compute_replica_snapshot_disks(struct compute_replica_sync *sync, struct atl_error *err)
{
    for (size_t i = 0; i < sync->disk_count; i++) {
        struct compute_replica_disk *disk = &sync->disks[i];
        if (!disk->has_streams)
            continue;
        disk->method = disk->known != NULL ? COMPUTE_REPLICA_DIFFERENCE : COMPUTE_REPLICA_WHOLE;
        if (!compute_replica_is_current(disk->known, disk->stamp))
            ATL_TRY(compute_replica_stage(sync, disk, err));
        compute_replica_choose_method(sync, disk);
    }
    return ATL_OK;
}

static void prune_volume(struct compute_guest_task *guest, char *volid,
                         const Atoll__Replication__V1__Record *record)
{
    auto request = pb_storage_prune_generations_request();
    const ProtobufCMessage *reply = NULL;
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_PruneGenerations, .input = &request.base, .to_the_end = true};
    request.volid = volid;
    for (size_t i = 0; i < record->n_replica; i++) {
        const Atoll__Replication__V1__ReplicaDisk *known = atl_replica_find_disk(record->replica[i], volid);
        if (known != NULL && known->generation != NULL)
            pb_storage_prune_generations_request_add_keep(&request, guest->arena, NULL, known->generation);
    }
    (void)call_storage(guest, call, guest->arena, &reply, NULL); /* the next run tries again */
}

/* After a failed commit, sync->record is not what the tree has. */
void compute_replica_prune_snapshots(struct compute_replica_sync *sync)
{
    struct compute_replica_record record = {0};
    for (size_t i = 0; i < sync->disk_count; i++) {
        if (!sync->disks[i].has_streams)
            continue;
        if (record.data == NULL && compute_replica_read_record(sync->guest, &record, NULL) != ATL_OK)
            return;
        prune_volume(sync->guest, sync->disks[i].volid, record.data);
    }
}

/* --- transfer --- */

static enum atl_code start_receiving(struct compute_replica_sync *sync,
                                     const struct compute_replica_disk *disk, uint64_t bytes,
                                     const Atoll__Storage__V1__ReceiveReply **ret_reply,
                                     struct atl_error *err)
{
    struct compute_guest_task *guest = sync->guest;
    auto request = pb_storage_receive_request();
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_Receive, .input = &request.base, .node = sync->target};
    request.storage = atl_arena_strndup(guest->arena, disk->volid, strcspn(disk->volid, ":"));
    ATL_TRY(compute_guest_check_encryption(guest, request.storage, sync->target, err));
    request.vmid = guest->vmid;
    request.network = sync->network;
    request.size_bytes = compute_replica_staged_size(disk);
    request.replica = describe_data(sync, disk);
    pb_storage_receive_request_set_purpose(&request, sync->ct != NULL ? "rootdir" : "images");
    pb_storage_receive_request_set_format(&request, "qcow2"); /* of the staged image */
    /* Only a whole qcow2 image becomes the replica without a copy. */
    bool is_renamed = request.replica->since == NULL && strcmp(disk->format, "qcow2") == 0;
    pb_storage_receive_request_set_used_bytes(&request, is_renamed ? bytes : 2 * bytes);
    if (disk->is_device) {
        pb_storage_replica_request_set_needed_bytes(request.replica, bytes);
        request.used_bytes =
            bytes + (request.replica->since == NULL && disk->used_bytes > bytes ? disk->used_bytes : bytes);
    }
    if (disk->has_streams) {
        pb_storage_receive_request_set_format(&request, disk->format);
        request.used_bytes = request.replica->since == NULL ? disk->used_bytes : 0;
    }
    return call_storage(guest, call, guest->arena, ret_reply, err);
}

enum atl_code compute_replica_send(struct compute_replica_sync *sync, const struct compute_replica_disk *disk,
                                   struct atl_error *err)
{
    struct compute_guest_task *guest = sync->guest;
    auto request = pb_storage_send_request();
    const Atoll__Storage__V1__ReceiveReply *receiver = NULL;
    const Atoll__Storage__V1__SendReply *sender = NULL;
    const struct atl_task_call call = {.rpc = &atl_rpc_storage_v1_Volumes_Send, .input = &request.base};
    struct stat image;
    uint64_t bytes = disk->image != NULL && stat(disk->image, &image) == 0 ? (uint64_t)image.st_size : 0;
    if (disk->is_device)
        ATL_TRY(compute_replica_measure_image(disk, &bytes, err));
    ATL_TRY(start_receiving(sync, disk, bytes, &receiver, err));
    request.volid = disk->volid;
    request.offer = receiver->offer;
    request.replica = describe_data(sync, disk);
    if (disk->is_device)
        pb_storage_replica_request_set_needed_bytes(request.replica, bytes);
    pb_storage_send_request_set_bwlimit_kib_s(&request, sync->limit_kib_s);
    enum atl_code code = call_storage(guest, call, guest->arena, &sender, err);
    if (code == ATL_OK)
        code = wait_for_job(guest, NULL, sender->job, disk->has_streams ? &bytes : NULL, err);
    if (code != ATL_OK) {
        if (sender != NULL)
            cancel_job(guest, NULL, sender->job);
        cancel_job(guest, sync->target, receiver->job);
        return code;
    }
    sync->sent_bytes += bytes;
    atl_task_log(guest->task, "%s: sent %.1f MiB", disk->name, (double)bytes / 1048576.0);
    return ATL_OK;
}
