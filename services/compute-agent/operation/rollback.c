/* Copies a guest's present volumes into the bin, and then rolls the guest back; see rollback.h. */
#include "operation/rollback.h"

#include <string.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/bin/text.h"

enum atl_code compute_op_foresee_state(struct compute_op *op, const char *const *volumes, size_t count,
                                       struct compute_bin_verdict *ret_verdict, struct atl_error *err)
{
    const struct compute_bin_deletion deletion = {
        .volumes = volumes, .volume_count = count, .is_copied = true};
    ATL_TRY(compute_bin_foresee(op->guest, &deletion, ret_verdict, err));
    for (size_t i = 0; ret_verdict->fate == ATL_BIN_IS_KEPT && i < ret_verdict->count; i++)
        if (atl_bin_awaits_storage(ret_verdict->facts[i]))
            return atl_fail(err, ATL_E_STATE, NULL, "cannot read volume '%s': %s", ret_verdict->volids[i],
                            ret_verdict->facts[i]->error);
    if (ret_verdict->fate == ATL_BIN_IS_KEPT && ret_verdict->count == 0)
        ret_verdict->fate = ATL_BIN_HAS_NO_VOLUME;
    return ATL_OK;
}

enum atl_code compute_op_foresee_rollback(struct compute_op *op, bool is_for_good,
                                          struct compute_bin_verdict *ret_verdict, struct atl_error *err)
{
    struct atl_list volumes = {0};
    if (is_for_good) {
        *ret_verdict = (struct compute_bin_verdict){.fate = ATL_BIN_IS_SKIPPED};
        return ATL_OK;
    }
    for (const struct compute_op_volume *volume = op->kind->volumes(op, op->snapname); volume->name != NULL;
         volume++)
        atl_list_add(&volumes, volume->volid, op->guest->arena);
    return compute_op_foresee_state(op, (const char *const *)volumes.items, volumes.count, ret_verdict, err);
}

static void log_unkept(struct compute_op *op, const char *volid, enum atl_bin_fate fate)
{
    atl_task_log(op->guest->task, "the bin does not keep the present state of '%s': %s", volid,
                 atl_bin_fate_to_text(fate));
}

/* Copies the volume on its own storage. *ret_copy stays NULL if that storage is too full. */
static enum atl_code copy_beside(struct compute_op *op, const char *volid, const char **ret_copy,
                                 struct atl_error *err)
{
    struct compute_guest_task *guest = op->guest;
    auto request = pb_storage_copy_volume_request();
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    struct atl_error cause = {0};
    ATL_TRY(compute_guest_call_volume(guest, &atl_rpc_storage_v1_Volumes_Path, volid, &info, err));
    request.vmid = guest->vmid;
    request.storage = atl_arena_strndup(guest->arena, volid, strcspn(volid, ":"));
    request.format = info->format;
    pb_storage_copy_volume_request_set_volid(&request, volid);
    pb_storage_copy_volume_request_set_purpose(&request,
                                               guest->kind == &compute_vm_kind ? "images" : "rootdir");
    pb_storage_copy_volume_request_set_may_share_blocks(&request, true);
    const enum atl_code code = compute_guest_copy_volume(guest, &request, ret_copy, &cause);
    if (code == ATL_E_LIMIT)
        log_unkept(op, volid, ATL_BIN_IS_TOO_FULL);
    if (code == ATL_OK || code == ATL_E_LIMIT)
        return ATL_OK;
    return atl_fail_from(err, &cause,
                         "the guest was not rolled back, because its present state cannot be kept: %s; with "
                         "for-good=1, the rollback discards that state",
                         cause.text);
}

/* Returns the copies that no entry of the bin names. */
static struct atl_list list_refused(const struct atl_list *copies, const struct atl_bin *entries,
                                    struct atl_arena *arena)
{
    struct atl_list taken = {0};
    struct atl_list refused = {0};
    for (size_t i = 0; i < entries->count; i++)
        for (size_t k = 0; k < entries->items[i].record->n_volume; k++)
            atl_list_append(&taken, entries->items[i].record->volume[k]->volid, arena);
    for (size_t i = 0; i < copies->count; i++)
        if (!atl_list_has(&taken, copies->items[i]))
            atl_list_append(&refused, copies->items[i], arena);
    return refused;
}

const char *compute_op_guest_name(struct compute_op *op)
{
    const struct compute_snapshots file = op->kind->snapshots(op);
    return compute_snapshots_get(&file, *file.sections,
                                 op->guest->kind == &compute_vm_kind ? "name" : "hostname");
}

/* Stops the guest, and gives the bin an entry with copies of its volumes and with its present settings. */
static enum atl_code keep_state(struct compute_op *op, const struct compute_bin_verdict *verdict,
                                bool is_return, struct atl_error *err)
{
    struct compute_guest_task *guest = op->guest;
    struct compute_bin_copy *copies = atl_arena_array(guest->arena, struct compute_bin_copy, verdict->count);
    struct atl_list volumes = {0};
    ATL_TRY(op->kind->snapshot_hooks->stop(op, err));
    for (size_t i = 0; i < verdict->count; i++) {
        const enum atl_bin_fate fate = atl_bin_judge_volume(verdict->facts[i]);
        const char *copy = NULL;
        if (fate == ATL_BIN_IS_KEPT)
            ATL_TRY(copy_beside(op, verdict->volids[i], &copy, err));
        else
            log_unkept(op, verdict->volids[i], fate);
        if (copy == NULL && is_return)
            return atl_fail(err, ATL_E_LIMIT, NULL, "the bin has no room for the present state of '%s'",
                            verdict->volids[i]);
        if (copy == NULL)
            continue;
        copies[volumes.count] = (struct compute_bin_copy){verdict->volids[i], copy};
        atl_list_append(&volumes, copy, guest->arena);
        compute_op_crash_at(op, "copied");
    }

    struct atl_bin entries = {0};
    const struct compute_bin_drop drop = {
        .volumes = (const char *const *)volumes.items,
        .volume_count = volumes.count,
        .before = compute_bin_describe_state(guest->file.bytes, copies, volumes.count, guest->arena),
        .is_replaced = true,
        .name = compute_op_guest_name(op),
        .snapshot = is_return ? "current" : op->snapname,
        .copies = copies,
        .changed = verdict->volids,
        .changed_count = verdict->count};
    ATL_TRY(compute_bin_announce(guest, &drop, &entries, err));
    compute_op_crash_at(op, "recorded");
    const struct atl_list refused = list_refused(&volumes, &entries, guest->arena);
    compute_bin_collect(guest, &entries);
    (void)compute_guest_free_volumes(guest, (const char *const *)refused.items, refused.count);
    compute_bin_limit_states(guest);
    if (is_return && refused.count > 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the bin has no room for the present state of the guest");
    return atl_task_stopped(guest->task) ? atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped")
                                         : ATL_OK;
}

static enum atl_code discard_copies(struct compute_op *op, struct atl_error *err)
{
    compute_op_step_fn *discard = op->kind->snapshot_hooks->discard_copies;
    return discard != NULL ? discard(op, err) : compute_guest_stop_volume_jobs(op->guest, err);
}

const struct compute_operation compute_keep_state_operation = {
    .name = "keepstate", .lock = "rollback", .settle = discard_copies, .creates_volumes = true};

enum atl_code compute_op_keep_state(struct compute_op *op, const struct compute_bin_verdict *verdict,
                                    struct atl_error *err)
{
    const struct compute_operation *next = op->operation;
    op->operation = &compute_keep_state_operation;
    ATL_TRY(op->kind->lock(op, err));
    compute_op_crash_at(op, "locked");
    const enum atl_code code = keep_state(op, verdict, next != &compute_rollback_operation, err);
    if (code != ATL_OK)
        return compute_op_undo(op, code);
    op->operation = next;
    return ATL_OK;
}

enum atl_code compute_op_roll_back(struct compute_op *op, bool is_for_good, struct atl_error *err)
{
    struct compute_bin_verdict verdict = {0};
    ATL_TRY(compute_op_check(op, err));
    ATL_TRY(compute_op_foresee_rollback(op, is_for_good, &verdict, err));
    if (verdict.fate == ATL_BIN_IS_KEPT) {
        ATL_TRY(compute_op_keep_state(op, &verdict, err));
    } else if (verdict.fate == ATL_BIN_HAS_NO_VOLUME) {
        for (size_t i = 0; i < verdict.count; i++)
            log_unkept(op, verdict.volids[i], atl_bin_judge_volume(verdict.facts[i]));
    }
    return compute_op_run_checked(op, err);
}
