/*
 * Puts the entry op->snapname of the bin back in place of its guest (decision 0064). What the guest is now
 * goes into the bin first, so a return destroys nothing.
 *
 * The state from before a rollback is written into the guest's volumes, because these have its snapshots.
 * That is an operation with a journal, which a repair completes. A guest that a restore has replaced is
 * swapped with the present one, by renames and one transaction (swap.c).
 */
#ifndef COMPUTE_OPERATION_RETURN_H
#define COMPUTE_OPERATION_RETURN_H

#include "operation/rollback.h"

extern const struct compute_operation compute_return_operation;

/* Runs an operation that has been set up as compute_return_operation. It leaves the guest stopped. */
enum atl_code compute_op_return(struct compute_op *op, struct atl_error *err);

/* --- for swap.c --- */

enum atl_code compute_op_swap(struct compute_op *op, struct atl_bin_entry *entry, struct atl_error *err);
/* Marks the entry as in transit, so that nothing removes it. */
enum atl_code compute_op_claim_entry(struct compute_op *op, struct atl_bin_entry *entry,
                                     struct atl_error *err);
/* Errors: ATL_E_STATE the bin would not keep the guest, or one of its volumes. */
enum atl_code compute_op_require_kept(const struct compute_bin_verdict *verdict, struct atl_error *err);

#endif
