/* Previews the deletion of a snapshot, and a rollback; see preview.h. */
#include "operation/preview.h"

#include <stdlib.h>
#include <string.h>

#include "core/guest/reverts.h"
#include "guest/keep_current.h"
#include "guest/preview.h"
#include "operation/rollback.h"
#include "pure/storage/volid.h"

static bool has_volid(const char *const *volumes, const char *volid)
{
    while (*volumes != NULL && !atl_volid_same(*volumes, volid))
        volumes++;
    return *volumes != NULL;
}

/* Adds the guest's volumes that the changed file no longer names. The operation frees them. */
static void add_dropped_volumes(const struct compute_op_preview *view, const char *const *before)
{
    const struct compute_guest_task *guest = view->op->guest;
    const char *const *after = view->volumes(view->op);
    for (; *before != NULL; before++) {
        const bool is_generated = strstr(*before, "-cloudinit") != NULL;
        if (atl_volid_owner(*before) == guest->vmid && !has_volid(after, *before))
            atl_preview_add(
                atl_task_preview(guest->task), is_generated ? ATL_PREVIEW_CHANGES : ATL_PREVIEW_LOST,
                (struct atl_preview_item){
                    .code = is_generated ? "cloud-init" : "volume", .vmid = guest->vmid, .volid = *before});
    }
}

static const char *snapshot_setting(struct compute_op *op, const char *key)
{
    const struct compute_snapshots snapshots = op->kind->snapshots(op);
    return compute_snapshots_get(&snapshots, compute_op_find_snapshot(op), key);
}

static int64_t snapshot_time(struct compute_op *op)
{
    return strtoll(snapshot_setting(op, "snaptime") ?: "0", NULL, 10);
}

enum atl_code compute_op_preview_deletion(const struct compute_op_preview *view, struct atl_error *err)
{
    struct compute_op *op = view->op;
    ATL_TRY(compute_op_check(op, err));
    const char *const *volumes = view->volumes(op);
    atl_preview_add_removed(
        atl_task_preview(op->guest->task),
        (struct atl_preview_item){
            .code = "snapshot", .vmid = op->guest->vmid, .name = op->snapname, .time = snapshot_time(op)});
    op->kind->snapshot_hooks->remove(op);
    add_dropped_volumes(view, volumes);
    return ATL_OK;
}

/* Adds the snapshot of keep-current to the file, after the checks of any snapshot. */
static enum atl_code foresee_keep_current(const struct compute_op_preview *view,
                                          struct atl_preview_item *state, struct atl_error *err)
{
    struct compute_op *op = view->op;
    const char *target = op->snapname;
    for (const struct compute_op_volume *volume = op->kind->volumes(op, target); volume->name != NULL;
         volume++)
        ATL_TRY(compute_keep_current_foresee(op->guest, volume->volid, err));
    op->snapname = view->keeps_current_as;
    const enum atl_code code = compute_snapshot_operation.check(op, err);
    op->snapname = target;
    if (code != ATL_OK)
        return atl_fail_at(err, code, "keep-current", "keep-current", err->text, err->coding);
    state->source = "snapshot";
    state->name = view->keeps_current_as;
    return compute_keep_current_expiry(op->guest, &state->until, err);
}

/* Gives the present state the bin as its way back, or else the cause for which a volume does not get there.
 */
static enum atl_code foresee_bin(const struct compute_op_preview *view, struct atl_preview_item *state,
                                 struct atl_error *err)
{
    struct compute_bin_verdict verdict = {0};
    ATL_TRY(compute_op_foresee_rollback(view->op, view->is_for_good, &verdict, err));
    enum atl_bin_fate fate = verdict.fate;
    for (size_t i = 0; (fate == ATL_BIN_IS_KEPT || fate == ATL_BIN_HAS_NO_VOLUME) && i < verdict.count; i++)
        fate = atl_bin_judge_volume(verdict.facts[i]);
    state->cause = atl_bin_fate_to_cause(fate);
    if (fate == ATL_BIN_IS_KEPT) {
        state->source = "bin";
        state->until = verdict.expires;
    }
    return verdict.fate == ATL_BIN_IS_KEPT ? compute_bin_foresee_surplus(view->op->guest, err) : ATL_OK;
}

enum atl_code compute_op_preview_rollback(const struct compute_op_preview *view, struct atl_error *err)
{
    struct compute_op *op = view->op;
    const struct compute_guest_task *guest = op->guest;
    struct atl_preview *preview = atl_task_preview(guest->task);
    ATL_TRY(compute_op_check(op, err));
    struct atl_preview_item state = {.code = "state", .vmid = guest->vmid, .time = snapshot_time(op)};
    const bool has_memory = guest->kind == &compute_vm_kind && snapshot_setting(op, "vmstate") != NULL;
    const char *const *volumes = view->volumes(op);
    struct compute_reverts reverts = {.vmid = guest->vmid,
                                      .table = view->table,
                                      .before =
                                          compute_reverts_texts(view->table, view->config(op), guest->arena)};
    ATL_TRY((view->keeps_current_as != NULL ? foresee_keep_current : foresee_bin)(view, &state, err));
    if (state.source != NULL)
        state.time = 0;
    atl_preview_add_removed(preview, state);

    op->kind->snapshot_hooks->roll_back(op);
    reverts.after = compute_reverts_texts(view->table, view->config(op), guest->arena);
    compute_reverts_describe(&reverts, preview);
    add_dropped_volumes(view, volumes);
    if (view->runs)
        compute_preview_add_change(guest, "stop");
    if (view->starts || has_memory)
        compute_preview_add_change(guest, "start");
    return ATL_OK;
}
