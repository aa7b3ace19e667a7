/* Reads, locks and unlocks a container's file for operation/frame.h; see journal.h. */
#include "atoll/guest/v1/journal.msg.h"
#include "core/ct/slots.h"
#include "ct/journal.h"
#include "guest/cleanup.h"
#include "operation/rollback.h"
#include "pure/base/number.h"
#include "pure/storage/volid.h"

static enum atl_code read_file(struct compute_op *op, struct atl_error *err)
{
    return compute_ct_read_config(op->worker, err);
}

static enum atl_code write_file(struct compute_op *op, struct atl_error *err)
{
    return compute_ct_write_config(op->worker, err);
}

static const char *lock_of(struct compute_op *op)
{
    const struct compute_ct_task *worker = op->worker;
    return compute_ct_doc_lock(&worker->doc);
}

/* The worker holds the container's local lock, and has read the file. */
static enum atl_code begin_operation(struct compute_op *op, struct atl_error *err)
{
    return compute_guest_check_unlocked(&compute_ct_kind, lock_of(op), err);
}

/* A move and the copies of a rollback need only the removal of their new volumes, so they share one journal.
 */
static enum atl_code lock_guest(struct compute_op *op, struct atl_error *err)
{
    Atoll__Guest__V1__Journal *journal = compute_op_new_journal(op->guest, op->operation);
    if (op->operation == &compute_keep_state_operation || op->operation == &compute_move_operation) {
        const Atoll__Storage__V1__ListOfGuestReply *list = NULL;
        size_t count = 0;
        ATL_TRY(compute_guest_list_volumes(op->guest, &list, err));
        char *const *others = compute_cleanup_keep_list(list, op->guest->arena, &count);
        journal = compute_ct_new_copy_journal(op->worker, others, count);
        pb_guest_journal_set_lock(journal, op->operation->lock);
    }
    pb_guest_journal_set_snapname(journal, op->snapname);
    pb_guest_journal_set_force(journal, op->force);
    if (((struct compute_ct_op *)op)->thaws)
        pb_guest_journal_set_afterwards(journal, ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__THAW);
    return compute_ct_journal_write(op->worker, journal, err);
}

static enum atl_code unlock_guest(struct compute_op *op, struct atl_error *err)
{
    return lock_of(op) != NULL ? compute_ct_write_lock(op->worker, NULL, err) : ATL_OK;
}

static struct compute_snapshots snapshots_of(struct compute_op *op)
{
    struct compute_ct_task *worker = op->worker;
    return compute_ct_snapshots(&worker->doc);
}

static struct compute_op_volume *list_volumes(struct compute_op *op, const char *snapname)
{
    struct compute_ct_task *worker = op->worker;
    const Atoll__Lxc__V1__File *file =
        snapname != NULL ? compute_ct_doc_section(&worker->doc, snapname) : worker->doc.now;
    struct compute_op_volume *volumes =
        atl_arena_array(&worker->arena, struct compute_op_volume, file->config->n_mp + 2);
    size_t count = 0;
    for (const struct compute_ct_slot *slot = compute_ct_slots_mounted(file->config, &worker->arena);
         slot->name != NULL; slot++) {
        uint64_t bytes = 0;
        const bool has_quota = atl_volid_is_folder(*slot->volume) && *slot->size != NULL &&
                               atl_size_from_text(*slot->size, &bytes);
        if (!slot->repeated)
            volumes[count++] = (struct compute_op_volume){
                .name = slot->name, .volid = *slot->volume, .quota_bytes = has_quota ? bytes : 0};
    }
    volumes[count] = (struct compute_op_volume){0};
    return volumes;
}

struct compute_ct_op compute_ct_op(struct compute_ct_task *worker, const struct compute_operation *operation)
{
    static const struct compute_op_kind kind = {.read = read_file,
                                                .write = write_file,
                                                .begin = begin_operation,
                                                .lock = lock_guest,
                                                .unlock = unlock_guest,
                                                .lock_of = lock_of,
                                                .snapshots = snapshots_of,
                                                .volumes = list_volumes,
                                                .snapshot_hooks = &compute_ct_snapshot_hooks,
                                                .volume_hooks = &compute_ct_volume_hooks,
                                                .repair_command = "atoll ct repair"};
    return (struct compute_ct_op){
        .op = {.operation = operation, .kind = &kind, .guest = &worker->guest, .worker = worker}};
}
