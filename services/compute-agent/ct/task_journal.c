/* Writes and runs the journal of an operation on a container's volumes; see journal.h. */
#include "ct/hooks.h"
#include "ct/journal.h"

enum atl_code compute_ct_task_open(struct compute_ct_task *worker, struct atl_task *task,
                                   struct atl_error *err)
{
    ATL_TRY(compute_ct_task_init(worker, task, err));
    return compute_ct_read_config(worker, err);
}

void compute_ct_journal_set(struct compute_ct_task *worker, const Atoll__Guest__V1__Journal *journal)
{
    compute_ct_doc_set_lock(&worker->doc, journal != NULL ? journal->lock : NULL);
    worker->doc.now->journal = journal != NULL ? compute_journal_write(journal, &worker->arena) : NULL;
}

enum atl_code compute_ct_journal_write(struct compute_ct_task *worker,
                                       const Atoll__Guest__V1__Journal *journal, struct atl_error *err)
{
    compute_ct_journal_set(worker, journal);
    return compute_ct_write_config(worker, err);
}

enum atl_code compute_ct_write_lock(struct compute_ct_task *worker, const char *lock, struct atl_error *err)
{
    compute_ct_doc_set_lock(&worker->doc, lock);
    return compute_ct_write_config(worker, err);
}

static const Atoll__Guest__V1__Journal *read_journal(struct compute_ct_task *worker)
{
    return compute_journal_read(worker->doc.now->journal, compute_ct_doc_lock(&worker->doc), &worker->arena);
}

enum atl_code compute_ct_journal_run(struct compute_ct_task *worker, struct atl_error *err)
{
    ATL_TRY(compute_ct_read_config(worker, err));
    if (worker->doc.now->journal == NULL || compute_ct_doc_lock(&worker->doc) == NULL)
        return ATL_OK;
    const Atoll__Guest__V1__Journal *journal = read_journal(worker);
    if (journal == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the line 'journal' of the configuration is damaged");
    struct compute_ct_op ct = compute_ct_op(worker, NULL);
    ct.thaws = journal->afterwards == ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__THAW;
    return compute_op_repair(&ct.op, journal, err);
}

void compute_ct_journal_undo(struct compute_ct_task *worker)
{
    struct atl_error error = {0};
    if (compute_ct_journal_run(worker, &error) != ATL_OK)
        atl_task_warn(worker->task, "cannot undo the operation yet: %s; run 'atoll ct repair %" PRIu32 "'",
                      error.text, worker->vmid);
}

enum atl_code compute_ct_task_repair(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_open(&worker, task, err));
    ATL_TRY(compute_ct_hooks.adopt_replica(&worker, err));
    const Atoll__Guest__V1__Journal *journal = read_journal(&worker);
    atl_task_log(task, "interrupted operation: %s", journal != NULL ? journal->name : "none");
    ATL_TRY(compute_ct_journal_run(&worker, err));
    if (journal != NULL && journal->next_lock != NULL)
        return ATL_OK;
    return compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&worker.doc), err);
}
