/* The snapshot tasks of a container, and their hooks for operation/snapshots.h; see journal.h. */
#include <string.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/storage/v1/volume.atl.h"
#include "core/ct/slots.h"
#include "core/guest/reverts.h"
#include "ct/journal.h"
#include "guest/keep_current.h"
#include "io/loop.h"
#include "operation/preview.h"
#include "operation/return.h"
#include "pure/storage/volid.h"

/* --- freezing --- */

/* A folder shares the file system of its storage, which must never be frozen. */
static bool is_image(const struct compute_ct_slot *slot)
{
    return (*slot->volume)[0] != '/' && !atl_volid_is_folder(*slot->volume);
}

/* The kernel refuses to freeze a file system twice. */
static bool freezes_itself(struct compute_ct_task *worker, const char *volid)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    return compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path, volid, &info, NULL) ==
               ATL_OK &&
           info->freezes;
}

enum atl_code compute_ct_quiesce_images(struct compute_ct_task *worker, compute_ct_slot_filter_fn *includes,
                                        void *user, enum compute_ct_quiesce step, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    const struct compute_ct_slot *slot = compute_ct_slots_mounted(worker->doc.now->config, &worker->arena);
    for (; worker->driver->quiesce != NULL && slot->name != NULL; slot++) {
        if (!is_image(slot) || (includes != NULL && !includes(slot->name, user)) ||
            (step == COMPUTE_CT_HOLD && freezes_itself(worker, *slot->volume)))
            continue;
        enum atl_code result = worker->driver->quiesce(&worker->host, worker->vmid, slot->name, step,
                                                       code == ATL_OK ? err : NULL);
        code = code == ATL_OK ? result : code;
    }
    return code;
}

enum atl_code compute_ct_freeze_wait(struct compute_ct_task *worker, struct atl_error *err)
{
    ATL_TRY(worker->driver->freeze(&worker->host, worker->vmid, true, err));
    if (worker->driver->frozen_wait == NULL)
        return ATL_OK;
    return worker->driver->frozen_wait(&worker->host, worker->vmid, err);
}

static enum atl_code hold_container(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    if (!compute_ct_task_is_running(worker, worker->vmid))
        return ATL_OK;
    ((struct compute_ct_op *)op)->frozen_at = atl_clock_monotonic();
    ATL_TRY(compute_ct_freeze_wait(worker, err));
    return compute_ct_quiesce_images(worker, NULL, NULL, COMPUTE_CT_HOLD, err);
}

/* A failure is only a warning. */
static enum atl_code release_container(struct compute_op *op, struct atl_error *)
{
    struct compute_ct_op *ct = (struct compute_ct_op *)op;
    struct compute_ct_task *worker = op->worker;
    struct atl_error error = {0};
    if (!compute_ct_task_is_running(worker, worker->vmid))
        return ATL_OK;
    if (compute_ct_quiesce_images(worker, NULL, NULL, COMPUTE_CT_RELEASE, &error) != ATL_OK)
        atl_task_warn(worker->task, "%s", error.text);
    if (ct->thaws && worker->driver->freeze(&worker->host, worker->vmid, false, &error) != ATL_OK)
        atl_task_warn(worker->task, "%s", error.text);
    if (ct->frozen_at != 0)
        atl_task_log(worker->task, "the container was frozen for %" PRId64 " ms",
                     (atl_clock_monotonic() - ct->frozen_at) / ATL_MS);
    ct->frozen_at = 0;
    return ATL_OK;
}

/* --- the other hooks --- */

static enum atl_code check_snapshot(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    return compute_ct_check_snapshot(&worker->doc, worker->vmid, op->snapname, err);
}

static enum atl_code check_volume(struct compute_op *op, const struct compute_op_volume *volume,
                                  struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    ATL_TRY(
        compute_guest_call_volume(op->guest, &atl_rpc_storage_v1_Volumes_Path, volume->volid, &info, err));
    if (info->holds_subvolumes && op->operation == &compute_snapshot_operation)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%s: a snapshot would lack the files in the container's own btrfs subvolumes; make a "
                        "backup instead",
                        volume->name);
    if (info->snapshots != NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "snapshot feature is not available for %s (%s)", volume->name,
                    volume->volid);
}

static bool is_slot(const char *slot, void *name)
{
    return strcmp(slot, name) == 0;
}

/* A draft only shortens the time for which a running container is frozen. */
static enum atl_code change_volume(struct compute_op *op, enum compute_volume_step step,
                                   const struct compute_op_volume *volume, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    if (step == COMPUTE_VOLUME_DRAFT && !compute_ct_task_is_running(worker, worker->vmid))
        return ATL_OK;
    if (step == COMPUTE_VOLUME_DRAFT)
        ATL_TRY(compute_ct_quiesce_images(worker, is_slot, atl_arena_strdup(&worker->arena, volume->name),
                                          COMPUTE_CT_SYNC, err));
    return compute_guest_snapshot_volume(op->guest, step, volume->volid, op->snapname, err);
}

static enum atl_code stop_container(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    if (!compute_ct_task_is_running(worker, worker->vmid))
        return ATL_OK;
    return compute_ct_stop_guest(worker, worker->doc.now->config->hookscript, err);
}

static void remove_section(struct compute_op *op)
{
    struct compute_ct_task *worker = op->worker;
    compute_ct_remove_snapshot(&worker->doc, op->snapname, worker->vmid);
}

static void roll_back_file(struct compute_op *op)
{
    struct compute_ct_task *worker = op->worker;
    const struct compute_net_switches kept =
        compute_ct_net_switches(worker->spec->keeps_firewall ? worker->doc.now->config : NULL);
    compute_ct_roll_back(&worker->doc, op->snapname);
    compute_ct_keep_firewall(worker->doc.now->config, kept);
}

static enum atl_code undo_copies(struct compute_op *op, struct atl_error *err)
{
    return compute_ct_journal_run(op->worker, err);
}

const struct compute_snapshot_hooks compute_ct_snapshot_hooks = {.check = check_snapshot,
                                                                 .check_volume = check_volume,
                                                                 .change_volume = change_volume,
                                                                 .freeze = hold_container,
                                                                 .thaw = release_container,
                                                                 .stop = stop_container,
                                                                 .remove = remove_section,
                                                                 .roll_back = roll_back_file,
                                                                 .discard_copies = undo_copies,
                                                                 .unlocks_after_failure = true};

/* --- the tasks --- */

enum atl_code compute_ct_task_snapshot(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_open(&worker, task, err));
    const char *name = worker.spec->snapname;
    const bool thaws = !compute_ct_is_frozen(&worker.host, worker.vmid);
    struct compute_ct_op ct = compute_ct_op(&worker, &compute_snapshot_operation);
    ct.thaws = thaws;
    ct.op.snapname = name;
    ct.op.description = worker.spec->description;
    ct.op.display_name = worker.spec->display_name;
    return compute_op_run(&ct.op, err);
}

enum atl_code compute_ct_task_delete_snapshot(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_open(&worker, task, err));
    const char *name = worker.spec->snapname;
    struct compute_ct_op ct = compute_ct_op(&worker, &compute_delete_snapshot_operation);
    ct.op.snapname = name;
    ct.op.force = worker.spec->force;
    return compute_op_run(&ct.op, err);
}

static enum atl_code return_from_bin(struct compute_ct_task *worker, struct atl_error *err)
{
    struct compute_ct_op ct = compute_ct_op(worker, &compute_return_operation);
    const bool has_run = compute_ct_task_is_running(worker, worker->vmid);
    ct.op.snapname = worker->spec->snapname;
    ATL_TRY(compute_op_return(&ct.op, err));
    ATL_TRY(compute_ct_read_config(worker, err));
    return has_run ? compute_ct_start_guest(worker, err) : ATL_OK;
}

enum atl_code compute_ct_task_roll_back(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_init_unlocked(&worker, task, err));
    ATL_TRY(compute_keep_current(&worker.guest, worker.spec->keeps_current_as, worker.spec->snapname, err));
    ATL_TRY(compute_ct_task_lock(&worker, err));
    ATL_TRY(compute_ct_read_config(&worker, err));
    if (worker.spec->returns)
        return return_from_bin(&worker, err);
    struct compute_ct_op ct = compute_ct_op(&worker, &compute_rollback_operation);
    ct.op.snapname = worker.spec->snapname;
    ATL_TRY(compute_op_roll_back(&ct.op, worker.spec->for_good, err));
    return worker.spec->restart ? compute_ct_start_guest(&worker, err) : ATL_OK;
}

/* --- the previews --- */

static const ProtobufCMessage *previewed_ct_config(struct compute_op *op)
{
    const struct compute_ct_task *worker = op->worker;
    return &worker->doc.now->config->base;
}

static const char *const *previewed_ct_volumes(struct compute_op *op)
{
    const struct compute_ct_task *worker = op->worker;
    return (const char *const *)compute_ct_doc_volumes(&worker->doc, &(size_t){0});
}

enum atl_code compute_ct_preview_delete_snapshot(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_open(&worker, task, err));
    struct compute_ct_op ct = compute_ct_op(&worker, &compute_delete_snapshot_operation);
    ct.op.snapname = worker.spec->snapname;
    ct.op.force = worker.spec->force;
    return compute_op_preview_deletion(
        &(const struct compute_op_preview){.op = &ct.op, .volumes = previewed_ct_volumes}, err);
}

enum atl_code compute_ct_preview_roll_back(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_open(&worker, task, err));
    struct compute_ct_op ct = compute_ct_op(&worker, &compute_rollback_operation);
    ct.op.snapname = worker.spec->snapname;
    const struct compute_op_preview view = {.op = &ct.op,
                                            .table = &atl_msg_lxc_v1_Config,
                                            .config = previewed_ct_config,
                                            .volumes = previewed_ct_volumes,
                                            .runs = compute_ct_task_is_running(&worker, worker.vmid),
                                            .starts = worker.spec->restart,
                                            .is_for_good = worker.spec->for_good,
                                            .keeps_current_as = worker.spec->keeps_current_as};
    return compute_op_preview_rollback(&view, err);
}
