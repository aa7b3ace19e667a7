/* Snapshots, copies and renames of volumes, for task workers. */
#include "guest/task_volumes.h"

#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/bin.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "io/wait.h"
#include "pure/codec/guest_file.h"
#include "pure/storage/replica_record.h"
#include "pure/storage/volid.h"

constexpr int WAIT_MS = 500;
constexpr int STOP_TRIES = 600;
constexpr int RESERVE_MAX_BYTES = 1 << 30;

static enum atl_code call_to_the_end(struct compute_guest_task *guest, const struct atl_rpc *rpc,
                                     const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                                     struct atl_error *err)
{
    const struct atl_task_call call = {
        .rpc = rpc, .input = input, .node = guest->storage_node, .to_the_end = true};
    return atl_task_call_at(guest->task, &call, guest->arena, ret_output, err);
}

/* Waits for the end of the job even after it has cancelled it, because the job may still succeed. */
static enum atl_code wait_for_job(struct compute_guest_task *guest, char *job, const char *label,
                                  bool cancellable, struct atl_error *err)
{
    auto request = pb_storage_import_wait_request();
    auto cancel = pb_storage_import_cancel_request();
    request.job = cancel.job = job;
    pb_storage_import_wait_request_set_wait_ms(&request, WAIT_MS);
    for (;;) {
        const ProtobufCMessage *output = NULL;
        ATL_TRY(call_to_the_end(guest, &atl_rpc_storage_v1_Volumes_ImportWait, &request.base, &output, err));
        const Atoll__Storage__V1__ImportWaitReply *reply = (const void *)output;
        if (strcmp(reply->state, "done") == 0)
            return ATL_OK;
        if (strcmp(reply->state, "failed") == 0)
            return atl_fail(err, reply->lacks_space ? ATL_E_LIMIT : ATL_E_IO, NULL, "%s: %s", label,
                            reply->error);
        atl_task_progress(guest->task, reply->done_percent / 100, "%s", label);
        if (compute_guest_renew_lock(guest, NULL) != ATL_OK && cancellable)
            (void)call_to_the_end(guest, &atl_rpc_storage_v1_Volumes_ImportCancel, &cancel.base, &output,
                                  NULL);
    }
}

static enum atl_code run_step(struct compute_guest_task *guest, enum compute_volume_step step,
                              const char *volid, const char *name, uint64_t quota_bytes,
                              struct atl_error *err)
{
    const struct {
        const struct atl_rpc *rpc;
        const char *label;
    } steps[] = {
        [COMPUTE_VOLUME_DRAFT] = {&atl_rpc_storage_v1_Volumes_Snapshot, "preparing the snapshot of"},
        [COMPUTE_VOLUME_SNAPSHOT] = {&atl_rpc_storage_v1_Volumes_Snapshot, "taking the snapshot of"},
        [COMPUTE_VOLUME_FIND_SNAPSHOT] = {&atl_rpc_storage_v1_Volumes_FindSnapshot, "checking"},
        [COMPUTE_VOLUME_ROLLBACK] = {&atl_rpc_storage_v1_Volumes_Rollback, "rolling back"},
        [COMPUTE_VOLUME_DELETE_SNAPSHOT] = {&atl_rpc_storage_v1_Volumes_DeleteSnapshot,
                                            "removing the snapshot of"},
    };
    auto request = pb_storage_snapshot_request();
    const ProtobufCMessage *output = NULL;
    bool cancellable = step != COMPUTE_VOLUME_DELETE_SNAPSHOT;
    pb_storage_snapshot_request_copy_volid(&request, guest->arena, volid);
    pb_storage_snapshot_request_copy_name(&request, guest->arena, name);
    pb_storage_snapshot_request_set_draft(&request, step == COMPUTE_VOLUME_DRAFT);
    if (quota_bytes != 0)
        pb_storage_snapshot_request_set_quota_bytes(&request, quota_bytes);
    if (cancellable)
        ATL_TRY(compute_guest_renew_lock(guest, err));
    ATL_TRY(call_to_the_end(guest, steps[step].rpc, &request.base, &output, err));
    const char *label = atl_arena_format(guest->arena, "%s '%s'", steps[step].label, volid);
    return wait_for_job(guest, ((const Atoll__Storage__V1__VolumeJob *)output)->job, label, cancellable, err);
}

enum atl_code compute_guest_snapshot_volume(struct compute_guest_task *guest, enum compute_volume_step step,
                                            const char *volid, const char *name, struct atl_error *err)
{
    return run_step(guest, step, volid, name, 0, err);
}

enum atl_code compute_guest_roll_back_volume(struct compute_guest_task *guest, const char *volid,
                                             const char *name, uint64_t quota_bytes, struct atl_error *err)
{
    return run_step(guest, COMPUTE_VOLUME_ROLLBACK, volid, name, quota_bytes, err);
}

enum atl_code compute_guest_check_no_clones(struct compute_guest_task *guest, const char *volid,
                                            struct atl_error *err)
{
    auto request = pb_storage_free_request();
    const ProtobufCMessage *output = NULL;
    pb_storage_free_request_set_volid(&request, volid);
    pb_storage_free_request_set_guest(&request, guest->vmid);
    pb_storage_free_request_set_dry_run(&request, true);
    const enum atl_code code = atl_task_call(guest->task, &atl_rpc_storage_v1_Volumes_Free, &request.base, 0,
                                             guest->arena, &output, err);
    const uint32_t user = code == ATL_OK ? ((const Atoll__Storage__V1__FreeReply *)output)->used_by : 0;
    if (user == 0)
        return code;
    return atl_fail(err, ATL_E_EXISTS, NULL,
                    ATL_CODED("volume-has-clones", "volume '%s' is still in use by guest %" PRIu32
                                                   ", as a linked clone or a disk"),
                    volid, user);
}

bool compute_guest_lacks_volume(struct compute_guest_task *guest, const char *value)
{
    const char *volid = atl_guest_volume_of(&(struct atl_guest_line){"", "", value}, guest->arena).volume;
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    return atl_volid_owner(volid) == guest->vmid && strstr(volid, "-cloudinit") == NULL &&
           compute_guest_call_volume(guest, &atl_rpc_storage_v1_Volumes_Path, volid, &info, NULL) ==
               ATL_E_ABSENT;
}

enum atl_code compute_guest_alloc_volume(struct compute_guest_task *guest,
                                         const Atoll__Storage__V1__AllocRequest *request,
                                         const Atoll__Storage__V1__AllocatedVolume **ret_volume,
                                         struct atl_error *err)
{
    Atoll__Storage__V1__AllocRequest sent = *request;
    const ProtobufCMessage *output = NULL;
    if (atl_task_stopped(guest->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    pb_storage_alloc_request_set_takes_job(&sent, true);
    ATL_TRY(call_to_the_end(guest, &atl_rpc_storage_v1_Volumes_Alloc, &sent.base, &output, err));
    const Atoll__Storage__V1__AllocatedVolume *volume = (const void *)output;
    enum atl_code code = ATL_OK;
    const char *action = volume->is_filled ? "copying the template to" : "preallocating";
    if (volume->job != NULL)
        code = wait_for_job(guest, volume->job,
                            atl_arena_format(guest->arena, "%s '%s'", action, volume->volid), true, err);
    *ret_volume = volume;
    return code;
}

enum atl_code compute_guest_overwrite_volume(struct compute_guest_task *guest, Atoll__Bin__V1__Volume *volume,
                                             struct atl_error *err)
{
    auto request = pb_storage_bin_request();
    const ProtobufCMessage *output = NULL;
    const char *label = atl_arena_format(guest->arena, "writing the former data into '%s'", volume->original);
    request.volume = volume;
    atl_task_log(guest->task, "%s", label);
    ATL_TRY(call_to_the_end(guest, &atl_rpc_storage_v1_BinVolumes_Overwrite, &request.base, &output, err));
    return wait_for_job(guest, ((const Atoll__Storage__V1__VolumeJob *)output)->job, label, false, err);
}

enum atl_code compute_guest_copy_volume(struct compute_guest_task *guest,
                                        const Atoll__Storage__V1__CopyVolumeRequest *request,
                                        const char **ret_volid, struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    ATL_TRY(compute_guest_renew_lock(guest, err));
    ATL_TRY(call_to_the_end(guest, &atl_rpc_storage_v1_Volumes_Copy, &request->base, &output, err));
    const Atoll__Storage__V1__VolumeJob *job = (const void *)output;
    const char *label = atl_arena_format(guest->arena, "copying '%s' to '%s'", request->volid, job->volid);
    atl_task_log(guest->task, "%s", label);
    ATL_TRY(wait_for_job(guest, job->job, label, true, err));
    *ret_volid = job->volid;
    return ATL_OK;
}

enum atl_code compute_guest_call_volume(struct compute_guest_task *guest, const struct atl_rpc *rpc,
                                        const char *volid, const Atoll__Storage__V1__VolumeInfo **ret_info,
                                        struct atl_error *err)
{
    auto request = pb_storage_path_request();
    const ProtobufCMessage *output = NULL;
    pb_storage_path_request_copy_volid(&request, guest->arena, volid);
    ATL_TRY(call_to_the_end(guest, rpc, &request.base, &output, err));
    *ret_info = (const void *)output;
    return ATL_OK;
}

uint64_t compute_scratch_room(uint64_t avail_bytes, uint64_t total_bytes)
{
    const uint64_t reserve = total_bytes / 100 < RESERVE_MAX_BYTES ? total_bytes / 100 : RESERVE_MAX_BYTES;
    return avail_bytes > reserve ? avail_bytes - reserve : 0;
}

bool compute_scratch_lacks_room(struct compute_guest_task *guest, const char *storage, bool is_device)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_storage_check_request();
    const ProtobufCMessage *output = NULL;
    pb_storage_check_request_set_storage(&request, storage);
    if (atl_task_call(guest->task, &atl_rpc_storage_v1_Volumes_Check, &request.base, ATL_SECOND, &arena,
                      &output, NULL) != ATL_OK)
        return false;
    const Atoll__Storage__V1__CheckReply *status = (const void *)output;
    return (status->thin || !is_device) && status->has_avail_bytes &&
           compute_scratch_room(status->avail_bytes, status->total_bytes) == 0;
}

enum atl_code compute_guest_check_storage(struct compute_guest_task *guest, const char *storage,
                                          const char *node, const Atoll__Storage__V1__CheckReply **ret_status,
                                          struct atl_error *err)
{
    auto request = pb_storage_check_request();
    const ProtobufCMessage *output = NULL;
    pb_storage_check_request_set_storage(&request, storage);
    const struct atl_task_call call = {.rpc = &atl_rpc_storage_v1_Volumes_Check,
                                       .input = &request.base,
                                       .node = node ?: guest->storage_node,
                                       .to_the_end = node == NULL};
    ATL_TRY(atl_task_call_at(guest->task, &call, guest->arena, &output, err));
    *ret_status = (const void *)output;
    return ATL_OK;
}

enum atl_code compute_guest_check_encryption(struct compute_guest_task *guest, const char *storage,
                                             const char *node, struct atl_error *err)
{
    const Atoll__Storage__V1__CheckReply *status = NULL;
    ATL_TRY(compute_guest_check_storage(guest, storage, NULL, &status, err));
    if (!status->encrypted)
        return ATL_OK;
    ATL_TRY(compute_guest_check_storage(guest, storage, node, &status, err));
    if (status->encrypted || status->reason != NULL ||
        !status->has_encrypted) /* the caller reports the reason */
        return ATL_OK;
    return atl_fail(
        err, ATL_E_STATE, "storage",
        "storage '%s' is encrypted on this node, but not on node '%s'; encrypt it there, or migrate "
        "the guest to another storage",
        storage, node);
}

enum atl_code compute_guest_list_volumes(struct compute_guest_task *guest,
                                         const Atoll__Storage__V1__ListOfGuestReply **ret_list,
                                         struct atl_error *err)
{
    auto request = pb_storage_list_of_guest_request();
    const ProtobufCMessage *output = NULL;
    request.vmid = guest->vmid;
    ATL_TRY(call_to_the_end(guest, &atl_rpc_storage_v1_Volumes_ListOfGuest, &request.base, &output, err));
    *ret_list = (const void *)output;
    return ATL_OK;
}

enum atl_code compute_guest_link_volume(struct compute_guest_task *guest, const char *base, uint32_t vmid,
                                        const char **ret_volid, struct atl_error *err)
{
    auto request = pb_storage_link_request();
    const ProtobufCMessage *output = NULL;
    pb_storage_link_request_set_volid(&request, base);
    request.vmid = vmid;
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_Link, .input = &request.base, .to_the_end = true};
    ATL_TRY(atl_task_call_at(guest->task, &call, guest->arena, &output, err));
    *ret_volid = ((const Atoll__Storage__V1__VolumeInfo *)output)->volid;
    return ATL_OK;
}

enum atl_code compute_guest_rename_volume(struct compute_guest_task *guest, const char *volid, uint32_t vmid,
                                          const char **new_volid, struct atl_error *err)
{
    auto request = pb_storage_rename_request();
    const ProtobufCMessage *output = NULL;
    pb_storage_rename_request_set_volid(&request, volid);
    pb_storage_rename_request_set_to(&request, *new_volid);
    pb_storage_rename_request_set_dry_run(&request, *new_volid == NULL);
    request.vmid = vmid;
    ATL_TRY(call_to_the_end(guest, &atl_rpc_storage_v1_Volumes_Rename, &request.base, &output, err));
    *new_volid = ((const Atoll__Storage__V1__RenameReply *)output)->volid;
    return ATL_OK;
}

static enum atl_code call_resize(struct compute_guest_task *guest, Atoll__Storage__V1__ResizeRequest *request,
                                 uint64_t *size_bytes, struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    request->size_bytes = *size_bytes;
    ATL_TRY(atl_task_call(guest->task, &atl_rpc_storage_v1_Volumes_Resize, &request->base, 0, guest->arena,
                          &output, err));
    *size_bytes = ((const Atoll__Storage__V1__ResizeReply *)output)->size_bytes;
    return ATL_OK;
}

enum atl_code compute_guest_resize_volume(struct compute_guest_task *guest, const char *volid, bool is_open,
                                          uint64_t *size_bytes, struct atl_error *err)
{
    auto request = pb_storage_resize_request();
    pb_storage_resize_request_set_volid(&request, volid);
    pb_storage_resize_request_set_is_open(&request, is_open);
    return call_resize(guest, &request, size_bytes, err);
}

enum atl_code compute_guest_fit_quota(struct compute_guest_task *guest, const char *volid,
                                      uint64_t *size_bytes, struct atl_error *err)
{
    auto request = pb_storage_resize_request();
    pb_storage_resize_request_set_volid(&request, volid);
    pb_storage_resize_request_set_fits_quota(&request, true);
    return call_resize(guest, &request, size_bytes, err);
}

static enum atl_code prepare_volume(struct compute_guest_task *guest,
                                    Atoll__Storage__V1__PathRequest *request,
                                    const Atoll__Storage__V1__VolumeInfo **ret_info, struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    pb_storage_path_request_set_holder_pid(request, (uint32_t)getpid());
    ATL_TRY(call_to_the_end(guest, &atl_rpc_storage_v1_Volumes_Prepare, &request->base, &output, err));
    *ret_info = (const void *)output;
    return ATL_OK;
}

enum atl_code compute_guest_prepare_volume(struct compute_guest_task *guest, const char *volid,
                                           const char *snapshot,
                                           const Atoll__Storage__V1__VolumeInfo **ret_info,
                                           struct atl_error *err)
{
    auto request = pb_storage_path_request();
    pb_storage_path_request_set_volid(&request, volid);
    pb_storage_path_request_set_snapshot(&request, snapshot);
    return prepare_volume(guest, &request, ret_info, err);
}

enum atl_code compute_guest_prepare_source(struct compute_guest_task *guest, const char *volid,
                                           struct atl_error *err)
{
    auto request = pb_storage_path_request();
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    pb_storage_path_request_set_volid(&request, volid);
    pb_storage_path_request_set_only_reads(&request, true);
    return prepare_volume(guest, &request, &info, err);
}

enum atl_code compute_guest_wait_copy(struct compute_guest_task *guest,
                                      const struct compute_volume_copy *copy, struct atl_error *err)
{
    auto request = pb_storage_import_wait_request();
    pb_storage_import_wait_request_copy_job(&request, guest->arena, copy->job);
    pb_storage_import_wait_request_set_wait_ms(&request, WAIT_MS);
    for (bool done = false; !done;) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const ProtobufCMessage *output = NULL;
        ATL_TRY(atl_task_call(guest->task, &atl_rpc_storage_v1_Volumes_ImportWait, &request.base, 0, &arena,
                              &output, err));
        const Atoll__Storage__V1__ImportWaitReply *reply = (const void *)output;
        if (strcmp(reply->state, "failed") == 0)
            return atl_fail(err, ATL_E_IO, copy->name, "%s: %s", copy->name,
                            reply->error ?: "the copy failed");
        done = strcmp(reply->state, "done") == 0;
        double percent = done ? 100 : reply->done_percent;
        atl_task_progress(guest->task, copy->progress_from + copy->progress_span * percent / 100,
                          "%s: %.0f%% copied", copy->name, percent);
    }
    atl_task_log(guest->task, "%s: copied", copy->name);
    return ATL_OK;
}

void compute_guest_cancel_copy(struct compute_guest_task *guest, const char *job)
{
    auto request = pb_storage_import_cancel_request();
    const ProtobufCMessage *output = NULL;
    struct atl_error error = {0};
    pb_storage_import_cancel_request_copy_job(&request, guest->arena, job);
    if (call_to_the_end(guest, &atl_rpc_storage_v1_Volumes_ImportCancel, &request.base, &output, &error) !=
        ATL_OK)
        atl_task_log(guest->task, "cannot cancel a volume copy: %s", error.text);
}

enum atl_code compute_guest_stop_volume_jobs(struct compute_guest_task *guest, struct atl_error *err)
{
    auto request = pb_storage_stop_imports_request();
    request.vmid = guest->vmid;
    struct atl_wait wait = atl_wait_tries(STOP_TRIES, 100 * ATL_MS);
    do {
        const ProtobufCMessage *output = NULL;
        ATL_TRY(call_to_the_end(guest, &atl_rpc_storage_v1_Volumes_StopImports, &request.base, &output, err));
        if (((const Atoll__Storage__V1__StopImportsReply *)output)->running == 0)
            return ATL_OK;
    } while (atl_wait_pause(&wait));
    return atl_fail(err, ATL_E_DEADLINE, NULL, "the storage jobs of %s %" PRIu32 " do not stop",
                    guest->kind->label, guest->vmid);
}
