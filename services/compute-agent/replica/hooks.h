/* The functions that replication gives to vm/hooks.h, ct/hooks.h and migration/hooks.h. */
#ifndef COMPUTE_REPLICA_HOOKS_H
#define COMPUTE_REPLICA_HOOKS_H

#include "ct/task.h"
#include "migration/task_ct.h"
#include "migration/task_vm_source.h"
#include "vm/task.h"

/*
 * Call it with the guest's tree lock. If a run is reading the disks, this waits a moment and then stops the
 * run. Errors: ATL_E_CONFLICT the run does not end.
 */
enum atl_code compute_replica_interrupt(struct compute_vm_task *worker, struct atl_error *err);

/*
 * Turns this node's replica into the guest's volumes, if the guest has come here. Otherwise it does nothing.
 * migrated: a migration has completed the replica. Errors: ATL_E_STATE the replica is incomplete.
 */
enum atl_code compute_replica_adopt(struct compute_vm_task *worker, bool migrated, struct atl_error *err);

/*
 * Checks that the node can read the current content of a template's volume: on a shared storage, or in a
 * replica. Errors: ATL_E_STATE it cannot.
 */
enum atl_code compute_replica_check_readable(struct compute_vm_task *worker, const char *node,
                                             const char *volid, struct atl_error *err);

/* If a run has frozen the volumes, this waits a moment and then stops the run. Errors: ATL_E_CONFLICT. */
enum atl_code compute_replica_interrupt_ct(struct compute_ct_task *worker, struct atl_error *err);

/* Turns this node's replica into the container's volumes, if the container has come here. */
enum atl_code compute_replica_adopt_ct(struct compute_ct_task *worker, struct atl_error *err);

/* Stops a run of the guest, and lets none begin until the worker exits. */
enum atl_code compute_replica_suspend_runs(struct compute_guest_task *guest, struct atl_error *err);

/* --- migration of containers: on the source, in this order --- */

/* Moves the volumes that can use their replica from the copies to move_op->replicated. */
enum atl_code compute_replica_plan_ct_move(struct compute_ct_move_op *move_op, struct atl_error *err);
/* After the shutdown: updates the replica on the target, or removes it if the migration cannot use it. */
enum atl_code compute_replica_update_for_ct_move(struct compute_ct_move_op *move_op, struct atl_error *err);
/* After the handover: the old volumes become the replica. */
void compute_replica_finish_ct_move(struct compute_ct_move_op *move_op);

/* --- migration of VMs: on the source, in this order --- */

/* Stops a run of the guest, and sets `generation` of the volumes that can use their replica. */
enum atl_code compute_replica_plan_move(struct compute_move_source *source, struct atl_error *err);
/* Updates the replica on the target, or removes it if the migration cannot use it. */
enum atl_code compute_replica_prepare_move(struct compute_move_source *source, struct atl_error *err);
/* After the handover: the old volumes become the replica. */
void compute_replica_finish_move(struct compute_move_source *source);

/* On the target, before the guest resumes: starts the dirty bitmaps for the way back. */
void compute_replica_track_arrival(struct compute_vm_task *worker, const Atoll__Qemu__V1__Prepare *prepare);

#endif
