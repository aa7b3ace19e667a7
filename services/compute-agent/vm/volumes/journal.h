/*
 * The line `journal` in the file of a locked VM. The notes of an operation are lost with its node, so the
 * line repeats those that another node needs to settle the operation after a failover.
 */
#ifndef COMPUTE_VM_VOLUMES_JOURNAL_H
#define COMPUTE_VM_VOLUMES_JOURNAL_H

#include "vm/volumes/operation.h"

/* Returns the journal of the operation that holds the guest's lock, in the file's arena, or NULL. */
Atoll__Guest__V1__Journal *compute_vm_journal_read(const struct compute_file *file);

/* Sets the lock and the journal in worker->file. The caller writes the file. */
void compute_vm_journal_begin(struct compute_vm_task *worker, const struct compute_operation *operation);

/*
 * Writes a note, adds it to the journal for other nodes, and writes the file. worker->file must have no other
 * changes.
 */
enum atl_code compute_vm_journal_note(struct compute_vm_task *worker, const char *name, const char *text,
                                      struct atl_error *err);

/*
 * Returns the lock that outlasts the operation, or NULL. An unfinished restore keeps its lock. The note
 * "old-lock" returns, unless a restore has replaced the file.
 */
char *compute_vm_journal_next_lock(const struct compute_file *file);

/* The task "qmrepair" settles an operation of another node. */
atl_task_fn compute_vm_task_repair;

#endif
