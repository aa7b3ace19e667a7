/*
 * A rollback that first copies the guest's present volumes into the bin (decision 0055).
 *
 * The copying is an operation of its own, under the rollback's lock. If it is interrupted, its repair removes
 * the copies and leaves the guest as it was. Only when the bin has the copies does the journal name the
 * rollback, which a repair completes.
 */
#ifndef COMPUTE_OPERATION_ROLLBACK_H
#define COMPUTE_OPERATION_ROLLBACK_H

#include "guest/task_bin.h"
#include "operation/snapshots.h"

extern const struct compute_operation compute_keep_state_operation;

/* Says which volumes of the rollback to op->snapname the bin would keep. Changes nothing. */
enum atl_code compute_op_foresee_rollback(struct compute_op *op, bool is_for_good,
                                          struct compute_bin_verdict *ret_verdict, struct atl_error *err);

/* The same for these volumes. */
enum atl_code compute_op_foresee_state(struct compute_op *op, const char *const *volumes, size_t count,
                                       struct compute_bin_verdict *ret_verdict, struct atl_error *err);

/*
 * Locks and stops the guest, and copies its state into the bin. The guest stays locked for op->operation.
 * Only a rollback goes on without a volume that the bin cannot keep.
 */
enum atl_code compute_op_keep_state(struct compute_op *op, const struct compute_bin_verdict *verdict,
                                    struct atl_error *err);
/* Returns the name of the guest, or NULL. */
const char *compute_op_guest_name(struct compute_op *op);

/* Runs an operation that has been set up as compute_rollback_operation. */
enum atl_code compute_op_roll_back(struct compute_op *op, bool is_for_good, struct atl_error *err);

#endif
