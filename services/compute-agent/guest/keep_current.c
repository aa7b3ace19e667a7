/* The option keep-current of a rollback; see keep_current.h. */
#include "guest/keep_current.h"

#include "atoll/lxc/v1/volumes.atl.h"
#include "atoll/qemu/v1/volumes.atl.h"
#include "atoll/storage/v1/volume.atl.h"
#include "core/guest/schedule.h"
#include "guest/task_bin.h"
#include "guest/task_volumes.h"
#include "pure/base/text.h"
#include "pure/config/cluster_options.h"
#include "pure/storage/replica_record.h"
#include "task/wait.h"

constexpr int DAY_SECONDS = 24 * 3600;

static int64_t expiry_of(const char *options)
{
    return atl_clock_wall_seconds() + (int64_t)(atl_cluster_bin_days(options) ?: 1) * DAY_SECONDS;
}

static enum atl_code fail_only_newest(struct atl_error *err)
{
    return atl_fail(
        err, ATL_E_STATE, "keep-current",
        "keep-current: a storage of the guest rolls back only to the newest snapshot; leave the option out");
}

enum atl_code compute_keep_current_expiry(const struct compute_guest_task *guest, int64_t *ret_time,
                                          struct atl_error *err)
{
    const char *options = NULL;
    ATL_TRY(compute_bin_read_text(guest, "datacenter.cfg", &options, err));
    *ret_time = expiry_of(options);
    return ATL_OK;
}

enum atl_code compute_keep_current_foresee(struct compute_guest_task *guest, const char *volid,
                                           struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    ATL_TRY(compute_guest_call_volume(guest, &atl_rpc_storage_v1_Volumes_Path, volid, &info, err));
    return atl_text_is(info->snapshots, "chain") || atl_text_begins(info->storage_type ?: "", "zfs")
               ? fail_only_newest(err)
               : ATL_OK;
}

enum atl_code compute_keep_current_plan(const struct compute_agent *compute, struct atl_request *request,
                                        const Atoll__Guest__V1__RollbackRequest *in, char **ret_name,
                                        struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    if (!in->keep_current)
        return ATL_OK;
    ATL_TRY(atl_authorizer_require(compute->authorizer, atl_request_principal(request),
                                   atl_arena_format(arena, "/vms/%" PRIu32, in->vmid),
                                   (const char *const[]){"VM.Snapshot", NULL}, err));
    *ret_name = compute_schedule_undo_name(expiry_of(compute_datacenter_text(compute)), arena);
    return ATL_OK;
}

static enum atl_code await_own_task(struct atl_task *task, const char *upid, struct atl_error *err)
{
    struct atl_task_reader *reader = atl_task_reader_new(atl_task_state_dir(task));
    struct atl_wait wait = atl_task_wait(task, ATL_NO_TIMEOUT, 50 * ATL_MS);
    struct atl_task_info info = {0};
    enum atl_code code = ATL_OK;
    do
        code = atl_task_status(reader, upid, &info, err);
    while (code == ATL_OK && info.state != ATL_TASK_STOPPED && atl_wait_pause(&wait));
    atl_task_reader_free(reader);
    if (code != ATL_OK || compute_task_succeeded(&info))
        return code;
    return atl_fail(err, ATL_E_STATE, "keep-current", "keep-current: %s",
                    info.exit[0] != '\0' ? info.exit : "the task was stopped");
}

static enum atl_code run_snapshot_task(struct compute_guest_task *guest, const struct atl_rpc *rpc,
                                       const char *name, struct atl_error *err)
{
    const struct atl_param params[] = {{"node", guest->node},
                                       {"vmid", atl_arena_format(guest->arena, "%" PRIu32, guest->vmid)},
                                       {"snapname", name}};
    ProtobufCMessage *input = NULL;
    const ProtobufCMessage *output = NULL;
    const enum atl_code code = atl_params_decode(rpc->input, params, ATL_COUNT(params), guest->arena, &input,
                                                 atl_arena_new(guest->arena, struct atl_errors));
    atl_assert(code == ATL_OK);
    ATL_TRY(atl_task_call(guest->task, rpc, input, 0, guest->arena, &output, err));
    return await_own_task(guest->task, ((const Atoll__Task__V1__TaskRef *)output)->upid, err);
}

static enum atl_code check_target(struct compute_guest_task *guest, const char *target, struct atl_error *err)
{
    for (const char **volid =
             atl_replica_volumes_in(guest->file.bytes, guest->file.size, target, guest->vmid, guest->arena);
         *volid != NULL; volid++) {
        if (strstr(*volid, "-state-") == NULL &&
            strstr(*volid, "-cloudinit") == NULL) /* these have no snapshots */
            ATL_TRY(compute_guest_snapshot_volume(guest, COMPUTE_VOLUME_FIND_SNAPSHOT, *volid, target, err));
    }
    return ATL_OK;
}

enum atl_code compute_keep_current(struct compute_guest_task *guest, const char *name, const char *target,
                                   struct atl_error *err)
{
    const bool is_vm = guest->kind == &compute_vm_kind;
    if (name == NULL)
        return ATL_OK;
    ATL_TRY(compute_guest_read_file(guest, err));
    ATL_TRY(check_target(guest, target, err));
    ATL_TRY(run_snapshot_task(
        guest, is_vm ? &atl_rpc_qemu_v1_Snapshots_Snapshot : &atl_rpc_lxc_v1_LxcVolumes_CreateSnapshot, name,
        err));
    if (check_target(guest, target, NULL) == ATL_OK) {
        atl_task_log(guest->task, "the snapshot '%s' keeps the present state", name);
        return ATL_OK;
    }
    ATL_TRY(run_snapshot_task(
        guest, is_vm ? &atl_rpc_qemu_v1_Snapshots_DeleteSnapshot : &atl_rpc_lxc_v1_LxcVolumes_DeleteSnapshot,
        name, err));
    return fail_only_newest(err);
}
