/*
 * Operations on a container's volumes that take several steps, for task workers.
 *
 * Before its first step, an operation writes a lock and a `journal` line into the container's file. The line
 * holds the name of a step below and its arguments, separated by spaces. The step needs nothing else, and can
 * be repeated. If the worker dies, the task "vzrepair" runs the step, which completes or undoes the operation
 * and unlocks the container. The steps of snapshots and templates settle an operation of operation/frame.h.
 */
#ifndef COMPUTE_CT_JOURNAL_H
#define COMPUTE_CT_JOURNAL_H

#include "ct/task.h"
#include "operation/snapshots.h"
#include "operation/volumes.h"

/* Initializes the worker and reads the container's file. */
ATL_MUST_CHECK enum atl_code compute_ct_task_open(struct compute_ct_task *worker, struct atl_task *task,
                                                  struct atl_error *err);

/* Writes the file with a lock and a journal line, or, with two NULLs, without them. */
ATL_MUST_CHECK enum atl_code compute_ct_journal_write(struct compute_ct_task *worker, const char *lock,
                                                      const char *journal, struct atl_error *err);

/* Reads the file again and runs the step of its journal, if it has one. */
ATL_MUST_CHECK enum atl_code compute_ct_journal_run(struct compute_ct_task *worker, struct atl_error *err);
/* The same after a failure, which remains the result of the task. */
void compute_ct_journal_undo(struct compute_ct_task *worker);

/* Returns the step "undo-copy", with the volumes that it must keep although the file does not name them. */
ATL_MUST_CHECK enum atl_code compute_ct_describe_undo(struct compute_ct_task *worker,
                                                      const char **ret_journal, struct atl_error *err);

struct compute_ct_op {
    struct compute_op op; /* must be the first member */
    const char *journal;  /* the line that the lock gets */
    bool thaws;           /* false if the user had frozen the container before */
    atl_ns frozen_at;     /* 0: this worker has not frozen it */
};

/* The caller adds the request. journal: NULL for a repair. */
struct compute_ct_op compute_ct_op(struct compute_ct_task *worker, const struct compute_operation *operation,
                                   const char *journal);

extern const struct compute_snapshot_hooks compute_ct_snapshot_hooks;
extern const struct compute_volume_hooks compute_ct_volume_hooks;

/* The steps. words: the arguments, NULL-terminated. */
typedef enum atl_code compute_ct_step_fn(struct compute_ct_task *worker, char *const *words,
                                         struct atl_error *err);

struct compute_ct_step {
    const char *name;
    size_t words; /* at least */
    compute_ct_step_fn *fn;
};
compute_ct_step_fn compute_ct_step_undo_snapshot;   /* undo-snapshot NAME thaw|keep */
compute_ct_step_fn compute_ct_step_delete_snapshot; /* delete-snapshot NAME force|strict */
compute_ct_step_fn compute_ct_step_roll_back;       /* rollback NAME */
compute_ct_step_fn compute_ct_step_template;        /* template */
compute_ct_step_fn compute_ct_step_undo_copy;       /* undo-copy KEEP...: see compute_cleanup_keeps() */
compute_ct_step_fn compute_ct_step_stay_locked;     /* stay-locked LOCK KEEP...: the same, but sets LOCK */
compute_ct_step_fn compute_ct_step_free;            /* free VOLUME */
compute_ct_step_fn compute_ct_step_resize;          /* resize SLOT BYTES */
compute_ct_step_fn compute_ct_step_give;            /* give SLOT TARGET_VMID TARGET_SLOT NEW_VOLUME */

enum atl_code compute_ct_task_snapshot(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_delete_snapshot(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_roll_back(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_template(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_move_volume(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_repair(struct atl_task *task, struct atl_error *err);

#endif
