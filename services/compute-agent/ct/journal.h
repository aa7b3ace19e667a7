/*
 * Operations on a container's volumes that take several steps, for task workers.
 *
 * Before its first step, an operation writes a lock and its journal into the container's file. The journal
 * names a row of the table of operations, whose `settle` needs nothing else and can be repeated. If the
 * worker dies, the task "vzrepair" runs that function, which completes or undoes the operation and unlocks
 * the container.
 */
#ifndef COMPUTE_CT_JOURNAL_H
#define COMPUTE_CT_JOURNAL_H

#include "ct/task.h"
#include "operation/snapshots.h"
#include "operation/volumes.h"

/* Initializes the worker and reads the container's file. */
enum atl_code compute_ct_task_open(struct compute_ct_task *worker, struct atl_task *task,
                                   struct atl_error *err);

/* Sets the journal and its lock in the file in memory. NULL removes both. */
void compute_ct_journal_set(struct compute_ct_task *worker, const Atoll__Guest__V1__Journal *journal);
/* The same, and then writes the file. */
enum atl_code compute_ct_journal_write(struct compute_ct_task *worker,
                                       const Atoll__Guest__V1__Journal *journal, struct atl_error *err);
/* Writes the file with this lock, which may be NULL, and without a journal. */
enum atl_code compute_ct_write_lock(struct compute_ct_task *worker, const char *lock, struct atl_error *err);

/* Reads the file again and settles the operation of its journal, if it has one. */
enum atl_code compute_ct_journal_run(struct compute_ct_task *worker, struct atl_error *err);
/* The same after a failure, which remains the result of the task. */
void compute_ct_journal_undo(struct compute_ct_task *worker);

/*
 * Returns a journal of compute_ct_copy_operation. `others` has the volumes with the container's id; the
 * journal keeps those of them that the file does not name.
 */
Atoll__Guest__V1__Journal *compute_ct_new_copy_journal(struct compute_ct_task *worker, char *const *others,
                                                       size_t count);

/* Frees the volumes with the container's id that neither the file nor the journal's `keep` names. */
enum atl_code compute_ct_free_unnamed(struct compute_ct_task *worker,
                                      const Atoll__Guest__V1__Journal *journal, struct atl_error *err);

struct compute_ct_op {
    struct compute_op op; /* must be the first member */
    bool thaws;           /* false if the user had frozen the container before */
    atl_ns frozen_at;     /* 0: this worker has not frozen it */
};

/* The caller adds the request. */
struct compute_ct_op compute_ct_op(struct compute_ct_task *worker, const struct compute_operation *operation);

extern const struct compute_snapshot_hooks compute_ct_snapshot_hooks;
extern const struct compute_volume_hooks compute_ct_volume_hooks;

/* The rows of the table of operations that only containers have. */
extern const struct compute_operation
    compute_ct_copy_operation; /* frees the volumes that the file does not name */
extern const struct compute_operation compute_ct_free_operation; /* frees the source of a move */
extern const struct compute_operation compute_ct_resize_operation, compute_ct_give_operation,
    compute_ct_update_operation;

enum atl_code compute_ct_task_snapshot(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_delete_snapshot(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_roll_back(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_template(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_move_volume(struct atl_task *task, struct atl_error *err);
enum atl_code compute_ct_task_repair(struct atl_task *task, struct atl_error *err);

#endif
