/* The operations that take, delete and roll back the snapshot op->snapname of a VM or a container. */
#ifndef COMPUTE_OPERATION_SNAPSHOTS_H
#define COMPUTE_OPERATION_SNAPSHOTS_H

#include "operation/frame.h"

struct compute_snapshot_hooks {
    compute_op_step_fn *check; /* refuses a guest that cannot get this snapshot */
    enum atl_code (*check_volume)(struct compute_op *op, const struct compute_op_volume *volume,
                                  struct atl_error *err);
    /* Drafts, takes or deletes the snapshot of a volume that the guest may have open. */
    enum atl_code (*change_volume)(struct compute_op *op, enum compute_volume_step step,
                                   const struct compute_op_volume *volume, struct atl_error *err);
    /* These do nothing for a stopped guest. thaw returns to the state at the operation's beginning. */
    compute_op_step_fn *freeze, *thaw, *stop;
    /* These change the file in memory. */
    void (*remove)(struct compute_op *op);
    void (*roll_back)(struct compute_op *op);

    /* The rest is optional. */
    compute_op_step_fn *flush; /* completes a new snapshot while the guest runs again */
    /* After an interruption, the guest may continue only when this has ended the changes of its volumes. */
    compute_op_step_fn *settle_volumes;
    compute_op_step_fn *plan_deletion, *plan_rollback; /* the last parts of their checks */
    compute_op_step_fn *discard_copies; /* for a kind whose unlock frees no new volumes; see rollback.h */
    bool unlocks_after_failure;         /* a snapshot that cannot be deleted stays, marked as incomplete */
};

extern const struct compute_operation compute_snapshot_operation, compute_delete_snapshot_operation,
    compute_rollback_operation;

/* Returns the section of op->snapname, or NULL. */
struct atl_section *compute_op_find_snapshot(struct compute_op *op);

#endif
