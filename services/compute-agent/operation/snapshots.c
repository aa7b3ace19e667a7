/* Takes, deletes and rolls back snapshots; see snapshots.h. */
#include "operation/snapshots.h"

#include <string.h>

#include "io/loop.h"
#include "task/undone.h"

struct atl_section *compute_op_find_snapshot(struct compute_op *op)
{
    const struct compute_snapshots snapshots = op->kind->snapshots(op);
    return compute_snapshots_find(&snapshots, op->snapname);
}

static enum atl_code run_optional(compute_op_step_fn *step, struct compute_op *op, struct atl_error *err)
{
    return step != NULL ? step(op, err) : ATL_OK;
}

static enum atl_code check_volumes(struct compute_op *op, const char *snapname, struct atl_error *err)
{
    for (const struct compute_op_volume *volume = op->kind->volumes(op, snapname); volume->name != NULL;
         volume++)
        ATL_TRY(op->kind->snapshot_hooks->check_volume(op, volume, err));
    return ATL_OK;
}

/* --- delete --- */

static enum atl_code fail_removal(struct compute_op *op, const struct compute_op_volume *volume,
                                  const struct atl_error *cause, struct atl_error *err)
{
    if (!op->kind->snapshot_hooks->unlocks_after_failure)
        return atl_fail_at(err, cause->code, NULL, volume->name, cause->text, cause->coding);
    (void)atl_fail(&op->failure, cause->code, NULL, "snapshot '%s' is incomplete; delete it again: %s",
                   op->snapname, cause->text);
    return ATL_OK;
}

static enum atl_code remove_snapshot(struct compute_op *op, struct atl_error *err)
{
    const struct compute_snapshot_hooks *hooks = op->kind->snapshot_hooks;
    if (compute_op_find_snapshot(op) == NULL)
        return ATL_OK;
    for (const struct compute_op_volume *volume = op->kind->volumes(op, op->snapname); volume->name != NULL;
         volume++) {
        struct atl_error error = {0};
        if (!compute_op_owns(op, volume))
            continue;
        const enum atl_code code = hooks->change_volume(op, COMPUTE_VOLUME_DELETE_SNAPSHOT, volume, &error);
        if (code != ATL_OK && (!op->force || compute_op_is_stalled(op)))
            return fail_removal(op, volume, &error, err);
        if (code != ATL_OK)
            atl_task_warn(op->guest->task, "%s: %s", volume->name, error.text);
        compute_op_crash_at(op, "removed");
    }
    hooks->remove(op);
    return op->kind->write(op, err);
}

/* A deletion that fails would leave the guest locked, or the snapshot incomplete. */
static enum atl_code check_storages(struct compute_op *op, struct atl_error *err)
{
    for (const struct compute_op_volume *volume = op->kind->volumes(op, op->snapname); volume->name != NULL;
         volume++) {
        const Atoll__Storage__V1__CheckReply *status = NULL;
        if (!compute_op_owns(op, volume))
            continue;
        const char *storage = atl_arena_strndup(op->guest->arena, volume->volid, strcspn(volume->volid, ":"));
        ATL_TRY(compute_guest_check_storage(op->guest, storage, NULL, &status, err));
        if (status->reason != NULL)
            return atl_fail(err, ATL_E_STATE, NULL, "%s: %s; with force, the snapshot's data stays there",
                            volume->name, status->reason);
    }
    return ATL_OK;
}

static enum atl_code check_deletion(struct compute_op *op, struct atl_error *err)
{
    const struct compute_snapshots snapshots = op->kind->snapshots(op);
    struct atl_section *section = compute_snapshots_require(&snapshots, op->snapname, false, err);
    if (section == NULL)
        return ATL_E_ABSENT;
    if (!op->force)
        ATL_TRY(check_storages(op, err));
    compute_snapshots_set(&snapshots, section, "snapstate", "delete");
    return run_optional(op->kind->snapshot_hooks->plan_deletion, op, err);
}

static enum atl_code settle_deletion(struct compute_op *op, struct atl_error *err)
{
    ATL_TRY(run_optional(op->kind->snapshot_hooks->settle_volumes, op, err));
    return remove_snapshot(op, err);
}

const struct compute_operation compute_delete_snapshot_operation = {
    .name = "delsnapshot", .lock = "snapshot-delete", .check = check_deletion, .settle = settle_deletion};

/* --- take --- */

static enum atl_code check_snapshot(struct compute_op *op, struct atl_error *err)
{
    const struct compute_snapshots snapshots = op->kind->snapshots(op);
    ATL_TRY(op->kind->snapshot_hooks->check(op, err));
    ATL_TRY(check_volumes(op, NULL, err));
    struct atl_section *added =
        compute_snapshots_add(&snapshots, op->snapname, op->description, atl_clock_wall_seconds());
    compute_snapshots_set(&snapshots, added, "display-name", op->display_name);
    return ATL_OK;
}

static enum atl_code snapshot_volumes(struct compute_op *op, enum compute_volume_step step,
                                      struct atl_error *err)
{
    for (const struct compute_op_volume *volume = op->kind->volumes(op, NULL); volume->name != NULL;
         volume++) {
        ATL_TRY(op->kind->snapshot_hooks->change_volume(op, step, volume, err));
        if (step == COMPUTE_VOLUME_DRAFT)
            continue;
        atl_task_log(op->guest->task, "%s: took the snapshot of '%s'", volume->name, volume->volid);
        compute_op_crash_at(op, "disk");
    }
    return ATL_OK;
}

/* Thaws the guest, so that it does not wait for its file or its storage, unless its volumes must be settled
 * first. */
static enum atl_code thaw_early(struct compute_op *op, struct atl_error *err)
{
    const struct compute_snapshot_hooks *hooks = op->kind->snapshot_hooks;
    return hooks->settle_volumes == NULL ? hooks->thaw(op, err) : ATL_OK;
}

static enum atl_code snapshot_while_frozen(struct compute_op *op, struct atl_error *err)
{
    const struct compute_snapshot_hooks *hooks = op->kind->snapshot_hooks;
    enum atl_code code = hooks->freeze(op, err);
    compute_op_crash_at(op, "held");
    if (code == ATL_OK)
        code = snapshot_volumes(op, COMPUTE_VOLUME_SNAPSHOT, err);
    if (code == ATL_OK)
        return hooks->thaw(op, err);
    (void)thaw_early(op, NULL); /* settle repeats it */
    return code;
}

/* A storage that copies takes most of the data while the guest runs, and the changes while it is frozen. */
static enum atl_code take_snapshot(struct compute_op *op, struct atl_error *err)
{
    const struct compute_snapshots snapshots = op->kind->snapshots(op);
    enum atl_code code = snapshot_volumes(op, COMPUTE_VOLUME_DRAFT, err);
    compute_op_crash_at(op, "drafted");
    if (code == ATL_OK)
        code = snapshot_while_frozen(op, err);
    if (code == ATL_OK)
        code = run_optional(op->kind->snapshot_hooks->flush, op, err);
    if (code != ATL_OK)
        return code;
    compute_op_crash_at(op, "taken");
    compute_snapshots_commit(&snapshots, op->snapname);
    return op->kind->write(op, err);
}

static enum atl_code settle_snapshot(struct compute_op *op, struct atl_error *err)
{
    const struct compute_snapshot_hooks *hooks = op->kind->snapshot_hooks;
    const struct compute_snapshots snapshots = op->kind->snapshots(op);
    if (compute_snapshots_require(&snapshots, op->snapname, true, NULL) != NULL)
        return ATL_OK;
    ATL_TRY(run_optional(hooks->settle_volumes, op, err));
    ATL_TRY(hooks->thaw(op, err));
    if (op->has_failed) /* the job of a call without an answer may still run */
        ATL_TRY(compute_guest_stop_volume_jobs(op->guest, err));
    return remove_snapshot(op, err);
}

const struct compute_operation compute_snapshot_operation = {.name = "snapshot",
                                                             .lock = "snapshot",
                                                             .check = check_snapshot,
                                                             .work = take_snapshot,
                                                             .settle = settle_snapshot,
                                                             .release = thaw_early,
                                                             .creates_volumes = true};

/* --- roll back --- */

static enum atl_code check_rollback(struct compute_op *op, struct atl_error *err)
{
    const struct compute_snapshots snapshots = op->kind->snapshots(op);
    if (compute_snapshots_require(&snapshots, op->snapname, true, err) == NULL)
        return ATL_E_STATE;
    enum atl_code code = check_volumes(op, op->snapname, err);
    for (const struct compute_op_volume *volume = op->kind->volumes(op, op->snapname);
         code == ATL_OK && volume->name != NULL; volume++)
        code = compute_guest_snapshot_volume(op->guest, COMPUTE_VOLUME_FIND_SNAPSHOT, volume->volid,
                                             op->snapname, err);
    return code == ATL_OK ? run_optional(op->kind->snapshot_hooks->plan_rollback, op, err) : code;
}

static enum atl_code roll_back(struct compute_op *op, struct atl_error *err)
{
    const struct compute_snapshots snapshots = op->kind->snapshots(op);
    if (compute_snapshots_require(&snapshots, op->snapname, true, NULL) == NULL) {
        atl_task_warn_undone(op->guest->task,
                             "snapshot '%s' was lost in a failover, so the rollback is given up",
                             op->snapname);
        return ATL_OK;
    }
    enum atl_code code = op->kind->snapshot_hooks->stop(op, err);
    for (const struct compute_op_volume *volume = op->kind->volumes(op, op->snapname);
         code == ATL_OK && volume->name != NULL; volume++) {
        atl_task_log(op->guest->task, "%s: rolling back '%s'", volume->name, volume->volid);
        code =
            compute_guest_roll_back_volume(op->guest, volume->volid, op->snapname, volume->quota_bytes, err);
        compute_op_crash_at(op, "disk");
    }
    if (code != ATL_OK)
        return code;
    op->kind->snapshot_hooks->roll_back(op);
    return op->kind->write(op, err);
}

const struct compute_operation compute_rollback_operation = {
    .name = "rollback", .lock = "rollback", .check = check_rollback, .settle = roll_back};
