/* Runs and settles an operation; see frame.h. */
#include "operation/frame.h"

#include "atoll/guest/v1/journal.msg.h"
#include "guest/crash.h"
#include "io/wait.h"
#include "pure/storage/volid.h"

constexpr int SETTLE_TRIES = 120;

const char *compute_op_name(const struct compute_op *op)
{
    return atl_arena_format(op->guest->arena, "%s-%s", op->guest->kind->ha_type, op->operation->name);
}

bool compute_op_is_stalled(struct compute_op *op)
{
    return op->kind->is_stalled != NULL && op->kind->is_stalled(op);
}

bool compute_op_owns(const struct compute_op *op, const struct compute_op_volume *volume)
{
    return atl_volid_owner(volume->volid) == op->guest->vmid;
}

void compute_op_crash_at(const struct compute_op *op, const char *step)
{
    compute_crash_at_step(op->guest->task,
                          atl_arena_format(op->guest->arena, "%s-%s", compute_op_name(op), step));
}

static enum atl_code settle_once(struct compute_op *op, struct atl_error *err)
{
    enum atl_code code = op->kind->read(op, err);
    if (code != ATL_OK || !compute_guest_lock_is(op->kind->lock_of(op), op->operation->lock))
        return code == ATL_E_ABSENT ? ATL_OK : code;
    op->failure.code = ATL_OK;
    if (op->is_repair)
        ATL_TRY(compute_guest_stop_volume_jobs(op->guest, err));
    ATL_TRY(op->operation->settle(op, err));
    compute_op_crash_at(op, "settled");
    return op->kind->unlock(op, err);
}

enum atl_code compute_op_settle(struct compute_op *op, struct atl_error *err)
{
    const struct compute_guest_task *guest = op->guest;
    struct atl_error error = {0};
    struct atl_wait wait = atl_wait_tries(SETTLE_TRIES, 500 * ATL_MS);
    enum atl_code code = settle_once(op, &error);
    while ((code == ATL_E_UNAVAILABLE || code == ATL_E_CONFLICT) && atl_wait_pause(&wait))
        code = settle_once(op, &error);
    if (code == ATL_OK)
        return op->failure.code == ATL_OK
                   ? code
                   : atl_fail_as(err, op->failure.code, NULL, op->failure.text, op->failure.coding);
    const char *command = op->kind->repair_command;
    return atl_fail(err, code, NULL, "%s; %s %" PRIu32 " stays locked (%s)%s", error.text, guest->kind->label,
                    guest->vmid, op->operation->lock,
                    command != NULL
                        ? atl_arena_format(guest->arena,
                                           " until the node has repaired it; '%s %" PRIu32 "' does that now",
                                           command, guest->vmid)
                        : "");
}

enum atl_code compute_op_check(struct compute_op *op, struct atl_error *err)
{
    ATL_TRY(op->kind->begin(op, err));
    return op->operation->check(op, err);
}

enum atl_code compute_op_undo(struct compute_op *op, enum atl_code code)
{
    if (compute_op_is_stalled(op)) /* the agent settles the operation when the guest has been stopped */
        return code;
    struct atl_error error = {0};
    op->has_failed = true;
    if (compute_op_settle(op, &error) != ATL_OK)
        atl_task_warn(op->guest->task, "%s", error.text);
    return code;
}

enum atl_code compute_op_run(struct compute_op *op, struct atl_error *err)
{
    ATL_TRY(compute_op_check(op, err));
    return compute_op_run_checked(op, err);
}

enum atl_code compute_op_run_checked(struct compute_op *op, struct atl_error *err)
{
    ATL_TRY(op->kind->lock(op, err));
    compute_op_crash_at(op, "locked");
    enum atl_code code = ATL_OK;
    if (op->operation->work != NULL)
        code = op->operation->work(op, err);
    compute_op_crash_at(op, "worked");
    return code == ATL_OK ? compute_op_settle(op, err) : compute_op_undo(op, code);
}

Atoll__Guest__V1__Journal *compute_op_new_journal(const struct compute_guest_task *guest,
                                                  const struct compute_operation *operation)
{
    auto journal = pb_guest_journal_new(guest->arena);
    journal->name = atl_arena_format(guest->arena, "%s-%s", guest->kind->ha_type, operation->name);
    pb_guest_journal_set_lock(journal, operation->lock);
    pb_guest_journal_set_node(journal, guest->node);
    pb_guest_journal_set_upid(journal, atl_task_upid(guest->task));
    return journal;
}

enum atl_code compute_op_repair(struct compute_op *op, const Atoll__Guest__V1__Journal *journal,
                                struct atl_error *err)
{
    op->operation = compute_find_operation(journal->name);
    if (op->operation == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "this version cannot repair '%s'", journal->name);
    op->is_repair = true;
    op->journal = journal;
    op->snapname = journal->snapname;
    op->disk = journal->disk;
    op->force = journal->force;
    if (op->operation->release != NULL)
        (void)op->operation->release(op, NULL); /* settle repeats it */
    return op->operation->unlocks_itself ? op->operation->settle(op, err) : compute_op_settle(op, err);
}
