/* Writes the journal of an operation, and uses it to settle the operation after a failover. */
#include "vm/volumes/journal.h"

#include <string.h>

#include "atoll/qemu/v1/work.msg.h"
#include "operation/rollback.h"
#include "pure/array.h"
#include "pure/text.h"
#include "vm/hooks.h"
#include "vm/query.h"

Atoll__Qemu__V1__Journal *compute_vm_journal_read(const struct compute_file *file)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    if (!atl_base64_decode(file->main->journal, &bytes) || bytes.length == 0)
        return NULL;
    Atoll__Qemu__V1__Journal *journal =
        (void *)atl_unpack(&atl_msg_qemu_v1_Journal, bytes.data, bytes.length, file->arena);
    return journal != NULL && compute_guest_lock_is(file->main->state->lock, journal->lock) ? journal : NULL;
}

static void store_journal(struct compute_vm_task *worker, const Atoll__Qemu__V1__Journal *journal)
{
    char *bytes = atl_arena_alloc(&worker->arena, protobuf_c_message_get_packed_size(&journal->base));
    const size_t size = protobuf_c_message_pack(&journal->base, (uint8_t *)bytes);
    worker->file.main->journal = atl_base64_encode(bytes, size, &worker->arena);
}

static void add_note(struct compute_vm_task *worker, Atoll__Qemu__V1__Journal *journal, const char *name)
{
    const char *text = compute_vm_read_note(worker, name);
    if (text[0] == '\0')
        return;
    Atoll__Qemu__V1__JournalNote *note = pb_qemu_journal_note_new(&worker->arena);
    note->name = atl_arena_strdup(&worker->arena, name);
    note->text = atl_arena_strdup(&worker->arena, text);
    pb_qemu_journal_add_note(journal, &worker->arena, NULL, note);
}

void compute_vm_journal_begin(struct compute_vm_task *worker, const char *name, const char *lock)
{
    const Atoll__Qemu__V1__Work *spec = worker->spec;
    Atoll__Qemu__V1__Journal journal = pb_qemu_journal();
    worker->file.main->state->lock = journal.lock = atl_arena_strdup(&worker->arena, lock);
    worker->file.main->journal = NULL;
    if (spec->restore != NULL && spec->reserved != NULL) /* nothing can complete a new guest */
        return;

    journal.name = atl_arena_strdup(&worker->arena, name);
    journal.node = spec->node;
    journal.upid = atl_arena_strdup(&worker->arena, atl_task_upid(worker->task));
    journal.snapname = spec->operation->snapname;
    journal.disk = spec->disk;
    pb_qemu_journal_set_force(&journal, spec->force);
    add_note(worker, &journal, "volumes");
    add_note(worker, &journal, "dropped");
    add_note(worker, &journal, "old-lock");
    store_journal(worker, &journal);
}

enum atl_code compute_vm_journal_note(struct compute_vm_task *worker, const char *name, const char *text,
                                      struct atl_error *err)
{
    Atoll__Qemu__V1__Journal *journal = compute_vm_journal_read(&worker->file);
    ATL_TRY(compute_vm_write_note(worker, name, text, err));
    if (journal == NULL)
        return ATL_OK;
    add_note(worker, journal, name);
    store_journal(worker, journal);
    return compute_vm_write_config(worker, err);
}

char *compute_vm_journal_next_lock(const struct compute_file *file)
{
    if (file->main->state->unfinished_restore != NULL)
        return atl_arena_strdup(file->arena, "restore");
    const Atoll__Qemu__V1__Journal *journal = compute_vm_journal_read(file);
    const Atoll__Qemu__V1__JournalNote *note =
        journal != NULL ? ATL_FIND_POINTER(journal->note, journal->n_note, name, "old-lock") : NULL;
    return note != NULL ? note->text : NULL;
}

/* --- on another node --- */

/* Settles an operation that only reads the guest: a backup, a clone, or the first part of a restore. */
static enum atl_code settle_nothing(struct compute_op *op, struct atl_error *err)
{
    (void)op;
    (void)err;
    return ATL_OK;
}

static struct compute_operation find_operation(const Atoll__Qemu__V1__Journal *journal)
{
    static const struct compute_operation *const known[] = {
        &compute_snapshot_operation,     &compute_delete_snapshot_operation, &compute_rollback_operation,
        &compute_vm_hibernate_operation, &compute_template_operation,        &compute_move_operation,
        &compute_vm_handover_operation,  &compute_keep_state_operation};
    const char *name = atl_text_begins(journal->name, "vm-") ? journal->name + 3 : "";
    for (size_t i = 0; i < ATL_COUNT(known); i++)
        if (strcmp(known[i]->name, name) == 0)
            return *known[i];

    bool only_reads = compute_list_has("vm-backup,vm-clone,vm-restore", journal->name);
    return (struct compute_operation){.name = name,
                                      .lock = journal->lock,
                                      .settle = only_reads ? settle_nothing : NULL,
                                      .creates_volumes = true};
}

enum atl_code compute_vm_task_repair(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    enum atl_code code = compute_vm_task_init(&worker, task, err);
    if (code == ATL_OK)
        code = compute_vm_hooks.adopt_replica(&worker, false, err);
    if (code == ATL_OK)
        code = compute_vm_read_config(&worker, err);

    const Atoll__Qemu__V1__Journal *journal = code == ATL_OK ? compute_vm_journal_read(&worker.file) : NULL;
    if (journal == NULL)
        return code;

    const struct compute_operation operation = find_operation(journal);
    if (operation.settle == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "this version cannot repair '%s'", journal->name);

    Atoll__Qemu__V1__Work *work = atl_arena_copy(&worker.arena, worker.spec, sizeof *work);
    work->operation = pb_qemu_operation_new(&worker.arena);
    work->operation->snapname = journal->snapname;
    work->disk = journal->disk;
    work->force = journal->force;
    work->upid = journal->upid;
    worker.spec = work;
    worker.journal = journal;
    atl_task_log(task, "node '%s' did not finish the task %s", journal->node, journal->upid);
    struct compute_op op = compute_vm_op(&worker, &operation);
    return compute_op_settle(&op, err);
}
