/* VM migration: the storage-agents copy the volumes that QEMU does not write. */
#include <string.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/vm/disk_source.h"
#include "guest/task_volumes.h"
#include "migration/move.h"
#include "vm/mirror_room.h"

static enum atl_code add_job(struct compute_vm_task *worker, struct compute_move_jobs *jobs, const char *name,
                             const char *id, struct atl_error *err)
{
    if (jobs->count == COMPUTE_MOVE_JOBS_MAX)
        return atl_fail(err, ATL_E_LIMIT, name, "a migration can copy at most %d volumes",
                        COMPUTE_MOVE_JOBS_MAX);
    jobs->names[jobs->count] = name;
    jobs->ids[jobs->count++] = atl_arena_strdup(&worker->arena, id);
    return ATL_OK;
}

/* --- target --- */

bool compute_move_has_mode(const Atoll__Qemu__V1__Moving *planned, enum compute_move move)
{
    return strcmp(planned->move, compute_move_to_text(move)) == 0;
}

enum atl_code compute_move_alloc_volume(struct compute_vm_task *worker,
                                        const Atoll__Qemu__V1__Moving *planned, bool cloudinit,
                                        Atoll__Qemu__V1__Moved *ret_moved, struct atl_error *err)
{
    auto request = pb_storage_alloc_request();
    const Atoll__Storage__V1__AllocatedVolume *volume = NULL;
    request.storage = planned->storage;
    request.vmid = worker->spec->vmid;
    request.purpose = atl_arena_strdup(&worker->arena, cloudinit ? "cloudinit" : "images");
    request.format = planned->format;
    request.size_bytes = compute_move_has_mode(planned, COMPUTE_MOVE_MIRROR)
                             ? compute_disk_direct_size(planned->format, planned->size_bytes)
                             : planned->size_bytes;
    pb_storage_alloc_request_set_format_is_wish(&request, true);
    pb_storage_alloc_request_set_may_be_dirty(&request, strcmp(planned->name, "tpmstate0") != 0);
    if (compute_move_has_mode(planned, COMPUTE_MOVE_MIRROR))
        ATL_TRY(compute_vm_claim_mirror_room(worker, planned->storage, planned->size_bytes, err));
    ATL_TRY(compute_guest_alloc_volume(&worker->guest, &request, &volume, err));
    ret_moved->volid = volume->volid;
    return ATL_OK;
}

/*
 * Returns the name for the copy, which it gets if that is free on the target. An image that becomes raw loses
 * its extension.
 */
static char *file_name(struct compute_vm_task *worker, const Atoll__Qemu__V1__Moving *planned)
{
    const char *volid = planned->volid;
    const char *slash = strrchr(volid, '/');
    const char *colon = strchr(volid, ':');
    const char *name = slash != NULL ? slash + 1 : colon != NULL ? colon + 1 : volid;
    const char *dot = strrchr(name, '.');
    const bool is_image = dot != NULL && (strcmp(dot, ".qcow2") == 0 || strcmp(dot, ".vmdk") == 0);
    const bool is_converted = is_image && planned->format != NULL && strcmp(dot + 1, planned->format) != 0;
    return atl_arena_strndup(&worker->arena, name, is_converted ? (size_t)(dot - name) : strlen(name));
}

static enum atl_code note_jobs(struct compute_vm_task *worker, const struct compute_move_jobs *jobs,
                               struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (size_t i = 0; i < jobs->count; i++)
        atl_buf_printf(&text, "%s\n", jobs->ids[i]);
    return atl_task_write_note(worker->task, "jobs", text.data, err);
}

enum atl_code compute_move_receive_volume(struct compute_vm_task *worker,
                                          const Atoll__Qemu__V1__Moving *planned,
                                          Atoll__Qemu__V1__Moved *ret_moved, struct compute_move_jobs *jobs,
                                          struct atl_error *err)
{
    auto request = pb_storage_receive_request();
    const ProtobufCMessage *output = NULL;
    request.storage = planned->storage;
    request.vmid = worker->spec->vmid;
    request.purpose = atl_arena_strdup(&worker->arena, "images");
    request.format = planned->format;
    if (worker->spec->incoming != NULL) /* the guest may have another id in the source's cluster */
        pb_storage_receive_request_set_address(&request, worker->spec->incoming->ipv6 ? "::" : "0.0.0.0");
    else
        request.name = file_name(worker, planned);
    request.network = worker->spec->move != NULL ? worker->spec->move->network : NULL;
    request.size_bytes = planned->size_bytes;
    request.has_used_bytes = planned->has_used_bytes;
    request.used_bytes = planned->used_bytes;
    request.stream = request.has_stream = planned->by_stream;
    ATL_TRY(atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Receive, &request.base, 0, &worker->arena,
                          &output, err));

    const Atoll__Storage__V1__ReceiveReply *reply = (const Atoll__Storage__V1__ReceiveReply *)output;
    ret_moved->volid = reply->volid;
    ret_moved->offer = reply->offer;
    ATL_TRY(add_job(worker, jobs, planned->name, reply->job, err));
    return note_jobs(worker, jobs, err);
}

/* --- source --- */

enum atl_code compute_move_send_volume(struct compute_vm_task *worker,
                                       const struct compute_move_volume *volume,
                                       const Atoll__Bus__V1__StreamOffer *offer, uint64_t limit_kib_s,
                                       struct compute_move_jobs *jobs, struct atl_error *err)
{
    auto request = pb_storage_send_request();
    Atoll__Bus__V1__StreamOffer to = *offer;
    const ProtobufCMessage *output = NULL;
    request.volid = atl_arena_strdup(&worker->arena, volume->volid);
    request.offer = &to;
    request.stream = request.has_stream = volume->by_stream;
    request.as_raw = request.has_as_raw = volume->as_raw;
    request.target_storage = atl_arena_strdup(&worker->arena, volume->to_storage);
    pb_storage_send_request_set_bwlimit_kib_s(&request, limit_kib_s);
    ATL_TRY(atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Send, &request.base, 0, &worker->arena,
                          &output, err));
    return add_job(worker, jobs, volume->name, ((const Atoll__Storage__V1__SendReply *)output)->job, err);
}

static enum atl_code receive_snapshot(struct compute_vm_task *worker,
                                      const struct compute_move_volume *volume, const char *to_volid,
                                      const char *name, const Atoll__Storage__V1__ReceiveReply **ret_reply,
                                      struct atl_error *err)
{
    struct atl_arena *arena = &worker->arena;
    auto request = pb_storage_receive_request();
    const ProtobufCMessage *output = NULL;
    request.storage = atl_arena_strdup(arena, volume->to_storage);
    request.vmid = worker->spec->vmid;
    pb_storage_receive_request_set_purpose(&request, "images");
    request.format = atl_arena_strdup(arena, volume->format);
    request.size_bytes = volume->size_bytes;
    request.network = worker->spec->move->network;
    request.snapshot = pb_storage_snapshot_request_new(arena);
    pb_storage_snapshot_request_copy_volid(request.snapshot, arena, to_volid);
    pb_storage_snapshot_request_copy_name(request.snapshot, arena, name);

    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_Receive, .input = &request.base, .node = worker->spec->move->peer};
    enum atl_code code = atl_task_call_at(worker->task, &call, arena, &output, err);
    *ret_reply = (const void *)output;
    return code;
}

/*
 * Copies one snapshot to the target. A failure needs no clean-up there: a receiver without a sender ends by
 * itself.
 */
static enum atl_code send_snapshot(struct compute_vm_task *worker, const struct compute_move_volume *volume,
                                   const char *to_volid, const char *name, uint64_t limit_kib_s,
                                   struct atl_error *err)
{
    const Atoll__Storage__V1__ReceiveReply *receiver = NULL;
    const ProtobufCMessage *output = NULL;
    atl_assert(to_volid != NULL);
    ATL_TRY(receive_snapshot(worker, volume, to_volid, name, &receiver, err));
    if (strcmp(receiver->volid, to_volid) != 0)
        return atl_fail(err, ATL_E_STATE, volume->name,
                        "the target cannot receive snapshots; upgrade it first");

    auto request = pb_storage_send_request();
    request.volid = atl_arena_strdup(&worker->arena, volume->volid);
    request.offer = receiver->offer;
    request.target_storage = atl_arena_strdup(&worker->arena, volume->to_storage);
    pb_storage_send_request_copy_snapshot(&request, &worker->arena, name);
    pb_storage_send_request_set_bwlimit_kib_s(&request, limit_kib_s);
    ATL_TRY(atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Send, &request.base, 0, &worker->arena,
                          &output, err));

    const struct compute_volume_copy copy = {((const Atoll__Storage__V1__SendReply *)output)->job,
                                             volume->name, 1, 0};
    enum atl_code code = compute_guest_wait_copy(&worker->guest, &copy, err);
    if (code != ATL_OK)
        compute_guest_cancel_copy(&worker->guest, copy.job);
    return code;
}

enum atl_code compute_move_send_snapshots(struct compute_vm_task *worker,
                                          const struct compute_move_volume *volume, const char *to_volid,
                                          uint64_t limit_kib_s, struct atl_error *err)
{
    for (const char **name =
             compute_move_snapshots_beside(&worker->file, worker->spec->vmid, volume, &worker->arena);
         *name != NULL; name++) {
        atl_task_log(worker->task, "%s: copying snapshot '%s'", volume->name, *name);
        ATL_TRY(send_snapshot(worker, volume, to_volid, *name, limit_kib_s, err));
    }
    return ATL_OK;
}

/* --- both --- */

enum atl_code compute_move_jobs_done(struct compute_vm_task *worker, const struct compute_move_jobs *jobs,
                                     struct atl_error *err)
{
    for (size_t i = 0; i < jobs->count; i++) {
        double share = 1 / (double)jobs->count;
        const struct compute_volume_copy copy = {jobs->ids[i], jobs->names[i], (double)i * share, share};
        ATL_TRY(compute_guest_wait_copy(&worker->guest, &copy, err));
    }
    return ATL_OK;
}

void compute_move_jobs_cancel(struct compute_vm_task *worker, const struct compute_move_jobs *jobs)
{
    for (size_t i = 0; i < jobs->count; i++)
        compute_guest_cancel_copy(&worker->guest, jobs->ids[i]);
}
