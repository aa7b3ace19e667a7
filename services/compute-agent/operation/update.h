/*
 * The steps of an update that VMs and containers share (docs/guides/applications.md). An update takes the
 * snapshot op->snapname, changes the guest, and waits until it is ready. Its journal has the stage that it
 * has reached.
 */
#ifndef COMPUTE_OPERATION_UPDATE_H
#define COMPUTE_OPERATION_UPDATE_H

#include "core/guest/update.h"
#include "operation/snapshots.h"

/* Names the snapshot, runs its checks, and adds its section to the file in memory. */
enum atl_code compute_op_plan_update(struct compute_op *op, struct atl_error *err);

/* Looks at the guest once. Sets *why unless the guest is well. */
typedef enum compute_trial_sign compute_op_look_fn(struct compute_op *op, struct atl_error *why);
/* Errors: ATL_E_STATE the guest did not get ready; ATL_E_CANCELLED. */
enum atl_code compute_op_await_ready(struct compute_op *op, const Atoll__Guest__V1__Readiness *readiness,
                                     compute_op_look_fn *look, struct atl_error *err);

/* Deletes the snapshots of earlier updates. One that cannot be deleted is a warning. */
enum atl_code compute_op_delete_earlier_updates(struct compute_op *op, struct atl_error *err);
/* Adds these snapshots to the preview. */
void compute_op_preview_earlier_updates(struct compute_op *op);

/* Sends the notification of a rollback, and fails with its cause. */
enum atl_code compute_op_report_rollback(struct compute_op *op, const struct atl_error *cause,
                                         struct atl_error *err);

#endif
