/* Writes the journal of an operation, and uses it to settle the operation after a failover. */
#include "vm/volumes/journal.h"

#include <string.h>

#include "atoll/guest/v1/journal.msg.h"
#include "atoll/qemu/v1/work.msg.h"
#include "pure/base/array.h"
#include "vm/hooks.h"
#include "vm/query.h"

Atoll__Guest__V1__Journal *compute_vm_journal_read(const struct compute_file *file)
{
    return compute_journal_read(file->main->journal, file->main->state->lock, file->arena);
}

static void add_note(struct compute_vm_task *worker, Atoll__Guest__V1__Journal *journal, const char *name)
{
    const char *text = compute_vm_read_note(worker, name);
    if (text[0] == '\0')
        return;
    auto note = pb_guest_journal_note_new(&worker->arena);
    note->name = atl_arena_strdup(&worker->arena, name);
    note->text = atl_arena_strdup(&worker->arena, text);
    pb_guest_journal_add_note(journal, &worker->arena, NULL, note);
}

void compute_vm_journal_begin(struct compute_vm_task *worker, const struct compute_operation *operation)
{
    const Atoll__Qemu__V1__Work *spec = worker->spec;
    Atoll__Guest__V1__Journal *journal = compute_op_new_journal(&worker->guest, operation);
    worker->file.main->state->lock = journal->lock;
    worker->file.main->journal = NULL;
    if (spec->restore != NULL && spec->reserved != NULL) /* nothing can complete a new guest */
        return;

    journal->snapname = spec->operation->snapname;
    journal->disk = spec->disk;
    pb_guest_journal_set_force(journal, spec->force);
    add_note(worker, journal, "volumes");
    add_note(worker, journal, "dropped");
    add_note(worker, journal, "old-lock");
    worker->file.main->journal = compute_journal_write(journal, &worker->arena);
}

enum atl_code compute_vm_journal_note(struct compute_vm_task *worker, const char *name, const char *text,
                                      struct atl_error *err)
{
    Atoll__Guest__V1__Journal *journal = compute_vm_journal_read(&worker->file);
    ATL_TRY(compute_vm_write_note(worker, name, text, err));
    if (journal == NULL)
        return ATL_OK;
    add_note(worker, journal, name);
    worker->file.main->journal = compute_journal_write(journal, &worker->arena);
    return compute_vm_write_config(worker, err);
}

char *compute_vm_journal_next_lock(const struct compute_file *file)
{
    if (file->main->state->unfinished_restore != NULL)
        return atl_arena_strdup(file->arena, "restore");
    const Atoll__Guest__V1__Journal *journal = compute_vm_journal_read(file);
    const Atoll__Guest__V1__JournalNote *note =
        journal != NULL ? ATL_FIND_POINTER(journal->note, journal->n_note, name, "old-lock") : NULL;
    return note != NULL ? note->text : NULL;
}

/* --- on another node --- */

enum atl_code compute_vm_task_repair(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    enum atl_code code = compute_vm_task_init(&worker, task, err);
    if (code == ATL_OK)
        code = compute_vm_hooks.adopt_replica(&worker, false, err);
    if (code == ATL_OK)
        code = compute_vm_read_config(&worker, err);

    const Atoll__Guest__V1__Journal *journal = code == ATL_OK ? compute_vm_journal_read(&worker.file) : NULL;
    if (journal == NULL)
        return code;

    Atoll__Qemu__V1__Work *work = atl_arena_copy(&worker.arena, worker.spec, sizeof *work);
    work->operation = pb_qemu_operation_new(&worker.arena);
    work->operation->snapname = journal->snapname;
    work->disk = journal->disk;
    work->force = journal->force;
    work->upid = journal->upid;
    worker.spec = work;
    worker.journal = journal;
    atl_task_log(task, "node '%s' did not finish the task %s", journal->node, journal->upid);
    struct compute_op op = compute_vm_op(&worker, NULL);
    return compute_op_repair(&op, journal, err);
}
