/* The calls from the migration of guests into replication (in replica/). */
#ifndef COMPUTE_MOVE_REPLICA_HOOKS_H
#define COMPUTE_MOVE_REPLICA_HOOKS_H

#include "ct/replica_hooks.h"
#include "move/task_ct.h"
#include "move/task_vm_source.h"
#include "vm/replica_hooks.h"

/* Stops a run of the guest, and lets none begin until the worker exits. */
ATL_MUST_CHECK enum atl_code compute_replica_suspend_runs(struct compute_guest_task *guest,
                                                          struct atl_error *err);

/* --- containers: on the source, in this order --- */

/* Moves the volumes that can use their replica from the copies to move_op->replicated. */
ATL_MUST_CHECK enum atl_code compute_replica_plan_ct_move(struct compute_ct_move_op *move_op,
                                                          struct atl_error *err);
/* After the shutdown: updates the replica on the target, or removes it if the migration cannot use it. */
ATL_MUST_CHECK enum atl_code compute_replica_update_for_ct_move(struct compute_ct_move_op *move_op,
                                                                struct atl_error *err);
/* After the handover: the old volumes become the replica. */
void compute_replica_finish_ct_move(struct compute_ct_move_op *move_op);

/* --- VMs: on the source, in this order --- */

/* Stops a run of the guest, and sets `generation` of the volumes that can use their replica. */
ATL_MUST_CHECK enum atl_code compute_replica_plan_move(struct compute_move_source *source,
                                                       struct atl_error *err);
/* Updates the replica on the target, or removes it if the migration cannot use it. */
ATL_MUST_CHECK enum atl_code compute_replica_prepare_move(struct compute_move_source *source,
                                                          struct atl_error *err);
/* Sends the latest changes to the target's QEMU, and starts the mirrors of the replicated volumes. */
ATL_MUST_CHECK enum atl_code compute_replica_start_mirrors(struct compute_move_source *source,
                                                           const char *socket, struct atl_error *err);
/* After the handover: the old volumes become the replica. */
void compute_replica_finish_move(struct compute_move_source *source);

/* On the target, before the guest resumes: starts the dirty bitmaps for the way back. */
void compute_replica_track_arrival(struct compute_vm_task *worker, const Atoll__Qemu__V1__Prepare *prepare);

#endif
