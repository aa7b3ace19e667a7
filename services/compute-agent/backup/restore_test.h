/*
 * Test restores. The worker uses the methods that users call. Before it creates the temporary guest, it
 * writes the record STATE/compute-agent/restore-tests/VMID. After the task has ended, the agent
 * removes the guest, but only if its description names that task.
 */
#ifndef COMPUTE_BACKUP_RESTORE_TEST_H
#define COMPUTE_BACKUP_RESTORE_TEST_H

#include "compute.h"

atl_task_fn compute_restore_test_task;    /* its spec is a TestRestoreRequest */
atl_task_fn compute_restore_test_cleanup; /* has no spec */

/* True if a record has no running task. */
bool compute_restore_test_has_leftovers(struct atl_task_reader *reader, const char *state_dir);

#endif
