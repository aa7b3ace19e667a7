/* Gives a guest its state from before a rollback again; see return.h. */
#include "operation/return.h"

#include "atoll/bin/v1/record.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/storage/volid.h"
#include "task/undone.h"

static enum atl_code read_entry(struct compute_op *op, struct atl_bin_entry *ret_entry, struct atl_error *err)
{
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(op->guest->task, &bus, err));
    return atl_bin_get_wait(bus, op->snapname, op->guest->arena, ret_entry, err);
}

/* Adds the former settings to the file in memory as a snapshot, so that the hooks of a rollback take them. */
static enum atl_code graft_former(struct compute_op *op, const Atoll__Bin__V1__Record *record,
                                  struct atl_error *err)
{
    const struct compute_snapshots file = op->kind->snapshots(op);
    struct atl_section *former = NULL;
    size_t count = 0;
    if (atl_guest_decode(file.table, (const char *)record->former.data ?: "", record->former.len, file.arena,
                         &former, &count, NULL) != ATL_OK ||
        count != 1)
        return atl_fail(err, ATL_E_STATE, NULL, "the record of entry '%s' is damaged", record->id);

    const char *parent = compute_snapshots_get(&file, former, "parent");
    if (parent != NULL && compute_snapshots_find(&file, parent) == NULL)
        parent = NULL;
    struct atl_section *added = compute_snapshots_add(&file, op->snapname, NULL, 0);
    const char *name = added->name;
    *added = compute_snapshots_copy_settings(&file, former, ATL_S_NOT_IN_SNAPSHOT);
    added->name = name;
    compute_snapshots_set(&file, added, "parent", parent);
    return ATL_OK;
}

static void remove_graft(struct compute_op *op)
{
    const struct compute_snapshots file = op->kind->snapshots(op);
    compute_snapshots_remove(&file, op->snapname);
}

/* --- the checks --- */

static enum atl_code require_volume(struct compute_op *op, const char *volid, struct atl_error *err)
{
    const struct atl_file *file = &op->guest->file;
    if (atl_volid_owner(volid) != op->guest->vmid || atl_volid_named(file->bytes, file->size, volid))
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    "the guest no longer has volume '%s'; restore entry %s as a guest of its own", volid,
                    op->snapname);
}

/* Half of a state would be a guest that never existed. */
static enum atl_code check_state(struct compute_op *op, const Atoll__Bin__V1__Record *record,
                                 struct atl_error *err)
{
    for (size_t i = 0; i < record->n_changed; i++) {
        bool is_kept = false;
        for (size_t k = 0; k < record->n_volume; k++)
            is_kept |= atl_text_is(record->volume[k]->original, record->changed[i]);
        if (!is_kept)
            return atl_fail(err, ATL_E_STATE, NULL,
                            "the bin lacks the former data of '%s'; restore entry %s as a guest of its own",
                            record->changed[i], record->id);
        ATL_TRY(require_volume(op, record->changed[i], err));
    }

    compute_op_step_fn *plan = op->kind->snapshot_hooks->plan_rollback;
    ATL_TRY(graft_former(op, record, err));
    for (const struct compute_op_volume *volume = op->kind->volumes(op, op->snapname); volume->name != NULL;
         volume++)
        ATL_TRY(require_volume(op, volume->volid, err));
    if (plan != NULL)
        ATL_TRY(plan(op, err));
    remove_graft(op);
    return ATL_OK;
}

enum atl_code compute_op_require_kept(const struct compute_bin_verdict *verdict, struct atl_error *err)
{
    enum atl_bin_fate fate =
        verdict->count > 0 && verdict->fate == ATL_BIN_HAS_NO_VOLUME ? ATL_BIN_IS_KEPT : verdict->fate;
    for (size_t i = 0; fate == ATL_BIN_IS_KEPT && i < verdict->count; i++)
        if (atl_bin_fate_destroys(atl_bin_judge_volume(verdict->facts[i])))
            fate = atl_bin_judge_volume(verdict->facts[i]);
    if (fate == ATL_BIN_IS_KEPT)
        return ATL_OK;
    return atl_fail(
        err, ATL_E_STATE, NULL,
        "the present state of the guest would be lost, because %s; restore the entry as a guest of its own",
        atl_bin_fate_to_text(fate));
}

enum atl_code compute_op_claim_entry(struct compute_op *op, struct atl_bin_entry *entry,
                                     struct atl_error *err)
{
    compute_bin_begin_return(entry->record, op->guest->node, op->guest->vmid, op->guest->arena);
    pb_bin_transit_set_is_dropped(entry->record->transit, true);
    pb_bin_transit_set_task(entry->record->transit, atl_task_upid(op->guest->task));
    return compute_bin_write(op->guest, entry, NULL, err);
}

/* --- the operation --- */

/* The entry is removed only after all else, so without it nothing is left to do. */
static enum atl_code write_state_back(struct compute_op *op, struct atl_error *err)
{
    struct atl_bin_entry entry = {};
    const enum atl_code code = read_entry(op, &entry, err);
    if (code != ATL_OK || atl_bin_state_of(entry.record) == ATL_BIN_REMOVING)
        return code == ATL_E_ABSENT ? ATL_OK : code;

    Atoll__Bin__V1__Record *record = entry.record;
    for (size_t i = 0; i < record->n_volume; i++) {
        if (!record->volume[i]->is_shared && !atl_text_is(record->node, op->guest->node)) {
            atl_task_warn_undone(op->guest->task,
                                 "entry %s has stayed on node '%s' in a failover, so its return is given up",
                                 record->id, record->node);
            return ATL_OK;
        }
    }
    ATL_TRY(op->kind->snapshot_hooks->stop(op, err));
    for (size_t i = 0; i < record->n_volume; i++) {
        ATL_TRY(compute_guest_overwrite_volume(op->guest, record->volume[i], err));
        compute_op_crash_at(op, "disk");
    }
    ATL_TRY(graft_former(op, record, err));
    op->kind->snapshot_hooks->roll_back(op);
    remove_graft(op);
    ATL_TRY(op->kind->write(op, err));
    compute_op_crash_at(op, "written");

    atl_bin_set_state(record, ATL_BIN_REMOVING);
    return compute_bin_write(op->guest, &entry, NULL, err);
}

const struct compute_operation compute_return_operation = {
    .name = "return", .lock = "rollback", .settle = write_state_back};

static enum atl_code return_state(struct compute_op *op, struct atl_bin_entry *entry, struct atl_error *err)
{
    const Atoll__Bin__V1__Record *record = entry->record;
    struct compute_bin_verdict verdict = {};
    ATL_TRY(check_state(op, record, err));
    ATL_TRY(
        compute_op_foresee_state(op, (const char *const *)record->changed, record->n_changed, &verdict, err));
    ATL_TRY(compute_op_require_kept(&verdict, err));
    ATL_TRY(compute_op_claim_entry(op, entry, err));
    const enum atl_code code = compute_op_keep_state(op, &verdict, err);
    if (code == ATL_OK)
        return compute_op_run_checked(op, err);
    (void)compute_bin_settle(op->guest, entry, NULL); /* otherwise the agent does that */
    return code;
}

enum atl_code compute_op_return(struct compute_op *op, struct atl_error *err)
{
    struct atl_bin_entry entry = {};
    ATL_TRY(op->kind->begin(op, err));
    ATL_TRY(read_entry(op, &entry, err));
    if (atl_bin_state_of(entry.record) != ATL_BIN_KEPT ||
        atl_guest_identity_compare(entry.record->identity, compute_guest_identity(op->guest)) !=
            ATL_GUEST_SAME)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "entry '%s' or its guest has changed meanwhile",
                        op->snapname);
    ATL_TRY((entry.record->snapshot != NULL ? return_state : compute_op_swap)(op, &entry, err));
    atl_task_log(op->guest->task, "%s %" PRIu32 " is again as in entry %s", op->guest->kind->label,
                 op->guest->vmid, op->snapname);
    return ATL_OK;
}
